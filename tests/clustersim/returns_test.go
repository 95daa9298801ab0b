package clustersim

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"stockade/router/api"
)

// desk is a shop that talks to a cluster without faults.
type desk struct {
	t *testing.T
	h *host
}

// ask sends a request, wants a status, and reads the answer.
func (d desk) ask(want int, method, path, key string, body, into any) answer {
	d.t.Helper()
	a, err := d.h.call(strings.HasPrefix(path, "/v1/skus"), method, path, key, body)
	if err != nil || a.status != want {
		d.t.Fatalf("%s %s: %v, %d instead of %d: %s", method, path, err, a.status, want, a.body)
	}
	if into != nil {
		if err := json.Unmarshal(a.body, into); err != nil {
			d.t.Fatalf("%s %s: %v: %s", method, path, err, a.body)
		}
	}
	return a
}

// TestLateReturn returns units a day after they were sold, when the record of their
// reservation is gone: over HTTP, once for each key, never more than it bought, and off the buyer's count.
func TestLateReturn(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		c := newCluster(t, 1, hosts, shards)
		c.base.Retention = 2 * time.Second
		defer c.close()
		if err := c.openAll(); err != nil {
			t.Fatal(err)
		}
		d := desk{t, c.hosts[0]}
		d.ask(201, "PUT", "/v1/skus/drop", "", map[string]any{"on_hand": 10, "max_per_buyer": 2}, nil)
		d.ask(201, "PUT", "/v1/skus/pin", "", map[string]any{"on_hand": 1000}, nil)
		var sold api.Reservation
		d.ask(201, "POST", "/v1/reservations", "order", api.ReserveRequest{SKU: "drop", Quantity: 2, BuyerID: "ann"}, &sold)
		at := "/v1/reservations/" + sold.ID
		d.ask(200, "POST", at+"/confirm", "", nil, nil)
		d.outlive()
		d.tellLate(at)
		d.returnLate(at)
	})
}

// outlive has the records of ann's reservations go: they do so together with those
// that were made next in the same shard.
func (d desk) outlive() {
	d.t.Helper()
	var crowd api.ReserveBatchRequest
	for range 256 {
		crowd.Reservations = append(crowd.Reservations, api.ReserveBatchItem{
			ReserveRequest: api.ReserveRequest{SKU: "pin", Quantity: 1, BuyerID: "ann", TTLSeconds: 1},
		})
	}
	var made api.BatchAnswer
	d.ask(200, "POST", "/v1/reservations/batch", "", crowd, &made)
	next := "/v1/reservations/" + made.Results[0].Reservation.ID // of a sale more is known
	for range 60 {
		<-time.After(time.Second)
		if a, err := d.h.call(false, http.MethodGet, next, "", nil); err == nil && a.status == http.StatusNotFound {
			return
		}
	}
	d.t.Fatal("the record is still there")
}

// tellLate repeats a confirmation, which is known for as long as the units can be returned.
func (d desk) tellLate(at string) {
	d.t.Helper()
	var r api.Reservation
	if a := d.ask(200, "POST", at+"/confirm", "", nil, &r); !a.replayed || r.Status != api.StatusConfirmed {
		d.t.Errorf("a late confirm is told: %s", a.body)
	}
}

func (d desk) returnLate(at string) {
	d.t.Helper()
	back := func(units int64) api.ReturnRequest {
		return api.ReturnRequest{Lines: []api.Line{{SKU: "drop", Quantity: units}}, BuyerID: "ann"}
	}
	counted := func(want int64) {
		d.t.Helper()
		var b api.Buyer
		if d.ask(200, "GET", "/v1/skus/drop/buyers/ann", "", nil, &b); b.Counted != want || b.MaxPerBuyer != 2 {
			d.t.Errorf("the limit counts %+v, want %d", b, want)
		}
	}
	more := api.ReserveRequest{SKU: "drop", Quantity: 1, BuyerID: "ann"}
	d.ask(409, "POST", "/v1/reservations", "", more, nil)
	counted(2)
	d.ask(400, "POST", at+"/return", "much", back(3), nil)
	for i := range 2 {
		if a := d.ask(200, "POST", at+"/return", "one", back(1), nil); a.replayed != (i == 1) {
			d.t.Errorf("return %d: replayed is %v", i, a.replayed)
		}
	}
	counted(1)
	d.ask(400, "POST", at+"/return", "much", back(2), nil)
	d.ask(201, "POST", "/v1/reservations", "", more, nil)
	d.ask(204, "DELETE", "/v1/skus/drop/buyers/ann", "", nil, nil)
	counted(0)
	var s api.SKU
	d.ask(200, "GET", "/v1/skus/drop?consistency=strong", "", nil, &s)
	if got, want := fmt.Sprint(s.Available, s.Reserved, s.Committed), "8 1 1"; got != want {
		d.t.Errorf("available, reserved and committed are %s, want %s", got, want)
	}
}
