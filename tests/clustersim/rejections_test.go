package clustersim

import (
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"stockade/internal/testutil/memnet"
)

// catalogueShop is a cluster of three nodes with a fixed network delay and no background traffic.
type catalogueShop struct {
	*cluster
	roundTrip  atomic.Int64 // a time.Duration
	collectors collectorList
	lastKey    atomic.Int64
}

// withCatalogue runs a test in virtual time, on a cluster in which each of the SKUs has the same stock.
func withCatalogue(t *testing.T, shards, skus, onHand int, test func(*catalogueShop), configure ...func(*cluster)) {
	inVirtualTime(t, func(t *testing.T) {
		shop := &catalogueShop{cluster: newCluster(t, 1, defaultHosts, shards)}
		shop.roundTrip.Store(int64(time.Millisecond))
		oneWay := func() time.Duration { return time.Duration(shop.roundTrip.Load()) / 2 }
		shop.net = memnet.NewWithLinks(memnet.NewLinks(oneWay, nil))
		shop.baseConfig.Metrics = &shop.collectors
		shop.setMaxDelays(defaultMaxNetworkDelay, 2*time.Millisecond)
		for _, change := range configure {
			change(shop.cluster)
		}
		defer shop.close()
		if err := shop.openAll(); err != nil {
			t.Fatal(err)
		}
		<-time.After(20 * time.Second) // The preferred hosts take over the leadership.
		created := countStatuses(skus, 32, func(i int) int {
			path := "/v1/skus/" + catalogueSKU(i)
			response, _ := shop.hosts[0].call(true, http.MethodPut, path, "", map[string]any{"on_hand": onHand})
			return response.status
		})
		shop.expectAll("create SKUs", created, http.StatusCreated)
		<-time.After(time.Second)
		test(shop)
	})
}

func catalogueSKU(i int) string { return fmt.Sprintf("sku-%04d", i) }

// reserve requests one unit of each SKU under a new key, and returns the status. It returns 0 without a response.
func (s *catalogueShop) reserve(h *host, skus ...int) int {
	var lines []map[string]any
	for _, i := range skus {
		lines = append(lines, map[string]any{"sku": catalogueSKU(i), "quantity": 1})
	}
	key := fmt.Sprintf("catalogue-order-%06d", s.lastKey.Add(1))
	response, _ := h.call(false, http.MethodPost, "/v1/reservations", key, map[string]any{"lines": lines})
	return response.status
}

// countStatuses sends requests over a number of connections, and counts the responses by status.
func countStatuses(requests, connections int, send func(i int) int) map[int]int {
	statuses := make(map[int]int)
	var mu sync.Mutex
	var clients sync.WaitGroup
	for first := range connections {
		clients.Go(func() {
			for i := first; i < requests; i += connections {
				status := send(i)
				mu.Lock()
				statuses[status]++
				mu.Unlock()
			}
		})
	}
	clients.Wait()
	return statuses
}

func (s *catalogueShop) expectAll(what string, statuses map[int]int, want int) {
	s.t.Helper()
	if len(statuses) != 1 || statuses[want] == 0 {
		s.t.Errorf("%s: expected only status %d, got %v", what, want, statuses)
	}
}

// collectorList accepts the metrics of several nodes, which a registry would reject as duplicates.
type collectorList struct {
	mu  sync.Mutex
	all []prometheus.Collector
}

func (l *collectorList) MustRegister(collectors ...prometheus.Collector) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all = append(l.all, collectors...)
}

func (l *collectorList) Register(collector prometheus.Collector) error {
	l.MustRegister(collector)
	return nil
}

func (l *collectorList) Unregister(prometheus.Collector) bool { return false }

// counterSum returns the sum of a counter without labels over all nodes.
func (s *catalogueShop) counterSum(name string) (sum float64) {
	s.collectors.mu.Lock()
	defer s.collectors.mu.Unlock()
	for _, collector := range s.collectors.all {
		if _, ok := collector.(prometheus.Counter); !ok {
			continue
		}
		registry := prometheus.NewRegistry()
		registry.MustRegister(collector)
		families, err := registry.Gather()
		if err != nil {
			s.t.Fatal(err)
		}
		if families[0].GetName() == name {
			sum += families[0].GetMetric()[0].GetCounter().GetValue()
		}
	}
	return sum
}

func TestRejectionsOfManySKUsShareReads(t *testing.T) {
	const skus, carts = 1500, 500
	const reads = "stockade_dispatch_read_rounds_total"
	for _, shards := range []int{1, 3} {
		t.Run(fmt.Sprint(shards, " shards"), func(t *testing.T) {
			withCatalogue(t, shards, skus, 0, func(shop *catalogueShop) {
				before := shop.counterSum(reads)
				statuses := countStatuses(carts, 128, func(i int) int {
					return shop.reserve(shop.hosts[i%defaultHosts], 3*i, 3*i+1, 3*i+2)
				})
				shop.expectAll("sold-out carts", statuses, http.StatusConflict)
				readsOfAllShards := (shop.counterSum(reads) - before) / float64(shards) // The counter has one call per shard.
				perRejection := readsOfAllShards / carts
				shop.t.Logf("%.2f reads per rejection", perRejection)
				if perRejection == 0 || perRejection > 0.5 {
					shop.t.Errorf("expected up to 0.5 reads of all shards per rejection, got %.2f", perRejection)
				}
			})
		})
	}
}

// TestSingleRejectionsOnASlowNetwork sends one request at a time. From a round trip of 125 ms, a
// linearizable read is slow enough to report a partial result first.
func TestSingleRejectionsOnASlowNetwork(t *testing.T) {
	withCatalogue(t, 3, 2, 0, func(shop *catalogueShop) {
		for _, millis := range []int{70, 100, 150, 200} {
			roundTrip := time.Duration(millis) * time.Millisecond
			shop.roundTrip.Store(int64(roundTrip))
			statuses := countStatuses(12, 1, func(i int) int { return shop.reserve(shop.hosts[i%defaultHosts], i%2) })
			shop.expectAll(fmt.Sprint("round trip of ", roundTrip), statuses, http.StatusConflict)
		}
	})
}

// TestRequestsWithoutKeysSellOut sends as many requests without a key or a buyer as there are units. Such a request goes
// to a random shard, which must get the last units from the others.
func TestRequestsWithoutKeysSellOut(t *testing.T) {
	const units = 60
	withCatalogue(t, 3, 1, units, func(shop *catalogueShop) {
		send := func(i int) int {
			body := map[string]any{"sku": catalogueSKU(0), "quantity": 1}
			response, _ := shop.hosts[i%defaultHosts].call(false, http.MethodPost, "/v1/reservations", "", body)
			return response.status
		}
		shop.expectAll("in stock", countStatuses(units, 4, send), http.StatusCreated)
		shop.expectAll("sold out", countStatuses(12, 4, send), http.StatusConflict)
	})
}

// TestRejectionsResumeAfterFailover silences a node while reads are running, so that those reads never complete.
func TestRejectionsResumeAfterFailover(t *testing.T) {
	const skus = 200
	withCatalogue(t, 3, skus, 0, func(shop *catalogueShop) {
		send := func(i int) int { return shop.reserve(shop.hosts[0], i) }
		time.AfterFunc(10*time.Millisecond, func() { shop.hosts[2].setPaused(true) })
		countStatuses(skus, 64, send)
		<-time.After(2 * time.Second)
		shop.expectAll("after the failover", countStatuses(skus, 64, send), http.StatusConflict)
		shop.hosts[2].setPaused(false)
	})
}
