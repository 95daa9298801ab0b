package server

import (
	"bytes"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// maxQueuedLogBytes limits the records that wait for the log's reader. That is about 15,000 lines. The batch that the
	// goroutine is writing does not count, and can be as large again.
	maxQueuedLogBytes = 4 << 20
	// logFlushTimeout is how long an exiting process waits for the log's reader to accept all records. The process
	// then waits as long again for only its exit reason.
	logFlushTimeout = 2 * time.Second
)

// LogQueue is the standard error of a process that must keep running if the reader of its log stalls or exits. Each call
// of Write is one record, which a goroutine writes later. The queue drops the records that do not fit or cannot be
// written, and logs their number in their place. All methods are safe for concurrent use.
type LogQueue struct {
	out          io.Writer
	isJSON       atomic.Bool   // The format of the records that report drops.
	skipsBacklog atomic.Bool   // Close has no time left for ordinary records.
	dropped      atomic.Uint64 // The number of records that were dropped since the start.
	done         chan struct{} // It is closed when the goroutine ends.

	mu          sync.Mutex
	queued      []logRecord
	queuedBytes int
	wake        chan struct{}
	isClosed    bool

	// Only the goroutine uses these fields.
	unreported int  // The number of dropped records that the log does not mention yet.
	isMidLine  bool // A failed write has left an incomplete line.
}

// logRecord is either a text, or the place of consecutive records that did not fit.
type logRecord struct {
	text         []byte
	isExitReason bool
	overflow     int
}

// NewLogQueue returns a queue that writes to out. Close ends its goroutine.
func NewLogQueue(out io.Writer) *LogQueue {
	q := &LogQueue{out: out, done: make(chan struct{}), wake: make(chan struct{}, 1)}
	go q.writeUntilClosed()
	return q
}

// Write implements io.Writer. It never blocks or fails.
func (q *LogQueue) Write(text []byte) (int, error) {
	q.add(text, false)
	return len(text), nil
}

// IsTerminal reports whether the queue's output declares itself a terminal, as the result of cli.ProtectIfTerminal does.
func (q *LogQueue) IsTerminal() bool {
	out, ok := q.out.(interface{ IsTerminal() bool })
	return ok && out.IsTerminal()
}

// ExitReasonWriter returns the writer for the few records that say why the process exits. If log is a LogQueue, they
// are queued even if it is full. Any other log is returned unchanged.
func ExitReasonWriter(log io.Writer) io.Writer {
	if q, ok := log.(*LogQueue); ok {
		return exitReasonWriter{q}
	}
	return log
}

type exitReasonWriter struct{ queue *LogQueue }

// Write implements io.Writer.
func (w exitReasonWriter) Write(text []byte) (int, error) {
	w.queue.add(text, true)
	return len(text), nil
}

func (q *LogQueue) add(text []byte, isExitReason bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	switch {
	case q.isClosed:
		return
	case q.queuedBytes < maxQueuedLogBytes || isExitReason:
		q.queued = append(q.queued, logRecord{text: bytes.Clone(text), isExitReason: isExitReason})
		q.queuedBytes += len(text)
	default:
		if q.queued[len(q.queued)-1].overflow == 0 {
			q.queued = append(q.queued, logRecord{})
		}
		q.queued[len(q.queued)-1].overflow++
		q.dropped.Add(1)
	}
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

// Close writes the queued records, as far as the reader accepts them within logFlushTimeout. The process must then
// exit, because the goroutine may still be blocked.
func (q *LogQueue) Close() {
	q.mu.Lock()
	q.isClosed = true
	close(q.wake)
	q.mu.Unlock()
	if !q.waitUntilWritten() {
		q.skipsBacklog.Store(true)
		q.waitUntilWritten()
	}
}

func (q *LogQueue) waitUntilWritten() bool {
	select {
	case <-q.done:
		return true
	case <-time.After(logFlushTimeout):
		return false
	}
}

func (q *LogQueue) writeUntilClosed() {
	defer close(q.done)
	for range q.wake {
		for _, record := range q.takeQueued() {
			q.writeRecord(record)
		}
		q.reportDrops()
	}
}

func (q *LogQueue) takeQueued() []logRecord {
	q.mu.Lock()
	defer q.mu.Unlock()
	records := q.queued
	q.queued, q.queuedBytes = nil, 0
	return records
}

func (q *LogQueue) writeRecord(record logRecord) {
	if record.overflow > 0 {
		q.unreported += record.overflow
		return
	}
	if record.isExitReason || !q.skipsBacklog.Load() {
		q.reportDrops()
		if q.writeLine(record.text) {
			return
		}
	}
	q.unreported++
	q.dropped.Add(1)
}

// reportDrops logs the number of records that were dropped since the last report. It ignores the level of the log,
// because a reader must know that the log is incomplete.
func (q *LogQueue) reportDrops() {
	if q.unreported == 0 {
		return
	}
	var line bytes.Buffer
	log := newLogger(&line, q.isJSON.Load(), slog.LevelWarn)
	log.Warn("dropped log records because standard error did not accept them; check the log collector", "records_lost", q.unreported)
	if q.writeLine(line.Bytes()) {
		q.unreported = 0
	}
}

// writeLine reports whether it has written all of text. It uses one write, so that the lines of processes that share
// a pipe do not mix.
func (q *LogQueue) writeLine(text []byte) bool {
	if q.isMidLine {
		text = append([]byte("\n"), text...)
	}
	n, err := q.out.Write(text)
	if n > 0 {
		q.isMidLine = text[n-1] != '\n'
	}
	return err == nil
}

func newLogger(w io.Writer, isJSON bool, level slog.Leveler) *slog.Logger {
	options := &slog.HandlerOptions{Level: level}
	if isJSON {
		return slog.New(slog.NewJSONHandler(w, options))
	}
	return slog.New(slog.NewTextHandler(w, options))
}
