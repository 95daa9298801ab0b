package cli

import (
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testfile"
	"stockade/router/api"
	"stockade/tests/harness/apitest"
)

// TestGuideExamples pastes the commands of each guide into a shell, against a fresh cluster. It checks that they print
// the responses that the guide shows, and no errors other than those that it shows.
func TestGuideExamples(t *testing.T) {
	suite.Require(t, suite.Slow)
	for _, guide := range []struct {
		page   string
		errors []string
		check  func(t *testing.T, addrs addresses, out string)
	}{
		{page: "selling/migration.md", check: checkMigrationGuide},
		{page: "selling/carts.md"},
		{page: "selling/locations.md"},
		{page: "selling/quotas.md", check: checkQuotaGuide},
		{page: "selling/tickets.md"},
		{page: "selling/orders.md"},
		{page: "selling/waitlists.md", check: checkWaitlistGuide},
		{page: "selling/waiting-room.md"},
		{page: "guides/flash-sale.md", check: checkFlashSaleGuide},
		{page: "guides/stock.md"},
		{page: "guides/checkout.md", errors: []string{"insufficient-stock"}, check: printsInOrder(
			`"available":1000`,
			`"status":"reserved"[^\n]*"buyer_id":"ann"`,
			`"status":"reserved"[^\n]*"buyer_id":"ann"`,
			`"status":"confirmed"[^\n]*"buyer_id":"ann"`,
			`"returned":\[\{"sku":"demo","quantity":2\}\]`,
			`"status":"canceled"[^\n]*"buyer_id":"bob"`,
			`"status":"canceled"[^\n]*"buyer_id":"bob"`,
		)},
		{page: "api.md", check: printsInOrder(
			`"sku":"212/W0-54","status":"on_sale","available":10`,
			`"status":"reserved","lines":\[\{"sku":"demo","quantity":2\}\],"buyer_id":"b-17"`,
			`"status":"canceled"`,
			`HTTP/1.1 201 Created`,
			`Idempotent-Replayed: true`,
		)},
	} {
		t.Run(guide.page, func(t *testing.T) {
			addrs := startCLI(t, clitest.WithFreePortFlags("dev")...).addrs
			out := runShell(t, documentedCommands(t, "docs/"+guide.page, "", addrs))
			var codes []string
			for _, match := range regexp.MustCompile(`/problems/([a-z-]+)`).FindAllStringSubmatch(out, -1) {
				codes = append(codes, match[1])
			}
			if !slices.Equal(codes, guide.errors) {
				t.Fatalf("the commands return the errors %q, want %q: %s", codes, guide.errors, out)
			}
			checkDocumentedResponses(t, guide.page, out)
			if guide.check != nil {
				guide.check(t, addrs, out)
			}
		})
	}
}

// printsInOrder returns a check that the output matches each pattern, in order.
func printsInOrder(patterns ...string) func(*testing.T, addresses, string) {
	return func(t *testing.T, _ addresses, out string) {
		t.Helper()
		expectInOrder(t, out, patterns...)
	}
}

// checkDocumentedResponses checks that the JSON blocks of a page are excerpts of the responses in out, in order.
func checkDocumentedResponses(t *testing.T, page, out string) {
	t.Helper()
	responses := strings.Split(out, "\n")
	for _, block := range regexp.MustCompile("(?s)```json\n(.*?)```").FindAllStringSubmatch(testfile.Read(t, docsDir+"/"+page), -1) {
		var documented any
		if err := json.Unmarshal([]byte(block[1]), &documented); err != nil {
			t.Fatalf("invalid JSON %s: %v", block[1], err)
		}
		found := slices.IndexFunc(responses, func(line string) bool {
			var response any
			return json.Unmarshal([]byte(line), &response) == nil && isJSONExcerpt(documented, response)
		})
		if found < 0 {
			t.Fatalf("no response matches %s in:\n%s", block[1], strings.Join(responses, "\n"))
		}
		responses = responses[found+1:]
	}
}

// generatedValue matches reservation IDs and timestamps, which differ between runs.
var generatedValue = regexp.MustCompile(`^(r-[0-9a-z]{16}|\d{4}-\d\d-\d\dT.*Z)$`)

// isJSONExcerpt reports whether excerpt equals full, apart from omitted object members and generated values.
func isJSONExcerpt(excerpt, full any) bool {
	switch excerpt := excerpt.(type) {
	case map[string]any:
		object, ok := full.(map[string]any)
		for name, want := range excerpt {
			got, present := object[name]
			varies := name == "applied" // the number of commands that a shard has applied
			if !present || !varies && !isJSONExcerpt(want, got) {
				return false
			}
		}
		return ok
	case []any:
		array, ok := full.([]any)
		return ok && slices.EqualFunc(excerpt, array, isJSONExcerpt)
	case string:
		text, ok := full.(string)
		return ok && (text == excerpt || generatedValue.MatchString(excerpt) && generatedValue.MatchString(text))
	}
	return excerpt == full
}

// checkMigrationGuide checks that exactly the unsold units can be reserved: those of the second migration of one SKU,
// and those of a restock of the SKU that was migrated with backorders.
func checkMigrationGuide(t *testing.T, addrs addresses, _ string) {
	t.Helper()
	apitest.MustCall(t, http.StatusOK, http.MethodPost, addrs.Ops, "/v1/skus/tee-white/restock", "receipt", api.RestockRequest{Quantity: 11})
	for sku, unsold := range map[string]int64{"tee-black": 5, "tee-white": 8} {
		wantStockLevels(t, addrs, sku, stockLevels{available: unsold, committed: 10})
		apitest.MustCall(t, http.StatusConflict, http.MethodPost, addrs.HTTP, "/v1/reservations", sku+"-too-many", api.ReserveRequest{SKU: sku, Quantity: unsold + 1})
		apitest.MustCall(t, http.StatusCreated, http.MethodPost, addrs.HTTP, "/v1/reservations", sku+"-all", api.ReserveRequest{SKU: sku, Quantity: unsold})
	}
}

// checkFlashSaleGuide checks that the next drop is restocked, and that neither Ann's purchase nor Cy's waitlist entry
// counts toward its limit. It then postpones the draw, and checks that a paused SKU stays paused when all sales are resumed.
func checkFlashSaleGuide(t *testing.T, addrs addresses, out string) {
	t.Helper()
	expectInOrder(t, out, `"stopped":true`, `"stopped":false`, `"sku":"shoe-41","canceled":1`)
	wantStockLevels(t, addrs, "shoe-41", stockLevels{available: 20, reserved: 1})
	for _, buyer := range []string{"ann", "cy"} {
		var count struct{ Counted int64 }
		apitest.MustCall(t, http.StatusOK, http.MethodGet, addrs.Ops, "/v1/skus/shoe-43/buyers/"+buyer, "", nil).Decode(t, &count)
		if count.Counted != 0 {
			t.Errorf("%d units count toward the limit of %s, want 0", count.Counted, buyer)
		}
	}
	t.Setenv("STOCKADE_OPS_URL", "http://"+addrs.Ops)
	postpone := regexp.MustCompile("stockade sku bulk --prefix [^`]*").FindString(testfile.Read(t, docsDir+"/guides/flash-sale.md"))
	if r := runCLI(t, strings.Fields(postpone)[1:]...); !strings.Contains(r.Stdout, "3 of 3 SKUs changed") {
		t.Errorf("%s returned %+v, want three changed SKUs", postpone, r)
	}
	pause := strings.ReplaceAll("stockade sku pause NAME", "NAME", "postage")
	runCLI(t, strings.Fields(pause)[1:]...).ExpectCodeAndStderr(t, exitOK)
	apitest.MustCall(t, http.StatusOK, http.MethodPost, addrs.Ops, "/v1/cluster/resume-sales", "", nil)
	apitest.MustCall(t, http.StatusConflict, http.MethodPost, addrs.HTTP, "/v1/reservations", "paused", api.ReserveRequest{SKU: "postage", Quantity: 1})
}

// checkWaitlistGuide checks that the pre-order ships, and that the CLI lists a further pre-order as waiting.
func checkWaitlistGuide(t *testing.T, addrs addresses, out string) {
	t.Helper()
	expectInOrder(t, out, `"shipped":\[{"sku":"lamp","quantity":3}\]`)
	var order struct{ ID string }
	apitest.MustCall(t, http.StatusCreated, http.MethodPost, addrs.HTTP, "/v1/reservations", "pre-order", api.ReserveRequest{SKU: "lamp", Quantity: 2}).Decode(t, &order)
	apitest.MustCall(t, http.StatusOK, http.MethodPost, addrs.HTTP, "/v1/reservations/"+order.ID+"/confirm", "", nil)
	apitest.MustCall(t, http.StatusOK, http.MethodPost, addrs.Ops, "/v1/skus/lamp/restock", "receipt", api.RestockRequest{Quantity: 1})
	t.Setenv("STOCKADE_OPS_URL", "http://"+addrs.Ops)
	if r := runCLI(t, "sku", "preorders", "lamp", "--waiting"); !strings.HasSuffix(r.Stdout, "2 × lamp   1 × lamp\n") {
		t.Errorf("the list of waiting pre-orders is wrong: %+v", r)
	}
	apitest.MustCall(t, http.StatusOK, http.MethodPost, addrs.Ops, "/v1/skus/lamp/restock", "receipt-2", api.RestockRequest{Quantity: 1})
	shipment := api.ShipRequest{Lines: []api.Line{{SKU: "lamp", Quantity: 1}}}
	apitest.MustCall(t, http.StatusOK, http.MethodPost, addrs.HTTP, "/v1/reservations/"+order.ID+"/ship", "shipment", shipment)
	if r := runCLI(t, "sku", "preorders", "lamp"); !strings.Contains(r.Stdout, "1 × lamp") {
		t.Errorf("the list of ready pre-orders is %+v, want the one lamp that is left to ship", r)
	}
	if r := runCLI(t, "sku", "preorders", "lmap"); r.ExitCode == exitOK {
		t.Errorf("listing the pre-orders of an unknown SKU succeeds: %+v", r)
	}
}

// stockLevels are the quantities of a SKU that a checkout changes.
type stockLevels struct{ available, reserved, committed int64 }

// wantStockLevels waits until a SKU has the given quantities.
func wantStockLevels(t *testing.T, addrs addresses, sku string, want stockLevels) {
	t.Helper()
	await.Eventually(t, "the stock levels of "+sku, func() error {
		var s api.SKU
		apitest.MustCall(t, http.StatusOK, http.MethodGet, addrs.Ops, "/v1/skus/"+sku+"?consistency=strong", "", nil).Decode(t, &s)
		if got := (stockLevels{s.Available, s.Reserved, s.Committed}); got != want {
			return fmt.Errorf("got %+v, want %+v", got, want)
		}
		return nil
	})
}

// TestGuideSameSecondCount checks a rule of docs/reference/inventory.md: a count does not include a later movement in
// the same second, unless the time of the count has no fraction.
func TestGuideSameSecondCount(t *testing.T) {
	suite.Require(t, suite.Slow)
	addrs := startCLI(t, clitest.WithFreePortFlags("dev")...).addrs
	second := time.Now().Add(-time.Minute).Truncate(time.Second)
	for _, tc := range []struct {
		sku           string
		count         map[string]any
		wantAvailable int64
	}{
		{"by-time", map[string]any{"counted": 10, "counted_at": api.TimeOf(second.Add(50 * time.Millisecond))}, 110},
		{"by-second", map[string]any{"counted": 10, "counted_at": second.Format(time.RFC3339)}, 10},
		{"by-booked", map[string]any{"counted": 10, "booked": 10}, 110},
	} {
		path := "/v1/skus/" + tc.sku
		apitest.MustCall(t, http.StatusCreated, http.MethodPut, addrs.Ops, path, "", map[string]int{"on_hand": 10})
		apitest.MustCall(t, http.StatusOK, http.MethodPost, addrs.Ops, path+"/count", "count", tc.count)
		restock := api.RestockRequest{Quantity: 100, HappenedAt: api.TimeOf(second.Add(400 * time.Millisecond))}
		apitest.MustCall(t, http.StatusOK, http.MethodPost, addrs.Ops, path+"/restock", "receipt", restock)
		wantStockLevels(t, addrs, tc.sku, stockLevels{available: tc.wantAvailable})
	}
}
