package e2e

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"stockade/router/api"
)

// A simulated buyer reloads a page or repeats a failed request at growing intervals, up to that of the shop's pages.
const (
	minBrowserPollInterval = 100 * time.Millisecond
	maxBrowserPollInterval = 2 * time.Second
)

// shopVisit is one order of a simulated buyer in one browser tab. Like a person, it repeats a request that got no
// response. If it cannot continue, it aborts the sale, and all methods then return immediately.
type shopVisit struct {
	sale     *wholeSale
	cart     url.Values
	checkout shopCheckout // as the buyer last saw it

	outwaited   time.Duration // the time spent in outwaitReservation
	onFirstPage func()        // if set, is called when the shop has responded to the cart
}

// newVisit prepares a new order of the current drop.
func (s *wholeSale) newVisit(buyer, size string, quantity int) *shopVisit {
	return &shopVisit{sale: s, cart: url.Values{
		"order":    {s.newOrder()},
		"buyer":    {buyer},
		"sku":      {size},
		"quantity": {strconv.Itoa(quantity)},
	}}
}

// newTab returns a second visit for the same order.
func (v *shopVisit) newTab() *shopVisit {
	return &shopVisit{sale: v.sale, cart: maps.Clone(v.cart), checkout: v.checkout}
}

// checkOut submits the cart, and reports whether the units are reserved.
func (v *shopVisit) checkOut() bool {
	v.send(http.MethodPost, "/checkouts", v.cart)
	v.waitFor("reserved", "waiting", "paid")
	if v.onFirstPage != nil {
		v.onFirstPage()
	}
	return v.checkout.State == "reserved"
}

// pay pays with a test card, and reports whether the order is paid.
func (v *shopVisit) pay(card string) bool {
	v.clickPay(card)
	v.waitFor("reserved", "paid")
	return v.checkout.State == "paid"
}

// clickPay submits the payment form of the page that the buyer last saw.
func (v *shopVisit) clickPay(card string) {
	v.sale.recordConsent(v.checkout)
	v.click("pay", url.Values{"card": {card}, "revision": {strconv.Itoa(v.checkout.Revision)}})
}

// edit submits the cart with one field changed, and reports whether the buyer still has the same reservation. Only an
// expiry may take the reservation away.
func (v *shopVisit) edit(field, value string) bool {
	before := v.newTab()
	v.cart.Set(field, value)
	if v.checkOut() && v.checkout.ReservationID == before.checkout.ReservationID {
		return true
	}
	before.reload()
	if !before.checkout.hasExpired() {
		v.sale.abort(fmt.Errorf("after an edit, the checkout is %+v, want it to keep its reservation", before.checkout))
	}
	return false
}

// buy checks out and pays with a good card. It reports whether the order is paid.
func (v *shopVisit) buy() bool { return v.checkOut() && v.pay("good") }

// goToBank pays with a card that needs approval, and reports whether the shop is waiting for the bank.
func (v *shopVisit) goToBank() bool {
	v.clickPay("bank")
	v.waitFor("authorizing")
	return v.checkout.State == "authorizing"
}

func (v *shopVisit) checkOutAndGoToBank() bool { return v.checkOut() && v.goToBank() }

// approve approves the payment at the bank, and reports whether the order is paid.
func (v *shopVisit) approve() bool {
	// After a crash, the shop may not have created the payment yet. The approval then has no effect.
	v.repeat("the approval ends the payment", func() error {
		v.click("approve", nil)
		return v.expectState("paid")
	})
	return v.checkout.State == "paid"
}

// leave leaves the checkout, and reports whether that ended it.
func (v *shopVisit) leave() bool {
	v.click("leave", nil)
	v.waitFor("paid")
	return v.failedWith("left")
}

// outwaitReservation waits until the reservation has expired. The shop may also have canceled it by then.
func (v *shopVisit) outwaitReservation() {
	began := time.Now()
	v.repeat("the reservation expires", v.expectReservationEnded)
	v.outwaited += time.Since(began)
}

func (v *shopVisit) expectReservationEnded() error {
	var reservation api.Reservation
	err := v.sale.cluster.get(dataPort, "/v1/reservations/"+v.checkout.ReservationID, &reservation)
	if err == nil && reservation.Status == api.StatusReserved {
		err = fmt.Errorf("%s is %s", reservation.ID, reservation.Status)
	}
	return err
}

func (v *shopVisit) failedWith(reason string) bool {
	return v.checkout.State == "failed" && v.checkout.Reason == reason
}

func (v *shopVisit) click(action string, form url.Values) {
	v.send(http.MethodPost, "/checkouts/"+v.checkout.ID+"/"+action, form)
}

func (v *shopVisit) reload() { v.send(http.MethodGet, "/checkouts/"+v.checkout.ID, nil) }

// waitFor reloads the page until the checkout has one of the states, or has failed.
func (v *shopVisit) waitFor(states ...string) {
	v.repeat("the checkout continues", func() error {
		if v.expectState(states...) != nil {
			v.reload()
		}
		return v.expectState(states...)
	})
}

// expectState returns nil if the checkout has one of the states, or has failed.
func (v *shopVisit) expectState(states ...string) error {
	if v.checkout.State == "failed" || slices.Contains(states, v.checkout.State) {
		return nil
	}
	return fmt.Errorf("the checkout is %s, want one of %v", v.checkout.State, states)
}

// send repeats a request until the shop returns the checkout.
func (v *shopVisit) send(method, path string, form url.Values) {
	v.repeat("the shop responds to "+path, func() error {
		checkout, err := v.sale.shop.send(method, path, form)
		if errors.Is(err, errOrderBusy) { // Another tab may have paid for this order, so the buyer starts a new one.
			form.Set("order", v.sale.newOrder())
		}
		if err == nil {
			v.checkout = checkout
			v.sale.recordPage(checkout)
		}
		return err
	})
}

// repeat calls attempt until it returns nil. It aborts the sale if that takes too long.
func (v *shopVisit) repeat(condition string, attempt func() error) {
	deadline := time.After(v.sale.patience())
	interval := minBrowserPollInterval
	for v.sale.ctx.Err() == nil {
		err := attempt()
		if err == nil {
			return
		}
		select {
		case <-time.After(interval):
			interval = min(interval*5/4, maxBrowserPollInterval)
		case <-deadline:
			v.sale.abort(fmt.Errorf("order %s timed out waiting for %q: %w", v.cart.Get("order"), condition, err))
		}
	}
}
