package shard

import (
	"context"
	"sync"
)

// taskGroup are goroutines that end together.
type taskGroup struct {
	ctx     context.Context // ends when they must
	stop    context.CancelFunc
	running sync.WaitGroup
}

func newTaskGroup() *taskGroup {
	t := new(taskGroup)
	t.ctx, t.stop = context.WithCancel(context.Background())
	return t
}

// run runs f, which must return soon after its context has ended.
func (t *taskGroup) run(f func(ctx context.Context)) {
	t.running.Go(func() { f(t.ctx) })
}
