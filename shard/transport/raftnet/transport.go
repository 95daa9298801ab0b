// Package raftnet sends Raft's messages of all shards over the connections between nodes: it is a
// raft.Transport per shard on top of package peernet. peernet itself does not depend on Raft.
//
// The reader of a connection decodes requests and puts them into their shard's queue, or refuses
// them if it is full; it never blocks. One goroutine per shard passes requests to Raft, one at a
// time, and sends the answers. Each snapshot has a connection of its own.
package raftnet

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"stockade/internal/sleep"
	"stockade/shard/transport/peernet"
)

// Config configures a Net.
type Config struct {
	Self   raft.ServerID // also its address in Raft, and its name in peernet
	Shards int
	// Timeout limits a request. It must be longer than a follower's slowest write, or a slow disk
	// would look like a broken connection.
	Timeout time.Duration
	// HeartbeatDelay is how long a heartbeat may wait to be sent with others, which halves what idle
	// shards cost. It must be a small part of Raft's HeartbeatTimeout.
	HeartbeatDelay time.Duration
	Log            *slog.Logger
}

// Net carries a node's Raft messages. Its methods are safe for concurrent use.
type Net struct {
	cfg      Config
	endpoint *peernet.Endpoint
	shards   []atomic.Pointer[Transport]
}

// New returns a Net on an endpoint, which must not have connections yet.
func New(e *peernet.Endpoint, cfg Config) *Net {
	n := &Net{cfg: cfg, endpoint: e, shards: make([]atomic.Pointer[Transport], cfg.Shards)}
	for _, k := range []peernet.Kind{peernet.KindAppend, peernet.KindVote, peernet.KindPreVote, peernet.KindTakeOver} {
		e.Handle(k, n.serve)
	}
	e.HandleStreams(peernet.Snapshots, n.receiveSnapshot)
	return n
}

// transport returns the transport of a shard, or nil if it has no open replica.
func (n *Net) transport(shard uint16) *Transport {
	if int(shard) >= len(n.shards) {
		return nil
	}
	return n.shards[shard].Load()
}

// maxQueuedRequests limits the requests waiting for a shard's Raft. Each leader sends at most three at a time
// (a heartbeat, entries and a commit notice), and each candidate one.
const maxQueuedRequests = 32

// Sending entries without a connection fails as soon as there is one again, which is looked for every reconnectPollInterval,
// or after reconnectTimeout.
const (
	reconnectTimeout      = 10 * time.Second
	reconnectPollInterval = 50 * time.Millisecond
)

var (
	errQueueFull = errors.New("the replica has too many pending requests")
	errNoReplica = errors.New("the shard has no open replica")
	errNotANode  = errors.New("only nodes can participate in Raft")
)

// serve queues a request.
func (n *Net) serve(r peernet.Request) error {
	if r.From.Peer() == "" {
		return errNotANode
	}
	body := r.Body
	if len(body) > appendHeaderLen { // entries point into the body
		body = r.Keep()
	}
	command, err := decodeRequest(r.Kind, body, rpcHeader(raft.ServerID(r.From.Peer())))
	if err != nil {
		return err
	}
	t := n.transport(r.Shard)
	switch {
	case t == nil:
		r.From.Refuse(r.Call, errNoReplica)
	case !t.tryEnqueue(incomingRequest{command: command, from: r.From, call: r.Call}):
		r.From.Refuse(r.Call, errQueueFull)
	}
	return nil
}

func rpcHeader(id raft.ServerID) raft.RPCHeader {
	name := []byte(id)
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: name, Addr: name}
}

// Transport is the raft.Transport of one shard's replica. A server's address is its ID.
//
// It has no pipeline, which can block a follower silently (hashicorp/raft issue 612) and gains
// nothing with large batches.
type Transport struct {
	net       *Net
	shard     uint16
	consumer  chan raft.RPC
	filter    Gate
	queue     chan incomingRequest
	rpc       raft.RPC              // that Raft is handling
	responses chan raft.RPCResponse // to it
	ctx       context.Context       // ends with Close, or with the endpoint
	cancel    context.CancelFunc
}

// incomingRequest is an incoming request.
type incomingRequest struct {
	command  any
	from     *peernet.Conn
	call     uint64
	snapshot *incomingSnapshot // nil for other requests
}

// Gate can hold back requests of other nodes from Raft.
type Gate interface {
	// Check gets each request after Raft has finished the previous one. If it returns false, Raft
	// does not get the request, and Check must have it answered. It may put another reader in place
	// of a snapshot's.
	Check(*raft.RPC) bool
	// Settle is called after Raft has answered. The answer is sent when Settle returns nil, and
	// dropped after an error.
	Settle() error
}

// Transport opens the transport of a shard, which passes requests to Raft through out. g may be
// nil.
func (n *Net) Transport(shard uint16, out chan raft.RPC, g Gate) *Transport {
	t := &Transport{
		net: n, shard: shard, consumer: out, filter: g,
		queue: make(chan incomingRequest, maxQueuedRequests), responses: make(chan raft.RPCResponse, 1),
	}
	t.ctx, t.cancel = context.WithCancel(n.endpoint.Context())
	return t
}

// Close implements raft.WithClose. It cancels Raft's own requests, for which its shutdown would
// wait.
func (t *Transport) Close() error {
	t.cancel()
	return nil
}

// tryEnqueue queues a request, unless the queue is full.
func (t *Transport) tryEnqueue(r incomingRequest) bool {
	select {
	case t.queue <- r:
		return true
	default:
		return false
	}
}

// Run passes requests to Raft one after the other and sends its answers, until the transport is
// closed.
func (t *Transport) Run() {
	at := &t.net.shards[t.shard]
	at.Store(t)
	for t.ctx.Err() == nil {
		select {
		case r := <-t.queue:
			t.handle(r)
		case <-t.ctx.Done():
		}
	}
	at.CompareAndSwap(t, nil)
	for len(t.queue) > 0 {
		t.respond(<-t.queue, raft.RPCResponse{Error: errNoReplica})
	}
}

// handle lets Raft answer a request.
func (t *Transport) handle(r incomingRequest) {
	t.rpc = raft.RPC{Command: r.command, RespChan: t.responses}
	if r.snapshot != nil {
		t.rpc.Reader, t.rpc.RespChan = r.snapshot, r.snapshot.response
	}
	passed := t.filter == nil || t.filter.Check(&t.rpc)
	if passed {
		select {
		case t.consumer <- t.rpc:
		case <-t.ctx.Done():
		}
	}
	if r.snapshot != nil { // receiveSnapshot sends this answer
		if passed {
			r.snapshot.wait(t.ctx)
		}
		return
	}
	select {
	case a := <-t.responses:
		if t.filter != nil && a.Error == nil {
			a.Error = t.filter.Settle()
		}
		t.respond(r, a)
	case <-t.ctx.Done():
		t.respond(r, raft.RPCResponse{Error: errNoReplica})
	}
}

func (t *Transport) respond(r incomingRequest, a raft.RPCResponse) {
	switch {
	case r.snapshot != nil: // receiveSnapshot stops with the transport
	case a.Error != nil:
		r.from.Refuse(r.call, a.Error)
	default:
		r.from.Answer(r.call, toResponse(a.Response))
	}
}

// pendingCall is a request of this node's Raft.
type pendingCall struct {
	response response
	done     chan error // buffered
}

// Answered implements peernet.Caller.
func (c *pendingCall) Answered(body []byte, err error) {
	if err == nil {
		c.response, err = decodeResponse(body)
	}
	c.done <- err
}

// conn returns the connection to a server. If there is none it fails, with wait not before there is one again:
// Raft pauses for twice as long after each failure, up to ten seconds, and a replica that is back would get no
// entries for as long. What was to be sent may be outdated by then, so Raft has to ask anew.
func (t *Transport) conn(id raft.ServerID, wait bool) (*peernet.Conn, error) {
	peer := t.net.endpoint.Peer(string(id))
	c, err := peer.Conn(t.ctx)
	if err == nil || !wait {
		return c, err
	}
	waitCtx, cancel := context.WithTimeout(t.ctx, reconnectTimeout)
	defer cancel()
	for retryErr := err; retryErr != nil && sleep.For(waitCtx, reconnectPollInterval); {
		_, retryErr = peer.Conn(t.ctx)
	}
	return nil, err
}

// roundTrip sends a request of this node's Raft and waits for the answer.
func (t *Transport) roundTrip(id raft.ServerID, k peernet.Kind, m peernet.Message) (response, error) {
	r, entries := m.(*appendRequest)
	delay := time.Duration(0)
	if entries && r.isHeartbeat() {
		entries, delay = false, t.net.cfg.HeartbeatDelay
	}
	conn, err := t.conn(id, entries)
	if err != nil {
		return response{}, err
	}
	c := &pendingCall{done: make(chan error, 1)}
	conn.Call(peernet.Header{Kind: k, Shard: t.shard}, m, time.Now().Add(t.net.cfg.Timeout), delay, c)
	select {
	case err := <-c.done:
		return c.response, err
	case <-t.ctx.Done():
		return response{}, errNoReplica
	}
}

// Consumer implements raft.Transport.
func (t *Transport) Consumer() <-chan raft.RPC { return t.consumer }

// LocalAddr implements raft.Transport.
func (t *Transport) LocalAddr() raft.ServerAddress { return raft.ServerAddress(t.net.cfg.Self) }

// EncodePeer implements raft.Transport.
func (*Transport) EncodePeer(_ raft.ServerID, a raft.ServerAddress) []byte { return []byte(a) }

// DecodePeer implements raft.Transport.
func (*Transport) DecodePeer(b []byte) raft.ServerAddress { return raft.ServerAddress(b) }

// SetHeartbeatHandler implements raft.Transport by doing nothing. With a handler, Raft processes
// heartbeats on the transport's goroutine. That can raise the term while the main loop acts as
// leader, and make logs diverge (hashicorp/raft issue 695). Without one, heartbeats go through the
// main loop like other requests.
func (*Transport) SetHeartbeatHandler(func(raft.RPC)) {}

// AppendEntriesPipeline implements raft.Transport; see Transport.
func (*Transport) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

// AppendEntries implements raft.Transport.
func (t *Transport) AppendEntries(id raft.ServerID, _ raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	a, err := t.roundTrip(id, peernet.KindAppend, (*appendRequest)(req))
	resp.Term, resp.LastLog = a.term, a.lastIndex
	resp.Success, resp.NoRetryBackoff = a.flags&flagYes != 0, a.flags&flagNoBackoff != 0
	return err
}

// RequestVote implements raft.Transport.
func (t *Transport) RequestVote(id raft.ServerID, _ raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	a, err := t.roundTrip(id, peernet.KindVote, voteRequest{req.Term, req.LastLogIndex, req.LastLogTerm, flagIf(req.LeadershipTransfer, flagYes)})
	resp.Term, resp.Granted = a.term, a.flags&flagYes != 0
	return err
}

// RequestPreVote implements raft.WithPreVote.
func (t *Transport) RequestPreVote(id raft.ServerID, _ raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	a, err := t.roundTrip(id, peernet.KindPreVote, voteRequest{req.Term, req.LastLogIndex, req.LastLogTerm, 0})
	resp.Term, resp.Granted = a.term, a.flags&flagYes != 0
	return err
}

// TimeoutNow implements raft.Transport.
func (t *Transport) TimeoutNow(id raft.ServerID, _ raft.ServerAddress, _ *raft.TimeoutNowRequest, _ *raft.TimeoutNowResponse) error {
	_, err := t.roundTrip(id, peernet.KindTakeOver, peernet.Text(""))
	return err
}
