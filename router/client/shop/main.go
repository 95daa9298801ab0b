// Shop is a sample storefront that reserves, sells and refunds orders. It shows each buyer the correct order status
// even if requests or responses are lost. Start "stockade dev", and then run:
//
//	go run ./router/client/shop [127.0.0.1:8080]
//
// To use another cluster, set STOCKADE_URL (data port) and STOCKADE_OPS_URL (admin port).
package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"html/template"
	"log"
	"net/http"
	"os"
	"slices"
	"strconv"
	"sync"
	"time"

	"stockade/router/api"
	"stockade/router/client"
)

var (
	products         = []string{"mug", "tee"}
	messagesByStatus = map[string]string{
		"ordering":        "We are processing your order. Please reload the page.",
		"reserved":        "Your items are reserved.",
		"paying":          "We are processing your payment. Please reload the page.",
		"paid":            "Paid. Thank you!",
		"refunding":       "We are processing your refund. Please reload the page.",
		"refunded":        "Your order was refunded.",
		"refund_rejected": "This order can no longer be refunded.",
		"rejected":        "These items are not available. You were not charged.",
	}
	// actionAndNextByStatus maps an order's status to the action that the buyer can take and the status that follows.
	actionAndNextByStatus = map[string][2]string{"reserved": {"pay", "paying"}, "paid": {"refund", "refunding"}}
)

var page = template.Must(template.New("").Parse(`<!doctype html><html lang="en"><meta charset="utf-8"><title>Shop</title><h1>Shop</h1>
<form method="post">
{{range $sku, $left := .Left}}<p><label><input type="number" name="{{$sku}}" value="0" min="0"> × {{$sku}}, {{$left}} left</label></p>{{end}}
<input type="hidden" name="order" value="{{.Key}}"><button name="do" value="order">order</button></form>
<h2>Orders</h2>
{{range .Orders}}<form method="post"><p>{{range $i, $l := .Lines}}{{if $i}}, {{end}}{{.Quantity}} × {{.SKU}}{{end}}:
<b>{{index $.Messages .Status}}</b><input type="hidden" name="order" value="{{.Key}}">
{{with index $.Buttons .Status 0}}<button name="do" value="{{.}}">{{.}}</button>{{end}}</p></form>{{end}}`))

type order struct {
	Key, Status, ReservationID string
	Lines                      []api.Line
}

type buyer struct {
	mu     sync.Mutex
	orders []*order // A real shop saves each order in its database before it calls Stockade.
}

type shop struct {
	stockade *client.Client
	buyers   sync.Map
}

// advanceOrder performs the order's pending step. If the outcome is unknown or Stockade is unavailable, the order keeps
// its status, and the next page load repeats the same call.
func (s *shop) advanceOrder(ctx context.Context, buyerID string, o *order) {
	var r *api.Reservation
	var err error
	onRejection := "rejected"
	if o.Status == "ordering" {
		request := api.ReserveRequest{Lines: o.Lines, BuyerID: buyerID, TTLSeconds: 1800}
		if r, err = s.stockade.Reserve(ctx, o.Key, request); err == nil {
			o.ReservationID, o.Status = r.ID, "reserved"
		}
	}
	switch o.Status {
	case "reserved":
		// Read the current state, because the reservation may have expired.
		if r, err = s.stockade.Reservation(ctx, o.ReservationID); err == nil && r.Status != api.StatusReserved {
			o.Status = onRejection
		}
	case "paying":
		if _, err = s.stockade.Confirm(ctx, o.ReservationID); err == nil { // Capture the payment after this succeeds.
			o.Status = "paid"
		}
	case "refunding":
		onRejection = "refund_rejected"
		if _, err = s.stockade.Return(ctx, "refund-"+o.Key, o.ReservationID, o.Lines...); err == nil {
			o.Status = "refunded"
		}
	}
	if e, ok := errors.AsType[*client.Error](err); ok && e.Final && slices.Contains([]int{400, 404, 409, 410}, e.Problem.Status) {
		o.Status = onRejection
	}
}

// recordAction records the buyer's action. The form contains the order's idempotency key, so a double click does not
// create a second order.
func (b *buyer) recordAction(form *http.Request) {
	key, do := form.FormValue("order"), form.FormValue("do")
	for _, o := range b.orders {
		if o.Key == key {
			if button, has := actionAndNextByStatus[o.Status]; has && do == button[0] {
				o.Status = button[1]
			}
			return
		}
	}
	o := &order{Key: key, Status: "ordering"}
	for _, sku := range products {
		if n, err := strconv.ParseInt(form.FormValue(sku), 10, 64); err == nil && n > 0 {
			o.Lines = append(o.Lines, api.Line{SKU: sku, Quantity: n})
		}
	}
	if do == "order" && len(o.Lines) > 0 && len(key) == len(client.NewKey()) {
		b.orders = append(b.orders, o)
	}
}

// ServeHTTP implements http.Handler.
func (s *shop) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	cookie, err := r.Cookie("buyer")
	if err != nil {
		cookie = &http.Cookie{Name: "buyer", Value: rand.Text(), HttpOnly: true, SameSite: http.SameSiteLaxMode}
		http.SetCookie(w, cookie)
	}
	found, _ := s.buyers.LoadOrStore(cookie.Value, new(buyer))
	b := found.(*buyer)
	b.mu.Lock()
	defer b.mu.Unlock()
	if r.Method == http.MethodPost {
		b.recordAction(r)
		http.Redirect(w, r, "/", http.StatusSeeOther)
		return
	}
	for _, o := range b.orders {
		s.advanceOrder(r.Context(), fmt.Sprintf("%x", sha256.Sum256([]byte(cookie.Value))), o)
	}
	left := make(map[string]any)
	for _, sku := range products {
		left[sku] = "some"
		if a, err := s.stockade.Availability(r.Context(), sku); err == nil {
			left[sku] = a.Available
		}
	}
	// Ignore write errors, which mean that the buyer has disconnected.
	_ = page.Execute(w, map[string]any{"Left": left, "Key": client.NewKey(), "Orders": b.orders, "Messages": messagesByStatus, "Buttons": actionAndNextByStatus})
}

func main() {
	stock, err := client.NewStock(client.Config{Nodes: []string{cmp.Or(os.Getenv("STOCKADE_OPS_URL"), "127.0.0.1:8401")}})
	if err != nil {
		log.Fatal(err)
	}
	for _, sku := range products {
		_, err := stock.Create(context.Background(), "", sku, api.PutSKURequest{OnHand: new(int64(5))})
		if err != nil && !errors.Is(err, client.PreconditionFailed) { // PreconditionFailed means that the SKU exists.
			log.Fatal(err)
		}
	}
	// FixedNodes disables node discovery, because this address may be a load balancer.
	stockade, err := client.New(client.Config{Nodes: []string{cmp.Or(os.Getenv("STOCKADE_URL"), "127.0.0.1:8400")}, FixedNodes: true})
	if err != nil {
		log.Fatal(err)
	}
	server := http.Server{Addr: append(os.Args, "127.0.0.1:8080")[1], Handler: &shop{stockade: stockade}, ReadHeaderTimeout: time.Minute}
	log.Print("http://" + server.Addr)
	log.Fatal(server.ListenAndServe())
}
