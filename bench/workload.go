package bench

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

const (
	maxUnitsPerSKU = 1_000_000_000
	maxSKUs        = 100_000
	maxCartLines   = 32             // the API's limit
	unlimitedStock = maxUnitsPerSKU // more units than any run requests

	// abandonedReservationTTL is the TTL of reservations that are left to expire.
	abandonedReservationTTL = 2 * time.Second
)

// BuyerAction is what a simulated buyer does with a reservation.
type BuyerAction uint8

// These constants are the actions of a simulated buyer.
const (
	KeepReserved BuyerAction = iota // The reservation stays open.
	Confirm                         // The buyer confirms the reservation.
	Cancel                          // The buyer cancels the reservation.
	LetExpire                       // The buyer lets the reservation expire.
)

// Workload describes a type of load. Its functions use only the random source that they are given, so that a seed
// reproduces the requests of a run.
type Workload struct {
	Name        string
	Description string // one sentence

	defaultSKUCount int
	// defaultStock returns the units of each SKU, given the units that the run is expected to request of that SKU.
	defaultStock     func(requested float64) int64
	defaultBatchSize int
	// The default number of SKUs in a cart. It is 0 if the workload does not support carts.
	defaultCartSize int

	// pickSKUs returns the indexes of the SKUs of one reservation, which has one unit of each.
	pickSKUs   func(r *rand.Rand, m *skuPool) []int
	pickAction func(r *rand.Rand) (BuyerAction, time.Duration)
	// hasFollowUps is true if some reservations are confirmed or canceled.
	hasFollowUps bool
	rateProfile  rateProfile // If it is nil, the rate is constant.
	// The fraction of the run after which all SKUs are restocked. It is 0 if the workload has no restock.
	restockAtRunFraction float64
}

// rateProfile returns the fraction of the peak request rate at a given time of a run.
type rateProfile func(at, length time.Duration) float64

// skuPool describes the SKUs that a worker chooses from.
type skuPool struct {
	skuCount int        // The number of SKUs.
	cartSize int        // The number of SKUs in a cart.
	pickZipf func() int // Returns a random SKU index with a Zipf distribution.
}

// workloads lists all workloads in the order of the help text.
var workloads = []Workload{
	{
		Name:            "hot",
		Description:     "one SKU that never sells out",
		defaultSKUCount: 1,
		defaultStock:    alwaysUnlimitedStock,
		pickSKUs:        pickFirstSKU,
		pickAction:      alwaysKeepReserved,
	},
	{
		Name:            "zipf",
		Description:     "1,000 SKUs that never sell out, with skewed demand (Zipf, exponent 1.1)",
		defaultSKUCount: 1000,
		defaultStock:    alwaysUnlimitedStock,
		pickSKUs:        pickZipfSKU,
		pickAction:      alwaysKeepReserved,
	},
	{
		Name:            "carts",
		Description:     "carts of three SKUs, chosen at random from 200",
		defaultSKUCount: 200,
		defaultStock:    alwaysUnlimitedStock,
		defaultCartSize: 3,
		pickSKUs:        pickCart,
		pickAction:      alwaysKeepReserved,
	},
	{
		Name:            "catalogue",
		Description:     "20,000 SKUs with 30 units each and uniform demand",
		defaultSKUCount: 20_000,
		defaultStock:    func(float64) int64 { return 30 },
		defaultCartSize: 1,
		pickSKUs:        pickCart,
		pickAction:      alwaysKeepReserved,
	},
	{
		Name:            "sellout",
		Description:     "one SKU with 100 times as many requests as units",
		defaultSKUCount: 1,
		defaultStock:    func(requested float64) int64 { return max(1, int64(requested/100)) },
		pickSKUs:        pickFirstSKU,
		pickAction:      alwaysKeepReserved,
	},
	{
		Name:            "opening",
		Description:     "the start of a flash sale: the request rate rises 122-fold within a second (requires --rate)",
		defaultSKUCount: 1,
		defaultStock:    alwaysUnlimitedStock,
		pickSKUs:        pickFirstSKU,
		pickAction:      alwaysKeepReserved,
		rateProfile:     saleOpeningProfile,
	},
	{
		Name:            "mix",
		Description:     "10 SKUs whose reservations are confirmed (50%), canceled (30%) or left to expire (20%)",
		defaultSKUCount: 10,
		defaultStock:    alwaysUnlimitedStock,
		pickSKUs:        pickUniformSKU,
		pickAction:      pickMixedAction,
		hasFollowUps:    true,
	},
	{
		Name:                 "restock",
		Description:          "one SKU that sells out and is restocked halfway through the run",
		defaultSKUCount:      1,
		defaultStock:         func(requested float64) int64 { return max(1, int64(requested/4)) },
		pickSKUs:             pickFirstSKU,
		pickAction:           alwaysKeepReserved,
		restockAtRunFraction: 0.5,
	},
	{
		Name:             "batch",
		Description:      "one SKU that never sells out, with 100 reservations per request",
		defaultSKUCount:  1,
		defaultStock:     alwaysUnlimitedStock,
		defaultBatchSize: 100,
		pickSKUs:         pickFirstSKU,
		pickAction:       alwaysKeepReserved,
	},
	{
		Name:            CrowdWorkload,
		Description:     "a drop of 1,000 units, with reads, purchase tokens, waits, payments and shoppers of other SKUs",
		defaultSKUCount: 1 + shopperSKUs,
		defaultStock:    func(float64) int64 { return 1000 },
		hasFollowUps:    true,
	},
}

// Workloads returns all workloads.
func Workloads() []Workload { return workloads }

func findWorkload(name string) (*Workload, error) {
	var names []string
	for i := range workloads {
		if workloads[i].Name == name {
			return &workloads[i], nil
		}
		names = append(names, workloads[i].Name)
	}
	return nil, fmt.Errorf("unknown workload %q: choose one of %s", name, strings.Join(names, ", "))
}

func alwaysUnlimitedStock(float64) int64 { return unlimitedStock }

var firstSKUOnly = []int{0}

func pickFirstSKU(*rand.Rand, *skuPool) []int { return firstSKUOnly }

func pickUniformSKU(r *rand.Rand, m *skuPool) []int { return []int{r.IntN(m.skuCount)} }

func pickZipfSKU(_ *rand.Rand, m *skuPool) []int { return []int{m.pickZipf()} }

func pickCart(r *rand.Rand, m *skuPool) []int {
	picked := []int{r.IntN(m.skuCount)}
	for len(picked) < min(m.cartSize, m.skuCount) {
		next := r.IntN(m.skuCount)
		if slices.Contains(picked, next) {
			next = -1
		}
		if next >= 0 {
			picked = append(picked, next)
		}
	}
	return picked
}

func alwaysKeepReserved(*rand.Rand) (BuyerAction, time.Duration) { return KeepReserved, 0 }

// pickMixedAction returns a random action for a buyer, and the think time before the buyer takes it.
func pickMixedAction(r *rand.Rand) (BuyerAction, time.Duration) {
	think := time.Duration(r.Int64N(int64(time.Second)))
	switch n := r.IntN(10); {
	case n < 5:
		return Confirm, think
	case n < 8:
		return Cancel, think
	default:
		return LetExpire, 0
	}
}

// saleOpeningRateFactor is the factor by which demand grows within a second when a sale opens. Alibaba reported a
// factor of 122 for its Double 11 sale.
const saleOpeningRateFactor = 122

// saleOpeningProfile is the rateProfile of a sale that opens after a fifth of the run. The rate reaches its peak
// within a second, or within a tenth of the run if that is shorter.
func saleOpeningProfile(at, length time.Duration) float64 {
	rise := min(time.Second, length/10)
	switch passed := at - length/5; {
	case passed < 0:
		return 1.0 / saleOpeningRateFactor
	case passed < rise:
		return 1.0/saleOpeningRateFactor + (1-1.0/saleOpeningRateFactor)*passed.Seconds()/rise.Seconds()
	default:
		return 1
	}
}

// zipfExponent is the skew of the demand for SKUs.
const zipfExponent = 1.1

// newZipfPicker returns a function that draws numbers from 0 to n-1 with a Zipf distribution.
func newZipfPicker(r *rand.Rand, n int) func() int {
	z := rand.NewZipf(r, zipfExponent, 1, uint64(n-1))
	return func() int { return int(z.Uint64()) }
}
