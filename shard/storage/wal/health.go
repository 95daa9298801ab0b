package wal

import (
	"errors"
	"fmt"
	"io/fs"
	"runtime"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// failedWriteAdvice ends the error message of a failed write.
const failedWriteAdvice = "The node is exiting because a failed write cannot be retried safely. Check the disk and its free space, then restart the node"

// DamageError reports that data on disk is corrupt, or has diverged from the other nodes. The node must not
// continue, because acknowledged entries may be lost.
type DamageError struct {
	Path    string // the file or directory that is damaged
	Offset  int64  // in the file; -1 if unknown
	Problem string // description of the damage
	Repair  string // instructions for the operator

	// Diverged is true if the data is intact but conflicts with the data of the other nodes.
	Diverged bool
}

// Error implements error.
func (e *DamageError) Error() string {
	where := e.Path
	if e.Offset >= 0 {
		where = fmt.Sprintf("%s at offset %d", e.Path, e.Offset)
	}
	wrong := "is corrupt"
	if e.Diverged {
		wrong = "differs from the other nodes"
	}
	return fmt.Sprintf("%s %s: %s. The data was not modified. %s", where, wrong, e.Problem, e.Repair)
}

// IsAccessError reports whether err means that a file could not be opened, because of permissions, a read-only file
// system or too many open files. Such an error is no evidence that the file is damaged.
func IsAccessError(err error) bool {
	return errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS) ||
		errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
}

// repairPreconditionAdvice is the part of the repair advice that says what to verify before moving any data away.
const repairPreconditionAdvice = "check the disk, and run stockade health against another node to confirm that the cluster is healthy without this node. Only if it is, "

// recoveryAdvice ends the repair advice. It is for the case that no other node can rebuild this one.
const recoveryAdvice = "If no healthy node has the data, as on a single node, move nothing: " +
	`create a backup from the data directory with "stockade cluster recover", and restore it ` +
	"(docs/operations/recovery.md#repair-corrupt-data)"

// damageError returns a *DamageError for a file of the WAL, with advice on how to rebuild the node.
func (wal *WAL) damageError(path string, offset int64, format string, args ...any) error {
	return &DamageError{Path: path, Offset: offset, Problem: fmt.Sprintf(format, args...), Repair: fmt.Sprintf(
		"To repair the node, "+repairPreconditionAdvice+"move the directory %s away and restart the node. "+
			"All of its replicas are then rebuilt from the other nodes. Keep the moved directory until the rebuild is complete. "+
			recoveryAdvice, wal.cfg.Dir)}
}

// ErrHung is wrapped by errors about a write that does not return.
var ErrHung = errors.New("the disk has not responded")

const (
	// ticksPerWriteTimeout is the number of timer ticks into which the write timeout is divided. Time during which the
	// process was suspended counts as only one tick, so a suspension does not look like a hung disk.
	ticksPerWriteTimeout = 20

	// slowWriteThreshold is how long a write may take before CheckSlowWrite reports it.
	slowWriteThreshold = time.Second
)

// writeMonitor watches the WAL's writes, and stops the node after the first write that fails or times out.
type writeMonitor struct {
	cfg    Config
	once   sync.Once
	err    error
	failed chan struct{} // closed once err is set

	frameWrite, voteWrite writeTimer
}

// writeTimer holds the start time of the write in progress, or nil if there is none.
type writeTimer struct{ startedAt atomic.Pointer[time.Time] }

// beginWrite records the start of a write, and returns a function that records its end.
func (h *writeMonitor) beginWrite(w *writeTimer) (end func()) {
	now := time.Now()
	w.startedAt.Store(&now)
	return func() { w.startedAt.Store(nil) }
}

// watchWrites stops the node if a single write takes longer than deadline. A write of votes has that much time for
// each of its fsyncs. watchWrites runs until the WAL fails or is closed.
func (h *writeMonitor) watchWrites(deadline time.Duration, closed <-chan struct{}) {
	step := time.NewTicker(deadline / ticksPerWriteTimeout)
	defer step.Stop()
	var seen [2]*time.Time
	var steps [2]int
	fsyncs := [2]int{1, fsyncsPerVotesReplacement}
	for {
		select {
		case <-step.C:
		case <-h.failed:
			return
		case <-closed:
			return
		}
		for i, w := range []*writeTimer{&h.frameWrite, &h.voteWrite} {
			began := w.startedAt.Load()
			if began == nil || began != seen[i] {
				seen[i], steps[i] = began, 0
				continue
			}
			steps[i]++
			if steps[i] >= fsyncs[i]*ticksPerWriteTimeout-1 {
				waited := time.Duration(fsyncs[i]) * deadline
				h.fail(fmt.Errorf("cannot write to %s: %w for %v. %s", h.cfg.Dir, ErrHung, waited, failedWriteAdvice))
				return
			}
		}
	}
}

// fail records err and stops the node through Config.Fatal. Only the first call has an effect.
func (h *writeMonitor) fail(err error) {
	h.once.Do(func() {
		h.err = err
		close(h.failed)
		h.cfg.Fatal(err)
	})
}

// Failure returns the error that made the WAL fail, or nil if it has not failed.
func (h *writeMonitor) Failure() error {
	select {
	case <-h.failed:
		return h.err
	default:
		return nil
	}
}

// CheckSlowWrite returns an error if a write has been in progress for a second or more.
func (h *writeMonitor) CheckSlowWrite() error {
	for _, w := range []*writeTimer{&h.frameWrite, &h.voteWrite} {
		if began := w.startedAt.Load(); began != nil && time.Since(*began) >= slowWriteThreshold {
			return fmt.Errorf("%w for %v: a write to %s is still pending; check the disk", ErrHung, time.Since(*began).Round(10*time.Millisecond), h.cfg.Dir)
		}
	}
	return nil
}

// FailAndExitGoroutine stops the node, and ends the calling goroutine with runtime.Goexit, so that Raft cannot continue
// after a failed write.
func (h *writeMonitor) FailAndExitGoroutine(err error) {
	h.fail(err)
	runtime.Goexit()
}

// RunAndCatchFailure runs f, which calls into Raft and therefore into the WAL, and returns its error. It uses a
// separate goroutine, so that FailAndExitGoroutine cannot end the caller's goroutine. If the WAL has failed,
// RunAndCatchFailure returns that failure instead.
func (h *writeMonitor) RunAndCatchFailure(f func() error) error {
	result := make(chan error, 1)
	go func() {
		err := errors.New("a write to the write-ahead log failed")
		defer func() {
			if first := h.Failure(); first != nil {
				err = first
			}
			result <- err
		}()
		err = callAndRecover(f)
	}()
	return <-result
}

// callAndRecover calls f, and converts a panic or a memory fault into an error. Bolt panics on invalid pages, and
// reading its memory-mapped file faults on a disk error.
func callAndRecover(f func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v", p)
		}
	}()
	return f()
}
