package e2e

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/rounds"
	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testseed"
	"stockade/router/api"
	"stockade/tests/harness/proctest"
)

const (
	saleBuyersEnv = "SALE_BUYERS"
	minSaleBuyers = 96 // A drop needs this many buyers to fit all faults in before the sell-out.
	pairsPerBuyer = 2

	// concurrentArrivals is the number of buyers who can be waiting for their first page while faults remain.
	concurrentArrivals = 8
)

// TestWholeSale runs two drops through the example shop, while the leader, the shop and the exporters are killed.
// Afterward, the payments, the shop, Stockade, PostgreSQL and the webhook must agree.
func TestWholeSale(t *testing.T) {
	t.Parallel()
	proctest.CurrentBinary(t)
	suite.RequireProgram(t, "python3")
	buyers := int(numberFromEnv(t, saleBuyersEnv, minSaleBuyers))
	if buyers < minSaleBuyers {
		t.Fatalf("%s is %d, want at least %d", saleBuyersEnv, buyers, minSaleBuyers)
	}
	seed := testseed.Seed(t, saleBuyersEnv)
	for _, l := range []layout{oneShardLayout, grownLayout, sixShardLayout} {
		t.Run(l.name, func(t *testing.T) {
			if l == sixShardLayout {
				numberFromEnvOrSkip(t, saleBuyersEnv, "sale")
			}
			t.Parallel()
			random := rand.New(rand.NewPCG(seed, 0))
			s := startWholeSale(t, l, buyers)
			var dropEnds []time.Time
			for s.drop = 1; s.drop <= 2; s.drop++ {
				started := time.Now()
				s.openDrop(t)
				s.serveCrowd(t, s.newCrowd(random))
				s.waitUntilShopIsIdle(t)
				s.checkHabitsOccurred(t)
				s.playSoldOutScenes(t)
				s.closeDrop(t)
				dropEnds = append(dropEnds, time.Now())
				t.Logf("drop %d has ended after %v", s.drop, time.Since(started).Round(time.Second))
			}
			if l.grows() {
				s.shrinkCluster(t, dropEnds[0])
			}
			s.checkRecordsAgree(t)
			for _, name := range slices.Sorted(maps.Keys(s.seen)) {
				t.Logf("%4d × %s", s.seen[name], name)
			}
		})
	}
}

// wholeSale is the state of one run of TestWholeSale.
type wholeSale struct {
	cluster   *secureCluster
	exporters *saleExporters
	shop      *exampleShop
	buyers    int // in the crowd of each drop

	ctx   context.Context
	abort context.CancelCauseFunc // ends all visits

	drop                  int
	regularsOrder         *shopVisit
	stillWaiting          *shopVisit // a buyer who is on a waitlist when the drop ends
	interruptedDeliveries []string   // the IDs of events that the webhook must receive again
	lastOrder, lastBuyer  atomic.Int64

	mu       sync.Mutex
	supplied map[string]int64     // units, by SKU
	seen     map[string]int       // how often each habit, scene and fault occurred
	shown    map[string]string    // the last final state that a buyer saw, by checkout
	expiries map[string]time.Time // when each buyer last saw an expired checkout
	consents map[pricedCart]bool  // the carts for which a buyer clicked Pay
}

// startWholeSale starts all processes, creates the SKUs with every protection, and then grows the cluster.
func startWholeSale(t *testing.T, l layout, buyers int) *wholeSale {
	t.Helper()
	db := startPostgres(t)
	s := &wholeSale{
		cluster:  startSecureCluster(t, l),
		buyers:   buyers,
		supplied: make(map[string]int64),
		seen:     make(map[string]int),
		shown:    make(map[string]string),
		expiries: make(map[string]time.Time),
		consents: make(map[pricedCart]bool),
	}
	s.ctx, s.abort = context.WithCancelCause(t.Context())
	s.shop = startExampleShop(t, s.cluster, s.patience())
	s.exporters = startExporters(t, s.cluster, db)
	for _, size := range shoeSizes {
		s.cluster.administer(t, http.MethodPut, "/v1/skus/"+size, map[string]any{
			"on_hand":        0,
			"limit_group":    shoeGroup,
			"max_per_buyer":  pairsPerBuyer,
			"buyer_required": true,
			"require_token":  true,
		})
	}
	s.cluster.administer(t, http.MethodPut, "/v1/skus/"+socksSKU, map[string]any{"on_hand": 0})
	// The export starts with a snapshot, which would lack the stock movements of an earlier restock.
	await.Eventually(t, "PostgreSQL has the SKUs", func() error {
		exported := queryValue[int64](t, db.URL, `SELECT count(*) FROM stockade_skus`)
		return expectCount(exported, int64(len(shoeSizes)+1))
	})
	s.cluster.grow(t)
	return s
}

// openDrop loads too little stock for the crowd, and opens the sale.
func (s *wholeSale) openDrop(t *testing.T) {
	t.Helper()
	s.setSaleWindow(t, time.Now().Add(time.Hour), time.Now().Add(2*time.Hour))
	s.waitForAdmission(t, "the waiting room keeps its visitors", func(a api.Admission) bool { return a.Admit == 0 && a.MoreLater })
	for _, size := range shoeSizes {
		s.restock(t, size, int64(s.buyers/5))
	}
	s.restock(t, socksSKU, int64(s.buyers))
	s.expectRejection(t, s.newBuyer(), shoeSizes[0], "sale-not-open")

	s.setSaleWindow(t, time.Now(), time.Now().Add(time.Hour))
	s.waitForAdmission(t, "the waiting room admits visitors", func(a api.Admission) bool { return a.Admit > 0 })
	s.checkBypassesFail(t)
	s.serveRegular(t)
}

// serveCrowd sends the crowd to the shop, and returns when every buyer has finished. It injects the faults at even
// intervals while the first half of the crowd gets its first page.
func (s *wholeSale) serveCrowd(t *testing.T, crowd []crowdBuyer) {
	t.Helper()
	var running sync.WaitGroup
	served := make(chan struct{}, len(crowd))
	admit := func(buyers int) {
		for ; buyers > 0 && len(crowd) > 0; buyers-- {
			buyer := crowd[0]
			crowd = crowd[1:]
			buyer.visit.onFirstPage = sync.OnceFunc(func() { served <- struct{}{} })
			running.Go(func() {
				if buyer.habit.act(buyer.visit) {
					s.recordSeen(buyer.habit.name)
				}
			})
		}
	}
	admit(concurrentArrivals)
	interval := s.buyers / 2 / len(saleFaults)
	for _, fault := range saleFaults {
		s.playScene(t, fault.name, func(round *rounds.Round) {
			for i := 0; i < interval && len(crowd) > 0; i++ {
				select {
				case <-served:
					admit(1)
				case <-s.ctx.Done():
					return
				}
			}
			fault.inject(s, t, round)
		})
	}
	admit(len(crowd))
	running.Wait()
	s.stopIfAborted(t)
	for _, node := range s.cluster.nodes {
		node.WaitUntilReady(t)
	}
}

// closeDrop ends the sale, and clears the waitlists and the buyers' counts for the next drop.
func (s *wholeSale) closeDrop(t *testing.T) {
	t.Helper()
	s.setSaleWindow(t, time.Now().Add(-time.Hour), time.Now())
	s.expectRejection(t, s.newBuyer(), shoeSizes[0], "sale-not-open")
	s.cluster.administer(t, http.MethodDelete, "/v1/skus/"+shoeSizes[0]+"/buyers", nil)
	for _, size := range shoeSizes {
		s.cluster.administer(t, http.MethodDelete, "/v1/skus/"+size+"/waitlist", nil)
	}
	if v := s.stillWaiting; v != nil {
		v.waitFor("reserved")
		s.stopIfAborted(t)
		if !v.failedWith("waitlist-ended") {
			t.Errorf("after the waitlist was cleared, a checkout on it is %+v, want the reason waitlist-ended", v.checkout)
		}
	}
}

func (s *wholeSale) setSaleWindow(t *testing.T, start, end time.Time) {
	t.Helper()
	for _, size := range shoeSizes {
		window := map[string]any{"sale_starts_at": api.TimeOf(start), "sale_ends_at": api.TimeOf(end)}
		s.cluster.administer(t, http.MethodPatch, "/v1/skus/"+size, window)
	}
}

func (s *wholeSale) waitForAdmission(t *testing.T, condition string, isExpected func(api.Admission) bool) {
	t.Helper()
	await.Eventually(t, condition, func() error {
		var admission api.Admission
		s.cluster.mustGet(t, dataPort, "/v1/skus/"+shoeSizes[0]+"/admission", &admission)
		if !isExpected(admission) {
			return fmt.Errorf("the admission is %+v", admission)
		}
		return nil
	})
}

func (s *wholeSale) restock(t *testing.T, sku string, units int64) {
	t.Helper()
	s.cluster.administer(t, http.MethodPost, "/v1/skus/"+sku+"/restock", map[string]any{"quantity": units})
	s.mu.Lock()
	defer s.mu.Unlock()
	s.supplied[sku] += units
}

func (s *wholeSale) unitsSupplied(sku string) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.supplied[sku]
}

// patience returns how long a buyer waits for the shop. Half of the crowd arrives at once, and saturates the shop.
func (s *wholeSale) patience() time.Duration {
	return clitest.Timeout + time.Duration(s.buyers)*100*time.Millisecond
}

func (s *wholeSale) newOrder() string { return fmt.Sprintf("drop%d/%d", s.drop, s.lastOrder.Add(1)) }

// newBuyer returns the ID of a buyer who is not in the crowd and has never ordered.
func (s *wholeSale) newBuyer() string { return fmt.Sprint("visitor-", s.lastBuyer.Add(1)) }

func (s *wholeSale) recordSeen(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.seen[name]++
}

func (s *wholeSale) timesSeen(name string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.seen[name]
}

// recordPage remembers a result that the shop showed to a buyer.
func (s *wholeSale) recordPage(checkout shopCheckout) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if slices.Contains([]string{"paid", "failed", "refunded"}, checkout.State) {
		s.shown[checkout.ID] = checkout.State
	}
	if checkout.hasExpired() {
		s.expiries[checkout.BuyerID] = time.Now()
	}
}

// hasShownExpiry reports whether a buyer has seen an expired checkout in any tab since the given time.
func (s *wholeSale) hasShownExpiry(buyer string, since time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.expiries[buyer].After(since)
}

// recordConsent remembers the cart that a buyer saw when clicking Pay.
func (s *wholeSale) recordConsent(checkout shopCheckout) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.consents[checkout.pricedCart()] = true
}

// stopIfAborted fails the test if a visit has aborted the sale.
func (s *wholeSale) stopIfAborted(t *testing.T) {
	t.Helper()
	if err := context.Cause(s.ctx); err != nil {
		t.Fatal(err)
	}
}
