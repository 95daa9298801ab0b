package shardrpc

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"stockade/shard/transport/peerhttp"
)

var errLimitExceeded = errors.New("the request exceeds a limit")

// RegisterHTTPHandlers adds the handlers through which node serves the reads of other nodes and routers.
// RegisterPeernetHandlers does the same for proposals, stock reads and short reads.
func RegisterHTTPHandlers(mux *http.ServeMux, node Node) {
	peerhttp.Handle(mux, "/buckets", validated(node.ReadBuckets))
	peerhttp.Handle(mux, "/skus", validated(node.ListSKUs))
	peerhttp.Handle(mux, "/exist", validated(node.LookupSKUs))
	peerhttp.Handle(mux, "/open", validated(node.SearchReservations))
	peerhttp.Handle(mux, "/bulk-job", validated(node.ReadBulkJob))
	peerhttp.Handle(mux, "/prefix", validated(node.CheckPrefix))
	peerhttp.Handle(mux, "/reservation", node.ReadReservation)
	peerhttp.Handle(mux, "/time-advance", node.PreviewTimeAdvance)
	peerhttp.Handle(mux, "/samples", node.ReadConsoleSamples)
	peerhttp.Handle(mux, "/router-samples", func(ctx context.Context, samples []byte) (struct{}, error) {
		return struct{}{}, node.AddConsoleSamples(ctx, samples)
	})
	peerhttp.Handle(mux, "/history", node.CallSalesHistory)
	peerhttp.Handle(mux, "/status", func(ctx context.Context, r statusRequest) (Status, error) {
		s, err := node.Status(ctx)
		if err != nil {
			return s, err
		}
		return s, r.checkIdentity(s)
	})
	peerhttp.HandleStreaming(mux, "/split-filter", func(ctx context.Context, _ struct{}, send func(SplitFilterResponse) error) error {
		response, err := node.ReadSplitFilter(ctx)
		if err != nil {
			return err
		}
		return response.sendInParts(send)
	})
	peerhttp.HandleStreaming(mux, "/events", func(ctx context.Context, r EventsRequest, send func(eventsChunk) error) error {
		a, err := node.ReadEvents(ctx, r, func(entries []byte) error { return sendEventEntries(entries, send) })
		if err != nil {
			return err
		}
		return send(eventsChunk{EventsResponse: a})
	})
}

// validated returns a handler that passes on only the requests within the protocol's limits.
func validated[Q interface{ isValid() bool }, A any](handler func(context.Context, Q) (A, error)) func(context.Context, Q) (A, error) {
	return func(ctx context.Context, q Q) (a A, err error) {
		if !q.isValid() {
			return a, errLimitExceeded
		}
		return handler(ctx, q)
	}
}

// statusRequest names the node and the cluster that the sender expects, so that an outdated address cannot return
// the status of a different node. Either field may be empty.
type statusRequest struct {
	Node    NodeID `json:"Node"`
	Cluster string `json:"Cluster"`
}

// checkIdentity returns an error if self is not the status of the node and cluster that the sender expects.
func (r statusRequest) checkIdentity(self Status) error {
	if r.Node != "" && self.Node != "" && r.Node != self.Node {
		return fmt.Errorf("this is node %q, not %q", self.Node, r.Node)
	}
	if r.Cluster != "" && self.ClusterID != "" && r.Cluster != self.ClusterID {
		return fmt.Errorf("this node belongs to cluster %q, not %q", self.ClusterID, r.Cluster)
	}
	return nil
}

// eventsChunk is one part of the streamed response to an EventsRequest. The last chunk has the EventsResponse and
// no entries.
type eventsChunk struct {
	Entries []byte `json:"Entries"`
	// Continued means that Entries ends at an arbitrary byte, and that the next chunk continues it.
	Continued bool `json:"Continued,omitzero"`
	EventsResponse
}

// maxEventsChunkLen is the most bytes of entries that fit one JSON document as base64.
const maxEventsChunkLen = (peerhttp.MaxDocumentSize - 1024) / 4 * 3

// sendEventEntries sends a page of entries in as many chunks as it needs. The events of many large carts can exceed
// one chunk.
func sendEventEntries(entries []byte, send func(eventsChunk) error) error {
	for len(entries) > maxEventsChunkLen {
		if err := send(eventsChunk{Entries: entries[:maxEventsChunkLen], Continued: true}); err != nil {
			return err
		}
		entries = entries[maxEventsChunkLen:]
	}
	return send(eventsChunk{Entries: entries})
}
