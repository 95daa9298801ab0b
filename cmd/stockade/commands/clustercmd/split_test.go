package clustercmd

import (
	"strings"
	"testing"
)

func TestSplitAdvice(t *testing.T) {
	for _, row := range []struct {
		nodes, routers, shards, voters int
		want                           string
	}{
		{1, 0, 2, 3, "Keep one active shard"},
		{6, 0, 2, 3, "Keep one active shard"},
		{9, 14, 2, 3, "Keep one active shard"},
		{3, 21, 2, 3, "Grow it to 6 nodes first"},
		{3, 21, 6, 3, "Grow it to 6 nodes first"},
		{6, 18, 6, 3, "use --to 2"},
		{6, 42, 4, 3, "use --to 2"},
		{6, 18, 2, 3, "has enough machines"},
		{6, 18, 2, 4, "has enough machines"},
		{6, 18, 2, 5, "Grow it to 10 nodes first"},
		{12, 36, 3, 3, "has enough machines"},
	} {
		if got := splitAdvice(row.nodes, row.routers, row.shards, row.voters); !strings.Contains(got, row.want) {
			t.Errorf("the advice for %d shards on %d nodes and %d routers is %q, want it to contain %q",
				row.shards, row.nodes, row.routers, got, row.want)
		}
	}
}
