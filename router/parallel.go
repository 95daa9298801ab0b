package router

import "golang.org/x/sync/errgroup"

// InParallel calls do for each index below n, with at most limit calls running concurrently. It makes every call, even
// after a failure, and returns the error that occurred first.
func InParallel(limit, n int, do func(i int) error) error {
	var calls errgroup.Group
	calls.SetLimit(limit)
	for i := range n {
		calls.Go(func() error { return do(i) })
	}
	return calls.Wait()
}
