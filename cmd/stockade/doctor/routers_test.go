package doctor

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"stockade/router/api"
)

// TestRouterOnUnknownMachineIsNotQueried checks that doctor does not mistake a local process for a remote router that
// listens only on a loopback address.
func TestRouterOnUnknownMachineIsNotQueried(t *testing.T) {
	o := healthyObservations(t)
	o.cluster.Routers = []api.Router{{ID: "r1", Alive: true, Ops: "127.0.0.1:1"}}
	o.queryRouters(t.Context())
	if r := o.routers[0]; r.skipReason == "" || r.adminPortErr != nil {
		t.Errorf("the router's report is %+v, want it to be skipped", r)
	}
}

// TestRoutersWithSameAddressAreNotQueried covers routers that each listen on the loopback address of their own machine.
// The process at the given URL must not be taken for all of them.
func TestRoutersWithSameAddressAreNotQueried(t *testing.T) {
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	addr := server.Listener.Addr().String()
	o := healthyObservations(t)
	o.http, o.scheme, o.adminURLs = server.Client(), "http:", []string{server.URL}
	o.cluster.Routers = []api.Router{{ID: "r1", Alive: true, Ops: addr}, {ID: "r2", Alive: true, Ops: addr}}
	o.queryRouters(t.Context())
	for _, r := range o.routers {
		if r.skipReason == "" {
			t.Errorf("the router's report is %+v, want it to be skipped", r)
		}
	}
}
