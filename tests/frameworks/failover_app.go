// An application that finds another node with sentinels: failover_app NAME HOST:PORT...
// See tests/support/failover_clients.ts. The cluster client of go-redis 5 can't read what Redis 6 and later reply to
// COMMAND.
package main

import (
	"fmt"
	"os"
	"time"

	"gopkg.in/redis.v5"
)

func expect(got, wanted interface{}, err error) {
	if err != nil || got != wanted {
		panic(fmt.Sprintf("expected %v, got %v, %v", wanted, got, err))
	}
}

func runOperations(client *redis.Client, name string) {
	key := "{" + name + "}"
	expect(nil, nil, client.RPush(key, "a", "b").Err())
	popped, err := client.BLPop(10*time.Second, key).Result()
	expect(fmt.Sprint(popped), fmt.Sprint([]string{key, "a"}), err)
	err = client.Watch(func(tx *redis.Tx) error {
		_, err := tx.Pipelined(func(pipe *redis.Pipeline) error {
			pipe.Set(key+"n", 1, 0)
			pipe.Incr(key + "n")
			return nil
		})
		return err
	}, key+"n")
	expect(client.Get(key+"n").Val(), "2", err)
}

func getMessage(client *redis.Client, name string) {
	subscriber, err := client.Subscribe(name)
	expect(nil, nil, err)
	defer subscriber.Close()
	_, err = subscriber.ReceiveTimeout(time.Minute)
	expect(nil, nil, err)
	expect(nil, nil, client.Publish(name, "hello").Err())
	message, err := subscriber.ReceiveMessage()
	expect(nil, nil, err)
	expect(message.Payload, "hello", nil)
}

func writeNumbers(client *redis.Client, name string) (written int, pause time.Duration) {
	for last := time.Now(); ; time.Sleep(20 * time.Millisecond) {
		if client.SAdd("{foo}"+name, written).Err() != nil {
			continue
		}
		written++
		if time.Since(last) > pause {
			pause = time.Since(last)
		}
		last = time.Now()
		if client.Exists("{foo}stop").Val() {
			return
		}
	}
}

func main() {
	name := os.Args[1]
	client := redis.NewFailoverClient(&redis.FailoverOptions{
		MasterName:    "mymaster",
		SentinelAddrs: os.Args[2:],
		ReadTimeout:   time.Minute,
	})
	// The test pauses this process while it kills the node.
	expect(nil, nil, client.Set("go:pid", os.Getpid(), 0).Err())
	runOperations(client, name)
	getMessage(client, name)
	written, pause := writeNumbers(client, name)
	getMessage(client, name)
	fmt.Printf(`{"written": %d, "pauseMs": %d}`, written, pause.Milliseconds())
}
