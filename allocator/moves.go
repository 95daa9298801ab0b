package allocator

import (
	"cmp"
	"slices"
)

// move is what became of a sold line since: how much of it was shipped and returned; and how much of a line has
// not come yet. Other lines have none, so that an ordinary sale costs no memory for it.
type move struct {
	place    uint8  // of the reservation in its page
	line     uint8  // in the reservation
	all      bool   // it has left with everything that was sold before some time; see shipSold
	order    uint8  // what sets its reservation apart, the same for all lines
	at       uint32 // when some was shipped last: seconds after the page's base, rounded up; 0: never
	shipped  uint32 // in all
	returned uint32 // in all
	back     uint32 // the part of returned that had been shipped

	backordered uint32 // see backorder.go
	ready       Millis // with order: since when it counts as sold, if that is later than its reservation; or notYet
}

// The bits of move.order.
const (
	orderAhead     = 1 << iota // it was sold while it lacked units; see preorder.go
	orderExchanged             // see exchange.go
)

// waits reports whether it is a line of a pre-order that lacks units.
func (m move) waits() bool { return m.ready == notYet }

// away is how much of a sold line is not in the house: what was told of its reservation or, if everything that
// was sold until then has left, all of it.
func (s *stock) away(bucket, units uint32, sold Millis, m move) Quantity {
	if s.leftWithAll(bucket, sold, m) {
		return Quantity(units)
	}
	return Quantity(m.shipped) - Quantity(m.back)
}

// leftWithAll reports whether a line has left with everything that was sold until some time.
func (s *stock) leftWithAll(bucket uint32, sold Millis, m move) bool {
	return m.all || max(sold, m.ready) < s.at(bucket).shippedBefore
}

// shipped is how much of a sold line was shipped in all.
func (s *stock) shipped(bucket, units uint32, sold Millis, m move) uint32 {
	return uint32(s.away(bucket, units, sold, m)) + m.back
}

// moves are those of a page, by place and line.
type moves []move

// search returns the position of a line's move, or where it would be.
func (m moves) search(place uint8, line int) (at int, ok bool) {
	return slices.BinarySearchFunc(m, move{place: place, line: uint8(line)}, func(a, b move) int {
		return cmp.Or(cmp.Compare(a.place, b.place), cmp.Compare(a.line, b.line))
	})
}

// of returns the move of a line; zero if it has none.
func (m moves) of(place uint8, line int) move {
	if len(m) == 0 {
		return move{}
	}
	if at, ok := m.search(place, line); ok {
		return m[at]
	}
	return move{}
}

// edit returns the move of a line for writing. It is valid until the next call.
func (m *moves) edit(place uint8, line int) *move {
	at, ok := m.search(place, line)
	if !ok {
		*m = slices.Insert(*m, at, move{place: place, line: uint8(line)})
	}
	return &(*m)[at]
}

// lastShipped is when something of a reservation was shipped last, has come or was exchanged, or the time given if that is later.
func (m moves) lastShipped(place uint8, base, sold Millis) Millis {
	at, _ := m.search(place, 0)
	for ; at < len(m) && m[at].place == place; at++ {
		sold = max(sold, base+Millis(m[at].at)*1000)
		if !m[at].waits() {
			sold = max(sold, m[at].ready)
		}
	}
	return sold
}

// readyAt is when the last unit of a reservation has come that was sold ahead; 0: it was not, or some are still to come.
func (m moves) readyAt(place uint8) (ready Millis) {
	for at, _ := m.search(place, 0); at < len(m) && m[at].place == place && m[at].order&orderAhead != 0 && !m[at].waits(); at++ {
		ready = max(ready, m[at].ready)
	}
	return ready
}
