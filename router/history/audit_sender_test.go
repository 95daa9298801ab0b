package history

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"stockade/internal/sleep"
	"stockade/internal/testutil/simtime"
	"stockade/shard/shardrpc"
)

const (
	quickWrite = 10 * time.Millisecond
	// frozen is the delay of a node that never responds.
	frozen = time.Hour
	// failsAtOnce is the delay of a node whose requests fail at once.
	failsAtOnce = -1
)

// delayedNode takes a fixed time for each write.
type delayedNode struct {
	shardrpc.Node
	delay time.Duration

	mu                sync.Mutex
	requests, records int
}

func (n *delayedNode) CallSalesHistory(ctx context.Context, encoded []byte) ([]byte, error) {
	if n.delay == failsAtOnce || !sleep.For(ctx, n.delay) {
		return nil, errors.New("no response")
	}
	var q request
	if err := decodeMessage(encoded, &q); err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.requests++
	n.records += len(q.Write.AuditRecords)
	return nil, nil
}

func recorderWithDelays(delays ...time.Duration) (r *Recorder, nodes []*delayedNode, log *strings.Builder) {
	byID := make(map[shardrpc.NodeID]shardrpc.Node)
	for i, delay := range delays {
		nodes = append(nodes, &delayedNode{delay: delay})
		byID[shardrpc.NodeID(fmt.Sprint("n", i))] = nodes[i]
	}
	log = new(strings.Builder)
	r = NewRecorder(Config{
		Nodes: func() map[shardrpc.NodeID]shardrpc.Node { return byID },
		Log:   slog.New(slog.NewTextHandler(log, nil)),
	})
	return r, nodes, log
}

func describeFailures(r *Recorder) string {
	f := &r.audit.failures
	return fmt.Sprintf("late %v, one copy %v, lost %v", testutil.ToFloat64(f.late), testutil.ToFloat64(f.oneCopy), testutil.ToFloat64(f.lost))
}

func TestAuditWriteWaitsForTwoNodes(t *testing.T) {
	const noFailures = "late 0, one copy 0, lost 0"
	for name, row := range map[string]struct {
		delays       []time.Duration
		deadline     time.Duration
		wantWait     time.Duration
		wantCopies   int
		wantFailures string
	}{
		"one node":       {[]time.Duration{quickWrite}, time.Minute, quickWrite, 1, noFailures},
		"a slow node":    {[]time.Duration{quickWrite, 2 * quickWrite, 5 * time.Second}, time.Minute, 2 * quickWrite, 3, noFailures},
		"a frozen node":  {[]time.Duration{quickWrite, quickWrite, frozen}, time.Minute, quickWrite, 2, noFailures},
		"two slow nodes": {[]time.Duration{quickWrite, 5 * time.Second, frozen}, time.Minute, time.Second, 2, "late 1, one copy 0, lost 0"},
		"a near deadline": {
			[]time.Duration{5 * quickWrite, 5 * quickWrite}, quickWrite, quickWrite, 2, "late 1, one copy 0, lost 0",
		},
		"two nodes are down":   {[]time.Duration{quickWrite, failsAtOnce, failsAtOnce}, time.Minute, quickWrite, 1, "late 0, one copy 1, lost 0"},
		"all nodes are down":   {[]time.Duration{failsAtOnce, failsAtOnce, failsAtOnce}, time.Minute, 0, 0, "late 0, one copy 0, lost 1"},
		"all nodes are frozen": {[]time.Duration{frozen, frozen}, time.Minute, time.Second, 0, "late 1, one copy 0, lost 1"},
	} {
		t.Run(name, func(t *testing.T) {
			simtime.Test(t, func(t *testing.T) {
				r, nodes, log := recorderWithDelays(row.delays...)
				ctx, cancel := context.WithTimeout(t.Context(), row.deadline)
				defer cancel()
				began := time.Now()
				r.AddAuditRecord(AuditRecord{ID: "r-1"}).Wait(ctx)
				if waited := time.Since(began); waited != row.wantWait {
					t.Errorf("Wait took %v of virtual time, want %v", waited, row.wantWait)
				}
				r.audit.awaitIdle(t.Context())
				copies := 0
				for _, node := range nodes {
					copies += node.records
				}
				if got := describeFailures(r); copies != row.wantCopies || got != row.wantFailures {
					t.Errorf("the record has %d copies and the failures %q, want %d and %q", copies, got, row.wantCopies, row.wantFailures)
				}
				if isLogged := strings.Contains(log.String(), "request_id=r-1"); isLogged != (row.wantFailures != noFailures) {
					t.Errorf("the log is %q, want the request ID exactly after a failure", log)
				}
			})
		})
	}
}

func TestConcurrentAuditRecordsShareAWrite(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		r, nodes, _ := recorderWithDelays(quickWrite, quickWrite, 3*time.Second)
		for i := range 64 {
			r.AddAuditRecord(AuditRecord{ID: fmt.Sprint(i)})
			synctest.Wait()
		}
		r.audit.awaitIdle(t.Context())
		for i, node := range nodes {
			if node.requests != 2 || node.records != 64 {
				t.Errorf("node %d got %d records in %d requests, want the first record and then the other 63", i, node.records, node.requests)
			}
		}
	})
}

func TestAuditBacklogIsBounded(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		r, _, _ := recorderWithDelays(frozen)
		r.AddAuditRecord(AuditRecord{ID: "in flight"})
		synctest.Wait()
		half := make(json.RawMessage, maxAuditBacklogBytes/2)
		for range 3 {
			r.AddAuditRecord(AuditRecord{Detail: half})
		}
		if got := describeFailures(r); !strings.HasSuffix(got, "lost 1") {
			t.Errorf("the failures with a full backlog are %q, want the last record lost", got)
		}
		r.audit.awaitIdle(t.Context())
		if got := describeFailures(r); !strings.HasSuffix(got, "lost 4") {
			t.Errorf("the failures after the timeout are %q, want all four records lost", got)
		}
	})
}

func TestCloseAuditLogAwaitsRunningChanges(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		r, nodes, _ := recorderWithDelays(quickWrite, quickWrite, time.Second)
		end, _ := r.BeginChange()
		go func() {
			defer end()
			time.Sleep(time.Second)
			if _, ok := r.BeginChange(); ok {
				t.Error("BeginChange admitted a change after CloseAuditLog had begun")
			}
			r.AddAuditRecord(AuditRecord{ID: "running"})
		}()
		r.CloseAuditLog(t.Context())
		if nodes[2].records != 1 {
			t.Errorf("the slow node has %d records after CloseAuditLog, want that of the running change", nodes[2].records)
		}
	})
}

func TestCloseAuditLogGivesUp(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		r, _, _ := recorderWithDelays(frozen)
		end, _ := r.BeginChange()
		r.AddAuditRecord(AuditRecord{ID: "earlier"})
		began := time.Now()
		r.CloseAuditLog(t.Context())
		if waited := time.Since(began); waited != maxCloseWaitForChanges+maxCloseWaitForCopies {
			t.Errorf("CloseAuditLog took %v of virtual time, want the sum of its two limits", waited)
		}
		end()
		r.audit.awaitIdle(t.Context())
	})
}
