// Package doctor implements "stockade doctor". It diagnoses problems with a running cluster and with the local
// machine, and recommends fixes.
package doctor

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"stockade/cmd/stockade/admin"
	"stockade/router/api"
	"stockade/router/diagnose"
	"stockade/router/problems"
)

// examinationStepTimeout limits each step of the examination: finding the cluster, querying its nodes, and testing the
// disk. A node needs a second to return the cluster status if another node is unresponsive.
const examinationStepTimeout = 3 * time.Second

// observations holds everything that doctor has collected about the cluster and the machine. The checks read it.
type observations struct {
	http         *http.Client
	adminURLs    []string // The URLs that the user gave.
	scheme       string   // The scheme of the first URL that responded, such as "https:".
	adminURLErrs []error  // One error for each given URL that failed.
	// The status from the first URL that responded. It has no nodes if none did.
	cluster api.Cluster
	nodes   []nodeReport   // One report for each node in cluster.
	routers []routerReport // One report for each router in cluster.
	machine machineInfo
}

// nodeReport holds the responses of one node to doctor's requests.
type nodeReport struct {
	api.Node                 // The node's entry in the cluster status.
	adminPortErr error       // If the admin port failed, cluster, readiness and metrics are empty.
	clusterView  api.Cluster // The cluster status as this node sees it.
	readiness    api.Readiness
	metrics      metrics
	dataPortErr  error         // Why the data port did not respond, or nil.
	clockOffset  time.Duration // How far the node's clock is ahead of this machine's. It is zero if that is unknown.
}

// metrics holds the metric families from a node's /metrics endpoint, by name.
type metrics map[string]*dto.MetricFamily

// sum returns the sum of all series of a gauge or counter. It returns 0 if the metric does not exist, so a check
// that draws a conclusion from 0 needs a measurement.
func (m metrics) sum(name string) (sum float64) {
	for _, s := range m[name].GetMetric() {
		sum += s.GetGauge().GetValue() + s.GetCounter().GetValue()
	}
	return sum
}

// labelValue returns the value of a series' label. It returns "" if the series has no such label.
func labelValue(series *dto.Metric, name string) string {
	for _, label := range series.GetLabel() {
		if label.GetName() == name {
			return label.GetValue()
		}
	}
	return ""
}

// Examine runs all checks on the cluster at the given admin URLs and on this machine, and returns the findings. If
// dataDir is not empty, it also checks the disk of that directory.
func Examine(ctx context.Context, client *http.Client, urls []string, dataDir string) []Finding {
	o := &observations{http: client, adminURLs: urls}
	var wg sync.WaitGroup
	wg.Go(func() { o.machine = examineMachine(ctx, dataDir) })
	wg.Go(func() { // Get the list of nodes and routers from the URLs, and then query each of them.
		o.fetchClusterStatus(ctx, urls)
		var queries sync.WaitGroup
		queries.Go(func() { o.queryNodes(ctx) })
		queries.Go(func() { o.queryRouters(ctx) })
		queries.Wait()
		o.mergeNodeViews()
	})
	wg.Wait()
	return o.runChecks()
}

// fetchClusterStatus requests the cluster status from all URLs concurrently, and keeps that of the first URL that
// succeeds. It prefers any status to that of a node that cannot open connections.
func (o *observations) fetchClusterStatus(ctx context.Context, urls []string) {
	ctx, cancel := context.WithTimeout(ctx, examinationStepTimeout)
	defer cancel()
	clusters, errs := make([]api.Cluster, len(urls)), make([]error, len(urls))
	var wg sync.WaitGroup
	for i, base := range urls {
		wg.Go(func() { errs[i] = fetch(ctx, o.http, base, "/v1/cluster", &clusters[i]) })
	}
	wg.Wait()
	for i, base := range urls {
		if len(o.cluster.Nodes) == 0 {
			o.scheme, _, _ = strings.Cut(base, "//")
		}
		if errs[i] == nil && len(clusters[i].Nodes) == 0 {
			errs[i] = errors.New("the response lists no nodes")
		}
		if errs[i] != nil {
			o.adminURLErrs = append(o.adminURLErrs, fmt.Errorf("%s: %w", base, errs[i]))
		} else if len(o.cluster.Nodes) == 0 {
			o.cluster = clusters[i]
		} else if diagnose.UnknownStateFinding(&o.cluster) != nil && clusters[i].ClusterID == o.cluster.ClusterID {
			first := o.cluster
			o.cluster = clusters[i]
			o.mergeRouters(&first)
		} else {
			o.mergeRouters(&clusters[i])
		}
	}
}

// queryNodes queries all nodes of the cluster concurrently and fills in o.nodes.
func (o *observations) queryNodes(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, examinationStepTimeout)
	defer cancel()
	count := make(map[string]int)
	for _, n := range o.cluster.Nodes {
		count[n.Ops]++
	}
	o.nodes = make([]nodeReport, len(o.cluster.Nodes))
	var wg sync.WaitGroup
	for i, n := range o.cluster.Nodes {
		o.nodes[i].Node = n
		switch {
		case n.Ops == "":
			o.nodes[i].adminPortErr = errors.New("the node has not advertised its addresses yet")
		case count[n.Ops] > 1: // A response could come from either node.
			o.nodes[i].adminPortErr = errors.New("another node advertises the same admin address")
		default:
			wg.Go(func() { o.queryNode(ctx, &o.nodes[i]) })
		}
	}
	wg.Wait()
}

// mergeNodeViews corrects the cluster status with the views of all nodes. The node that supplied the status may be
// the one that is cut off from the others.
func (o *observations) mergeNodeViews() {
	for j := range o.nodes {
		n := &o.nodes[j]
		// All views list the nodes in the same order, unless a node is joining or leaving.
		for i := range min(len(n.clusterView.Nodes), len(o.nodes)) {
			seen, merged := n.clusterView.Nodes[i], &o.cluster.Nodes[i]
			if merged.ID != seen.ID || !seen.Alive {
				continue
			}
			if !merged.Alive {
				*merged = seen
			}
			o.nodes[i].Node = *merged
		}
		for i := range min(len(n.clusterView.Shards), len(o.cluster.Shards)) {
			if o.cluster.Shards[i].Leader == nil {
				o.cluster.Shards[i] = n.clusterView.Shards[i]
			}
			o.cluster.Shards[i].TimeLagSeconds = cmp.Or(o.cluster.Shards[i].TimeLagSeconds, n.clusterView.Shards[i].TimeLagSeconds)
		}
	}
	o.cluster.FailureTolerance = diagnose.FailureTolerance(&o.cluster)
	// A node that is starting is not down, but it cannot take over from another node yet.
	for i := range o.nodes {
		if o.nodes[i].isStarting() {
			o.nodes[i].Alive, o.cluster.Nodes[i].Alive = true, true
		}
	}
}

// queryNode requests a node's cluster status, readiness, metrics and time, and probes its data port, all concurrently.
func (o *observations) queryNode(ctx context.Context, n *nodeReport) {
	base := o.scheme + "//" + n.Ops
	var wg sync.WaitGroup
	var errs [3]error
	wg.Go(func() { errs[0] = fetch(ctx, o.http, base, "/v1/cluster", &n.clusterView) })
	wg.Go(func() { errs[1] = fetch(ctx, o.http, base, "/readyz", &n.readiness) })
	wg.Go(func() { errs[2] = fetch(ctx, o.http, base, "/metrics", &n.metrics) })
	wg.Go(func() { n.dataPortErr = fetch(ctx, o.http, o.scheme+"//"+n.HTTP, "/v1/nodes", new(api.NodeList)) })
	wg.Go(func() {
		if now, err := admin.New(base, o.http).ServerTime(ctx, admin.WallClock); err == nil {
			n.clockOffset = time.Until(now)
		}
	})
	wg.Wait()
	for _, err := range errs {
		if err != nil {
			*n = nodeReport{Node: n.Node, adminPortErr: err, dataPortErr: n.dataPortErr}
		}
	}
}

// fetch gets a path from a node or router and decodes the response into target, as metrics or as JSON.
func fetch(ctx context.Context, client *http.Client, base, path string, target any) error {
	r := admin.Request{Method: http.MethodGet, Path: path}
	if path == "/readyz" {
		r.Query = map[string]string{"verbose": "1"}
	}
	body, err := admin.New(base, client).Do(ctx, r)
	if p, ok := errors.AsType[*admin.Problem](err); ok && path == "/readyz" && p.Code == problems.NotReady {
		body, err = p.RawBody, nil // A "not ready" response also lists the shards.
	}
	if err != nil {
		return simplifyRequestError(err)
	}
	if m, ok := target.(*metrics); ok {
		parser := expfmt.NewTextParser(model.UTF8Validation)
		*m, err = parser.TextToMetricFamilies(bytes.NewReader(body))
		return err
	}
	return json.Unmarshal(body, target)
}

// simplifyRequestError returns the cause of a failed request without the method and the URL.
func simplifyRequestError(err error) error {
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("no response within %v", examinationStepTimeout)
	}
	if u, ok := errors.AsType[*url.Error](err); ok {
		return u.Err
	}
	return err
}
