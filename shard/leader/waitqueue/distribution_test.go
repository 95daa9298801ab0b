package waitqueue

import (
	"fmt"
	"testing"

	"stockade/allocator"
)

func TestDistribute(t *testing.T) {
	const (
		now         = 1000
		unreachable = -1
	)
	for _, tt := range []struct {
		name      string
		available [4]allocator.Quantity // by shard; shard 0 is the anchor
		policy    allocator.Policy
		flows     []allocator.TransferFlow // of the anchor
		noBudget  bool
		want      string // the units that each shard gets
	}{
		{name: "a new SKU", available: [4]allocator.Quantity{42}, want: "[0 10 10 10]"},
		{name: "the smallest share", available: [4]allocator.Quantity{8}, want: "[0 2 2 2]"},
		{name: "too few units", available: [4]allocator.Quantity{7}, want: "[0 0 0 0]"},
		{name: "half a share is enough", available: [4]allocator.Quantity{31, 5, 4, 0}, want: "[0 0 6 10]"},
		{name: "the anchor keeps its share", available: [4]allocator.Quantity{14, 26, 0, 0}, want: "[0 0 4 0]"},
		{name: "the anchor has no surplus", available: [4]allocator.Quantity{5, 35, 0, 0}, want: "[0 0 0 0]"},
		{
			name: "the anchor stays above low_at", available: [4]allocator.Quantity{40},
			policy: allocator.Policy{LowAt: 15}, want: "[0 10 10 4]",
		},
		{name: "an unreachable shard", available: [4]allocator.Quantity{40, 0, unreachable, 0}, want: "[0 10 0 10]"},
		{
			name: "units in transit count", available: [4]allocator.Quantity{30},
			flows: []allocator.TransferFlow{{Peer: 1, Sent: 10}}, want: "[0 0 10 10]",
		},
		{
			name: "existing buckets need no budget", available: [4]allocator.Quantity{39}, noBudget: true,
			flows: []allocator.TransferFlow{{Peer: 2, Sent: 1}}, want: "[0 0 9 0]",
		},
		{name: "a scheduled sale", available: [4]allocator.Quantity{8}, policy: allocator.Policy{SaleStarts: now + 1}, want: "[0 2 2 2]"},
		{name: "an ended sale", available: [4]allocator.Quantity{8}, policy: allocator.Policy{SaleEnds: now}, want: "[0 0 0 0]"},
		{name: "a paused SKU", available: [4]allocator.Quantity{8}, policy: allocator.Policy{Paused: true}, want: "[0 0 0 0]"},
		{name: "backorders", available: [4]allocator.Quantity{8}, policy: allocator.Policy{BackorderLimit: 1}, want: "[0 0 0 0]"},
	} {
		var reports allocator.Cut
		for shard, available := range tt.available {
			if available != unreachable {
				reports = append(reports, allocator.BucketReport{Shard: allocator.ShardID(shard), ActiveShards: 4, Available: available})
			}
		}
		anchor := allocator.BucketReport{
			ActiveShards: 4, HasBucket: true, IsAnchor: true, Available: tt.available[0], Policy: tt.policy, Flows: tt.flows,
		}
		budget := 3
		if tt.noBudget {
			budget = 0
		}
		var sent [4]allocator.Quantity
		for _, out := range NewScheduler(0, 4, fixedLocalState{"a": anchor}).PlanDistribution("a", reports, now, budget).Transfers {
			sent[out.To] += out.Quantity
		}
		if got := fmt.Sprint(sent); got != tt.want {
			t.Errorf("%s: expected the transfers %s, got %s", tt.name, tt.want, got)
		}
	}
}

func TestLikelyToSell(t *testing.T) {
	key := allocator.Key{1}
	for _, tt := range []struct {
		command allocator.Command
		want    bool
	}{
		{&allocator.PutSKU{Key: key, SKU: "a"}, true},
		{&allocator.SetPaused{SKU: "a"}, true},
		{&allocator.SetPaused{SKU: "a", Paused: true}, false},
		{&allocator.Restock{Key: key, SKU: "a", Quantity: 1}, true},
		{&allocator.Adjust{Key: key, SKU: "a", Delta: 1}, true},
		{&allocator.Adjust{Key: key, SKU: "a", Delta: -1}, false},
		{&allocator.InventoryCount{Key: key, SKU: "a", Counted: 1}, true},
		{&allocator.TransferOut{SKU: "a", To: 1, Quantity: 1}, false},
	} {
		sku, got := SKUToDistribute(tt.command.AppendTo(nil))
		if got != tt.want || got && sku != "a" {
			t.Errorf("%T %+v: expected %v, got %v for SKU %q", tt.command, tt.command, tt.want, got, sku)
		}
	}
}
