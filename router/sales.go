package router

import (
	"context"
	"slices"
	"sync"
	"time"

	"stockade/allocator"
	"stockade/raftfsm/format"
	"stockade/router/api"
	"stockade/shard/formation"
)

// SetSales stops all sales, or resumes them: in the cluster's record, and then in the log of each shard that sells. It names the shards
// that did not answer in time, whose leaders take it from the record before they decide anything. It is idempotent.
func (r *cluster) SetSales(ctx context.Context, stopped bool, who string) (s api.Sales, err error) {
	if err := r.knows(format.Facts); err != nil {
		return s, err
	}
	change := formation.Change{Op: formation.SetSales, Sales: formation.Sales{Since: r.now().UTC().Truncate(time.Millisecond), By: who}, Stop: stopped}
	if err := r.ChangeCluster(ctx, change); err != nil {
		return s, err
	}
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
func SalesOf(c *formation.Cluster) api.Sales {
	return api.Sales{Stopped: c.Sales.Turn.Stopped(), Since: api.TimeOf(c.Sales.Since), By: c.Sales.By}
}
