// Package doctor finds out what is wrong with a cluster and with this machine, and what to do.
package doctor

import (
	"bytes"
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
)

// roundTimeout bounds each of the two rounds of questions. A node takes a second to
// answer for a cluster in which another one does not.
const roundTimeout = 3 * time.Second

// observations is what is known when the checks judge.
type observations struct {
	http    *http.Client
	scheme  string       // of the first URL that answered
	urlErrs []error      // for each URL that was given and did not answer
	cluster api.Cluster  // as the first URL that answered tells it; without nodes: none did
	nodes   []nodeReport // of the nodes in cluster
	machine machineInfo
}

// nodeReport is what a node says when it is asked for itself.
type nodeReport struct {
	api.Node                 // as the first URL tells it
	adminPortErr error       // why the administration port did not answer; then the rest is empty
	cluster      api.Cluster // as this node sees it
	readiness    api.Readiness
	metrics      metrics
	dataPortErr  error // why the selling port did not answer
}

// metrics are what /metrics says, by name.
type metrics map[string]*dto.MetricFamily

// sum adds a metric up; 0 when there is none of that name.
func (m metrics) sum(name string) (sum float64) {
	for _, s := range m[name].GetMetric() {
		sum += s.GetGauge().GetValue() + s.GetCounter().GetValue()
	}
	return sum
}

// Examine looks at the cluster behind some URLs, at this machine, and at the disk of a data directory if
// that is not "".
func Examine(ctx context.Context, client *http.Client, urls []string, dataDir string) []Finding {
	o := &observations{http: client}
	var wg sync.WaitGroup
	wg.Go(func() { o.machine = examineMachine(ctx, dataDir) })
	wg.Go(func() { // first the URLs are asked for the nodes, then these
		o.findCluster(ctx, urls)
		o.queryNodes(ctx)
		o.mergeNodeViews()
	})
	wg.Wait()
	return o.runChecks()
}

// findCluster asks the given URLs for the cluster.
func (o *observations) findCluster(ctx context.Context, urls []string) {
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	clusters, errs := make([]api.Cluster, len(urls)), make([]error, len(urls))
	var wg sync.WaitGroup
	for i, base := range urls {
		wg.Go(func() { errs[i] = o.fetch(ctx, base, "/v1/cluster", &clusters[i]) })
	}
	wg.Wait()
	for i, base := range urls {
		if errs[i] != nil {
			o.urlErrs = append(o.urlErrs, fmt.Errorf("%s: %w", base, errs[i]))
		} else if len(o.cluster.Nodes) == 0 {
			o.cluster = clusters[i]
			o.scheme, _, _ = strings.Cut(base, "//")
		}
	}
}

// queryNodes asks each node of the cluster for itself.
func (o *observations) queryNodes(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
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
		case count[n.Ops] > 1: // it can't be told who answers there
			o.nodes[i].adminPortErr = errors.New("another node advertises the same admin address")
		default:
			wg.Go(func() { o.queryNode(ctx, &o.nodes[i]) })
		}
	}
	wg.Wait()
}

// mergeNodeViews corrects what the first URL tells by what the other nodes see: its node may be the one that is cut off.
func (o *observations) mergeNodeViews() {
	for j := range o.nodes {
		n := &o.nodes[j]
		if n.isStarting() {
			n.Alive, o.cluster.Nodes[j].Alive = true, true
		}
		for i := range min(len(n.cluster.Nodes), len(o.nodes)) { // in the same order, unless one comes or goes
			if o.nodes[i].ID == n.cluster.Nodes[i].ID && n.cluster.Nodes[i].Alive {
				o.nodes[i].Alive, o.cluster.Nodes[i].Alive = true, true
			}
		}
		for i := range min(len(n.cluster.Shards), len(o.cluster.Shards)) {
			if o.cluster.Shards[i].Leader == nil {
				o.cluster.Shards[i] = n.cluster.Shards[i]
			}
		}
		o.cluster.FailureTolerance = max(o.cluster.FailureTolerance, n.cluster.FailureTolerance)
	}
}

// queryNode asks a node's ports at the same time.
func (o *observations) queryNode(ctx context.Context, n *nodeReport) {
	base := o.scheme + "//" + n.Ops
	var wg sync.WaitGroup
	var errs [3]error
	wg.Go(func() { errs[0] = o.fetch(ctx, base, "/v1/cluster", &n.cluster) })
	wg.Go(func() { errs[1] = o.fetch(ctx, base, "/readyz", &n.readiness) })
	wg.Go(func() { errs[2] = o.fetch(ctx, base, "/metrics", &n.metrics) })
	wg.Go(func() { n.dataPortErr = o.fetch(ctx, o.scheme+"//"+n.HTTP, "/v1/nodes", new(api.NodeList)) })
	wg.Wait()
	for _, err := range errs {
		if err != nil {
			*n = nodeReport{Node: n.Node, adminPortErr: err, dataPortErr: n.dataPortErr}
		}
	}
}

// fetch reads a document of a node.
func (o *observations) fetch(ctx context.Context, base, path string, into any) error {
	r := admin.Request{Method: http.MethodGet, Path: path}
	if path == "/readyz" {
		r.Query = map[string]string{"verbose": "1"}
	}
	body, err := admin.New(base, o.http).Do(ctx, r)
	var p *admin.Problem
	if errors.As(err, &p) && path == "/readyz" {
		body, err = p.Document, nil // it lists the shards too
	}
	if err != nil {
		return simplifyRequestError(err)
	}
	if m, ok := into.(*metrics); ok {
		parser := expfmt.NewTextParser(model.UTF8Validation)
		*m, err = parser.TextToMetricFamilies(bytes.NewReader(body))
		return err
	}
	return json.Unmarshal(body, into)
}

// simplifyRequestError says why there was no answer, without the request.
func simplifyRequestError(err error) error {
	var u *url.Error
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("no response within %v", roundTimeout)
	case errors.As(err, &u):
		return u.Err
	}
	return err
}
