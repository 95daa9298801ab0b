package e2e

// This part of the sellout test generates the carts, and validates the decisions about them.

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// selloutPlan describes a sale in which no unit is released.
type selloutPlan struct {
	name             string
	requestsPerBuyer int
	skus             int
	lines            int  // The lines in each cart. Each line has one unit.
	isZipf           bool // If false, all SKUs are equally popular.
	// The stock of each SKU is a random share of its demand between these bounds, so SKUs sell out at different times.
	minStock, maxStock float64
}

// sellout is the fixed list of carts and the opening stock of a selloutPlan.
type sellout struct {
	name  string
	carts [][]string
	stock map[string]int64
}

func (p selloutPlan) generate(random *rand.Rand, buyers int) *sellout {
	pick := func() uint64 { return random.Uint64N(uint64(p.skus)) }
	if p.isZipf {
		pick = rand.NewZipf(random, 1.01, 1, uint64(p.skus-1)).Uint64
	}
	s := &sellout{name: p.name, carts: make([][]string, p.requestsPerBuyer*buyers), stock: map[string]int64{}}
	demand := map[string]float64{}
	for i := range s.carts {
		for len(s.carts[i]) < p.lines {
			if sku := fmt.Sprint(p.name, "-", pick()); !slices.Contains(s.carts[i], sku) {
				s.carts[i] = append(s.carts[i], sku)
				demand[sku]++
			}
		}
	}
	for _, sku := range slices.Sorted(maps.Keys(demand)) {
		share := p.minStock + (p.maxStock-p.minStock)*random.Float64()
		s.stock[sku] = max(1, int64(share*demand[sku]))
	}
	return s
}

// cartDecision is the final response to one cart of a sellout.
type cartDecision struct {
	isAccepted     bool // If false, the cart was rejected for lack of stock.
	sent, received time.Time
}

var (
	errOversold       = errors.New("oversold")
	errFalseRejection = errors.New("false rejection")
)

// soldUnits returns the units of each SKU in the accepted carts. It returns an error if a SKU was oversold, or if a
// rejection was false.
//
// A rejection is false if each SKU of the cart has a unit that was never sold, or that was sold to a cart that was sent
// after the rejection was received.
func (s *sellout) soldUnits(decisions []cartDecision) (map[string]int64, error) {
	sold := map[string]int64{}
	lastSaleSent := map[string]time.Time{}
	for i, d := range decisions {
		if !d.isAccepted {
			continue
		}
		for _, sku := range s.carts[i] {
			sold[sku]++
			if sold[sku] > s.stock[sku] {
				return nil, fmt.Errorf("%w: %s had only %d units", errOversold, sku, s.stock[sku])
			}
			if d.sent.After(lastSaleSent[sku]) {
				lastSaleSent[sku] = d.sent
			}
		}
	}
	for i, d := range decisions {
		couldBeSoldOut := func(sku string) bool { return sold[sku] == s.stock[sku] && !lastSaleSent[sku].After(d.received) }
		if !d.isAccepted && !slices.ContainsFunc(s.carts[i], couldBeSoldOut) {
			return nil, fmt.Errorf("%w: the SKUs %v of cart %d still had units at %v", errFalseRejection, s.carts[i], i, d.received)
		}
	}
	return sold, nil
}

func TestSelloutFindsWrongDecisions(t *testing.T) {
	s := &sellout{stock: map[string]int64{"a": 1, "b": 1}, carts: [][]string{{"a"}, {"a", "b"}}}
	accepted := cartDecision{isAccepted: true, sent: time.Unix(3, 0), received: time.Unix(6, 0)}
	rejectedAt := func(second int64) cartDecision { return cartDecision{received: time.Unix(second, 0)} }
	for _, c := range []struct {
		name      string
		decisions []cartDecision
		want      map[string]int64
		wantErr   error
	}{
		{"rejection during the last sale", []cartDecision{accepted, rejectedAt(4)}, map[string]int64{"a": 1}, nil},
		{"rejection before the last sale", []cartDecision{accepted, rejectedAt(2)}, nil, errFalseRejection},
		{"rejection of unsold units", []cartDecision{rejectedAt(9), rejectedAt(9)}, nil, errFalseRejection},
		{"one unit sold twice", []cartDecision{accepted, accepted}, nil, errOversold},
	} {
		got, err := s.soldUnits(c.decisions)
		if !maps.Equal(got, c.want) || !errors.Is(err, c.wantErr) {
			t.Errorf("%s: got %v and error %v, want %v and error %v", c.name, got, err, c.want, c.wantErr)
		}
	}
}
