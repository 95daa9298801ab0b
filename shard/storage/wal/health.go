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

// failedWriteAdvice is the advice after a failed write.
const failedWriteAdvice = "The node is exiting because a failed write cannot be retried safely. Check the disk and its free space, then restart the node"

// DamageError means that data on the disk was changed. The node must not continue, because
// acknowledged entries may be lost.
type DamageError struct {
	Path   string // the file or directory that is damaged
	Offset int64  // in the file; -1: unknown
	What   string // what was found
	Repair string // what to do

	Differs bool // nothing is damaged: the other nodes have something else
}

// Error implements error.
func (e *DamageError) Error() string {
	where := e.Path
	if e.Offset >= 0 {
		where = fmt.Sprintf("%s at offset %d", e.Path, e.Offset)
	}
	wrong := "is corrupt"
	if e.Differs {
		wrong = "differs from the other nodes"
	}
	return fmt.Sprintf("%s %s: %s. The data was not modified. %s", where, wrong, e.What, e.Repair)
}

// Unread reports whether an error says nothing of what a file has: this process may not open it, or can't open any more.
func Unread(err error) bool {
	return errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE) || errors.Is(err, syscall.EROFS)
}

// repairPrecondition is what must hold before anything is moved away.
const repairPrecondition = "check the disk, and run stockade health against another node to confirm that the cluster is healthy without this node. Only if it is, "

// damageError returns an error about a file of the journal.
func (j *Journal) damageError(path string, offset int64, format string, args ...any) error {
	return &DamageError{Path: path, Offset: offset, What: fmt.Sprintf(format, args...), Repair: fmt.Sprintf(
		"To repair the node, "+repairPrecondition+"move the directory %s away and restart the node. "+
			"All of its replicas are then rebuilt from the other nodes. Keep the moved directory until the rebuild is complete", j.cfg.Dir)}
}

// ErrHung is wrapped by errors about a write that does not return.
var ErrHung = errors.New("the disk has not responded")

const (
	// deadlineSteps splits a deadline into steps. If the process was suspended, all timers expire
	// when it resumes; this counts as one step only.
	deadlineSteps = 20

	// slowWriteThreshold is how long a write may take before it is reported.
	slowWriteThreshold = time.Second
)

// health ends the node after the first write that fails or takes too long.
type health struct {
	cfg    Config
	once   sync.Once
	err    error
	failed chan struct{} // closed once err is set

	frameWrite, voteWrite writeTimer
}

// writeTimer is the time when the current write began, nil if there is none.
type writeTimer struct{ began atomic.Pointer[time.Time] }

// beginWrite records the start of a write. The function that it returns records the end.
func (h *health) beginWrite(w *writeTimer) (end func()) {
	now := time.Now()
	w.began.Store(&now)
	return func() { w.began.Store(nil) }
}

// watchWrites ends the node if a write takes longer than the deadline.
func (h *health) watchWrites(deadline time.Duration, closed <-chan struct{}) {
	step := time.NewTicker(deadline / deadlineSteps)
	defer step.Stop()
	var seen [2]*time.Time
	var steps [2]int
	for {
		select {
		case <-step.C:
		case <-h.failed:
			return
		case <-closed:
			return
		}
		for i, w := range []*writeTimer{&h.frameWrite, &h.voteWrite} {
			began := w.began.Load()
			if began == nil || began != seen[i] {
				seen[i], steps[i] = began, 0
			} else if steps[i]++; steps[i] >= deadlineSteps-1 {
				h.fail(fmt.Errorf("cannot write to %s: %w for %v. %s", h.cfg.Dir, ErrHung, deadline, failedWriteAdvice))
				return
			}
		}
	}
}

// fail ends the node. Only the first call has an effect.
func (h *health) fail(err error) {
	h.once.Do(func() {
		h.err = err
		close(h.failed)
		h.cfg.Fatal(err)
	})
}

// Failure is the first failure; nil if there was none.
func (h *health) Failure() error {
	select {
	case <-h.failed:
		return h.err
	default:
		return nil
	}
}

// Slow returns an error if a write has taken a second or more so far, else nil.
func (h *health) Slow() error {
	for _, w := range []*writeTimer{&h.frameWrite, &h.voteWrite} {
		if began := w.began.Load(); began != nil && time.Since(*began) >= slowWriteThreshold {
			return fmt.Errorf("%w for %v: a write to %s is still pending; check the disk", ErrHung, time.Since(*began).Round(10*time.Millisecond), h.cfg.Dir)
		}
	}
	return nil
}

// Fail ends the node, and the calling goroutine after its deferred functions, so that Raft does not
// continue after a failed write.
func (h *health) Fail(err error) {
	h.fail(err)
	runtime.Goexit()
}

// Try runs f on a goroutine of its own, and returns the failure if the journal ended that. f calls
// into Raft and so into the journal.
func (h *health) Try(f func() error) error {
	result := make(chan error, 1)
	go func() {
		err := errors.New("a write to the write-ahead log failed")
		defer func() {
			if first := h.Failure(); first != nil {
				err = first
			}
			result <- err
		}()
		err = guardPanic(f)
	}()
	return <-result
}

// guardPanic turns a panic of f into an error: bolt panics on invalid pages, and reading its mapped
// file faults if the disk has an error.
func guardPanic(f func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v", p)
		}
	}()
	return f()
}
