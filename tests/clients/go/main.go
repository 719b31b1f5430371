// The Go side of application.ts.
package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"reflect"
	"runtime/debug"
	"strings"
	"time"
)

// limit ends a wait that hangs.
const limit = time.Minute

var ctx = context.Background()

// A scenario panics if it fails.
type scenario interface {
	check()
	write(number string)
	read() []string
}

func must[T any](value T, err error) T {
	expect(err, nil)
	return value
}

func expect(actual, expected any) {
	if !reflect.DeepEqual(actual, expected) {
		panic(fmt.Sprintf("expected %v, got %v", expected, actual))
	}
}

func answer(id string, s scenario, method string) {
	defer func() {
		if problem := recover(); problem != nil {
			fmt.Printf("failed %s %q\n", id, fmt.Sprintf("%v\n%s", problem, debug.Stack()))
		}
	}()
	var numbers []string
	switch method {
	case "check":
		s.check()
	case "write":
		s.write(id)
	case "read":
		numbers = s.read()
	}
	fmt.Println("done", id, numbers)
}

func main() {
	scenarios := map[string]scenario{}
	for _, mode := range []string{"sentinel", "cluster"} {
		scenarios["go-redis "+mode] = &redisScenario{name: "go-" + mode + ":", client: connect(mode)}
		scenarios["asynq "+mode] = &asynqScenario{queue: mode, redis: connect(mode)}
	}
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		words := strings.Split(input.Text(), ",")
		go answer(words[0], scenarios[words[1]], words[2])
	}
}
