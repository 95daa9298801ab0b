package bench

import (
	"context"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"stockade/router/api"
)

// addSKU creates a SKU with ten units.
func (f *fakeCluster) addSKU(name string) *api.Audit {
	f.skus[name] = &api.Audit{SKU: name, Sums: api.Sums{OnHand: 10, Available: 10}}
	return f.skus[name]
}

func (f *fakeCluster) reserveFor(buyer, sku string) *api.Reservation {
	return f.reserve(buyer, &api.ReserveRequest{SKU: sku, Quantity: 1, BuyerID: buyer, TTLSeconds: 600}).Reservation
}

// TestCleanupRemovesOnlyItsOwnData also checks that a broken target does not prevent the cleanup.
func TestCleanupRemovesOnlyItsOwnData(t *testing.T) {
	f := newFakeCluster(t, "")
	drop := f.addSKU("run-0")
	f.addSKU("run-1")
	f.addSKU("run-10")
	foreign := f.reserveFor("ann", "run-1")
	for _, buyer := range []string{"a", "b", "c", "d"} {
		f.reserveFor("run-buyer-"+buyer, "run-0")
	}
	confirmed, unconfirmed := f.reserveFor("run-buyer-e", "run-0"), f.reserveFor("run-buyer-f", "run-0")
	f.act(confirmed, api.ActionConfirm)
	broken := httptest.NewServer(http.NotFoundHandler())
	defer broken.Close()

	admin := &adminClient{baseURL: f.URL, http: f.Client()}
	c := &cleaner{
		admin:       admin,
		dataPorts:   []*adminClient{{baseURL: broken.URL, http: broken.Client()}, admin},
		skus:        []string{"run-0", "run-1", "run-never-created"},
		buyerPrefix: "run-buyer-",
		orders:      []string{confirmed.ID, unconfirmed.ID},
	}
	got := c.run(t.Context())
	if got.CanceledReservations != 5 || got.ReturnedOrders != 1 || drop.Available != 10 {
		t.Errorf("got %+v and %d available units, want five cancellations, one return and ten units", got, drop.Available)
	}
	if left := f.skuNames(); !slices.Equal(left, []string{"run-1", "run-10"}) || foreign.Status != api.StatusReserved {
		t.Errorf("got the SKUs %v, and Ann's reservation is %s, want run-1, run-10 and reserved", left, foreign.Status)
	}
	if !strings.Contains(got.FailureReason, "run-1: below-reserved") {
		t.Errorf("the failure is %q, want it to name the SKU that Ann has reserved", got.FailureReason)
	}
}

// TestCleanupOutlastsARateLimit rejects every second batch, so that the cleanup needs more attempts than it has data ports.
func TestCleanupOutlastsARateLimit(t *testing.T) {
	f := newFakeCluster(t, "")
	f.addSKU("run-0")
	for buyer := range strings.FieldsSeq("a b c d e f g") {
		f.reserveFor("run-buyer-"+buyer, "run-0")
	}
	var batches atomic.Int64
	limited := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if batches.Add(1)%2 == 0 {
			writeJSON(w, http.StatusTooManyRequests, api.Problem{Code: "rate-limited"})
			return
		}
		f.Config.Handler.ServeHTTP(w, r)
	}))
	defer limited.Close()

	c := &cleaner{
		admin:       &adminClient{baseURL: f.URL, http: f.Client()},
		dataPorts:   []*adminClient{{baseURL: limited.URL, http: limited.Client()}},
		skus:        []string{"run-0"},
		buyerPrefix: "run-buyer-",
	}
	if got := c.run(t.Context()); got.FailureReason != "" || len(f.skuNames()) > 0 {
		t.Errorf("got %+v and the SKUs %v, want no failure and no SKU", got, f.skuNames())
	}
}

func TestFailedCleanupRemovesTheUnlimitedStock(t *testing.T) {
	f := newFakeCluster(t, "")
	shopperSKU := f.addSKU("run-1")
	f.reserveFor("run-buyer-a", "run-1")
	broken := httptest.NewServer(http.NotFoundHandler())
	defer broken.Close()

	c := &cleaner{
		admin:         &adminClient{baseURL: f.URL, http: f.Client()},
		dataPorts:     []*adminClient{{baseURL: broken.URL, http: broken.Client()}},
		skus:          []string{"run-1"},
		unlimitedSKUs: []string{"run-1"},
		buyerPrefix:   "run-buyer-",
	}
	got := c.run(t.Context())
	f.mu.Lock()
	defer f.mu.Unlock()
	if got.FailureReason == "" || shopperSKU.Available != 0 {
		t.Errorf("got %+v and %d available units, want a failure and no units", got, shopperSKU.Available)
	}
}

func TestInterruptedRehearsalCleansUp(t *testing.T) {
	for _, step := range []string{"creating", "sending the peak", "measuring the capacity"} {
		f := newFakeCluster(t, "")
		cfg := f.config(CrowdWorkload)
		cfg.Arrivals, cfg.Rate = Constant, 400
		cfg.Duration = 20 * time.Millisecond
		cfg.CapacityDuration = time.Hour
		ctx, interrupt := context.WithCancel(t.Context())
		defer interrupt()
		r, err := Run(ctx, cfg, "test", func(p Progress) {
			if strings.HasPrefix(p.Step, step) {
				interrupt()
			}
		})
		if err != nil {
			t.Fatal(err)
		}
		if left := f.skuNames(); len(left) > 0 || !r.Interrupted || r.Crowd.Verdict.Status == Ready {
			t.Errorf("%s: got the SKUs %v and the verdict %+v, want no SKU and an interrupted run", step, left, r.Crowd.Verdict)
		}
	}
}

func TestFailedRehearsalCleansUp(t *testing.T) {
	f := newFakeCluster(t, "no drop")
	_, err := Run(t.Context(), f.config(CrowdWorkload), "test", nil)
	if left := f.skuNames(); err == nil || len(left) > 0 {
		t.Errorf("got the error %v and the SKUs %v, want an error and no SKU", err, left)
	}
}
