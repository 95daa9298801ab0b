package router

import (
	"context"
	"encoding/base64"
	"slices"
	"strings"
	"sync/atomic"

	"stockade/allocator"
	"stockade/raftfsm/format"
	"stockade/router/api"
	"stockade/shard/shardrpc"
)

func invalidCursorError() error {
	return invalidField(api.FieldError{Parameter: "cursor", Detail: "must be the next_cursor value of a previous page"})
}

// SKUSelection selects SKUs by prefix and filter. The zero value selects all SKUs.
type SKUSelection struct {
	Prefix string
	shardrpc.SKUFilter
}

// usesFlag reports whether the selection requires or excludes a flag.
func (s *SKUSelection) usesFlag(flag shardrpc.SKUFlag) bool {
	return (s.RequiredFlags|s.ExcludedFlags)&flag != 0
}

// ListSKUs returns up to limit selected SKUs in the order of their names, and the cursor of the next page. The cursor
// is empty for the first page and after the last. SKUs that are created between two pages may be missing.
func (r *stockOps) ListSKUs(
	ctx context.Context, s SKUSelection, cursor string, limit int,
) (rows []allocator.SKUSummary, next string, err error) {
	return r.listSKUs(ctx, administrationClass, s, cursor, limit)
}

// ListSKUsForBuyer is like ListSKUs for the SKUs with a prefix, but has the class of a buyer's read.
func (r *stockOps) ListSKUsForBuyer(
	ctx context.Context, prefix, cursor string, limit int,
) (rows []allocator.SKUSummary, next string, err error) {
	if err := r.rejectViewIfShardDown(ctx, r.anchorShardCount); err != nil {
		return nil, "", err
	}
	return r.listSKUs(ctx, allocator.ClassRead, SKUSelection{Prefix: prefix}, cursor, limit)
}

func (r *stockOps) listSKUs(
	ctx context.Context, class allocator.Class, s SKUSelection, cursor string, limit int,
) (rows []allocator.SKUSummary, next string, err error) {
	after, err := decodeSKUCursor(cursor)
	if err == nil && s.usesFlag(shardrpc.FlagLowStock) {
		err = r.requireFormat(format.LowStockLists)
	}
	if err != nil {
		return nil, "", err
	}
	ctx, release, err := r.admitSyncOperation(ctx, class)
	if err != nil {
		return nil, "", err
	}
	defer release()
	m := newSKUListMerger(r.core, r.listRequest(s), after, limit)
	err = InParallel(maxParallelShardReads, r.anchorShardCount, func(i int) error { return m.fetchRows(ctx, &m.sources[i]) })
	more := true
	for more && err == nil && len(rows) < limit {
		var batch []allocator.SKUSummary
		batch, more, err = m.nextRows(ctx, max(limit-len(rows), min(limit, 100)))
		if err == nil {
			batch, err = r.applyFilter(ctx, &m.request.Filter, batch)
		}
		rows = append(rows, batch...)
	}
	if err == nil && (more || len(rows) > limit) {
		rows, next = rows[:limit], encodeSKUCursor(rows[limit-1].SKU)
	}
	return rows, next, asUnavailable(err)
}

func (r *stockOps) listRequest(s SKUSelection) shardrpc.ListSKUsRequest {
	if s.usesFlag(shardrpc.FlagSaleNotStarted) {
		s.Now = allocator.Millis(r.logTime().UnixMilli())
	}
	return shardrpc.ListSKUsRequest{Prefix: s.Prefix, Filter: s.SKUFilter}
}

// FilterSKUs removes the rows that do not pass the filter of a selection. It ignores the selection's prefix.
func (r *stockOps) FilterSKUs(ctx context.Context, s SKUSelection, rows []allocator.SKUSummary) ([]allocator.SKUSummary, error) {
	request := r.listRequest(s)
	return r.applyFilter(ctx, &request.Filter, rows)
}

// listShardSKUs sends a list request to its shard. It fails if the shard's leader cannot filter by shortfalls, because
// an empty list would claim that there are none.
func (r *core) listShardSKUs(ctx context.Context, request shardrpc.ListSKUsRequest) (shardrpc.ListSKUsResponse, error) {
	response, err := r.dispatcher.ListSKUs(ctx, request)
	asksForShortfalls := (request.Filter.RequiredFlags|request.Filter.ExcludedFlags)&shardrpc.FlagShortfall != 0
	if err == nil && asksForShortfalls && !response.KnowsShortfallFlag {
		err = &UnknownToOlderNode{Question: "which SKUs have a shortfall", Shard: request.Shard}
	}
	return response, err
}

// applyFilter removes the rows that do not match a filter. The anchor shards filter too, but nodes of earlier releases
// ignore filters, and an anchor shard alone cannot determine whether a SKU is sold out.
func (r *stockOps) applyFilter(
	ctx context.Context, f *shardrpc.SKUFilter, rows []allocator.SKUSummary,
) ([]allocator.SKUSummary, error) {
	rows = slices.DeleteFunc(rows, func(s allocator.SKUSummary) bool {
		return !f.Matches(s.SKU, &s.Policy, s.LowStock, s.Shortfall > 0, func() string { return s.Name })
	})
	if (f.RequiredFlags|f.ExcludedFlags)&shardrpc.FlagSoldOut == 0 || len(rows) == 0 {
		return rows, nil
	}
	available, err := r.AvailableUnits(ctx, SKUNames(rows))
	return slices.DeleteFunc(rows, func(s allocator.SKUSummary) bool {
		if available[s.SKU] == 0 {
			return f.ExcludedFlags&shardrpc.FlagSoldOut != 0
		}
		return f.RequiredFlags&shardrpc.FlagSoldOut != 0
	}), err
}

// SKUNames returns the SKU of each row.
func SKUNames(rows []allocator.SKUSummary) []allocator.SKU {
	names := make([]allocator.SKU, len(rows))
	for i := range rows {
		names[i] = rows[i].SKU
	}
	return names
}

// ForEachSKUPage calls visit for all selected SKUs, in pages of a thousand.
func (r *stockOps) ForEachSKUPage(ctx context.Context, s SKUSelection, visit func([]allocator.SKUSummary) error) error {
	for cursor := ""; ; {
		rows, next, err := r.ListSKUs(ctx, s, cursor, 1000)
		if err == nil {
			err = visit(rows)
		}
		cursor = next
		if err != nil || next == "" {
			return err
		}
	}
}

// CountSKUs returns the number of selected SKUs. The anchor shards count them if they can, and otherwise the router
// pages through the list.
func (r *stockOps) CountSKUs(ctx context.Context, s SKUSelection) (int, error) {
	var total atomic.Int64
	since := format.AnchorQueries
	if s.usesFlag(shardrpc.FlagLowStock) {
		since = format.LowStockLists
	}
	if r.requireFormat(since) != nil || s.usesFlag(shardrpc.FlagSoldOut) {
		err := r.ForEachSKUPage(ctx, s, func(rows []allocator.SKUSummary) error {
			total.Add(int64(len(rows)))
			return nil
		})
		return int(total.Load()), err
	}
	ctx, release, err := r.admitSyncOperation(ctx, administrationClass)
	if err != nil {
		return 0, err
	}
	defer release()
	err = InParallel(maxParallelShardReads, r.anchorShardCount, func(shard int) error {
		request := r.listRequest(s)
		request.Shard, request.CountOnly = allocator.ShardID(shard), true
		a, err := r.listShardSKUs(ctx, request)
		total.Add(int64(a.Count))
		return err
	})
	return int(total.Load()), asUnavailable(err)
}

// skuCursorVersion is the prefix of every SKU list cursor, so that the cursor's format can change.
const skuCursorVersion = "1"

// encodeSKUCursor returns the cursor that follows the last SKU of a page. The cursor is opaque to clients.
func encodeSKUCursor(last allocator.SKU) string {
	return base64.RawURLEncoding.EncodeToString([]byte(skuCursorVersion + string(last)))
}

func decodeSKUCursor(cursor string) (allocator.SKU, error) {
	if cursor == "" {
		return "", nil
	}
	raw, err := base64.RawURLEncoding.DecodeString(cursor)
	text, ok := strings.CutPrefix(string(raw), skuCursorVersion)
	last := allocator.SKU(text)
	// Several base64 texts decode to the same bytes. Accept only the canonical one.
	if err != nil || !ok || !allocator.ValidSKU(last) || encodeSKUCursor(last) != cursor {
		return "", invalidCursorError()
	}
	return last, nil
}

// skuListMerger merges the sorted SKU lists of the anchor shards. The first fetch of each list runs concurrently.
// After that, only one goroutine uses the merger.
type skuListMerger struct {
	router  *core
	request shardrpc.ListSKUsRequest // The template for requests, without Shard and After.
	sources []anchorSKUList
}

// anchorSKUList is the read position in the SKU list of one anchor shard.
type anchorSKUList struct {
	shard     allocator.ShardID
	rows      []allocator.SKUSummary // The rows that are fetched but not yet returned.
	after     allocator.SKU          // The last SKU that was fetched.
	exhausted bool                   // The shard has no SKUs beyond rows.
}

// extraRowsPerFetch is added to each shard's share of a page, because SKUs are spread unevenly over the anchor
// shards.
const extraRowsPerFetch = 8

func newSKUListMerger(r *core, request shardrpc.ListSKUsRequest, after allocator.SKU, limit int) *skuListMerger {
	request.Limit = min(2*limit/r.anchorShardCount+extraRowsPerFetch, limit+1, shardrpc.MaxSKUsPerListOrLookup)
	m := &skuListMerger{router: r, request: request}
	for shard := range r.anchorShardCount {
		m.sources = append(m.sources, anchorSKUList{shard: allocator.ShardID(shard), after: after})
	}
	return m
}

// maxParallelShardReads limits how many shards one list or search request reads concurrently.
const maxParallelShardReads = 32

// fetchRows reads the next rows from one anchor shard.
func (m *skuListMerger) fetchRows(ctx context.Context, s *anchorSKUList) error {
	request := m.request
	request.Shard, request.After = s.shard, s.after
	a, err := m.router.listShardSKUs(ctx, request)
	if err != nil {
		return err
	}
	rows := a.SKUs
	s.rows, s.exhausted = rows, len(rows) < request.Limit
	if len(rows) > 0 {
		s.after = rows[len(rows)-1].SKU
	}
	return nil
}

// nextRows returns the next rows of the merged list, and whether more follow.
func (m *skuListMerger) nextRows(ctx context.Context, limit int) (rows []allocator.SKUSummary, more bool, err error) {
	for len(rows) < limit {
		s := m.sourceWithFirstSKU()
		if s == nil {
			return rows, false, nil
		}
		rows = append(rows, s.rows[0])
		s.rows = s.rows[1:]
		if len(s.rows) == 0 && !s.exhausted {
			if err := m.fetchRows(ctx, s); err != nil {
				return nil, false, err
			}
		}
	}
	return rows, m.sourceWithFirstSKU() != nil, nil
}

// sourceWithFirstSKU returns the list whose next SKU sorts first. It returns nil if all lists are empty.
func (m *skuListMerger) sourceWithFirstSKU() *anchorSKUList {
	var best *anchorSKUList
	for i := range m.sources {
		s := &m.sources[i]
		if len(s.rows) > 0 && (best == nil || s.rows[0].SKU < best.rows[0].SKU) {
			best = s
		}
	}
	return best
}
