package httpapi

import (
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"testing"

	"stockade/allocator"
	"stockade/router"
	"stockade/router/api"
	"stockade/router/httpapi/problems"
)

// TestRepeatedRejectionsInBatch checks that each item gets the problem of a single request, and is counted.
func TestRepeatedRejectionsInBatch(t *testing.T) {
	h := newHarness(t)
	h.createSKU("cap", 0)
	h.createSKU("shoe", 0)
	h.do("PUT", "/v1/skus/rare", `{"on_hand":5,"buyer_required":true}`).wantStatus(http.StatusCreated)
	const (
		oneCap  = `{"sku":"cap","quantity":1}`
		twoCaps = `{"sku":"cap","quantity":2}`
		oneShoe = `{"sku":"shoe","quantity":1}`
		cart    = `{"lines":[{"sku":"cap","quantity":1},{"sku":"shoe","quantity":1}]}`
		noBuyer = `{"sku":"rare","quantity":1}`
	)
	soldOut := []string{oneCap, oneShoe, oneCap, oneCap, twoCaps, oneShoe, cart, cart, oneCap}
	items := slices.Concat(soldOut, []string{noBuyer, noBuyer})
	h.enableAuditLog()
	data := h.data.(*portHandler)
	data.History = h.admin.(*portHandler).History

	var got api.BatchAnswer
	h.do("POST", "/v1/reservations/batch", `{"reservations":[`+strings.Join(items, ",")+`]}`).wantStatus(http.StatusOK).decode(&got)

	h.admin.(*portHandler).History.SendRemaining()
	var report api.SalesPage
	h.do("GET", "/v1/sales", "").wantStatus(http.StatusOK).decode(&report)
	var inHistory int
	for _, sales := range report.Data {
		inHistory += int(sales.RefusedGone)
	}
	if inMetrics := int(data.Metrics.ReserveOutcomes().SoldOut); inMetrics != len(soldOut) || inHistory != len(soldOut) {
		t.Errorf("the metrics have %d sellouts and the history %d, want %d", inMetrics, inHistory, len(soldOut))
	}
	for i, item := range items {
		var want api.Problem
		h.do("POST", "/v1/reservations", item).decode(&want)
		for _, e := range want.Errors {
			*e.Pointer = fmt.Sprintf("/reservations/%d%s", i, *e.Pointer)
		}
		if !reflect.DeepEqual(got.Results[i].Problem, &want) {
			t.Errorf("item %d has the problem %+v, want %+v", i, got.Results[i].Problem, want)
		}
	}
}

func TestRepeatedRejectionIsEncodedOnce(t *testing.T) {
	const items = 100
	c := newCall(newHarness(t).data.(*portHandler))
	c.route = &endpoint{route: route{op: opReserveBatch}}
	r := c.newBatchResponse(items, nil, http.StatusCreated)
	r.reserveItems = make([]api.ReserveBatchItem, items)
	described := 0
	r.originOf = func(int) problems.Origin {
		described++
		return problems.Origin{Op: opReserve}
	}
	for i := range r.entries {
		r.entries[i].outcome.Err = &router.Rejection{Code: allocator.CodeInsufficientStock, SKU: allocator.SKU(fmt.Sprint(i % 2))}
	}
	r.appendResults(nil)
	if described != 2 {
		t.Errorf("%d problems were built, want one for each of the 2 SKUs", described)
	}
}

// TestRepeatsComparesEveryField fails for a new field of a rejection that Repeats ignores. An item of a batch could then
// get the problem of another item.
func TestRepeatsComparesEveryField(t *testing.T) {
	for field := range reflect.TypeFor[router.Rejection]().Fields() {
		if !field.IsExported() {
			continue
		}
		var plain, changed router.Rejection
		value := reflect.ValueOf(&changed).Elem().FieldByIndex(field.Index)
		for value.Kind() == reflect.Struct {
			value = value.Field(0)
		}
		switch value.Kind() {
		case reflect.Bool:
			value.SetBool(true)
		case reflect.String:
			value.SetString("a")
		case reflect.Slice:
			value.Set(reflect.MakeSlice(value.Type(), 1, 1))
		default:
			value.Set(reflect.ValueOf(1).Convert(value.Type()))
		}
		if plain.Repeats(&changed) || changed.Repeats(&plain) {
			t.Errorf("Repeats ignores the field %s", field.Name)
		}
	}
}
