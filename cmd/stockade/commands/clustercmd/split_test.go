package clustercmd

import (
	"strings"
	"testing"
)

func TestSplitAdvice(t *testing.T) {
	for _, row := range []struct {
		nodes, shards int
		want          string
	}{
		{1, 2, "keep one active shard. To gain the most from a split, grow to 6 nodes first."},
		{5, 6, "keep one active shard. Clusters of more than 9 nodes have not been measured."},
		{6, 3, "grow to 9 nodes first."},
		{9, 6, "carts can be slower. Clusters of more than 9 nodes have not been measured."},
		{9, 6, "That is 3 for this cluster"},
		{9, 3, "The cluster has enough nodes"},
		{12, 3, "The cluster has enough nodes. Clusters of more than 9 nodes have not been measured."},
	} {
		if got := splitAdvice(row.nodes, row.shards); !strings.Contains(got, row.want) {
			t.Errorf("the advice for %d nodes and %d shards is %q, want it to contain %q", row.nodes, row.shards, got, row.want)
		}
	}
}
