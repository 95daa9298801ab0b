package history

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"time"

	"stockade/internal/sleep"
	"stockade/raftfsm/events"
	"stockade/shard/shardrpc"
)

// A node that is being removed hands over its store to the remaining nodes. This file chooses the receivers and sends
// the pages. handover_pages.go reads the pages, and handover_merge.go stores them. DESIGN.md explains the rules.

const (
	// handoverRetryInterval is the shortest pause after a receiver has not stored a page.
	handoverRetryInterval = time.Second
	// handoverPageTimeout limits the time from reading a page to storing it.
	handoverPageTimeout = 30 * time.Second
	// handoverStallTimeout is how long a handover counts as running without progress.
	handoverStallTimeout = 15 * time.Second
)

var (
	errNodeIsLeaving    = errors.New("the node is being removed")
	errPeerIsDown       = errors.New("the node is not connected")
	errReceiverIsBehind = errors.New("the node has not counted all events yet")
)

// handoverPage is a part of the store of another node. Storing a page is idempotent.
type handoverPage struct {
	Batch *Batch `json:"batch"`
	// Counted is how far the sender has counted the events of each shard that has rows or periods in the page.
	Counted map[string]events.Position `json:"counted,omitempty"`
	// Covered follows the last page of rows. It has the periods that the sender covers, by shard.
	Covered map[string][]Period `json:"covered,omitempty"`
}

// handoverReceipt is the response to a handoverPage.
type handoverReceipt struct {
	// EntriesBehind is the number of log entries that the receiver has yet to count. The page was stored if it is 0.
	EntriesBehind uint64 `json:"behind,omitempty"`
}

// handoverProgress describes a handover that has started. It is immutable.
type handoverProgress struct {
	advancedAt time.Time
	isDone     bool
}

// HandoverState returns how far the node has handed over its history. A nil Store has not started.
func (s *Store) HandoverState() shardrpc.HandoverState {
	if s == nil || !s.hasStartedHandover() {
		return shardrpc.HandoverNotStarted
	}
	switch progress := s.handover.Load(); {
	case progress.isDone:
		return shardrpc.HandoverDone
	case time.Since(progress.advancedAt) > handoverStallTimeout:
		return shardrpc.HandoverStalled
	}
	return shardrpc.HandoverRunning
}

func (s *Store) hasStartedHandover() bool { return s.handover.Load() != nil }

func (s *Store) noteHandoverProgress() { s.handover.Store(&handoverProgress{advancedAt: time.Now()}) }

// isHandoverDue reports whether the node is being removed, and will count no more units. An inactive shard has no
// units, and its replica never leaves the node if the shard has lost its quorum.
func (r *Recorder) isHandoverDue() bool {
	isLeaving := slices.Contains(r.cfg.Cluster().LeavingNodes, shardrpc.NodeID(r.cfg.ProcessName))
	return isLeaving && r.cfg.Store != nil && !r.hasActiveReplica
}

// share is the part of the store that one receiver gets.
type share struct {
	// Shards are the sources whose unit counts the receiver gets, because it has their replicas.
	Shards []string `json:"shards,omitempty"`
	// HasRequests means that the receiver gets the response counts, the audit records and the token uses.
	HasRequests bool `json:"requests,omitempty"`
}

func (s share) equals(other share) bool {
	return s.HasRequests == other.HasRequests && slices.Equal(s.Shards, other.Shards)
}

// planShares divides the store among the remaining nodes.
func (r *Recorder) planShares(nodes map[shardrpc.NodeID]shardrpc.Node) map[shardrpc.NodeID]share {
	shares := make(map[shardrpc.NodeID]share)
	for _, id := range r.placeOnRemainingNodes(nodes).targets {
		shares[id] = share{HasRequests: true}
	}
	for shard, hosts := range r.cfg.Cluster().ActiveShardHosts {
		for _, host := range hosts {
			s := shares[shardrpc.NodeID(host)]
			s.Shards = append(s.Shards, strconv.Itoa(shard))
			shares[shardrpc.NodeID(host)] = s
		}
	}
	return shares
}

// delivery tracks the pages of one share.
type delivery struct {
	share
	cursor        pageCursor
	entriesBehind uint64 // The lowest handoverReceipt.EntriesBehind so far.
	retryAt       time.Time
	lastError     string
}

func (d *delivery) isFor(s share) bool {
	return d != nil && d.equals(s)
}

// handOver sends the store to the remaining nodes. It returns when all of them have their share, or when ctx ends. It
// never gives up, because the leader of shard 0 decides how long a removal waits.
func (r *Recorder) handOver(ctx context.Context) {
	store := r.cfg.Store
	store.noteHandoverProgress()
	r.cfg.Log.Info("handing over the sales history and the audit log")
	// The store now rejects rows. Those that it has accepted must reach their other targets before a page does, or
	// these targets would add them to the copy in the page.
	if !sleep.For(ctx, requestTimeout) {
		return
	}
	store.flushBufferOrLog()
	deliveries := make(map[shardrpc.NodeID]*delivery)
	for ctx.Err() == nil {
		retryAt, isDone := r.deliverNextPages(ctx, deliveries)
		if isDone {
			r.cfg.Log.Info("finished handing over the sales history and the audit log")
			store.handover.Store(&handoverProgress{isDone: true})
			return
		}
		sleep.For(ctx, time.Until(retryAt))
	}
}

// deliverNextPages sends one page to each receiver, and returns when it should be called again. It plans the shares
// again, because a receiver may be removed too.
func (r *Recorder) deliverNextPages(ctx context.Context, deliveries map[shardrpc.NodeID]*delivery) (retryAt time.Time, isDone bool) {
	nodes := r.cfg.Nodes()
	shares := r.planShares(nodes)
	var retries []time.Time
	for _, id := range slices.Sorted(maps.Keys(shares)) {
		if !deliveries[id].isFor(shares[id]) {
			deliveries[id] = &delivery{share: shares[id], entriesBehind: math.MaxUint64}
		}
		d := deliveries[id]
		if d.cursor.isAtEnd() {
			continue
		}
		if start := time.Now(); !start.Before(d.retryAt) {
			if err := r.deliverPage(ctx, nodes[id], d); err != nil {
				// A receiver that times out must leave time for the others.
				d.retryAt = time.Now().Add(max(handoverRetryInterval, time.Since(start)))
				r.logFailedDelivery(id, d, err)
			}
		}
		retries = append(retries, d.retryAt)
	}
	if len(retries) == 0 {
		return time.Time{}, true
	}
	return slices.MinFunc(retries, time.Time.Compare), false
}

// logFailedDelivery logs an error, unless it repeats the previous one.
func (r *Recorder) logFailedDelivery(to shardrpc.NodeID, d *delivery, err error) {
	if err.Error() != d.lastError {
		d.lastError = err.Error()
		r.cfg.Log.Info("cannot hand over the sales history to a node at the moment", "peer", string(to), "error", err)
	}
}

// deliverPage sends the next page of a delivery, and moves its cursor.
func (r *Recorder) deliverPage(ctx context.Context, to shardrpc.Node, d *delivery) error {
	if to == nil || !isConnected(to) {
		return errPeerIsDown
	}
	ctx, cancel := context.WithTimeout(ctx, handoverPageTimeout)
	defer cancel()
	page, next, err := r.readPage(ctx, d.share, d.cursor)
	if err != nil {
		return fmt.Errorf("read %s: %w", FileName, err)
	}
	receipt, err := sendPage(ctx, to, page)
	switch {
	case err != nil:
		return err
	case receipt.EntriesBehind > 0:
		if receipt.EntriesBehind < d.entriesBehind {
			d.entriesBehind = receipt.EntriesBehind
			r.cfg.Store.noteHandoverProgress()
		}
		d.cursor = pageCursor{} // If the receiver has stored earlier pages, it has lost its file since.
		return errReceiverIsBehind
	}
	d.cursor = next
	r.cfg.Store.noteHandoverProgress()
	return nil
}

// sendPage sends a page, and splits it if it is too long for one request.
func sendPage(ctx context.Context, to shardrpc.Node, page handoverPage) (*handoverReceipt, error) {
	encoded := encodeMessage(request{Handover: &page})
	if len(encoded) > shardrpc.MaxSalesHistoryRequestSize && page.Batch.itemCount() > 1 {
		first, second := page, page
		first.Batch, second.Batch = page.Batch.halves()
		if receipt, err := sendPage(ctx, to, first); err != nil || receipt.EntriesBehind > 0 {
			return receipt, err
		}
		return sendPage(ctx, to, second)
	}
	body, err := to.CallSalesHistory(ctx, encoded)
	if err != nil {
		return nil, err
	}
	var result response
	if err := decodeMessage(body, &result); err != nil {
		return nil, err
	}
	if result.Receipt == nil {
		return nil, errors.New("the response has no receipt")
	}
	return result.Receipt, nil
}
