package e2e

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"stockade/internal/testutil/await"
	"stockade/router/api"
)

const (
	// soakWarmUpEventBytes is more than the memory in which a node keeps its recent events (shard.nodeEventBufferBytes).
	soakWarmUpEventBytes = 36 << 20
	soakWarmUpTimeout    = 10 * time.Minute
)

// fillEventBuffers creates large events until the nodes' buffers are full. The steady load alone would take most of an
// hour for that, and the growth would hide a leak.
func (s *soakShoppers) fillEventBuffers(t *testing.T) {
	t.Helper()
	const sku = "warm-up"
	s.cluster.administer(t, http.MethodPut, "/v1/skus/"+sku, map[string]any{"on_hand": 1_000_000})
	run := startLoad(atFullSpeed, func(int) error {
		request := api.ReserveRequest{SKU: sku, Quantity: 1, TTLSeconds: 3, BuyerID: randomText(128), Reference: randomText(255)}
		_, err := s.client.Reserve(t.Context(), "", request)
		return err
	})
	defer run.expectNoFailures(t, "reservations of the warm-up")
	run.stopAfter(func() {
		await.EventuallyWithin(t, "the event buffers are full", soakWarmUpTimeout, func() error {
			// Random text takes about as much space in the compressed history as in memory.
			stored := readMetricsWith(t, s.cluster.asStaff, s.cluster.nodes[0].Ops).sum("stockade_event_history_bytes")
			if stored < soakWarmUpEventBytes {
				return fmt.Errorf("the event history has %.0f of %d bytes", stored, soakWarmUpEventBytes)
			}
			return nil
		})
	})
	t.Logf("the warm-up created %d reservations in %v", run.succeeded, run.duration.Round(time.Second))
}

func randomText(length int) string {
	var text strings.Builder
	for text.Len() < length {
		text.WriteString(rand.Text())
	}
	return text.String()[:length]
}
