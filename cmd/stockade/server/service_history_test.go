package server

import (
	"context"
	"io"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"stockade/router/history"
	"stockade/shard/shardrpc"
)

// countingHistoryNode counts the requests to its sales history.
type countingHistoryNode struct {
	shardrpc.Node
	requests atomic.Int64
}

func (n *countingHistoryNode) CallSalesHistory(context.Context, []byte) ([]byte, error) {
	n.requests.Add(1)
	return nil, nil
}

// TestStopRecordsRequestsInFlight completes a request after the recorder's last periodic flush.
func TestStopRecordsRequestsInFlight(t *testing.T) {
	s := newServiceWithoutBackend(t, NewProcess(nodeSettings(t), "test", io.Discard))
	node := new(countingHistoryNode)
	s.salesHistoryRecorder = history.NewRecorder(history.Config{
		Nodes: func() map[shardrpc.NodeID]shardrpc.Node { return map[shardrpc.NodeID]shardrpc.Node{"a": node} },
	})
	if err := s.drainDataPort(t.Context()); err != nil {
		t.Fatal(err)
	}
	s.salesHistoryRecorder.Run(s.stopping)
	s.salesHistoryRecorder.CountResponse("hat", "ok", time.Now())
	if err := s.close(t.Context()); err != nil || node.requests.Load() != 1 {
		t.Errorf("close returned %v after %d requests to the node, want nil and 1", err, node.requests.Load())
	}
}

func TestHistoryClosesBeforeDirectoryIsUnlocked(t *testing.T) {
	dir, log := t.TempDir(), slog.New(slog.DiscardHandler)
	store, err := history.OpenStore(dir, log)
	if err != nil {
		t.Fatal(err)
	}
	s := new(Service)
	s.salesHistoryStore.Store(store)
	startNextNode := func(context.Context) error {
		next, err := history.OpenStore(dir, log)
		if err != nil {
			return err
		}
		return next.Close()
	}
	if err := s.closeHistoryAndNode(t.Context(), startNextNode); err != nil {
		t.Errorf("the history was still open when the node closed: %v", err)
	}
}
