package e2e

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/router/api"
)

const (
	shortHold = 600     // seconds: over in the morning
	longHold  = 432_000 // five days
	longAgo   = "1999-12-31T00:00:00Z"
)

var customers = []string{"ann", "bob", "eve"}

// customer is one of them, who is known in this shop only.
func (s *smallShop) customer() string { return s.name + "-" + customers[s.rand.IntN(len(customers))] }

// shopActs are what people do in a shop all day, and how often.
var shopActs = []struct {
	often int
	do    func(*smallShop)
}{
	{5, (*smallShop).buy}, {2, (*smallShop).buyAgain}, {2, (*smallShop).changeCart}, {1, (*smallShop).logIn}, {1, (*smallShop).extend},
	{1, (*smallShop).cancel}, {4, (*smallShop).pay}, {3, (*smallShop).ship}, {3, (*smallShop).giveBack}, {1, (*smallShop).sendVan},
	{1, (*smallShop).restock}, {1, (*smallShop).adjust}, {1, (*smallShop).countShelf}, {1, (*smallShop).moveAside},
	{1, (*smallShop).pause}, {1, (*smallShop).setPolicy}, {5, (*smallShop).repeat},
	{2, (*smallShop).buyWhatThereIs}, {2, (*smallShop).exchange},
}

// act does one of them. What is short is delivered then, and what is paused is soon sold again.
func (s *smallShop) act() {
	var all []func(*smallShop)
	for _, a := range shopActs {
		all = append(all, slices.Repeat([]func(*smallShop){a.do}, a.often)...)
	}
	all[s.rand.IntN(len(all))](s)
	s.refill()
	for _, g := range s.goods {
		if g.paused && s.rand.IntN(4) == 0 {
			s.turn(g)
		}
	}
}

// newKey makes a key that does not tell its time, or one that does. That may be yesterday, when the order was written.
func (s *smallShop) newKey(word string) string {
	s.keys++
	if s.rand.IntN(2) == 0 {
		return s.timedKey(time.Duration(s.rand.IntN(2)) * night)
	}
	return fmt.Sprint(s.name, "-", word, "-", s.keys)
}

// timedKey is a UUIDv7 of some time ago.
func (s *smallShop) timedKey(age time.Duration) string {
	ms := s.now().Add(-age).UnixMilli()
	return fmt.Sprintf("%08x-%04x-7%03x-8%03x-%012x", ms>>16, ms&0xffff, s.rand.IntN(1<<12), s.rand.IntN(1<<12), s.rand.Int64N(1<<48))
}

// some picks an order; nil if there are none.
func (s *smallShop) some(fit func(*order) bool) *order {
	var all []*order
	for _, o := range s.orders {
		if fit(o) {
			all = append(all, o)
		}
	}
	if len(all) == 0 {
		return nil
	}
	return all[s.rand.IntN(len(all))]
}

func (s *smallShop) anyGoods() *goods { return s.goods[s.rand.IntN(len(s.goods))] }

// cart is some lines, in the order of their names.
func (s *smallShop) cart() (lines []api.Line) {
	for len(lines) == 0 {
		for _, g := range s.goods {
			if s.rand.IntN(2) == 0 {
				lines = append(lines, api.Line{SKU: g.sku, Quantity: 1 + s.rand.Int64N(3)})
			}
		}
	}
	return lines
}

// part is some of what there is; nil if there is nothing.
func (s *smallShop) part(of []api.Line) (lines []api.Line) {
	for len(lines) == 0 && len(of) > 0 {
		for _, l := range of {
			if n := s.rand.Int64N(l.Quantity + 1); n > 0 {
				lines = append(lines, api.Line{SKU: l.SKU, Quantity: n})
			}
		}
	}
	return lines
}

// buy begins an order. The time of some is soon over.
func (s *smallShop) buy() {
	o := &order{key: s.newKey("order"), cart: s.cart(), keeps: shortHold, day: s.day}
	if s.rand.IntN(6) == 0 {
		o.keeps = 1
	}
	if s.rand.IntN(4) > 0 {
		o.guest = s.customer()
	}
	s.orders = append(s.orders, o)
	s.place(o)
}

// request is the one that begins an order.
func (o *order) request(cart []api.Line) message {
	body := map[string]any{"lines": cart, "ttl_seconds": o.keeps}
	if o.guest != "" {
		body["buyer_id"] = o.guest
	}
	return message{path: "/v1/reservations", key: o.key, body: body, batch: "/v1/reservations/batch"}
}

// statusInReplay is the status that a replay reports. A sale of which all units were returned counts as canceled.
func (o *order) statusInReplay() api.Status {
	if o.sold() && o.units() == 0 {
		return api.StatusCanceled
	}
	return o.status
}

// place sends the first request of an order, which may have been sent before.
func (s *smallShop) place(o *order) {
	if o.cart[0].InParts() { // it is filled by the numbers of refusals, which may be this old
		<-time.After(allocator.MaxCutAge * time.Millisecond)
	}
	got := s.ask(o.request(o.cart))
	switch {
	case s.failed:
	case o.status != "" && !s.mayForget(o), o.status != "" && got.ID == o.id:
		if now := cmp.Or(got.StatusNow, got.Status); got.ID != o.id || now != o.statusInReplay() {
			s.fail("the same order again is %s %s, and it was %v", got.ID, now, o)
		}
	default:
		*o = order{key: o.key, guest: o.guest, buyer: o.guest, cart: o.cart, keeps: o.keeps, day: s.day, edits: 1}
		if o.cart[0].InParts() {
			s.filled(o, got)
			return
		}
		code := s.refusal(o, o.guest, o.cart)
		for end := time.Now().Add(checkTimeout); code == "" && s.selling > 1 && got.code == "insufficient-stock" && time.Now().Before(end); {
			got = s.ask(o.request(o.cart)) // units have just come back, to another shard
		}
		if s.want(got, code); code == "" && !s.failed {
			o.id = got.ID
			o.hold(o.cart)
			if o.keeps < shortHold {
				s.lapse(o)
			}
		}
	}
}

// buyAgain repeats the first request of an order, whatever has become of it. When the cart was changed since, the shop may
// know only the new one, and is told which order it is.
func (s *smallShop) buyAgain() {
	o := s.some(func(*order) bool { return true })
	if o == nil {
		return
	}
	now := o.of(func(l *orderLine) int64 { return l.units })
	if o.status == "" || s.mayForget(o) || len(now) == 0 || slices.Equal(now, o.cart) || s.rand.IntN(2) == 0 {
		s.place(o)
		return
	}
	got := s.ask(o.request(now))
	if s.want(got, "idempotency-key-reused"); !strings.Contains(string(got.all), o.id) {
		s.fail("it is not told that the order is %v", o)
	}
}

// lapse waits until the time of an order is over.
func (s *smallShop) lapse(o *order) {
	err := await.Poll(clitest.Timeout, func() error {
		got := s.insist(message{method: http.MethodGet, path: "/v1/reservations/" + o.id}, 0, false)
		if got.Status != api.StatusExpired {
			return fmt.Errorf("%d %s", got.status, got.all)
		}
		return nil
	})
	if o.status = api.StatusExpired; err != nil {
		s.fail("%v does not expire: %v", o, err)
	}
}

// on is a message about an order.
func (o *order) on(op, key string, match int64, body map[string]any) func() message {
	return func() message {
		return message{
			path: "/v1/reservations/" + o.id + "/" + op, key: key, match: match, body: body,
			batch: "/v1/actions/batch", item: map[string]any{"op": op, "id": o.id},
		}
	}
}

var codeOf = map[api.Status]string{
	api.StatusCanceled: "reservation-canceled", api.StatusConfirmed: "reservation-confirmed", api.StatusExpired: "reservation-expired",
	"": "reservation-not-found",
}

// revision is the one that an order has, an older one, or mostly none.
func (s *smallShop) revision(o *order) int64 {
	return []int64{0, 0, 0, o.edits, max(1, o.edits-1)}[s.rand.IntN(5)]
}

// changeCart sends another cart, that may have a line with 0.
func (s *smallShop) changeCart() {
	lines := s.cart()
	if gone := s.anyGoods().sku; quantityOf(lines, gone) == 0 {
		lines = append(lines, api.Line{SKU: gone})
	}
	s.change(lines, "")
}

// logIn gives the cart of a guest to a customer.
func (s *smallShop) logIn() {
	who := s.customer()
	if s.selling > 1 { // what such a buyer has in other shards is not known here, so it is nothing
		s.keys++
		who = fmt.Sprint(s.name, "-new-", s.keys)
	}
	s.change(nil, who)
}

func (s *smallShop) change(lines []api.Line, buyer string) {
	o := s.some(func(o *order) bool { return o.id != "" && (o.status == api.StatusReserved || s.rand.IntN(8) == 0) })
	if o == nil {
		return
	}
	body, match := map[string]any{}, s.revision(o)
	if lines != nil {
		body["lines"] = lines
	}
	if buyer != "" {
		body["buyer_id"] = buyer
	}
	s.write(&note{message: o.on("change", s.timedKey(0), match, body), order: o, wish: true, brief: true, judge: func() string {
		who, wants := cmp.Or(buyer, o.buyer), slices.DeleteFunc(slices.Clone(lines), func(l api.Line) bool { return l.Quantity == 0 })
		if lines == nil {
			wants = o.of(func(l *orderLine) int64 { return l.units })
		}
		switch {
		case o.status != api.StatusReserved:
			return codeOf[o.status]
		case match != 0 && match != o.edits:
			return "precondition-failed"
		}
		if code := s.refusal(o, who, wants); code != "" {
			return code
		}
		o.hold(wants)
		o.buyer, o.edits = who, o.edits+1
		return ""
	}})
}

// pay confirms an order, or a part of it, also when its time is over or it was paid before.
func (s *smallShop) pay() {
	o := s.some(func(o *order) bool { return o.id != "" })
	if o == nil {
		return
	}
	body, match := map[string]any{}, int64(0)
	lines := s.part(o.of(func(l *orderLine) int64 { return l.units }))
	if o.sold() && s.rand.IntN(2) == 0 {
		lines = o.paid
	}
	if len(lines) > 0 && s.rand.IntN(3) == 0 {
		body["lines"] = lines
	} else if lines = nil; o.status == api.StatusReserved {
		match = s.revision(o)
	}
	s.confirm(o, lines, match, body)
}

func (s *smallShop) confirm(o *order, lines []api.Line, match int64, body map[string]any) {
	m := o.on("confirm", "", match, body)()
	s.tell(&note{message: func() message { return m }, order: o, judge: func() string {
		switch {
		case o.status == "", o.status == api.StatusCanceled:
			return codeOf[o.status]
		case !o.sold() && match != 0 && match != o.edits:
			return "precondition-failed"
		case o.sold() && o.units() == 0:
			return "reservation-canceled"
		case o.sold() && (match != 0 && match != o.edits || len(lines) == 0 && o.part || len(lines) > 0 && !o.mayHavePaid(lines)):
			return "reservation-confirmed"
		case o.sold():
			return ""
		case o.status == api.StatusExpired && o.lost:
			return codeOf[o.status]
		}
		if o.status == api.StatusExpired {
			broken := s.brokenRules(o, o.buyer, orAll(lines, o.of(func(l *orderLine) int64 { return l.units })))
			switch {
			case len(broken) == 0:
			case broken[0] == "sku-paused" && !slices.Contains(broken, "buyer-limit-exceeded"):
				return broken[0]
			default:
				o.lost = true
				return codeOf[o.status]
			}
		}
		o.sell(lines, s.day)
		return ""
	}})
}

// cancel gives an order up, which its buyer may do at any time.
func (s *smallShop) cancel() {
	if o := s.some(func(o *order) bool { return o.id != "" && (!o.sold() || o.units() > 0) }); o != nil {
		s.giveUp(o)
	}
}

func (s *smallShop) giveUp(o *order) {
	m := o.on("cancel", "", 0, map[string]any{})
	if s.rand.IntN(3) == 0 { // by who never learned the id
		m = func() message {
			body := map[string]any{"idempotency_key": o.key}
			if o.guest != "" {
				body["buyer_id"] = o.guest
			}
			return message{path: "/v1/reservations/cancel", body: body}
		}
	}
	s.tell(&note{message: m, order: o, judge: func() string {
		if o.status == "" || o.sold() {
			return codeOf[o.status]
		}
		if o.status != api.StatusCanceled {
			o.status, o.day = api.StatusCanceled, s.day
		}
		return ""
	}})
}

// extend gives a buyer more time.
func (s *smallShop) extend() {
	o := s.some(func(o *order) bool { return o.id != "" })
	if o == nil {
		return
	}
	s.tell(&note{message: o.on("extend", "", 0, map[string]any{"ttl_seconds": longHold}), order: o, judge: func() string {
		if o.status != api.StatusReserved {
			return codeOf[o.status]
		}
		o.long = true
		return ""
	}})
}

// write keeps a note. Most are told at once, and some when others are.
func (s *smallShop) write(n *note) {
	n.day = s.day
	s.notes = append(s.notes, n)
	if s.rand.IntN(4) > 0 {
		s.tell(n)
	}
}

// repeat tells something that may be long known.
func (s *smallShop) repeat() {
	if len(s.notes) == 0 {
		return
	}
	if n := s.notes[s.rand.IntN(len(s.notes))]; n.order == nil || n.order.id != "" { // else it was forgotten, and then refused
		s.tell(n)
	}
}

// when is a time in a night after some day, or now; and the field that tells it.
func (s *smallShop) when(day int, timed bool, body map[string]any) func() time.Time {
	if !timed || day >= s.day || s.rand.IntN(2) == 0 {
		return s.now
	}
	at := s.nightTime(day+s.rand.IntN(s.day-day), 0)
	body["happened_at"] = at
	return func() time.Time { return at }
}

// whenOf is when for something that an order had to be sold for.
func (s *smallShop) whenOf(o *order, body map[string]any) func() time.Time {
	timed := o.sold()
	for sku := range o.lines {
		timed = timed && s.named(sku).timed
	}
	return s.when(o.day, timed, body)
}

// nightTime is some full second in the night after a day. Facts have even ones, and counts odd ones.
func (s *smallShop) nightTime(day, odd int) time.Time {
	return s.nights[day].Add(time.Duration(s.rand.IntN(3600)*2+odd) * time.Second).UTC()
}
