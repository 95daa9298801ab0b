package doctor

import (
	"strings"
	"testing"

	"stockade/router/api"
)

func TestCheckPlacement(t *testing.T) {
	for name, row := range map[string]struct {
		zones     string   // The zone of each of the nodes a, b and so on.
		shards    []string // The voters of each active shard, starting with its leader.
		receiving string   // A node that is receiving a replica of shard 1.
		warns     bool
	}{
		"own nodes":        {"xxxxxx", []string{"abc", "def"}, "", false},
		"too few nodes":    {"xxxx", []string{"abc", "dbc"}, "", false},
		"zones require it": {"xyzxxx", []string{"abc", "dbc"}, "", false},
		"still moving":     {"xxxxxx", []string{"abc", "dbc"}, "e", false},
		"shared nodes":     {"xxxxxx", []string{"cef", "def"}, "", true},
		"shared leader":    {"xxx", []string{"abc", "abc"}, "", true},
	} {
		o := new(observations)
		for i, zone := range row.zones {
			o.cluster.Nodes = append(o.cluster.Nodes, api.Node{ID: string(rune('a' + i)), Zone: string(zone), Alive: true})
		}
		for i, hosts := range row.shards {
			s := api.Shard{Shard: i, Leader: new(hosts[:1]), Voters: strings.Split(hosts, "")}
			if i == 1 {
				hosts += row.receiving
			}
			for node := range strings.SplitSeq(hosts, "") {
				s.Replicas = append(s.Replicas, api.Replica{Node: node})
			}
			o.cluster.Shards = append(o.cluster.Shards, s)
		}
		found := checkPlacement(o)
		if (found != nil) != row.warns || row.warns && found[0].Command != "stockade cluster split --to 2" {
			t.Errorf("%s: checkPlacement returned %+v, want the advice to repeat the split: %t", name, found, row.warns)
		}
	}
}

func TestDoctorReportsZones(t *testing.T) {
	for zones, want := range map[[3]string]string{
		{"x", "y", "z"}: "the cluster survives the loss of any one zone",
		{"x", "x", "x"}: "All nodes are in zone x, so the cluster would not survive",
		{}:              "no node has a zone",
	} {
		o := healthyObservations(t)
		for i, zone := range zones {
			o.cluster.Nodes[i].Zone = zone
		}
		if got := passedChecks(o)["zones"]; !strings.HasPrefix(got, want) {
			t.Errorf("with the zones %q, the check reports %q, want %q", zones, got, want)
		}
	}
}
