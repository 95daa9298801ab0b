package e2e

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"testing"

	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/testseed"
	"stockade/raftfsm/format"
	"stockade/router/api"
	"stockade/router/client"
	"stockade/tests/harness/proctest"
)

// TestSaleSellsOutDuringUpgrade runs a sale across each step of a rolling upgrade from format 6, whose leaders read
// stock with other messages. Leaders of both versions must sell every SKU to exactly zero.
func TestSaleSellsOutDuringUpgrade(t *testing.T) {
	t.Parallel()
	from := releases[slices.IndexFunc(releases, func(r *release) bool { return r.format == format.Version6 })]
	from.skipIfIntermediate(t)
	nodes := from.startCluster(t, sixShardLayout).nodes
	for _, node := range nodes {
		sellOutCatalog(t, nodes, node.ID, func() {
			node.Stop(t)
			node.StartVersion(t, "")
			proctest.WaitUntilHealthy(t, "--ops-url", "http://"+node.Ops)
			leadEvenShards(t, node)
		})
	}
	sellOutCatalog(t, nodes, "finalized", func() { finishUpgrade(t, nodes...) })
}

// sellOutCatalog creates SKUs, and sells them until every buyer has been told that each one is sold out. It calls
// interrupt when a third of the units are sold.
func sellOutCatalog(t *testing.T, nodes []*proctest.Process, prefix string, interrupt func()) {
	t.Helper()
	const skuCount, onHand, buyers = 8, 45, 16
	var skus []string
	for i := range skuCount {
		skus = append(skus, fmt.Sprintf("%s-%d", prefix, i))
		callAnyNode(t, nodes, http.StatusCreated, http.MethodPut, "/v1/skus/"+skus[i], "", map[string]any{"on_hand": onHand})
	}
	shop, err := client.New(client.Config{Nodes: []string{nodes[0].HTTP, nodes[1].HTTP, nodes[2].HTTP}, Timeout: clitest.Timeout})
	if err != nil {
		t.Fatal(err)
	}
	defer shop.Close()

	soldUnits := make(chan string) // Without a buffer, the buyers cannot finish the sale before the interruption.
	random := testseed.Rand(t)
	var running sync.WaitGroup
	for range buyers {
		running.Go(func() {
			if err := buyCartsUntilSoldOut(t.Context(), shop, random, slices.Clone(skus), soldUnits); err != nil {
				t.Errorf("a buyer failed: %v", err)
			}
		})
	}
	go func() { // This goroutine ends with the last buyer.
		running.Wait()
		close(soldUnits)
	}()
	soldBySKU := make(map[string]int)
	total := 0
	for sku := range soldUnits {
		soldBySKU[sku]++
		total++
		if total == skuCount*onHand/3 {
			interrupt()
		}
	}
	for _, sku := range skus {
		stock := reconcileStock(t, nodes[0].Addresses, sku)
		if soldBySKU[sku] != onHand || stock.Reserved != onHand {
			t.Errorf("buyers got %d units of %s, and the cluster reports %+v, want %d reserved units", soldBySKU[sku], sku, stock.Sums, onHand)
		}
	}
}

// buyCartsUntilSoldOut reserves carts of up to three SKUs, and sends the SKU of each reserved unit to the channel. It
// stops asking for a SKU after the first rejection that names it.
func buyCartsUntilSoldOut(ctx context.Context, shop *client.Client, random *rand.Rand, skus []string, soldUnits chan<- string) error {
	for len(skus) > 0 {
		cart := api.ReserveRequest{TTLSeconds: 900}
		for _, i := range random.Perm(len(skus))[:min(len(skus), 1+random.IntN(3))] {
			cart.Lines = append(cart.Lines, api.Line{SKU: skus[i], Quantity: 1})
		}
		_, err := shop.Reserve(ctx, client.NewKey(), cart)
		if err == nil {
			for _, line := range cart.Lines {
				soldUnits <- line.SKU
			}
			continue
		}
		var rejection *client.Error
		if !errors.Is(err, client.InsufficientStock) || !errors.As(err, &rejection) {
			return err
		}
		soldOut := slices.Index(skus, rejection.Problem.SKU)
		if soldOut < 0 {
			return fmt.Errorf("the rejection names no SKU of the cart: %w", err)
		}
		skus = slices.Delete(skus, soldOut, soldOut+1)
	}
	return nil
}
