package console

import (
	"context"
	"sync"
	"time"

	"stockade/allocator"
	"stockade/raftfsm/format"
	"stockade/router"
	"stockade/router/api"
	"stockade/shard/shardrpc"
)

const (
	maxListedDrawSKUs = 1000
	drawSearchTimeout = 10 * time.Second
	// recentDrawAge is how long a finished draw stays in the list. It is the period of the sales summary, which must say
	// that its missed demand omits the draw.
	recentDrawAge = 24 * time.Hour
)

// The search scans the catalog. Its result is reused for drawReuseFactor times as long as it took, within these bounds.
const (
	drawReuseFactor = 100
	minDrawReuse    = 3 * time.Second
	maxDrawReuse    = 30 * time.Second
)

// DrawList lists the SKUs whose draw is scheduled, running or recent, sorted by name.
type DrawList struct {
	Data      []api.SKUSummary `json:"data"`
	Truncated bool             `json:"truncated"`
}

// drawCache holds the result of the last search for draws.
type drawCache struct {
	mu        sync.Mutex // It stays locked during a search, so that concurrent viewers wait for the result.
	list      DrawList
	err       error
	expiresAt time.Time
}

// Draws returns a recent list of the draws. All viewers share the list, and must not modify it.
func (agg *Aggregator) Draws(ctx context.Context, r *router.Router) (DrawList, error) {
	cache := &agg.draws
	cache.mu.Lock()
	defer cache.mu.Unlock()
	began := time.Now()
	if began.Before(cache.expiresAt) {
		return cache.list, cache.err
	}
	// The other viewers still need the result if this viewer disconnects.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), drawSearchTimeout)
	defer cancel()
	cache.list, cache.err = searchDraws(ctx, r)
	reuse := min(max(drawReuseFactor*time.Since(began), minDrawReuse), maxDrawReuse)
	if cache.err != nil { // The time was spent waiting for a leader, not scanning.
		reuse = minDrawReuse
	}
	cache.expiresAt = time.Now().Add(reuse)
	return cache.list, cache.err
}

func searchDraws(ctx context.Context, r *router.Router) (DrawList, error) {
	if hasDraws := r.RequireFormat(format.Draws) == nil; !hasDraws {
		return DrawList{}, nil
	}
	listEndingAfter := func(at time.Time) ([]allocator.SKUSummary, string, error) {
		filter := shardrpc.SKUFilter{RequiredFlags: shardrpc.FlagUnfinishedDraw, Now: allocator.Millis(at.UnixMilli())}
		return r.ListSKUs(ctx, router.SKUSelection{SKUFilter: filter}, "", maxListedDrawSKUs)
	}
	rows, next, err := listEndingAfter(r.LogTime().Add(-recentDrawAge))
	if next != "" { // Finished draws must not take the places of the others.
		rows, next, err = listEndingAfter(r.LogTime())
	}
	if err != nil || len(rows) == 0 {
		return DrawList{}, err
	}
	available, err := r.AvailableUnits(ctx, router.SKUNames(rows))
	if err != nil {
		return DrawList{}, err
	}
	list := DrawList{Data: make([]api.SKUSummary, len(rows)), Truncated: next != ""}
	for i := range rows {
		list.Data[i] = router.SummaryDocument(&rows[i])
		list.Data[i].Available = new(available[rows[i].SKU])
	}
	return list, nil
}
