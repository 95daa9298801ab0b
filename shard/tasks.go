package shard

import (
	"context"
	"sync"
)

// taskGroup is a set of goroutines that are stopped together.
type taskGroup struct {
	ctx     context.Context // Canceled by stop.
	stop    context.CancelFunc
	running sync.WaitGroup
}

func newTaskGroup() *taskGroup {
	t := new(taskGroup)
	t.ctx, t.stop = context.WithCancel(context.Background())
	return t
}

// run starts f in a goroutine. f must return soon after its context is canceled.
func (t *taskGroup) run(f func(ctx context.Context)) {
	t.running.Go(func() { f(t.ctx) })
}
