package router

import (
	"sync"
	"sync/atomic"
)

// InParallel calls run for each index from 0 to n-1, with at most limit calls at a time. It waits for all calls, and returns
// the first error. Each goroutine makes several calls, because growing a new stack costs as much as a short call.
func InParallel(limit, n int, run func(i int) error) (firstErr error) {
	var workers sync.WaitGroup
	var started atomic.Int64
	var once sync.Once
	for range min(limit, n) {
		workers.Go(func() {
			for i := int(started.Add(1)) - 1; i < n; i = int(started.Add(1)) - 1 {
				if err := run(i); err != nil {
					once.Do(func() { firstErr = err })
				}
			}
		})
	}
	workers.Wait()
	return firstErr
}
