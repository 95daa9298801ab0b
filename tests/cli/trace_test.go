package cli

import (
	"encoding/hex"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	tracepb "go.opentelemetry.io/proto/slim/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"stockade/allocator"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/suite"
	"stockade/router/api"
	"stockade/tests/harness/apitest"
)

// receivedSpan is a span that the test's OTLP receiver got.
type receivedSpan struct {
	*tracepb.Span
	node string // The node that exported the span.
}

// TestReservationTrace sends two reservations to a node that leads no shard, one without and one with the sampled
// flag. Each takes so many units that the home shard must pull them from the anchor shard. The receiver must get
// every span of the sampled request from the node that did the work, and no span of the other request.
func TestReservationTrace(t *testing.T) {
	suite.Require(t, suite.Slow)
	got := make(chan receivedSpan, 1000)
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var data tracepb.TracesData
		body, err := io.ReadAll(r.Body)
		if err != nil || proto.Unmarshal(body, &data) != nil || r.URL.Path != "/v1/traces" {
			t.Errorf("%s got %d bytes, want OTLP spans at /v1/traces: %v", r.URL, len(body), err)
		}
		for _, resource := range data.ResourceSpans {
			for _, s := range resource.ScopeSpans[0].Spans {
				got <- receivedSpan{s, resource.Resource.Attributes[1].Value.GetStringValue()}
			}
		}
	}))
	defer receiver.Close()
	dev := startCLI(t, clitest.WithFreePortFlags("dev", "--in-use", "2", "--otlp", receiver.URL, "--seed", "a=100,b=100")...)
	router := findNonLeaderNode(t, dev.addrs.Ops)

	// Find a buyer whose home shard is not the anchor shard of SKU b.
	var b api.SKU
	buyer := 0
	for !slices.ContainsFunc(b.Buckets, func(at api.Bucket) bool { return at.Reserved > 0 && at.Shard != int(allocator.AnchorShard("b", 2)) }) {
		buyer++
		apitest.MustCall(t, http.StatusCreated, http.MethodPost, router.HTTP, "/v1/reservations", "", api.ReserveRequest{SKU: "b", Quantity: 1, BuyerID: fmt.Sprint(buyer)})
		apitest.MustCall(t, http.StatusOK, http.MethodGet, dev.addrs.Ops, "/v1/skus/b?consistency=strong", "", nil).Decode(t, &b)
	}

	const trace, sender = "4bf92f3577b34da6a3ce929d0e0e4736", "00f067aa0ba902b7"
	for sku, parent := range map[string]string{"a": "00-0af7651916cd43dd8448eb211c80319c-" + sender + "-00", "b": "00-" + trace + "-" + sender + "-01"} {
		body := fmt.Sprintf(`{"sku":%q,"quantity":%d,"buyer_id":"%d"}`, sku, 100-buyer, buyer)
		r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+router.HTTP+"/v1/reservations", strings.NewReader(body))
		r.RequestURI = "" // A client request must not set this field.
		r.Header = http.Header{"Content-Type": {"application/json"}, "Traceparent": {parent}}
		if a, err := apitest.Send(apitest.PatientClient, r); err != nil || a.Status != http.StatusCreated {
			t.Fatalf("reserving %s returned error %v, status %d and body %s, want status 201", sku, err, a.Status, a.Body)
		}
	}
	dev.stop(t, exitOK) // Stopping flushes the finished spans.

	close(got)
	spans := make(map[string]receivedSpan)
	for s := range got {
		spans[string(s.SpanId)] = s
	}
	paths := make(map[string]bool)
	for _, s := range spans {
		paths[spanPath(spans, s)] = true
		if hex.EncodeToString(s.TraceId) != trace || s.EndTimeUnixNano < s.StartTimeUnixNano {
			t.Errorf("a span is of another trace, or ends before it starts: %v", s)
		}
		parent, ok := spans[string(s.ParentSpanId)]
		switch {
		case !ok && (hex.EncodeToString(s.ParentSpanId) != sender || s.node != router.ID):
			t.Errorf("the root span is from node %s, want it from the receiving node with the client's parent: %v", s.node, s)
		case ok && parent.Name == "propose" && s.node != parent.Attributes[0].Value.GetStringValue():
			t.Errorf("span %s is from node %s, want the node that received the proposal: %v", s.Name, s.node, parent.Attributes)
		}
	}
	want := []string{
		"POST /v1/reservations", "POST /v1/reservations/propose",
		"POST /v1/reservations/propose/apply", "POST /v1/reservations/propose/commit", "POST /v1/reservations/propose/queue",
		"POST /v1/reservations/propose/wait", "POST /v1/reservations/propose/wait/pull", "POST /v1/reservations/propose/wait/pull/propose",
		"POST /v1/reservations/propose/wait/pull/propose/apply", "POST /v1/reservations/propose/wait/pull/propose/commit",
		"POST /v1/reservations/propose/wait/pull/propose/queue",
	}
	if have := slices.Sorted(maps.Keys(paths)); !slices.Equal(have, want) {
		t.Errorf("the steps are\n%s\nwant\n%s", strings.Join(have, "\n"), strings.Join(want, "\n"))
	}
}

// spanPath returns the names of a span's ancestors and of the span itself, joined by slashes.
func spanPath(spans map[string]receivedSpan, s receivedSpan) string {
	if parent, ok := spans[string(s.ParentSpanId)]; ok {
		return spanPath(spans, parent) + "/" + s.Name
	}
	return s.Name
}

// findNonLeaderNode returns a node that leads no shard. A development cluster has more nodes than shards.
func findNonLeaderNode(t *testing.T, ops string) api.Node {
	t.Helper()
	var cluster api.Cluster
	apitest.MustCall(t, http.StatusOK, http.MethodGet, ops, "/v1/cluster", "", nil).Decode(t, &cluster)
	i := slices.IndexFunc(cluster.Nodes, func(n api.Node) bool {
		return !slices.ContainsFunc(cluster.Shards, func(s api.Shard) bool { return s.Leader != nil && *s.Leader == n.ID })
	})
	if i < 0 {
		t.Fatalf("every node leads a shard: %+v", cluster.Shards)
	}
	return cluster.Nodes[i]
}
