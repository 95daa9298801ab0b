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
		{1, 2, "Keep one active shard, or grow to 6 nodes first."},
		{5, 6, "Keep one active shard, or grow to 18 nodes first."},
		{9, 6, "That is 3 for this cluster"},
		{9, 3, "The cluster has enough nodes"},
		{12, 3, "The cluster has enough nodes"},
	} {
		if got := splitAdvice(row.nodes, row.shards); !strings.Contains(got, row.want) {
			t.Errorf("the advice for %d nodes and %d shards is %q, want it to contain %q", row.nodes, row.shards, got, row.want)
		}
	}
}
