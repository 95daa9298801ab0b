package problems

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"

	"stockade/allocator"
	"stockade/internal/testutil/jargon"
	"stockade/router"
	"stockade/router/api"
	"stockade/router/policy"
	"stockade/shard/shardrpc"
)

// checkSummary checks an error's problems on both ports.
func checkSummary(t *testing.T, err error, o Origin) {
	t.Helper()
	if p := Describe(err, o); p.Summary != "" {
		t.Errorf("%s of %s has the summary %q on the data port, want none", p.Code, o.Op, p.Summary)
	}
	o.WantsSummary = true
	p := Describe(err, o)
	if !strings.HasSuffix(p.Summary, ".") || strings.Contains(p.Summary, "{") || !strings.HasPrefix(p.Detail, p.Summary) {
		t.Errorf("%s of %s has the summary %q and the detail %q, want sentences that begin the detail", p.Code, o.Op, p.Summary, p.Detail)
	}
	if err := jargon.Check(p.Summary); err != nil {
		t.Errorf("%s of %s: %v", p.Code, o.Op, err)
	}
}

// TestSummaryOfEveryRejection covers each operation that has a text of its own, with and without values.
func TestSummaryOfEveryRejection(t *testing.T) {
	order := allocator.Reservation{ID: allocator.ReservationID{Seq: 1}, Created: 1, Expires: 2, Ended: 3}
	for i := range rejectionDefinitions {
		def := &rejectionDefinitions[i]
		ops := []string{"another_operation"}
		for _, texts := range []map[string]string{def.detailTemplateByOp, def.adviceByOp, def.summaryTemplateByOp, def.remedyByOp} {
			ops = slices.AppendSeq(ops, maps.Keys(texts))
		}
		for _, op := range ops {
			for _, r := range []router.Rejection{
				{},
				{SKU: "mug", Requested: 3, Available: 2, Limit: 1, Reservation: order},
				{SKU: "mug", Requested: 1, IsForSafetyStock: true},
			} {
				r.Code = def.resultCode
				checkSummary(t, &r, Origin{Op: op})
				checkSummary(t, &r, Origin{Op: op, CreateOnly: true})
			}
		}
	}
}

func TestSummaryOfEveryOtherError(t *testing.T) {
	errs := []error{
		&router.Unavailable{Reason: shardrpc.ReasonNotLeader, UnreachableNodes: []string{"n2"}},
		&router.UnknownOutcome{}, context.DeadlineExceeded, errors.New("a bug"), &router.Rejection{Code: allocator.CodeTransferGap},
		router.NoShipmentsReported("mug"), router.UndoneDelivery{}, router.MalformedReservationID("/x"), &router.EventGap{},
		&router.ComponentInUse{SKU: "bulb", Bundle: "set"}, &UncheckedDraws{PausedSKUs: 2},
	}
	for reason := range shardrpc.Reason(32) {
		errs = append(errs, &router.Unavailable{Reason: reason}, &router.Unavailable{Reason: reason, RejectedByRouter: true})
	}
	for _, code := range api.ObjectionCodes() {
		errs = append(errs, &router.Objected{Objections: []api.Objection{{Code: code, Detail: "This may be a mistake."}}})
	}
	for _, err := range errs {
		checkSummary(t, err, Origin{Op: "restock", SafeToRetry: true})
		checkSummary(t, err, Origin{Op: "import_skus"})
	}
}

func TestSummaryOfInvalidRequestHasLabels(t *testing.T) {
	check := func(e api.FieldError, isFileRow bool, want string) {
		t.Helper()
		e.Detail = "is wrong"
		p := Describe(&router.Invalid{Errors: []api.FieldError{e}}, Origin{WantsSummary: true, IsFileRow: isFileRow})
		if p.Summary != want {
			t.Errorf("the summary of %q is %q, want %q", p.Detail, p.Summary, want)
		}
	}
	for _, f := range policy.Fields {
		check(api.FieldAt("/rules/"+f.Name, ""), false, "“"+f.Label+"” is wrong.")
	}
	check(api.FieldAt("/counted_at", ""), true, "The time of the count is wrong.")
	check(api.FieldError{Pointer: new("/on_hand"), Column: "Qty"}, true, "Column Qty is wrong.")
	check(api.FieldAt("/colour", ""), true, `The field "colour" is wrong.`)
	check(api.FieldAt("", ""), true, "The line is wrong.")
	check(api.FieldError{Header: "If-Match"}, false, "The request is not valid.")
}

func TestSummaryOfPurgedReservationGivesTheCause(t *testing.T) {
	for _, op := range []string{"get_reservation", "release"} {
		p := Describe(&router.Rejection{Code: allocator.CodeReservationNotFound}, Origin{Op: op, WantsSummary: true})
		if !strings.Contains(p.Summary, "purged") || strings.Contains(p.Detail, "Check the ID") {
			t.Errorf("%s has the summary %q and the detail %q, want both to say that a valid ID was purged", op, p.Summary, p.Detail)
		}
	}
}
