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

// inVirtualTime runs f in a bubble. A node whose disk has failed leaves
// goroutines that wait for Raft's stopped main loop; a process would exit. Any
// other remaining goroutine fails the test.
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
				t.Errorf("left behind: %s", stack)
			}
		}
	}()
	// What is pooled may have channels of an earlier bubble. A pool is empty after two collections.
	runtime.GC()
	runtime.GC()
	stop := limitHeap(t, heapLimit)
	defer stop()
	simtime.Test(t, func(t *testing.T) {
		hangs := time.AfterFunc(maxVirtualTime, func() { panic(fmt.Sprintf("the cluster goes on after %v of virtual time", maxVirtualTime)) })
		defer hangs.Stop()
		f(t)
	})
}

// limitHeap ends the process if a cluster takes more memory than most: in
// virtual time a leak grows fast.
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
				panic(fmt.Sprintf("%s: the cluster takes more than %d MiB of memory", t.Name(), maxBytes>>20))
			}
		}
	}()
	return func() {
		tick.Stop()
		close(done)
	}
}
