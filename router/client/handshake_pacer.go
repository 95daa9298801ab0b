package client

import (
	"container/list"
	"sync"
	"time"
)

const (
	// maxConcurrentHandshakes lets every request of a cold burst connect at once.
	maxConcurrentHandshakes = maxRequestsInFlight
	// slowHandshakeTime is the age from which an unfinished handshake shows that the node is busy.
	slowHandshakeTime = time.Second
	// maxHandshakesWithBusyNode is how many handshakes that are not yet slow a pool may have with a busy node. It is
	// not 0, because one address can stand for several nodes, and only one of them may be stuck.
	maxHandshakesWithBusyNode = 2
)

// handshakePacer limits the concurrent handshakes of one pool with one node. It is safe for concurrent use.
type handshakePacer struct {
	mu         sync.Mutex
	startTimes list.List     // It holds a time.Time for each handshake in progress, the oldest first.
	oneEnded   chan struct{} // It is closed when the next handshake ends. It is nil if no dial waits.
}

// start waits until a handshake may start, and returns the function that records its end. It returns nil if abort is
// closed first.
func (p *handshakePacer) start(abort <-chan struct{}) (end func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for {
		wait := p.timeUntilRoom(time.Now())
		if wait <= 0 {
			position := p.startTimes.PushBack(time.Now())
			return func() { p.end(position) }
		}
		if !p.awaitEnd(wait, abort) {
			return nil
		}
	}
}

// timeUntilRoom returns how long a new handshake must wait unless another one ends. The caller must hold p.mu.
func (p *handshakePacer) timeUntilRoom(now time.Time) time.Duration {
	if p.startTimes.Len() <= maxHandshakesWithBusyNode {
		return 0
	}
	timeUntilSlow := func(handshake *list.Element) time.Duration {
		return handshake.Value.(time.Time).Add(slowHandshakeTime).Sub(now)
	}
	isBusy := timeUntilSlow(p.startTimes.Front()) <= 0
	if !isBusy && p.startTimes.Len() < maxConcurrentHandshakes {
		return 0
	}
	blocking := p.startTimes.Back()
	for range maxHandshakesWithBusyNode - 1 {
		blocking = blocking.Prev()
	}
	return timeUntilSlow(blocking)
}

// awaitEnd waits until a handshake ends or the time has passed, and returns false if abort is closed first. The caller
// must hold p.mu, which awaitEnd releases while it waits.
func (p *handshakePacer) awaitEnd(wait time.Duration, abort <-chan struct{}) bool {
	if p.oneEnded == nil {
		p.oneEnded = make(chan struct{})
	}
	oneEnded := p.oneEnded
	p.mu.Unlock()
	defer p.mu.Lock()
	select {
	case <-oneEnded:
	case <-time.After(wait):
	case <-abort:
		return false
	}
	return true
}

func (p *handshakePacer) end(position *list.Element) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.startTimes.Remove(position)
	if p.oneEnded != nil {
		close(p.oneEnded)
		p.oneEnded = nil
	}
}
