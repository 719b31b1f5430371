package main

import (
	"os"
	"slices"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
)

func connect(mode string) redis.UniversalClient {
	if mode == "cluster" {
		return redis.NewClusterClient(&redis.ClusterOptions{
			Addrs:                      strings.Split(os.Getenv("CLUSTER_NODES"), ","),
			ReadTimeout:                limit,
			ClusterStateReloadInterval: 2 * time.Second,
		})
	}
	return redis.NewFailoverClient(&redis.FailoverOptions{
		MasterName:    "mymaster",
		SentinelAddrs: strings.Split(os.Getenv("SENTINELS"), ","),
		ReadTimeout:   limit,
	})
}

type redisScenario struct {
	name   string
	client redis.UniversalClient
}

func (s *redisScenario) check() {
	c, counter, stream := s.client, s.name+"counter", s.name+"stream"
	// It parses these replies strictly.
	expect(must(c.Command(ctx).Result())["get"].FirstKeyPos, int8(1))
	must(c.XGroupCreateMkStream(ctx, stream, "group", "0").Result())
	id := must(c.XAdd(ctx, &redis.XAddArgs{Stream: stream, Values: []string{"a", "1"}}).Result())
	args := &redis.XReadGroupArgs{Group: "group", Consumer: "reader", Streams: []string{stream, ">"}}
	expect(must(c.XReadGroup(ctx, args).Result())[0].Messages[0].ID, id)
	expect(must(c.XInfoStream(ctx, stream).Result()).LastGeneratedID, id)
	expect(must(c.XInfoStreamFull(ctx, stream, 10).Result()).Groups[0].PelCount, int64(1))
	expect(must(c.XInfoConsumers(ctx, stream, "group").Result())[0].Pending, int64(1))
	expect(must(c.ClientInfo(ctx).Result()).Resp, 3)
	must(c.SlowLogGet(ctx, 10).Result())
	if _, isCluster := c.(*redis.ClusterClient); isCluster {
		must(c.ClusterShards(ctx).Result())
		must(c.ClusterLinks(ctx).Result())
	}

	expect(must(redis.NewScript("return redis.call('incr', KEYS[1])").Run(ctx, c, []string{counter}).Int()), 1)
	expect(c.Watch(ctx, func(tx *redis.Tx) error {
		must(c.Incr(ctx, counter).Result())
		_, err := tx.TxPipelined(ctx, func(p redis.Pipeliner) error { return p.Del(ctx, counter).Err() })
		return err
	}, counter), redis.TxFailedErr)
	expect(must(c.Get(ctx, counter).Int()), 2)

	subscriber := c.SSubscribe(ctx, s.name)
	defer subscriber.Close()
	expect(must(subscriber.ReceiveTimeout(ctx, limit)).(*redis.Subscription).Kind, "ssubscribe")
	must(c.SPublish(ctx, s.name, "hello").Result())
	expect(must(subscriber.ReceiveTimeout(ctx, limit)).(*redis.Message).Payload, "hello")
}

// The keys are on different shards.
func (s *redisScenario) write(number string) {
	pipeline := s.client.Pipeline()
	pipeline.SAdd(ctx, s.name+"{foo}", number)
	pipeline.SAdd(ctx, s.name+"{bar}", number)
	must(pipeline.Exec(ctx))
}

func (s *redisScenario) read() []string {
	first := must(s.client.SMembers(ctx, s.name+"{foo}").Result())
	second := must(s.client.SMembers(ctx, s.name+"{bar}").Result())
	return slices.DeleteFunc(first, func(number string) bool { return !slices.Contains(second, number) })
}
