package peernet

import (
	"slices"
	"sync"
	"time"

	"stockade/internal/platform"
)

// This file measures the network path to each peer. It uses only the kernel's TCP statistics. The peer's kernel
// acknowledges packets even while its process is busy or suspended, so they show the network and not the load.
const (
	// lossWindow and outageWindow are the periods that PathStats covers.
	lossWindow   = 30 * time.Second
	outageWindow = 2 * time.Minute

	// outageTimeouts is the number of consecutive retransmission timeouts that make an outage. They take at least 600 ms.
	outageTimeouts = 2
)

// PathStats describes how well the network has recently delivered this process's packets to a peer.
type PathStats struct {
	Sent         int // The number of packets that were sent within lossWindow.
	Lost         int // The number of those packets that did not arrive.
	LossySeconds int // The number of seconds in which a packet was lost.
	// Outages is how often within outageWindow the path recovered after it had delivered nothing. It excludes outages
	// during which the peer restarted, because the peer's machine was then probably down.
	Outages int
}

// PathStats returns the measurements of the path to the peer, over all its connections.
func (p *Peer) PathStats() PathStats { return p.path.stats(time.Now()) }

// measurePath adds the TCP statistics of c since the previous call to the meter of its peer. It ignores a
// second connection to the same peer, which would see the same outages at other times.
func (e *Endpoint) measurePath(c *Conn) {
	e.mu.Lock()
	p := e.peers[c.peer]
	e.mu.Unlock()
	if p == nil || e.cfg.ReadTCPStats == nil || p.CurrentConn() != c {
		return
	}
	if stats, ok := e.cfg.ReadTCPStats(c.nc); ok {
		p.path.record(time.Now(), &c.measured, stats, c.peerProcessID)
	}
}

// pathMeter accumulates PathStats. The zero value is ready to use.
type pathMeter struct {
	mu      sync.Mutex
	seconds []pathSecond // Oldest first.
	// outageEnds holds the times at which outages ended, oldest first.
	outageEnds []time.Time
	// silentProcessID is the peer's process ID during an outage, and 0 otherwise.
	silentProcessID uint16
}

// pathSecond counts the packets of one second.
type pathSecond struct {
	start time.Time
	sent  int
	lost  int // It is negative if retransmissions of an earlier second have turned out to be unnecessary.
}

// record takes a sample of a connection. counted holds the connection's statistics that the meter already contains.
func (m *pathMeter) record(now time.Time, counted *platform.TCPStats, current platform.TCPStats, processID uint16) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.dropExpired(now)
	if current.Timeouts >= outageTimeouts {
		m.silentProcessID = processID
	}
	if current.Timeouts > 0 {
		return // The retransmissions count once the peer responds. They are no loss if it is gone.
	}
	sent := int(current.Sent - counted.Sent)
	lost := int(current.Retransmitted-counted.Retransmitted) - int(current.Duplicates-counted.Duplicates)
	if current.WindowLimitedMicros != counted.WindowLimitedMicros {
		lost = min(lost, 0) // A peer that reads too slowly drops packets itself.
	}
	*counted = current
	if m.silentProcessID != 0 && m.silentProcessID == processID {
		m.outageEnds = append(m.outageEnds, now)
	}
	m.silentProcessID = 0
	if len(m.seconds) == 0 || now.Sub(m.seconds[len(m.seconds)-1].start) >= time.Second {
		m.seconds = append(m.seconds, pathSecond{start: now})
	}
	second := &m.seconds[len(m.seconds)-1]
	second.sent += sent
	second.lost += lost
}

func (m *pathMeter) dropExpired(now time.Time) {
	m.seconds = slices.DeleteFunc(m.seconds, func(s pathSecond) bool { return now.Sub(s.start) > lossWindow })
	m.outageEnds = slices.DeleteFunc(m.outageEnds, func(end time.Time) bool { return now.Sub(end) > outageWindow })
}

func (m *pathMeter) stats(now time.Time) PathStats {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.dropExpired(now)
	stats := PathStats{Outages: len(m.outageEnds)}
	for _, second := range m.seconds {
		stats.Sent += second.sent
		stats.Lost += second.lost
		if second.lost > 0 {
			stats.LossySeconds++
		}
	}
	stats.Lost = max(stats.Lost, 0)
	stats.LossySeconds = min(stats.LossySeconds, stats.Lost)
	return stats
}
