package leader

import (
	"fmt"
	"log/slog"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
)

func TestWatchedSKUsAreCompleteUpToTheLimit(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		const seriesPerSKU = 5
		var log strings.Builder
		withLog := func(_ *simShard, cfg *Config) { cfg.Log = slog.New(slog.NewTextHandler(&log, nil)) }
		shard := newSimCluster(t, t.Context(), 1, 1, withLog).shards[0]
		registry := prometheus.NewRegistry()
		registry.MustRegister(NewCollector(func() []*Frontend { return []*Frontend{shard.frontend} }))
		for skus := 1; skus <= maxWatchedSKUs+2; skus++ {
			put := &allocator.PutSKU{SKU: allocator.SKU(fmt.Sprint("w", skus)), HasOnHand: true, OnHand: 1}
			put.Policy.HasOwnMetrics = true
			copy(put.Key[:], put.SKU)
			shard.proposeAndWait(t, put, time.Minute)
			if skus < maxWatchedSKUs {
				continue
			}
			families, err := registry.Gather()
			if err != nil {
				t.Fatal(err)
			}
			reported, available := 0, 0.0
			for _, family := range families {
				if family.GetName() == "stockade_watched_units" {
					reported = len(family.GetMetric()) / seriesPerSKU
				}
				if family.GetName() == "stockade_shard_watched_units" {
					available = family.GetMetric()[0].GetGauge().GetValue() // The series are sorted by state.
				}
			}
			if skus == maxWatchedSKUs && available != maxWatchedSKUs || skus > maxWatchedSKUs && !math.IsNaN(available) {
				t.Errorf("%d watched SKUs have %v units, want one each up to the limit, and NaN beyond it", skus, available)
			}
			warnings, wantWarnings := strings.Count(log.String(), "too many SKUs"), min(1, skus-maxWatchedSKUs)
			if reported != maxWatchedSKUs || warnings != wantWarnings {
				t.Errorf("%d of %d SKUs have series after %d warnings, want %d and %d", reported, skus, warnings, maxWatchedSKUs, wantWarnings)
			}
		}
	})
}
