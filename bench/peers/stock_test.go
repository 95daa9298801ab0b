package peers

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"
)

// These constants are the size of the ordinary catalog, and the units of each of its SKUs.
const (
	catalogSKUs        = 20_000
	catalogUnitsPerSKU = 30
)

// catalog describes a set of SKUs, their stock at the start of a run, and their popularity.
type catalog struct {
	prefix string
	skus   int
	units  func(sku int) int
	pick   skuPicker
}

// skuPicker returns the number of a random SKU for one line of a request.
type skuPicker func(line, lines int) int

var (
	ordinaryCatalog = uniformCatalog("c-", catalogSKUs, catalogUnitsPerSKU)
	zipfCatalog     = newZipfCatalog()
)

// uniformCatalog returns a catalog whose SKUs have the same stock and are equally popular.
func uniformCatalog(prefix string, skus, units int) *catalog {
	return &catalog{
		prefix: prefix,
		skus:   skus,
		units:  func(int) int { return units },
		pick: func(line, lines int) int {
			// Each line chooses from its own range, so that no cart contains a SKU twice.
			size := skus / lines
			return line*size + rand.IntN(size)
		},
	}
}

// newZipfCatalog returns a catalog in which the SKU of rank n is requested in proportion to 1/n. The stock follows
// the popularity, within bounds. The catalog is only for requests with one line.
func newZipfCatalog() *catalog {
	const minUnits, maxUnits = 5, 5000
	pick := zipfPicker(catalogSKUs, rand.Float64)
	return &catalog{
		prefix: "z-",
		skus:   catalogSKUs,
		units:  func(sku int) int { return min(maxUnits, minUnits*catalogSKUs/(sku+1)) },
		pick:   func(int, int) int { return pick() },
	}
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

// reserveTemplate returns a request for one unit each of the given number of random SKUs.
func (c *catalog) reserveTemplate(lines int) requestTemplate {
	fields := `"sku":"` + c.prefix + skuPlaceholder + `","quantity":1`
	if lines > 1 {
		fields = `"lines":[` + strings.Join(slices.Repeat([]string{"{" + fields + "}"}, lines), ",") + "]"
	}
	p := reserveRequestTemplate("{" + fields + `,"ttl_seconds":3600}`)
	p.pick = c.pick
	return p
}

// restockClusters gives each cluster the catalog's full stock, and waits until the clusters are quiet.
func restockClusters(stock *catalog, clusters ...*cluster) {
	for _, c := range clusters {
		c.restock(stock)
	}
	for _, c := range clusters {
		c.awaitQuiet()
	}
}

// rowsPerImport is the number of SKUs in one import request.
const rowsPerImport = 5000

// restock creates the catalog's SKUs. If they exist, it restocks each SKU with the units that earlier runs reserved.
func (c *cluster) restock(stock *catalog) {
	c.Helper()
	levels, err := c.stockLevels(c.Context(), stock.prefix)
	c.must(err)
	available := make(map[string]int)
	for _, level := range levels {
		available[level.SKU] = level.Available
	}
	var rows []string
	for sku := range stock.skus {
		name := stock.skuName(sku)
		if missing := stock.units(sku) - available[name]; missing > 0 {
			rows = append(rows, fmt.Sprintf(`{"sku":%q,"on_hand":%d}`+"\n", name, missing))
		}
	}
	path := "/v1/skus/import"
	outcome := `"outcome":"created"`
	if len(levels) > 0 {
		path += fmt.Sprint("?delivery=bench-", time.Now().UnixNano())
		outcome = `"outcome":"changed"`
	}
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
