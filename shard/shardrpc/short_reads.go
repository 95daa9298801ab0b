package shardrpc

import (
	"context"
	"encoding/binary"
	"errors"
	"time"

	"stockade/internal/overload"
	"stockade/internal/stack"
	"stockade/shard/transport/peerhttp"
	"stockade/shard/transport/peernet"
)

// A short read is one that buyers can cause, and whose response normally fits one frame. It has the same name and the same
// JSON documents as over HTTP, but shares the connection of the proposals. frame.go defines "number".
//
//	request:
//	  flags    1 byte  bit 0: the read is urgent; the other bits are ignored
//	  timeout  number  milliseconds left, at most MaxTimeout
//	  name     1 byte, then that many bytes
//	  JSON     to the end
//
//	response:
//	  status   1 byte  a shortReadStatus
//	  JSON     to the end, only after shortReadServed

const flagUrgentRead = 1

// shortReadStatus says what a node has done with a short read.
type shortReadStatus byte

const (
	shortReadServed     shortReadStatus = iota
	shortReadNeedsHTTP                  // The caller must repeat the read over HTTP.
	shortReadOverloaded                 // The node has rejected a read that is not urgent.
)

// errOverloaded is wrapped by the error of a read that the node has rejected in favor of urgent work. The node is still
// the leader, and a retry would add to its load.
var errOverloaded = errors.New("the node is overloaded")

// shortRead is the decoded frame of a request.
type shortRead struct {
	isUrgent bool
	timeout  time.Duration
	name     string
	document []byte
}

// encode rounds the timeout up, so that the node does not give up before the caller does.
func (r shortRead) encode() []byte {
	b := make([]byte, 0, 2+binary.MaxVarintLen64+len(r.name)+len(r.document))
	b = append(b, packFlags(r.isUrgent))
	b = binary.AppendUvarint(b, clampedMillis(r.timeout+time.Millisecond-1))
	b = append(b, byte(len(r.name)))
	b = append(b, r.name...)
	return append(b, r.document...)
}

// decodeShortRead decodes a request. The document in the result points into b.
func decodeShortRead(b []byte) (shortRead, error) {
	d := frameDecoder{b: b}
	var r shortRead
	r.isUrgent = d.byte()&flagUrgentRead != 0
	r.timeout = d.duration()
	r.name = string(d.bytes(uint64(d.byte())))
	r.document = d.rest(peernet.MaxUnfragmentedLen)
	return r, d.err
}

// isUrgentShortRead reports whether an encoded request overtakes the others on its connection.
func isUrgentShortRead(body []byte) bool { return len(body) > 0 && body[0]&flagUrgentRead != 0 }

// callShort is like callHTTP, but sends the read in a frame if the read and its response fit one.
func callShort[A any](ctx context.Context, c *Client, requestName string, request any) (response A, err error) {
	conn := c.peer.CurrentConn()
	if conn == nil {
		return callHTTP[A](ctx, c, requestName, request)
	}
	status, document, err := sendShortRead(ctx, conn, requestName, request)
	switch {
	case err != nil && conn.IsClosed():
		err = ErrUnreachable
	case err != nil:
	case status == shortReadServed:
		err = peerhttp.Decode(document, &response)
	case status == shortReadOverloaded:
		err = errOverloaded
	default:
		return callHTTP[A](ctx, c, requestName, request)
	}
	return response, c.wrapError(requestName, err)
}

// sendShortRead sends one request, and waits for its response until ctx ends.
func sendShortRead(ctx context.Context, conn *peernet.Conn, name string, request any) (shortReadStatus, []byte, error) {
	document, err := peerhttp.Encode(request)
	if err != nil {
		return 0, nil, err
	}
	if len(document) > peernet.MaxUnfragmentedLen {
		return shortReadNeedsHTTP, nil, nil
	}
	read := shortRead{isUrgent: isUrgentRead(ctx), timeout: MaxTimeout, name: name, document: document}
	if deadline, ok := ctx.Deadline(); ok {
		read.timeout = min(time.Until(deadline), MaxTimeout)
	}
	body, err := callAndWait(ctx, conn, peernet.Header{Kind: peernet.KindShortRead}, read.encode(), read.isUrgent)
	if err != nil {
		return 0, nil, err
	}
	d := frameDecoder{b: body}
	status := shortReadStatus(d.byte())
	return status, d.rest(peernet.MaxUnfragmentedLen), d.err
}

// shortReadServer serves the short reads of other processes.
type shortReadServer struct {
	endpoint *peernet.Endpoint
	metrics  *Metrics
	handlers map[string]jsonHandler // by the name of the read
	pending  pendingReads
}

// jsonHandler decodes a request, serves it, and encodes the response.
type jsonHandler func(ctx context.Context, request []byte) ([]byte, error)

func newShortReadServer(e *peernet.Endpoint, node Node, metrics *Metrics) *shortReadServer {
	return &shortReadServer{endpoint: e, metrics: metrics, handlers: map[string]jsonHandler{
		"reservation": withJSON(node.ReadReservation),
		"prefix":      withJSON(validated(node.CheckPrefix)),
		"buckets":     withJSON(validated(node.ReadBuckets)),
		"exist":       withJSON(validated(node.LookupSKUs)),
		"open":        withJSON(validated(node.SearchReservations)),
	}}
}

func withJSON[Q, A any](handler func(context.Context, Q) (A, error)) jsonHandler {
	return func(ctx context.Context, document []byte) ([]byte, error) {
		var request Q
		if err := peerhttp.Decode(document, &request); err != nil {
			return nil, err
		}
		response, err := handler(ctx, request)
		if err != nil {
			return nil, err
		}
		return peerhttp.Encode(response)
	}
}

// handle starts a read on its own goroutine, because most reads wait for a barrier. The goroutine ends at the read's
// deadline, or when the connection closes.
func (s *shortReadServer) handle(r peernet.Request) error {
	read, err := decodeShortRead(r.RetainBody())
	if err != nil {
		r.From.Reject(r.CallID, err) // An error would close the connection, which Raft shares.
		return nil
	}
	maxPending := maxPendingForCrowdRead
	if read.isUrgent {
		maxPending = maxPendingForUrgentRead
	}
	handler, deadline := s.handlers[read.name], r.ReceivedAt.Add(read.timeout)
	switch {
	case handler == nil: // The caller runs a newer release.
		respondWithStatus(r, shortReadNeedsHTTP)
	case !time.Now().Before(deadline):
		s.turnAway(r, read, overload.InboxDelay)
	case s.pending.on(r.From) >= maxPending, r.From.HasLongWriteQueue():
		s.turnAway(r, read, overload.IncomingCommands)
	default:
		s.pending.add(r.From, 1)
		err = s.endpoint.Go(func(context.Context) {
			stack.Grow()
			defer s.pending.add(r.From, -1)
			ctx, cancel := context.WithDeadline(r.From.Context(), deadline)
			defer cancel()
			document, err := handler(ctx, read.document)
			s.respond(r, read, document, err)
		})
		if err != nil {
			s.pending.add(r.From, -1)
		}
	}
	return err
}

// respond sends the result of a read. One barrier can release thousands of reads, whose responses must not fill the write
// queue.
func (s *shortReadServer) respond(r peernet.Request, read shortRead, document []byte, err error) {
	switch {
	case err != nil:
		r.From.Reject(r.CallID, err)
	case len(document) >= peernet.MaxUnfragmentedLen: // Its fragments would delay Raft's long messages.
		respondWithStatus(r, shortReadNeedsHTTP)
	case !r.From.TryRespond(r.CallID, shortReadResponse{status: shortReadServed, document: document}):
		s.turnAway(r, read, overload.IncomingCommands)
	}
}

// turnAway responds to a read for which the connection has no room or no time. An urgent read moves to HTTP, and any other
// read is rejected and counted for limit.
func (s *shortReadServer) turnAway(r peernet.Request, read shortRead, limit overload.Limit) {
	if read.isUrgent {
		respondWithStatus(r, shortReadNeedsHTTP)
		return
	}
	s.metrics.overloadRejections.Count(limit, 1)
	respondWithStatus(r, shortReadOverloaded)
}

func respondWithStatus(r peernet.Request, status shortReadStatus) {
	r.From.Respond(r.CallID, shortReadResponse{status: status})
}

// shortReadResponse is the frame of a response.
type shortReadResponse struct {
	status   shortReadStatus
	document []byte
}

// Size implements peernet.Message.
func (r shortReadResponse) Size() int { return 1 + len(r.document) }

// AppendTo implements peernet.Message.
func (r shortReadResponse) AppendTo(b []byte) []byte {
	return append(append(b, byte(r.status)), r.document...)
}
