package main

// The shelf test compares the stock with physical shelves, whichever tool records it. TestDays in allocator/ledger does
// the same for the ledger alone.
//
//	shelf_model_test.go    moves the goods, and writes the paperwork
//	shelf_office_test.go   decides when and how each document is entered
//	shelf_tools_test.go    sends a document through the single routes, a bulk change, an import or the command line
//	shelf_files_test.go    writes counts as ERPs and spreadsheets do, and omits the times of deliveries
//	shelf_checks_test.go   has the rules
//	shelf_errors_test.go   sends requests that must fail, and retries that must change nothing
//	shelf_upgrade_test.go  starts a cluster of the previous format with stored allocations, and finalizes its upgrade
//	shelf_cluster_test.go  starts the cluster, sells, and reads the stock
//	shelf_restore_test.go  destroys the cluster, restores it, and re-enters the missing changes
//	shelf_export_test.go   runs an exporter for that re-entry, and damages its files
//
// shelf_procedure_test.go follows the whole manual for a restore, with the exporters of shelf_destinations_test.go.
//
// Each SKU has a twin, which has the same orders, and gets every document through the single routes.

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testseed"
)

const (
	shelfDaysEnv     = "SHELF_DAYS"
	defaultShelfDays = "21"

	// The warehouses work during a shift. At its end, the office enters documents, and buyers order.
	shiftDuration = 12 * time.Hour
	shiftsPerDay  = 2
	shiftsPerWeek = 7 * shiftsPerDay

	// officeDuration is the time after each shift in which nothing happens in a warehouse. The test clock keeps running,
	// so this margin makes the order of all times independent of the machine's speed.
	officeDuration = time.Hour
)

// shelfSimulation is one run of the shelf test.
type shelfSimulation struct {
	t       *testing.T
	rnd     *rand.Rand
	now     time.Time // The end of the last shift.
	shops   []*shelfShop
	cluster *shelfCluster
	office  shelfOffice

	trace []string
	tally map[string]int // How often each situation has occurred.
}

// TestShelf runs four shops for some weeks. SHELF_DAYS sets the number of days. The cluster has the previous format for
// the first third of that time.
func TestShelf(t *testing.T) {
	suite.Require(t, suite.Full) // It is too slow for the race detector.
	days, err := strconv.Atoi(cmp.Or(os.Getenv(shelfDaysEnv), defaultShelfDays))
	if err != nil || days < 1 {
		t.Fatalf("%s is %q, want a positive number", shelfDaysEnv, os.Getenv(shelfDaysEnv))
	}
	for _, activeShards := range []int{1, 2} {
		t.Run(fmt.Sprintf("active shards %d", activeShards), func(t *testing.T) {
			t.Parallel()
			rnd := rand.New(rand.NewPCG(testseed.Seed(t, shelfDaysEnv), uint64(activeShards)))
			cluster, node := startShelfClusterOfPreviousFormat(t, activeShards)
			s := newShelfSimulation(t, rnd, cluster, reportsEachOrder, reportsPickups, reportsNothing, countsNightly)
			shifts := days * shiftsPerDay
			lastShiftBeforeUpgrade := max(1, shifts/3)
			allocations := []*shelfAllocation{
				s.storeAllocation(node, lastShiftBeforeUpgrade),
				s.storeAllocation(node, lastShiftBeforeUpgrade+1),
				s.storeAllocation(node, 1+rnd.IntN(shifts)),
			}
			for shift := 1; shift <= shifts; shift++ {
				s.runShift(shift%shiftsPerWeek == 0 || shift == shifts)
				s.makeError(s.shops[0])
				for _, allocation := range allocations {
					s.checkAllocation(allocation)
				}
				if shift == lastShiftBeforeUpgrade {
					s.finalizeUpgrade()
				}
			}
			for _, shop := range s.shops {
				if s.tally[shelfComparisons(shop)] == 0 {
					t.Errorf("there were no %s, want at least one", shelfComparisons(shop))
				}
			}
			for _, situation := range slices.Sorted(maps.Keys(s.tally)) {
				t.Logf("%5d %s", s.tally[situation], situation)
			}
		})
	}
}

func newShelfSimulation(t *testing.T, rnd *rand.Rand, cluster *shelfCluster, habits ...shippingHabit) *shelfSimulation {
	s := &shelfSimulation{
		t: t, rnd: rnd, cluster: cluster, office: newShelfOffice(), tally: map[string]int{},
		now: time.Now().UTC().Truncate(24*time.Hour).AddDate(0, 0, 2),
	}
	cluster.advanceClock(s.now)
	for _, habit := range habits {
		shop := &shelfShop{habit: habit, rnd: rnd}
		s.shops = append(s.shops, shop)
		for range productsPerShop {
			cluster.create(shop.addProduct())
		}
	}
	return s
}

// runShift simulates one shift. A closing shift completes the paperwork, so that every shelf is compared. Each shop then
// replaces a product, because a SKU has only one first count.
func (s *shelfSimulation) runShift(isClosing bool) {
	start := s.now.Add(officeDuration)
	s.now = s.now.Add(shiftDuration)
	s.cluster.advanceClock(s.now)
	for _, shop := range s.shops {
		shop.work(start)
		if isClosing {
			shop.countUnexplainedShelves()
		}
		if shop.habit == countsNightly && s.now.Hour() == 0 {
			shop.countAtNight()
		}
		s.collectPaperwork(shop)
	}
	s.doOfficeWork(isClosing)
	for _, shop := range s.shops {
		s.checkShelves(shop)
		if isClosing && !shop.isBeforeDisaster {
			shop.discontinueProduct()
			s.cluster.create(shop.addProduct())
		}
		s.sell(shop)
	}
}

// sell lets a buyer order some of the units that the storefront shows as available.
func (s *shelfSimulation) sell(shop *shelfShop) {
	product := shop.someProducts()[0]
	units := min(s.rnd.Int64N(4), s.cluster.levels[product.sku]["available"])
	if units == 0 {
		return
	}
	s.tracef("sale of %d %s", units, product.sku)
	id := s.cluster.sell(shop.nextName("buyer"), product.sku, units)
	shop.unshipped = append(shop.unshipped, &shelfOrder{id: id, product: product, units: units, soldAt: s.now})
	s.tally["sales"]++
}

func (s *shelfSimulation) tracef(format string, args ...any) {
	s.trace = append(s.trace, formatPaperTime(s.now)+" "+fmt.Sprintf(format, args...))
}

// failf fails the test, and prints the last lines of the trace that mention a SKU.
func (s *shelfSimulation) failf(sku, format string, args ...any) {
	s.t.Helper()
	story := slices.DeleteFunc(s.trace, func(line string) bool { return !strings.Contains(line, sku) })
	s.t.Fatalf("%s: %s\n%s", sku, fmt.Sprintf(format, args...), strings.Join(story[max(0, len(story)-40):], "\n"))
}
