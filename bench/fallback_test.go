package bench

import (
	"slices"
	"testing"

	"stockade/router/api"
)

func TestSplitTargets(t *testing.T) {
	nodes := []api.Node{{HTTP: "a:1", Fallback: true}, {HTTP: "b:1"}}
	for _, test := range []struct{ addresses, preferred, fallback []string }{
		{[]string{"a:1", "b:1", "router:1"}, []string{"b:1", "router:1"}, []string{"a:1"}},
		{[]string{"a:1"}, []string{"a:1"}, nil},
	} {
		preferred, fallback := splitPreferredAndFallback(test.addresses, nodes)
		if !slices.Equal(preferred, test.preferred) || !slices.Equal(fallback, test.fallback) {
			t.Errorf("%v: got %v and %v, want %v and %v", test.addresses, preferred, fallback, test.preferred, test.fallback)
		}
	}
}

// TestConnUsesFallbackLast checks that a connection moves to the fallback node only after all others have failed.
func TestConnUsesFallbackLast(t *testing.T) {
	cfg := new(Config)
	cfg.Nodes = []string{"b:1", "c:1", "d:1"}
	cfg.fallbackNodes = []string{"a:1"}
	for worker := range 2 * len(cfg.Nodes) {
		c := newConn(cfg, worker)
		var tried []string
		for range len(cfg.Nodes) {
			tried = append(tried, c.clients[c.currentClient].Addr)
			c.failOver()
		}
		slices.Sort(tried)
		if last := c.clients[c.currentClient].Addr; !slices.Equal(tried, cfg.Nodes) || last != "a:1" {
			t.Errorf("worker %d: tried %v and then %s, want %v and then a:1", worker, tried, last, cfg.Nodes)
		}
	}
}
