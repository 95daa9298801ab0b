package doctor

import (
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
