package client

import (
	"sync"
	"time"
)

const (
	// A pool may have minConcurrentHandshakes with a node, and one more for each handshake that has succeeded within
	// handshakeSuccessWindow, up to maxConcurrentHandshakes.
	minConcurrentHandshakes = 2
	maxConcurrentHandshakes = 32
	handshakeSuccessWindow  = 500 * time.Millisecond
)

// handshakePacer limits the concurrent handshakes of one pool with one node. The limit follows the node's pace: it
// doubles with each round of handshakes at an idle node, and stays low at a busy one. It is safe for concurrent use.
type handshakePacer struct {
	mu         sync.Mutex
	inProgress int
	successes  []time.Time   // When the recent handshakes succeeded, the oldest first.
	oneEnded   chan struct{} // It is closed when the next handshake ends. It is nil if no dial waits.
}

// start waits until a handshake may start, and returns false if abort is closed first. After success, the caller must
// call end.
func (p *handshakePacer) start(abort <-chan struct{}) bool {
	for {
		retry := p.tryStart()
		if retry == nil {
			return true
		}
		select {
		case <-retry:
		case <-abort:
			return false
		}
	}
}

// tryStart counts a new handshake and returns nil, or returns a channel that is closed when another try is worthwhile.
func (p *handshakePacer) tryStart() (retry <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for len(p.successes) > 0 && time.Since(p.successes[0]) > handshakeSuccessWindow {
		p.successes = p.successes[1:]
	}
	if p.inProgress < min(minConcurrentHandshakes+len(p.successes), maxConcurrentHandshakes) {
		p.inProgress++
		return nil
	}
	if p.oneEnded == nil {
		p.oneEnded = make(chan struct{})
	}
	return p.oneEnded
}

func (p *handshakePacer) end(succeeded bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.inProgress--
	if succeeded {
		p.successes = append(p.successes, time.Now())
	}
	if p.oneEnded != nil {
		close(p.oneEnded)
		p.oneEnded = nil
	}
}
