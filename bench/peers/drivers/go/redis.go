package main

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
)

const maxBatch = 256

var errRejected = errors.New("the script rejected the order")

// step is one call of a script for an order.
type step struct{ script, order string }

func redisCheckout(s settings, config *tls.Config) checkout {
	db := redis.NewClient(&redis.Options{
		Addr:      net.JoinHostPort(s.RedisHost, strconv.Itoa(s.RedisPort)),
		TLSConfig: config,
		PoolSize:  s.Connections,
	})
	execute := func(ctx context.Context, one step) error { return send(ctx, db, one) }
	if s.Mode == "batched" {
		execute = startBatcher(db, s).execute
	}
	return func(ctx context.Context) error {
		order := rand.Text()
		if err := execute(ctx, step{s.ReserveScript, order}); err != nil {
			return err
		}
		return execute(ctx, step{s.ConfirmScript, order})
	}
}

// send executes steps in one pipeline, and waits until a replica has them.
func send(ctx context.Context, db *redis.Client, steps ...step) error {
	pipeline := db.Pipeline()
	results := make([]*redis.Cmd, len(steps))
	for i, s := range steps {
		results[i] = pipeline.EvalSha(ctx, s.script, nil, s.order, time.Now().UnixMilli())
	}
	pipeline.Do(ctx, "WAIT", 1, 0)
	if _, err := pipeline.Exec(ctx); err != nil {
		return err
	}
	for _, result := range results {
		if n, err := result.Int(); err != nil || n < 0 {
			return errors.Join(errRejected, err)
		}
	}
	return nil
}

// batcher combines the steps of concurrent callers into pipelines.
type batcher struct {
	queue  chan queuedStep
	taking sync.Mutex // It keeps two senders from splitting the queued steps between them.
}

type queuedStep struct {
	step
	done chan error
}

func startBatcher(db *redis.Client, s settings) *batcher {
	b := &batcher{queue: make(chan queuedStep, s.Callers)}
	for range s.Connections {
		go func() {
			for {
				steps, waiters := b.take()
				err := send(context.Background(), db, steps...)
				for _, done := range waiters {
					done <- err
				}
			}
		}()
	}
	return b
}

func (b *batcher) execute(_ context.Context, s step) error {
	done := make(chan error, 1)
	b.queue <- queuedStep{s, done}
	return <-done
}

// take waits for a step, and returns it together with the other queued steps.
func (b *batcher) take() (steps []step, waiters []chan error) {
	b.taking.Lock()
	defer b.taking.Unlock()
	for {
		next := <-b.queue
		steps = append(steps, next.step)
		waiters = append(waiters, next.done)
		if len(b.queue) == 0 || len(steps) == maxBatch {
			return steps, waiters
		}
	}
}
