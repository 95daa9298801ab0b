package client

import (
	"context"
	"net/http"
	"sync"
	"time"
)

// This file lets the calls that read the same path share requests. While a request for a path is in progress, new calls
// join the next one. Every request is therefore sent after all of its calls have begun, and each call gets a result that
// its own request could have had.

// sharingDelayDivisor gives the part of its timeout that a call waits for the previous request, up to lateResponseDelay.
const sharingDelayDivisor = 10

// sharedReads tracks the GET requests of a client. It is safe for concurrent use.
type sharedReads struct {
	mu     sync.Mutex
	byPath map[string]*pathReads // A path has an entry while it has a request in progress.
}

// pathReads is the state of one path. sharedReads.mu guards it.
type pathReads struct {
	path       string
	inProgress int         // The number of requests that are queued or in flight.
	next       *sharedRead // The request that new calls join, or nil.
}

// sharedRead is one request for several calls.
type sharedRead struct {
	// sender stands in for the calls, so that the end of one call does not affect the others. It has their latest deadline
	// and their shortest probe delay.
	sender     call
	startBy    time.Time
	startTimer *time.Timer

	done   chan struct{} // It is closed when the following fields may be read.
	result attemptResult
	body   []byte
}

// send makes one attempt of a GET request. The caller must not change the returned body.
func (s *sharedReads) send(k *call, r *request) (attemptResult, []byte) {
	reads, shared := s.join(k, r.path)
	if shared == nil {
		defer s.finish(reads)
		return k.sendInLane(r, false)
	}
	select {
	case <-k.ctx.Done():
		return attemptResult{outcome: outcomeNotExecuted, err: k.ctx.Err()}, nil
	case <-shared.done:
	}
	result := shared.result
	if result.problem != nil { // Each caller gets a problem of its own.
		result.problem, _ = decodeProblem(result.problem.Status, shared.body)
	}
	return result, shared.body
}

// join adds a call to the next request for a path. If the path has no request in progress, shared is nil, and the caller
// must send its own request and then call finish.
func (s *sharedReads) join(k *call, path string) (reads *pathReads, shared *sharedRead) {
	s.mu.Lock()
	defer s.mu.Unlock()
	reads = s.byPath[path]
	if reads == nil {
		reads = &pathReads{path: path, inProgress: 1}
		s.byPath[path] = reads
		return reads, nil
	}
	delay := min(k.timeout()/sharingDelayDivisor, lateResponseDelay)
	startBy := time.Now().Add(delay)
	if reads.next == nil {
		reads.next = s.newSharedRead(reads, k, startBy)
		return reads, reads.next
	}
	shared = reads.next
	shared.sender.standsForMany = true
	shared.sender.probeDelay = min(shared.sender.probeDelay, k.probeDelay)
	if k.deadline.After(shared.sender.deadline) {
		shared.sender.deadline = k.deadline
	}
	if k.lastResult.node != nil {
		shared.sender.lastResult.node = k.lastResult.node
	}
	if startBy.Before(shared.startBy) {
		shared.startBy = startBy
		shared.startTimer.Reset(delay)
	}
	return reads, shared
}

// newSharedRead returns a request that starts at the given time, unless the previous request ends earlier.
func (s *sharedReads) newSharedRead(reads *pathReads, first *call, startBy time.Time) *sharedRead {
	shared := &sharedRead{sender: *first, startBy: startBy, done: make(chan struct{})}
	shared.startTimer = time.AfterFunc(time.Until(startBy), func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if reads.next == shared {
			s.startNext(reads)
		}
	})
	return shared
}

// startNext sends the next request of a path, which no further call can join. The caller must hold s.mu.
func (s *sharedReads) startNext(reads *pathReads) {
	shared := reads.next
	shared.startTimer.Stop()
	reads.next = nil
	reads.inProgress++
	go func() { // It ends at the sender's deadline, or when the client is closed.
		sender := &shared.sender
		sender.ctx, sender.cancel = context.WithDeadline(context.Background(), sender.deadline)
		defer sender.cancel()
		shared.result, shared.body = sender.sendInLane(&request{method: http.MethodGet, path: reads.path}, false)
		s.finish(reads)
		close(shared.done)
	}()
}

// finish records that a request of a path has ended.
func (s *sharedReads) finish(reads *pathReads) {
	s.mu.Lock()
	defer s.mu.Unlock()
	reads.inProgress--
	if reads.next != nil {
		s.startNext(reads)
	} else if reads.inProgress == 0 {
		delete(s.byPath, reads.path)
	}
}
