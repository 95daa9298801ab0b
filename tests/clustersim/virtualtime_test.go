package clustersim

import (
	"fmt"
	"runtime"
	"runtime/metrics"
	"strings"
	"testing"
	"time"

	"stockade/internal/testutil/simtime"
)

// inVirtualTime runs f in a synctest bubble. A node whose disk has failed leaves goroutines that wait for Raft's
// stopped main loop, where a real process would exit. Any other remaining goroutine fails the test.
func inVirtualTime(t *testing.T, f func(t *testing.T)) {
	defer func() {
		p := recover()
		if p == nil {
			return
		}
		if left := fmt.Sprint(p); !strings.Contains(left, "blocked goroutines remain") {
			panic(p)
		}
		stacks := make([]byte, 16<<20)
		for _, stack := range strings.Split(string(stacks[:runtime.Stack(stacks, true)]), "\n\n") {
			if strings.Contains(stack, "synctest bubble") && !strings.Contains(stack, "raft.(*deferError).Error") {
				t.Errorf("leaked goroutine: %s", stack)
			}
		}
	}()
	// Pooled objects can contain channels from an earlier bubble. Two garbage collections empty every pool.
	runtime.GC()
	runtime.GC()
	stop := limitHeap(t, heapLimit)
	defer stop()
	simtime.Test(t, func(t *testing.T) {
		hangs := time.AfterFunc(maxVirtualTime, func() { panic(fmt.Sprintf("the simulation is still running after %v of virtual time", maxVirtualTime)) })
		defer hangs.Stop()
		f(t)
	})
}

// limitHeap panics if the heap exceeds maxBytes before stop is called. In virtual time, a leak grows quickly.
func limitHeap(t *testing.T, maxBytes uint64) (stop func()) {
	tick, done := time.NewTicker(100*time.Millisecond), make(chan struct{})
	sample := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	go func() {
		for {
			select {
			case <-done:
				return
			case <-tick.C:
			}
			if metrics.Read(sample); sample[0].Value.Uint64() > maxBytes {
				panic(fmt.Sprintf("%s: the cluster uses more than %d MiB of memory", t.Name(), maxBytes>>20))
			}
		}
	}()
	return func() {
		tick.Stop()
		close(done)
	}
}
