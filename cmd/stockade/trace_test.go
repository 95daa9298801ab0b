package main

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
	"stockade/internal/testutil/apitest"
	"stockade/internal/testutil/clitest"
	"stockade/router/api"
)

// receivedSpan is a span as a receiver got it.
type receivedSpan struct {
	*tracepb.Span
	node string // that sent it
}

// TestReservationTrace reserves all units for a buyer whose home must pull them from the anchor, at a node
// that leads no shard: once without and once with the sampled bit. A receiver must get all steps of the
// second from the nodes that took them, and nothing of the first.
func TestReservationTrace(t *testing.T) {
	got := make(chan receivedSpan, 1000)
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var data tracepb.TracesData
		body, err := io.ReadAll(r.Body)
		if err != nil || proto.Unmarshal(body, &data) != nil || r.URL.Path != "/v1/traces" {
			t.Errorf("%s got %d bytes that are no spans: %v", r.URL, len(body), err)
		}
		for _, resource := range data.ResourceSpans {
			for _, s := range resource.ScopeSpans[0].Spans {
				got <- receivedSpan{s, resource.Resource.Attributes[1].Value.GetStringValue()}
			}
		}
	}))
	defer receiver.Close()
	dev := startCLI(t, clitest.OnFreePorts("dev", "--in-use", "2", "--otlp", receiver.URL, "--seed", "a=100,b=100")...)
	router := findNonLeaderNode(t, dev.addrs.Ops)

	// He is the first whose unit is not held at the anchor.
	var b api.SKU
	buyer := 0
	for !slices.ContainsFunc(b.Buckets, func(at api.Bucket) bool { return at.Reserved > 0 && at.Shard != int(allocator.Anchor("b", 2)) }) {
		buyer++
		apitest.MustCall(t, http.StatusCreated, http.MethodPost, router.HTTP, "/v1/reservations", "", api.ReserveRequest{SKU: "b", Quantity: 1, BuyerID: fmt.Sprint(buyer)})
		apitest.MustCall(t, http.StatusOK, http.MethodGet, dev.addrs.Ops, "/v1/skus/b?consistency=strong", "", nil).Decode(t, &b)
	}

	const trace, sender = "4bf92f3577b34da6a3ce929d0e0e4736", "00f067aa0ba902b7"
	for sku, parent := range map[string]string{"a": "00-0af7651916cd43dd8448eb211c80319c-" + sender + "-00", "b": "00-" + trace + "-" + sender + "-01"} {
		body := fmt.Sprintf(`{"sku":%q,"quantity":%d,"buyer_id":"%d"}`, sku, 100-buyer, buyer)
		r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+router.HTTP+"/v1/reservations", strings.NewReader(body))
		r.RequestURI = "" // it is a client's
		r.Header = http.Header{"Content-Type": {"application/json"}, "Traceparent": {parent}}
		if a, err := apitest.Send(apitest.Client, r); err != nil || a.Status != http.StatusCreated {
			t.Fatalf("reserve %s: %v, %d %s", sku, err, a.Status, a.Body)
		}
	}
	dev.stop(t, exitOK) // sends what has ended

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
			t.Errorf("the trace begins at %s with %v", s.node, s)
		case ok && parent.Name == "propose" && s.node != parent.Attributes[0].Value.GetStringValue():
			t.Errorf("%s is told by %s, but was proposed to %v", s.Name, s.node, parent.Attributes)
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

// spanPath names a span after all that it is a step of.
func spanPath(spans map[string]receivedSpan, s receivedSpan) string {
	if parent, ok := spans[string(s.ParentSpanId)]; ok {
		return spanPath(spans, parent) + "/" + s.Name
	}
	return s.Name
}

// findNonLeaderNode finds a node that leads no shard: dev has more nodes than shards.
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
