package reentry

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"stockade/cmd/stockade/admin"
	"stockade/cmd/stockade/cli"
	"stockade/cmd/stockade/reentry/missing"
	"stockade/internal/testutil/simtime"
	"stockade/internal/testutil/testfile"
	"stockade/raftfsm"
	"stockade/router"
	"stockade/router/api"
)

var backupTime = time.Date(2026, 11, 27, 9, 0, 0, 0, time.UTC)

// scenario is a restored cluster and the changes that it lacks.
type scenario struct {
	*fakeCluster
	missing.Changes
	now      time.Time
	nextLine int
}

func newScenario(onHand map[string]int64) *scenario {
	s := &scenario{now: backupTime.Add(time.Hour)}
	s.Backup = raftfsm.BackupHeader{BackupID: 7, TakenAt: backupTime, Shards: make([]raftfsm.ShardBackupInfo, 1)}
	s.fakeCluster = newFakeCluster(&s.Backup, onHand)
	return s
}

func (s *scenario) origin() missing.Origin {
	s.nextLine++
	return missing.Origin{File: "events", Line: s.nextLine}
}

// order adds an order that the backup lacks. The result is valid until the next call.
func (s *scenario) order(id, buyer string, lines ...missing.OrderLine) *missing.Order {
	s.Orders = append(s.Orders, missing.Order{Origin: s.origin(), ID: id, BuyerID: buyer, Reference: "#" + id, Lines: lines})
	return &s.Orders[len(s.Orders)-1]
}

// original adds an order whose reservation is in the backup, and has the given status after the restore.
func (s *scenario) original(id string, inBackup, now api.Status, line missing.OrderLine) *missing.Order {
	s.add(id, "", now, api.Line{SKU: line.SKU, Quantity: line.Sold})
	o := s.order(id, "", line)
	o.StatusInBackup, o.IsUnchanged = inBackup, inBackup == api.StatusReserved
	return o
}

// unpaid adds an open reservation with one unit of each SKU.
func (s *scenario) unpaid(id string, skus ...string) {
	var lines []api.Line
	for _, sku := range skus {
		lines = append(lines, api.Line{SKU: sku, Quantity: 1})
	}
	s.add(id, "", api.StatusReserved, lines...)
}

func (s *scenario) stockChange(kind missing.Kind, sku string, units int64) {
	origin := s.origin()
	s.StockChanges = append(s.StockChanges, missing.StockChange{Origin: origin, ID: origin.String(), Kind: kind, SKU: sku, Units: units})
}

func (s *scenario) total(sku string, onHand int64) {
	s.Totals = append(s.Totals, missing.Total{SKU: sku, OnHand: onHand})
}

func (s *scenario) apply(ctx context.Context, earlier []OrderIDs) (*Report, []OrderIDs, error) {
	plan, err := NewPlan(ctx, s.fakeCluster, &s.Changes, s.now, new(Progress))
	if err != nil {
		return nil, earlier, err
	}
	return plan.Apply(ctx, earlier)
}

func (s *scenario) mustPlan(t *testing.T) *Plan {
	t.Helper()
	plan, err := NewPlan(t.Context(), s.fakeCluster, &s.Changes, s.now, new(Progress))
	if err != nil {
		t.Fatal(err)
	}
	return plan
}

func (s *scenario) mustApply(t *testing.T, earlier ...OrderIDs) (*Report, []OrderIDs) {
	t.Helper()
	report, ids, err := s.apply(t.Context(), earlier)
	if err != nil {
		t.Fatal(err)
	}
	return report, ids
}

func expectLines(t *testing.T, what, got string, want ...string) {
	t.Helper()
	if got != strings.Join(want, "\n") {
		t.Errorf("%s:\n%s\nwant:\n%s", what, got, strings.Join(want, "\n"))
	}
}

func describeProblems(r *Report) string {
	var lines []string
	for _, u := range r.Unresolved {
		lines = append(lines, u.Origin.String()+": "+u.Description)
	}
	for _, p := range r.Paused {
		lines = append(lines, p.SKU+": "+strings.Join(p.Reasons, " "))
	}
	return strings.Join(lines, "\n")
}

func one(sku string) missing.OrderLine { return missing.OrderLine{SKU: sku, Sold: 1} }

// soldOutDrop has each kind of order and of stock change. The orders need every unit of "tee", except for one that an
// unpaid reservation keeps.
func soldOutDrop() *scenario {
	s := newScenario(map[string]int64{"tee": 7, "mug": 1})
	s.original("sold", api.StatusConfirmed, api.StatusConfirmed, missing.OrderLine{SKU: "tee", Sold: 2, Shipped: 2, ReturnedShipped: 1})
	s.original("open", api.StatusReserved, api.StatusReserved, missing.OrderLine{SKU: "tee", Sold: 1, Shipped: 1})
	s.original("refunded", api.StatusReserved, api.StatusReserved, missing.OrderLine{SKU: "tee", Sold: 1, ReturnedUnshipped: 1})
	s.original("expired", api.StatusReserved, api.StatusExpired, one("tee"))
	s.original("changed", api.StatusReserved, api.StatusReserved, one("tee")).IsUnchanged = false
	s.original("offered", api.StatusWaiting, api.StatusWaiting, one("tee"))
	s.order("purged", "", one("tee")).StatusInBackup = api.StatusExpired
	s.unpaid("unpaid-old", "tee")
	s.unpaid("unpaid-new", "tee")
	s.add("waiting", "wendy", api.StatusWaiting, api.Line{SKU: "tee", Quantity: 1})
	s.add("erased", "eve", api.StatusWaiting, api.Line{SKU: "tee", Quantity: 1})
	s.stockChange(missing.KindRestock, "tee", 2)
	s.order("back", "bob", missing.OrderLine{SKU: "tee", Sold: 1, Shipped: 1, ReturnedShipped: 1})
	s.order("late", "ann", one("mug"), missing.OrderLine{SKU: "tee", Sold: 2, Shipped: 1})
	s.stockChange(missing.KindAdjust, "mug", -1)
	s.Erasures = []missing.Erasure{{Origin: s.origin(), BuyerID: "eve"}}
	s.total("mug", 0)
	s.total("tee", 6)
	return s
}

var afterSoldOutDrop = []string{
	"changed: canceled",
	"erased: canceled",
	"expired: canceled",
	"mug: 0 on hand, paused=false",
	"new-back: confirmed for bob, shipped [tee:0], returned [tee:1]",
	"new-changed: confirmed",
	"new-expired: confirmed",
	"new-late: confirmed for ann, shipped [tee:1], returned []",
	"new-offered: confirmed",
	"new-purged: confirmed",
	"offered: canceled",
	"open: confirmed, shipped [tee:1], returned []",
	"refunded: confirmed, shipped [], returned [tee:1]",
	"sold: confirmed, shipped [tee:1], returned [tee:1]",
	"tee: 6 on hand, paused=false",
	"unpaid-new: canceled",
	"unpaid-old: reserved",
	"waiting: waiting for wendy",
}

func TestSoldOutDrop(t *testing.T) {
	s := soldOutDrop()
	before := s.describe()
	plan := s.mustPlan(t)
	expectLines(t, "the cluster after the preview", s.describe(), before)
	if len(plan.Unpaid) != 2 || plan.Unpaid[0].ID != "unpaid-old" || plan.Unpaid[1].ID != "unpaid-new" {
		t.Errorf("the preview may cancel %+v, want only the two unpaid reservations", plan.Unpaid)
	}

	report, ids := s.mustApply(t)
	expectLines(t, "the cluster", s.describe(), afterSoldOutDrop...)
	want := &Report{
		OrdersWithOldID: 3, OrdersWithNewID: 6, StockChanges: 2, Erasures: 1,
		Canceled: []string{"unpaid-new", "erased"}, Unresolved: []Unresolved{}, Paused: []PausedSKU{}, MayResume: true,
	}
	if !reflect.DeepEqual(report, want) {
		t.Errorf("the report is %+v, want %+v", report, want)
	}
	var pairs []string
	for _, order := range ids {
		pairs = append(pairs, order.Old+" "+order.New)
	}
	expectLines(t, "the IDs", strings.Join(pairs, "\n"), "sold sold", "open open", "refunded refunded", "expired new-expired",
		"changed new-changed", "offered new-offered", "purged new-purged", "back new-back", "late new-late")
}

// TestSecondRunCompletesFirst ends a run after each of its requests, whose response is lost. A killed run leaves no ID
// file, and an interrupted run does.
func TestSecondRunCompletesFirst(t *testing.T) {
	complete := soldOutDrop()
	wantReport, wantIDs := complete.mustApply(t)
	wantReport.Canceled = nil
	byOldID := func(a, b OrderIDs) int { return strings.Compare(a.Old, b.Old) }
	slices.SortFunc(wantIDs, byOldID)
	for last := 1; last <= complete.requests; last++ {
		for _, wasKilled := range []bool{true, false} {
			s := soldOutDrop()
			ctx, cancel := context.WithCancel(t.Context())
			s.intercept = func(_ admin.Request, apply func() ([]byte, error)) ([]byte, error) {
				body, err := apply()
				if s.requests != last {
					return body, err
				}
				cancel()
				return nil, errConnectionBroke
			}
			_, earlier, err := s.apply(ctx, nil)
			cancel()
			if err == nil {
				t.Fatalf("the run succeeded although it ended at request %d", last)
			}
			if wasKilled {
				earlier = nil
			}
			report, ids := s.mustApply(t, earlier...)
			expectLines(t, fmt.Sprintf("the cluster after an end at request %d", last), s.describe(), afterSoldOutDrop...)
			report.Canceled = nil
			slices.SortFunc(ids, byOldID)
			if !reflect.DeepEqual(report, wantReport) || !slices.Equal(ids, wantIDs) {
				t.Errorf("after an end at request %d, the second run has %+v and %v, want %+v and %v", last, report, ids, wantReport, wantIDs)
			}
		}
	}
}

func TestLostResponsesAreRetried(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		s := soldOutDrop()
		wasSent := make(map[string]bool)
		s.intercept = func(r admin.Request, apply func() ([]byte, error)) ([]byte, error) {
			body, err := apply()
			if request := fmt.Sprint(r); !wasSent[request] {
				wasSent[request] = true
				return nil, errConnectionBroke
			}
			return body, err
		}
		s.mustApply(t)
		expectLines(t, "the cluster", s.describe(), afterSoldOutDrop...)
	})
}

// TestRunWithOtherSources runs again with a source that disagrees with the first one, and lacks one of its orders.
func TestRunWithOtherSources(t *testing.T) {
	s := newScenario(map[string]int64{"tee": 10})
	s.order("a", "", one("tee"))
	s.order("b", "", one("tee"))
	s.order("c", "", one("tee"))
	_, first := s.mustApply(t)
	before := len(s.reservations)
	s.Orders = s.Orders[:2]
	s.Orders[0].BuyerID = "ann"
	s.Orders[1].Lines[0].Sold = 2
	earlier, err := ReadIDs(testfile.Write(t, "ids.jsonl", EncodeIDs(first).String()), "restored")
	if err != nil {
		t.Fatal(err)
	}
	report, second := s.mustApply(t, earlier...)
	if len(s.reservations) != before || !slices.Equal(second, first) {
		t.Errorf("the second run has the IDs %v and the cluster\n%s\nwant no change from %v", second, s.describe(), first)
	}
	expectLines(t, "the problems", describeProblems(report),
		"events:2: Cannot re-enter order b: It already exists as new-b, but with other lines.", "tee: It has 1 unresolved line, such as events:2.")
}

// TestChangedLineIsNotAppliedAgain checks that the report omits the API's advice to use a new key, which would repeat the
// units of the first run.
func TestChangedLineIsNotAppliedAgain(t *testing.T) {
	s := newScenario(map[string]int64{"tee": 10})
	s.order("a", "", missing.OrderLine{SKU: "tee", Sold: 3, Shipped: 1})
	s.stockChange(missing.KindRestock, "tee", 1)
	_, ids := s.mustApply(t)
	s.Orders[0].Lines[0].Shipped = 2
	s.StockChanges[0].Units = 2
	report, _ := s.mustApply(t, ids...)
	const reason = "An earlier run has applied another version of this line. Apply only the difference yourself."
	expectLines(t, "the problems", describeProblems(report),
		"events:1: Cannot ship order a: "+reason,
		`events:2: Cannot change the stock of "tee" by +2: `+reason,
		"tee: It has 2 unresolved lines, such as events:2.")
	expectLines(t, "the cluster", s.describe(), "new-a: confirmed, shipped [tee:1], returned []", "tee: 10 on hand, paused=true")
}

func TestUnfitClusterIsNotChanged(t *testing.T) {
	for want, spoil := range map[string]func(*scenario){
		"was not restored from a backup": func(s *scenario) { s.status.RestoredBackupAt = 0 },
		"the restore has not completed":  func(s *scenario) { s.status.SalesStatus = api.SalesRestoring },
		"was restored before format 11":  func(s *scenario) { s.status.RestoredBackupID = "" },
		"stockade cluster stop-sales":    func(s *scenario) { s.status.SalesStopped = nil },
		"not reported its return window": func(s *scenario) { s.status.ReturnsForSeconds = 0 },
		"older than the return window":   func(s *scenario) { s.now = backupTime.AddDate(0, 0, 14) },

		"another backup, which was taken at " + cli.FormatLocalTime(api.TimeOf(backupTime.Add(-time.Hour))): func(s *scenario) { s.Backup.BackupID++ },
	} {
		s := soldOutDrop()
		spoil(s)
		if _, _, err := s.apply(t.Context(), nil); err == nil || !strings.Contains(err.Error(), want) || s.requests != 1 {
			t.Errorf("the run ended after %d requests with %v, want one request and an error with %q", s.requests, err, want)
		}
	}
}

// TestFailuresAreNotRejections checks that a failure which says nothing about a line ends the run, and pauses no SKU.
func TestFailuresAreNotRejections(t *testing.T) {
	unavailable := api.Problem{Status: http.StatusServiceUnavailable, Code: "shard-unavailable", Retryable: true, Kind: api.KindTemporary}
	unknown := api.Problem{Status: http.StatusGatewayTimeout, Code: "outcome-unknown", Retryable: true, Kind: api.KindUnknown}
	for _, c := range []struct {
		want     string
		problems []api.Problem // The last one is repeated.
		timeLeft time.Duration
	}{
		{want: "the cluster is unavailable", problems: []api.Problem{unavailable}},
		{want: "the outcome of a request is unknown", problems: []api.Problem{unknown, unavailable}},
		{want: "forbidden", problems: []api.Problem{{Status: http.StatusForbidden, Code: "forbidden", Kind: api.KindInvalid}}},
		{want: "stockade cluster stop-sales", problems: []api.Problem{*conflict("sales-not-stopped")}},
		{want: "older than the return window", problems: []api.Problem{unavailable}, timeLeft: time.Second},
	} {
		for _, isPerItem := range []bool{true, false} {
			simtime.Test(t, func(t *testing.T) {
				s := newScenario(map[string]int64{"tee": 1})
				s.order("a", "", one("tee"))
				if c.timeLeft != 0 {
					s.now = s.status.RestoredBackupAt.Time().Add(14*24*time.Hour - c.timeLeft)
				}
				s.failReentries(c.problems, isPerItem)
				_, _, err := s.apply(t.Context(), nil)
				if err == nil || !strings.Contains(err.Error(), c.want) || !strings.Contains(err.Error(), "run the same command again") {
					t.Errorf("the run ended with %v, want an error with %q and the next step", err, c.want)
				}
				expectLines(t, "the cluster", s.describe(), "tee: 1 on hand, paused=false")
			})
		}
	}
}

// failReentries makes each batch of orders, or its only item, fail with the next problem.
func (s *scenario) failReentries(problems []api.Problem, isPerItem bool) {
	attempts := 0
	s.intercept = func(r admin.Request, apply func() ([]byte, error)) ([]byte, error) {
		if r.Path != reenterRoute.path {
			return apply()
		}
		problem := problems[min(attempts, len(problems)-1)]
		attempts++
		if isPerItem {
			return json.Marshal(api.BatchAnswer{Results: []api.BatchResult{{Problem: &problem}}})
		}
		return nil, &admin.Problem{Problem: problem}
	}
}

// TestAnyFailedRequestEndsRun fails each request of a run in turn. All later requests would succeed, so a step that
// ignored its failure would report a complete run.
func TestAnyFailedRequestEndsRun(t *testing.T) {
	newDrop := func() *scenario {
		s := soldOutDrop()
		s.skus["cap"] = &api.SKU{SKU: "cap", Sums: api.Sums{OnHand: 2}}
		s.unpaid("unpaid-cap", "cap")
		s.order("partly-returned", "", missing.OrderLine{SKU: "cap", Sold: 2, ReturnedUnshipped: 1})
		s.original("confirmed-late", api.StatusWaiting, api.StatusConfirmed, one("mug"))
		s.skus["mug"].OnHand++
		return s
	}
	complete := newDrop()
	complete.mustApply(t)
	for failing := 1; failing <= complete.requests; failing++ {
		s := newDrop()
		var failed admin.Request
		s.intercept = func(r admin.Request, apply func() ([]byte, error)) ([]byte, error) {
			if s.requests != failing {
				return apply()
			}
			failed = r
			return nil, &admin.Problem{Problem: api.Problem{Status: http.StatusForbidden, Code: "forbidden", Kind: api.KindInvalid}}
		}
		if _, _, err := s.apply(t.Context(), nil); err == nil || !strings.Contains(err.Error(), "forbidden") {
			t.Errorf("after the failure of request %d (%s %s), the run ended with %v, want that failure", failing, failed.Method, failed.Path, err)
		}
	}
}

// TestResumedSalesFailRun has only a request that the cluster also accepts while it sells.
func TestResumedSalesFailRun(t *testing.T) {
	s := newScenario(map[string]int64{"tee": 1})
	s.stockChange(missing.KindRestock, "tee", 1)
	plan := s.mustPlan(t)
	s.status.SalesStopped = nil
	if _, _, err := plan.Apply(t.Context(), nil); err == nil || !strings.Contains(err.Error(), "sales are not stopped") {
		t.Errorf("the run ended with %v, want an error about the resumed sales", err)
	}
}

func TestStockChangesKeepKindAndReference(t *testing.T) {
	for _, c := range []struct {
		kind          missing.Kind
		reference     string
		wantOp        api.StockOp
		wantReference string
	}{
		{missing.KindRestock, "delivery-7", api.StockRestock, "delivery-7"},
		{missing.KindAdjust, "found", api.StockAdjust, "found"},
		{missing.KindAdjust, "", api.StockAdjust, "Re-entered after a restore"},
	} {
		item := stockChangeItem(&missing.StockChange{Kind: c.kind, SKU: "tee", Units: 1, Reference: c.reference})
		if item.Op != c.wantOp || item.Reference != c.wantReference {
			t.Errorf("the item is %+v, want the operation %s and the reference %q", item, c.wantOp, c.wantReference)
		}
	}
}

func TestRejectionNamesItsFields(t *testing.T) {
	s := newScenario(map[string]int64{"tee": 1})
	s.stockChange(missing.KindRestock, "tee", 1)
	s.Listed = []missing.Listed{{Origin: missing.Origin{File: "another", Line: 9}, Description: "A count"}}
	fields := []api.FieldError{api.FieldAt("", "Invalid."), api.FieldAt("/quantity", "is too large")}
	invalid := &api.Problem{Status: http.StatusBadRequest, Detail: "Invalid.", Errors: fields}
	s.respondFirst(stockRoute.path, api.ReenterAnswer{Results: []api.ReenterResult{{Problem: invalid}}})
	report, _ := s.mustApply(t)
	expectLines(t, "the problems", describeProblems(report),
		"another:9: A count",
		`events:1: Cannot change the stock of "tee" by +1: Invalid. (/quantity is too large)`,
		"tee: It has 1 unresolved line, such as events:1.")
}

func TestIncompleteErasureIsUnresolved(t *testing.T) {
	for want, result := range map[string]api.ReenterResult{
		"rejected": {Problem: conflict("rejected")},
		"The audit logs of these nodes may still contain the ID, because they did not respond: b": {Silent: []string{"b"}},
	} {
		s := newScenario(nil)
		s.add("open", "eve", api.StatusWaiting)
		s.Erasures = []missing.Erasure{{Origin: s.origin(), BuyerID: "eve"}}
		s.respondFirst(erasuresRoute.path, api.ReenterAnswer{Results: []api.ReenterResult{result}})
		report, _ := s.mustApply(t)
		expectLines(t, "the problems", describeProblems(report), "events:1: Cannot erase the buyer: "+want)
		if report.Erasures != 0 || len(report.Canceled) != 0 {
			t.Errorf("the report is %+v, want no erasure and no cancellation", report)
		}
	}
}

func TestMovementsAreSentWithTheirTime(t *testing.T) {
	const start = router.EarliestMovementTime
	s := newScenario(map[string]int64{"tee": 5})
	s.stockChange(missing.KindRestock, "tee", 2)
	s.stockChange(missing.KindAdjust, "tee", -1)
	s.StockChanges[0].At = 1 // An earlier release has accepted this time.
	s.StockChanges[1].At = start + 2
	o := s.order("a", "", missing.OrderLine{SKU: "tee", Sold: 3, Shipped: 2, ReturnedShipped: 1, ReturnedUnshipped: 1})
	o.ShippedAt, o.ReturnedAt = start+3, start+4
	sent := make(map[string]api.Time)
	s.intercept = func(r admin.Request, apply func() ([]byte, error)) ([]byte, error) {
		switch body := r.Body.(type) {
		case api.ReenterStockRequest:
			sent[string(body.Changes[0].Op)] = body.Changes[0].HappenedAt
		case api.ActionsRequest:
			sent[fmt.Sprint(body.Actions[0].Op, " ", body.Actions[0].From)] = body.Actions[0].HappenedAt
		}
		return apply()
	}
	s.mustApply(t)
	want := map[string]api.Time{"restock": start, "adjust": start + 2, "ship ": start + 3, "return shipped": start + 4, "return unshipped": 0, "pause": 0}
	if !reflect.DeepEqual(sent, want) {
		t.Errorf("the requests have the times %v, want %v", sent, want)
	}
}
