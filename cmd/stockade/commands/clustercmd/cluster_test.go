package clustercmd

import (
	"strings"
	"testing"
	"time"

	"stockade/router/api"
)

// TestOperationsProgress checks that --wait prints each line only once, and estimates the remaining time.
func TestOperationsProgress(t *testing.T) {
	fills := func(shard, percent int) api.Operation {
		return api.Operation{Node: "d", Kind: "fills", Shard: &shard, Percent: &percent}
	}
	awaits := func(shard int, node string) api.Operation {
		return api.Operation{Node: node, Kind: "awaited", Shard: &shard}
	}
	var p operationsProgress
	now := time.Now()
	for i, step := range []struct {
		left []api.Operation
		want string
	}{
		{[]api.Operation{fills(0, 0), fills(1, 0)}, "- node d is receiving a replica of shard 0: 0%\n- node d is receiving a replica of shard 1: 0%\n"},
		{[]api.Operation{fills(0, 50), fills(1, 0)}, "- node d is receiving a replica of shard 0: 50%\n2 operations pending, about 30s remaining\n"},
		{[]api.Operation{fills(0, 50), fills(1, 0)}, ""},
		{[]api.Operation{fills(1, 0)}, "1 operation pending, about 30s remaining\n"},
		{[]api.Operation{awaits(0, "n3"), awaits(1, "n3"), awaits(0, "n2"), awaits(1, "n2")}, "- no quorum for shards 0-1: no response from n2, n3\n"},
	} {
		var got strings.Builder
		if p.show(&got, step.left, now.Add(time.Duration(i)*10*time.Second)); got.String() != step.want {
			t.Errorf("step %d: got %q, want %q", i, &got, step.want)
		}
	}
}

// TestNodeTable checks that the table shows used shares, and no figures for a node that is down.
func TestNodeTable(t *testing.T) {
	var out strings.Builder
	showNodeTable(&out, &api.Cluster{Nodes: []api.Node{
		{ID: "a", Alive: true, MemoryUsed: 0.25, DiskFreeBytes: 17, DiskTotalBytes: 100},
		{ID: "b"},
	}})
	for _, want := range []string{"\tMEMORY\tDISK USED\t", "\tyes\t0\t0\t25%\t83%\t", "\tNO\t0\t0\t-\t-\t"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the table is %q, want %q in it", out.String(), want)
		}
	}
}

func TestNodeTableShowsLostFiles(t *testing.T) {
	var out strings.Builder
	showNodeTable(&out, &api.Cluster{
		Nodes:  []api.Node{{ID: "a", State: "serving", Alive: true, LostFiles: "the log was removed"}},
		Shards: []api.Shard{{Voters: []string{"a"}}},
	})
	if want := "a\tFILES LOST\tyes\t0\t"; !strings.Contains(out.String(), want) {
		t.Errorf("the table is %q, want %q in it", &out, want)
	}
}
