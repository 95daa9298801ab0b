package shardrpc

import (
	"bytes"
	"context"
	"fmt"
	"time"

	"stockade/allocator"
	"stockade/raftfsm/format"
	"stockade/shard/transport/peernet"
)

const (
	// stockReadAttempts is how often Dispatcher.ReadStock tries a shard. The second attempt follows a hint to a new
	// leader.
	stockReadAttempts = 2
	// stockReadTimeout limits one call. It is ten times the default election timeout, so a network that is too slow
	// for it cannot keep a leader either.
	stockReadTimeout = 5 * time.Second
	// leaderCheckInterval is how often an unanswered call checks whether the shard has a new leader.
	leaderCheckInterval = 100 * time.Millisecond
)

// StockRequest asks a shard's leader for the quantities and transfer totals of several SKUs.
type StockRequest struct {
	Shard allocator.ShardID
	// SKUs lists at least one SKU and at most MaxSKUsPerStockRead.
	SKUs []allocator.SKU
	// Strong makes the read linearizable, at the cost of a Raft barrier.
	Strong bool
}

// StockResponse is the response to a StockRequest.
type StockResponse struct {
	Packed []byte // PackStock defines the encoding. The field is valid only if Reason is ReasonNone.
	Reason Reason
	Leader NodeID
}

// ReadStock returns one shard's report of each SKU. The reports support the sums and checks of allocator.Cut, except
// Reconcile, which needs outboxes.
//
// Unlike ReadBucket, ReadStock does not wait for an election. It returns an *UnavailableError if the shard has no
// reachable leader.
func (d *Dispatcher) ReadStock(ctx context.Context, r StockRequest) (reports []allocator.BucketReport, err error) {
	send := func(n Node) (Reason, NodeID, error) {
		callCtx, cancel := d.contextWhileLeading(ctx, r.Shard, n)
		defer cancel()
		response, err := n.ReadStock(callCtx, r)
		if err == nil && response.Reason == ReasonNone {
			reports, err = UnpackStock(response.Packed, r.Shard, r.SKUs)
		}
		return response.Reason, response.Leader, err
	}
	for attempt := 0; attempt < stockReadAttempts && ctx.Err() == nil; attempt++ {
		if d.readOnce(ctx, r.Shard, send) {
			return reports, nil
		}
	}
	return nil, d.unavailableError(r.Shard)
}

// contextWhileLeading returns a context that ends after stockReadTimeout, or when the directory names another leader
// of the shard. A leader sends one call at a time to each shard, so a call to a frozen node must not outlast the
// failover.
func (d *Dispatcher) contextWhileLeading(
	ctx context.Context, shard allocator.ShardID, leader Node,
) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithTimeout(ctx, stockReadTimeout)
	var check func()
	check = func() {
		if _, current, ok := d.dir.knownLeader(shard); ok && current != leader {
			cancel()
		} else if ctx.Err() == nil {
			time.AfterFunc(leaderCheckInterval, check)
		}
	}
	firstCheck := time.AfterFunc(leaderCheckInterval, check)
	return ctx, func() {
		firstCheck.Stop()
		cancel()
	}
}

// ReadStock implements Node.
func (c *Client) ReadStock(ctx context.Context, r StockRequest) (StockResponse, error) {
	if c.cfg.Format == nil || c.cfg.Format() < format.Version7 {
		return readStockBeforeFormat7(ctx, c, r)
	}
	conn := c.peer.CurrentConn()
	if conn == nil {
		return StockResponse{}, c.wrapError("stock", ErrUnreachable)
	}
	header := peernet.Header{Kind: peernet.KindStockRead, Shard: uint16(r.Shard)}
	body, err := callAndWait(ctx, conn, header, encodeStockRequest(r))
	if err != nil {
		return StockResponse{}, c.wrapError("stock", err)
	}
	response, err := decodeStockResponse(body)
	return response, c.wrapError("stock", err)
}

// pendingCall receives the response to one call.
type pendingCall struct {
	body []byte
	done chan error // buffered
}

// HandleResponse implements peernet.ResponseHandler.
func (p *pendingCall) HandleResponse(body []byte, err error) {
	p.body = bytes.Clone(body)
	p.done <- err
}

// callAndWait sends a request, and waits for the body of its response until ctx ends.
func callAndWait(ctx context.Context, conn *peernet.Conn, header peernet.Header, request []byte) ([]byte, error) {
	deadline, ok := ctx.Deadline()
	if !ok {
		deadline = time.Now().Add(MaxTimeout)
	}
	call := pendingCall{done: make(chan error, 1)}
	conn.Call(header, peernet.Text(request), deadline, 0, &call)
	select {
	case err := <-call.done:
		return call.body, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// serveStockRead handles a stock read from another node on its own goroutine, because the read waits for a barrier.
func serveStockRead(e *peernet.Endpoint, node Node, r peernet.Request) error {
	request, err := decodeStockRequest(allocator.ShardID(r.Shard), r.Body)
	if err != nil {
		return fmt.Errorf("%w: %w", peernet.ErrCorruptFrame, err)
	}
	from, call := r.From, r.CallID
	return e.Go(func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, stockReadTimeout)
		defer cancel()
		response, err := node.ReadStock(ctx, request)
		if err != nil {
			from.Reject(call, err)
			return
		}
		from.Respond(call, peernet.Text(encodeStockResponse(response)))
	})
}
