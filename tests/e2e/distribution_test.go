package e2e

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/await"
	"stockade/internal/testutil/rounds"
	"stockade/router/api"
	"stockade/tests/harness/proctest"
)

// TestDistributionWithFormat5Nodes sells out SKUs while one node runs the current version and two run the release with
// format 5. The leaders of that release send small stocks back to the anchor shard.
func TestDistributionWithFormat5Nodes(t *testing.T) {
	t.Parallel()
	const shards, onHand = 3, 30
	const attemptTimeout = 5 * time.Second // An attempt with the wrong leaders never succeeds.
	from := releases[2]
	from.skipIfIntermediate(t)
	nodes := proctest.NewNodes(t.TempDir(), from.shardFlags(shards, shards)...)
	for _, node := range nodes {
		node.Program = from.binaryPath(t)
		node.StartWithCleanup(t)
	}
	proctest.StartAll(t, nodes)
	current := nodes[0]
	current.Stop(t)
	current.StartVersion(t, "")
	proctest.WaitUntilHealthy(t, "--ops-url", "http://"+current.Ops)

	// Each attempt uses new SKUs, because leadership may still be moving back to the restarted node.
	var skus []string
	attempt := 0
	rounds.Run(t, attemptTimeout, func(round *rounds.Round) {
		attempt++
		skus = skuPerAnchor(fmt.Sprint("lamp", attempt), shards)
		for _, sku := range skus {
			callAnyNode(t, nodes, http.StatusCreated, http.MethodPut, "/v1/skus/"+sku, "", map[string]any{"on_hand": onHand})
		}
		err := await.Poll(attemptTimeout, func() error {
			for _, sku := range skus {
				if anchorHasReceivedUnits(reconcileStock(t, current.Addresses, sku)) {
					return nil
				}
			}
			return fmt.Errorf("no units of %v came back", skus)
		})
		round.RequireSetup(err == nil, "no old leader returned its share to a new anchor: %v", err)
	})

	for _, sku := range skus {
		for i := range onHand + 1 {
			want := http.StatusCreated
			if i == onHand {
				want = http.StatusConflict
			}
			key := fmt.Sprintf("%s-order-%d", sku, i)
			callAnyNode(t, nodes, want, http.MethodPost, "/v1/reservations", key, api.ReserveRequest{SKU: sku, Quantity: 1})
		}
		if got := reconcileStock(t, current.Addresses, sku); got.Reserved != onHand || !got.SoldOut {
			t.Errorf("%s: expected %d reserved units and none left, got %+v", sku, onHand, got.Sums)
		}
	}
}

// skuPerAnchor returns one SKU name for each anchor shard.
func skuPerAnchor(prefix string, shards int) []string {
	var skus []string
	for i := 0; len(skus) < shards; i++ {
		sku := fmt.Sprintf("%s-%d", prefix, i)
		if int(allocator.AnchorShard(allocator.SKU(sku), shards)) == len(skus) {
			skus = append(skus, sku)
		}
	}
	return skus
}

func anchorHasReceivedUnits(books api.Audit) bool {
	for _, shard := range books.Shards {
		for _, flow := range shard.Flows {
			if shard.Anchor && flow.Received > 0 {
				return true
			}
		}
	}
	return false
}
