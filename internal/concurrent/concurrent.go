// Package concurrent runs many calls on a bounded number of goroutines.
package concurrent

import (
	"context"
	"sync"
	"sync/atomic"
)

// ForEach calls do with each index below n, on at most limit goroutines. It stops at the first error, and returns
// that error.
func ForEach(ctx context.Context, limit, n int, do func(ctx context.Context, i int) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var taken atomic.Int64
	var workers sync.WaitGroup
	for range min(n, limit) {
		workers.Go(func() {
			for i := int(taken.Add(1)) - 1; i < n && ctx.Err() == nil; i = int(taken.Add(1)) - 1 {
				if err := do(ctx, i); err != nil {
					cancel(err)
				}
			}
		})
	}
	workers.Wait()
	return context.Cause(ctx)
}
