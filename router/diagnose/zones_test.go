package diagnose

import (
	"slices"
	"testing"

	"stockade/router/api"
)

func TestZoneTolerance(t *testing.T) {
	for name, tt := range map[string]struct {
		zones    []string
		down     int // The number of nodes that are down, starting with the first.
		want     api.ZoneSurvival
		critical []string
	}{
		"three zones":                    {[]string{"x", "y", "z"}, 0, api.ZoneSurvivalYes, nil},
		"two zones":                      {[]string{"x", "y", "y"}, 0, api.ZoneSurvivalNo, []string{"y"}},
		"one zone":                       {[]string{"x", "x", "x"}, 0, api.ZoneSurvivalNo, []string{"x"}},
		"no zones":                       {[]string{"", "", ""}, 0, api.ZoneSurvivalUnknown, nil},
		"one node lacks a zone":          {[]string{"x", "y", ""}, 0, api.ZoneSurvivalUnknown, nil},
		"the missing zone cannot help":   {[]string{"x", "x", ""}, 0, api.ZoneSurvivalNo, []string{"x"}},
		"a single node":                  {[]string{""}, 0, api.ZoneSurvivalNo, nil},
		"a node is down":                 {[]string{"x", "y", "z"}, 1, api.ZoneSurvivalNo, []string{"y", "z"}},
		"four voters during a move":      {[]string{"x", "x", "y", "z"}, 0, api.ZoneSurvivalNo, []string{"x"}},
		"five replicas":                  {[]string{"x", "x", "y", "y", "z"}, 0, api.ZoneSurvivalYes, nil},
		"one of five replicas is down":   {[]string{"x", "x", "y", "y", "z"}, 1, api.ZoneSurvivalNo, []string{"y"}},
		"five zones, and a node is down": {[]string{"v", "w", "x", "y", "z"}, 1, api.ZoneSurvivalYes, nil},
		"no replica has reported":        {nil, 0, api.ZoneSurvivalUnknown, nil},
	} {
		cluster := clusterInZones(tt.zones...)
		for i := range tt.down {
			cluster.Nodes[i].Alive = false
		}
		got := CurrentPlacement(cluster).ZoneTolerance()
		if got.Survives != tt.want || !slices.Equal(got.CriticalZones(), tt.critical) {
			t.Errorf("%s: ZoneTolerance returned %+v, want %s with the critical zones %v", name, got, tt.want, tt.critical)
		}
	}
}

func TestZoneToleranceOfPlan(t *testing.T) {
	cluster := clusterInZones("x", "y", "z", "x")
	got := PlannedPlacement(cluster, [][]string{{"n0", "n1", "n2"}, {"n0", "n1", "n3"}}).ZoneTolerance()
	if got.Survives != api.ZoneSurvivalNo || !slices.Equal(got.DependentShards["x"], []int{1}) {
		t.Errorf("ZoneTolerance returned %+v, want that only shard 1 depends on zone x", got)
	}
}
