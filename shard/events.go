package shard

import (
	"context"
	"errors"
	"iter"
	"time"

	"stockade/allocator"
	"stockade/internal/sleep"
	"stockade/raftfsm/events"
	"stockade/shard/shardrpc"
	"stockade/shard/storage/eventstore"
)

const (
	// eventCatchUpTimeout is how long a replica waits to reach EventsRequest.NotBefore. A healthy follower is only
	// milliseconds behind, and the wait saves the leader from sending a whole snapshot.
	eventCatchUpTimeout = 30 * time.Millisecond
	// eventCatchUpPollInterval is how often the replica checks its position during that wait.
	eventCatchUpPollInterval = 2 * time.Millisecond
)

// ReadEvents implements shardrpc.Node. Any replica may respond, because it applies only committed entries. A replica
// that knows no leader rejects the request, because it may be partitioned and miss newer events.
func (srv rpcServer) ReadEvents(
	ctx context.Context, req shardrpc.EventsRequest, emit func(entries []byte) error,
) (resp shardrpc.EventsResponse, err error) {
	r := srv.node.replicas.get(req.Shard)
	if r == nil {
		resp.Reason = shardrpc.ReasonNoReplica
		return resp, nil
	}
	if leader, _ := r.group.Leader(); leader == "" || r.fsm.IsRestoring() || r.group.IsRebuilding() || !r.events.HasReached(req.From) {
		resp.Reason = shardrpc.ReasonNotReady
		return resp, nil
	}
	readsState := req.From == (events.Position{}) || req.ReceiptsAfter != nil
	if readsState && r.group.IsCatchingUp() { // Only its stored events are certain to be available.
		resp.Reason = shardrpc.ReasonNotReady
		return resp, nil
	}
	if req.AwaitsEvents {
		r.events.AwaitEvents(ctx, req.From, shardrpc.MaxEventWait)
	}
	if req.LeaderOnly {
		resp.Reason, _ = r.checkServing(ctx, true) // A deposed leader would start before acknowledged writes.
	}
	if resp.Reason == shardrpc.ReasonNone && !r.awaitPosition(ctx, req.MinReplicaPosition) {
		resp.Reason = shardrpc.ReasonNotReady
	}
	if resp.Reason != shardrpc.ReasonNone {
		return resp, nil
	}
	if req.ReceiptsAfter != nil {
		return r.emitReceipts(ctx, *req.ReceiptsAfter, emit)
	}
	if req.From == (events.Position{}) {
		resp.Next, err = r.emitStateAsEvents(ctx, req.SnapshotSKU, emit)
		return resp, err
	}
	return r.emitPage(req, emit)
}

// emitPage emits one page of the replica's event history, without the IDs of erased buyers.
func (r *replica) emitPage(req shardrpc.EventsRequest, emit func(entries []byte) error) (shardrpc.EventsResponse, error) {
	read := r.history.Read
	if req.ForBackfill {
		read = r.history.ReadForBackfill
	}
	erasedThrough := r.eraser.erasedThrough.Load()
	page, err := read(req.From)
	if missing, ok := errors.AsType[*eventstore.MissingError](err); ok {
		isBackfilling := !missing.Expired && r.backfill.percent() != nil
		return shardrpc.EventsResponse{NotRetained: true, Expired: missing.Expired, IsBackfilling: isBackfilling, Next: missing.Next}, nil
	}
	if err != nil {
		return shardrpc.EventsResponse{}, err
	}
	entries := r.events.Erasures.Filter(page.Entries)
	if forgotten := r.events.Erasures.List().ForgottenThrough; forgotten > erasedThrough && forgotten >= req.From.Index {
		return shardrpc.EventsResponse{Reason: shardrpc.ReasonNotReady}, nil // The filter may have missed a buyer.
	}
	resp := shardrpc.EventsResponse{Next: page.Next}
	if req.ForBackfill {
		resp.StoredAt = page.Time
	}
	if len(entries) > 0 {
		err = emit(entries)
	}
	return resp, err
}

// emitReceipts emits one page of the sales that have only a receipt.
func (r *replica) emitReceipts(
	ctx context.Context, afterSeq uint64, emit func(entries []byte) error,
) (resp shardrpc.EventsResponse, err error) {
	encoded, index, err := r.fsm.ReceiptEvents(ctx, afterSeq)
	if err != nil {
		return resp, err
	}
	resp.Next = events.Position{Index: index + 1}
	if len(encoded) > 0 {
		err = emit(events.AppendEntry(nil, events.Position{Index: index}, encoded))
	}
	return resp, err
}

// awaitPosition reports whether the replica applies all entries before a position within eventCatchUpTimeout. It
// returns false once the replica is closing, because a stoppedReplica also applies uncommitted entries.
func (r *replica) awaitPosition(ctx context.Context, position events.Position) bool {
	for waited := time.Duration(0); !r.events.HasReached(position); waited += eventCatchUpPollInterval {
		if waited >= eventCatchUpTimeout || !sleep.For(ctx, eventCatchUpPollInterval) {
			return false
		}
	}
	return !r.shutdownStarted.Load()
}

// emitStateAsEvents emits events that describe the current state of the shard, or of one SKU, for a reader without a
// position. It returns the position at which the reader continues.
//
// It fails if the context of viewContext ends meanwhile. A separate goroutine owns the frozen view, so that a reader
// that is stuck in emit cannot keep the old state in memory. That goroutine ends with ctx.
func (r *replica) emitStateAsEvents(
	ctx context.Context, onlySKU allocator.SKU, emit func(entries []byte) error,
) (events.Position, error) {
	ctx, release := r.viewContext(ctx)
	defer release()
	header, view, err := r.fsm.Freeze(ctx)
	if err != nil {
		return events.Position{}, err
	}
	pages := make(chan []byte)
	go sendStateAsEvents(ctx, view.CurrentStateEvents(onlySKU), header.Index, pages)
	for page := range pages {
		if err := emit(page); err != nil {
			return events.Position{}, err
		}
	}
	if err := context.Cause(ctx); err != nil {
		return events.Position{}, err
	}
	return events.Position{Index: header.Index + 1}, nil
}

// sendStateAsEvents sends the chunks of events that describe the state after the entry at index. It joins small chunks
// into one page. It closes pages when it has sent all events or ctx has ended.
func sendStateAsEvents(ctx context.Context, chunks iter.Seq2[[]byte, uint32], index uint64, pages chan<- []byte) {
	defer close(pages)
	send := func(page []byte) {
		select {
		case pages <- page:
		case <-ctx.Done():
		}
	}
	var page []byte
	for encoded, first := range chunks {
		page = events.AppendEntry(page, events.Position{Index: index, NumberInEntry: first}, encoded)
		if len(page) >= events.FullPageBytes {
			send(page)
			page = nil
		}
		if ctx.Err() != nil {
			return
		}
	}
	if len(page) > 0 {
		send(page)
	}
}
