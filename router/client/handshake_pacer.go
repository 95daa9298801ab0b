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
	// minHandshakeLimit is not 0, because one address can stand for several nodes, of which only one is stuck.
	minHandshakeLimit = 2
	// handoverTime is how long a spare handshake still counts after its end, while net/http passes its connection on.
	handoverTime = 5 * time.Millisecond
	// pacerRecheckInterval is how often waiting dials notice that a handshake has become slow.
	pacerRecheckInterval = 100 * time.Millisecond
)

// handshakePacer decides when one pool starts a handshake with one node. It is safe for concurrent use.
//
// net/http dials for every request that finds no idle connection. If the request gets another connection first, its
// handshake becomes spare, and serves a later request. The pacer starts a handshake only while more requests wait than
// there are spare handshakes. A slow handshake does not count toward the limit, but halves it.
type handshakePacer struct {
	mu sync.Mutex
	// Both lists hold *pacedDial values, the oldest first.
	waiting, inProgress list.List
	isRecheckScheduled  bool
}

// pacedDial is the dial of one request. handshakePacer.mu guards it.
type pacedDial struct {
	request   *connectionTrace
	decided   chan struct{} // It is closed when the handshake may start, or is no longer needed.
	startedAt time.Time
	position  *list.Element // Its element in inProgress. It is nil unless the handshake may start.
}

// start waits until the request's handshake may start, and returns the function that records its end. It returns nil
// if the request no longer needs a connection.
func (p *handshakePacer) start(request *connectionTrace) (end func()) {
	dial := &pacedDial{request: request, decided: make(chan struct{})}
	p.update(func() { p.waiting.PushBack(dial) })
	<-dial.decided
	if dial.position == nil {
		return nil
	}
	return func() { p.end(dial) }
}

// end records the end of a handshake.
func (p *handshakePacer) end(dial *pacedDial) {
	remove := func() {
		p.update(func() { p.inProgress.Remove(dial.position) })
	}
	if dial.request.hasSpareHandshake() {
		time.AfterFunc(handoverTime, remove)
		return
	}
	remove()
}

// update applies a change under the lock, and then decides as many waiting dials as possible.
func (p *handshakePacer) update(change func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change()
	now := time.Now()
	room, spare := p.countRoomAndSpare(now)
	for p.waiting.Len() > 0 {
		oldest := p.waiting.Front().Value.(*pacedDial)
		if oldest.request.stillWaits() {
			if room <= 0 || p.waiting.Len() <= spare {
				p.scheduleRecheck()
				return
			}
			room--
			oldest.startedAt, oldest.position = now, p.inProgress.PushBack(oldest)
		}
		p.waiting.Remove(p.waiting.Front())
		close(oldest.decided)
	}
}

// countRoomAndSpare returns how many more handshakes the limit allows, and the number of spare handshakes that are
// not slow. The caller must hold p.mu.
func (p *handshakePacer) countRoomAndSpare(now time.Time) (room, spare int) {
	limit, counted := maxConcurrentHandshakes, 0
	for e := p.inProgress.Front(); e != nil; e = e.Next() {
		dial := e.Value.(*pacedDial)
		if now.Sub(dial.startedAt) >= slowHandshakeTime {
			limit = max(limit/2, minHandshakeLimit)
			continue
		}
		counted++
		if dial.request.hasSpareHandshake() {
			spare++
		}
	}
	return limit - counted, spare
}

// scheduleRecheck makes sure that the waiting dials are decided again soon. The caller must hold p.mu.
func (p *handshakePacer) scheduleRecheck() {
	if p.isRecheckScheduled {
		return
	}
	p.isRecheckScheduled = true
	time.AfterFunc(pacerRecheckInterval, func() {
		p.update(func() { p.isRecheckScheduled = false })
	})
}
