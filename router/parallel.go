package router

import (
	"cmp"
	"sync"
)

// InParallel calls do for each index below n, with at most limit calls running concurrently. It returns the error
// with the lowest index.
func InParallel(limit, n int, do func(i int) error) error {
	errs, slots := make([]error, n), make(chan struct{}, limit)
	var wg sync.WaitGroup
	for i := range n {
		slots <- struct{}{}
		wg.Go(func() {
			errs[i] = do(i)
			<-slots
		})
	}
	wg.Wait()
	return cmp.Or(errs...)
}
