package console

import (
	"context"
	"sync"
	"sync/atomic"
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

// The search scans the catalog. The names that it finds are reused for drawReuseFactor times as long as it took, within
// these bounds.
const (
	drawReuseFactor = 100
	minDrawReuse    = 3 * time.Second
	maxDrawReuse    = 30 * time.Second
)

// drawStockReuse is how long viewers share the stock and the policies of the SKUs that the search has found.
const drawStockReuse = time.Second

// DrawList lists the SKUs whose draw is scheduled, running or recent, in the order of their sizes.
type DrawList struct {
	Data      []api.SKUSummary `json:"data"`
	Truncated bool             `json:"truncated"`
}

// drawCache holds the results of the last search for draws, and of the last read of their SKUs.
type drawCache struct {
	featured atomic.Pointer[featuredDraw] // The live stream must not wait for mu.

	mu            sync.Mutex // It stays locked during a read, so that concurrent viewers wait for the result.
	names         []allocator.SKU
	isTruncated   bool
	namesExpireAt time.Time
	list          DrawList
	err           error
	expiresAt     time.Time
}

// Draws returns a recent list of the draws. All viewers share the list, and must not modify it.
func (agg *Aggregator) Draws(ctx context.Context, r *router.Router) (DrawList, error) {
	cache := &agg.draws
	cache.mu.Lock()
	defer cache.mu.Unlock()
	if time.Now().Before(cache.expiresAt) {
		return cache.list, cache.err
	}
	// The other viewers still need the result if this viewer disconnects.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), drawSearchTimeout)
	defer cancel()
	cache.list, cache.err = cache.read(ctx, r)
	if cache.err != nil {
		cache.expiresAt = time.Now().Add(minDrawReuse)
		return cache.list, cache.err
	}
	cache.expiresAt = time.Now().Add(drawStockReuse)
	cache.featured.Store(chooseFeaturedDraw(cache.list.Data, api.TimeOf(r.LogTime())))
	return cache.list, nil
}

// read returns the current state of the SKUs with a draw. It repeats the search if the names have expired.
func (cache *drawCache) read(ctx context.Context, r *router.Router) (DrawList, error) {
	if began := time.Now(); !began.Before(cache.namesExpireAt) {
		names, isTruncated, err := searchDraws(ctx, r)
		if err != nil {
			return DrawList{}, err
		}
		sortBySize(names, func(sku allocator.SKU) string { return string(sku) })
		cache.names = names
		cache.isTruncated = isTruncated
		cache.namesExpireAt = time.Now().Add(min(max(drawReuseFactor*time.Since(began), minDrawReuse), maxDrawReuse))
	}
	skus, err := r.SKUDocuments(ctx, cache.names)
	if err != nil {
		return DrawList{}, err
	}
	list := DrawList{Truncated: cache.isTruncated}
	for i := range skus {
		if sku := &skus[i]; sku.DrawSeconds > 0 {
			list.Data = append(list.Data, api.SKUSummary{
				SKU: sku.SKU, Paused: sku.Paused, Policy: sku.Policy, Tracked: sku.Tracked, OnHand: sku.OnHand, Available: new(sku.Available),
			})
		}
	}
	return list, nil
}

func searchDraws(ctx context.Context, r *router.Router) (names []allocator.SKU, isTruncated bool, err error) {
	if hasDraws := r.RequireFormat(format.Draws) == nil; !hasDraws {
		return nil, false, nil
	}
	listEndingAfter := func(at time.Time) ([]allocator.SKUSummary, string, error) {
		filter := shardrpc.SKUFilter{RequiredFlags: shardrpc.FlagUnfinishedDraw, Now: allocator.Millis(at.UnixMilli())}
		return r.ListSKUs(ctx, router.SKUSelection{SKUFilter: filter}, "", maxListedDrawSKUs)
	}
	rows, next, err := listEndingAfter(r.LogTime().Add(-recentDrawAge))
	if next != "" { // Finished draws must not take the places of the others.
		rows, next, err = listEndingAfter(r.LogTime())
	}
	return router.SKUNames(rows), next != "", err
}

// featuredDraw is the draw of a limit group that the Sale page shows while nothing else sells.
type featuredDraw struct {
	sku       string // A SKU of the group. It is empty if no group has a draw.
	isRunning bool
	chosenAt  time.Time
}

// featuredDraw returns the draw that was chosen from the last list. The Sale page keeps that list current.
func (cache *drawCache) featuredDraw() featuredDraw {
	if draw := cache.featured.Load(); draw != nil && time.Since(draw.chosenAt) < maxDrawReuse {
		return *draw
	}
	return featuredDraw{}
}

// chooseFeaturedDraw prefers a running draw, and otherwise the draw that is closest in time, whether it is past or future.
func chooseFeaturedDraw(skus []api.SKUSummary, now api.Time) *featuredDraw {
	draw := &featuredDraw{chosenAt: time.Now()}
	var shortest time.Duration
	for i := range skus {
		untilStart := skus[i].SaleStartsAt.Time().Sub(now.Time())
		sinceEnd := now.Time().Sub(drawEnd(&api.SKU{Policy: skus[i].Policy}))
		distance := max(0, untilStart, sinceEnd)
		if skus[i].LimitGroup != "" && (draw.sku == "" || distance < shortest) {
			draw.sku = skus[i].SKU
			draw.isRunning = distance == 0
			shortest = distance
		}
	}
	return draw
}
