package clustersim

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"stockade/router/api"
	"stockade/shard/cluster/clusterconfig"
)

const (
	distributedUnits = "stockade_shard_distributed_units_total"
	// distributionTime is enough for a small catalogue to be distributed.
	distributionTime = 2 * time.Second
)

// pullCount returns how often a shard has requested units from another one.
func (s *catalogueShop) pullCount() (sum uint64) {
	s.collectors.mu.Lock()
	defer s.collectors.mu.Unlock()
	for _, collector := range s.collectors.all {
		if _, ok := collector.(prometheus.Histogram); !ok {
			continue
		}
		registry := prometheus.NewRegistry()
		registry.MustRegister(collector)
		families, err := registry.Gather()
		if err != nil {
			s.t.Fatal(err)
		}
		if families[0].GetName() == "stockade_shard_pull_duration_seconds" {
			sum += families[0].GetMetric()[0].GetHistogram().GetSampleCount()
		}
	}
	return sum
}

// sellEach reserves the same number of units of each SKU, one unit per request.
func (s *catalogueShop) sellEach(skus, units int) map[int]int {
	return countStatuses(skus*units, 32, func(i int) int { return s.reserve(s.hosts[0], i%skus) })
}

func (s *catalogueShop) restockEach(skus, units int) {
	s.t.Helper()
	statuses := countStatuses(skus, 32, func(i int) int {
		key := fmt.Sprintf("catalogue-restock-%06d", s.lastKey.Add(1))
		path := "/v1/skus/" + catalogueSKU(i) + "/restock"
		response, _ := s.hosts[0].call(true, http.MethodPost, path, key, map[string]any{"quantity": units})
		return response.status
	})
	s.expectAll("restock", statuses, http.StatusOK)
}

// audits returns the stock reconciliation of each SKU, which must be balanced.
func (s *catalogueShop) audits(skus int) []api.Audit {
	s.t.Helper()
	audits := make([]api.Audit, skus)
	for i := range audits {
		response, err := s.hosts[0].call(true, http.MethodGet, "/v1/skus/"+catalogueSKU(i)+"/audit", "", nil)
		if err == nil {
			err = json.Unmarshal(response.body, &audits[i])
		}
		if err != nil || !audits[i].Balanced {
			s.t.Fatalf("expected a balanced stock reconciliation, got %s and error %v", response.body, err)
		}
	}
	return audits
}

// unitsSent returns the total of all transfers between shards.
func (s *catalogueShop) unitsSent(skus int) (sum int64) {
	for _, audit := range s.audits(skus) {
		for _, shard := range audit.Shards {
			for _, flow := range shard.Flows {
				sum += flow.Sent
			}
		}
	}
	return sum
}

// expectSoldOut checks that all units of each SKU are reserved, and that further requests are rejected.
func (s *catalogueShop) expectSoldOut(skus int, reserved int64) {
	s.t.Helper()
	s.expectAll("after the last unit", s.sellEach(skus, 1), http.StatusConflict)
	for _, audit := range s.audits(skus) {
		if !audit.SoldOut || audit.Reserved != reserved {
			s.t.Errorf("%s: expected %d reserved units and none left, got %+v", audit.SKU, reserved, audit.Sums)
		}
	}
}

// expectFewPulls sells units of each SKU, and checks that at most 5% of the reservations need a pull.
func (s *catalogueShop) expectFewPulls(when string, skus, units int) {
	s.t.Helper()
	before := s.pullCount()
	s.expectAll(when, s.sellEach(skus, units), http.StatusCreated)
	if pulls := s.pullCount() - before; pulls > uint64(skus*units/20) {
		s.t.Errorf("%s: expected at most %d pulls for %d reservations, got %d", when, skus*units/20, skus*units, pulls)
	}
}

func TestDistributedCatalogue(t *testing.T) {
	const skus, onHand = 30, 30
	withCatalogue(t, 3, skus, onHand, func(shop *catalogueShop) {
		<-time.After(distributionTime)
		if units := shop.counterSum(distributedUnits); units != skus*onHand*2/3 {
			shop.t.Errorf("expected %d distributed units, got %v", skus*onHand*2/3, units)
		}
		shop.expectFewPulls("new stock", skus, onHand/2)

		<-time.After(distributionTime)
		before := shop.unitsSent(skus)
		<-time.After(10 * time.Second)
		if sent := shop.unitsSent(skus) - before; sent != 0 {
			shop.t.Errorf("expected no transfers in an idle cluster, but %d units moved", sent)
		}

		shop.expectAll("the second half", shop.sellEach(skus, onHand/2), http.StatusCreated)
		shop.expectSoldOut(skus, onHand)
		if shop.pullCount() == 0 {
			shop.t.Error("expected pulls for the last units, got none")
		}
		shop.restockEach(skus, onHand)
		<-time.After(distributionTime)
		shop.expectFewPulls("after a restock", skus, onHand/2)
	})
}

// TestFailoverDuringDistribution kills a node while transfers are being proposed or delivered.
func TestFailoverDuringDistribution(t *testing.T) {
	const skus, units = 30, 12
	const failoverTime = 4 * time.Second
	withCatalogue(t, 3, skus, 0, func(shop *catalogueShop) {
		<-time.After(distributionTime)
		shop.restockEach(skus, units)
		for waited := time.Duration(0); shop.counterSum(distributedUnits) == 0; waited += time.Millisecond {
			if waited > distributionTime {
				shop.t.Fatal("expected the restock to be distributed, but no units were sent")
			}
			<-time.After(time.Millisecond)
		}
		if err := shop.hosts[2].kill(); err != nil {
			shop.t.Fatal(err)
		}
		<-time.After(failoverTime)
		shop.expectAll("after the failover", shop.sellEach(skus, units), http.StatusCreated)
		shop.expectSoldOut(skus, units)
	})
}

// TestDistributionAfterSplit activates the other shards during a sale. Demand alone then distributes the stock.
func TestDistributionAfterSplit(t *testing.T) {
	const skus, onHand = 10, 90
	oneActiveShard := func(c *cluster) { c.baseConfig.InUse = 1 }
	withCatalogue(t, 3, skus, onHand, func(shop *catalogueShop) {
		var load sync.WaitGroup
		load.Go(func() { shop.expectAll("during the split", shop.sellEach(skus, 25), http.StatusCreated) })
		ctx, cancel := context.WithTimeout(context.Background(), startTimeout)
		defer cancel()
		_, err := shop.hosts[0].runningNode().Change(ctx, clusterconfig.Change{Op: clusterconfig.Split})
		load.Wait()
		if err != nil {
			shop.t.Fatal(err)
		}
		<-time.After(distributionTime)
		shop.expectAll("after the split", shop.sellEach(skus, 5), http.StatusCreated)
		<-time.After(distributionTime)
		if shop.counterSum(distributedUnits) == 0 {
			shop.t.Error("expected the first pulls to trigger a distribution, but no units were sent")
		}
		shop.expectFewPulls("distributed stock", skus, 15)
		shop.expectAll("the rest", shop.sellEach(skus, 45), http.StatusCreated)
		shop.expectSoldOut(skus, onHand)
	}, oneActiveShard)
}
