package clustersim

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"stockade/cmd/stockade/server"
	"stockade/router"
	"stockade/router/history"
	"stockade/shard"
	"stockade/shard/shardrpc"
)

// hostHistory is the sales history and the audit log of one process, connected as in cmd/stockade/server. Its file is
// outside the simulated disk, so the file is never slow or full, and survives a power failure. All methods of a nil
// hostHistory do nothing.
type hostHistory struct {
	cluster  *cluster
	store    atomic.Pointer[history.Store] // nil on a standalone router, and while the node starts
	recorder *history.Recorder
	isKilled atomic.Bool
	stop     func() // ends the recorder's goroutine, and waits for it
}

// newHostHistory returns nil unless the cluster records its history.
func (c *cluster) newHostHistory() *hostHistory {
	if !c.recordsHistory {
		return nil
	}
	return &hostHistory{cluster: c}
}

// connectTo lets a node pass requests to the store, and report the state of the store.
func (hh *hostHistory) connectTo(cfg *shard.Config) {
	if hh == nil {
		return
	}
	cfg.HandleSalesHistoryRequest = func(ctx context.Context, request []byte) ([]byte, error) {
		return hh.store.Load().HandleRequest(ctx, request)
	}
	cfg.HistoryHandoverState = func() shardrpc.HandoverState { return hh.store.Load().HandoverState() }
	cfg.IsCopyingHistory = func() bool { return hh.store.Load().IsCopying() }
	cfg.UncopiedPeers = func() []shardrpc.NodeID { return hh.store.Load().UncopiedPeers() }
}

// startOnNode opens the store in a node's data directory, and starts the recorder.
func (hh *hostHistory) startOnNode(node *shard.Node, dataDir string) error {
	if hh == nil {
		return nil
	}
	store, err := history.OpenStore(dataDir, hh.cluster.baseConfig.Logger)
	if err != nil {
		return err
	}
	hh.store.Store(store)
	hh.startRecorder(node, node.Dispatcher(), history.Config{
		ProcessName: string(node.ID()), LocalNode: node.LocalRPC(), Store: store,
		IsCatchingUp: node.IsCatchingUp, MayHaveDraw: node.MayHaveDraw,
	})
	return nil
}

// startOnRouter starts the recorder of a standalone router.
func (hh *hostHistory) startOnRouter(name string, connection *server.ClusterConnection) {
	if hh != nil {
		hh.startRecorder(connection, connection.Dispatcher, history.Config{ProcessName: name})
	}
}

// startRecorder adds the fields that nodes and routers share to cfg, and starts the recorder.
func (hh *hostHistory) startRecorder(members router.Members, dispatcher *shardrpc.Dispatcher, cfg history.Config) {
	cfg.ShardCount = members.Cluster().Shards
	cfg.Nodes = func() map[shardrpc.NodeID]shardrpc.Node { return nodeClients(dispatcher.Directory()) }
	cfg.Cluster = func() history.Cluster { return historyCluster(members) }
	cfg.ReadStock = dispatcher.ReadStock
	cfg.LogTime = dispatcher.Directory().EstimatedLogTime
	cfg.Log = slog.New(slog.NewMultiHandler(hh.cluster.baseConfig.Logger.Handler(), auditFailureLog{hh}))
	hh.recorder = history.NewRecorder(cfg)

	stopping := make(chan struct{})
	go hh.recorder.Run(stopping)
	closeOnce := sync.OnceFunc(func() { close(stopping) })
	hh.stop = func() {
		closeOnce()
		hh.recorder.Wait()
	}
}

// flush sends the remaining records, as a process does before it closes its node.
func (hh *hostHistory) flush() {
	if hh == nil {
		return
	}
	hh.recorder.CloseAuditLog(context.Background())
	hh.stop()
	hh.recorder.SendRemaining()
}

// kill discards the further warnings of the recorder, which runs until close. A killed process would report nothing.
func (hh *hostHistory) kill() {
	if hh != nil {
		hh.isKilled.Store(true)
	}
}

// close stops the recorder and closes the store.
func (hh *hostHistory) close() {
	if hh == nil {
		return
	}
	hh.stop()
	if err := hh.store.Load().Close(); err != nil {
		hh.cluster.t.Errorf("closing the sales history failed: %v", err)
	}
}

func nodeClients(directory *shardrpc.Directory) map[shardrpc.NodeID]shardrpc.Node {
	all := make(map[shardrpc.NodeID]shardrpc.Node)
	for _, id := range directory.Members() {
		if node, ok := directory.Member(id); ok {
			all[id] = node
		}
	}
	return all
}

func historyCluster(members router.Members) history.Cluster {
	c := members.Cluster()
	incarnations := make(map[shardrpc.NodeID]string)
	for _, member := range c.Members {
		incarnations[member.ID] = member.ShortIncarnation()
	}
	return history.Cluster{
		ActiveShards:     c.ActiveShards(),
		AnchorShards:     c.AnchorShards(),
		ActiveShardHosts: c.Hosts[:c.ActiveShards()],
		LeavingNodes:     c.LeavingNodes(),
		Incarnations:     incarnations,
	}
}

// lostAuditRecords returns the request IDs of the audit records that were on the host's lost disks.
func (h *host) lostAuditRecords() (isLost map[string]bool) {
	t := h.cluster.t
	isLost = map[string]bool{}
	everything := &history.AuditQuery{Before: history.AuditCursorAt(time.Now().Add(time.Hour).UnixMilli()), Limit: math.MaxInt}
	for _, dir := range h.lostDirs {
		if _, err := os.Stat(filepath.Join(dir, history.FileName)); errors.Is(err, os.ErrNotExist) {
			continue // No node has started on this disk.
		}
		store, err := history.OpenStore(dir, h.cluster.baseConfig.Logger)
		if err != nil {
			t.Fatal(err)
		}
		records, err := store.ReadAuditLog(context.Background(), everything)
		if err := errors.Join(err, store.Close()); err != nil {
			t.Fatalf("reading the audit log in %s failed: %v", dir, err)
		}
		for _, record := range records {
			isLost[record.ID] = true
		}
	}
	return isLost
}

// auditFailureLog adds the warnings of one process to the cluster's auditFailures. The recorder's counter of failures has no
// request IDs.
type auditFailureLog struct{ *hostHistory }

// Enabled implements slog.Handler.
func (l auditFailureLog) Enabled(_ context.Context, level slog.Level) bool {
	return level >= slog.LevelWarn && !l.isKilled.Load()
}

// Handle implements slog.Handler.
func (l auditFailureLog) Handle(_ context.Context, record slog.Record) error {
	record.Attrs(func(attr slog.Attr) bool {
		if attr.Key == "request_id" {
			l.cluster.auditFailures.Store(attr.Value.String(), true)
		}
		return true
	})
	return nil
}

// WithAttrs implements slog.Handler.
func (l auditFailureLog) WithAttrs([]slog.Attr) slog.Handler { return l }

// WithGroup implements slog.Handler.
func (l auditFailureLog) WithGroup(string) slog.Handler { return l }
