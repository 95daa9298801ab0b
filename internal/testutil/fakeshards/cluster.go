// Package fakeshards is a whole cluster in one process, with real state machines and without Raft, for tests
// of the router and of what stands before it.
package fakeshards

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/raftfsm/events"
	"stockade/shard/shardrpc"
)

// Cluster applies commands one after the other. If a command lacks
// units, its shard first gets all units of the others. Tests can inject faults.
type Cluster struct {
	nodes []shardrpc.NodeID

	Mu     sync.Mutex
	States []*ledger.State
	events []*events.Log
	index  uint64              // of the last command, as of a log entry
	Now    allocator.Millis    // log time
	Seen   []allocator.Command // every command applied for a proposal
	Reads  int                 // requests for buckets
	// fault decides what happens to a proposal; nil: it is applied.
	fault func(p *shardrpc.Proposal) Fault
	// Bend changes a report before it is answered.
	Bend func(*allocator.BucketReport)
	down map[shardrpc.NodeID]bool
	held []func() // proposals that wait for Release
	// Undelivered keeps messages between shards from being delivered.
	Undelivered bool
	Waiting     map[allocator.ShardID]int // waiting requests per shard
}

// Fault is what happens to a proposal.
type Fault int

// The faults.
const (
	Fine        Fault = iota
	LostAnswer        // applied, and the outcome is unknown
	LostRequest       // not applied, and the outcome is unknown
	Overload          // not applied
	Hold              // applied by Release
)

// New makes shards spread over nodes n1, n2 and n3.
func New(t testing.TB, shards int) *Cluster {
	t.Helper()
	c := &Cluster{nodes: []shardrpc.NodeID{"n1", "n2", "n3"}, Now: 1_800_000_000_000, down: make(map[shardrpc.NodeID]bool)}
	for i := range shards {
		s, err := ledger.New(ledger.Config{Shard: allocator.ShardID(i), Shards: shards})
		if err != nil {
			t.Fatal(err)
		}
		c.States, c.events = append(c.States, s), append(c.events, events.NewLog(1<<16))
	}
	return c
}

// Leader is the node that leads a shard.
func (c *Cluster) Leader(shard allocator.ShardID) shardrpc.NodeID {
	return c.nodes[int(shard)%len(c.nodes)]
}

// Dispatcher makes a dispatcher that reaches the cluster.
func (c *Cluster) Dispatcher(t testing.TB) *shardrpc.Dispatcher {
	dir := shardrpc.NewDirectory(shardrpc.DirectoryConfig{Shards: len(c.States)})
	for _, id := range c.nodes {
		dir.SetMember(id, &node{c: c, id: id})
	}
	dir.Statuses(t.Context()) // from now on it knows log time
	d := shardrpc.NewDispatcher(shardrpc.DispatcherConfig{Directory: dir})
	t.Cleanup(func() { d.Close(); dir.Close() })
	return d
}

// Misbehave injects faults into proposals from now on.
func (c *Cluster) Misbehave(f func(p *shardrpc.Proposal) Fault) {
	c.Mu.Lock()
	defer c.Mu.Unlock()
	c.fault = f
}

// Always injects the same fault into every proposal.
func Always(f Fault) func(*shardrpc.Proposal) Fault {
	return func(*shardrpc.Proposal) Fault { return f }
}

// Sequence injects one fault after the other, then none.
func Sequence(faults ...Fault) func(*shardrpc.Proposal) Fault {
	return func(*shardrpc.Proposal) Fault {
		if len(faults) == 0 {
			return Fine
		}
		f := faults[0]
		faults = faults[1:]
		return f
	}
}

// Commands is the number of proposals applied.
func (c *Cluster) Commands() int {
	c.Mu.Lock()
	defer c.Mu.Unlock()
	return len(c.Seen)
}

// Release applies the held proposals.
func (c *Cluster) Release() {
	c.Mu.Lock()
	held := c.held
	c.held = nil
	c.Mu.Unlock()
	for _, f := range held {
		f()
	}
}

// Pass lets log time pass.
func (c *Cluster) Pass(span allocator.Millis) {
	c.Mu.Lock()
	defer c.Mu.Unlock()
	c.Now += span
}

// Must applies a command, and panics on an error of the state machine.
func (c *Cluster) Must(shard allocator.ShardID, cmd []byte) allocator.Result {
	s := c.States[shard]
	if err := s.Begin(c.Now); err != nil {
		panic(err)
	}
	out, err := s.Apply(cmd, nil)
	if err != nil {
		panic(err)
	}
	c.index++
	c.events[shard].Add(c.index, s.Events())
	var res allocator.Result
	if err := allocator.DecodeResult(out, &res); err != nil {
		panic(err)
	}
	return res
}

// pass lets a millisecond pass, and a shard do what is due. c.Mu is held.
func (c *Cluster) pass(shard allocator.ShardID) {
	c.Now++
	if err := c.States[shard].Begin(c.Now); err != nil {
		panic(err)
	}
	c.index++
	c.events[shard].Add(c.index, c.States[shard].Events())
}

// apply applies a command like a shard's leader. c.Mu is held.
func (c *Cluster) apply(shard allocator.ShardID, cmd []byte) []byte {
	decoded, err := allocator.DecodeCommand(cmd)
	if err != nil {
		panic(fmt.Sprintf("the router made a command that can't be read: %v", err))
	}
	c.Seen = append(c.Seen, decoded)
	res := c.Must(shard, cmd)
	if len(res.Shortages) > 0 {
		for _, short := range res.Shortages {
			c.Pull(shard, short.SKU)
		}
		if res = c.Must(shard, cmd); len(res.Shortages) > 0 && (slices.Contains([]allocator.Kind{allocator.KindCount, allocator.KindChange, allocator.KindExchange}, decoded.Kind())) { // there are no more
			res = c.Must(shard, allocator.Left{SKU: res.SKU, Units: res.Available}.AppendTo(slices.Clip(cmd)))
		}
	}
	if !c.Undelivered {
		c.Deliver()
	}
	return res.AppendTo(nil)
}

// Deliver delivers all messages, and those to which they lead. c.Mu is held.
func (c *Cluster) Deliver() {
	for more := true; more; {
		more = false
		for from, s := range c.States {
			for _, to := range s.Destinations() {
				c.Carry(allocator.ShardID(from), to)
				more = true
			}
		}
	}
}

// Carry delivers the messages from one shard to another. c.Mu is held.
func (c *Cluster) Carry(from, to allocator.ShardID) {
	messages, first := c.States[from].Outbox(to, 0, allocator.MaxMessages)
	if len(messages) == 0 {
		return
	}
	in := allocator.TransferIn{From: from, First: first, Messages: messages}
	ack := allocator.TransferAck{To: to, Through: c.Must(to, in.AppendTo(nil)).Through}
	c.Must(from, ack.AppendTo(nil))
}

// Pull moves all units of a SKU to a shard.
func (c *Cluster) Pull(to allocator.ShardID, sku allocator.SKU) {
	for i, s := range c.States {
		from := allocator.ShardID(i)
		if b := s.Bucket(sku); from == to || !b.Known {
			continue
		}
		out := allocator.TransferOut{SKU: sku, To: to, Quantity: allocator.MaxQuantity, Open: true}
		c.Must(from, out.AppendTo(nil))
		c.Carry(from, to)
	}
}

// Reserved is the sum of units in open reservations of a SKU.
func (c *Cluster) Reserved(sku allocator.SKU) (sum allocator.Quantity) {
	c.Mu.Lock()
	defer c.Mu.Unlock()
	for _, s := range c.States {
		sum += s.Bucket(sku).Reserved
	}
	return sum
}

// node is one node of a Cluster.
type node struct {
	c  *Cluster
	id shardrpc.NodeID
}

// Propose implements shardrpc.Node.
func (n *node) Propose(p *shardrpc.Proposal) {
	r := shardrpc.Response{Outcome: shardrpc.NotApplied, Shard: p.Shard}
	n.c.Mu.Lock()
	leader := n.c.Leader(p.Shard)
	switch {
	case n.c.down[n.id]:
		r.Reason = shardrpc.ReasonUnreachable
	case leader != n.id:
		r.Reason, r.Leader = shardrpc.ReasonNotLeader, leader
	default:
		r = n.c.serve(p, r)
	}
	n.c.Mu.Unlock()
	if r.Outcome != 0 {
		p.Done(r)
	}
}

// serve applies a proposal, or its fault. c.Mu is held.
func (c *Cluster) serve(p *shardrpc.Proposal, r shardrpc.Response) shardrpc.Response {
	f := Fine
	if c.fault != nil {
		f = c.fault(p)
	}
	switch f {
	case LostAnswer:
		c.apply(p.Shard, p.Command)
		return shardrpc.Response{Outcome: shardrpc.Unknown, Reason: shardrpc.ReasonLeadershipLost, Shard: p.Shard}
	case LostRequest:
		return shardrpc.Response{Outcome: shardrpc.Unknown, Reason: shardrpc.ReasonLeadershipLost, Shard: p.Shard}
	case Overload:
		r.Reason = shardrpc.ReasonOverloaded
		return r
	case Hold:
		c.held = append(c.held, func() { p.Done(c.done(p)) })
		return shardrpc.Response{}
	case Fine:
	}
	return shardrpc.Response{Outcome: shardrpc.Applied, Shard: p.Shard, Result: c.apply(p.Shard, p.Command)}
}

func (c *Cluster) done(p *shardrpc.Proposal) shardrpc.Response {
	c.Mu.Lock()
	defer c.Mu.Unlock()
	return shardrpc.Response{Outcome: shardrpc.Applied, Shard: p.Shard, Result: c.apply(p.Shard, p.Command)}
}

// answers reports whether a node answers for a shard, and the reason if not.
func (n *node) answers(shard allocator.ShardID) (reason shardrpc.Reason, leader shardrpc.NodeID) {
	if l := n.c.Leader(shard); l != n.id {
		return shardrpc.ReasonNotLeader, l
	}
	return shardrpc.ReasonNone, ""
}

// Buckets implements shardrpc.Node.
func (n *node) Buckets(_ context.Context, r shardrpc.BucketsRequest) ([]shardrpc.BucketAnswer, error) {
	n.c.Mu.Lock()
	defer n.c.Mu.Unlock()
	if n.c.down[n.id] {
		return nil, shardrpc.ErrUnreachable
	}
	n.c.Reads++
	var all []shardrpc.BucketAnswer
	for _, shard := range r.Shards {
		a := shardrpc.BucketAnswer{Shard: shard}
		if a.Reason, a.Leader = n.answers(shard); a.Reason == shardrpc.ReasonNone {
			report := n.c.States[shard].Bucket(r.SKU)
			for report.Counting { // goes on with time, as shards do without being asked
				n.c.pass(shard)
				report = n.c.States[shard].Bucket(r.SKU)
			}
			if n.c.Bend != nil {
				n.c.Bend(&report)
			}
			a.Report, a.Waiting = &report, n.c.Waiting[shard]
			for _, sku := range r.More {
				level := n.c.States[shard].Level(sku)
				level.Metadata = n.c.States[shard].Metadata(sku)
				if n.c.Bend != nil {
					n.c.Bend(&level)
				}
				a.Levels = append(a.Levels, level)
			}
			if len(a.Levels) > 0 {
				a.Levels[0].Vector = n.c.States[shard].Vector()
			}
		}
		all = append(all, a)
	}
	return all, nil
}

// Reservation implements shardrpc.Node.
func (n *node) Reservation(_ context.Context, r shardrpc.ReservationRequest) (a shardrpc.ReservationAnswer, err error) {
	n.c.Mu.Lock()
	defer n.c.Mu.Unlock()
	if n.c.down[n.id] {
		return a, shardrpc.ErrUnreachable
	}
	if a.Reason, a.Leader = n.answers(r.ID.Shard); a.Reason == shardrpc.ReasonNone {
		a.Reservation, a.Found = n.c.States[r.ID.Shard].Sale(r.ID)
		a.Found = a.Found && (r.Late || a.Reservation.Created != 0)
	}
	return a, nil
}

// SKUs implements shardrpc.Node.
func (n *node) SKUs(_ context.Context, r shardrpc.SKUsRequest) (a shardrpc.SKUsAnswer, err error) {
	n.c.Mu.Lock()
	defer n.c.Mu.Unlock()
	if n.c.down[n.id] {
		return a, shardrpc.ErrUnreachable
	}
	if a.Reason, a.Leader = n.answers(r.Shard); a.Reason == shardrpc.ReasonNone {
		view := n.c.States[r.Shard].Freeze()
		a = r.Of(view, ledger.Names{}.Of(view))
	}
	return a, nil
}

func (n *node) Exist(_ context.Context, r shardrpc.ExistRequest) (a shardrpc.ExistAnswer, err error) {
	n.c.Mu.Lock()
	defer n.c.Mu.Unlock()
	for i, sku := range r.SKUs {
		s := n.c.States[r.Shard]
		if r.Counts != nil {
			a.OnHand = append(a.OnHand, s.AfterCount(sku, r.Counts[i]))
		}
		a.Exist, a.Sales = append(a.Exist, s.Knows(sku)), append(a.Sales, s.Sales(sku))
		if r.Waits != nil {
			a.Place = s.Place(sku, *r.Waits)
		}
		if r.Keys != nil {
			a.Bodies = append(a.Bodies, s.DoneWith(r.Keys[i]))
		}
	}
	return a, nil
}

// BulkJob implements shardrpc.Node.
func (n *node) BulkJob(_ context.Context, r shardrpc.BulkJobRequest) (a shardrpc.BulkJobAnswer, err error) {
	n.c.Mu.Lock()
	defer n.c.Mu.Unlock()
	if n.c.down[n.id] {
		return a, shardrpc.ErrUnreachable
	}
	a.Reason, a.Leader = n.answers(allocator.BulkJobShard)
	if a.Reason == shardrpc.ReasonNone {
		a.Page = n.c.States[allocator.BulkJobShard].BulkJob(r.Job, r.From)
	}
	return a, nil
}

func (n *node) History(context.Context, []byte) ([]byte, error) { return nil, nil }

func (n *node) Samples(context.Context, int64) ([]byte, error) { return nil, nil }

func (n *node) Open(_ context.Context, r shardrpc.OpenRequest) (a shardrpc.OpenAnswer, err error) {
	n.c.Mu.Lock()
	defer n.c.Mu.Unlock()
	if a.Reason, a.Leader = n.answers(r.Shard); a.Reason == shardrpc.ReasonNone {
		view := n.c.States[r.Shard].Freeze()
		a.Reservations, a.Sales = view.Open(r.Filter, r.Limit), view.Outlived(r.SoldBefore)
	}
	return a, nil
}

func (n *node) Events(_ context.Context, r shardrpc.EventsRequest, take func([]byte) error) (a shardrpc.EventsAnswer, err error) {
	n.c.Mu.Lock()
	var pages [][]byte
	if r.From == (events.Position{}) {
		for some := range n.c.States[r.Shard].Freeze().Events() {
			pages = append(pages, events.AppendEntry(nil, events.Position{Index: n.c.index}, some))
		}
		a.Next.Index = n.c.index + 1
	} else {
		var page []byte
		if page, a.Next, err = n.c.events[r.Shard].From(r.From); len(page) > 0 {
			pages = append(pages, page)
		}
	}
	n.c.Mu.Unlock()
	for _, page := range pages {
		if err == nil {
			err = take(page)
		}
	}
	return a, err
}

func (n *node) Levels(context.Context) (shardrpc.LevelStream, error) {
	return nil, errors.ErrUnsupported
}

// Status implements shardrpc.Node.
func (n *node) Status(context.Context) (shardrpc.Status, error) {
	n.c.Mu.Lock()
	defer n.c.Mu.Unlock()
	s := shardrpc.Status{Node: n.id, ClusterID: "c1", HTTP: "http-" + string(n.id)}
	if n.c.down[n.id] {
		return shardrpc.Status{}, shardrpc.ErrUnreachable
	}
	for i := range n.c.States {
		leader := n.c.Leader(allocator.ShardID(i))
		s.Shards = append(s.Shards, shardrpc.ShardStatus{
			Shard: allocator.ShardID(i), Leader: leader, Ready: leader == n.id, Term: 1, Voters: n.c.nodes,
			CommitIndex: 7, AppliedIndex: 7, LogTime: n.c.Now,
		})
	}
	return s, nil
}

// SetDown stops or restarts a node.
func (c *Cluster) SetDown(id shardrpc.NodeID, down bool) {
	c.Mu.Lock()
	defer c.Mu.Unlock()
	c.down[id] = down
}
