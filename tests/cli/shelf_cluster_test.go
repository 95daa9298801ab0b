package cli

// This part of the shelf test starts the cluster, sells, and reads the stock.

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"testing"
	"time"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/router/api"
	"stockade/tests/harness/apitest"
)

// shelfLevels contains some or all stock levels of a SKU, under their names in the API.
type shelfLevels map[string]int64

type shelfCluster struct {
	*runningCommand
	t      *testing.T
	levels map[string]shelfLevels // The last result of readLevels for each SKU.
	// isBeforeUpgrade means that the cluster still has the previous format.
	isBeforeUpgrade bool
}

func startShelfCluster(t *testing.T, activeShards int) *shelfCluster {
	args := clitest.WithFreePortFlags("dev", "--nodes", "1", "--seed", "none", "--shards", "2", "--in-use", strconv.Itoa(activeShards))
	return &shelfCluster{runningCommand: startCLI(t, args...), t: t, levels: map[string]shelfLevels{}}
}

func (c *shelfCluster) advanceClock(to time.Time) {
	advanceDevClock(c.t, c.addrs, api.TimeOf(to))
}

func (c *shelfCluster) create(sku string, units int64) {
	apitest.MustCall(c.t, http.StatusCreated, http.MethodPut, c.addrs.Ops, "/v1/skus/"+sku, "", map[string]any{"on_hand": units})
	c.readLevels(sku)
}

// sell confirms an order, and returns its ID.
func (c *shelfCluster) sell(buyer string, lines []api.Line) string {
	cart := api.ReserveRequest{BuyerID: buyer, Lines: lines}
	var order api.Reservation
	apitest.MustCall(c.t, http.StatusCreated, http.MethodPost, c.addrs.HTTP, "/v1/reservations", buyer, cart).Decode(c.t, &order)
	apitest.MustCall(c.t, http.StatusOK, http.MethodPost, c.addrs.HTTP, "/v1/reservations/"+order.ID+"/confirm", "", nil)
	c.readLevels(lines[0].SKU)
	return order.ID
}

func (c *shelfCluster) readSKU(sku string) (got api.SKU) {
	apitest.MustCall(c.t, http.StatusOK, http.MethodGet, c.addrs.Ops, "/v1/skus/"+sku+"?consistency=strong", "", nil).Decode(c.t, &got)
	return got
}

// readLevels waits until the shards have settled, and then reads the given SKUs into c.levels.
func (c *shelfCluster) readLevels(skus ...string) {
	for i, sku := range skus {
		if i == 0 {
			c.waitUntilSettled(sku)
		}
		got := c.readSKU(sku)
		c.levels[sku] = shelfLevels{
			"on_hand":   got.OnHand,
			"booked":    got.Booked,
			"committed": got.Committed,
			"short":     got.Short,
			"available": got.Available + got.InTransit, // The shards may rebalance their units at any time.
		}
	}
}

// waitUntilSettled waits until all messages between the shards are acknowledged. The reconciliation of any SKU shows that.
func (c *shelfCluster) waitUntilSettled(sku string) {
	await.Eventually(c.t, "the shards have settled", func() error {
		var audit api.Audit
		apitest.MustCall(c.t, http.StatusOK, http.MethodGet, c.addrs.Ops, "/v1/skus/"+sku+"/audit", "", nil).Decode(c.t, &audit)
		if !audit.Balanced {
			c.t.Fatalf("the reconciliation of %s found %q, want no problems", sku, audit.Problems)
		}
		for _, shard := range audit.Shards {
			if !slices.Equal(shard.Vector.Sent, shard.Vector.Acked) {
				return fmt.Errorf("shard %d has unacknowledged messages: %+v", shard.Shard, shard.Vector)
			}
		}
		return nil
	})
}
