package router

import (
	"testing"

	"stockade/internal/testutil/simtime"
	"stockade/router/api"
	"stockade/shard/shardrpc"
	"stockade/tests/harness/fakeshards"
)

// keyedBroadcasts are the operations whose idempotency key every shard must know. Each reports whether it was replayed.
var keyedBroadcasts = map[string]func(t *testing.T, r *Router) (bool, error){
	"ResetBuyers": func(t *testing.T, r *Router) (bool, error) {
		_, replayed, err := r.ResetBuyers(t.Context(), &ResetRequest{SKU: "mug", Key: "key"})
		return replayed, err
	},
	"ShipSold": func(t *testing.T, r *Router) (bool, error) {
		soon := api.TimeOf(r.LogTime().Add(MaxClientClockSkew))
		result, _, err := r.ShipSKU(t.Context(), "mug", "key", &api.ShipSKURequest{SoldBefore: soon})
		return result.Replayed, err
	},
}

func withActiveShards(count int) func(*Router) {
	return func(r *Router) { r.activeShardCount = func() int { return count } }
}

func TestBroadcastIsReplayedAfterSplit(t *testing.T) {
	for name, send := range keyedBroadcasts {
		simtime.Test(t, func(t *testing.T) {
			c := newFakeCluster(t, 3)
			mustCreateSKU(t, c.router(t), "mug", 10)
			if _, err := send(t, c.router(t, withActiveShards(1))); err != nil {
				t.Fatal(err)
			}
			if replayed, err := send(t, c.router(t, withActiveShards(2))); err != nil || !replayed {
				t.Errorf("%s returned %t and %v after the split, want a replay", name, replayed, err)
			}
		})
	}
}

func TestBroadcastNeedsOnlyActiveShards(t *testing.T) {
	for name, send := range keyedBroadcasts {
		for active := 1; active <= 3; active++ {
			simtime.Test(t, func(t *testing.T) {
				c := newFakeCluster(t, 3)
				r := c.router(t, withActiveShards(active))
				mustCreateSKU(t, r, "mug", 10)
				c.InjectFaults(func(p *shardrpc.Proposal) fakeshards.Fault {
					if p.Shard == 2 {
						return fakeshards.LostRequest
					}
					return fakeshards.NoFault
				})
				if _, err := send(t, r); (err != nil) != (active == 3) {
					t.Errorf("%s returned %v with %d active shards, want an error only if shard 2 is active", name, err, active)
				}
			})
		}
	}
}
