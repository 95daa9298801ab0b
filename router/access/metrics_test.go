package access

import (
	"testing"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"stockade/shard/cluster/clusterconfig"
)

func TestTokenExpiryMetric(t *testing.T) {
	cluster := &clusterconfig.Cluster{Tokens: []clusterconfig.Token{{Name: "ops"}, {Name: "shop", ExpiresAtMS: 1_800_000_000_500}}}
	tokens := New(func() *clusterconfig.Cluster { return cluster }, false)
	if got := testutil.ToFloat64(tokens); got != 1_800_000_000 {
		t.Errorf("the only series has the value %v, want the expiry time of the token shop", got)
	}
	cluster = &clusterconfig.Cluster{Tokens: cluster.Tokens[:1]}
	if got := testutil.CollectAndCount(tokens); got != 0 {
		t.Errorf("got %d series after the token was revoked, want 0", got)
	}
}
