package shard

import (
	"context"
	"sync/atomic"
	"time"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/internal/sleep"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
)

const (
	// splitFilterCheckInterval is how often a node checks whether it needs a new filter.
	splitFilterCheckInterval = 500 * time.Millisecond

	// splitFilterMaxAge is how long a node uses a filter before it reads a new one. An old filter is safe, but it
	// still matches the buyers who have moved to their new home shard since.
	splitFilterMaxAge = time.Hour

	// splitFilterReadTimeout leaves time to build and send the largest filter.
	splitFilterReadTimeout = time.Minute
)

// This fails to compile if a filter may be too long to be sent.
const _ = uint(shardrpc.MaxSplitFilterLen - ledger.MaxSplitFilterLen)

// splitFilterCache holds the filter with which this node's leaders decide whether a reservation must go to shard 0
// after a split. All methods are safe for concurrent use.
type splitFilterCache struct {
	cluster func() *clusterconfig.Cluster
	read    func(context.Context) (filter []byte, ok bool)
	latest  atomic.Pointer[cachedSplitFilter]
}

type cachedSplitFilter struct {
	filter ledger.SplitFilter
	origin dataOrigin
	readAt time.Time
}

// dataOrigin changes when a restore replaces the state of shard 0, which invalidates the filter. A restore changes the
// cluster configuration after it has closed the shard, and a closed shard provides no filter.
type dataOrigin struct {
	hashSecret       string
	restoredBackupAt allocator.Millis
}

func (c *splitFilterCache) currentOrigin() dataOrigin {
	cluster := c.cluster()
	return dataOrigin{hashSecret: cluster.HashSecret, restoredBackupAt: cluster.RestoredBackupAt}
}

// filter returns the filter of shard 0. It returns nil if the node has no valid filter yet.
func (c *splitFilterCache) filter() ledger.SplitFilter {
	if cached := c.latest.Load(); cached != nil && cached.origin == c.currentOrigin() {
		return cached.filter
	}
	return nil
}

// run keeps the filter current until ctx ends.
func (c *splitFilterCache) run(ctx context.Context) {
	for sleep.For(ctx, splitFilterCheckInterval) {
		if c.needsNewFilter() {
			c.refresh(ctx)
		}
	}
}

func (c *splitFilterCache) needsNewFilter() bool {
	if !c.cluster().WasSplit {
		return false
	}
	return c.filter() == nil || time.Since(c.latest.Load().readAt) > splitFilterMaxAge
}

// refresh makes one attempt to read a new filter.
func (c *splitFilterCache) refresh(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, splitFilterReadTimeout)
	defer cancel()
	origin := c.currentOrigin() // A restore that starts during the read must invalidate the result.
	if filter, ok := c.read(ctx); ok {
		c.latest.Store(&cachedSplitFilter{filter: filter, origin: origin, readAt: time.Now()})
	}
}

// ReadSplitFilter implements shardrpc.Node. It builds the filter from a frozen view, so that it does not block the
// state machine.
func (srv rpcServer) ReadSplitFilter(ctx context.Context) (shardrpc.SplitFilterResponse, error) {
	r, reason, leader := srv.node.replicas.servingReplica(ctx, 0, true)
	if r == nil {
		return shardrpc.SplitFilterResponse{Reason: reason, Leader: leader}, nil
	}
	hasAppliedSplit := false
	if err := r.fsm.ReadContext(ctx, func(st *ledger.State) { hasAppliedSplit = st.SpareShardsActivated() }); err != nil {
		return shardrpc.SplitFilterResponse{}, err
	}
	if !hasAppliedSplit {
		return shardrpc.SplitFilterResponse{Reason: shardrpc.ReasonNotReady}, nil
	}
	_, view, err := r.fsm.Freeze(ctx)
	if err != nil {
		return shardrpc.SplitFilterResponse{}, err
	}
	filter := view.SplitFilter()
	return shardrpc.SplitFilterResponse{Filter: filter, Len: len(filter)}, nil
}
