package history

import (
	"errors"
	"slices"
	"sync"
	"time"
)

// maxBufferDelay is how long rows may stay in the write buffer. The file is ordered by SKU, so a write for many
// SKUs rewrites nearly all pages of the hour, however little it adds. Buffering makes such writes rare.
const maxBufferDelay = time.Minute

// maxSeriesPerTransaction limits the memory of a transaction, which holds several copies of each page that it
// changes.
const maxSeriesPerTransaction = 5000

// writeBuffer holds received rows that are not in the file yet. If the node crashes, these rows are lost, and
// readers use the copies on other nodes.
type writeBuffer struct {
	// mu stays locked during a flush, so that a reader that flushes first finds all rows in the file.
	mu       sync.Mutex
	series   [][]Series
	rowCount int
	timer    *time.Timer // It runs while the buffer is not empty.
}

// receiveBatch stores a batch from a Recorder. It buffers the rows if the batch has many series, and writes
// everything else immediately. During a handover, it rejects the rows, so that the sender passes them to a spare node.
func (s *Store) receiveBatch(batch *Batch) error {
	if len(batch.Series) > 0 && s.hasStartedHandover() {
		return errors.Join(errNodeIsLeaving, s.WriteBatch(batch.withoutSeries(), nil))
	}
	s.receiveMu.RLock()
	defer s.receiveMu.RUnlock()
	if s.isClosed {
		return errors.New("history database is closed")
	}
	if len(batch.Series) > 0 {
		s.receivedRowsAt.Store(new(time.Now()))
	}
	if len(batch.Series) <= largeCatalogSeriesThreshold {
		return s.WriteBatch(batch, nil)
	}
	err := s.WriteBatch(batch.withoutSeries(), nil)
	if full := s.bufferSeries(batch.Series); full {
		err = errors.Join(err, s.flushBuffer())
	}
	return err
}

// bufferSeries adds series to the write buffer, and reports whether the buffer is full. The first series start the
// timer, which flushBuffer stops.
func (s *Store) bufferSeries(more []Series) (full bool) {
	buffer := &s.buffer
	buffer.mu.Lock()
	defer buffer.mu.Unlock()
	if buffer.series == nil {
		buffer.timer = time.AfterFunc(maxBufferDelay, s.flushBufferOrLog)
	}
	buffer.series = append(buffer.series, more)
	for i := range more {
		buffer.rowCount += len(more[i].Rows)
	}
	return buffer.rowCount >= maxBufferedRows
}

// flushBufferOrLog calls flushBuffer, and logs its error.
func (s *Store) flushBufferOrLog() {
	if err := s.flushBuffer(); err != nil {
		s.log.Warn("failed to save the last minute of sales history", "error", err)
	}
}

// flushBuffer writes the buffered rows to the file. If a write fails, the remaining rows are dropped.
func (s *Store) flushBuffer() error {
	buffer := &s.buffer
	buffer.mu.Lock()
	defer buffer.mu.Unlock()
	if buffer.series == nil {
		return nil
	}
	all := coalesceSeries(slices.Concat(buffer.series...))
	buffer.timer.Stop()
	buffer.series = nil
	buffer.rowCount = 0
	for chunk := range slices.Chunk(all, maxSeriesPerTransaction) {
		if err := s.WriteBatch(&Batch{Series: chunk}, nil); err != nil {
			return err
		}
	}
	return nil
}

// coalesceSeries sorts series by key in place, and joins those with the same key. The file has the same order, and
// bbolt inserts sorted keys much faster. The order of the joined rows is undefined.
func coalesceSeries(series []Series) []Series {
	slices.SortFunc(series, func(a, b Series) int { return a.compare(b.Key) })
	return joinSortedSeries(series)
}

// joinSortedSeries joins adjacent series with the same key. It overwrites the input.
func joinSortedSeries(series []Series) []Series {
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
