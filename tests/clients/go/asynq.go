package main

import (
	"context"
	"errors"
	"time"

	"github.com/hibiken/asynq"
	"github.com/redis/go-redis/v9"
)

const pollInterval = 200 * time.Millisecond

type asynqScenario struct {
	queue string
	redis redis.UniversalClient
}

func handle(ctx context.Context, task *asynq.Task) error {
	if retries, _ := asynq.GetRetryCount(ctx); task.Type() == "fails once" && retries == 0 {
		return errors.New("try again")
	}
	_, err := task.ResultWriter().Write(task.Payload())
	return err
}

func (s *asynqScenario) inspector() *asynq.Inspector {
	return asynq.NewInspectorFromRedisClient(s.redis)
}

func (s *asynqScenario) enqueue(kind, payload string, options ...asynq.Option) (*asynq.TaskInfo, error) {
	task := asynq.NewTask(kind, []byte(payload), asynq.Queue(s.queue), asynq.Retention(time.Hour))
	return asynq.NewClientFromRedisClient(s.redis).Enqueue(task, options...)
}

func (s *asynqScenario) await(task *asynq.TaskInfo, state asynq.TaskState) *asynq.TaskInfo {
	for deadline := time.Now().Add(limit); task.State != state && time.Now().Before(deadline); {
		time.Sleep(pollInterval)
		task = must(s.inspector().GetTaskInfo(s.queue, task.ID))
	}
	expect(task.State, state)
	return task
}

func (s *asynqScenario) check() {
	unique := must(s.enqueue("echo", "unique", asynq.Unique(time.Hour)))
	_, err := s.enqueue("echo", "unique", asynq.Unique(time.Hour))
	expect(errors.Is(err, asynq.ErrDuplicateTask), true)
	delayed := must(s.enqueue("echo", "delayed", asynq.ProcessIn(time.Second)))
	retried := must(s.enqueue("fails once", "retried"))
	failed := must(s.enqueue("fails once", "failed", asynq.MaxRetry(0)))
	expect(asynq.NewServerFromRedisClient(s.redis, asynq.Config{
		Queues:                   map[string]int{s.queue: 1},
		Concurrency:              4,
		TaskCheckInterval:        pollInterval,
		DelayedTaskCheckInterval: pollInterval,
		RetryDelayFunc:           func(int, error, *asynq.Task) time.Duration { return 0 },
	}).Start(asynq.HandlerFunc(handle)), nil)
	for _, task := range []*asynq.TaskInfo{unique, delayed, retried} {
		expect(s.await(task, asynq.TaskStateCompleted).Result, task.Payload)
	}
	expect(s.await(failed, asynq.TaskStateArchived).LastErr, "try again")
	info := must(s.inspector().GetQueueInfo(s.queue))
	expect([]int{info.Completed, info.Archived, info.FailedTotal}, []int{3, 1, 2})
}

func (s *asynqScenario) write(number string) {
	s.await(must(s.enqueue("echo", number)), asynq.TaskStateCompleted)
}

func (s *asynqScenario) read() (results []string) {
	for _, task := range must(s.inspector().ListCompletedTasks(s.queue, asynq.PageSize(10_000))) {
		results = append(results, string(task.Result))
	}
	return results
}
