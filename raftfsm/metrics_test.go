package raftfsm

import (
	"testing"
	"testing/synctest"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil/promlint"
)

func TestMetricsAreWellFormed(t *testing.T) {
	registry := prometheus.NewRegistry()
	NewMetrics(registry, 0)
	NewMetrics(registry, 7) // Several shards share a registry.
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	problems, err := promlint.NewWithMetricFamilies(families).Lint()
	if err != nil || len(problems) > 0 {
		t.Errorf("promlint reported problems %v and error %v, want none", problems, err)
	}
	want := map[string]bool{
		"stockade_raft_batch_commands": true, "stockade_raft_proposed_bytes_total": true,
		"stockade_raft_commit_seconds": true, "stockade_raft_apply_seconds": true,
		"stockade_raft_proposals_total": true, "stockade_raft_queue_commands": true,
		"stockade_raft_inflight_entries":        true,
		"stockade_raft_snapshot_freeze_seconds": true, "stockade_raft_snapshot_seconds": true,
	}
	for _, f := range families {
		if f.GetName() == "stockade_overload_rejections_total" {
			continue // It belongs to the process, and not to a shard.
		}
		if !want[f.GetName()] {
			t.Errorf("unexpected metric %s", f.GetName())
		}
		delete(want, f.GetName())
		for _, series := range f.GetMetric() {
			if l := series.GetLabel(); len(l) == 0 || l[len(l)-1].GetName() != "shard" {
				t.Errorf("%s has labels %v, want shard as the last label", f.GetName(), l)
			}
		}
	}
	for name := range want {
		t.Errorf("metric %s is missing", name)
	}
}

func TestMetricsCountProposals(t *testing.T) {
	withProposer(t, nil, func(r *proposerHarness) {
		before := r.proposalCounts()["applied"]
		r.submitReserves(0, 5)
		r.commitAll()
		r.submit([]byte{0xff}, 0)
		got := r.proposalCounts()
		if got["applied"]-before != 5 || got["not-applied"] != 1 {
			t.Errorf("the proposal counters are %v, want 5 more applied and 1 not-applied", got)
		}
	})
}

// proposalCounts returns the value of the proposal counter for each outcome.
func (r *proposerHarness) proposalCounts() map[string]float64 {
	synctest.Wait()
	families, err := r.machine.registry.Gather()
	if err != nil {
		r.t.Fatal(err)
	}
	got := map[string]float64{}
	for _, f := range families {
		if f.GetName() != "stockade_raft_proposals_total" {
			continue
		}
		for _, series := range f.GetMetric() {
			got[series.GetLabel()[0].GetValue()] = series.GetCounter().GetValue()
		}
	}
	return got
}
