package e2e

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"stockade/internal/testutil/rounds"
)

// buyerHabit is one way to behave in the shop. act reports whether the buyer got far enough to show the behavior.
type buyerHabit struct {
	name string
	act  func(*shopVisit) bool
}

var buyerHabits = []buyerHabit{
	{"pays", (*shopVisit).buy},
	{"clicks twice", clickTwice},
	{"changes the size", changeSize},
	{"adds socks", func(v *shopVisit) bool {
		v.cart.Del("socks")
		return v.checkOut() && v.edit("socks", "1") && v.checkout.Revision == 2 && v.pay("good")
	}},
	{"asks for too many pairs and keeps the cart", func(v *shopVisit) bool {
		return v.checkOut() && v.edit("quantity", "3") && v.checkout.Revision == 1 && v.pay("good")
	}},
	{"edits on a second device and pays on the first", editOnSecondDevice},
	{"orders in three tabs", orderInThreeTabs},
	{"closes the browser", (*shopVisit).checkOut},
	{"leaves", func(v *shopVisit) bool {
		return v.checkOut() && v.leave()
	}},
	{"leaves at the bank", func(v *shopVisit) bool {
		return v.checkOutAndGoToBank() && v.leave()
	}},
	{"is declined and uses another card", func(v *shopVisit) bool {
		return v.checkOut() && !v.pay("declined") && v.checkout.Reason == "card-declined" && v.pay("good")
	}},
	{"is declined at the capture", func(v *shopVisit) bool {
		return v.checkOut() && !v.pay("capture-declined") && v.failedWith("capture-declined")
	}},
	{"pays while the provider times out", func(v *shopVisit) bool {
		return v.checkOut() && v.pay("timeout")
	}},
	{"clicks Pay after the expiry and checks out again", func(v *shopVisit) bool {
		if !v.checkOut() {
			return false
		}
		v.outwaitReservation()
		return !v.pay("good") && v.failedWith("expired") && v.buy()
	}},
	{"returns from the bank after the expiry", func(v *shopVisit) bool {
		if !v.checkOutAndGoToBank() {
			return false
		}
		v.outwaitReservation()
		v.approve() // The units may be gone.
		return true
	}},
}

// inTabs runs an action in all tabs at once, and returns the number of tabs in which it returned true.
func inTabs(action func(*shopVisit) bool, tabs ...*shopVisit) int {
	succeeded := make([]bool, len(tabs))
	var running sync.WaitGroup
	for i, tab := range tabs {
		running.Go(func() { succeeded[i] = action(tab) })
	}
	running.Wait()
	return len(slices.DeleteFunc(succeeded, func(ok bool) bool { return !ok }))
}

// clickTwice submits the cart twice at once, and then the payment.
func clickTwice(v *shopVisit) bool {
	second := v.newTab()
	return inTabs((*shopVisit).checkOut, v, second) == 2 &&
		inTabs(func(tab *shopVisit) bool { return tab.pay("good") }, v, second) == 2
}

// changeSize goes back from the checkout, and buys another size in the same order.
func changeSize(v *shopVisit) bool {
	if !v.checkOut() {
		return false
	}
	next := slices.Index(shoeSizes, v.cart.Get("sku")) + 1
	return v.edit("sku", shoeSizes[next%len(shoeSizes)]) && v.pay("good") && v.checkout.Revision == 2
}

// editOnSecondDevice adds socks under another order ID. The first device must show the new cart before it can pay.
func editOnSecondDevice(v *shopVisit) bool {
	v.cart.Del("socks")
	if !v.checkOut() {
		return false
	}
	laptop := v.newTab()
	laptop.cart.Set("order", v.cart.Get("order")+"-laptop")
	return laptop.edit("socks", "1") && !v.pay("good") && v.checkout.Reason == "cart-changed" && v.pay("good")
}

// orderInThreeTabs tries to exceed the per-buyer limit with concurrent orders of different sizes. The tabs can share a
// checkout, so their edits race with their payments. The buyer then orders until the shop rejects an order.
func orderInThreeTabs(v *shopVisit) bool {
	buyer := v.cart.Get("buyer")
	tabs := []*shopVisit{v}
	for _, size := range shoeSizes {
		if size != v.cart.Get("sku") {
			tabs = append(tabs, v.sale.newVisit(buyer, size, 1))
		}
	}
	inTabs((*shopVisit).buy, tabs...)
	for i := range pairsPerBuyer + 1 {
		if next := v.sale.newVisit(buyer, shoeSizes[i], 1); !next.buy() {
			return next.failedWith("buyer-limit-exceeded")
		}
	}
	return false
}

// crowdBuyer is a buyer with a cart and a habit.
type crowdBuyer struct {
	visit *shopVisit
	habit buyerHabit
}

// newCrowd returns the buyers of one drop. Every drop has the same buyers, with other carts and habits.
func (s *wholeSale) newCrowd(random *rand.Rand) []crowdBuyer {
	var crowd []crowdBuyer
	var habits []int
	for _, number := range random.Perm(s.buyers) {
		if len(habits) == 0 { // Dealing the habits in rounds gives each of them a turn before the sell-out.
			habits = random.Perm(len(buyerHabits))
		}
		quantity := 1
		if random.IntN(4) == 0 {
			quantity = pairsPerBuyer
		}
		visit := s.newVisit(fmt.Sprint("buyer-", number), shoeSizes[random.IntN(len(shoeSizes))], quantity)
		if random.IntN(3) == 0 {
			visit.cart.Set("socks", "1")
		}
		crowd = append(crowd, crowdBuyer{visit, buyerHabits[habits[0]]})
		habits = habits[1:]
	}
	return crowd
}

// checkHabitsOccurred checks that each habit has occurred. If failures and sell-outs have interrupted every buyer with
// a habit, it gives the habit to further buyers, with enough stock.
func (s *wholeSale) checkHabitsOccurred(t *testing.T) {
	t.Helper()
	for _, habit := range buyerHabits {
		if s.timesSeen(habit.name) > 0 {
			continue
		}
		s.playScene(t, habit.name, func(round *rounds.Round) {
			for _, size := range shoeSizes {
				s.restock(t, size, pairsPerBuyer+1) // No size may sell out before the buyer exceeds the limit.
			}
			s.newVisit(s.newBuyer(), shoeSizes[0], 1).expectSteps(round, habit.name, habit.act)
		})
	}
}
