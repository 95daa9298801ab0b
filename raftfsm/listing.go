package raftfsm

import (
	"sync"
	"weak"

	"stockade/allocator/ledger"
)

// listing is the order of a state's SKUs. It is made when somebody first lists them, and anew when the state was replaced.
type listing struct {
	mu    sync.Mutex // is taken before that of the FSM, so that views come in order
	of    weak.Pointer[ledger.State]
	names ledger.Names
}

// List calls read with a view and its names. A brief read is made of the state itself, if its names are known: a frozen view costs by the
// number of SKUs. No batch waits while names are sorted, or for a read that is not brief.
func (f *FSM) List(brief bool, read func(*ledger.View, ledger.Names)) {
	if !brief || !f.listBriefly(read) {
		read(f.sorted())
	}
}

func (f *FSM) listBriefly(read func(*ledger.View, ledger.Names)) bool {
	f.listing.mu.Lock()
	of, names := f.listing.of, f.listing.names
	f.listing.mu.Unlock()
	f.mu.RLock()
	defer f.mu.RUnlock()
	view, known := f.state.Peek(names)
	if known = known && of.Value() == f.state; known {
		read(view, names)
	}
	return known
}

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
