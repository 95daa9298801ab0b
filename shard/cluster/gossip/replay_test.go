package gossip

import (
	"context"
	"fmt"
	"io"
	"net"
	"runtime"
	"slices"
	"sync"
	"testing"

	"stockade/internal/sleep"
	"stockade/internal/testutil/suite"
)

// recordingProxy is a proxy for a member's gossip port that records all traffic.
type recordingProxy struct {
	t       *testing.T
	to      string
	packets net.PacketConn
	streams net.Listener
	done    sync.WaitGroup

	mu              sync.Mutex
	recordedPackets [][]byte
	recordedStreams [][]byte // The client's data on each connection.
}

// newRecordingProxy opens a TCP and UDP port. Call open to set the target before the proxy is used.
func newRecordingProxy(t *testing.T) *recordingProxy {
	t.Helper()
	var lc net.ListenConfig
	l, err := lc.Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	p, err := lc.ListenPacket(t.Context(), "udp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	return &recordingProxy{t: t, packets: p, streams: l}
}

// open starts to forward traffic to the address to.
func (w *recordingProxy) open(to string) {
	w.to = to
	w.done.Go(w.forwardPackets)
	w.done.Go(w.forwardStreams)
	w.t.Cleanup(func() {
		_ = w.packets.Close()
		_ = w.streams.Close()
		w.done.Wait()
	})
}

func (w *recordingProxy) forwardPackets() {
	out, err := new(net.Dialer).Dial("udp", w.to)
	if err != nil {
		w.t.Error(err)
		return
	}
	defer out.Close()
	b := make([]byte, 65536)
	for {
		n, _, err := w.packets.ReadFrom(b)
		if err != nil {
			return
		}
		w.mu.Lock()
		w.recordedPackets = append(w.recordedPackets, slices.Clone(b[:n]))
		w.mu.Unlock()
		_, _ = out.Write(b[:n])
	}
}

func (w *recordingProxy) forwardStreams() {
	for {
		in, err := w.streams.Accept()
		if err != nil {
			return
		}
		w.done.Go(func() { w.forwardStream(in) })
	}
}

func (w *recordingProxy) forwardStream(in net.Conn) {
	defer in.Close()
	out, err := new(net.Dialer).Dial("tcp", w.to)
	if err != nil {
		return
	}
	defer out.Close()
	var said recorder
	go func() {
		_, _ = io.Copy(io.MultiWriter(out, &said), in)
		_ = out.(*net.TCPConn).CloseWrite()
	}()
	_, _ = io.Copy(in, out)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.recordedStreams = append(w.recordedStreams, said.bytes())
}

type recorder struct {
	mu  sync.Mutex
	all []byte
}

func (r *recorder) Write(b []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.all = append(r.all, b...)
	return len(b), nil
}

func (r *recorder) bytes() []byte {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.all)
}

// replay sends all recorded traffic to the target again, the given number of times.
func (w *recordingProxy) replay(times int) (packets, streams int) {
	w.t.Helper()
	w.mu.Lock()
	heard, streamed := slices.Clone(w.recordedPackets), slices.Clone(w.recordedStreams)
	w.mu.Unlock()
	var d net.Dialer
	udp, err := d.DialContext(w.t.Context(), "udp", w.to)
	if err != nil {
		w.t.Fatal(err)
	}
	defer udp.Close()
	for range times {
		for _, b := range heard {
			_, _ = udp.Write(b)
			packets++
		}
		for _, b := range streamed {
			c, err := d.DialContext(w.t.Context(), "tcp", w.to)
			if err != nil {
				continue
			}
			_, _ = c.Write(b)
			_ = c.Close()
			streams++
		}
	}
	return packets, streams
}

// TestReplayedBytesChangeNothing records the traffic to a member while another one joins,
// leads and leaves, and replays it. Dead members must stay dead, newer terms must stay, and
// memory must not grow.
func TestReplayedBytesChangeNothing(t *testing.T) {
	suite.Require(t, suite.Slow)
	for _, encrypted := range []bool{false, true} {
		t.Run(fmt.Sprint("sealed=", encrypted), func(t *testing.T) {
			w := newRecordingProxy(t)
			cfg := nodeConfig("a")
			cfg.AdvertiseAddr = w.streams.Addr().String()
			if encrypted {
				cfg.Keys = keysOf(t, newKey())
			}
			a := startMember(t, cfg)
			w.open(fmt.Sprintf("127.0.0.1:%d", a.transport.addr().Port))
			join := func(id string) *testMember {
				cfg := nodeConfig(id, a.Addr())
				cfg.Keys = a.cfg.Keys
				return startMember(t, cfg)
			}
			b, c := join("b"), join("c")
			a.waitForView("both", exactlyAlive("a", "b", "c"))
			c.AnnounceLeadership(LeaderClaim{Shard: 1, Term: 1})
			b.AnnounceLeadership(LeaderClaim{Shard: 1, Term: 2})
			leads := func(v *View) bool { return slices.Contains(v.Leaders, LeaderClaim{Shard: 1, Term: 2, Node: "b"}) }
			a.waitForView("that b leads", leads)
			c.crash()
			a.waitForView("that c is gone", nodeInState("c", Dead))

			w.replay(1)
			before := heapBytes()
			packets, streams := w.replay(200)
			if packets < 1000 || streams < 200 {
				t.Errorf("%d packets and %d connections were replayed, want at least 1,000 and 200", packets, streams)
			}
			waitUntilHeard(t, b, a)
			if v := a.View(); !leads(v) || !nodeInState("c", Dead)(v) || !nodeInState("b", Alive)(v) {
				t.Errorf("a sees %+v, want b alive and leading, and c dead", v)
			}
			// If each queued packet kept a 64 KiB buffer, the heap would briefly grow by 60 MB.
			if after := heapBytes(); after > before+32<<20 {
				t.Errorf("the heap had %d bytes before %d packets and %d connections, and %d after, want at most 32 MiB more",
					before, packets, streams, after)
			}
			ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
			defer cancel()
			for heapBytes() > before+4<<20 {
				if !sleep.For(ctx, testTiming.GossipInterval) {
					t.Fatalf("the heap had %d bytes before the replay and still has %d, want at most 4 MiB more", before, heapBytes())
				}
			}
		})
	}
}

// waitUntilHeard waits until the receiver has read the packets that were sent to it before the call. A member drops packets
// while its queue is full, so the sender announces new terms of shard 2 until one of them arrives.
func waitUntilHeard(t *testing.T, sender, receiver *testMember) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	isMarker := func(claim LeaderClaim) bool { return claim.Shard == 2 }
	for claim := (LeaderClaim{Shard: 2, Term: 1}); !slices.ContainsFunc(receiver.View().Leaders, isMarker); claim.Term++ {
		sender.AnnounceLeadership(claim)
		if !sleep.For(ctx, testTiming.GossipInterval) {
			t.Fatalf("%s sees no new claim of %s; its log:\n%s", receiver.memberlistName, sender.memberlistName, receiver.log)
		}
	}
}

// heapBytes returns the size of the live heap.
func heapBytes() uint64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}
