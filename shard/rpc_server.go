package shard

import (
	"context"
	"errors"
	"net"
	"sync"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/levels"
	"stockade/shard/shardrpc"
)

// rpcServer implements shardrpc.Node for a Node. The router in the same process calls it directly, and other
// processes call it through the peer port. Its methods are safe for concurrent use, even while the node is still
// starting.
type rpcServer struct{ node *Node }

var _ shardrpc.Node = rpcServer{}

// Propose implements shardrpc.Node.
func (srv rpcServer) Propose(p *shardrpc.Proposal) {
	r := srv.node.replicas.get(p.Shard)
	if r == nil {
		p.Done(shardrpc.Response{Outcome: shardrpc.NotApplied, Reason: shardrpc.ReasonNoReplica, Shard: p.Shard})
		return
	}
	r.stock.Propose(p)
}

// Buckets implements shardrpc.Node. Linearizable reads of several shards run in parallel, because each waits for a
// barrier to commit.
func (srv rpcServer) Buckets(ctx context.Context, req shardrpc.BucketsRequest) ([]shardrpc.BucketAnswer, error) {
	all := make([]shardrpc.BucketAnswer, len(req.Shards))
	var wg sync.WaitGroup
	for i, shard := range req.Shards {
		if !req.Strong {
			all[i] = srv.readBucket(ctx, shard, req)
			continue
		}
		wg.Go(func() { all[i] = srv.readBucket(ctx, shard, req) })
	}
	wg.Wait()
	return all, nil
}

// readBucket reads the requested stock levels from one shard.
func (srv rpcServer) readBucket(
	ctx context.Context, shard allocator.ShardID, req shardrpc.BucketsRequest,
) shardrpc.BucketAnswer {
	resp := shardrpc.BucketAnswer{Shard: shard}
	r, reason, leader := srv.node.replicas.servingReplica(ctx, shard, req.Strong)
	resp.Reason, resp.Leader = reason, leader
	if r == nil {
		return resp
	}
	report, waiting := r.stock.Report(req.SKU)
	resp.Report, resp.Waiting = &report, waiting
	if req.Packed {
		r.fsm.Read(func(st *ledger.State) { resp.Packed = shardrpc.PackStock(req.More, st.Level) })
		return resp
	}
	if len(req.More) > 0 {
		resp.Levels = make([]allocator.BucketReport, len(req.More))
		r.fsm.Read(func(st *ledger.State) {
			for i, sku := range req.More {
				resp.Levels[i] = st.Level(sku)
				if req.Described || resp.Levels[i].Policy.Composed {
					resp.Levels[i].Metadata = st.Metadata(sku)
				}
			}
			resp.Levels[0].Vector = st.Vector()
		})
	}
	return resp
}

// Reservation implements shardrpc.Node.
func (srv rpcServer) Reservation(
	ctx context.Context, req shardrpc.ReservationRequest,
) (resp shardrpc.ReservationAnswer, err error) {
	r, reason, leader := srv.node.replicas.servingReplica(ctx, req.ID.Shard, true)
	resp.Reason, resp.Leader = reason, leader
	if r == nil {
		return resp, nil
	}
	r.fsm.Read(func(st *ledger.State) {
		read := st.Reservation
		if req.Late {
			read = st.Sale
		}
		resp.Reservation, resp.Found = read(req.ID)
	})
	return resp, nil
}

// SKUs implements shardrpc.Node. A search reads a frozen view of the state, so that it does not block the state
// machine.
func (srv rpcServer) SKUs(ctx context.Context, req shardrpc.SKUsRequest) (resp shardrpc.SKUsAnswer, err error) {
	r, reason, leader := srv.node.replicas.servingReplica(ctx, req.Shard, false)
	resp.Reason, resp.Leader = reason, leader
	if r == nil {
		return resp, nil
	}
	r.fsm.List(req.Brief(), func(view *ledger.View, names ledger.Names) { resp = req.Of(view, names) })
	return resp, nil
}

// Exist implements shardrpc.Node.
func (srv rpcServer) Exist(ctx context.Context, req shardrpc.ExistRequest) (resp shardrpc.ExistAnswer, err error) {
	// The read must be linearizable. Callers treat a missing SKU as final, so a deposed leader must not report one.
	r, reason, leader := srv.node.replicas.servingReplica(ctx, req.Shard, true)
	resp.Reason, resp.Leader = reason, leader
	if r == nil {
		return resp, nil
	}
	resp.Exist = make([]bool, len(req.SKUs))
	r.fsm.Read(func(st *ledger.State) {
		for i, sku := range req.SKUs {
			resp.Exist[i] = st.Knows(sku)
			if req.Sales {
				resp.Sales = append(resp.Sales, st.Sales(sku))
			}
			if req.Counts != nil {
				resp.OnHand = append(resp.OnHand, st.AfterCount(sku, req.Counts[i]))
			}
		}
		for _, key := range req.Keys {
			resp.Bodies = append(resp.Bodies, st.DoneWith(key))
		}
		if req.Waits != nil {
			resp.Place = st.Place(req.SKUs[0], *req.Waits)
		}
	})
	return resp, nil
}

// BulkJob implements shardrpc.Node.
func (srv rpcServer) BulkJob(ctx context.Context, req shardrpc.BulkJobRequest) (shardrpc.BulkJobAnswer, error) {
	r, reason, leader := srv.node.replicas.servingReplica(ctx, allocator.BulkJobShard, true)
	resp := shardrpc.BulkJobAnswer{Reason: reason, Leader: leader}
	if r != nil {
		r.fsm.Read(func(st *ledger.State) { resp.Page = st.BulkJob(req.Job, req.From) })
	}
	return resp, nil
}

// Levels implements shardrpc.Node.
func (srv rpcServer) Levels(context.Context) (shardrpc.LevelStream, error) {
	if !srv.node.replicas.isStarted() {
		return nil, errOpening
	}
	local := func() (local []levels.Replica) {
		for _, r := range srv.node.replicas.all() {
			local = append(local, r)
		}
		return local
	}
	return srv.node.levels.Stream(srv.node.cfg.NodeID, local, srv.node.metrics.levelsSent), nil
}

var errOpening = errors.New("the node is still opening its replicas")

// Status implements shardrpc.Node.
func (srv rpcServer) Status(context.Context) (shardrpc.Status, error) {
	n := srv.node
	s := shardrpc.Status{
		Node:      n.cfg.NodeID,
		ClusterID: n.port.Cluster(),
		Version:   n.cfg.Version,
		HTTP:      n.cfg.HTTP,
		Ops:       n.cfg.Ops,
		Peer:      srv.advertisedAddress(),
		WallClock: n.cfg.Clock.Wall(),
		Newest:    n.cfg.Newest,
		WayBack:   n.clusterManager.rollbackTimeLeft(),
		Memory:    n.memory.localUsage(),
		Reaches:   n.publishedPeers.Load().connectedIDs(),
		Lost:      n.publishedPeers.Load().disconnectedSince(),
		Fault:     clusterconfig.Fault(n.cfg.DataDir),
		Ended:     n.peerFaults.all(),
	}
	if c := n.Cluster(); c != nil {
		s.Revision = c.Revision
	}
	for _, r := range n.replicas.all() {
		s.Shards = append(s.Shards, r.status())
	}
	return s, nil
}

// Samples implements shardrpc.Node.
func (srv rpcServer) Samples(_ context.Context, after int64) ([]byte, error) {
	if srv.node.cfg.Samples == nil {
		return nil, nil
	}
	return srv.node.cfg.Samples(after), nil
}

var errNoHistory = errors.New("the node does not record history")

// History implements shardrpc.Node.
func (srv rpcServer) History(ctx context.Context, request []byte) ([]byte, error) {
	if srv.node.cfg.History == nil {
		return nil, errNoHistory
	}
	return srv.node.cfg.History(ctx, request)
}

// Open implements shardrpc.Node. A search reads a frozen view of the state, so that it does not block the state
// machine.
func (srv rpcServer) Open(ctx context.Context, req shardrpc.OpenRequest) (resp shardrpc.OpenAnswer, err error) {
	r, reason, leader := srv.node.replicas.servingReplica(ctx, req.Shard, true)
	resp.Reason, resp.Leader = reason, leader
	if r == nil {
		return resp, nil
	}
	if req.Filter.Key != (allocator.Key{}) {
		r.fsm.Read(func(st *ledger.State) { resp.Reservations = st.OfKey(req.Filter) })
		return resp, nil
	}
	_, view := r.fsm.Freeze()
	if req.SoldBefore != 0 {
		resp.Sales = view.Outlived(req.SoldBefore)
	} else {
		resp.Reservations = view.Open(req.Filter, req.Limit)
	}
	return resp, nil
}

// advertisedAddress returns the peer address that this node reports in its status. That is normally the address
// that the other nodes have on record. A node that gossips its address reports its listen address instead, unless
// that is a wildcard.
func (srv rpcServer) advertisedAddress() string {
	cfg := &srv.node.cfg
	useListenAddr := cfg.Movable && srv.node.port.Cluster() != "" && !isWildcardAddress(cfg.Listen)
	if known := srv.node.clusterConfig.Address(); known != "" && !useListenAddr {
		return known
	}
	return cfg.Listen
}

// isWildcardAddress reports whether addr names no specific host, such as ":8402" or "0.0.0.0:8402". Other nodes
// cannot dial such an address.
func isWildcardAddress(addr string) bool {
	host, _, err := net.SplitHostPort(addr)
	ip := net.ParseIP(host)
	return err != nil || host == "" || ip != nil && ip.IsUnspecified()
}
