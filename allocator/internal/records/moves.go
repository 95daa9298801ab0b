package records

import (
	"cmp"
	"slices"

	"stockade/allocator"
)

// Move is what became of a sold line since: how much of it was shipped and returned; and how much of a line has
// not come yet. Other lines have none, so that an ordinary sale costs no memory for it.
type Move struct {
	Place    uint8  // of the reservation in its page
	Line     uint8  // in the reservation
	All      bool   // it has left with everything that was sold before some time; see shipSold
	Order    uint8  // what sets its reservation apart, the same for all lines
	At       uint32 // when some was shipped last: seconds after the page's base, rounded up; 0: never
	Shipped  uint32 // in all
	Returned uint32 // in all
	Back     uint32 // the part of Returned that had been shipped

	Backordered uint32           // see ledger/backorder.go
	Ready       allocator.Millis // with Order: since when it counts as sold, if that is later than its reservation; or NotYet
}

// The bits of Move.Order.
const (
	OrderAhead     = 1 << iota // it was sold while it lacked units; see ledger/preorder.go
	OrderExchanged             // see ledger/exchange.go
)

// Waits reports whether it is a line of a pre-order that lacks units.
func (m Move) Waits() bool { return m.Ready == NotYet }

// Moves are those of a page, by place and line.
type Moves []Move

// Search returns the position of a line's move, or where it would be.
func (m Moves) Search(place uint8, line int) (at int, ok bool) {
	return slices.BinarySearchFunc(m, Move{Place: place, Line: uint8(line)}, func(a, b Move) int {
		return cmp.Or(cmp.Compare(a.Place, b.Place), cmp.Compare(a.Line, b.Line))
	})
}

// Of returns the move of a line; zero if it has none.
func (m Moves) Of(place uint8, line int) Move {
	if len(m) == 0 {
		return Move{}
	}
	if at, ok := m.Search(place, line); ok {
		return m[at]
	}
	return Move{}
}

// Edit returns the move of a line for writing. It is valid until the next call.
func (m *Moves) Edit(place uint8, line int) *Move {
	at, ok := m.Search(place, line)
	if !ok {
		*m = slices.Insert(*m, at, Move{Place: place, Line: uint8(line)})
	}
	return &(*m)[at]
}

// LastShipped is when something of a reservation was shipped last, has come or was exchanged, or the time given if that is later.
func (m Moves) LastShipped(place uint8, base, sold allocator.Millis) allocator.Millis {
	at, _ := m.Search(place, 0)
	for ; at < len(m) && m[at].Place == place; at++ {
		sold = max(sold, base+allocator.Millis(m[at].At)*1000)
		if !m[at].Waits() {
			sold = max(sold, m[at].Ready)
		}
	}
	return sold
}

// ReadyAt is when the last unit of a reservation has come that was sold ahead; 0: it was not, or some are still to come.
func (m Moves) ReadyAt(place uint8) (ready allocator.Millis) {
	for at, _ := m.Search(place, 0); at < len(m) && m[at].Place == place && m[at].Order&OrderAhead != 0 && !m[at].Waits(); at++ {
		ready = max(ready, m[at].Ready)
	}
	return ready
}

// NotYet is Move.Ready of a pre-order that lacks units.
const NotYet = allocator.MaxMoment + 1
