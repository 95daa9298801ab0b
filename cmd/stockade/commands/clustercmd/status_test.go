package clustercmd

import (
	"strings"
	"testing"

	"stockade/router/api"
)

func TestStatusFromNodeThatCannotConnect(t *testing.T) {
	var out strings.Builder
	showCluster(&out, &api.Cluster{
		Nodes:      []api.Node{{ID: "a"}, {ID: "b", Alive: true, CannotConnect: true}, {ID: "c"}},
		Shards:     []api.Shard{{Voters: []string{"a", "b", "c"}}},
		Operations: []api.Operation{{Kind: "awaited", Node: "a", Shard: new(0)}},
	})
	for _, want := range []string{"The state of the cluster is unknown: node b", "Ask another node", "StockadeCannotConnect"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the status is %q, want %q in it", &out, want)
		}
	}
	for _, claim := range []string{"unavailable", "down", "NONE", "no quorum", "tolerate"} {
		if strings.Contains(out.String(), claim) {
			t.Errorf("the status is %q, want no %q in it", &out, claim)
		}
	}
}
