package e2e

import (
	"fmt"
	"strconv"
	"testing"

	"stockade/cmd/stockade/exporter"
	"stockade/router/api"
)

// checkMovementRows checks the stock movements, including those that a snapshot reveals after missed events.
func checkMovementRows(t *testing.T, db *postgres) {
	db.exec(t, "postgres", `CREATE DATABASE moves`)
	s, day := openSink(t, db.urlFor("postgres", "moves")), api.Time(24*3600*1000)
	events, n := []api.Event(nil), 0
	emit := func(kind api.EventType, at api.Time, d api.EventData) {
		n++
		events = append(events, api.Event{ID: strconv.Itoa(n), Type: kind, Timestamp: at, Data: d})
	}
	order := func(left, returned int64) api.EventData {
		r := &api.Reservation{ID: "r1", Status: api.StatusConfirmed, EndedAt: day, Lines: []api.Line{{SKU: "a", Quantity: left}}}
		if returned > 0 {
			r.Returned = []api.Line{{SKU: "a", Quantity: returned}}
		}
		return api.EventData{Reservation: r}
	}
	stock := func(onHand, change int64) api.EventData {
		return api.EventData{SKU: &api.SKUSummary{SKU: "a", OnHand: onHand}, Change: change}
	}
	flush := func() {
		if _, err := s.Write(t.Context(), events, "c"); err != nil {
			t.Fatal(err)
		}
		events = nil
	}
	emit(api.EventSKUCreated, day, stock(10, 10))
	emit(api.EventConfirmed, day, order(3, 0))
	emit(api.EventReturned, day, order(2, 1))
	flush()
	emit(api.EventSKUShipped, 2*day, stock(8, -2))
	emit(api.EventReturned, 2*day, order(1, 2))
	flush()
	emit(api.EventReservation, 3*day, order(0, 3)) // Some events were missed.
	emit(api.EventSKU, 3*day, stock(9, 0))
	emit(api.EventReservation, 3*day, order(0, 3))
	flush()
	const want = "1 created 10, 1 returned 1, 1 sold 3, 2 returned 1, 2 shipped -2, 3 present 1, 3 returned 1"
	if got := queryValue[string](t, db.urlFor("postgres", "moves"), `SELECT string_agg(line, ', ' ORDER BY line) FROM (
		SELECT extract(epoch FROM at)::bigint / 86400 || ' ' || type || ' ' || quantity AS line FROM stockade_movements) x`); got != want {
		t.Errorf("the movements are\n%s, want\n%s", got, want)
	}
}

// checkPreorderRows checks that only backordered orders are pre-orders, and when they become ready.
func checkPreorderRows(t *testing.T, db *postgres) {
	db.exec(t, "postgres", `CREATE DATABASE ahead`)
	s, lines := openSink(t, db.urlFor("postgres", "ahead")), []api.Line{{SKU: "a", Quantity: 1}}
	sold := func(id string, backordered []api.Line) api.Event {
		r := &api.Reservation{ID: id, Status: api.StatusConfirmed, BuyerID: "ann", Lines: lines, Backordered: backordered}
		return api.Event{ID: id, Type: api.EventConfirmed, Data: api.EventData{Reservation: r}}
	}
	ready := api.Event{ID: "e", Type: api.EventReady, Data: api.EventData{Receipt: &api.Receipt{ID: "r2", Lines: lines, ReadyAt: 7000}}}
	for _, events := range [][]api.Event{{sold("r1", nil), sold("r2", lines), sold("r3", lines)}, {ready}} {
		if _, err := s.Write(t.Context(), events, "c"); err != nil {
			t.Fatal(err)
		}
	}
	if got := queryValue[string](t, db.urlFor("postgres", "ahead"), `SELECT string_agg(concat_ws(' ', id, buyer_id, extract(epoch FROM ready_at)::int), ', ' ORDER BY id)
		FROM stockade_preorders JOIN stockade_reservations ON id = reservation`); got != "r2 ann 7, r3 ann" {
		t.Errorf("the pre-orders are %s, want r2 ann 7, r3 ann", got)
	}
}

// checkExchangeRows checks the lines and movements of an order that is exchanged twice.
func checkExchangeRows(t *testing.T, db *postgres) {
	db.exec(t, "postgres", `CREATE DATABASE sizes`)
	s := openSink(t, db.urlFor("postgres", "sizes"))
	exchanged := func(event, id string, small, medium int64) api.Event {
		r := &api.Receipt{ID: id, Lines: []api.Line{{SKU: "m", Quantity: medium}, {SKU: "s", Quantity: small}}}
		return api.Event{ID: event, Type: api.EventExchanged, Data: api.EventData{Receipt: r}}
	}
	sold := &api.Reservation{ID: "r1", Status: api.StatusConfirmed, BuyerID: "ann", Lines: []api.Line{{SKU: "s", Quantity: 2}}}
	returned := &api.Reservation{ID: "r1", Status: api.StatusConfirmed, Lines: []api.Line{{SKU: "m", Quantity: 1}}}
	for _, events := range [][]api.Event{
		{{ID: "1", Type: api.EventConfirmed, Data: api.EventData{Reservation: sold}}, exchanged("2", "r1", 1, 1)},
		{exchanged("3", "r1", 0, 3), {ID: "4", Type: api.EventReturnedLate, Data: api.EventData{Reservation: returned}}, exchanged("5", "older", 1, 1)},
	} {
		if _, err := s.Write(t.Context(), events, "c"); err != nil {
			t.Fatal(err)
		}
	}
	const want = "r1 m 2, r1 s 0; 1 sold s 2, 2 sold m 1, 2 returned s 1, 3 sold m 2, 3 returned s 1, 4 returned m 1"
	if got := queryValue[string](t, db.urlFor("postgres", "sizes"), `SELECT (SELECT string_agg(concat_ws(' ', reservation, sku, quantity), ', ' ORDER BY sku) FROM stockade_lines)
		|| '; ' || (SELECT string_agg(concat_ws(' ', event, type, sku, quantity), ', ' ORDER BY event, sku) FROM stockade_movements)`); got != want {
		t.Errorf("the tables have\n%s, want\n%s", got, want)
	}
}

// checkUnlistedLine checks that a line gets the quantity 0 when a later event omits it.
func checkUnlistedLine(t *testing.T, db *postgres) {
	db.exec(t, "postgres", `CREATE DATABASE carts`)
	s := openSink(t, db.urlFor("postgres", "carts"))
	cart := func(kind api.EventType, id string, revision int64, skus ...string) api.Event {
		r := &api.Reservation{ID: id, Status: api.StatusReserved, Revision: revision}
		for _, sku := range skus {
			r.Lines = append(r.Lines, api.Line{SKU: sku, Quantity: 2})
		}
		return api.Event{Type: kind, Data: api.EventData{Reservation: r}}
	}
	// The exporter missed the change of r3, and learns of the order's lines from an exchange.
	exchanged := api.Event{Type: api.EventExchanged, Data: api.EventData{
		Receipt: &api.Receipt{ID: "r3", Lines: []api.Line{{SKU: "c", Quantity: 1}}},
	}}
	for _, events := range [][]api.Event{
		{cart(api.EventReserved, "r1", 0, "a", "b"), cart(api.EventReserved, "r2", 0, "a"), cart(api.EventReserved, "r3", 0, "a")},
		{cart(api.EventChanged, "r1", 2, "b", "c"), exchanged},
	} {
		if _, err := s.Write(t.Context(), events, "c"); err != nil {
			t.Fatal(err)
		}
	}
	const query = `SELECT string_agg(concat_ws(' ', reservation, sku, quantity), ', ' ORDER BY reservation, sku) FROM stockade_lines`
	const want = "r1 a 0, r1 b 2, r1 c 2, r2 a 2, r3 a 0, r3 c 1"
	if got := queryValue[string](t, db.urlFor("postgres", "carts"), query); got != want {
		t.Errorf("the lines are %q, want %q", got, want)
	}
}

// checkLargeOrders follows orders of up to 2,000 lines from confirmation to return.
func checkLargeOrders(t *testing.T, db *postgres) {
	db.exec(t, "postgres", `CREATE DATABASE wholesale`)
	url := db.urlFor("postgres", "wholesale")
	s := openSink(t, url)
	for _, size := range []int{1, 33, 127, 128, 256, 2000} {
		checkLifeOfOrder(t, s, url, size)
	}
}

// checkLifeOfOrder writes the events of an order with the given number of lines, and checks the totals of its lines
// after each batch.
func checkLifeOfOrder(t *testing.T, s *exporter.Postgres, url string, size int) {
	t.Helper()
	id := fmt.Sprint("r", size)
	each := func(quantity int64) (lines []api.Line) {
		for i := 0; i < size && quantity > 0; i++ {
			lines = append(lines, api.Line{SKU: fmt.Sprintf("sku-%04d", i), Quantity: quantity})
		}
		return lines
	}
	order := func(shipped int64) *api.Reservation {
		return &api.Reservation{ID: id, Status: api.StatusConfirmed, Revision: 2, Lines: each(5), Shipped: each(shipped)}
	}
	receipt := func(units, shipped, returned int64) *api.Receipt {
		return &api.Receipt{ID: id, Lines: each(units), Shipped: each(shipped), Returned: each(returned)}
	}
	lateReturn := func(returned int64) api.EventData {
		units := &api.Reservation{ID: id, Status: api.StatusConfirmed, Lines: each(1)}
		return api.EventData{Reservation: units, Receipt: receipt(1, 0, returned)}
	}
	steps := []struct {
		kind api.EventType
		data []api.EventData
		want string // The quantity and the shipped and returned units of every line.
	}{
		{api.EventConfirmed, []api.EventData{{Reservation: order(0)}}, "5 0 0"},
		{api.EventShipped, []api.EventData{{Reservation: order(3)}}, "5 3 0"},
		{api.EventShipmentCanceled, []api.EventData{{Receipt: receipt(1, 2, 0)}}, "5 2 0"},
		{api.EventReservation, []api.EventData{{Reservation: order(0)}}, "5 0 0"}, // A canceled shipment was missed.
		{api.EventShippedLate, []api.EventData{{Receipt: receipt(4, 4, 0)}}, "5 4 0"},
		{api.EventShipmentCanceled, []api.EventData{{Receipt: receipt(4, 0, 0)}}, "5 0 0"},
		{api.EventReturnedLate, []api.EventData{lateReturn(1), lateReturn(2)}, "3 0 2"},
	}
	for i, step := range steps {
		var events []api.Event
		for k, data := range step.data {
			events = append(events, api.Event{ID: fmt.Sprint(id, "-", i, "-", k), Type: step.kind, Data: data})
		}
		if _, err := s.Write(t.Context(), events, "c"); err != nil {
			t.Fatal(err)
		}
		got := queryValue[string](t, url, `SELECT count(*) || ' × ' || string_agg(DISTINCT concat_ws(' ', quantity, shipped, returned), ', ')
			FROM stockade_lines WHERE reservation = '`+id+`'`)
		if want := fmt.Sprint(size, " × ", step.want); got != want {
			t.Errorf("after step %d (%s), the lines are %q, want %q", i, step.kind, got, want)
		}
	}
	got := queryValue[string](t, url, `SELECT string_agg(type || ' ' || units, ', ' ORDER BY type)
		FROM (SELECT type, sum(quantity) AS units FROM stockade_movements WHERE reservation = '`+id+`' GROUP BY type) totals`)
	if want := fmt.Sprintf("returned %d, sold %d", 2*size, 5*size); got != want {
		t.Errorf("the movements are %q, want %q", got, want)
	}
}

// checkTruncatedEvent checks that the exporter does not write an event that lacks lines.
func checkTruncatedEvent(t *testing.T, db *postgres) {
	db.exec(t, "postgres", `CREATE DATABASE cut`)
	s := openSink(t, db.urlFor("postgres", "cut"))
	event := api.Event{Type: api.EventReserved, Truncated: true, Data: api.EventData{Reservation: &api.Reservation{ID: "r1"}}}
	if _, err := s.Write(t.Context(), []api.Event{event}, "c"); err == nil {
		t.Error("the sink wrote a truncated event, want an error")
	}
}

// checkUntrackedSKU checks that the policy column identifies untracked SKUs.
func checkUntrackedSKU(t *testing.T, db *postgres) {
	db.exec(t, "postgres", `CREATE DATABASE postage`)
	url := db.urlFor("postgres", "postage")
	events := []api.Event{
		{ID: "1", Type: api.EventSKUCreated, Data: api.EventData{SKU: &api.SKUSummary{SKU: "mug"}}},
		{ID: "2", Type: api.EventSKUCreated, Data: api.EventData{SKU: &api.SKUSummary{SKU: "postage", Tracked: new(false)}}},
	}
	if _, err := openSink(t, url).Write(t.Context(), events, "c"); err != nil {
		t.Fatal(err)
	}
	const query = `SELECT string_agg(sku, ' ') FROM stockade_skus WHERE policy @> '{"tracked": false, "low_at": 0}'`
	if got := queryValue[string](t, url, query); got != "postage" {
		t.Errorf("the untracked SKUs are %q, want postage", got)
	}
}
