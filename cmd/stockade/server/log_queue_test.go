package server

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"stockade/internal/testutil/simtime"
)

// logReader is the reader of a log, whose faults a test controls.
type logReader struct {
	resume       chan struct{} // If it is not nil, each write waits until it is closed.
	timePerWrite time.Duration

	mu        sync.Mutex
	text      strings.Builder
	isFailing bool
	room      int // The number of bytes that the reader still accepts while it is failing.
}

func (r *logReader) Write(p []byte) (int, error) {
	if r.resume != nil {
		<-r.resume
	}
	time.Sleep(r.timePerWrite)
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.isFailing {
		return r.text.Write(p)
	}
	n, _ := r.text.Write(p[:r.room])
	r.room = 0
	return n, syscall.ENOSPC
}

func (r *logReader) stopFailing() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.isFailing = false
}

func (r *logReader) lines() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return strings.Split(strings.TrimSuffix(r.text.String(), "\n"), "\n")
}

// recordsPerQueue is the number of records with which overfillLog fills a queue.
const recordsPerQueue = 64

// overfillLog writes one record that blocks the queue's goroutine, and then the given number more than fit.
func overfillLog(q *LogQueue, excess int) {
	record := strings.Repeat("x", maxQueuedLogBytes/recordsPerQueue-1) + "\n"
	fmt.Fprint(q, record)
	synctest.Wait()
	for range recordsPerQueue + excess {
		fmt.Fprint(q, record)
	}
}

func TestStalledLogDropsAndCountsRecords(t *testing.T) {
	values := nodeSettings(t, "--log-format", "json", "--log-level", "error")
	simtime.Test(t, func(t *testing.T) {
		reader := &logReader{resume: make(chan struct{})}
		q := NewLogQueue(reader)
		defer q.Close()
		p := NewProcess(values, "test", q)
		overfillLog(q, 7)
		if got := testutil.ToFloat64(p.newDroppedLogRecordsCounter()); got != 7 {
			t.Errorf("the metric is %v, want 7", got)
		}

		close(reader.resume)
		synctest.Wait()
		lines := reader.lines()
		var report struct {
			Lost int `json:"records_lost"`
		}
		err := json.Unmarshal([]byte(lines[len(lines)-1]), &report)
		if err != nil || report.Lost != 7 || len(lines) != recordsPerQueue+2 {
			t.Errorf("the log has %d lines and reports %d drops (%v), want %d lines and 7 drops", len(lines), report.Lost, err, recordsPerQueue+2)
		}
	})
}

func TestFailedLogWritesAreReportedOnTheirOwnLine(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		reader := &logReader{isFailing: true, room: 3}
		q := NewLogQueue(reader)
		fmt.Fprintln(q, "first")
		fmt.Fprintln(q, "second")
		synctest.Wait()
		reader.stopFailing()
		fmt.Fprintln(q, "third")
		q.Close()
		lines := reader.lines()
		if len(lines) != 3 || lines[0] != "fir" || !strings.HasSuffix(lines[1], "records_lost=2") || lines[2] != "third" {
			t.Errorf("the log has the lines %q, want the incomplete one, a report of 2 drops, and the third", lines)
		}
	})
}

func TestFatalErrorReachesASlowReaderThroughAFullQueue(t *testing.T) {
	values := nodeSettings(t)
	simtime.Test(t, func(t *testing.T) {
		reader := &logReader{timePerWrite: logFlushTimeout / 7}
		q := NewLogQueue(reader)
		overfillLog(q, 1)
		_ = NewProcess(values, "test", q).logFatal(errors.New("the disk is gone"))
		q.Close()
		lines := reader.lines()
		if last := lines[len(lines)-1]; !strings.Contains(last, "the disk is gone") {
			t.Fatalf("the last line is %.80q, want the fatal error", last)
		}
		lost := recordsPerQueue + 2 - (len(lines) - 2)
		if report := lines[len(lines)-2]; !strings.HasSuffix(report, fmt.Sprint("records_lost=", lost)) {
			t.Errorf("the line before the error is %.200q, want a report of %d drops", report, lost)
		}
	})
}

func TestExitDoesNotWaitForAStalledLog(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		reader := &logReader{resume: make(chan struct{})}
		defer close(reader.resume)
		q := NewLogQueue(reader)
		fmt.Fprintln(ExitReasonWriter(q), "the reason")
		began := time.Now()
		q.Close()
		if waited := time.Since(began); waited != 2*logFlushTimeout {
			t.Errorf("Close waited %v of virtual time, want %v", waited, 2*logFlushTimeout)
		}
		fmt.Fprintln(q, "a goroutine that has outlived its service may still log")
	})
}

func TestStalledAnnouncementDoesNotDelayTheStop(t *testing.T) {
	values := nodeSettings(t)
	simtime.Test(t, func(t *testing.T) {
		reader := &logReader{resume: make(chan struct{})}
		defer close(reader.resume)
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		p := NewProcess(values, "test", io.Discard)
		p.Announce = func() error {
			stop()
			_, err := fmt.Fprintln(reader, "ready")
			return err
		}
		doNothing := func(context.Context) error { return nil }
		if err := p.Run(ctx, doNothing, doNothing); err != nil {
			t.Errorf("Run returned %v, want nil", err)
		}
	})
}
