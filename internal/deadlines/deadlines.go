// Package deadlines tracks many pending calls and their deadlines with a single timer.
package deadlines

import "time"

// MinSweepInterval is the minimum time between two scans for overdue entries, because each scan visits every entry. An
// expired deadline may be reported up to that much late.
const MinSweepInterval = 5 * time.Millisecond

// Set stores entries until they are taken or their deadline passes. One timer serves all entries. It is set to the
// earliest deadline seen, so it rarely needs a reset when most entries are taken in time. A Set is not safe for
// concurrent use, so its owner must guard it with a mutex.
type Set[V any] struct {
	entries map[uint64]entry[V]
	timer   *time.Timer // calls the owner's overdue function
	wakeAt  time.Time   // when the timer fires; zero if it is not armed
}

type entry[V any] struct {
	deadline time.Time
	value    V
}

// New returns an empty set. The function overdue is called on its own goroutine when entries may have expired, and
// must call TakeOverdue.
func New[V any](overdue func()) *Set[V] {
	p := &Set[V]{entries: make(map[uint64]entry[V])}
	p.timer = time.AfterFunc(time.Hour, overdue)
	p.timer.Stop()
	return p
}

// Add adds an entry. The ID must be unique within the set.
func (s *Set[V]) Add(id uint64, deadline time.Time, v V) {
	s.entries[id] = entry[V]{deadline, v}
	if s.wakeAt.IsZero() || deadline.Before(s.wakeAt) {
		s.armTimer(deadline)
	}
}

// Len returns the number of entries.
func (s *Set[V]) Len() int { return len(s.entries) }

// Take removes and returns an entry. It returns false if the entry was already removed.
func (s *Set[V]) Take(id uint64) (V, bool) {
	w, ok := s.entries[id]
	if ok {
		delete(s.entries, id)
	}
	return w.value, ok
}

// TakeFunc removes and returns the entries that match.
func (s *Set[V]) TakeFunc(matches func(V) bool) []V {
	var taken []V
	for id, w := range s.entries {
		if matches(w.value) {
			taken = append(taken, w.value)
			delete(s.entries, id)
		}
	}
	return taken
}

// TakeOverdue removes and returns the entries whose deadline has passed, and sets the timer for the remaining ones.
func (s *Set[V]) TakeOverdue(now time.Time) []V {
	var overdue []V
	var next time.Time
	for id, w := range s.entries {
		switch {
		case !w.deadline.After(now):
			overdue = append(overdue, w.value)
			delete(s.entries, id)
		case next.IsZero() || w.deadline.Before(next):
			next = w.deadline
		}
	}
	s.wakeAt = time.Time{}
	if !next.IsZero() {
		if soon := now.Add(MinSweepInterval); next.Before(soon) {
			next = soon
		}
		s.armTimer(next)
	}
	return overdue
}

// TakeAll removes and returns all entries, and stops the timer.
func (s *Set[V]) TakeAll() []V {
	all := make([]V, 0, len(s.entries))
	for _, w := range s.entries {
		all = append(all, w.value)
	}
	clear(s.entries)
	s.timer.Stop()
	s.wakeAt = time.Time{}
	return all
}

func (s *Set[V]) armTimer(at time.Time) {
	s.wakeAt = at
	s.timer.Reset(time.Until(at))
}
