package history

import (
	"errors"
	"slices"
	"sync"
	"time"
)

// heardFor is how long the rows of a catalogue that were told wait for more. The file has its rows by SKU, so each write of
// many SKUs writes nearly all pages of the hour anew, however little it adds to each.
const heardFor = time.Minute

// seriesAtOnce is how many of them are written in a transaction, which holds all its pages in memory several times.
const seriesAtOnce = 5000

// heard are rows that were told, and are not in the file yet. A node that is killed loses them, and the others fill that gap.
type heard struct {
	mu     sync.Mutex // is held while they are written, so that a reader finds them in the file
	series [][]Series
	rows   int
	timer  *time.Timer // runs while there are some
}

// hear keeps what a process tells. Only rows of many SKUs wait.
func (s *Store) hear(m *Memo) error {
	if len(m.Rows) <= manySeries {
		return s.Keep(m, nil)
	}
	err := s.Keep(&Memo{Notes: m.Notes, Uses: m.Uses}, nil)
	if full := s.gather(m.Rows); full {
		err = errors.Join(err, s.keepHeard())
	}
	return err
}

// gather adds to what waits. keepHeard stops the timer.
func (s *Store) gather(more []Series) (full bool) {
	h := &s.heard
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.series == nil {
		h.timer = time.AfterFunc(heardFor, s.catchUp)
	}
	h.series = append(h.series, more)
	for i := range more {
		h.rows += len(more[i].Rows)
	}
	return h.rows >= maxRows
}

// catchUp is keepHeard where nobody takes its error.
func (s *Store) catchUp() {
	if err := s.keepHeard(); err != nil {
		s.log.Warn("failed to save the last minute of sales history", "error", err)
	}
}

// keepHeard writes what waits.
func (s *Store) keepHeard() error {
	h := &s.heard
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.series == nil {
		return nil
	}
	all := joined(slices.Concat(h.series...))
	h.timer.Stop()
	h.series, h.rows = nil, 0
	for some := range slices.Chunk(all, seriesAtOnce) {
		if err := s.Keep(&Memo{Rows: some}, nil); err != nil {
			return err
		}
	}
	return nil
}

// joined sorts series in place, and makes one of those with the same key. That is the order of the file, which takes them much
// faster so.
func joined(series []Series) []Series {
	slices.SortFunc(series, func(a, b Series) int { return a.compare(b.Key) })
	all := series[:0]
	for _, s := range series {
		if n := len(all); n > 0 && all[n-1].Key == s.Key {
			all[n-1].Rows = append(all[n-1].Rows, s.Rows...)
		} else {
			all = append(all, s)
		}
	}
	return all
}
