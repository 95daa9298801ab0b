package e2e

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/router/api"
)

// What happens in the warehouse of a shop.

// on is a message about goods.
func (g *goods) on(op, key string, body map[string]any) func() message {
	return func() message { return message{ops: true, path: "/v1/skus/" + g.sku + "/" + op, key: key, body: body} }
}

// open creates the goods of a shop. Their warehouse tells what leaves it, so that they can be counted.
func (s *smallShop) open() {
	for _, word := range []string{"cup", "lamp", "mug"} {
		g := &goods{sku: s.name + "-" + word, timed: s.rand.IntN(2) == 0}
		units := 5 + s.rand.Int64N(10)
		g.safety, g.limit = s.rand.Int64N(3), []int64{0, 0, 3}[s.rand.IntN(3)]
		s.goods = append(s.goods, g)
		m := message{method: http.MethodPut, ops: true, path: "/v1/skus/" + g.sku, key: s.newKey("new"), body: map[string]any{"on_hand": units, "safety_stock": g.safety, "max_per_buyer": g.limit, "max_hold_seconds": longHold}}
		put := &note{message: func() message { return m }, judge: func() string { g.move(s.now(), units); return "" }}
		s.notes = append(s.notes, put)
		s.tell(put)
		s.tell(&note{message: g.on("ship", "", map[string]any{"sold_before": longAgo}), judge: func() string { return "" }})
	}
}

// ship tells of a parcel, some before its order is paid.
func (s *smallShop) ship() {
	o := s.some(func(o *order) bool { return o.id != "" && (o.sold() || s.rand.IntN(4) == 0) })
	if o == nil {
		return
	}
	body, key := map[string]any{}, s.newKey("parcel")
	lines := s.part(o.of(func(l *orderLine) int64 { return l.units - l.away }))
	if len(lines) > 0 && s.rand.IntN(3) > 0 {
		body["lines"] = lines
	} else if lines = nil; s.rand.IntN(2) == 0 {
		key = ""
	}
	at := s.whenOf(o, body)
	s.write(&note{message: o.on("ship", key, 0, body), order: o, judge: func() string { return s.parcel(o, lines, at()) }})
}

// giveBack tells of a refund.
func (s *smallShop) giveBack() {
	o := s.some(func(o *order) bool { return o.id != "" && (o.sold() || s.rand.IntN(4) == 0) })
	if o == nil {
		return
	}
	shipped, torn := s.rand.IntN(2) == 0, s.rand.IntN(3) == 0
	lines := s.part(o.of(func(l *orderLine) int64 {
		if shipped {
			return l.away
		}
		return l.units - l.away
	}))
	body := map[string]any{}
	if torn {
		body["disposition"] = "write_off"
	}
	at := s.whenOf(o, body)
	var judge func() string
	if len(lines) > 0 && s.rand.IntN(4) > 0 {
		body["lines"], body["from"] = lines, map[bool]string{true: "shipped", false: "unshipped"}[shipped]
		judge = func() string { return s.refund(o, lines, shipped, torn, at()) }
	} else {
		judge = func() string { return cmp.Or(s.refund(o, nil, true, torn, at()), s.refund(o, nil, false, torn, at())) }
	}
	s.write(&note{message: o.on("return", s.newKey("refund"), 0, body), order: o, judge: judge})
}

// sendVan tells that everything has left that was sold before some night.
func (s *smallShop) sendVan() {
	g, until := s.anyGoods(), s.rand.IntN(s.day+1)
	before := longAgo
	if until > 0 {
		before = s.nightTime(until-1, 0).Format(time.RFC3339)
	}
	s.write(&note{message: g.on("ship", "", map[string]any{"sold_before": before}), judge: func() string { s.van(g, until, s.now()); return "" }})
}

func (s *smallShop) restock() {
	g, units := s.anyGoods(), 1+s.rand.Int64N(6)
	body := map[string]any{"quantity": units}
	at := s.when(0, g.timed, body)
	s.write(&note{message: g.on("restock", s.newKey("delivery"), body), judge: func() string { return s.correct(g, units, at()) }})
}

// adjust corrects the stock, for something was found or is lost.
func (s *smallShop) adjust() {
	g, units := s.anyGoods(), s.rand.Int64N(4)-4
	if s.rand.IntN(3) == 0 {
		units = -units
	}
	s.write(&note{
		message: g.on("adjust", s.newKey("correction"), map[string]any{"delta": units, "reason": "looked"}),
		judge:   func() string { return s.correct(g, units, s.now()) },
	})
}

// moveAside gives units to a partner.
func (s *smallShop) moveAside() {
	from, to, units := s.anyGoods(), s.anyGoods(), 1+s.rand.Int64N(3)
	if from == to {
		return
	}
	s.write(&note{message: from.on("move", s.newKey("partner"), map[string]any{"to_sku": to.sku, "quantity": units}), wish: true, judge: func() string {
		code := s.correct(from, -units, s.now())
		if code == "" {
			to.move(s.now(), units)
		}
		return code
	}})
}

// countShelf tells what was counted: a little more or less than there should be. Other things may be told between the count
// and this, but no other count.
func (s *smallShop) countShelf() {
	g := s.anyGoods()
	switch {
	case g.timed && s.day == 0:
	case g.timed:
		s.countAtNight(g)
	case s.rand.IntN(8) == 0: // the columns of a file were swapped
		s.tell(&note{message: s.counts(g, map[string]any{"counted": max(0, g.booked()), "booked": 1_000_000}), judge: func() string { return "booked-too-high" }})
	case g.shelf != nil && !g.shelf.done:
		s.tell(g.shelf)
	default:
		booked, counted := g.booked(), max(0, g.inHouse()+s.rand.Int64N(4)-2)
		body := map[string]any{"counted": counted, "booked": booked}
		g.shelf = &note{message: s.counts(g, body), judge: func() string {
			g.count, g.since = counted-booked, time.Time{}
			return ""
		}}
		s.write(g.shelf)
	}
}

// countAtNight tells what was counted in one of the last nights.
func (s *smallShop) countAtNight(g *goods) {
	at := s.nightTime(max(0, s.day-1-s.rand.IntN(3)), 1)
	counted := g.count
	for _, m := range g.moves {
		if m.at.After(g.since) && m.at.Before(at) {
			counted += m.units
		}
	}
	counted = max(0, counted+s.rand.Int64N(4)-2)
	s.write(&note{message: s.counts(g, map[string]any{"counted": counted, "counted_at": at}), judge: func() string {
		if s.now().Sub(at) > 72*time.Hour {
			return "count-too-old"
		}
		if at.After(g.since) {
			g.count, g.since = counted, at
		}
		return ""
	}})
}

// counts is a message of what was counted.
func (s *smallShop) counts(g *goods, body map[string]any) func() message {
	m := g.on("count", s.newKey("count"), body)()
	m.batch, m.item = "/v1/counts/batch", map[string]any{"sku": g.sku}
	return func() message { return m }
}

// pause stops the sale of goods, for a few acts.
func (s *smallShop) pause() { s.turn(s.anyGoods()) }

// turn stops or resumes the sale of goods.
func (s *smallShop) turn(g *goods) {
	op := map[bool]string{true: "resume", false: "pause"}[g.paused]
	s.tell(&note{message: g.on(op, "", nil), judge: func() string { g.paused = !g.paused; return "" }})
}

// setPolicy changes what is withheld, or what a buyer can have.
func (s *smallShop) setPolicy() {
	g, body := s.anyGoods(), map[string]any{}
	safety, limit := s.rand.Int64N(4), []int64{0, 3, 6}[s.rand.IntN(3)]
	shares := limit > 0 && s.rand.IntN(4) > 0
	if s.rand.IntN(4) > 0 {
		safety, body["max_per_buyer"], body["limit_group"] = g.safety, limit, map[bool]any{true: s.name}[shares]
	} else {
		limit, shares, body["safety_stock"] = g.limit, g.shares, safety
	}
	m := message{method: http.MethodPatch, ops: true, path: "/v1/skus/" + g.sku, body: body}
	s.tell(&note{message: func() message { return m }, judge: func() string {
		if safety-g.safety > s.sums(g).Available {
			return "below-reserved"
		}
		g.safety, g.limit, g.shares = safety, limit, shares
		return ""
	}})
	err := await.Poll(clitest.Timeout, func() error { // until all shards go by it, and buyers are counted
		if got := s.insist(m, 0, false); got.code == "" && !strings.Contains(string(got.all), `"effective_at"`) {
			return fmt.Errorf("%s", got.all)
		}
		return nil
	})
	if err != nil {
		s.fail("the policy has no effect: %v", err)
	}
}

// refill has more delivered of what is short: who has bought it waits.
func (s *smallShop) refill() {
	for _, g := range s.goods {
		if short := s.sums(g).Short; short > 0 {
			s.tell(&note{
				message: g.on("restock", s.newKey("more"), map[string]any{"quantity": short}),
				judge:   func() string { return s.correct(g, short, s.now()) },
			})
		}
	}
}

// check holds the API against the books: the sums of all goods.
func (s *smallShop) check() {
	for _, g := range s.goods {
		if s.failed {
			return
		}
		var got api.Audit
		want := s.sums(g)
		err := await.Poll(checkTimeout, func() error {
			got = api.Audit{}
			s.read("/v1/skus/"+g.sku+"/audit", true, &got)
			got.Backordered = 0
			if !got.Balanced || got.Sums != want {
				return errors.New("they differ")
			}
			return nil
		})
		if err != nil {
			s.fail("%s has\n%+v, and by the books\n%+v %v", g.sku, got.Sums, want, got.Problems)
		}
	}
}

// checkAll does that with orders and buyers too.
func (s *smallShop) checkAll() {
	s.check()
	for _, o := range s.orders {
		if o.id == "" || o.status == "" || s.failed {
			continue
		}
		err := await.Poll(checkTimeout, func() error { return s.differs(o) })
		if err != nil {
			s.fail("%v: the API says %v", o, err)
		}
	}
	for _, g := range s.goods {
		for _, who := range customers {
			if g.limit == 0 || s.failed {
				continue
			}
			buyer, got := s.name+"-"+who, api.Buyer{}
			s.read("/v1/skus/"+g.sku+"/buyers/"+buyer, true, &got)
			var want int64
			for _, sku := range s.sameLimit(g) {
				want += s.counted(buyer, sku)
			}
			if got.Counted != want {
				s.fail("%d %s are counted for %s, and by the books %d", got.Counted, g.sku, buyer, want)
			}
		}
	}
}

// differs compares what the API says of an order.
func (s *smallShop) differs(o *order) error {
	got := s.insist(message{method: http.MethodGet, path: "/v1/reservations/" + o.id}, 0, false)
	if got.code == codeOf[""] && s.mayForget(o) {
		return nil
	}
	lines := slices.DeleteFunc(got.Lines, func(l api.Line) bool { return l.Quantity == 0 })
	if got.Status != o.status || got.ExpiresAt-got.CreatedAt > longHold*1000 || !slices.Equal(lines, o.of(func(l *orderLine) int64 { return l.units })) ||
		!slices.Equal(got.Returned, o.of(func(l *orderLine) int64 { return l.returned })) ||
		!o.vans && !slices.Equal(got.Shipped, o.of(func(l *orderLine) int64 { return l.shipped })) {
		return fmt.Errorf("%d %s", got.status, got.all)
	}
	return nil
}
