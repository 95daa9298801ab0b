package doctor

import (
	"context"
	"crypto/x509"
	"errors"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"

	"stockade/cmd/stockade/admin"
	"stockade/internal/wording"
	"stockade/router/api"
	"stockade/router/diagnose"
)

// routerReport holds the responses of one standalone router to doctor's requests.
type routerReport struct {
	api.Router                 // The router's entry in the cluster status.
	skipReason   string        // Why doctor did not query a router that is alive, or "".
	adminPortErr error         // If the admin port failed, readiness and metrics are empty.
	adminClient  *admin.Client // It is nil unless the admin port has responded.
	readiness    api.Readiness
	metrics      metrics
	dataPortErr  error // Why the data port did not respond, or nil.
}

// commonCertificateName is in every certificate that "stockade certs create" issues. Routers often share a
// certificate that names only their load balancer, as on Kubernetes.
const commonCertificateName = "localhost"

// RouterAccess has either a client for the admin port of a standalone router, or the reason why there is none.
type RouterAccess struct {
	ID     string
	Client *admin.Client
	Err    error
}

// FindRouters returns the standalone routers that Examine reports for the same arguments.
func FindRouters(ctx context.Context, client *http.Client, urls []string) (routers []RouterAccess) {
	o := &observations{http: client, adminURLs: urls}
	o.fetchClusterStatus(ctx, urls)
	o.queryRouters(ctx)
	for i := range o.routers {
		r := &o.routers[i]
		access := RouterAccess{ID: r.ID, Client: r.adminClient, Err: r.adminPortErr}
		if !r.Alive {
			access.Err = errors.New("the router is down")
		} else if r.skipReason != "" {
			access.Err = errors.New(r.skipReason)
		}
		routers = append(routers, access)
	}
	return routers
}

// mergeRouters adds the routers of another status of the same cluster. A router without gossip is listed only in its
// own status.
func (o *observations) mergeRouters(other *api.Cluster) {
	for _, r := range other.Routers {
		known := slices.ContainsFunc(o.cluster.Routers, func(known api.Router) bool { return known.ID == r.ID })
		if !known && other.ClusterID == o.cluster.ClusterID {
			o.cluster.Routers = append(o.cluster.Routers, r)
		}
	}
}

// queryRouters queries all live routers concurrently and fills in o.routers.
func (o *observations) queryRouters(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, examinationStepTimeout)
	defer cancel()
	routersByAddr := make(map[string]int)
	for _, r := range o.cluster.Routers {
		routersByAddr[r.Ops]++
	}
	o.routers = make([]routerReport, len(o.cluster.Routers))
	var wg sync.WaitGroup
	for i, router := range o.cluster.Routers {
		r := &o.routers[i]
		r.Router = router
		switch {
		case !r.Alive:
		case r.Ops == "":
			r.skipReason = "its version does not advertise its addresses"
		case routersByAddr[r.Ops] > 1: // A response could come from either router.
			r.skipReason = "another router also advertises the admin address " + r.Ops
		case o.isOnUnknownMachine(r.Ops):
			r.skipReason = "its admin port listens only on " + r.Ops
		default:
			wg.Go(func() { o.queryRouter(ctx, r) })
		}
	}
	wg.Wait()
}

// isOnUnknownMachine reports whether addr is a loopback address that may belong to another machine. A request to it
// could reach the wrong process.
func (o *observations) isOnUnknownMachine(addr string) bool {
	isGiven := slices.ContainsFunc(o.adminURLs, func(url string) bool { return strings.HasSuffix(url, "//"+addr) })
	hasRemoteNodes := slices.ContainsFunc(o.cluster.Nodes, func(n api.Node) bool { return n.Ops != "" && !isLoopback(n.Ops) })
	return isLoopback(addr) && hasRemoteNodes && !isGiven
}

func isLoopback(addr string) bool {
	host, _, _ := net.SplitHostPort(addr)
	return host == "localhost" || net.ParseIP(host).IsLoopback()
}

// queryRouter requests a router's readiness and metrics, and probes its data port.
func (o *observations) queryRouter(ctx context.Context, r *routerReport) {
	client := o.http
	base := o.scheme + "//" + r.Ops
	err := fetch(ctx, client, base, "/readyz", &r.readiness)
	if _, wrongName := errors.AsType[x509.HostnameError](err); wrongName {
		client = admin.WithServerName(client, commonCertificateName)
		err = fetch(ctx, client, base, "/readyz", &r.readiness)
	}
	if err == nil {
		err = fetch(ctx, client, base, "/metrics", &r.metrics)
	}
	if err != nil {
		*r = routerReport{Router: r.Router, adminPortErr: err}
		return
	}
	r.adminClient = admin.New(base, client)
	r.dataPortErr = o.probeRouterDataPort(ctx, client, r.HTTP)
}

// probeRouterDataPort returns an error if the data port at addr should be reachable but does not respond.
func (o *observations) probeRouterDataPort(ctx context.Context, client *http.Client, addr string) error {
	if addr == "" || o.isOnUnknownMachine(addr) {
		return nil
	}
	return fetch(ctx, client, o.scheme+"//"+addr, "/v1/nodes", new(api.NodeList))
}

// checkRouters reports each live router. Package diagnose reports those that are down.
func checkRouters(o *observations) (found []Finding) {
	for i := range o.routers {
		if r := &o.routers[i]; r.Alive {
			found = append(found, o.examineRouter(r))
		}
	}
	return found
}

// examineRouter returns the most serious finding about a live router.
func (o *observations) examineRouter(r *routerReport) Finding {
	const showLog = "journalctl -u stockade@router -n 100"
	resident := r.metrics.sum("process_resident_memory_bytes")
	limit := r.metrics.sum("go_gc_gomemlimit_bytes")
	unreachable := o.shardsThatRouterCannotReach(r)
	switch {
	case r.skipReason != "":
		return newFinding(levelOK, "", "router %s is running, but was not examined, because %s", r.ID, r.skipReason)
	case isStartingError(r.adminPortErr):
		return newFinding(levelWarning, "Check again shortly. The router's log shows what it is waiting for",
			"router %s is starting", r.ID).withRemedy("StockadeDown", showLog, r.ID)
	case o.certificateFailure(r.adminPortErr) != nil: // checkCertificates reports the failure.
		return newFinding(levelOK, "", "router %s is running, but was not examined, because a certificate check failed", r.ID)
	case r.adminPortErr != nil:
		return newFinding(levelWarning, "Check that the router is running, and run doctor from a machine that can reach its admin port",
			"the admin port of router %s is unreachable from this machine (%v)", r.ID, r.adminPortErr).withRemedy("StockadeDown", showLog, r.ID)
	case len(unreachable) > 0:
		return newFinding(LevelProblem, "Allow connections from the router to the peer port of every node",
			"requests through router %s fail: it cannot reach the leader of %s", r.ID, api.ShardList(unreachable)).withRemedy("StockadeCutOff", showLog, r.ID)
	case r.dataPortErr != nil && o.certificateFailure(r.dataPortErr) == nil:
		return newFinding(levelWarning, "Make sure that your API clients can connect to the data port",
			"the data port of router %s is unreachable from this machine (%v)", r.ID, r.dataPortErr)
	case limit > 0 && resident > maxRouterMemoryRatio*limit:
		return newFinding(levelWarning, "Give the router more memory, or add routers",
			"router %s is using %s of its memory limit of %s", r.ID, wording.Size(uint64(resident)), wording.Size(uint64(limit)))
	}
	return newFinding(levelOK, "", "router %s is running and reachable", r.ID)
}

// shardsThatRouterCannotReach returns the active shards that are open and have a leader, but are unusable from a router.
func (o *observations) shardsThatRouterCannotReach(r *routerReport) (shards []int) {
	active := diagnose.ActiveShards(&o.cluster)
	for _, s := range r.readiness.Shards {
		if !s.Ready && s.Shard < len(active) && active[s.Shard].Leader != nil && !active[s.Shard].Restoring {
			shards = append(shards, s.Shard)
		}
	}
	return shards
}
