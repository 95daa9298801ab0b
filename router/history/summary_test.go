package history

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"stockade/internal/sleep"
	"stockade/internal/testutil/simtime"
	"stockade/shard/shardrpc"
)

// slowNode takes a second for each request.
type slowNode struct {
	*testNode
	finished atomic.Int64
}

func (n *slowNode) CallSalesHistory(ctx context.Context, request []byte) ([]byte, error) {
	if !sleep.For(ctx, time.Second) {
		return nil, ctx.Err()
	}
	n.finished.Add(1)
	return n.testNode.CallSalesHistory(ctx, request)
}

// TestSummaryIsShared lets ten callers wait for one that gives up.
func TestSummaryIsShared(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		node := &slowNode{testNode: newTestCluster(t, 1).nodes["n1"]}
		writeRows(t, node.store, "hat", Row{At: time.Now().Unix(), Sold: 3})
		r := NewRecorder(Config{Nodes: func() map[shardrpc.NodeID]shardrpc.Node { return map[shardrpc.NodeID]shardrpc.Node{"n1": node} }})
		expectSold := func(want int64) {
			if summary, err := r.QuerySummary(t.Context()); err != nil || summary.Total.Sold != want {
				t.Errorf("the summary is %+v (error %v), want %d sold units", summary, err, want)
			}
		}
		var callers sync.WaitGroup
		for range 10 {
			callers.Go(func() {
				time.Sleep(time.Millisecond)
				expectSold(3)
			})
		}
		impatient, cancel := context.WithTimeout(t.Context(), time.Second/2)
		defer cancel()
		if _, err := r.QuerySummary(impatient); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("the first caller got the error %v, want a timeout", err)
		}
		callers.Wait()
		if got := node.finished.Load(); got != 1 {
			t.Errorf("the node ran %d queries, want 1", got)
		}
		writeRows(t, node.store, "cap", Row{At: time.Now().Unix(), Sold: 1})
		time.Sleep(maxSummaryReuse)
		expectSold(4)
	})
}
