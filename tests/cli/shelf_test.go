package cli

// The shelf test compares the stock with physical shelves, whichever tool records it. TestDays in allocator/ledger does
// the same for the ledger alone.
//
//	shelf_model_test.go    moves the goods, and writes the paperwork
//	shelf_clerk_test.go    decides when and how each document is entered, and resolves the rejections
//	shelf_tools_test.go    sends a document through the single routes, a batch, a bulk change, an import or the command line
//	shelf_checks_test.go   has the rules
//	shelf_errors_test.go   sends requests that must fail, and retries that must change nothing
//	shelf_upgrade_test.go  starts a cluster of the previous format with stored allocations, and finalizes its upgrade
//	shelf_cluster_test.go  starts the cluster, sells, and reads the stock
//	shelf_restore_test.go  destroys the cluster, restores it, and re-enters the missing changes
//	shelf_export_test.go   runs an exporter for that re-entry, and damages its files
//
// shelf_procedure_test.go follows the whole manual for a restore, with the exporters of shelf_destinations_test.go.

import (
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
	"stockade/router/api"
)

const (
	shelfDaysEnv     = "SHELF_DAYS"
	shelfSeedsEnv    = "SHELF_SEEDS"
	defaultShelfDays = 12

	// The warehouses work during a shift. At its end, the clerk enters documents, and buyers order.
	shiftDuration = 12 * time.Hour
	shiftsPerDay  = 2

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
	clerk   shelfClerk
	// hasShippedOrder means that the shipment of a single order was entered after the upgrade.
	hasShippedOrder bool

	trace []string
	tally map[string]int // How often each situation has occurred.
}

// TestShelf runs four shops for SHELF_DAYS days, once for each of SHELF_SEEDS consecutive seeds. Each seed runs with two active
// shards, and the first one also with a single shard.
func TestShelf(t *testing.T) {
	suite.Require(t, suite.Full) // It is too slow for the race detector.
	days := readPositiveEnv(t, shelfDaysEnv, defaultShelfDays)
	run := func(seed uint64, activeShards int) {
		t.Run(fmt.Sprintf("seed %d, active shards %d", seed, activeShards), func(t *testing.T) {
			t.Parallel()
			runShops(t, rand.New(rand.NewPCG(seed, uint64(activeShards))), activeShards, days*shiftsPerDay)
		})
	}
	firstSeed := testseed.Seed(t, shelfDaysEnv, shelfSeedsEnv)
	run(firstSeed, 1)
	for offset := range uint64(readPositiveEnv(t, shelfSeedsEnv, 1)) {
		run(firstSeed+offset, 2)
	}
}

func readPositiveEnv(t *testing.T, name string, fallback int) int {
	text := os.Getenv(name)
	if text == "" {
		return fallback
	}
	number, err := strconv.Atoi(text)
	if err != nil || number < 1 {
		t.Fatalf("%s is %q, want a positive number", name, text)
	}
	return number
}

// runShops starts with the previous format, and finalizes the upgrade after a quarter of the shifts. After a later shift, it
// replaces the cluster by one that is restored from a backup.
func runShops(t *testing.T, rnd *rand.Rand, activeShards, shifts int) {
	cluster, node := startShelfClusterOfPreviousFormat(t, activeShards)
	s := newShelfSimulation(t, rnd, cluster, reportsEachOrder, reportsPickups, reportsNothing, countsNightly)
	upgradeAfter := max(1, shifts/4)
	restoreAfter := upgradeAfter + rnd.IntN(shifts-upgradeAfter)
	allocations := []*shelfAllocation{
		s.storeAllocation(node, upgradeAfter),
		s.storeAllocation(node, upgradeAfter+1),
		s.storeAllocation(node, 1+rnd.IntN(shifts)),
	}
	cluster.create(spareSKU, 0)
	for shift := 1; shift <= shifts; shift++ {
		s.runShift(shift == shifts)
		s.makeError(pickOne(rnd, s.shops[0], s.shops[3]))
		allocations = slices.DeleteFunc(allocations, s.checkAllocation)
		if shift == upgradeAfter {
			s.finalizeUpgrade()
		}
		if shift == restoreAfter {
			s.moveToRestoredCluster(activeShards)
		}
	}
	s.importIncompleteCatalog()
	for _, situation := range slices.Sorted(maps.Keys(s.tally)) {
		t.Logf("%5d %s", s.tally[situation], situation)
	}
}

// newShelfSimulation opens the shops, and enters the paperwork of their first products.
func newShelfSimulation(t *testing.T, rnd *rand.Rand, cluster *shelfCluster, habits ...shippingHabit) *shelfSimulation {
	s := &shelfSimulation{
		t: t, rnd: rnd, cluster: cluster, clerk: shelfClerk{isTaken: map[*paper]bool{}}, tally: map[string]int{},
		now: time.Now().UTC().Truncate(24*time.Hour).AddDate(0, 0, 2),
	}
	cluster.advanceClock(s.now)
	for _, habit := range habits {
		shop := newShelfShop(habit, rnd, s.now.Add(officeDuration-shiftDuration))
		s.shops = append(s.shops, shop)
		for _, store := range shop.storesWithQuotas() {
			cluster.create(store.quota(), store.quotaUses)
		}
		s.collectPaperwork(shop)
	}
	s.doOfficeWork(true)
	return s
}

// passShift advances the clock to the end of the next shift, and returns the time at which its work has begun.
func (s *shelfSimulation) passShift() (start time.Time) {
	start = s.now.Add(officeDuration)
	s.now = s.now.Add(shiftDuration)
	s.cluster.advanceClock(s.now)
	return start
}

// runShift simulates one shift. After a closing shift, the clerk completes the paperwork, and staff count all shelves.
func (s *shelfSimulation) runShift(isClosing bool) {
	start := s.passShift()
	for _, shop := range s.shops {
		shop.work(start)
		if shop.habit == countsNightly && s.now.Hour() == 0 {
			shop.countAtNight()
		}
		s.collectPaperwork(shop)
	}
	s.doOfficeWork(isClosing)
	if isClosing && !s.shops[0].isBeforeDisaster {
		s.takeInventory(s.passShift())
	}
	for _, shop := range s.shops {
		s.sell(shop)
	}
}

// sell lets a buyer order some of the units that the storefront shows as available.
func (s *shelfSimulation) sell(shop *shelfShop) {
	product := pickOne(s.rnd, shop.products...)
	units := min(1+s.rnd.Int64N(3), s.cluster.levels[product.sku]["available"])
	if units == 0 {
		return
	}
	s.tracef("sale of %d %s", units, product.sku)
	lines := []api.Line{{SKU: product.sku, Quantity: units}}
	if shop.storesWithQuotas() != nil {
		lines = append(lines, api.Line{SKU: product.store.quota(), Quantity: 1})
		product.store.quotaUses--
	}
	id := s.cluster.sell(shop.nextName("buyer"), lines)
	shop.unshipped = append(shop.unshipped, &shelfOrder{id: id, product: product, units: units, soldAt: s.now})
	s.tally["sales"]++
}

func (s *shelfSimulation) tracef(format string, args ...any) {
	s.trace = append(s.trace, formatPaperTime(s.now)+" "+fmt.Sprintf(format, args...))
}

// failf fails the test, and prints the last lines of the trace that mention a SKU.
func (s *shelfSimulation) failf(sku, format string, args ...any) {
	s.t.Helper()
	story := slices.DeleteFunc(slices.Clone(s.trace), func(line string) bool { return !strings.Contains(line, sku) })
	s.t.Fatalf("%s: %s\n%s", sku, fmt.Sprintf(format, args...), strings.Join(story[max(0, len(story)-40):], "\n"))
}
