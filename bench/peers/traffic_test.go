package peers

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// requestKind is one step of a buyer.
type requestKind int

const (
	viewHotSKU requestKind = iota
	viewSoldOut
	viewCatalog
	reserveSoldOut
	requestToken
	reserveInStock // Half of these reservations are of hot SKUs, and half of the catalog.
	confirmReservation
	reserveFewUnits
	reserveBatch // Its items are like reserveInStock.
)

const reservationsPerBatch = 100

// traffic describes the requests that the simulated machines get.
type traffic struct {
	percents map[requestKind]int
	stock    []*catalog
	// roundTime is the default length of a round, in simulated time. A steady rate needs several garbage collections
	// of every machine.
	roundTime time.Duration
	// connections is the number of connections to each machine. The default is connectionsPerMachine.
	connections int
}

// trafficByName contains the traffic of each measurement of make bench.
var trafficByName = map[string]traffic{
	"mix": {
		percents: map[requestKind]int{
			viewHotSKU: 20, viewSoldOut: 20, viewCatalog: 25,
			reserveSoldOut: 20, requestToken: 5, reserveInStock: 6, confirmReservation: 4,
		},
		stock:     []*catalog{hotSKUs, soldOutSKUs, shopCatalog},
		roundTime: 2 * time.Second,
	},
	"views": {
		percents:  map[requestKind]int{viewHotSKU: 31, viewSoldOut: 31, viewCatalog: 38}, // As in the mix.
		stock:     []*catalog{hotSKUs, soldOutSKUs, shopCatalog},
		roundTime: time.Second,
	},
	"rejections": {
		percents:  map[requestKind]int{reserveSoldOut: 100},
		stock:     []*catalog{soldOutSKUs},
		roundTime: time.Second,
	},
	"batches": {
		percents:    map[requestKind]int{reserveBatch: 100},
		stock:       []*catalog{hotSKUs, shopCatalog},
		roundTime:   time.Second,
		connections: 8, // The default would put so many reservations in flight that the leader would shed most of them.
	},
	"checkouts": {
		percents:  map[requestKind]int{reserveInStock: 50, confirmReservation: 50},
		stock:     []*catalog{hotSKUs, shopCatalog},
		roundTime: time.Second,
	},
	"few": {
		percents:  map[requestKind]int{reserveFewUnits: 100},
		stock:     []*catalog{fewUnitSKUs},
		roundTime: 300 * time.Millisecond, // Longer rounds would sell out the catalog.
	},
}

var (
	hotSKUs     = uniformCatalog("hot-", 10, 100_000_000)
	soldOutSKUs = uniformCatalog("out-", 10, 32) // The benchmark sells these units before the load starts.
	shopCatalog = uniformCatalog("shop-", 5000, 10_000_000)
	fewUnitSKUs = uniformCatalog("few-", 40_000, 5)
)

// The demand for fewUnitSKUs is twice their stock. It goes to a range of SKUs that moves through the catalog, so that SKUs
// sell out at a steady rate.
const (
	fewUnitSKUsInDemand   = 500
	requestsPerFewUnitSKU = 10
)

// requestSource generates the requests of one part, and classifies their responses.
type requestSource struct {
	kinds         []requestKind // Each kind appears once per percent.
	pickByRank    func() int
	reserveCount  int
	unconfirmed   []string // The IDs of reservations, oldest first.
	fewUnitsAsked int
}

func newRequestSource(w traffic) *requestSource {
	s := &requestSource{pickByRank: zipfPicker(shopCatalog.skus, rand.Float64)}
	for kind, percent := range w.percents {
		for range percent {
			s.kinds = append(s.kinds, kind)
		}
	}
	return s
}

var errCatalogSoldOut = errors.New("all SKUs with few units have sold out. Use fewer or shorter rounds")

// next appends a random request to buf.
func (s *requestSource) next(buf []byte) (request []byte, kind requestKind, err error) {
	kind = s.kinds[rand.IntN(len(s.kinds))]
	if kind == confirmReservation && len(s.unconfirmed) == 0 {
		kind = reserveInStock
	}
	switch kind {
	case viewHotSKU:
		request = appendView(buf, randomSKU(hotSKUs))
	case viewSoldOut:
		request = appendView(buf, randomSKU(soldOutSKUs))
	case viewCatalog:
		request = appendView(buf, shopCatalog.skuName(s.pickByRank()))
	case reserveSoldOut:
		request = s.appendReserve(buf, randomSKU(soldOutSKUs))
	case requestToken:
		request = appendPost(buf, "/v1/tokens", "", `{"sku":"`+randomSKU(hotSKUs)+`"}`)
	case reserveInStock:
		request = s.appendReserve(buf, s.randomSKUInStock())
	case reserveBatch:
		request = s.appendBatch(buf)
	case confirmReservation:
		request = appendPost(buf, "/v1/reservations/"+s.unconfirmed[0]+"/confirm", "", "")
		s.unconfirmed = s.unconfirmed[1:]
	case reserveFewUnits:
		sku := s.fewUnitsAsked/requestsPerFewUnitSKU + rand.IntN(fewUnitSKUsInDemand)
		if sku >= fewUnitSKUs.skus {
			return nil, kind, errCatalogSoldOut
		}
		s.fewUnitsAsked++
		request = s.appendReserve(buf, fewUnitSKUs.skuName(sku))
	}
	return request, kind, nil
}

func randomSKU(c *catalog) string { return c.skuName(rand.IntN(c.skus)) }

func (s *requestSource) randomSKUInStock() string {
	if rand.IntN(2) == 0 {
		return randomSKU(hotSKUs)
	}
	return shopCatalog.skuName(s.pickByRank())
}

func appendView(buf []byte, sku string) []byte {
	return fmt.Appendf(buf, "GET /v1/skus/%s/availability HTTP/1.1\r\nHost: bench\r\n\r\n", sku)
}

func (s *requestSource) appendReserve(buf []byte, sku string) []byte {
	return appendPost(buf, "/v1/reservations", "Idempotency-Key: "+s.nextKey()+"\r\n", reserveOneUnitBody(sku))
}

func (s *requestSource) appendBatch(buf []byte) []byte {
	items := make([]string, reservationsPerBatch)
	for i := range items {
		items[i] = `{"idempotency_key":"` + s.nextKey() + `",` + strings.TrimPrefix(reserveOneUnitBody(s.randomSKUInStock()), "{")
	}
	return appendPost(buf, "/v1/reservations/batch", "", `{"reservations":[`+strings.Join(items, ",")+"]}")
}

func (s *requestSource) nextKey() string {
	s.reserveCount++
	return "order-" + strconv.Itoa(s.reserveCount)
}

func reserveOneUnitBody(sku string) string {
	return `{"sku":"` + sku + `","quantity":1,"ttl_seconds":3600}`
}

func appendPost(buf []byte, path, headers, body string) []byte {
	const format = "POST %s HTTP/1.1\r\nHost: bench\r\n%sContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s"
	return fmt.Appendf(buf, format, path, headers, len(body), body)
}

// These are the ways in which a single response can count.
var (
	usefulResponse = responseCounts{Useful: 1}
	shedResponse   = responseCounts{Shed: 1}
	wrongResponse  = responseCounts{Wrong: 1}
)

var shedStatuses = []int{http.StatusTooManyRequests, http.StatusServiceUnavailable, http.StatusGatewayTimeout}

// countBatchResults classifies each result in the response to a batch. A missing result counts as wrong.
func countBatchResults(status int, body []byte) responseCounts {
	if slices.Contains(shedStatuses, status) {
		return responseCounts{Shed: reservationsPerBatch}
	}
	counts := responseCounts{Useful: bytes.Count(body, []byte(`{"status":201,"reservation":`))}
	for _, shed := range shedStatuses {
		counts.Shed += bytes.Count(body, fmt.Appendf(nil, `{"status":%d,"problem":`, shed))
	}
	counts.Wrong = reservationsPerBatch - counts.Useful - counts.Shed
	return counts
}

// receive classifies a response, and keeps the ID of a new reservation for a later confirmation.
func (s *requestSource) receive(kind requestKind, status int, body []byte) responseCounts {
	if kind == reserveBatch {
		return countBatchResults(status, body)
	}
	if slices.Contains(shedStatuses, status) {
		return shedResponse
	}
	isSoldOut := status == http.StatusConflict && bytes.Contains(body, []byte(`"insufficient-stock"`))
	isExpected := false
	switch kind {
	case viewHotSKU, viewCatalog:
		isExpected = status == http.StatusOK && bytes.Contains(body, []byte(`"sold_out":false`))
	case viewSoldOut:
		isExpected = status == http.StatusOK && bytes.Contains(body, []byte(`"available":0,`))
	case confirmReservation:
		isExpected = status == http.StatusOK
	case reserveSoldOut:
		isExpected = isSoldOut
	case requestToken:
		isExpected = status == http.StatusCreated
	case reserveInStock:
		_, rest, hasID := bytes.Cut(body, []byte(`"id":"`))
		isExpected = status == http.StatusCreated && hasID
		if isExpected {
			id, _, _ := bytes.Cut(rest, []byte(`"`))
			s.unconfirmed = append(s.unconfirmed, string(id))
		}
	case reserveFewUnits:
		isExpected = status == http.StatusCreated || isSoldOut
	}
	if !isExpected {
		return wrongResponse
	}
	return usefulResponse
}

func TestSimulationClassifiesResponses(t *testing.T) {
	const soldOut = `{"code":"insufficient-stock"}`
	batch := `{"results":[` + strings.Repeat(`{"status":201,"reservation":{}},`, reservationsPerBatch-2) +
		`{"status":503,"problem":{"status":503}},{"status":409,"problem":` + soldOut + `}]}`
	for _, tt := range []struct {
		name   string
		kind   requestKind
		status int
		body   string
		want   responseCounts
	}{
		{"rejection of a sold-out SKU", reserveSoldOut, 409, soldOut, usefulResponse},
		{"sale of a sold-out SKU", reserveSoldOut, 201, `{"id":"r1"}`, wrongResponse},
		{"another conflict", reserveSoldOut, 409, `{"code":"sale-paused"}`, wrongResponse},
		{"rejection of a SKU in stock", reserveInStock, 409, soldOut, wrongResponse},
		{"rejection of a SKU with few units", reserveFewUnits, 409, soldOut, usefulResponse},
		{"view of a SKU in stock", viewHotSKU, 200, `{"available":7,"sold_out":false}`, usefulResponse},
		{"view that hides the stock", viewCatalog, 200, `{"available":0,"sold_out":true}`, wrongResponse},
		{"view of a sold-out SKU", viewSoldOut, 200, `{"available":0,"sold_out":true}`, usefulResponse},
		{"view that shows sold units", viewSoldOut, 200, `{"available":7,"sold_out":false}`, wrongResponse},
		{"view of a missing SKU", viewCatalog, 404, "", wrongResponse},
		{"overload", confirmReservation, 503, "", shedResponse},
		{"batch", reserveBatch, 200, batch, responseCounts{Useful: reservationsPerBatch - 2, Shed: 1, Wrong: 1}},
		{"shed batch", reserveBatch, 503, "", responseCounts{Shed: reservationsPerBatch}},
		{"invalid batch", reserveBatch, 400, "", responseCounts{Wrong: reservationsPerBatch}},
	} {
		if got := new(requestSource).receive(tt.kind, tt.status, []byte(tt.body)); got != tt.want {
			t.Errorf("%s: the counts are %+v, want %+v", tt.name, got, tt.want)
		}
	}
}

func TestSimulationConfirmsEachReservationOnce(t *testing.T) {
	s := newRequestSource(traffic{percents: map[requestKind]int{confirmReservation: 100}})
	s.receive(reserveInStock, 201, []byte(`{"id":"r1","status":"held"}`))
	for _, want := range []string{"POST /v1/reservations/r1/confirm ", "POST /v1/reservations "} {
		if request, _, err := s.next(nil); err != nil || !bytes.HasPrefix(request, []byte(want)) {
			t.Errorf("next returned %q and error %v, want a request that starts with %q", request, err, want)
		}
	}
}
