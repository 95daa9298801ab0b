package console

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"stockade/allocator"
	"stockade/router"
	"stockade/router/api"
)

const (
	// maxShownGroupSize is the most SKUs of a limit group that the Sale page shows as one product.
	maxShownGroupSize = 100
	// groupNamesReuse is how long the names of a group's SKUs are reused. Their stock is read every second.
	groupNamesReuse = 3 * time.Second
)

// GroupRouter is a Router that can also read limit groups.
type GroupRouter interface {
	Router
	LimitGroupMembers(ctx context.Context, name string, limit int) ([]allocator.SKUSummary, bool, error)
	ForEachStock(ctx context.Context, skus []allocator.SKU, visit func(*router.Stock)) error
}

// groupState is a limit group in one second. All viewers share it, and must not modify it.
type groupState struct {
	// isListed is false if the group is too large. skus then has at most one SKU.
	isListed  bool
	skus      []api.SKU // Sorted by name.
	soldUnits int64
	flows     []api.Moved
	// levelsBySecond has the results of this read and the earlier ones. Nodes sample only their busiest SKUs, so the
	// samples alone do not add up to the group.
	levelsBySecond map[int64][]api.BusySKU
}

// groupReaders has a reader for each limit group that was shown recently.
type groupReaders struct {
	mu     sync.Mutex
	byName map[string]*groupReader
}

// groupReader reads a limit group at most once per second.
type groupReader struct {
	name   string
	usedAt time.Time // groupReaders.mu guards it.

	mu            sync.Mutex // It stays locked during a read, so that concurrent viewers wait for the result.
	names         []allocator.SKU
	hasAllNames   bool
	namesExpireAt time.Time
	readAt        int64 // The Unix second of state and err.
	state         groupState
	err           error
}

// get returns the reader of a group, and drops the readers whose levels are too old for a chart.
func (all *groupReaders) get(name string) *groupReader {
	all.mu.Lock()
	defer all.mu.Unlock()
	maps.DeleteFunc(all.byName, func(_ string, g *groupReader) bool { return time.Since(g.usedAt) > SampleRetention })
	if all.byName == nil {
		all.byName = make(map[string]*groupReader)
	}
	if all.byName[name] == nil {
		all.byName[name] = &groupReader{name: name}
	}
	all.byName[name].usedAt = time.Now()
	return all.byName[name]
}

// read returns the state of the group in the Unix second at.
func (g *groupReader) read(ctx context.Context, r GroupRouter, at int64) (groupState, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if at > g.readAt {
		// The other viewers still need the result if this viewer disconnects.
		ctx = context.WithoutCancel(ctx)
		g.readAt = at
		g.err = g.refreshNames(ctx, r)
		if g.err == nil {
			g.err = g.refreshStock(ctx, r)
		}
	}
	return g.state, g.err
}

func (g *groupReader) refreshNames(ctx context.Context, r GroupRouter) error {
	if time.Now().Before(g.namesExpireAt) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	members, isComplete, err := r.LimitGroupMembers(ctx, g.name, maxShownGroupSize)
	if err != nil {
		return err
	}
	g.names = router.SKUNames(members)
	slices.Sort(g.names)
	if !isComplete {
		g.names = g.names[:min(1, len(g.names))]
	}
	g.hasAllNames = isComplete
	g.namesExpireAt = time.Now().Add(groupNamesReuse)
	return nil
}

func (g *groupReader) refreshStock(ctx context.Context, r GroupRouter) error {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	state := groupState{isListed: g.hasAllNames, flows: []api.Moved{}}
	var levels []api.BusySKU
	err := r.ForEachStock(ctx, g.names, func(stock *router.Stock) {
		sku := stock.Document()
		if sku.LimitGroup != g.name { // The SKU has left the group since the names were read.
			return
		}
		state.skus = append(state.skus, sku)
		state.soldUnits += stock.SoldUnits()
		levels = append(levels, api.BusySKU{SKU: sku.SKU, Sums: sku.Sums})
		if api.IsTracked(sku.Tracked) {
			state.flows = addFlows(state.flows, stock)
		}
	})
	if err != nil {
		return err
	}
	state.levelsBySecond = map[int64][]api.BusySKU{g.readAt: levels}
	for at, earlier := range g.state.levelsBySecond {
		if at > g.readAt-int64(SampleRetention/time.Second) {
			state.levelsBySecond[at] = earlier
		}
	}
	g.state = state
	return nil
}

// addFlows adds the units that a SKU has transferred to the total for each pair of shards.
func addFlows(flows []api.Moved, stock *router.Stock) []api.Moved {
	for _, p := range stock.Reconcile().TransferBalances {
		i := slices.IndexFunc(flows, func(f api.Moved) bool { return f.From == int(p.From) && f.To == int(p.To) })
		if i < 0 {
			i = len(flows)
			flows = append(flows, api.Moved{From: int(p.From), To: int(p.To)})
		}
		flows[i].Units += int64(p.Received)
	}
	return flows
}
