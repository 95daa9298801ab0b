package certs

import (
	"context"
	"sync"
	"time"
)

const (
	// maxTurnWait limits how long a handshake waits for CPU time. Most clients have given up by then.
	maxTurnWait = 5 * time.Second
	// budgetRetryInterval is how often an exhausted budget is checked while handshakes wait.
	budgetRetryInterval = 5 * time.Millisecond
)

// handshakeScheduler decides when the handshakes of one port may do their cryptography, which costs as much as many
// requests. Without it, a crowd of new connections would fill Go's run queues, and Raft would wait behind all of them.
//
// At most one handshake per core has its turn, and a turn starts only within the cpuBudget. It is safe for
// concurrent use.
type handshakeScheduler struct {
	mu             sync.Mutex
	budget         cpuBudget
	waiting        handshakeQueue
	running        int
	retryScheduled bool
}

// turn is the permission of one handshake to use a core.
type turn struct {
	granted      chan struct{}
	isGuaranteed bool // The handshake draws on the guaranteed share. It is set before granted is closed.
}

// awaitTurn blocks until the caller may use a core. After success, the caller must call endTurn before it waits for
// anything. It returns ErrTooManyHandshakes after maxTurnWait, or when ctx ends.
func (s *handshakeScheduler) awaitTurn(ctx context.Context, r rank) (*turn, error) {
	t := &turn{granted: make(chan struct{})}
	s.mu.Lock()
	leaveQueue := s.waiting.push(t, r)
	s.grantTurns()
	s.mu.Unlock()

	select {
	case <-t.granted:
		return t, nil
	case <-time.After(maxTurnWait):
	case <-ctx.Done():
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	select {
	case <-t.granted:
		return t, nil
	default:
		leaveQueue()
		return nil, ErrTooManyHandshakes
	}
}

// hasWaiting reports whether any handshake waits for its turn.
func (s *handshakeScheduler) hasWaiting() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.waiting.size() > 0
}

// charge records CPU time that a handshake has used during or after its turn.
func (s *handshakeScheduler) charge(t *turn, used time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if t.isGuaranteed {
		s.budget.guaranteed -= used
	}
}

// endTurn passes the caller's core to the next handshake.
func (s *handshakeScheduler) endTurn() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.running--
	s.grantTurns()
}

// grantTurns starts as many waiting handshakes as the limits allow. The caller must hold s.mu.
func (s *handshakeScheduler) grantTurns() {
	if s.waiting.size() == 0 || s.retryScheduled {
		return
	}
	s.budget.refill()
	if s.budget.guaranteed <= 0 && s.budget.spare <= 0 {
		s.retryScheduled = true
		time.AfterFunc(budgetRetryInterval, s.retry)
		return
	}
	for s.waiting.size() > 0 && float64(s.running) < s.budget.cores {
		t := s.waiting.pop()
		t.isGuaranteed = s.budget.guaranteed > 0
		s.running++
		close(t.granted)
	}
}

func (s *handshakeScheduler) retry() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.retryScheduled = false
	s.grantTurns()
}
