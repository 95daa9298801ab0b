package bench

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"stockade/router/api"
)

// routerCheckTimeout leaves a router time to wait for the status of a node that is down.
const routerCheckTimeout = 5 * time.Second

// findUsableRouters returns the data ports of the cluster's standalone routers that this machine can call. It reports
// its choice, because a run that bypasses routers does not measure what buyers get.
func (r *benchmarkRun) findUsableRouters(ctx context.Context, cluster *api.Cluster) (addresses []string) {
	errs := make([]error, len(cluster.Routers))
	var checks sync.WaitGroup
	for i := range cluster.Routers {
		checks.Go(func() { errs[i] = r.checkRouter(ctx, &cluster.Routers[i], cluster.ClusterID) })
	}
	checks.Wait()
	for i, router := range cluster.Routers {
		if errs[i] != nil {
			r.onProgress(Progress{Notice: fmt.Sprintf("Warning: cannot use router %s: %v", router.ID, errs[i])})
		} else if !slices.Contains(addresses, router.HTTP) {
			addresses = append(addresses, router.HTTP)
		}
	}
	if len(addresses) > 0 {
		r.onProgress(Progress{Notice: "Sending the load to the routers at " + strings.Join(addresses, ", ")})
	} else if len(cluster.Routers) > 0 {
		r.onProgress(Progress{Notice: "Sending the load to the nodes. To include the routers, pass their load balancer with --target."})
	}
	return addresses
}

// checkRouter returns an error unless a router's advertised data port serves the given cluster. A router may listen only
// on another machine's loopback address, or have a certificate that names only its load balancer.
func (r *benchmarkRun) checkRouter(ctx context.Context, router *api.Router, clusterID string) error {
	if !router.Alive {
		return errors.New("it is down")
	}
	if router.HTTP == "" {
		return errors.New("it does not advertise its address")
	}
	ctx, cancel := context.WithTimeout(ctx, routerCheckTimeout)
	defer cancel()
	var nodes api.NodeList
	err := r.clientOfDataPort(router.HTTP).do(ctx, adminRequest{method: http.MethodGet, path: "/v1/nodes", result: &nodes})
	if err == nil && nodes.ClusterID != clusterID {
		return fmt.Errorf("%s belongs to another cluster", router.HTTP)
	}
	return err
}
