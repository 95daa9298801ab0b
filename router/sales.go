package router

import (
	"context"
	"slices"
	"sync"
	"time"

	"stockade/allocator"
	"stockade/raftfsm/format"
	"stockade/router/api"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
)

// SalesRequest is a request to stop or resume all sales.
type SalesRequest struct {
	Stop      bool
	By        string // The caller, as the audit log names it.
	Key       string // The idempotency key, or empty.
	IfVersion uint64 // The version that the sales state must have, or 0 for any version.
}

// SetSales stops all sales, or resumes them: in the cluster's record, and then in the log of each shard that sells. It names the shards
// that did not answer in time, whose leaders take it from the record before they decide anything. It is idempotent.
//
// The end of ctx abandons the request only until the change is recorded. A client that has disconnected may have sent
// the opposite request since then.
func (r *cluster) SetSales(ctx context.Context, req SalesRequest) (s api.Sales, err error) {
	if err := r.knows(format.Facts); err != nil {
		return s, err
	}
	change := clusterconfig.Change{
		Op:             clusterconfig.SetSales,
		Stop:           req.Stop,
		Sales:          clusterconfig.Sales{Since: r.now().UTC().Truncate(time.Millisecond), By: req.By},
		Key:            req.Key,
		IfSalesVersion: req.IfVersion,
	}
	if err := r.ChangeCluster(ctx, change); err != nil {
		return s, err
	}
	ctx = context.WithoutCancel(ctx)
	agreed := r.members.Cluster()
	s = SalesOf(agreed)
	var mu sync.Mutex
	_ = InParallel(agreed.Selling(), agreed.Selling(), func(shard int) error {
		if _, err := r.propose(ctx, allocator.ShardID(shard), &allocator.SetSales{Turn: agreed.Sales.Turn}); err != nil {
			mu.Lock()
			defer mu.Unlock()
			s.PendingShards = append(s.PendingShards, shard)
		}
		return nil
	})
	if slices.Sort(s.PendingShards); s.PendingShards == nil {
		s.EffectiveAt = api.TimeOf(r.now())
	}
	return s, nil
}

// SalesOf tells whether a cluster sells.
func SalesOf(c *clusterconfig.Cluster) api.Sales {
	sales := api.Sales{Stopped: c.Sales.Turn.Stopped(), Since: api.TimeOf(c.Sales.Since), By: c.Sales.By}
	if c.Format >= format.Rules {
		sales.Version = c.Sales.Version()
	}
	return sales
}

// SetReturnsFor sets how long units can be returned, whatever the nodes' settings say, and tells what that forgets. With look it only tells.
func (r *cluster) SetReturnsFor(ctx context.Context, span time.Duration, key string, look bool) (s api.ReturnsFor, err error) {
	if err := r.knows(format.Facts); err != nil {
		return s, err
	}
	bounded, end, err := r.during(ctx, anyOther)
	if err != nil {
		return s, err
	}
	s = api.ReturnsFor{Seconds: int64(span / time.Second), WasSeconds: r.look(bounded).ReturnsForSeconds}
	for shard := 0; shard < r.selling() && err == nil; shard++ {
		var a shardrpc.OpenAnswer
		a, err = r.dispatch.Open(bounded, shardrpc.OpenRequest{Shard: allocator.ShardID(shard), SoldBefore: allocator.Millis(r.now().Add(-span).UnixMilli())})
		s.Forgets += a.Sales
	}
	if end(); err != nil || look {
		return s, asUnavailable(err)
	}
	keep := allocator.Millis(span.Milliseconds())
	if err := r.ChangeCluster(ctx, clusterconfig.Change{Op: clusterconfig.SetReturns, Returns: keep, Key: key}); err != nil {
		return s, err
	}
	// Leaders never lower it by themselves, and one that has not heard of the change raises it again.
	err = InParallel(r.shards, r.shards, func(shard int) error {
		_, err := r.propose(ctx, allocator.ShardID(shard), &allocator.KeepReceipts{For: min(keep, allocator.MaxReturnsFor-1)})
		return err
	})
	if err != nil || r.look(ctx).ReturnsForSeconds != s.Seconds {
		return s, &UnknownOutcome{Reason: shardrpc.ReasonDeadline}
	}
	return s, nil
}
