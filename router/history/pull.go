package history

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"stockade/internal/sleep"
	"stockade/shard/shardrpc"
)

const (
	// maxWriteSpread is the longest time between the arrivals of one batch at two nodes. A spare receives the batch after
	// the request to a target has timed out.
	maxWriteSpread = 2 * requestTimeout
	// maxResponseCountAge is far more than the age of a response count when a process flushes it.
	maxResponseCountAge = time.Hour
	// maxHeldPages limits the pages that a pull reads ahead, so that their waits overlap.
	maxHeldPages = 16
	// firstPullRetryInterval is short, because the nodes of a new cluster start at almost the same time. The interval
	// doubles up to handoverRetryInterval.
	firstPullRetryInterval = 25 * time.Millisecond
	// peerConnectTimeout is how long a peer without a connection is not considered down. A new node has no connections.
	peerConnectTimeout = 3 * time.Second
	// peerFailureTimeout is how long the requests to a connected peer may fail before the peer is considered down.
	peerFailureTimeout = 2 * handoverPageTimeout
)

var errPeerHasReopened = errors.New("the node has restarted or replaced its file, so the copy starts over")

// pageQuery requests one page of a share.
type pageQuery struct {
	Share  share      `json:"share"`
	Cursor pageCursor `json:"cursor"`
}

// pulledPage is the response to a pageQuery.
type pulledPage struct {
	Page handoverPage `json:"page"`
	Next pageCursor   `json:"next"`
	// Hold is how long response counts that the page includes can still be on their way to the receiver.
	Hold time.Duration `json:"hold,omitempty"`
	// OpenedAt is when the sender opened its file, in Unix nanoseconds. If it changes, the sender may have lost rows.
	OpenedAt int64 `json:"opened"`

	requestedAt, receivedAt time.Time
}

// servePage reads a page for a peer, while the store keeps receiving writes.
func (s *Store) servePage(ctx context.Context, query *pageQuery) (*pulledPage, error) {
	r := s.recorder.Load()
	if r == nil {
		return nil, errors.New("the node is starting")
	}
	if query.Cursor.Kind == coveragePage && len(query.Share.Shards) > 0 {
		r.flushAndWait(ctx)
	}
	s.flushBufferOrLog()
	page, next, err := r.readPage(ctx, query.Share, query.Cursor)
	if err != nil {
		return nil, err
	}
	result := &pulledPage{Page: page, Next: next, OpenedAt: s.openedAt.Load()}
	if slices.ContainsFunc(page.Batch.Series, hasRecentResponseCounts) {
		result.Hold = max(0, maxWriteSpread-time.Since(*s.receivedRowsAt.Load()))
	}
	return result, nil
}

func hasRecentResponseCounts(series Series) bool {
	since := time.Now().Add(-maxResponseCountAge).Unix()
	return slices.ContainsFunc(series.Rows, func(row Row) bool {
		return row.At >= since && (len(row.Responses) > 0 || row.OtherMissedDemand > 0)
	})
}

// pull copies a share from one peer.
type pull struct {
	recorder *Recorder
	peer     shardrpc.NodeID
	from     shardrpc.Node
	share    share
	stop     context.CancelFunc

	// Only run uses these fields.
	before *pulledPage // The peer's periods before the first page. It is nil if the pull has to start over.
	next   pageCursor  // The first page that is not stored yet.

	isDone  atomic.Bool
	failure atomic.Pointer[peerFailure] // It is nil unless the last request to the connected peer has failed.
}

// peerFailure describes consecutive failed requests. It is immutable.
type peerFailure struct {
	since time.Time
	last  error
}

// obstacle returns why the peer cannot serve the pull. It returns nil if the peer is worth waiting for.
func (p *pull) obstacle() error {
	if since := disconnectedSince(p.from); !since.IsZero() && time.Since(since) >= peerConnectTimeout {
		return errPeerIsDown
	}
	failure := p.failure.Load()
	if failure != nil && time.Since(failure.since) >= peerFailureTimeout {
		return failure.last
	}
	return nil
}

// run returns when the share is stored, or when ctx ends. After an error, it resumes at the first page that is not
// stored. If this node loses its file, pullFromPeers replaces the pull.
func (p *pull) run(ctx context.Context) {
	log := p.recorder.cfg.Log.With("peer", string(p.peer))
	var lastWarning string
	for retry := newBackoff(); ; {
		err := p.copyShare(ctx)
		if err == nil {
			p.isDone.Store(true)
			if lastWarning != "" {
				log.Info("finished copying the sales history and the audit log from a node")
			}
			return
		}
		if !retry.wait(ctx) {
			return
		}
		isPeerFailure := errors.Is(err, errPeerIsDown) || p.failure.Load() != nil
		if isPeerFailure {
			err = p.obstacle()
		}
		if err != nil && err.Error() != lastWarning {
			lastWarning = err.Error()
			log.Warn("cannot copy the sales history and the audit log from a node yet; retrying", "error", err)
		}
	}
}

// copyShare stores the remaining pages of the share.
func (p *pull) copyShare(ctx context.Context) error {
	if p.before == nil {
		before, err := p.fetch(ctx, pageCursor{Kind: coveragePage})
		if err != nil {
			return err
		}
		p.before, p.next = before, pageCursor{}
	}
	if err := p.copyUntilAuditRecords(ctx); err != nil {
		return err
	}
	for !p.next.isAtEnd() { // A page of audit records could expire while it waits behind other pages.
		pulled, err := p.fetch(ctx, p.next)
		if err != nil {
			return err
		}
		if err := p.advance(ctx, pulled); err != nil {
			return err
		}
	}
	return nil
}

// copyUntilAuditRecords stores the remaining pages that precede the audit records, and reads ahead meanwhile.
func (p *pull) copyUntilAuditRecords(ctx context.Context) error {
	var reader sync.WaitGroup
	defer reader.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	pages := make(chan *pulledPage, maxHeldPages)
	first := p.next
	var readErr error
	reader.Go(func() {
		defer close(pages)
		readErr = p.readAhead(ctx, first, pages)
	})
	for pulled := range pages {
		if err := p.advance(ctx, pulled); err != nil {
			return err
		}
	}
	return readErr
}

// advance stores the next page, and moves the cursor.
func (p *pull) advance(ctx context.Context, pulled *pulledPage) error {
	if pulled.OpenedAt != p.before.OpenedAt {
		p.before = nil
		return errPeerHasReopened
	}
	// The peer keeps counting and deleting. Its pages are complete only for what it covers both before and after them.
	for shard, periods := range pulled.Page.Covered {
		pulled.Page.Covered[shard] = intersectAll(periods, p.before.Page.Covered[shard])
	}
	if err := p.store(ctx, pulled); err != nil {
		return err
	}
	p.next = pulled.Next
	return nil
}

// readAhead sends the pages from a cursor up to the audit records to a channel.
func (p *pull) readAhead(ctx context.Context, at pageCursor, pages chan<- *pulledPage) error {
	for at.Kind < auditRecordPages {
		pulled, err := p.fetch(ctx, at)
		if err != nil {
			return err
		}
		select {
		case pages <- pulled:
		case <-ctx.Done():
			return ctx.Err()
		}
		at = pulled.Next
	}
	return nil
}

// fetch requests a page. It retries until the peer disconnects or has an obstacle.
func (p *pull) fetch(ctx context.Context, at pageCursor) (*pulledPage, error) {
	for retry := newBackoff(); ; {
		if !isConnected(p.from) {
			p.failure.Store(nil) // A peer that returns gets the whole peerFailureTimeout again.
			return nil, errPeerIsDown
		}
		pulled, err := p.fetchOnce(ctx, at)
		if err == nil {
			p.failure.Store(nil)
			return pulled, nil
		}
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		failure := &peerFailure{since: time.Now(), last: err}
		if earlier := p.failure.Load(); earlier != nil {
			failure.since = earlier.since
		}
		p.failure.Store(failure)
		if p.obstacle() != nil || !retry.wait(ctx) {
			return nil, err
		}
	}
}

func (p *pull) fetchOnce(ctx context.Context, at pageCursor) (*pulledPage, error) {
	requestedAt := time.Now()
	ctx, cancel := context.WithTimeout(ctx, handoverPageTimeout)
	defer cancel()
	body, err := p.from.CallSalesHistory(ctx, encodeMessage(request{Page: &pageQuery{Share: p.share, Cursor: at}}))
	if err != nil {
		return nil, err
	}
	var result response
	if err := decodeMessage(body, &result); err != nil {
		return nil, err
	}
	if result.Page == nil || result.Page.Page.Batch == nil {
		return nil, errors.New("the response has no page")
	}
	result.Page.requestedAt = requestedAt
	result.Page.receivedAt = time.Now()
	return result.Page, nil
}

// store merges a page into the store, after the response counts in flight have arrived.
func (p *pull) store(ctx context.Context, pulled *pulledPage) error {
	page := &pulled.Page
	if page.Batch.isEmpty() && len(page.Covered) == 0 {
		return nil
	}
	if len(page.Batch.AuditRecords) > 0 { // See erasureMemory.
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, pulled.requestedAt.Add(handoverPageTimeout))
		defer cancel()
	}
	if !sleep.For(ctx, time.Until(pulled.receivedAt.Add(pulled.Hold))) {
		return ctx.Err()
	}
	return p.merge(ctx, page)
}

// merge stores a page as soon as this node has counted the events that the page includes. It keeps the page while it
// waits, because a newer page would be ahead of this node again.
func (p *pull) merge(ctx context.Context, page *handoverPage) error {
	for retry := newBackoff(); ; {
		receipt, err := p.recorder.cfg.Store.receivePage(ctx, page)
		if err != nil {
			return fmt.Errorf("write %s: %w", FileName, err)
		}
		if receipt.EntriesBehind == 0 {
			return nil
		}
		if !retry.wait(ctx) {
			return ctx.Err()
		}
	}
}

// backoff is the next pause between two attempts.
type backoff struct{ pause time.Duration }

func newBackoff() *backoff { return &backoff{firstPullRetryInterval} }

// wait sleeps, and doubles the next pause. It returns false if ctx has ended.
func (b *backoff) wait(ctx context.Context) bool {
	pause := b.pause
	b.pause = min(2*pause, handoverRetryInterval)
	return sleep.For(ctx, pause)
}
