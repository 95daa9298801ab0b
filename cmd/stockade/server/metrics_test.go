package server

import (
	"context"
	"errors"
	"math"
	"testing"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"stockade/router/api"
)

// TestUnreadableClusterStatusIsVisible checks that the failure tolerance does not vanish, which would resolve its alert.
func TestUnreadableClusterStatusIsVisible(t *testing.T) {
	collector := newClusterCollector(new(health), func(context.Context) (api.Cluster, error) {
		return api.Cluster{}, errors.New("too many operations")
	})
	collector.reachableShards = func(context.Context) []bool { return nil }
	if got := testutil.ToFloat64(collector); !math.IsNaN(got) {
		t.Errorf("the failure tolerance is %v, want NaN", got)
	}
}
