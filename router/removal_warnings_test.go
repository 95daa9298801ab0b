package router

import (
	"strings"
	"testing"

	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
)

func TestRemovalWarnings(t *testing.T) {
	config := &clusterconfig.Cluster{Members: []clusterconfig.Member{{ID: "a"}, {ID: "d", State: clusterconfig.Leaving}}}
	type status = shardrpc.MemberStatus
	for name, test := range map[string]struct {
		change       func(a, d *status)
		newlyRemoved shardrpc.NodeID
		want         string
	}{
		"healthy":         {func(_, _ *status) {}, "d", ""},
		"down":            {func(_, d *status) { d.Err = shardrpc.ErrUnreachable }, "d", "it does not respond"},
		"removed at once": {func(_, _ *status) {}, "e", "Node e may not"},
		"stalled":         {func(_, d *status) { d.Status.HistoryHandover = shardrpc.HandoverStalled }, "", "no progress"},
		"exited after its handover": {func(a, d *status) {
			a.Status.ConfigRevision++
			d.Err = shardrpc.ErrUnreachable
		}, "", ""},
	} {
		healthy := shardrpc.Status{HistoryHandover: shardrpc.HandoverNotStarted}
		statuses := []status{{Node: "a", Status: healthy}, {Node: "d", Status: healthy}}
		test.change(&statuses[0], &statuses[1])
		got := removalWarnings(config, statuses, test.newlyRemoved)
		if len(got) != min(1, len(test.want)) || !strings.Contains(strings.Join(got, ""), test.want) {
			t.Errorf("%s: the warnings are %q, want %q", name, got, test.want)
		}
	}
}
