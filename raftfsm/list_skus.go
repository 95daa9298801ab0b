package raftfsm

import (
	"context"
	"sync"
	"weak"

	"stockade/allocator/ledger"
	"stockade/internal/skuname"
)

// sortedSKUCache caches the sorted SKU names of a state. It is filled by the first ListSKUs call, and rebuilt after
// the state is replaced.
type sortedSKUCache struct {
	// Take mu before FSM.mu, so that views update names in the order of their creation.
	mu    sync.Mutex
	state weak.Pointer[ledger.State]
	names ledger.SKUIndex
}

// ListSKUs calls read with a view of the state and its sorted SKU names.
//
// If isShortRead is set and the cached names are current, read runs on the live state under the read lock. That avoids
// freezing the state, whose cost grows with the number of SKUs. Otherwise read gets a frozen view, so that neither
// sorting nor a long read delays the application of entries.
func (f *FSM) ListSKUs(ctx context.Context, isShortRead bool, read func(*ledger.View, ledger.SKUIndex)) error {
	if isShortRead && f.tryListWithoutFreezing(read) {
		return nil
	}
	var view *ledger.View
	var names ledger.SKUIndex
	for view == nil {
		// The wait for a state must not hold the cache's lock, for which other callers cannot stop waiting.
		if err := f.ReadContext(ctx, func(*ledger.State) {}); err != nil {
			return err
		}
		view, names = f.freezeWithSortedSKUs()
	}
	read(view, names)
	return nil
}

// tryListWithoutFreezing calls read on the live state and returns true, if the cached names are current.
func (f *FSM) tryListWithoutFreezing(read func(*ledger.View, ledger.SKUIndex)) bool {
	f.sortedSKUs.mu.Lock()
	state, names := f.sortedSKUs.state, f.sortedSKUs.names
	f.sortedSKUs.mu.Unlock()
	f.mu.RLock()
	defer f.mu.RUnlock()
	if f.state == nil {
		return false
	}
	view, known := f.state.UnfrozenView(names)
	known = known && state.Value() == f.state
	if known {
		read(view, names)
	}
	return known
}

// freezeWithSortedSKUs returns a frozen view of the state, and brings the cached names up to date with that view. The
// view is nil while a snapshot is being loaded.
func (f *FSM) freezeWithSortedSKUs() (*ledger.View, ledger.SKUIndex) {
	l := &f.sortedSKUs
	l.mu.Lock()
	defer l.mu.Unlock()
	f.mu.Lock()
	if f.state == nil {
		f.mu.Unlock()
		return nil, ledger.SKUIndex{}
	}
	view, state := f.state.Freeze(), weak.Make(f.state)
	f.mu.Unlock()
	if state != l.state {
		l.state, l.names = state, ledger.SKUIndex{}
	}
	l.names = l.names.ExtendedTo(view, skuname.Hash)
	return view, l.names
}
