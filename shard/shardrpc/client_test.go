package shardrpc

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/memnet"
	"stockade/internal/testutil/simtime"
	"stockade/shard/transport/peernet"
)

const testCluster = "c1c1c1c1c1c1c1c1c1c1c1c1c1c1c1c1"

// wire serves one node on in-memory connections that a test can break.
type wire struct {
	mu     sync.Mutex
	net    *memnet.Network
	port   *testPort
	conns  []net.Conn
	refuse bool
}

func serve(t *testing.T, node Node) *wire {
	t.Helper()
	w := &wire{}
	w.start(t, node)
	t.Cleanup(w.stop)
	return w
}

func (w *wire) start(t *testing.T, node Node) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.net == nil {
		w.net = memnet.New()
	}
	l, err := w.net.Host("node").Listen("node")
	if err != nil {
		t.Fatal(err)
	}
	w.port = openPort(l, node)
}

func (w *wire) stop() {
	w.mu.Lock()
	p := w.port
	w.mu.Unlock()
	p.close()
}

func (w *wire) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	w.mu.Lock()
	refuse := w.refuse
	w.mu.Unlock()
	if refuse {
		return nil, errors.New("connection refused")
	}
	c, err := w.net.Host("client").Dial(ctx, "", "node")
	if err == nil {
		w.mu.Lock()
		w.conns = append(w.conns, c)
		w.mu.Unlock()
	}
	return c, err
}

// cut breaks all connections; refuse rejects new ones.
func (w *wire) cut(refuse bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.refuse = refuse
	for _, c := range w.conns {
		_ = c.Close()
	}
	w.conns = nil
}

// used reports whether there are connections.
func (w *wire) used() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.conns) > 0
}

func (w *wire) client(t *testing.T, id NodeID) *Client {
	t.Helper()
	c, _ := w.logged(t, id)
	return c
}

// logged makes a client whose log lines go to a channel, which drops them when
// full.
func (w *wire) logged(t *testing.T, id NodeID) (*Client, <-chan string) {
	t.Helper()
	lines := make(lineWriter, 100)
	c := NewClient(ClientConfig{
		Node: id, Cluster: testCluster, Address: "memory", Dial: w.dial,
		Log: slog.New(slog.NewTextHandler(lines, &slog.HandlerOptions{Level: slog.LevelDebug})),
	})
	t.Cleanup(c.Close)
	return c, lines
}

type lineWriter chan string

func (w lineWriter) Write(b []byte) (int, error) {
	select {
	case w <- string(b):
	default:
	}
	return len(b), nil
}

// connected waits until the client is connected.
func connected(t *testing.T, c *Client) *Client {
	t.Helper()
	waitFor(t, "the stream to open", func() bool { return c.currentConn() != nil })
	return c
}

// waitFor polls a condition.
func waitFor(t *testing.T, what string, ok func() bool) {
	t.Helper()
	deadline := time.After(20 * time.Second)
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for !ok() {
		select {
		case <-tick.C:
		case <-deadline:
			t.Fatalf("waited too long for %s", what)
		}
	}
}

func TestProposalsTravelInBatches(t *testing.T) {
	node := &fakeNode{status: leads("n1", 1, 0)}
	c := connected(t, serve(t, node).client(t, "n1"))
	got := newCollected(t)
	const senders, each = 8, 500
	var wait sync.WaitGroup
	for s := range senders {
		wait.Go(func() {
			for i := range each {
				c.Propose(got.proposal(fmt.Sprintf("command %d of %d", i, s), 10*time.Second))
			}
		})
	}
	wait.Wait()
	results := make(map[string]bool)
	for range senders * each {
		r := got.next()
		if r.Outcome != Applied {
			t.Fatalf("got %+v", r)
		}
		results[string(r.Result)] = true
	}
	if len(results) != senders*each {
		t.Errorf("%d different results, want %d: answers were mixed up", len(results), senders*each)
	}
}

func TestProposalArrivesAsItWasSent(t *testing.T) {
	seen := make(chan *Proposal, 1)
	since := time.Now().Add(-time.Minute)
	node := &fakeNode{status: leads("n1", 1, 0), propose: func(p *Proposal) {
		seen <- p
		p.Done(Response{Outcome: NotApplied, Reason: ReasonNotLeader, Leader: "n2", Shard: p.Shard, Since: since})
	}}
	c := connected(t, serve(t, node).client(t, "n1"))
	got := newCollected(t)
	p := got.proposal("x", 5*time.Second)
	p.Shard, p.Final, p.Claims, p.WaitUntil = 17, true, []Claim{{99, 3}, {100, 1}}, p.Deadline.Add(-time.Millisecond)
	c.Propose(p)
	r := got.next()
	if r.Outcome != NotApplied || r.Reason != ReasonNotLeader || r.Leader != "n2" || r.Shard != 17 || since.Sub(r.Since).Abs() > time.Second {
		t.Errorf("got %+v", r)
	}
	there := <-seen
	if there.Shard != 17 || !there.Final || !slices.Equal(there.Claims, p.Claims) || there.WaitUntil.Sub(p.WaitUntil).Abs() > time.Second || string(there.Command) != "x" || there.Deadline.Sub(p.Deadline).Abs() > time.Second {
		t.Errorf("arrived as %+v", there)
	}
}

func TestNothingIsSentWithoutAStream(t *testing.T) {
	w := &wire{refuse: true}
	w.start(t, &fakeNode{})
	defer w.stop()
	c := w.client(t, "n1")
	got := newCollected(t)
	c.Propose(got.proposal("x", time.Second))
	if r := got.next(); r.Outcome != NotApplied || r.Reason != ReasonUnreachable || r.Since.IsZero() {
		t.Errorf("got %+v", r)
	}
	if _, err := c.Buckets(t.Context(), BucketsRequest{SKU: "a"}); !errors.Is(err, ErrUnreachable) {
		t.Errorf("a read: %v", err)
	}
}

func TestProposalsOutOfBoundsAreNotSent(t *testing.T) {
	c := connected(t, serve(t, &fakeNode{status: leads("n1", 1, 0)}).client(t, "n1"))
	got := newCollected(t)
	big := got.proposal("big", time.Second)
	big.Command = make([]byte, allocator.MaxCommandLen+1)
	c.Propose(big)
	if r := got.next(); r.Outcome != NotApplied || r.Reason != ReasonInvalid {
		t.Errorf("too long: %+v", r)
	}
	c.Propose(got.proposal("late", 0))
	if r := got.next(); r.Outcome != NotApplied || r.Reason != ReasonDeadline {
		t.Errorf("too late: %+v", r)
	}
}

// TestBrokenStreamLeavesUnknowns: proposals that were sent and not answered
// become unknown at once, not at the deadline. Then the client reconnects.
func TestBrokenStreamLeavesUnknowns(t *testing.T) {
	arrived := make(chan *Proposal, 10)
	node := &fakeNode{status: leads("n1", 1, 0), propose: func(p *Proposal) { arrived <- p }}
	w := serve(t, node)
	c := connected(t, w.client(t, "n1"))
	got := newCollected(t)
	for i := range 3 {
		c.Propose(got.proposal(fmt.Sprint(i), time.Minute))
	}
	var held []*Proposal
	for range 3 {
		held = append(held, <-arrived)
	}
	w.cut(true)
	for range 3 {
		if r := got.next(); r.Outcome != Unknown || r.Reason != ReasonUnreachable {
			t.Errorf("got %+v", r)
		}
	}
	for _, p := range held { // answers to a broken connection must do no harm
		p.Done(Response{Outcome: Applied})
	}
	w.cut(false)
	connected(t, c)
	c.Propose(got.proposal("again", time.Minute))
	(<-arrived).Done(Response{Outcome: Applied})
	if r := got.next(); r.Outcome != Applied {
		t.Errorf("after the break: %+v", r)
	}
}

// TestEndsWithoutAnAnswer looks at what is known of proposals that were not answered.
func TestEndsWithoutAnAnswer(t *testing.T) {
	broken := errors.New("it is broken")
	for err, want := range map[error]Response{
		peernet.ErrUnsent:  {Outcome: NotApplied, Reason: ReasonUnreachable, Shard: 3},
		peernet.ErrTimeout: {Outcome: Unknown, Reason: ReasonDeadline, Shard: 3},
		broken:             {Outcome: Unknown, Reason: ReasonUnreachable, Shard: 3},
	} {
		var got Response
		a := remoteProposal{client: &Client{}, p: &Proposal{Shard: 3, Done: func(r Response) { got = r }}}
		a.Answered(nil, fmt.Errorf("%w: %w", err, broken))
		if got.Since.IsZero() != (got.Reason == ReasonDeadline) {
			t.Errorf("%v: since %v", err, got.Since)
		}
		if got.Since = (time.Time{}); !sameResponse(got, want) {
			t.Errorf("%v: %+v", err, got)
		}
	}
}

func TestUnansweredProposalsEndAtTheirDeadline(t *testing.T) {
	node := &fakeNode{status: leads("n1", 1, 0), propose: func(*Proposal) {}}
	c := connected(t, serve(t, node).client(t, "n1"))
	got := newCollected(t)
	began := time.Now()
	c.Propose(got.proposal("x", 50*time.Millisecond))
	if r := got.next(); r.Outcome != Unknown || r.Reason != ReasonDeadline {
		t.Errorf("got %+v", r)
	}
	if d := time.Since(began); d < 50*time.Millisecond {
		t.Errorf("ended after %v, before its deadline", d)
	}
}

func TestAnotherNodeOrClusterIsNotUsed(t *testing.T) {
	for name, status := range map[string]Status{
		"another node":    {Node: "n2", ClusterID: testCluster},
		"another cluster": {Node: "n1", ClusterID: "c2c2c2c2c2c2c2c2c2c2c2c2c2c2c2c2"},
	} {
		c, refused := serve(t, &fakeNode{status: status}).logged(t, "n1")
		<-refused
		if _, err := c.Status(t.Context()); err == nil {
			t.Errorf("%s: its status was taken", name)
		}
		if c.currentConn() != nil {
			t.Errorf("%s: a stream was opened", name)
		}
	}
}

// TestParkedProposalsDoNotStopTransfers sends more waiting proposals over one
// connection than a server accepts. The surplus must be refused at once, but a
// Final one, which may bring the units, must be accepted.
func TestParkedProposalsDoNotStopTransfers(t *testing.T) {
	parked := make(chan *Proposal, maxPendingPerClient)
	node := &fakeNode{status: leads("n1", 1, 0), propose: func(p *Proposal) {
		if p.Final {
			p.Done(Response{Outcome: Applied})
			return
		}
		parked <- p
	}}
	c := connected(t, serve(t, node).client(t, "n1"))
	const surplus = 1000
	waiting, transfer := newCollected(t), newCollected(t)
	for i := range maxPendingPerConn + surplus {
		p := waiting.proposal(fmt.Sprint(i), time.Minute)
		p.WaitUntil = time.Now().Add(time.Minute)
		c.Propose(p)
	}
	final := transfer.proposal("units", time.Minute)
	final.Final = true
	c.Propose(final)
	for range surplus {
		if r := waiting.next(); r.Outcome != NotApplied || r.Reason != ReasonOverloaded {
			t.Fatalf("one too many: %+v", r)
		}
	}
	if r := transfer.next(); r.Outcome != Applied {
		t.Fatalf("the transfer: %+v", r)
	}
	for range maxPendingPerConn {
		(<-parked).Done(Response{Outcome: Applied})
	}
	for range maxPendingPerConn {
		if r := waiting.next(); r.Outcome != Applied {
			t.Fatalf("one that was taken: %+v", r)
		}
	}
	again := transfer.proposal("one more", time.Minute)
	c.Propose(again)
	(<-parked).Done(Response{Outcome: Applied})
	if r := transfer.next(); r.Outcome != Applied {
		t.Fatalf("when there is room again: %+v", r)
	}
}

func TestClientBoundsWhatIsPending(t *testing.T) {
	c := connected(t, serve(t, &fakeNode{status: leads("n1", 1, 0)}).client(t, "n1"))
	c.inFlight.Store(maxPendingPerClient)
	got := newCollected(t)
	c.Propose(got.proposal("one too many", time.Minute))
	if r := got.next(); r.Outcome != NotApplied || r.Reason != ReasonOverloaded {
		t.Errorf("got %+v", r)
	}
}

// TestSilentNodeIsGivenUp: the connection to a node that does not even answer
// probes is closed well before the deadlines.
func TestSilentNodeIsGivenUp(t *testing.T) {
	hang := make(chan struct{})
	node := &fakeNode{status: leads("n1", 1, 0), propose: func(*Proposal) { <-hang }}
	w := serve(t, node)
	defer close(hang)
	c := connected(t, w.client(t, "n1"))
	got := newCollected(t)
	c.Propose(got.proposal("x", time.Minute))
	if r := got.next(); r.Outcome != Unknown || r.Reason != ReasonUnreachable {
		t.Errorf("got %+v", r)
	}
}

// TestReadsEndWithTheirNode: a read without a deadline ends soon after its node falls silent, and leaves
// nothing behind.
func TestReadsEndWithTheirNode(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		wires := memnet.NewWires(func() time.Duration { return time.Millisecond }, nil)
		t.Cleanup(wires.Wait) // what is still on its way arrives in virtual time, which ends with the test
		hang := make(chan struct{})
		node := &fakeNode{status: leads("n1", 1, 0), buckets: func(BucketsRequest) ([]BucketAnswer, error) {
			wires.Pause("node", true)
			<-hang
			return nil, nil
		}}
		w := &wire{net: memnet.NewOver(wires)}
		w.start(t, node)
		defer w.stop()
		defer close(hang)
		defer wires.Resume()
		c := connected(t, w.client(t, "n1"))
		began := time.Now()
		_, err := c.Buckets(context.Background(), BucketsRequest{SKU: "a"})
		if took := time.Since(began); !errors.Is(err, ErrUnreachable) || took > 3*time.Second {
			t.Errorf("after %v: %v", took, err)
		}
	})
}

// TestSlowNodeIsNotGivenUp: a slow node that answers probes keeps its
// connection.
func TestSlowNodeIsNotGivenUp(t *testing.T) {
	node := &fakeNode{status: leads("n1", 1, 0), propose: func(p *Proposal) {
		time.AfterFunc(2*time.Second, func() { p.Done(Response{Outcome: Applied}) })
	}}
	c := connected(t, serve(t, node).client(t, "n1"))
	got := newCollected(t)
	c.Propose(got.proposal("x", time.Minute))
	if r := got.next(); r.Outcome != Applied {
		t.Errorf("got %+v", r)
	}
}

func TestReadsTravel(t *testing.T) {
	node := &fakeNode{
		status: leads("n1", 1, 0),
		reservation: func(r ReservationRequest) (ReservationAnswer, error) {
			return ReservationAnswer{Found: r.ID == fullReservation.ID, Reservation: fullReservation}, nil
		},
		skus: func(r SKUsRequest) (SKUsAnswer, error) {
			return SKUsAnswer{SKUs: []allocator.SKUSummary{{SKU: allocator.SKU(r.Prefix + "1")}}}, nil
		},
	}
	c := connected(t, serve(t, node).client(t, "n1"))
	buckets, err := c.Buckets(t.Context(), BucketsRequest{SKU: "a", Shards: []allocator.ShardID{3}})
	if err != nil || len(buckets) != 1 || buckets[0].Report.Shard != 3 {
		t.Errorf("Buckets: %+v, %v", buckets, err)
	}
	res, err := c.Reservation(t.Context(), ReservationRequest{ID: fullReservation.ID})
	if err != nil || !res.Found || res.Reservation.BuyerID != "buyer" {
		t.Errorf("Reservation: %+v, %v", res, err)
	}
	skus, err := c.SKUs(t.Context(), SKUsRequest{Prefix: "p", Limit: 10})
	if err != nil || len(skus.SKUs) != 1 || skus.SKUs[0].SKU != "p1" {
		t.Errorf("SKUs: %+v, %v", skus, err)
	}
	status, err := c.Status(t.Context())
	if err != nil || status.Node != "n1" || len(status.Shards) != 1 {
		t.Errorf("Status: %+v, %v", status, err)
	}
	if samples, err := c.Samples(t.Context(), 7); err != nil || string(samples) != "7" {
		t.Errorf("Samples: %s, %v", samples, err)
	}
	ask := OpenRequest{Shard: 3, Limit: 9, Filter: allocator.OpenFilter{SKU: "a", BuyerID: "b", Key: allocator.Key{1, 2}, Before: 4, After: 5}}
	open, err := c.Open(t.Context(), ask)
	if err != nil || len(open.Reservations) != 1 || open.Reservations[0].BuyerID != "buyer" || node.opened != ask {
		t.Errorf("Open: %+v, %v; asked for %+v", open, err, node.opened)
	}
	node.buckets = func(BucketsRequest) ([]BucketAnswer, error) { return nil, errors.New("no luck") }
	if _, err := c.Buckets(t.Context(), BucketsRequest{SKU: "a"}); err == nil {
		t.Error("the error of a node was lost")
	}
}

func TestCloseEndsWhatIsUnderWay(t *testing.T) {
	arrived := make(chan struct{}, 1)
	node := &fakeNode{status: leads("n1", 1, 0), propose: func(*Proposal) { arrived <- struct{}{} }}
	c := connected(t, serve(t, node).client(t, "n1"))
	got := newCollected(t)
	c.Propose(got.proposal("x", time.Minute))
	<-arrived
	c.Close()
	if r := got.next(); r.Outcome != Unknown {
		t.Errorf("got %+v", r)
	}
	c.Propose(got.proposal("y", time.Minute))
	if r := got.next(); r.Outcome != NotApplied || r.Reason != ReasonUnreachable {
		t.Errorf("after Close: %+v", r)
	}
}

// TestMovedNodeIsDialledWhereItIs: a client reconnects at a node's new address,
// and keeps a working connection.
func TestMovedNodeIsDialledWhereItIs(t *testing.T) {
	node := &fakeNode{status: Status{Node: "n1", ClusterID: testCluster}}
	places := map[string]*wire{"old": serve(t, node), "new": serve(t, node)}
	c := NewClient(ClientConfig{Node: "n1", Cluster: testCluster, Address: "old", Dial: func(ctx context.Context, node, address string) (net.Conn, error) {
		return places[address].dial(ctx, node, address)
	}})
	t.Cleanup(c.Close)
	connected(t, c)
	c.SetAddress("new")
	if c.currentConn() == nil {
		t.Error("the connection that worked is gone")
	}
	places["old"].cut(true)
	waitFor(t, "the stream to break", func() bool { return c.currentConn() == nil || places["new"].used() })
	connected(t, c)
}
