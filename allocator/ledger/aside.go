package ledger

import (
	"cmp"
	"slices"

	"stockade/allocator"
)

// Units can be put aside for another SKU, such as a partner's, and go back at a time. The anchor of the SKU that gives them
// books both in one step: its own bucket of the other SKU gets them, and sends them to that one's anchor. So they are
// always units of one SKU, and on their way like all others.
//
// The anchor that gets them keeps what is to go back as a loan. Its leader ends loans, because other shards may have the
// units by then.

// loan is what a SKU has of another one, and is to give back.
type loan struct {
	bucket uint32
	at     allocator.Millis
	units  allocator.Quantity
	home   allocator.SKU
}

// loans are those of all SKUs, by bucket.
type loans []loan

// of tells where the loans of a SKU begin and end: thousands of SKUs may have some.
func (l loans) of(no uint32) (first, end int) {
	first, _ = slices.BinarySearchFunc(l, no, func(l loan, no uint32) int { return cmp.Compare(l.bucket, no) })
	for end = first; end < len(l) && l[end].bucket == no; end++ {
	}
	return first, end
}

// find finds a loan; -1: there is none.
func (l loans) find(no uint32, home allocator.SKU, at allocator.Millis) int {
	for i, end := l.of(no); i < end; i++ {
		if l[i].at == at && l[i].home == home {
			return i
		}
	}
	return -1
}

func (l *loans) add(more loan) {
	if i := l.find(more.bucket, more.home, more.at); i >= 0 {
		(*l)[i].units += more.units
		return
	}
	_, end := l.of(more.bucket)
	*l = slices.Insert(*l, end, more)
}

// repay counts units that somebody has moved back against what is to go back.
func (l *loans) repay(no uint32, home allocator.SKU, units allocator.Quantity) {
	for i, end := l.of(no); i < end; i++ {
		if o := &(*l)[i]; o.home == home {
			paid := min(o.units, units)
			o.units, units = o.units-paid, units-paid
		}
	}
	l.dropPaid(no)
}

// keepOff is for a SKU that gets units of its own: of the loans whose time is over, only what is for sale before goes back, and no
// longer what buyers hold.
func (l *loans) keepOff(no uint32, now allocator.Millis, left allocator.Quantity) {
	for i, end := l.of(no); i < end; i++ {
		if o := &(*l)[i]; o.at <= now {
			o.units = min(o.units, left)
			left -= o.units
		}
	}
	l.dropPaid(no)
}

// dropPaid drops those loans of a SKU that are over.
func (l *loans) dropPaid(no uint32) {
	first, end := l.of(no)
	left := slices.DeleteFunc((*l)[first:end], func(l loan) bool { return l.units == 0 })
	*l = slices.Delete(*l, first+len(left), end)
}

// moveStock puts units of a SKU aside for another one.
func (s *State) moveStock(v *allocator.MoveStock) {
	no, ok := s.stocked(v.SKU)
	if !ok {
		return
	}
	s.startReceipts()
	if v.Back {
		s.endLoan(no, v)
		return
	}
	to, ok := s.receiver(v)
	if !ok || s.lacks(no, v.Quantity) {
		return
	}
	s.moveTo(no, to, v.Quantity, v.BackAt)
	s.loans.repay(no, v.To, v.Quantity)
	s.showVersion(no)
}

// receiver finds the bucket here of the SKU that gets units. There is one after this, because the command has its policy.
func (s *State) receiver(v *allocator.MoveStock) (no uint32, ok bool) {
	anchor := allocator.Anchor(v.To, s.cfg.InUse)
	if anchor == s.cfg.Shard {
		return s.stocked(v.To)
	}
	no = s.bucketFor(v.To, v.Policy)
	switch {
	case s.stock.at(no).policy.Deleted:
		s.refuseSKU(allocator.CodeSKUNotFound, v.To)
	case s.stock.at(no).policy.Composed:
		s.refuseSKU(allocator.CodeSKUComposed, v.To)
	case s.outboxes[anchor].full():
		s.refuseSKU(allocator.CodeOutboxFull, v.To)
	default:
		return no, true
	}
	return 0, false
}

// moveTo takes units that are for sale from one bucket to that of another SKU, and on to its anchor.
func (s *State) moveTo(from, to uint32, units allocator.Quantity, backAt allocator.Millis) {
	s.stock.adjust(from, -units)
	s.stock.adjust(to, units)
	gives, gets := s.stock.at(from), s.stock.at(to)
	if !gives.policy.Deleted {
		s.goods(allocator.EventMoved, from, -units, 0, string(gets.sku()))
	}
	if gets.anchor {
		s.hearMoved(to, units, gives.sku(), backAt)
		return
	}
	peer := allocator.Anchor(gets.sku(), s.cfg.InUse)
	s.stock.send(to, peer, units)
	s.outboxes[peer].push(outboxEntry{bucket: from}) // which it has to know to turn them back
	ticket := uint64(backAt/allocator.BackAtUnit)<<32 | uint64(from)
	s.outboxes[peer].push(outboxEntry{kind: allocator.MessageMoved, bucket: to, quantity: units, ticket: ticket})
}

// turnBack sends units home that were on their way to a SKU when it was deleted. If there is no home any more they leave the
// house.
func (s *State) turnBack(no uint32, m *allocator.Message) {
	if home, known := s.stock.findBorn(m.From, allocator.Millis(m.Ticket)); known && !s.stock.at(home).policy.Deleted {
		s.moveTo(no, home, m.Quantity, 0)
	}
}

// hearMoved notes at its anchor that a SKU has got units of another one.
func (s *State) hearMoved(no uint32, units allocator.Quantity, from allocator.SKU, backAt allocator.Millis) {
	s.goods(allocator.EventMoved, no, units, 0, string(from))
	if backAt == 0 {
		s.ownUnits(no, units)
	} else {
		s.loans.add(loan{bucket: no, at: backAt, units: units, home: from.Clone()})
	}
}

// endLoan sends back what is for sale here of a loan. The rest stays one while there are units in any shard that are not
// sold: buyers hold them, or they are on their way here. If there is no such SKU any more they stay for good.
func (s *State) endLoan(no uint32, v *allocator.MoveStock) {
	i := s.loans.find(no, v.To, v.BackAt)
	if i < 0 {
		return
	}
	units := min(s.loans[i].units, v.Left.Units)
	goes := min(units, s.stock.at(no).there())
	if v.Policy.Deleted {
		units, goes = 0, 0
	}
	if goes == 0 {
		s.loans[i].units = units
		s.loans.dropPaid(no)
		return
	}
	if to, ok := s.receiver(v); ok {
		s.loans[i].units = units - goes
		s.loans.dropPaid(no)
		s.moveTo(no, to, goes, 0) // may change other loans
	}
}

// Loans lists what a SKU that is anchored here has of others, or all do if the name is empty, and is to go back until a time.
func (s *data) Loans(sku allocator.SKU, until allocator.Millis) (all []allocator.Loan) {
	first, end := 0, len(s.loans)
	if sku != "" {
		no, ok := s.stock.find(sku)
		if !ok {
			return nil
		}
		first, end = s.loans.of(no)
	}
	for _, l := range s.loans[first:end] {
		if l.at <= until {
			all = append(all, allocator.Loan{SKU: s.stock.at(l.bucket).sku().Clone(), Home: l.home, At: l.at, Units: l.units})
		}
	}
	return all
}
