package httpapi

import (
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"

	"stockade/allocator"
	"stockade/router"
	"stockade/router/api"
	"stockade/router/problems"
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

// TestBatchHasExactBytesOfSingleResponses sends concurrent batches of different sizes and orders, which reuse each
// other's buffers. Each response must consist of the responses to single requests, and of nothing from another batch.
func TestBatchHasExactBytesOfSingleResponses(t *testing.T) {
	h := newHarness(t)
	var lines []string
	for i := range maxTruncatedLines + 1 { // The result of such a cart is encoded when it arrives.
		sku := fmt.Sprintf("part-%d", i)
		h.createSKU(sku, 10)
		lines = append(lines, `{"sku":"`+sku+`","quantity":1}`)
	}
	var items, results []string
	for i, fields := range []string{
		`"sku":"part-0","quantity":1`,
		`"lines":[` + strings.Join(lines, ",") + `]`,
		`"sku":"part-1","quantity":11`,
		`"sku":"missing","quantity":1`,
	} {
		key := fmt.Sprintf("key-%d", i)
		h.do("POST", "/v1/reservations", "{"+fields+"}", "Idempotency-Key: "+key) // All later requests are replays.
		single := h.do("POST", "/v1/reservations", "{"+fields+"}", "Idempotency-Key: "+key)
		field := `"problem"`
		if single.StatusCode == http.StatusCreated {
			field = `"replayed":true,"reservation"`
		}
		items = append(items, fmt.Sprintf(`{"idempotency_key":%q,%s}`, key, fields))
		results = append(results, fmt.Sprintf(`{"status":%d,%s:%s}`, single.StatusCode, field, strings.TrimSpace(string(single.body))))
	}

	var clients sync.WaitGroup
	for firstItem := range items {
		clients.Go(func() {
			for round, size := range []int{40, 1, 7, 40, 2} {
				var sent, expected []string
				for i := range size {
					index := (firstItem + round + i) % len(items)
					sent = append(sent, items[index])
					expected = append(expected, results[index])
				}
				got := h.do("POST", "/v1/reservations/batch", `{"reservations":[`+strings.Join(sent, ",")+`]}`)
				if want := `{"results":[` + strings.Join(expected, ",") + "]}\n"; string(got.body) != want {
					t.Errorf("a batch of %d items returned\n%s\nwant\n%s", size, got.body, want)
					return
				}
			}
		})
	}
	clients.Wait()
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
