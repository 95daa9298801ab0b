package server

import (
	"fmt"
	"slices"
	"testing"

	"stockade/shard/cluster/gossip"
)

// TestRoutersInView checks that only a router that failed and was not restarted is listed as down.
func TestRoutersInView(t *testing.T) {
	router := func(id, gossipAddr string, state gossip.State) gossip.Member {
		// By default, the admin port has the same loopback address on every machine.
		meta := gossip.Meta{ID: id, Role: gossip.Router, AdminAddr: "127.0.0.1:8401"}
		return gossip.Member{Meta: meta, GossipAddr: gossipAddr, State: state}
	}
	view := gossip.View{Members: []gossip.Member{
		{Meta: gossip.Meta{ID: "a", Role: gossip.Node}, State: gossip.Alive},
		router("before-restart", "10.0.0.4:40000", gossip.Dead),
		router("after-restart", "10.0.0.4:40001", gossip.Alive),
		router("failed", "10.0.0.5:40002", gossip.Dead),
		router("shut-down", "10.0.0.6:40003", gossip.Departed),
	}}
	var got []string
	for _, r := range routersInView(&view) {
		got = append(got, fmt.Sprint(r.ID, " ", r.Alive))
	}
	if want := []string{"after-restart true", "failed false"}; !slices.Equal(got, want) {
		t.Errorf("routersInView returned %q, want %q", got, want)
	}
}
