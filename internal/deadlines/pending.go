// Package deadlines stores calls in progress with their deadlines.
package deadlines

import "time"

// SweepInterval is the least time between two searches for overdue entries,
// since each visits every entry. A deadline may be reported that much late.
const SweepInterval = 5 * time.Millisecond

// Set stores entries until they are taken or their deadline passes, whichever
// comes first. One timer serves all entries: it is set to the earliest deadline
// seen, so it rarely changes when most entries end in time. Set is not safe for
// concurrent use: its owner's mutex guards it.
type Set[V any] struct {
	entries map[uint64]waiting[V]
	timer   *time.Timer // calls the owner's overdue function
	wake    time.Time   // when the timer fires; zero if it is not armed
}

type waiting[V any] struct {
	deadline time.Time
	value    V
}

// New returns an empty set. overdue is called on a goroutine of its own when
// entries may be due, and must call Due.
func New[V any](overdue func()) *Set[V] {
	p := &Set[V]{entries: make(map[uint64]waiting[V])}
	p.timer = time.AfterFunc(time.Hour, overdue)
	p.timer.Stop()
	return p
}

// Add adds an entry; ids must be unique.
func (p *Set[V]) Add(id uint64, deadline time.Time, v V) {
	p.entries[id] = waiting[V]{deadline, v}
	if p.wake.IsZero() || deadline.Before(p.wake) {
		p.set(deadline)
	}
}

// Len is the number of entries.
func (p *Set[V]) Len() int { return len(p.entries) }

// Take removes an entry; false if it has ended already.
func (p *Set[V]) Take(id uint64) (V, bool) {
	w, ok := p.entries[id]
	if ok {
		delete(p.entries, id)
	}
	return w.value, ok
}

// Due removes and returns overdue entries, and sets the timer for the rest.
func (p *Set[V]) Due(now time.Time) []V {
	var over []V
	var next time.Time
	for id, w := range p.entries {
		switch {
		case !w.deadline.After(now):
			over = append(over, w.value)
			delete(p.entries, id)
		case next.IsZero() || w.deadline.Before(next):
			next = w.deadline
		}
	}
	p.wake = time.Time{}
	if !next.IsZero() {
		if soon := now.Add(SweepInterval); next.Before(soon) {
			next = soon
		}
		p.set(next)
	}
	return over
}

// Clear removes all entries and stops the timer.
func (p *Set[V]) Clear() []V {
	all := make([]V, 0, len(p.entries))
	for _, w := range p.entries {
		all = append(all, w.value)
	}
	clear(p.entries)
	p.timer.Stop()
	p.wake = time.Time{}
	return all
}

func (p *Set[V]) set(at time.Time) {
	p.wake = at
	p.timer.Reset(time.Until(at))
}
