package memnet

import (
	"bytes"
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// maxPacketsInFlight bounds the packets on one stream in one direction: more, and the sender
// waits, as it does for a full window.
const maxPacketsInFlight = 4096

// Wires make pipes on which what is sent takes a while. While one of the hosts is
// paused nothing arrives and no pipe ends, as if its process had got SIGSTOP. While a
// link is cut in one direction nothing arrives that way, as if its packets were lost and
// sent again. All methods are safe for concurrent use; those of a nil *Wires make
// plain pipes.
type Wires struct {
	delay func() time.Duration
	mark  []byte
	done  sync.WaitGroup // two per pipe

	mu    sync.Mutex
	gates map[string]chan struct{} // by what is stopped; closed when it goes on
}

// NewWires makes wires on which each packet takes what delay says; packets of one
// stream stay in order. Streams whose first bytes are mark can be paused alone, see
// PauseMarked; nil: none can.
func NewWires(delay func() time.Duration, mark []byte) *Wires {
	return &Wires{delay: delay, mark: mark, gates: make(map[string]chan struct{})}
}

// Pause stops what a host sends and gets, or lets it go on.
func (w *Wires) Pause(host string, stop bool) { w.setBlocked("host "+host, stop) }

// PauseMarked does so with a host's marked streams alone.
func (w *Wires) PauseMarked(host string, stop bool) { w.setBlocked("marked "+host, stop) }

// Cut stops what a host sends to another one, or lets it through again; the other
// direction works. What was sent meanwhile arrives then, if the stream is still open.
func (w *Wires) Cut(from, to string, stop bool) { w.setBlocked(linkKey(from, to), stop) }

func linkKey(from, to string) string { return "link " + from + " > " + to }

func (w *Wires) setBlocked(key string, stop bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch gate := w.gates[key]; {
	case stop && gate == nil:
		w.gates[key] = make(chan struct{})
	case !stop && gate != nil:
		close(gate)
		delete(w.gates, key)
	}
}

// Resume lets everything go on.
func (w *Wires) Resume() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, gate := range w.gates {
		close(gate)
	}
	clear(w.gates)
}

// Wait waits until all pipes are closed.
func (w *Wires) Wait() { w.done.Wait() }

// gate is closed when what is stopped goes on; nil: it is not stopped.
func (w *Wires) gate(key string) <-chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	if g := w.gates[key]; g != nil {
		return g
	}
	return nil
}

// waitConnectable waits until two hosts hear each other, which a new stream needs.
func (w *Wires) waitConnectable(ctx context.Context, from, to string) error {
	if w == nil {
		return nil
	}
	for _, what := range []string{linkKey(from, to), linkKey(to, from)} {
		if gate := w.gate(what); gate != nil {
			select {
			case <-gate:
			case <-ctx.Done():
				return ctx.Err()
			}
		}
	}
	return nil
}

// pipe connects two hosts.
func (w *Wires) pipe(from, to string) (near, far net.Conn) {
	if w == nil {
		return net.Pipe()
	}
	near, inner := net.Pipe()
	outer, far := net.Pipe()
	s := &stream{links: w, hosts: []string{from, to}}
	w.done.Go(func() { s.forward(inner, outer, linkKey(from, to)) })
	w.done.Go(func() { s.forward(outer, inner, linkKey(to, from)) })
	return near, far
}

// stream is one pipe, in both directions.
type stream struct {
	links  *Wires
	hosts  []string
	marked atomic.Bool
}

// packet is what was sent at once.
type packet struct {
	data []byte
	due  time.Time
}

// forward moves what comes in at one end to the other until either is closed.
func (s *stream) forward(in, out net.Conn, direction string) {
	packets := make(chan packet, maxPacketsInFlight)
	go s.read(in, packets)
	for p := range packets {
		if s.links.mark != nil && bytes.HasPrefix(p.data, s.links.mark) {
			s.marked.Store(true)
		}
		<-time.After(time.Until(p.due))
		s.waitUnblocked(direction)
		if _, err := out.Write(p.data); err != nil {
			break
		}
	}
	_, _ = in.Close(), out.Close()
	for range packets { // the reader may wait for room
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

// waitUnblocked waits until neither host is paused and the direction is not cut.
func (s *stream) waitUnblocked(direction string) {
	if gate := s.links.gate(direction); gate != nil {
		<-gate
	}
	for _, host := range s.hosts {
		if gate := s.links.gate("host " + host); gate != nil {
			<-gate
		}
		if gate := s.links.gate("marked " + host); gate != nil && s.marked.Load() {
			<-gate
		}
	}
}
