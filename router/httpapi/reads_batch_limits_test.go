package httpapi

import (
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
	"stockade/router/api"
)

// readsPerRound runs a full set of parallel reads that take one second each, and returns how many start in each second.
func readsPerRound(lines int, shards allocator.ShardID) []int {
	limits := newReadBatchLimits(&call{portHandler: new(portHandler)})
	start := time.Now()
	var started [maxParallelBatchItems]atomic.Int64
	var running sync.WaitGroup
	for i := range allocator.ShardID(maxParallelBatchItems) {
		running.Go(func() {
			_, _ = limits.read(i%shards, func() (*api.Reservation, error) {
				started[time.Since(start)/time.Second].Add(1)
				time.Sleep(time.Second)
				return &api.Reservation{Lines: make([]api.Line, lines)}, nil
			})
		})
	}
	running.Wait()
	var rounds []int
	for i := 0; started[i].Load() > 0; i++ {
		rounds = append(rounds, int(started[i].Load()))
	}
	return rounds
}

func TestBatchAddsReadsOnlyWhileResultsAreSmall(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		if got, want := readsPerRound(maxTruncatedLines, 1), []int{4, 32, 92}; !slices.Equal(got, want) {
			t.Errorf("small reservations were read in rounds of %v, want %v", got, want)
		}
		if got, want := readsPerRound(1, 2), []int{8, 64, 56}; !slices.Equal(got, want) {
			t.Errorf("the reservations of two shards were read in rounds of %v, want %v", got, want)
		}
		// Eight results fill the response. Up to three further reads start before the last of them arrives.
		if got := readsPerRound(allocator.MaxLines, 1); len(got) > 3 || slices.Max(got) != initialParallelReads {
			t.Errorf("large reservations were read in rounds of %v, want at most three rounds of %d", got, initialParallelReads)
		}
	})
}
