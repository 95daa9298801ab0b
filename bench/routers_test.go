package bench

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"stockade/router/api"
)

func TestLoadGoesToRouters(t *testing.T) {
	serve := func(document any) string {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			writeJSON(w, http.StatusOK, document)
		}))
		t.Cleanup(server.Close)
		return server.Listener.Addr().String()
	}
	node := serve(api.NodeList{ClusterID: "ours"})
	usable := api.Router{ID: "r1", Alive: true, HTTP: serve(api.NodeList{ClusterID: "ours"})}
	foreign := api.Router{ID: "r2", Alive: true, HTTP: serve(api.NodeList{ClusterID: "other"})}
	for name, c := range map[string]struct {
		routers    []api.Router
		targets    []string
		want       string
		wantFixed  bool
		wantNotice string
	}{
		"one usable router": {[]api.Router{usable, foreign}, nil, usable.HTTP, true, "cannot use router r2"},
		"no usable router":  {[]api.Router{foreign, {ID: "r3"}}, nil, node, false, "load to the nodes"},
		"explicit target":   {[]api.Router{usable}, []string{node}, node, true, ""},
	} {
		cfg := newFakeCluster(t, "").config("hot")
		cfg.AdminURL = "http://" + serve(api.Cluster{ClusterID: "ours", Nodes: []api.Node{{HTTP: node, Alive: true}}, Routers: c.routers})
		cfg.Nodes = c.targets
		notices := ""
		r := &benchmarkRun{cfg: cfg, admin: newAdminClient(&cfg), onProgress: func(p Progress) { notices += p.Notice }}
		r.workload, _ = findWorkload(cfg.Workload)
		if err := r.prepare(t.Context()); err != nil {
			t.Fatal(err)
		}
		if !slices.Equal(r.cfg.Nodes, []string{c.want}) || r.cfg.clientConfig().FixedNodes != c.wantFixed {
			t.Errorf("%s: the load goes to %v (fixed: %t), want %s (fixed: %t)", name, r.cfg.Nodes, r.cfg.hasFixedNodes, c.want, c.wantFixed)
		}
		if !strings.Contains(notices, c.wantNotice) {
			t.Errorf("%s: the notices are %q, want %q", name, notices, c.wantNotice)
		}
	}
}
