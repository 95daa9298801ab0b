// Package raftnet sends the Raft messages of all shards over the connections between nodes. It provides one
// raft.Transport per shard on top of package peernet, which does not depend on Raft.
//
// A connection's read loop decodes each request and adds it to the shard's queue. It never blocks, and rejects the
// request if the queue is full. One goroutine per shard passes the requests to Raft, one at a time, and sends the
// responses. Each snapshot uses a dedicated connection.
package raftnet

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"stockade/shard/transport/peernet"
)

// Config configures a Net.
type Config struct {
	Self   raft.ServerID // also this node's Raft address and its name in peernet
	Shards int
	// Timeout limits a small request. It must be longer than a follower's slowest write, or a slow disk
	// would look like a broken connection.
	Timeout time.Duration
	// HeartbeatDelay is how long a heartbeat may be held back to share a write with others. This halves the CPU
	// cost of idle shards. The delay must be a small fraction of Raft's HeartbeatTimeout.
	HeartbeatDelay time.Duration
	Log            *slog.Logger
}

// Net carries a node's Raft messages. Its methods are safe for concurrent use.
type Net struct {
	cfg               Config
	endpoint          *peernet.Endpoint
	transportsByShard []atomic.Pointer[Transport]
}

// New returns a Net on an endpoint, which must not have connections yet.
func New(e *peernet.Endpoint, cfg Config) *Net {
	n := &Net{cfg: cfg, endpoint: e, transportsByShard: make([]atomic.Pointer[Transport], cfg.Shards)}
	for _, k := range []peernet.Kind{peernet.KindAppendEntries, peernet.KindVote, peernet.KindPreVote, peernet.KindTimeoutNow} {
		e.Handle(k, n.serve)
	}
	e.HandleStreams(peernet.PurposeSnapshot, n.receiveSnapshot)
	return n
}

// transport returns the transport of a shard, or nil if it has no open replica.
func (n *Net) transport(shard uint16) *Transport {
	if int(shard) >= len(n.transportsByShard) {
		return nil
	}
	return n.transportsByShard[shard].Load()
}

// bytesPerExtraTimeout is the part of a request or snapshot for which the sender waits one additional Config.Timeout.
const bytesPerExtraTimeout = 256 << 10

// timeoutFor returns how long a node may take to receive and store a request or snapshot of the given size.
func (n *Net) timeoutFor(size int64) time.Duration {
	return n.cfg.Timeout * time.Duration(1+size/bytesPerExtraTimeout)
}

// maxQueuedRequests limits the requests that wait for a shard's Raft. Each leader sends three at a time (a
// heartbeat, entries and a commit notice), and a few more heartbeats to a slow follower. Each candidate sends one.
const maxQueuedRequests = 32

var (
	errQueueFull = errors.New("the replica has too many pending requests")
	errNoReplica = errors.New("the shard has no open replica")
	errNotANode  = errors.New("only nodes can participate in Raft")
)

// serve decodes an incoming Raft request and queues it for its shard.
func (n *Net) serve(r peernet.Request) error {
	if r.From.Peer() == "" {
		return errNotANode
	}
	body := r.Body
	if len(body) > appendHeaderLen { // entries point into the body
		body = r.RetainBody()
	}
	command, err := decodeRequest(r.Kind, body, rpcHeader(raft.ServerID(r.From.Peer())))
	if err != nil {
		return err
	}
	t := n.transport(r.Shard)
	if t == nil {
		r.From.Reject(r.CallID, errNoReplica)
		return nil
	}
	t.recordArrival(command)
	switch {
	case t.canAcknowledgeDirectly(command):
		term := command.(*raft.AppendEntriesRequest).Term
		r.From.Respond(r.CallID, response{term: term, flags: flagSuccessOrLeadershipTransfer})
	case !t.tryEnqueue(incomingRequest{command: command, from: r.From, callID: r.CallID}):
		r.From.Reject(r.CallID, errQueueFull)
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
	net        *Net
	shard      uint16
	consumer   chan raft.RPC
	filter     RPCFilter
	queue      chan incomingRequest
	currentRPC raft.RPC              // the request that Raft is handling
	responses  chan raft.RPCResponse // receives Raft's response to currentRPC
	ctx        context.Context       // canceled when the transport or the endpoint is closed
	cancel     context.CancelFunc

	createdAt    time.Time
	lastAppendAt atomic.Int64 // the time.Duration from createdAt to the request that SinceLastAppend describes

	pendingAppends atomic.Int32 // the requests with entries that are queued or being handled
	pendingVotes   atomic.Int32 // the vote requests that are queued or being handled
	// closedReplicas contains the servers that rejected the last heartbeat because their replica was not open. It maps
	// each raft.ServerID to the term of that heartbeat.
	closedReplicas sync.Map
}

// incomingRequest is a Raft request from another node that waits in a shard's queue.
type incomingRequest struct {
	command  any
	from     *peernet.Conn
	callID   uint64
	snapshot *incomingSnapshot // nil unless the request installs a snapshot

	hasEntries bool // The request counts in Transport.pendingAppends.
}

// RPCFilter intercepts the requests of other nodes before Raft handles them, and can delay Raft's responses.
type RPCFilter interface {
	// Admit is called for each request, after Raft has finished the previous one. If it returns false, Raft does
	// not receive the request, and Admit must arrange for the response. Admit may replace the reader of a snapshot.
	Admit(*raft.RPC) bool
	// BeforeResponse is called after a successful response to any request but a snapshot, and before that response is
	// sent. It may modify the response. If it returns an error, the request is rejected with that error instead.
	BeforeResponse(request, response any) error
	// CurrentTerm returns Raft's current term. It is called concurrently with the other methods, and must not block.
	CurrentTerm() uint64
}

// NewTransport returns a new transport for a shard, which passes incoming requests to Raft through out. The filter may
// be nil. The caller must call Run.
func (n *Net) NewTransport(shard uint16, out chan raft.RPC, filter RPCFilter) *Transport {
	t := &Transport{
		net: n, shard: shard, consumer: out, filter: filter, createdAt: time.Now(),
		queue: make(chan incomingRequest, maxQueuedRequests), responses: make(chan raft.RPCResponse, 1),
	}
	t.ctx, t.cancel = context.WithCancel(n.endpoint.Context())
	return t
}

// Close implements raft.WithClose. It cancels the outgoing requests, which would otherwise delay Raft's shutdown.
func (t *Transport) Close() error {
	t.cancel()
	return nil
}

// IsConnected reports whether requests can currently be sent to a server. It does not block.
func (t *Transport) IsConnected(id raft.ServerID) bool {
	return t.net.endpoint.Peer(string(id)).CurrentConn() != nil
}

// SinceLastAppend returns the time since a heartbeat or entries last arrived from a leader whose term had not ended.
// Before the first such request, it returns the age of the transport.
func (t *Transport) SinceLastAppend() time.Duration {
	return time.Since(t.createdAt) - time.Duration(t.lastAppendAt.Load())
}

// recordArrival records an incoming request for SinceLastAppend.
func (t *Transport) recordArrival(command any) {
	if req, ok := command.(*raft.AppendEntriesRequest); ok && t.filter != nil && req.Term >= t.filter.CurrentTerm() {
		t.lastAppendAt.Store(int64(time.Since(t.createdAt)))
	}
}

// canAcknowledgeDirectly reports whether a request is a heartbeat of the current term that would wait behind entries.
//
// Raft handles no request while it writes entries. If heartbeats waited too, slow disks would make the leader step
// down for lack of contact. Such a heartbeat can be acknowledged without Raft, because it would change nothing: it
// carries no commit index, and the pending entries reset the election timer. The acknowledgment proves no log
// position and no durable term, but it renews the leader's read lease. It is therefore not given while the replica
// may be about to vote.
func (t *Transport) canAcknowledgeDirectly(command any) bool {
	req, ok := command.(*raft.AppendEntriesRequest)
	if !ok || !IsHeartbeat(req) || t.filter == nil {
		return false
	}
	return t.pendingAppends.Load() > 0 && t.pendingVotes.Load() == 0 && req.Term == t.filter.CurrentTerm()
}

// tryEnqueue queues a request. It returns false if the queue is full.
func (t *Transport) tryEnqueue(r incomingRequest) bool {
	if req, ok := r.command.(*raft.AppendEntriesRequest); ok && len(req.Entries) > 0 {
		r.hasEntries = true
		t.pendingAppends.Add(1)
	}
	if _, ok := r.command.(*raft.RequestVoteRequest); ok {
		t.pendingVotes.Add(1)
	}
	select {
	case t.queue <- r:
		return true
	default:
		t.finish(r)
		return false
	}
}

// finish records that a request is no longer pending.
func (t *Transport) finish(r incomingRequest) {
	if r.hasEntries {
		t.pendingAppends.Add(-1)
	}
	if _, ok := r.command.(*raft.RequestVoteRequest); ok {
		t.pendingVotes.Add(-1)
	}
}

// Run passes the incoming requests to Raft one at a time and sends the responses, until the transport is closed.
func (t *Transport) Run() {
	slot := &t.net.transportsByShard[t.shard]
	slot.Store(t)
	for t.ctx.Err() == nil {
		select {
		case r := <-t.queue:
			t.handle(r)
			t.finish(r)
		case <-t.ctx.Done():
		}
	}
	slot.CompareAndSwap(t, nil)
	for len(t.queue) > 0 {
		t.respond(<-t.queue, raft.RPCResponse{Error: errNoReplica})
	}
}

// handle passes a request through the filter to Raft, and sends the response.
func (t *Transport) handle(r incomingRequest) {
	t.currentRPC = raft.RPC{Command: r.command, RespChan: t.responses}
	if r.snapshot != nil {
		t.currentRPC.Reader, t.currentRPC.RespChan = r.snapshot, r.snapshot.response
	}
	passed := t.filter == nil || t.filter.Admit(&t.currentRPC)
	if passed {
		select {
		case t.consumer <- t.currentRPC:
		case <-t.ctx.Done():
		}
	}
	if r.snapshot != nil { // receiveSnapshot sends the response to a snapshot.
		if passed {
			r.snapshot.wait(t.ctx)
		}
		return
	}
	select {
	case a := <-t.responses:
		if t.filter != nil && a.Error == nil {
			a.Error = t.filter.BeforeResponse(r.command, a.Response)
		}
		t.respond(r, a)
	case <-t.ctx.Done():
		t.respond(r, raft.RPCResponse{Error: errNoReplica})
	}
}

func (t *Transport) respond(r incomingRequest, a raft.RPCResponse) {
	switch {
	case r.snapshot != nil: // receiveSnapshot returns by itself when the transport closes.
	case a.Error != nil:
		r.from.Reject(r.callID, a.Error)
	default:
		r.from.Respond(r.callID, toResponse(a.Response))
	}
}

// pendingCall receives the response to an outgoing Raft request.
type pendingCall struct {
	response response
	done     chan error // buffered
}

// HandleResponse implements peernet.ResponseHandler.
func (c *pendingCall) HandleResponse(body []byte, err error) {
	if err == nil {
		c.response, err = decodeResponse(body)
	}
	c.done <- err
}

// roundTrip sends a Raft request to a server and waits for the response.
func (t *Transport) roundTrip(id raft.ServerID, k peernet.Kind, m peernet.Message) (response, error) {
	delay := time.Duration(0)
	if r, ok := m.(*appendEntriesMessage); ok && IsHeartbeat((*raft.AppendEntriesRequest)(r)) {
		delay = t.net.cfg.HeartbeatDelay
	}
	conn, err := t.net.endpoint.Peer(string(id)).Conn(t.ctx)
	if err != nil {
		return response{}, err
	}
	c := &pendingCall{done: make(chan error, 1)}
	deadline := time.Now().Add(t.net.timeoutFor(int64(m.Size())))
	conn.Call(peernet.Header{Kind: k, Shard: t.shard}, m, deadline, delay, c)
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
// main loop like other requests, or do not reach Raft at all (see canAcknowledgeDirectly).
func (*Transport) SetHeartbeatHandler(func(raft.RPC)) {}

// AppendEntriesPipeline implements raft.Transport. Pipelining is not supported, for the reasons given at Transport.
func (*Transport) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

// AppendEntries implements raft.Transport.
func (t *Transport) AppendEntries(
	id raft.ServerID, _ raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	if !IsHeartbeat(req) {
		if err := t.FailSlowlyIfAbsent(id, req.Term); err != nil {
			return err
		}
	}
	a, err := t.roundTrip(id, peernet.KindAppendEntries, (*appendEntriesMessage)(req))
	if IsHeartbeat(req) {
		t.recordHeartbeatResult(id, req.Term, err)
	}
	resp.Term, resp.LastLog = a.term, a.lastIndex
	resp.Success = a.flags&flagSuccessOrLeadershipTransfer != 0
	resp.NoRetryBackoff = a.flags&flagNoBackoff != 0
	return err
}

// RequestVote implements raft.Transport.
func (t *Transport) RequestVote(
	id raft.ServerID, _ raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse,
) error {
	request := voteRequest{req.Term, req.LastLogIndex, req.LastLogTerm, flagIf(req.LeadershipTransfer, flagSuccessOrLeadershipTransfer)}
	a, err := t.roundTrip(id, peernet.KindVote, request)
	resp.Term, resp.Granted = a.term, a.flags&flagSuccessOrLeadershipTransfer != 0
	return err
}

// RequestPreVote implements raft.WithPreVote.
func (t *Transport) RequestPreVote(
	id raft.ServerID, _ raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse,
) error {
	a, err := t.roundTrip(id, peernet.KindPreVote, voteRequest{req.Term, req.LastLogIndex, req.LastLogTerm, 0})
	resp.Term, resp.Granted = a.term, a.flags&flagSuccessOrLeadershipTransfer != 0
	return err
}

// TimeoutNow implements raft.Transport.
func (t *Transport) TimeoutNow(
	id raft.ServerID, _ raft.ServerAddress, _ *raft.TimeoutNowRequest, _ *raft.TimeoutNowResponse,
) error {
	_, err := t.roundTrip(id, peernet.KindTimeoutNow, peernet.Text(""))
	return err
}
