//go:build replay

package clustersim

import (
	"crypto/rand"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"testing"
	"testing/cryptotest"
	"time"

	"stockade/internal/testutil/testseed"
)

// This file needs the overlay of ./replayoverlay, which adds runtime.StartReplay. "make replay" builds both.

// isRepeatable reports whether the seed determines the order of the goroutines.
const isRepeatable = true

// collectionInterval is odd, so that the garbage collector runs while all other goroutines sleep.
const collectionInterval = 5*time.Second + 7

func init() {
	runtime.GOMAXPROCS(1)
	debug.SetGCPercent(-1)
	debug.SetMemoryLimit(heapLimit / 2) // A goroutine that spins would otherwise fill the memory, and starve limitHeap.
}

// makeRepeatable makes the rest of a bubble depend only on TEST_SEED. That holds only for the first bubble of a process,
// because caches that fill on first use consume random numbers.
func makeRepeatable(t *testing.T) {
	seed, err := testseed.Configured()
	if err != nil {
		t.Fatal(err)
	}
	useTempDirOfFixedLength(t)
	cryptotest.SetGlobalRandom(t, seed)
	runtime.StartReplay(seed)

	var collector *time.Timer
	collector = time.AfterFunc(collectionInterval, func() {
		runtime.GC()
		collector.Reset(collectionInterval)
	})
	t.Cleanup(func() { collector.Stop() })
}

// useTempDirOfFixedLength gives t.TempDir a private parent, in which concurrent runs of a seed can choose the same name. The
// length of the path must not vary, because nodes send their errors to each other.
func useTempDirOfFixedLength(t *testing.T) {
	parent := filepath.Join(os.TempDir(), "replay-"+rand.Text())
	if err := os.Mkdir(parent, 0o700); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.Remove(parent) })
	t.Setenv("GOTMPDIR", parent)
}
