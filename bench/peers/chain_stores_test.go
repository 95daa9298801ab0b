package peers

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"stockade/router/api"
)

const (
	productsPerStore = 3000
	// unitsPerProduct is high enough that the checkouts sell nothing out.
	unitsPerProduct = 500
	// Every soldOutEvery-th product is missing from the nightly files, as in a report that omits products without stock.
	soldOutEvery = 20
	// tillLinesPerStore is the number of lines on the receipts of one store in a day. They fill one batch.
	tillLinesPerStore = 1000

	chainPrefix    = "S"
	storeFileStart = "Store,Item,Name,On hand\n"
)

// chain does the work of a chain's head office, as docs/selling/locations.md describes it, and keeps its own books.
type chain struct {
	*cluster
	program string
	dir     string
	rand    *rand.Rand
	shelves [][]int // The units on hand, by store and product.
}

func newChain(c *cluster, program string, stores int) *chain {
	shop := &chain{cluster: c, program: program, dir: c.TempDir(), rand: rand.New(rand.NewPCG(1, 1))}
	for range stores {
		shop.shelves = append(shop.shelves, make([]int, productsPerStore))
	}
	return shop
}

func storeName(store int) string { return fmt.Sprintf("%s%03d", chainPrefix, store) }

func itemName(product int) string { return fmt.Sprintf("ART-%05d", product) }

func chainSKU(store, product int) string { return storeName(store) + ":" + itemName(product) }

func isSoldOutProduct(product int) bool {
	return product < productsPerStore && product%soldOutEvery == 0
}

// appendRow adds the row of a product to a stock file.
func (c *chain) appendRow(file []byte, store, product int) []byte {
	return fmt.Appendf(file, "%s,%s,Desk lamp model %d,%d\n", storeName(store), itemName(product), product, c.shelves[store][product])
}

// writeFile saves a stock file, and returns its path.
func (c *chain) writeFile(name string, file []byte) string {
	path := filepath.Join(c.dir, name)
	c.must(os.WriteFile(path, file, 0o600))
	return path
}

// writeCatalogFile fills the shelves, and returns the path of a file with all of them. The file is sorted by product, which
// scatters the SKUs of each store across the memory of the nodes.
func (c *chain) writeCatalogFile() string {
	file := []byte(storeFileStart)
	for product := range productsPerStore {
		for store, shelf := range c.shelves {
			shelf[product] = unitsPerProduct + c.rand.IntN(unitsPerProduct)
			file = c.appendRow(file, store, product)
		}
	}
	return c.writeFile("catalog.csv", file)
}

func (c *chain) importCatalog(path string) {
	if created, want := c.importFile(path).Created, len(c.shelves)*productsPerStore; created != want {
		c.Fatalf("the first import created %d SKUs, want %d", created, want)
	}
}

// importFile runs stockade sku import for a file that was counted just now.
func (c *chain) importFile(path string, flags ...string) (summary api.ImportSummary) {
	cmd := exec.CommandContext(c.Context(), c.program, "sku", "import", path, "--json", "--ops-url", c.StockadeAdminURLs[0],
		"--columns", "sku=Store,sku=Item", "--counted-at", api.TimeOf(time.Now()).String())
	cmd.Args = append(cmd.Args, flags...)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	output, err := cmd.Output()
	if err != nil {
		c.Fatalf("%s failed: %v: %.1000s %.1000s", cmd, err, &stderr, output)
	}
	c.must(json.Unmarshal(output, &summary))
	return summary
}

// stockedSKUs returns the SKUs of the first import that no count sets to 0, in random order.
func (c *chain) stockedSKUs() (skus []string) {
	for store := range c.shelves {
		for product := range productsPerStore {
			if !isSoldOutProduct(product) {
				skus = append(skus, chainSKU(store, product))
			}
		}
	}
	c.rand.Shuffle(len(skus), func(i, j int) { skus[i], skus[j] = skus[j], skus[i] })
	return skus
}

// addProduct gives a store a product that Stockade learns of only from the next count.
func (c *chain) addProduct(store int) { c.shelves[store] = append(c.shelves[store], unitsPerProduct) }

// countStore imports the nightly file of a store, in which every product has lost a unit.
func (c *chain) countStore(store int) {
	file := []byte(storeFileStart)
	shelf := c.shelves[store]
	for product := range shelf {
		if isSoldOutProduct(product) {
			shelf[product] = 0
			continue
		}
		shelf[product]--
		file = c.appendRow(file, store, product)
	}
	c.importFile(c.writeFile("count.csv", file),
		"--existing", "count", "--prefix", storeName(store)+":", "--missing", "zero", "--shipped", "none", "--allow", "count-creates-sku")
}

// reportTillSales sends the sales of a store's day in one batch.
func (c *chain) reportTillSales(store int) {
	var batch api.MovementsRequest
	soldAt := api.TimeOf(time.Now())
	for len(batch.Movements) < tillLinesPerStore {
		product := c.rand.IntN(productsPerStore)
		if isSoldOutProduct(product) {
			continue
		}
		c.shelves[store][product]--
		batch.Movements = append(batch.Movements, api.Movement{
			Op: api.MovementAdjust, SKU: chainSKU(store, product), Delta: -1, Reason: "till", HappenedAt: soldAt,
			IdempotencyKey: fmt.Sprint("receipt-", len(batch.Movements)),
		})
	}
	request, err := json.Marshal(batch)
	c.must(err)
	status, body, err := sendHTTP(c.Context(), c.adminClient(), http.MethodPost, c.StockadeAdminURLs[0]+"/v1/movements/batch", "", string(request))
	c.must(err)
	var answer api.MovementsAnswer
	if status != http.StatusOK || json.Unmarshal(body, &answer) != nil {
		c.Fatalf("the till sales of %s returned %d, want 200: %.300s", storeName(store), status, body)
	}
	for _, result := range answer.Results {
		if result.Status != http.StatusOK {
			c.Fatalf("a till sale of %s returned %+v, want status 200", storeName(store), result.Problem)
		}
	}
}

// verifyStock compares every SKU with the books, and the units that are not available with the checkouts. A failed checkout
// may have taken its unit.
func (c *chain) verifyStock(checkouts checkoutTally) {
	taken := 0
	for store, shelf := range c.shelves {
		levels, err := c.stockLevels(c.Context(), storeName(store)+":")
		c.must(err)
		if len(levels) != len(shelf) {
			c.Fatalf("%s has %d SKUs, want %d", storeName(store), len(levels), len(shelf))
		}
		for product, level := range levels {
			if level.SKU != chainSKU(store, product) || level.OnHand != shelf[product] {
				c.Fatalf("%s has %d units on hand, want %s with %d", level.SKU, level.OnHand, chainSKU(store, product), shelf[product])
			}
			taken += level.OnHand - level.Available
		}
	}
	demo, err := c.stockLevels(c.Context(), "demo")
	c.must(err)
	taken += demo[0].OnHand - demo[0].Available
	if sold := len(checkouts.latencies) - checkouts.failed; taken < sold || taken > sold+checkouts.failed {
		c.Fatalf("%d units are reserved or committed, but %d checkouts succeeded and %d failed", taken, sold, checkouts.failed)
	}
}
