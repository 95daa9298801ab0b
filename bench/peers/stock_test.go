package peers

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"
)

// catalog describes a set of SKUs, and their stock at the start of a run.
type catalog struct {
	prefix string
	skus   int
	units  func(sku int) int
}

// uniformCatalog returns a catalog whose SKUs have the same stock.
func uniformCatalog(prefix string, skus, units int) *catalog {
	return &catalog{prefix: prefix, skus: skus, units: func(int) int { return units }}
}

// zipfPicker returns a function that picks the SKU of rank n in proportion to 1/n. random returns values in [0, 1).
func zipfPicker(skus int, random func() float64) func() int {
	cumulative := make([]float64, skus)
	total := 0.0
	for sku := range cumulative {
		total += 1 / float64(sku+1)
		cumulative[sku] = total
	}
	return func() int {
		sku, _ := slices.BinarySearch(cumulative, random()*total)
		return sku
	}
}

func (c *catalog) skuName(sku int) string { return fmt.Sprintf("%s%05d", c.prefix, sku) }

// rowsPerImport is the number of SKUs in one import request.
const rowsPerImport = 5000

// createCatalog creates the SKUs of a catalog.
func (c *cluster) createCatalog(stock *catalog) {
	c.Helper()
	var rows []string
	for sku := range stock.skus {
		rows = append(rows, fmt.Sprintf(`{"sku":%q,"on_hand":%d}`+"\n", stock.skuName(sku), stock.units(sku)))
	}
	const path, outcome = "/v1/skus/import", `"outcome":"created"`
	for chunk := range slices.Chunk(rows, rowsPerImport) {
		status, body, err := sendHTTP(c.Context(), c.adminClient(), http.MethodPost, c.StockadeAdminURLs[0]+path, "",
			strings.Join(chunk, ""))
		c.must(err)
		if imported := strings.Count(string(body), outcome); imported != len(chunk) {
			c.Fatalf("imported %d rows, expected %d: status %d, %.300s", imported, len(chunk), status, body)
		}
	}
}

// stockLevel is the stock of one SKU.
type stockLevel struct {
	SKU       string `json:"sku"`
	OnHand    int    `json:"on_hand"`
	Available int    `json:"available"`
}

// stockLevels returns the stock of all SKUs whose names have the prefix.
func (c *cluster) stockLevels(ctx context.Context, prefix string) ([]stockLevel, error) {
	var levels []stockLevel
	query := url.Values{"with": {"available"}, "limit": {"1000"}, "prefix": {prefix}}
	for {
		var page struct {
			Data []stockLevel
			Next string `json:"next_cursor"`
		}
		if err := c.getAdmin(ctx, "/v1/skus?"+query.Encode(), &page); err != nil {
			return nil, err
		}
		levels = append(levels, page.Data...)
		if page.Next == "" {
			return levels, nil
		}
		query.Set("cursor", page.Next)
	}
}

const (
	// quietPeriod is how long a cluster must be quiet before a run starts. It allows the last transfers to arrive.
	quietPeriod = 300 * time.Millisecond
	// quietTimeout bounds the wait for a quiet cluster.
	quietTimeout = 2 * time.Minute
)

// awaitQuiet waits until the cluster has distributed its new stock, has stopped moving stock between shards, and has
// written its sales history.
func (c *cluster) awaitQuiet() {
	c.Helper()
	for deadline := time.Now().Add(quietTimeout); time.Now().Before(deadline); {
		pending := c.sumMetric("stockade_shard_distribution_pending_skus")
		transfers := c.transferCount()
		time.Sleep(quietPeriod)
		if pending == 0 && c.transferCount() == transfers {
			c.flushSalesHistory()
			return
		}
	}
	c.Fatalf("stock is still moving between shards after %v without requests", quietTimeout)
}

// transferCount returns the number of transfers of stock between shards since the cluster started.
func (c *cluster) transferCount() float64 { return c.sumMetric("stockade_transfers_total") }

// flushSalesHistory makes all nodes write their sales history now, by requesting a report. Otherwise, they write it
// every 10 to 60 seconds, which would slow down some short runs and not others.
func (c *cluster) flushSalesHistory() {
	c.must(c.await(c.Context(), func(ctx context.Context) error {
		began := time.Now()
		err := c.getAdmin(ctx, "/v1/skus/gone/history", new(struct{}))
		if err == nil && time.Since(began) > time.Second/2 { // Nodes respond after a second, even if they are not done.
			err = errors.New("the history is still being written")
		}
		return err
	}))
}
