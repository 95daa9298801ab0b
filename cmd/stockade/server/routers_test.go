package server

import (
	"fmt"
	"slices"
	"testing"

	"stockade/shard/cluster/gossip"
)

// TestRoutersInView checks that only a router that failed and was not restarted is listed as down.
func TestRoutersInView(t *testing.T) {
	router := func(id, adminAddr string, state gossip.State) gossip.Member {
		return gossip.Member{Meta: gossip.Meta{ID: id, Role: gossip.Router, AdminAddr: adminAddr}, State: state}
	}
	view := gossip.View{Members: []gossip.Member{
		{Meta: gossip.Meta{ID: "a", Role: gossip.Node}, State: gossip.Alive},
		router("before-restart", "10.0.0.4:8401", gossip.Dead),
		router("after-restart", "10.0.0.4:8401", gossip.Alive),
		router("failed", "10.0.0.5:8401", gossip.Dead),
		router("shut-down", "10.0.0.6:8401", gossip.Departed),
	}}
	var got []string
	for _, r := range routersInView(&view) {
		got = append(got, fmt.Sprint(r.ID, " ", r.Alive))
	}
	if want := []string{"after-restart true", "failed false"}; !slices.Equal(got, want) {
		t.Errorf("routersInView returned %q, want %q", got, want)
	}
}
