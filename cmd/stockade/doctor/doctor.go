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

// timeout bounds each of the two rounds of questions. A node takes a second to
// answer for a cluster in which another one does not.
const timeout = 3 * time.Second

// examination is what is known when the checks judge.
type examination struct {
	http    *http.Client
	scheme  string        // of the first URL that answered
	silent  []error       // for each URL that was given and did not answer
	cluster api.Cluster   // as the first URL that answered tells it; without nodes: none did
	nodes   []nodeAnswers // of the nodes in cluster
	machine machine
}

// nodeAnswers is what a node says when it is asked for itself.
type nodeAnswers struct {
	api.Node             // as the first URL tells it
	err      error       // why the administration port did not answer; then the rest is empty
	cluster  api.Cluster // as this node sees it
	ready    api.Readiness
	metrics  metrics
	selling  error // why the selling port did not answer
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
	x := &examination{http: client}
	var looking sync.WaitGroup
	looking.Go(func() { x.machine = examineMachine(ctx, dataDir) })
	looking.Go(func() { // first the URLs are asked for the nodes, then these
		x.findCluster(ctx, urls)
		x.askNodes(ctx)
		x.merge()
	})
	looking.Wait()
	return x.judge()
}

// findCluster asks the given URLs for the cluster.
func (x *examination) findCluster(ctx context.Context, urls []string) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	clusters, errs := make([]api.Cluster, len(urls)), make([]error, len(urls))
	var asking sync.WaitGroup
	for i, base := range urls {
		asking.Go(func() { errs[i] = x.ask(ctx, base, "/v1/cluster", &clusters[i]) })
	}
	asking.Wait()
	for i, base := range urls {
		if errs[i] != nil {
			x.silent = append(x.silent, fmt.Errorf("%s: %w", base, errs[i]))
		} else if len(x.cluster.Nodes) == 0 {
			x.cluster = clusters[i]
			x.scheme, _, _ = strings.Cut(base, "//")
		}
	}
}

// askNodes asks each node of the cluster for itself.
func (x *examination) askNodes(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	count := make(map[string]int)
	for _, n := range x.cluster.Nodes {
		count[n.Ops]++
	}
	x.nodes = make([]nodeAnswers, len(x.cluster.Nodes))
	var asking sync.WaitGroup
	for i, n := range x.cluster.Nodes {
		x.nodes[i].Node = n
		switch {
		case n.Ops == "":
			x.nodes[i].err = errors.New("the node has not advertised its addresses yet")
		case count[n.Ops] > 1: // it can't be told who answers there
			x.nodes[i].err = errors.New("another node advertises the same admin address")
		default:
			asking.Go(func() { x.askNode(ctx, &x.nodes[i]) })
		}
	}
	asking.Wait()
}

// merge corrects what the first URL tells by what the other nodes see: its node may be the one that is cut off.
func (x *examination) merge() {
	for j := range x.nodes {
		n := &x.nodes[j]
		if n.starting() {
			n.Alive, x.cluster.Nodes[j].Alive = true, true
		}
		for i := range min(len(n.cluster.Nodes), len(x.nodes)) { // in the same order, unless one comes or goes
			if x.nodes[i].ID == n.cluster.Nodes[i].ID && n.cluster.Nodes[i].Alive {
				x.nodes[i].Alive, x.cluster.Nodes[i].Alive = true, true
			}
		}
		for i := range min(len(n.cluster.Shards), len(x.cluster.Shards)) {
			if x.cluster.Shards[i].Leader == nil {
				x.cluster.Shards[i] = n.cluster.Shards[i]
			}
		}
		x.cluster.FailureTolerance = max(x.cluster.FailureTolerance, n.cluster.FailureTolerance)
	}
}

// askNode asks a node's ports at the same time.
func (x *examination) askNode(ctx context.Context, n *nodeAnswers) {
	base := x.scheme + "//" + n.Ops
	var asking sync.WaitGroup
	var errs [3]error
	asking.Go(func() { errs[0] = x.ask(ctx, base, "/v1/cluster", &n.cluster) })
	asking.Go(func() { errs[1] = x.ask(ctx, base, "/readyz", &n.ready) })
	asking.Go(func() { errs[2] = x.ask(ctx, base, "/metrics", &n.metrics) })
	asking.Go(func() { n.selling = x.ask(ctx, x.scheme+"//"+n.HTTP, "/v1/nodes", new(api.NodeList)) })
	asking.Wait()
	for _, err := range errs {
		if err != nil {
			*n = nodeAnswers{Node: n.Node, err: err, selling: n.selling}
		}
	}
}

// ask reads a document of a node.
func (x *examination) ask(ctx context.Context, base, path string, into any) error {
	r := admin.Request{Method: http.MethodGet, Path: path}
	if path == "/readyz" {
		r.Query = map[string]string{"verbose": "1"}
	}
	body, err := admin.New(base, x.http).Do(ctx, r)
	var p *admin.Problem
	if errors.As(err, &p) && path == "/readyz" {
		body, err = p.Document, nil // it lists the shards too
	}
	if err != nil {
		return plainly(err)
	}
	if m, ok := into.(*metrics); ok {
		parser := expfmt.NewTextParser(model.UTF8Validation)
		*m, err = parser.TextToMetricFamilies(bytes.NewReader(body))
		return err
	}
	return json.Unmarshal(body, into)
}

// plainly says why there was no answer, without the request.
func plainly(err error) error {
	var u *url.Error
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("no response within %v", timeout)
	case errors.As(err, &u):
		return u.Err
	}
	return err
}
