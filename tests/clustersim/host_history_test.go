package clustersim

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"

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
		Format:           c.Format,
		ActiveShards:     c.ActiveShards(),
		AnchorShards:     c.AnchorShards(),
		ActiveShardHosts: c.Hosts[:c.ActiveShards()],
		LeavingNodes:     c.LeavingNodes(),
		Incarnations:     incarnations,
	}
}

// auditFailures records why the audit log may lack an entry. It is safe for concurrent use.
type auditFailures struct {
	reported  sync.Map     // The keys are the request IDs in the recorders' warnings.
	lostDisks atomic.Int64 // the number of nodes that have lost their store with their disk
}

// auditFailureLog adds the warnings of one process to auditFailures. The recorder's counter of failures has no request IDs.
type auditFailureLog struct{ *hostHistory }

// Enabled implements slog.Handler.
func (l auditFailureLog) Enabled(_ context.Context, level slog.Level) bool {
	return level >= slog.LevelWarn && !l.isKilled.Load()
}

// Handle implements slog.Handler.
func (l auditFailureLog) Handle(_ context.Context, record slog.Record) error {
	record.Attrs(func(attr slog.Attr) bool {
		if attr.Key == "request_id" {
			l.cluster.auditFailures.reported.Store(attr.Value.String(), true)
		}
		return true
	})
	return nil
}

// WithAttrs implements slog.Handler.
func (l auditFailureLog) WithAttrs([]slog.Attr) slog.Handler { return l }

// WithGroup implements slog.Handler.
func (l auditFailureLog) WithGroup(string) slog.Handler { return l }
