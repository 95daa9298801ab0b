// Shop is a small shop that tells no lie, whatever is lost on the way. Beside "stockade dev":
//
//	go run ./router/client/shop [127.0.0.1:8080]
//
// STOCKADE_URL and STOCKADE_OPS_URL name another cluster.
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
	products = []string{"mug", "tee"}
	words    = map[string]string{
		"ordering":  "We are looking for your order. Please reload the page.",
		"held":      "It is held for you.",
		"paying":    "We are finishing your payment. Please reload the page.",
		"paid":      "Paid. Thank you!",
		"refunding": "We are taking it back. Please reload the page.",
		"refunded":  "You have your money back.",
		"kept":      "It is too late to give it back.",
		"refused":   "It is not to be had. Nothing was paid.",
	}
	// buttons are what a buyer can do with an order, and what it is then.
	buttons = map[string][2]string{"held": {"pay", "paying"}, "paid": {"refund", "refunding"}}
)

var page = template.Must(template.New("").Parse(`<!doctype html><html lang="en"><meta charset="utf-8"><title>Shop</title><h1>Shop</h1>
<form method="post">
{{range $sku, $left := .Left}}<p><label><input type="number" name="{{$sku}}" value="0" min="0"> × {{$sku}}, {{$left}} left</label></p>{{end}}
<input type="hidden" name="order" value="{{.Key}}"><button name="do" value="order">order</button></form>
<h2>Orders</h2>
{{range .Orders}}<form method="post"><p>{{range $i, $l := .Lines}}{{if $i}}, {{end}}{{.Quantity}} × {{.SKU}}{{end}}:
<b>{{index $.Words .Status}}</b><input type="hidden" name="order" value="{{.Key}}">
{{with index $.Buttons .Status 0}}<button name="do" value="{{.}}">{{.}}</button>{{end}}</p></form>{{end}}`))

type order struct {
	Key, Status, ID string
	Lines           []api.Line
}

type buyer struct {
	mu     sync.Mutex
	orders []*order // yours are in your database, before any call is made for them
}

type shop struct {
	stockade *client.Client
	buyers   sync.Map
}

// advance does the step that an order waits for. Without a clear answer it goes on waiting, and the same call is made again.
func (s *shop) advance(ctx context.Context, buyerID string, o *order) {
	var r *api.Reservation
	var err error
	refused := "refused"
	if o.Status == "ordering" {
		if r, err = s.stockade.Reserve(ctx, o.Key, api.ReserveRequest{Lines: o.Lines, BuyerID: buyerID, TTLSeconds: 1800}); err == nil {
			o.ID, o.Status = r.ID, "held"
		}
	}
	switch o.Status {
	case "held":
		if r, err = s.stockade.Reservation(ctx, o.ID); err == nil && r.Status != api.StatusReserved { // its time is over
			o.Status = refused
		}
	case "paying":
		if _, err = s.stockade.Confirm(ctx, o.ID); err == nil { // take the money after this
			o.Status = "paid"
		}
	case "refunding":
		refused = "kept"
		if _, err = s.stockade.Return(ctx, "refund-"+o.Key, o.ID, o.Lines...); err == nil {
			o.Status = "refunded"
		}
	}
	if e, ok := errors.AsType[*client.Error](err); ok && e.Final && slices.Contains([]int{400, 404, 409, 410}, e.Problem.Status) {
		o.Status = refused
	}
}

// act notes what a form asks for. The page has made the order's key, so a second click orders nothing more.
func (b *buyer) act(form *http.Request) {
	key, do := form.FormValue("order"), form.FormValue("do")
	for _, o := range b.orders {
		if o.Key == key {
			if button, has := buttons[o.Status]; has && do == button[0] {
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
		b.act(r)
		http.Redirect(w, r, "/", http.StatusSeeOther)
		return
	}
	for _, o := range b.orders {
		s.advance(r.Context(), fmt.Sprintf("%x", sha256.Sum256([]byte(cookie.Value))), o)
	}
	left := make(map[string]any)
	for _, sku := range products {
		left[sku] = "some"
		if a, err := s.stockade.Availability(r.Context(), sku); err == nil {
			left[sku] = a.Available
		}
	}
	_ = page.Execute(w, map[string]any{"Left": left, "Key": client.NewKey(), "Orders": b.orders, "Words": words, "Buttons": buttons}) // he may have left
}

func main() {
	stock, err := client.NewStock(client.Config{Nodes: []string{cmp.Or(os.Getenv("STOCKADE_OPS_URL"), "127.0.0.1:8401")}})
	if err != nil {
		log.Fatal(err)
	}
	for _, sku := range products {
		_, err := stock.Create(context.Background(), "", sku, api.PutSKURequest{OnHand: new(int64(5))})
		if err != nil && !errors.Is(err, client.PreconditionFailed) { // it is there already
			log.Fatal(err)
		}
	}
	// With FixedNodes it stays with this address, which may be that of a load balancer.
	stockade, err := client.New(client.Config{Nodes: []string{cmp.Or(os.Getenv("STOCKADE_URL"), "127.0.0.1:8400")}, FixedNodes: true})
	if err != nil {
		log.Fatal(err)
	}
	server := http.Server{Addr: append(os.Args, "127.0.0.1:8080")[1], Handler: &shop{stockade: stockade}, ReadHeaderTimeout: time.Minute}
	log.Print("http://" + server.Addr)
	log.Fatal(server.ListenAndServe())
}
