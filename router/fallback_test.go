package router

import (
	"strings"
	"testing"

	"stockade/router/api"
)

func TestMarkFallbackNodes(t *testing.T) {
	// Each letter is the ID of a node or a router. In active and inactive, it is the leader of one shard, and "-" means
	// no leader.
	for _, test := range []struct {
		name, nodes, routers, active, inactive, down, drained, poor, want string
	}{
		{name: "three nodes", nodes: "abc", active: "a"},
		{name: "four nodes", nodes: "abcd", active: "a"},
		{name: "five nodes", nodes: "abcde", active: "b", want: "b"},
		{name: "inactive shards do not count", nodes: "abcde", active: "a", inactive: "bcdea", want: "a"},
		{name: "one of five is down", nodes: "abcde", active: "a", down: "e"},
		{name: "one of five is drained", nodes: "abcde", active: "a", drained: "e"},
		{name: "one of six is down", nodes: "abcdef", active: "a", down: "e", want: "a"},
		{name: "one of three links is poor", nodes: "abc", active: "a", poor: "c", want: "c"},
		{name: "one of five links is poor", nodes: "abcde", active: "a", poor: "e", want: "e"},
		{name: "one of six links is poor", nodes: "abcdef", active: "a", poor: "e", want: "ae"},
		{name: "a link is poor and a node is down", nodes: "abc", active: "a", down: "b", poor: "c"},
		{name: "all links are poor", nodes: "abc", active: "a", poor: "abc"},
		{name: "election", nodes: "abcde", active: "-"},
		{name: "two shards on nine nodes", nodes: "abcdefghi", active: "ab"},
		{name: "two shards on eight nodes during an election", nodes: "abcdefgh", active: "a-"},
		{name: "two shards on ten nodes", nodes: "abcdefghij", active: "ab", want: "ab"},
		{name: "one node leads two shards", nodes: "abcdefghij", active: "aa", want: "a"},
		{name: "every node leads a shard", nodes: "abcdefghi", active: "abcdefghi"},
		{name: "three nodes and one router", nodes: "abc", routers: "r", active: "a"},
		{name: "three nodes and two routers", nodes: "abc", routers: "rs", active: "a", want: "a"},
		{name: "one of two routers is down", nodes: "abc", routers: "rs", active: "a", down: "s"},
		{name: "routers, but only one other node", nodes: "abc", routers: "rstuv", active: "a", down: "c"},
		{name: "two shards on six nodes and three routers", nodes: "abcdef", routers: "rst", active: "ab"},
		{name: "two shards on six nodes and four routers", nodes: "abcdef", routers: "rstu", active: "ab", want: "ab"},
		{name: "two shards on three nodes and eight routers", nodes: "abc", routers: "rstuvwxy", active: "ab"},
	} {
		var cluster api.Cluster
		for _, id := range test.nodes {
			node := api.Node{ID: string(id), Alive: !strings.ContainsRune(test.down, id), State: "serving"}
			node.PoorLink = strings.ContainsRune(test.poor, id)
			if strings.ContainsRune(test.drained, id) {
				node.State = "drained"
			}
			cluster.Nodes = append(cluster.Nodes, node)
		}
		for _, id := range test.routers {
			cluster.Routers = append(cluster.Routers, api.Router{ID: string(id), Alive: !strings.ContainsRune(test.down, id)})
		}
		for i, leader := range test.active + test.inactive {
			shard := api.Shard{Shard: i, Idle: i >= len(test.active)}
			if leader != '-' {
				shard.Leader = new(string(leader))
			}
			cluster.Shards = append(cluster.Shards, shard)
		}
		markFallbackNodes(&cluster)
		got := ""
		for _, node := range cluster.Nodes {
			if node.Fallback {
				got += node.ID
			}
		}
		if got != test.want {
			t.Errorf("%s: got the fallback nodes %q, want %q", test.name, got, test.want)
		}
	}
}
