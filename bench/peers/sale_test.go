package peers

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// salePlan describes a whole sale.
type salePlan struct {
	id       string // It starts the names of the sale's SKUs.
	name     string
	requests int
	skus     int
	lines    int  // The lines in each request. Each line has one unit.
	zipf     bool // If false, all SKUs are equally popular.
	// The stock of each SKU is a random share of its demand between these bounds, so SKUs sell out at different times.
	minStock, maxStock float64
	callersPerClient   int
	withPageViews      bool // If true, a caller reads the availability of the first SKU before each request.
	growsBySKUs        bool // If true, a larger sale has more SKUs instead of more units of each SKU.
}

// scaledBy returns a sale with factor times the requests, and therefore the units.
func (p salePlan) scaledBy(factor int) salePlan {
	p.requests *= factor
	if p.growsBySKUs {
		p.skus *= factor
	}
	return p
}

// wholeSale is the fixed list of requests and the opening stock of a salePlan.
type wholeSale struct {
	salePlan
	stock *catalog
	carts [][]int // The SKU numbers of each request.
}

// generate returns the same sale on every call.
func (p salePlan) generate() *wholeSale {
	random := rand.New(rand.NewPCG(1, 1))
	pick := func() int { return random.IntN(p.skus) }
	if p.zipf {
		pick = zipfPicker(p.skus, random.Float64)
	}
	carts := make([][]int, p.requests)
	demand := make([]int, p.skus)
	for i := range carts {
		for len(carts[i]) < p.lines {
			if sku := pick(); !slices.Contains(carts[i], sku) {
				carts[i] = append(carts[i], sku)
				demand[sku]++
			}
		}
	}
	units := make([]int, p.skus)
	for sku := range units {
		share := p.minStock + (p.maxStock-p.minStock)*random.Float64()
		units[sku] = max(1, int(share*float64(demand[sku])))
	}
	stock := &catalog{prefix: p.id + "-", skus: p.skus, units: func(sku int) int { return units[sku] }}
	return &wholeSale{salePlan: p, stock: stock, carts: carts}
}

// decision is the final response to one request of a sale.
type decision struct {
	accepted       bool          // If false, the request was rejected for lack of stock.
	sent, received time.Duration // Both are measured from the opening of the sale.
}

var (
	errOversold       = errors.New("oversold")
	errFalseRejection = errors.New("false rejection")
)

// remainingUnits returns the units that each SKU must have after the decisions. It returns an error if a SKU was
// oversold or a rejection was false.
//
// No unit is released during a sale. A rejection is therefore false if each SKU of the request has a unit that was
// never sold, or that was sold to a request sent after the rejection was received.
func (s *wholeSale) remainingUnits(decisions []decision) ([]int, error) {
	remaining := make([]int, s.stock.skus)
	for sku := range remaining {
		remaining[sku] = s.stock.units(sku)
	}
	lastSaleSent := make([]time.Duration, s.stock.skus)
	for i, d := range decisions {
		if !d.accepted {
			continue
		}
		for _, sku := range s.carts[i] {
			remaining[sku]--
			if remaining[sku] < 0 {
				return nil, fmt.Errorf("%w: %s had only %d units", errOversold, s.stock.skuName(sku), s.stock.units(sku))
			}
			lastSaleSent[sku] = max(lastSaleSent[sku], d.sent)
		}
	}
	for i, d := range decisions {
		couldBeSoldOut := func(sku int) bool { return remaining[sku] == 0 && lastSaleSent[sku] <= d.received }
		if !d.accepted && !slices.ContainsFunc(s.carts[i], couldBeSoldOut) {
			return nil, fmt.Errorf("%w: the SKUs %v of request %d still had units after %v", errFalseRejection, s.carts[i], i, d.received)
		}
	}
	return remaining, nil
}

func TestRemainingUnits(t *testing.T) {
	s := &wholeSale{stock: uniformCatalog("t-", 2, 1), carts: [][]int{{0}, {0, 1}}}
	accepted := decision{accepted: true, sent: 3, received: 6}
	for _, tt := range []struct {
		name      string
		decisions []decision
		want      []int
		wantErr   error
	}{
		{"rejection during the last sale", []decision{accepted, {sent: 1, received: 4}}, []int{0, 1}, nil},
		{"rejection before the last sale", []decision{accepted, {sent: 1, received: 2}}, nil, errFalseRejection},
		{"rejection of unsold units", []decision{{received: 9}, {received: 9}}, nil, errFalseRejection},
		{"one unit sold twice", []decision{accepted, accepted}, nil, errOversold},
	} {
		got, err := s.remainingUnits(tt.decisions)
		if !slices.Equal(got, tt.want) || !errors.Is(err, tt.wantErr) {
			t.Errorf("%s: got %v and error %v, want %v and error %v", tt.name, got, err, tt.want, tt.wantErr)
		}
	}
}
