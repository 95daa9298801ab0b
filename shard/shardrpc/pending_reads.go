package shardrpc

import (
	"sync"

	"stockade/shard/transport/peernet"
)

// pendingReads counts the short reads that are in progress on each connection. The zero value is ready to use. All methods
// are safe for concurrent use.
type pendingReads struct {
	mu     sync.Mutex
	counts map[*peernet.Conn]int // It has no entry for a connection without reads.
}

// on returns the number of reads on a connection.
func (p *pendingReads) on(conn *peernet.Conn) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.counts[conn]
}

// add changes the number of reads on a connection by delta.
func (p *pendingReads) add(conn *peernet.Conn, delta int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.counts == nil {
		p.counts = make(map[*peernet.Conn]int)
	}
	p.counts[conn] += delta
	if p.counts[conn] == 0 {
		delete(p.counts, conn)
	}
}
