package shard

import (
	"context"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"time"

	"stockade/allocator"
	"stockade/internal/atomicfile"
	"stockade/shard/cluster/clusterconfig"
)

const (
	// erasureRetriesPerInterval is how often a failed rewrite is repeated within Storage.EraseEvery.
	erasureRetriesPerInterval = 12
	// erasureLifetimeInIntervals is how long an erasure is listed, in units of Storage.EraseEvery. Every running
	// replica has rewritten its history long before that.
	erasureLifetimeInIntervals = 4
	// erasedThroughFile is the file in a replica's directory that stores historyEraser.erasedThrough in decimal.
	erasedThroughFile = "erased-through"
)

// historyEraser removes erased buyer IDs from the stored events of a replica, and then forgets the erasures. One
// rewrite covers any number of erasures. Only replica.maintainHistory calls run.
type historyEraser struct {
	replica *replica
	path    string
	// erasedThrough is the index of the newest erasure that has been applied to the files, as have all earlier ones.
	erasedThrough atomic.Uint64
	// rewrittenThrough is the same, but starts at zero, because a replay brings erased IDs back into the buffer.
	rewrittenThrough uint64
	nextRetry        time.Time // The earliest time for a rewrite after a failed one.
}

// newHistoryEraser returns the eraser of a replica. If the saved progress is unreadable, the eraser assumes none.
func newHistoryEraser(r *replica) *historyEraser {
	dir := clusterconfig.ReplicaDir(r.env.cfg.DataDir, int(r.shard))
	e := &historyEraser{replica: r, path: filepath.Join(dir, erasedThroughFile)}
	text, _ := atomicfile.ReadFile(e.path)
	if index, err := strconv.ParseUint(string(text), 10, 64); err == nil {
		e.erasedThrough.Store(index)
	}
	return e
}

// run does the work that is due. It returns false if the files may contain IDs that can no longer be filtered.
func (e *historyEraser) run(ctx context.Context) bool {
	r, interval := e.replica, e.replica.env.cfg.Storage.EraseEvery
	erasures := r.events.Erasures.List()
	if forgotten := erasures.ForgottenThrough; forgotten > e.erasedThrough.Load() {
		// The replica is new, or was down while the other replicas applied and forgot an erasure.
		if r.history.DiscardThrough(ctx, forgotten) != nil { // The history logs the error.
			return false
		}
		if err := e.saveProgress(forgotten); err != nil {
			r.log.Warn("cannot save the progress of erasing buyer IDs, so the next start repeats the work; check the disk", "error", err)
		}
	}
	// The schedule depends only on the age of the erasures, so that a restart cannot postpone it.
	now, _ := r.logTime.clock.Reading() // Without a leader, the reading can only be late.
	oldest, found := erasures.FirstAfter(e.rewrittenThrough)
	if found && now >= oldest.At+allocator.Millis(interval.Milliseconds()) && !time.Now().Before(e.nextRetry) {
		if err := e.rewrite(ctx, erasures.NewestIndex()); err != nil && ctx.Err() == nil {
			e.nextRetry = time.Now().Add(interval / erasureRetriesPerInterval)
			r.log.Warn("cannot remove erased buyer IDs from the event history on disk; will retry", "error", err)
		}
	}
	lifetime := allocator.Millis(erasureLifetimeInIntervals * interval.Milliseconds())
	r.events.Erasures.Forget(e.rewrittenThrough, now-lifetime)
	return true
}

// rewrite applies the erasures up to an index to the buffer and the files.
func (e *historyEraser) rewrite(ctx context.Context, through uint64) error {
	r := e.replica
	err := r.history.Rewrite(ctx, through+1, func(entries []byte) []byte {
		r.env.historyPacer.wait(ctx, len(entries))
		return r.events.Erasures.Filter(entries)
	})
	if err != nil {
		return err
	}
	if r.events.Erasures.List().ForgottenThrough > e.erasedThrough.Load() {
		return nil // A snapshot has replaced the erasures during the rewrite, so some may have been missed.
	}
	if err := e.saveProgress(max(through, e.erasedThrough.Load())); err != nil {
		return err
	}
	e.rewrittenThrough = through
	r.log.Info("removed erased buyer IDs from the event history")
	return nil
}

func (e *historyEraser) saveProgress(index uint64) error {
	e.erasedThrough.Store(index)
	return atomicfile.WriteFile(e.path, strconv.AppendUint(nil, index, 10))
}
