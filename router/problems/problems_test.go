package problems

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/router"
	"stockade/router/api"
	"stockade/shard/shardrpc"
)

// TestEveryOutcomeHasARow checks that every result code that can reach a client has a definition, in the order of
// precedence.
func TestEveryOutcomeHasARow(t *testing.T) {
	for _, code := range allocator.Codes() {
		internal := slices.Contains([]allocator.Code{
			allocator.CodeOK, allocator.CodeNoBucket, allocator.CodeTransferGap, allocator.CodeOutboxFull, allocator.CodeHomeShardChanged,
			allocator.CodeWouldBackorder, allocator.CodeWouldSucceed, allocator.CodeNotWithinLimitGroup,
		}, code)
		if def := byResultCode[code]; internal != (def == nil) {
			t.Errorf("code %s: internal is %v and defined is %v, want exactly one of them", code, internal, def != nil)
		}
	}
	if !slices.IsSortedFunc(rejectionDefinitions, func(a, b definition) int { return int(a.resultCode) - int(b.resultCode) }) {
		t.Error("the rejections are not in the order of their result codes")
	}
}

// TestEveryRejection describes every rejection for several operations, with and without values for its
// placeholders. Each known value that the detail mentions must also be a field of the response.
func TestEveryRejection(t *testing.T) {
	held := allocator.Reservation{
		ID: allocator.ReservationID{Shard: 1, Seq: 1}, Status: allocator.StatusCanceled, Created: 1, Expires: 2, Ended: 3,
		Lines: []allocator.Line{{SKU: "demo", Quantity: 1}},
	}
	full := router.Rejection{SKU: "demo", Requested: 3, Available: 2, Limit: 1, Reservation: held}
	for i := range rejectionDefinitions {
		def := &rejectionDefinitions[i]
		for _, op := range []string{"extend", "confirm", "return", "cancel", "put_sku", "reserve"} {
			for _, r := range []router.Rejection{{}, full} {
				known := r.SKU != ""
				r.Code = def.resultCode
				p := Describe(fmt.Errorf("wrapped: %w", &r), Origin{Op: op})
				if p.Code != def.resultCode.String() || p.Retryable || known && strings.Contains(p.Detail, "{") || !strings.HasSuffix(p.Detail, ".") {
					t.Errorf("%s for %s returned %+v, want that code, not retryable, with a complete detail", def.resultCode, op, p)
				}
				words := cmp.Or(def.detailTemplateByOp[op], def.detailTemplate)
				for name, shown := range map[string]bool{
					"sku": p.SKU != "", "requested": p.Requested != nil, "available": p.Available != nil, "limit": p.Limit != nil, "reservation": p.Reservation != nil,
				} {
					if want := known && strings.Contains(words, "{"+name+"}"); shown != want {
						t.Errorf("%s of %s shows %s: %v, want %v", p.Code, op, name, shown, want)
					}
				}
			}
		}
	}
	p := Describe(&router.Rejection{Code: allocator.CodeTTLLimitExceeded, SKU: "demo", Requested: 7_200_000, Limit: 600_000}, Origin{})
	if *p.Limit != 600 || *p.Requested != 7200 { // The API uses seconds.
		t.Errorf("got %+v, want a limit of 600 and 7200 requested", p)
	}
}

// TestPolicyChangesAdviseALowerSafetyStock covers the operations that can lack units only because of the safety stock.
func TestPolicyChangesAdviseALowerSafetyStock(t *testing.T) {
	const remedy = "Set a lower safety stock. To hold back units of a delivery, pause the SKU, restock it, set the safety stock, and resume it."
	rejection := &router.Rejection{Code: allocator.CodeTooFewAvailableToRemove, SKU: "demo", Requested: 3, Available: 2, IsForSafetyStock: true}
	for _, op := range []string{"put_sku", "patch_sku", "import_skus", "change_skus"} {
		if p := Describe(rejection, Origin{Op: op, WantsSummary: true}); !strings.HasSuffix(p.Summary, remedy) {
			t.Errorf("the summary for %s is %q, want it to end with %q", op, p.Summary, remedy)
		}
	}
}

// TestPurgedSaleShowsOnlyItsID checks that a problem contains only the ID of a reservation whose full record has
// been purged.
func TestPurgedSaleShowsOnlyItsID(t *testing.T) {
	sold := allocator.Reservation{ID: allocator.ReservationID{Shard: 1, Seq: 1}, Status: allocator.StatusConfirmed}
	p := Describe(&router.Rejection{Code: allocator.CodeReturnPeriodOver, Reservation: sold}, Origin{Op: "return"})
	if p.Reservation != nil || !strings.HasPrefix(p.Detail, "Reservation r-") {
		t.Errorf("got %+v, want the ID in the detail and no reservation field", p)
	}
}

// TestOtherErrors covers every error that is not a rejection by the ledger.
func TestOtherErrors(t *testing.T) {
	since := time.UnixMilli(1_790_000_000_123).In(time.FixedZone("", 3600))
	for _, def := range []struct {
		err    error
		code   string
		detail string
		shard  bool
	}{
		{&router.Unavailable{Reason: shardrpc.ReasonNotLeader, Shard: 5, Since: since}, ShardUnavailable, "Shard 5 is unavailable (since 2026-09-21T14:13:20.123Z): " + shardrpc.ReasonNotLeader.Explanation() + ".", true},
		{&router.Unavailable{Reason: shardrpc.ReasonNotLeader, Shard: 5, UnreachableNodes: []string{"n2", "n3"}}, ShardUnavailable, "Unreachable nodes: n2, n3. Nothing was changed. Retry after an operator has started these nodes", true},
		{&router.Unavailable{Reason: shardrpc.ReasonDeadline, Shard: 5}, ShardUnavailable, "Shard 5 is unavailable: " + shardrpc.ReasonDeadline.Explanation() + ".", true},
		{&router.Unavailable{Reason: shardrpc.ReasonStockUnreachable, Shard: 5, Since: since}, StockUnreachable, "Shard 5 may have the remaining units, but is unreachable (since ", true},
		{&router.Unavailable{Reason: shardrpc.ReasonOverloaded, Shard: 5}, Overloaded, "Too many requests are queued for shard 5", true},
		{&router.Unavailable{Reason: shardrpc.ReasonOverloaded, RejectedByRouter: true}, Overloaded, "Too many requests are in progress on this node", false},
		{&router.Unavailable{Reason: shardrpc.ReasonOverloaded, RejectedByRouter: true, TooManyWaitingRequests: true}, Overloaded, "Too many requests with wait_ms", false},
		{&router.Unavailable{Reason: shardrpc.ReasonDeadline, RejectedByRouter: true}, DeadlineExceeded, "The request timed out before it was sent", false},
		{&router.UnknownOutcome{Shard: 5}, UnknownOutcome, "The request was sent to shard 5", true},
		{&router.Invalid{Errors: []api.FieldError{api.FieldAt("/lines", "must be something else")}}, InvalidRequest, "/lines must be something else.", false},
		{router.NoShipmentsReported("shirt/red"), ShipmentsNeverReported, "If none had left, use a time before the first sale", false},
		{&router.ComponentInUse{SKU: "bulb", Bundle: "set"}, SKUIsComponent, "SKU bulb is a component of SKU set. Delete SKU set first", false},
		{context.DeadlineExceeded, UnknownOutcome, "a retry may apply it twice", false},
		{fmt.Errorf("wrapped: %w", context.Canceled), UnknownOutcome, "may or may not have been applied", false},
		{&router.Unavailable{Reason: shardrpc.ReasonInvalid}, Internal, "hit a bug in Stockade", false},
		{&router.Rejection{Code: allocator.CodeTransferGap}, Internal, "Request-Id", false},
		{&router.Rejection{Code: 250}, Internal, "Request-Id", false},
		{errors.New("a bug"), Internal, "Request-Id", false},
	} {
		p := Describe(def.err, Origin{Op: "reserve"})
		if p.Code != def.code || !strings.Contains(p.Detail, def.detail) {
			t.Errorf("Describe(%v) returned %+v, want code %s and a detail with %q", def.err, p, def.code, def.detail)
		}
		if def.shard != (p.Shard != nil) || def.shard && *p.Shard != 5 || strings.Contains(p.Detail, "since") != (p.Since != 0) {
			t.Errorf("got shard %v and since %v, want both fields to match the error %v", p.Shard, p.Since, def.err)
		}
	}
}

// TestAdviceFitsTheOperation checks that a detail suggests only remedies that apply to the operation that failed.
func TestAdviceFitsTheOperation(t *testing.T) {
	for _, tc := range []struct {
		code               allocator.Code
		op, want, unwanted string
	}{
		{allocator.CodeKeyReused, "reserve", "/change", "/adjust"},
		{allocator.CodeKeyReused, "restock", "/adjust", "reservation"},
		{allocator.CodeKeyReused, "return", "Use a new key", "/"},
		{allocator.CodeReturnPeriodOver, "return", "/restock", "new reservation"},
		{allocator.CodeReturnPeriodOver, "exchange", "new reservation", "/restock"},
		{allocator.CodeReservationExpired, "return", "nothing to return", "new reservation"},
		{allocator.CodeReservationShipped, "exchange", "/cancel-shipment", "Use /return"},
		{allocator.CodeSKUNotFound, "delete_sku", "deleted", "create"},
		{allocator.CodeQuantityLimitExceeded, "join_waitlist", "per reservation", "in total"},
		{allocator.CodeTooFewAvailableToRemove, "adjust", "same idempotency key", "new"},
		{allocator.CodeTooFewAvailableToRemove, "move", "new Idempotency-Key", "same"},
	} {
		detail := Describe(&router.Rejection{Code: tc.code, SKU: "demo"}, Origin{Op: tc.op, WantsSummary: tc.op == "delete_sku"}).Detail
		if !strings.Contains(detail, tc.want) || strings.Contains(detail, tc.unwanted) {
			t.Errorf("%s for %s: got %q, want %q and no %q", tc.code, tc.op, detail, tc.want, tc.unwanted)
		}
	}
}

func TestFewerUnitsAreAdvisedOnlyIfSomeAreLeft(t *testing.T) {
	for _, tc := range []struct {
		code allocator.Code
		op   string
	}{
		{allocator.CodeInsufficientStock, "reserve"},
		{allocator.CodeBuyerLimitExceeded, "reserve"},
		{allocator.CodeBuyerLimitExceeded, "join_waitlist"},
		{allocator.CodeTooFewAvailableToRemove, "adjust"},
		{allocator.CodeTooFewAvailableToRemove, "move"},
	} {
		for _, units := range []struct{ requested, available allocator.Quantity }{{1, 0}, {3, 0}, {3, 2}} {
			rejection := &router.Rejection{Code: tc.code, SKU: "demo", Requested: units.requested, Available: units.available}
			detail := Describe(rejection, Origin{Op: tc.op}).Detail
			if want := units.available > 0; strings.Contains(detail, "fewer units") != want {
				t.Errorf("%s for %s: got %q, want advice to use fewer units: %t", tc.code, tc.op, detail, want)
			}
		}
	}
}
