package bench

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"time"
)

const (
	maxUnits = 1_000_000_000
	maxSKUs  = 100_000
	maxCart  = 32       // as the API has it
	plenty   = maxUnits // more than any run requests

	// hold is the lifetime of reservations without a follow-up: longer than a run, so that
	// they can be counted at its end.
	hold = 24 * time.Hour
	// shortHold is the lifetime of those that are left to expire.
	shortHold = 2 * time.Second
)

// Fate is what happens to a reservation.
type Fate uint8

// The fates.
const (
	Keep    Fate = iota // it stays reserved
	Confirm             // it is sold
	Cancel              // it is given back
	Expire              // it is left to expire
)

// Workload is a type of load. Its functions use only the given random numbers, so that a
// seed repeats a run's requests.
type Workload struct {
	Name  string
	About string // one sentence

	skus  int
	stock func(asked float64) int64 // units of each SKU, by the units that an open loop will request of it
	batch int
	cart  int // SKUs of a request, of workloads that let it be chosen; else 0

	lines func(r *rand.Rand, m *menu) []int // which SKUs a request has a unit of
	fate  func(r *rand.Rand) (Fate, time.Duration)
	// followed: some reservations are confirmed or canceled.
	followed bool
	profile  profile // nil: a constant rate
	restock  float64 // part of the run after which the SKUs are restocked; 0: never
}

// profile is the current part of the rate at a time of a run.
type profile func(at, length time.Duration) float64

// menu has the SKUs of a run.
type menu struct {
	n    int        // how many there are
	cart int        // how many a request takes
	pick func() int // one of them, at random by demand
}

// workloads lists all workloads in the order of the help text.
var workloads = []Workload{
	{
		Name: "hot", About: "one SKU that never sells out",
		skus: 1, stock: endless, lines: oneSKU, fate: keep,
	},
	{
		Name: "zipf", About: "1,000 SKUs that never sell out, with skewed demand (Zipf, exponent 1.1)",
		skus: 1000, stock: endless, lines: byZipf, fate: keep,
	},
	{
		Name: "carts", About: "carts of three SKUs, chosen at random from 200",
		skus: 200, stock: endless, cart: 3, lines: cart, fate: keep,
	},
	{
		Name: "catalogue", About: "20,000 SKUs with 30 units each and uniform demand",
		skus: 20_000, stock: func(float64) int64 { return 30 }, cart: 1, lines: cart, fate: keep,
	},
	{
		Name: "sellout", About: "one SKU with 100 times as many requests as units",
		skus: 1, stock: func(asked float64) int64 { return max(1, int64(asked/100)) }, lines: oneSKU, fate: keep,
	},
	{
		Name: "opening", About: "the start of a flash sale: the request rate rises 122-fold within a second (requires --rate)",
		skus: 1, stock: endless, lines: oneSKU, fate: keep, profile: opening,
	},
	{
		Name: "mix", About: "10 SKUs whose reservations are confirmed (50%), canceled (30%) or left to expire (20%)",
		skus: 10, stock: endless, lines: anySKU, fate: mixed, followed: true,
	},
	{
		Name: "restock", About: "one SKU that sells out and is restocked halfway through the run",
		skus: 1, stock: func(asked float64) int64 { return max(1, int64(asked/4)) }, lines: oneSKU, fate: keep, restock: 0.5,
	},
	{
		Name: "batch", About: "one SKU that never sells out, with 100 reservations per request",
		skus: 1, stock: endless, batch: 100, lines: oneSKU, fate: keep,
	},
}

// Workloads lists what can be run.
func Workloads() []Workload { return workloads }

func find(name string) (*Workload, error) {
	var names []string
	for i := range workloads {
		if workloads[i].Name == name {
			return &workloads[i], nil
		}
		names = append(names, workloads[i].Name)
	}
	return nil, fmt.Errorf("unknown workload %q: choose one of %s", name, strings.Join(names, ", "))
}

func endless(float64) int64 { return plenty }

var theOne = []int{0}

func oneSKU(*rand.Rand, *menu) []int { return theOne }

func anySKU(r *rand.Rand, m *menu) []int { return []int{r.IntN(m.n)} }

func byZipf(_ *rand.Rand, m *menu) []int { return []int{m.pick()} }

func cart(r *rand.Rand, m *menu) []int {
	picked := []int{r.IntN(m.n)}
	for len(picked) < min(m.cart, m.n) {
		next := r.IntN(m.n)
		for _, p := range picked {
			if p == next {
				next = -1
				break
			}
		}
		if next >= 0 {
			picked = append(picked, next)
		}
	}
	return picked
}

func keep(*rand.Rand) (Fate, time.Duration) { return Keep, 0 }

// mixed simulates buyers who take a while before they pay or leave.
func mixed(r *rand.Rand) (Fate, time.Duration) {
	think := time.Duration(r.Int64N(int64(time.Second)))
	switch n := r.IntN(10); {
	case n < 5:
		return Confirm, think
	case n < 8:
		return Cancel, think
	default:
		return Expire, 0
	}
}

// openingRise is how much the demand grows within a second when a sale opens: Alibaba
// reported 122 times for Double 11.
const openingRise = 122

// opening is the rate around the opening of a sale, after a fifth of the run. It rises
// within a second, or within a tenth of a run shorter than ten seconds.
func opening(at, length time.Duration) float64 {
	rise := min(time.Second, length/10)
	switch passed := at - length/5; {
	case passed < 0:
		return 1.0 / openingRise
	case passed < rise:
		return 1.0/openingRise + (1-1.0/openingRise)*passed.Seconds()/rise.Seconds()
	default:
		return 1
	}
}

// zipfExponent is the skew of the demand for SKUs.
const zipfExponent = 1.1

// zipf draws numbers below n.
func zipf(r *rand.Rand, n int) func() int {
	z := rand.NewZipf(r, zipfExponent, 1, uint64(n-1))
	return func() int { return int(z.Uint64()) }
}
