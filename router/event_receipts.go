package router

import (
	"slices"

	"stockade/allocator"
	"stockade/shard/shardrpc"
)

// On request, a snapshot is followed by the orders that have only a receipt. There can be millions, so they do not come
// from one frozen state. Each page is read from the shard's current state, and takes its place among the shard's changes.
// The cursor records the last receipt. A slow client therefore holds no memory in a node, keeps receiving new orders, and
// resumes where it stopped.

// deliverDueReceipts tries once to deliver a page of receipts for each shard that awaits them, and reports whether any
// shard made progress. Snapshots, changes and the buyers of a sale take precedence.
func (r *eventReader) deliverDueReceipts() (progressed bool, err error) {
	if r.cursor.AwaitsSnapshot() || r.hasMoreEvents() || r.areReceiptsPaused {
		return false, nil
	}
	for shard, at := range r.cursor.shards {
		// After a failure, the task stays in the cursor, and the checkpoints report it as lag.
		if at.awaitsReceipts() && r.shards[shard].failure == nil && r.deliverReceipts(allocator.ShardID(shard)) == nil {
			progressed = true
		}
	}
	return progressed, r.deliverErr
}

// deliverReceipts delivers the next page of a shard's receipts, or completes the task if there is none.
func (r *eventReader) deliverReceipts(shard allocator.ShardID) error {
	at := &r.cursor.shards[shard]
	p := &EventPage{pageKey: pageKey{shard: shard}, HasReceipts: true}
	request := shardrpc.EventsRequest{Shard: shard, From: at.position, ReceiptsAfter: new(at.lastReceiptSeq)}
	next, err := r.dispatcher.ReadEvents(r.ctx, request, p.appendEntries)
	if err != nil {
		return err
	}
	if next.Before(at.position) { // The receipts would overwrite newer changes.
		return errReplicaBehind
	}
	if len(p.Events) == 0 {
		at.endReceipts()
		return r.send(EventBatch{NeedsCheckpoint: true})
	}
	if err := r.deliverChangesThrough(shard, p.Events[0].Position.Index); err != nil {
		return err
	}
	r.chargePacer(p)
	return r.send(EventBatch{Pages: []*EventPage{p}})
}

// AwaitsReceipts reports whether the stream has yet to send receipts of any shard.
func (c *EventCursor) AwaitsReceipts() bool {
	return slices.ContainsFunc(c.shards, shardCursor.awaitsReceipts)
}

func (s shardCursor) awaitsReceipts() bool { return s.tasks&sendReceipts != 0 }

// endReceipts removes the task sendReceipts and its progress.
func (s *shardCursor) endReceipts() {
	s.tasks &^= sendReceipts
	s.lastReceiptSeq = 0
}
