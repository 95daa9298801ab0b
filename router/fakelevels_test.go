package router

import (
	"fmt"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"stockade/allocator"
	"stockade/shard/levels"
)

// fakeLevels implements Levels with the current levels of a fakeCluster, for the subscribed SKUs.
type fakeLevels struct {
	c   *fakeCluster
	age time.Duration // The age that Cut reports.

	mu            sync.Mutex
	subscriptions map[allocator.SKU]int
}

func newFakeLevels(c *fakeCluster) *fakeLevels {
	return &fakeLevels{c: c, subscriptions: make(map[allocator.SKU]int)}
}

// install makes a router use the levels. It is an option for fakeCluster.router.
func (l *fakeLevels) install(r *Router) { r.levels = l }

func (l *fakeLevels) RecordUse(sku allocator.SKU) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.subscriptions[sku]++
	return true
}

func (l *fakeLevels) subscriptionCount(sku allocator.SKU) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.subscriptions[sku]
}

func (l *fakeLevels) Cut(sku allocator.SKU) (cut allocator.Cut, asOf time.Time, ok bool) {
	if l.subscriptionCount(sku) == 0 {
		return nil, asOf, false
	}
	l.c.Mu.Lock()
	defer l.c.Mu.Unlock()
	for _, s := range l.c.Ledgers {
		cut = append(cut, s.BriefBucketReport(sku))
	}
	return cut, time.Now().Add(-l.age), true
}

func (l *fakeLevels) AvailableUnits(sku allocator.SKU) (allocator.Quantity, bool) {
	cut, _, ok := l.Cut(sku)
	return cut.AvailableOrInTransit(), ok
}

func (l *fakeLevels) SoldOut(sku allocator.SKU, units allocator.Quantity) bool {
	cut, _, ok := l.Cut(sku)
	return ok && cut.HasBucket() && cut.AvailableOrInTransit() < units
}

func (l *fakeLevels) ShardsWithStock(sku allocator.SKU) (all []levels.ShardStock) {
	cut, _, _ := l.Cut(sku)
	for i := range cut {
		if cut[i].Available > 0 {
			all = append(all, levels.ShardStock{Shard: cut[i].Shard, Available: cut[i].Available})
		}
	}
	return all
}

// metricValue returns the value of a counter or gauge.
func metricValue(c prometheus.Collector) float64 {
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(c)
	families, err := registry.Gather()
	if err != nil || len(families) != 1 || len(families[0].GetMetric()) != 1 {
		panic(fmt.Sprint(families, err))
	}
	m := families[0].GetMetric()[0]
	return m.GetCounter().GetValue() + m.GetGauge().GetValue()
}
