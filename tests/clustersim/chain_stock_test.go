package clustersim

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"stockade/router/api"
)

// This file has the work of a chain's stores and its head office. Each function changes the books first, and then reports the change.

const (
	storeCount = 12
	// All stores open with openingProducts. Some stores add the remaining products later.
	openingProducts = 20
	productCount    = openingProducts + chainDays
	viralProduct    = 0

	storeFileHeading = "Store,Item,On hand\n"
	storeColumns     = "columns=sku=Store,sku=Item"
)

// van is a transfer in transit.
type van struct {
	number           string
	product, toStore int
	units            int64
}

func storeName(store int) string { return fmt.Sprint("s", store) }

func productName(product int) string { return fmt.Sprint("item", product) }

func storeSKU(store, product int) string { return storeName(store) + ":" + productName(product) }

func transitSKU(product int) string { return "transit:" + productName(product) }

func (c *chain) storeFileRow(store, product int) string {
	return fmt.Sprintf("%s,%s,%d\n", storeName(store), productName(product), c.shelves[storeSKU(store, product)])
}

// viralStock returns a store's extra units of the viral product. A few stores still have units when their neighbors sell out.
func viralStock(store int) int64 {
	if store%4 == 0 {
		return 60
	}
	return 10
}

// openStores imports the opening stock, and the transit SKUs.
func (c *chain) openStores(countedAt time.Time) {
	var stores, transit strings.Builder
	for product := range openingProducts {
		for store := range storeCount {
			c.shelves[storeSKU(store, product)] = c.rand.Int64N(10)
			if product == viralProduct {
				c.shelves[storeSKU(store, product)] += viralStock(store)
			}
			stores.WriteString(c.storeFileRow(store, product))
		}
		c.shelves[transitSKU(product)] = 0
		fmt.Fprintf(&transit, "%s,0\n", transitSKU(product))
	}
	c.importFile(storeColumns+"&counted_at="+countedAt.Format(time.RFC3339), storeFileHeading+stores.String())
	c.importFile("paused=1", "SKU,On hand\n"+transit.String())
}

// addProduct gives a new product to every second store, and delivers its first units.
func (c *chain) addProduct(day int, deliveredAt time.Time) {
	for store := 0; store < storeCount; store += 2 {
		sku := storeSKU(store, openingProducts+day-1)
		c.mustSend(http.StatusCreated, httpRequest{admin: true, method: http.MethodPut, path: "/v1/skus/" + sku, body: map[string]int{"on_hand": 0}}, nil)
		c.deliver(sku, deliveredAt)
		c.occurrences[caseProductAddedLate]++
	}
}

// receiveDeliveries restocks two products of each store.
func (c *chain) receiveDeliveries(at time.Time) {
	for store := range storeCount {
		for range 2 {
			c.deliver(storeSKU(store, c.rand.IntN(openingProducts)), at)
		}
	}
}

func (c *chain) deliver(sku string, at time.Time) {
	const units = 6
	c.shelves[sku] += units
	c.reports = append(c.reports, api.Movement{
		Op: api.MovementRestock, SKU: sku, Quantity: units, IdempotencyKey: c.newDocument("delivery"), HappenedAt: api.TimeOf(at),
	})
}

// sellAtTills sells in all stores. Each day, the tills of another third of the stores are offline until the next morning.
func (c *chain) sellAtTills(from time.Time, day int) {
	for store := range storeCount {
		if store%3 == day%3 {
			c.occurrences[caseLateTillSale] += c.sellAtTill(store, from, &c.lateReports)
		} else {
			c.sellAtTill(store, from, &c.reports)
		}
	}
}

// sellAtTill serves the customers of half an hour, one of whom returns a unit. It returns the number of sales.
func (c *chain) sellAtTill(store int, from time.Time, reports *[]api.Movement) (sales int) {
	const customers = 15
	for customer := range customers {
		sku := storeSKU(store, c.rand.IntN(openingProducts))
		delta := -min(1+c.rand.Int64N(2), c.freeUnits(sku))
		switch {
		case customer == 0:
			delta = 1
		case delta == 0:
			continue
		default:
			sales++
		}
		c.shelves[sku] += delta
		at := from.Add(time.Duration(customer) * 2 * time.Minute)
		*reports = append(*reports, newAdjustment(sku, delta, c.newDocument("receipt"), at))
	}
	return sales
}

func newAdjustment(sku string, delta int64, document string, at time.Time) api.Movement {
	return api.Movement{Op: api.MovementAdjust, SKU: sku, Delta: delta, Reason: document, IdempotencyKey: document, HappenedAt: api.TimeOf(at)}
}

// move changes the books, and returns the report of the move.
func (c *chain) move(from, to string, units int64, document string, at time.Time) api.Movement {
	c.shelves[from] -= units
	c.shelves[to] += units
	return api.Movement{Op: api.MovementMove, SKU: from, ToSKU: to, Quantity: units, IdempotencyKey: document, HappenedAt: api.TimeOf(at)}
}

// moveBetweenNeighbors carries units to the next store. The notes reach the office only after the night's counts.
func (c *chain) moveBetweenNeighbors(at time.Time) {
	for store := 0; store < storeCount; store += 2 {
		product := c.rand.IntN(openingProducts)
		from, to := storeSKU(store, product), storeSKU(store+1, product)
		if units := min(3, c.freeUnits(from)); units > 0 {
			c.lateReports = append(c.lateReports, c.move(from, to, units, c.newDocument("transfer"), at))
			c.occurrences[caseLateMove]++
		}
	}
}

// loadVans starts a transfer from each store. Every second store reports the departure only the next morning.
func (c *chain) loadVans(at time.Time) {
	for store := range storeCount {
		v := van{number: c.newDocument("transfer"), product: c.rand.IntN(openingProducts), toStore: (store + storeCount/2) % storeCount}
		from := storeSKU(store, v.product)
		v.units = min(4, c.freeUnits(from))
		if v.units == 0 {
			continue
		}
		c.vans = append(c.vans, v)
		departure := c.move(from, transitSKU(v.product), v.units, v.number, at)
		if store%2 == 0 {
			c.lateReports = append(c.lateReports, departure)
		} else {
			c.reports = append(c.reports, departure)
		}
	}
}

// unloadVans ends most transfers. Every third van needs another day, unless this is the last morning.
func (c *chain) unloadVans(at time.Time, isLastMorning bool) {
	var underWay []van
	for i, v := range c.vans {
		if i%3 == 2 && !isLastMorning {
			underWay = append(underWay, v)
			continue
		}
		if i%3 == 1 && v.units > 1 {
			v.units--
			c.shelves[transitSKU(v.product)]--
			c.reports = append(c.reports, newAdjustment(transitSKU(v.product), -1, v.number, at))
			c.occurrences[caseLostInTransit]++
		}
		c.reports = append(c.reports, c.move(transitSKU(v.product), storeSKU(v.toStore, v.product), v.units, v.number, at))
		if slices.ContainsFunc(c.lateReports, func(m api.Movement) bool { return m.IdempotencyKey == v.number }) {
			c.occurrences[caseLateDeparture]++
		}
	}
	c.vans = underWay
}

// uploadReports sends the waiting movements in random order and in concurrent batches. It sends each batch twice.
func (c *chain) uploadReports() {
	const batchSize = 40
	c.rand.Shuffle(len(c.reports), func(i, j int) { c.reports[i], c.reports[j] = c.reports[j], c.reports[i] })
	var uploads sync.WaitGroup
	for batch := range slices.Chunk(c.reports, batchSize) {
		req := httpRequest{admin: true, method: http.MethodPost, path: "/v1/movements/batch", body: api.MovementsRequest{Movements: batch}}
		for range 2 {
			uploads.Go(func() { c.sendUntilApplied(req, readMovementResults) })
		}
	}
	uploads.Wait()
	c.reports = nil
}

// countShelves returns the nightly file of each store, which omits the products without stock. Before the count, a thief
// empties one shelf of each store.
func (c *chain) countShelves() (files []string) {
	for store := range storeCount {
		robbed := storeSKU(store, 1+c.rand.IntN(openingProducts-1))
		if c.shelves[robbed] > 0 && c.setAside[robbed] == 0 {
			c.occurrences[caseOmittedSKU]++
		}
		c.shelves[robbed] = c.setAside[robbed]
		var rows strings.Builder
		for product := range productCount {
			if c.shelves[storeSKU(store, product)] > 0 {
				rows.WriteString(c.storeFileRow(store, product))
			}
		}
		files = append(files, storeFileHeading+rows.String())
	}
	c.occurrences[caseCountedOrder] += len(c.uncollected)
	return files
}

// importCounts imports the files of all stores concurrently.
func (c *chain) importCounts(files []string, countedAt time.Time) {
	var imports sync.WaitGroup
	for store, file := range files {
		query := fmt.Sprintf("%s&existing=count&counted_at=%s&prefix=%s:&missing=zero&shipped=none",
			storeColumns, countedAt.Format(time.RFC3339), storeName(store))
		imports.Go(func() { c.importFile(query, file) })
	}
	imports.Wait()
}

func (c *chain) importFile(query, file string) {
	c.sendUntilApplied(httpRequest{admin: true, method: http.MethodPost, path: "/v1/skus/import?" + query, csv: file}, readImportResults)
}

// itemResult is the result of a movement, or of a row of a file.
type itemResult struct {
	Status int `json:"status"`
}

func readMovementResults(body []byte) ([]itemResult, error) {
	var answer struct {
		Results []itemResult `json:"results"`
	}
	err := json.Unmarshal(body, &answer)
	return answer.Results, err
}

func readImportResults(body []byte) (results []itemResult, err error) {
	for line := range bytes.Lines(body) {
		var result itemResult
		if err := json.Unmarshal(line, &result); err != nil {
			return nil, err
		}
		results = append(results, result)
	}
	return results, nil
}

// sendUntilApplied repeats a request while one of its items has a temporary error. Any other error, such as an objection, fails the test.
func (c *chain) sendUntilApplied(req httpRequest, readResults func(body []byte) ([]itemResult, error)) {
	isTemporary := func(r itemResult) bool { return isRetryableStatus(r.Status) }
	isRejected := func(r itemResult) bool { return r.Status >= http.StatusBadRequest && !isTemporary(r) }
	for deadline := time.Now().Add(retryTimeout); ; time.Sleep(time.Second) {
		resp, err := c.send(req)
		var results []itemResult
		if err == nil && resp.status == http.StatusOK {
			results, err = readResults(resp.body)
		}
		if err != nil || len(results) == 0 || slices.ContainsFunc(results, isRejected) || time.Now().After(deadline) {
			c.t.Errorf("%s returned error %v and status %d, want every item to succeed: %s", req.path, err, resp.status, resp.body)
			return
		}
		if !slices.ContainsFunc(results, isTemporary) {
			return
		}
	}
}
