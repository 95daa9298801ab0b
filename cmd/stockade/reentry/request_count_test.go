package reentry

import (
	"fmt"
	"testing"

	"stockade/cmd/stockade/reentry/missing"
	"stockade/router/api"
)

// TestRequestsDoNotGrowWithItems has many items of each kind of change. They fit into one batch, so a run needs only the few
// requests of its steps.
func TestRequestsDoNotGrowWithItems(t *testing.T) {
	const items, maxRequests = 200, 40
	partlyReturned := missing.OrderLine{SKU: "hot", Sold: 2, Shipped: 2, ReturnedShipped: 1}
	allowPreorders := func(s *scenario) {
		s.skus["hot"].BackorderLimit = 1
		s.status.Shards = make([]api.Shard, 2)
	}
	// Each function adds one item. id is also the name of a SKU with one unit.
	for name, add := range map[string]func(s *scenario, id string){
		"orders":    func(s *scenario, id string) { s.order(id, "", one(id)) },
		"originals": func(s *scenario, id string) { s.original(id, api.StatusReserved, api.StatusReserved, one(id)) },
		"restocks":  func(s *scenario, id string) { s.stockChange(missing.KindRestock, id, 1) },
		"losses":    func(s *scenario, id string) { s.stockChange(missing.KindAdjust, id, -1) },
		"pauses":    func(s *scenario, id string) { s.total(id, 2) },
		"returns":   func(s *scenario, id string) { s.order(id, "", partlyReturned) },
		"refunds": func(s *scenario, id string) {
			s.order(id, "", missing.OrderLine{SKU: "hot", Sold: 3, ReturnedUnshipped: 3})
		},
		"pre-orders": func(s *scenario, id string) {
			allowPreorders(s)
			s.order(id, "", one("hot"))
		},
		"returned pre-orders": func(s *scenario, id string) {
			allowPreorders(s)
			s.order(id, "", partlyReturned)
		},
		"unpaid reservations": func(s *scenario, id string) {
			s.unpaid("unpaid-"+id, id)
			s.order(id, "", one(id))
		},
		"erasures": func(s *scenario, id string) {
			s.add(id, id, api.StatusWaiting)
			s.Erasures = append(s.Erasures, missing.Erasure{BuyerID: id})
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScenario(map[string]int64{"hot": items + 1}) // The last order with a return needs the last unit.
			for i := range items {
				id := fmt.Sprint("item-", i)
				s.skus[id] = &api.SKU{SKU: id, Sums: api.Sums{OnHand: 1}}
				add(s, id)
			}
			var ids []OrderIDs
			for run := range 2 {
				var report *Report
				s.requests = 0
				report, ids = s.mustApply(t, ids...)
				if s.requests > maxRequests || len(report.Unresolved) > 0 {
					t.Errorf("run %d sent %d requests and left %d lines unresolved, want at most %d and none",
						run+1, s.requests, len(report.Unresolved), maxRequests)
				}
			}
		})
	}
}
