package raftfsm

import (
	"sync"
	"weak"

	"stockade/allocator/ledger"
)

// sortedSKUCache caches the sorted SKU names of a state. It is filled by the first ListSKUs call, and rebuilt after
// the state is replaced.
type listing struct {
	// Take mu before FSM.mu, so that views update names in the order of their creation.
	mu    sync.Mutex
	of    weak.Pointer[ledger.State]
	names ledger.Names
}

// ListSKUs calls read with a view of the state and its sorted SKU names.
//
// If brief is set and the cached names are current, read runs on the live state under the read lock. That avoids
// freezing the state, whose cost grows with the number of SKUs. Otherwise read gets a frozen view, so that neither
// sorting nor a long read delays the application of entries.
func (f *FSM) List(brief bool, read func(*ledger.View, ledger.Names)) {
	if !brief || !f.listBriefly(read) {
		read(f.sorted())
	}
}

// tryListLive calls read on the live state and returns true, if the cached names are current.
func (f *FSM) listBriefly(read func(*ledger.View, ledger.Names)) bool {
	f.listing.mu.Lock()
	of, names := f.listing.of, f.listing.names
	f.listing.mu.Unlock()
	f.mu.RLock()
	defer f.mu.RUnlock()
	view, known := f.state.Peek(names)
	known = known && of.Value() == f.state
	if known {
		read(view, names)
	}
	return known
}

// freezeWithNames returns a frozen view of the state, and brings the cached names up to date with that view.
func (f *FSM) sorted() (*ledger.View, ledger.Names) {
	l := &f.listing
	l.mu.Lock()
	defer l.mu.Unlock()
	f.mu.Lock()
	view, of := f.state.Freeze(), weak.Make(f.state)
	f.mu.Unlock()
	if of != l.of {
		l.of, l.names = of, ledger.Names{}
	}
	l.names = l.names.Of(view)
	return view, l.names
}
