package history

import (
	"errors"
	"slices"
	"sync"
	"time"
)

// maxBufferDelay is how long the rows of a catalogue that were told wait for more. The file has its rows by SKU, so each write of
// many SKUs writes nearly all pages of the hour anew, however little it adds to each.
const maxBufferDelay = time.Minute

// maxSeriesPerTransaction is how many of them are written in a transaction, which holds all its pages in memory several times.
const maxSeriesPerTransaction = 5000

// writeBuffer are rows that were told, and are not in the file yet. A node that is killed loses them, and the others fill that gap.
type writeBuffer struct {
	mu     sync.Mutex // is held while they are written, so that a reader finds them in the file
	series [][]Series
	rows   int
	timer  *time.Timer // runs while there are some
}

// receiveBatch keeps what a process tells. Only rows of many SKUs wait.
func (s *Store) receiveBatch(m *Memo) error {
	if len(m.Rows) <= largeCatalogSeries {
		return s.Keep(m, nil)
	}
	err := s.Keep(&Memo{Notes: m.Notes, Uses: m.Uses}, nil)
	if full := s.bufferSeries(m.Rows); full {
		err = errors.Join(err, s.flushBuffer())
	}
	return err
}

// bufferSeries adds to what waits. flushBuffer stops the timer.
func (s *Store) bufferSeries(more []Series) (full bool) {
	buffer := &s.buffer
	buffer.mu.Lock()
	defer buffer.mu.Unlock()
	if buffer.series == nil {
		buffer.timer = time.AfterFunc(maxBufferDelay, s.flushBufferOrLog)
	}
	buffer.series = append(buffer.series, more)
	for i := range more {
		buffer.rows += len(more[i].Rows)
	}
	return buffer.rows >= maxBufferedRows
}

// flushBufferOrLog is flushBuffer where nobody takes its error.
func (s *Store) flushBufferOrLog() {
	if err := s.flushBuffer(); err != nil {
		s.log.Warn("failed to save the last minute of sales history", "error", err)
	}
}

// flushBuffer writes what waits.
func (s *Store) flushBuffer() error {
	buffer := &s.buffer
	buffer.mu.Lock()
	defer buffer.mu.Unlock()
	if buffer.series == nil {
		return nil
	}
	all := coalesceSeries(slices.Concat(buffer.series...))
	buffer.timer.Stop()
	buffer.series, buffer.rows = nil, 0
	for chunk := range slices.Chunk(all, maxSeriesPerTransaction) {
		if err := s.Keep(&Memo{Rows: chunk}, nil); err != nil {
			return err
		}
	}
	return nil
}

// coalesceSeries sorts series in place, and makes one of those with the same key. That is the order of the file, which takes them much
// faster so.
func coalesceSeries(series []Series) []Series {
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
