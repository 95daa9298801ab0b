package memnet

import (
	"bytes"
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// maxPacketsInFlight limits the packets in one direction of a connection. At the limit the sender blocks, as it
// does when a TCP window is full.
const maxPacketsInFlight = 4096

// Links simulates the latency and the faults of the links between hosts.
//
// While a host is paused, its connections deliver nothing but stay open, as if its process had received SIGSTOP.
// While a link is blocked in one direction, nothing is delivered in that direction, as if the packets were being lost
// and retransmitted.
//
// All methods are safe for concurrent use. A Network with nil Links uses plain pipes.
type Links struct {
	delay        func() time.Duration
	markerPrefix []byte
	forwarders   sync.WaitGroup // two goroutines per connection

	mu             sync.Mutex
	unblockSignals map[string]chan struct{} // one for each blocked host or link; closed to unblock it
}

// NewLinks returns links that delay each packet by the duration that delay returns. The packets of one connection
// stay in order. PauseMarkedConns affects only the connections that have carried a packet starting with mark. If mark
// is nil, no connection is marked.
func NewLinks(delay func() time.Duration, mark []byte) *Links {
	return &Links{delay: delay, markerPrefix: mark, unblockSignals: make(map[string]chan struct{})}
}

// Pause stops or resumes all traffic to and from a host.
func (w *Links) Pause(host string, stop bool) { w.setBlocked("host "+host, stop) }

// PauseMarkedConns is like Pause, but affects only the host's marked connections.
func (w *Links) PauseMarkedConns(host string, stop bool) { w.setBlocked("marked "+host, stop) }

// BlockDirection stops or resumes the traffic from one host to another, without affecting the opposite direction.
// Data that was sent while the direction was blocked is delivered afterwards, if the connection is still open.
func (w *Links) BlockDirection(from, to string, stop bool) { w.setBlocked(linkKey(from, to), stop) }

func linkKey(from, to string) string { return "link " + from + " > " + to }

func (w *Links) setBlocked(key string, stop bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch gate := w.unblockSignals[key]; {
	case stop && gate == nil:
		w.unblockSignals[key] = make(chan struct{})
	case !stop && gate != nil:
		close(gate)
		delete(w.unblockSignals, key)
	}
}

// UnblockAll ends all pauses and unblocks all directions.
func (w *Links) UnblockAll() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, gate := range w.unblockSignals {
		close(gate)
	}
	clear(w.unblockSignals)
}

// WaitConnsClosed blocks until all connections are closed.
func (w *Links) WaitConnsClosed() { w.forwarders.Wait() }

// unblockSignal returns a channel that is closed when the host or link with the given key is unblocked. It returns nil
// if the host or link is not blocked.
func (w *Links) unblockSignal(key string) <-chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	if g := w.unblockSignals[key]; g != nil {
		return g
	}
	return nil
}

// waitConnectable blocks until the link between two hosts is open in both directions, as a new connection requires.
func (w *Links) waitConnectable(ctx context.Context, from, to string) error {
	if w == nil {
		return nil
	}
	for _, what := range []string{linkKey(from, to), linkKey(to, from)} {
		if gate := w.unblockSignal(what); gate != nil {
			select {
			case <-gate:
			case <-ctx.Done():
				return ctx.Err()
			}
		}
	}
	return nil
}

// pipe returns the two ends of a new connection between two hosts.
func (w *Links) pipe(from, to string) (near, far net.Conn) {
	if w == nil {
		return net.Pipe()
	}
	near, inner := net.Pipe()
	outer, far := net.Pipe()
	s := &stream{links: w, hosts: []string{from, to}}
	w.forwarders.Go(func() { s.forward(inner, outer, linkKey(from, to)) })
	w.forwarders.Go(func() { s.forward(outer, inner, linkKey(to, from)) })
	return near, far
}

// stream is the state that both directions of a connection share.
type stream struct {
	links           *Links
	hosts           []string
	sawMarkerPrefix atomic.Bool
}

// packet is the data of one write, with the time at which to deliver it.
type packet struct {
	data []byte
	due  time.Time
}

// forward delivers the packets from in to out, each after its delay, until either is closed.
func (s *stream) forward(in, out net.Conn, direction string) {
	packets := make(chan packet, maxPacketsInFlight)
	go s.read(in, packets)
	for p := range packets {
		if s.links.markerPrefix != nil && bytes.HasPrefix(p.data, s.links.markerPrefix) {
			s.sawMarkerPrefix.Store(true)
		}
		<-time.After(time.Until(p.due))
		s.waitUnblocked(direction)
		if _, err := out.Write(p.data); err != nil {
			break
		}
	}
	_, _ = in.Close(), out.Close()
	for range packets { // Drain the channel, because the reader may be blocked on it.
	}
}

// read reads packets until the stream ends.
func (s *stream) read(in net.Conn, packets chan<- packet) {
	defer close(packets)
	buffer := make([]byte, 64<<10)
	for {
		n, err := in.Read(buffer)
		if n > 0 {
			packets <- packet{bytes.Clone(buffer[:n]), time.Now().Add(s.links.delay())}
		}
		if err != nil {
			return
		}
	}
}

// waitUnblocked blocks while either host is paused or the given direction is blocked.
func (s *stream) waitUnblocked(direction string) {
	if gate := s.links.unblockSignal(direction); gate != nil {
		<-gate
	}
	for _, host := range s.hosts {
		if gate := s.links.unblockSignal("host " + host); gate != nil {
			<-gate
		}
		if gate := s.links.unblockSignal("marked " + host); gate != nil && s.sawMarkerPrefix.Load() {
			<-gate
		}
	}
}
