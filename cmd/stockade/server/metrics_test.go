package server

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/prometheus/common/expfmt"

	"stockade/router/api"
)

// TestUnreadableClusterStatusIsVisible checks that both tolerance metrics report an unreadable status instead of vanishing.
func TestUnreadableClusterStatusIsVisible(t *testing.T) {
	collector := newClusterCollector(new(health), func(context.Context) (api.Cluster, error) {
		return api.Cluster{}, errors.New("too many operations")
	})
	collector.reachableShards = func(context.Context) []bool { return nil }
	page, err := testutil.CollectAndFormat(collector, expfmt.TypeTextPlain, "stockade_failure_tolerance", "stockade_survives_zone_loss")
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"\nstockade_failure_tolerance NaN", `stockade_survives_zone_loss{result="unknown"} 1`} {
		if !strings.Contains(string(page), want) {
			t.Errorf("the metrics are %q, want %q in them", page, want)
		}
	}
}

func TestZoneMetric(t *testing.T) {
	collector := newClusterCollector(new(health), func(context.Context) (api.Cluster, error) {
		return api.Cluster{SurvivesZoneLoss: api.ZoneSurvivalNo}, nil
	})
	collector.reachableShards = func(context.Context) []bool { return nil }
	page, err := testutil.CollectAndFormat(collector, expfmt.TypeTextPlain, "stockade_survives_zone_loss")
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{`{result="yes"} 0`, `{result="no"} 1`, `{result="unknown"} 0`} {
		if !strings.Contains(string(page), want) {
			t.Errorf("the metrics are %q, want %q in them", page, want)
		}
	}
}
