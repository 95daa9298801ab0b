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

// badCursor refuses a cursor.
func badCursor() error {
	return invalid(api.FieldError{Parameter: "cursor", Detail: "must be the next_cursor value of a previous page"})
}

// Selection says which SKUs are meant. The zero value is all.
type Selection struct {
	Prefix string
	shardrpc.Filter
}

// SKUs lists up to limit SKUs of a selection, starting at cursor ("" for the first page), and
// gives the cursor of the next page; "" on the last. SKUs created while pages are read may be missing.
func (r *stock) SKUs(ctx context.Context, s Selection, cursor string, limit int) (rows []allocator.SKUSummary, next string, err error) {
	after, err := decodeCursor(cursor)
	if err != nil {
		return nil, "", err
	}
	ctx, end, err := r.during(ctx, anyOther)
	if err != nil {
		return nil, "", err
	}
	defer end()
	m := newMerge(r.core, r.question(s), after, limit)
	err = InParallel(fillParallel, r.inUse, func(i int) error { return m.fill(ctx, &m.sources[i]) })
	more := true
	for more && err == nil && len(rows) < limit {
		var some []allocator.SKUSummary
		if some, more, err = m.take(ctx, max(limit-len(rows), min(limit, 100))); err == nil {
			some, err = r.confirmed(ctx, &m.ask.Filter, some)
		}
		rows = append(rows, some...)
	}
	if err == nil && (more || len(rows) > limit) {
		rows, next = rows[:limit], encodeCursor(rows[limit-1].SKU)
	}
	return rows, next, asUnavailable(err)
}

func (r *stock) question(s Selection) shardrpc.SKUsRequest {
	if (s.With|s.Without)&shardrpc.Opens != 0 {
		s.Now = allocator.Millis(r.now().UnixMilli())
	}
	return shardrpc.SKUsRequest{Prefix: s.Prefix, Filter: s.Filter}
}

// confirmed leaves out the rows that a filter does not take: nodes of earlier releases know no filters, and an anchor can't tell
// alone what is sold out.
func (r *stock) confirmed(ctx context.Context, f *shardrpc.Filter, rows []allocator.SKUSummary) ([]allocator.SKUSummary, error) {
	rows = slices.DeleteFunc(rows, func(s allocator.SKUSummary) bool { return !f.Takes(s.SKU, &s.Policy, func() string { return s.Name }) })
	if (f.With|f.Without)&shardrpc.SoldOut == 0 || len(rows) == 0 {
		return rows, nil
	}
	available, err := r.AvailableOf(ctx, NamesOf(rows))
	return slices.DeleteFunc(rows, func(s allocator.SKUSummary) bool {
		if available[s.SKU] == 0 {
			return f.Without&shardrpc.SoldOut != 0
		}
		return f.With&shardrpc.SoldOut != 0
	}), err
}

// NamesOf gives the SKUs of rows.
func NamesOf(rows []allocator.SKUSummary) []allocator.SKU {
	names := make([]allocator.SKU, len(rows))
	for i := range rows {
		names[i] = rows[i].SKU
	}
	return names
}

// EachPage gives all SKUs of a selection, a thousand at a time.
func (r *stock) EachPage(ctx context.Context, s Selection, take func([]allocator.SKUSummary) error) error {
	for cursor := ""; ; {
		rows, next, err := r.SKUs(ctx, s, cursor, 1000)
		if err == nil {
			err = take(rows)
		}
		if cursor = next; err != nil || next == "" {
			return err
		}
	}
}

// Total counts the SKUs of a selection: at their anchors, if these can.
func (r *stock) Total(ctx context.Context, s Selection) (int, error) {
	var total atomic.Int64
	if r.knows(format.Facts) != nil || (s.With|s.Without)&shardrpc.SoldOut != 0 {
		err := r.EachPage(ctx, s, func(rows []allocator.SKUSummary) error { total.Add(int64(len(rows))); return nil })
		return int(total.Load()), err
	}
	ctx, end, err := r.during(ctx, anyOther)
	if err != nil {
		return 0, err
	}
	defer end()
	err = InParallel(fillParallel, r.inUse, func(shard int) error {
		ask := r.question(s)
		ask.Shard, ask.Count = allocator.ShardID(shard), true
		a, err := r.dispatch.SKUs(ctx, ask)
		total.Add(int64(a.Count))
		return err
	})
	return int(total.Load()), asUnavailable(err)
}

// cursorVersion begins every cursor, so that its content can change.
const cursorVersion = "1"

// encodeCursor makes a cursor from the last SKU of a page. It is opaque to
// users.
func encodeCursor(last allocator.SKU) string {
	return base64.RawURLEncoding.EncodeToString([]byte(cursorVersion + string(last)))
}

func decodeCursor(cursor string) (allocator.SKU, error) {
	if cursor == "" {
		return "", nil
	}
	raw, err := base64.RawURLEncoding.DecodeString(cursor)
	text, ok := strings.CutPrefix(string(raw), cursorVersion)
	last := allocator.SKU(text)
	if err != nil || !ok || !allocator.ValidSKU(last) || encodeCursor(last) != cursor { // several base64 texts decode to the same bytes
		return "", badCursor()
	}
	return last, nil
}

// merge merges the anchors' sorted lists. Only one goroutine uses it, but
// for the first rows of the sources.
type merge struct {
	r       *core
	ask     shardrpc.SKUsRequest // but for the shard, and where to begin
	sources []source
}

// source is the list of one anchor.
type source struct {
	shard allocator.ShardID
	rows  []allocator.SKUSummary // not returned yet
	after allocator.SKU          // the last row read
	end   bool                   // rows has the last ones
}

// chunkSlack allows for SKUs that are unevenly distributed over the anchors.
const chunkSlack = 8

func newMerge(r *core, ask shardrpc.SKUsRequest, after allocator.SKU, limit int) *merge {
	ask.Limit = min(2*limit/r.inUse+chunkSlack, limit+1, shardrpc.MaxSKUsPerRequest)
	m := &merge{r: r, ask: ask}
	for shard := range r.inUse {
		m.sources = append(m.sources, source{shard: allocator.ShardID(shard), after: after})
	}
	return m
}

// fillParallel limits the anchors asked concurrently.
const fillParallel = 32

// fill reads the next rows of one anchor.
func (m *merge) fill(ctx context.Context, s *source) error {
	ask := m.ask
	ask.Shard, ask.After = s.shard, s.after
	a, err := m.r.dispatch.SKUs(ctx, ask)
	if err != nil {
		return err
	}
	rows := a.SKUs
	s.rows, s.end = rows, len(rows) < ask.Limit
	if len(rows) > 0 {
		s.after = rows[len(rows)-1].SKU
	}
	return nil
}

// take returns the next rows of the merged list, and whether there are more.
func (m *merge) take(ctx context.Context, limit int) (rows []allocator.SKUSummary, more bool, err error) {
	for len(rows) < limit {
		s := m.least()
		if s == nil {
			return rows, false, nil
		}
		rows = append(rows, s.rows[0])
		s.rows = s.rows[1:]
		if len(s.rows) == 0 && !s.end {
			if err := m.fill(ctx, s); err != nil {
				return nil, false, err
			}
		}
	}
	return rows, m.least() != nil, nil
}

// least returns the source with the first name; nil if all are empty.
func (m *merge) least() *source {
	var best *source
	for i := range m.sources {
		s := &m.sources[i]
		if len(s.rows) > 0 && (best == nil || s.rows[0].SKU < best.rows[0].SKU) {
			best = s
		}
	}
	return best
}
