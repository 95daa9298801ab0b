package ledger

import (
	"cmp"
	"slices"

	"stockade/allocator"
)

// Somebody counts a shelf at eight, and tells it at ten. What has come and gone meanwhile is right all the same, because a SKU's
// anchor keeps for three days by how much what is booked has changed, and when:
//
//	on hand == what was counted + what has changed since
//
// So a count needs only its time. And what happened before the last count was in it: when that is told later, it changes what is
// booked, and not what is on hand.
//
// Other shards keep in the same way what the anchor was not told yet.

// booking is by how much what is booked of a SKU has changed at a time.
type booking struct {
	units allocator.Quantity
	at    allocator.Millis
}

// journal has the bookings of a SKU by their time. It is copied before it is written in a new epoch.
type journal struct {
	all   []booking
	epoch uint64
}

// journalOf returns the journal of a bucket for writing.
func (s *stock) journalOf(no uint32) *journal {
	b := s.edit(no)
	if b.journal == 0 {
		b.journal = s.journals.Grow(s.epoch) + 1
	}
	j := s.journals.Edit(b.journal-1, s.epoch)
	if j.epoch != s.epoch {
		j.all, j.epoch = slices.Clone(j.all), s.epoch
	}
	return j
}

// bookings are those of a SKU, the oldest first.
func (s *stock) bookings(no uint32) []booking {
	if b := s.at(no); b.journal != 0 {
		return s.journals.At(b.journal - 1).all
	}
	return nil
}

// after returns the place of the first booking later than a time.
func after(all []booking, at allocator.Millis) int {
	i, _ := slices.BinarySearchFunc(all, at, func(b booking, at allocator.Millis) int { return cmp.Or(cmp.Compare(b.at, at), -1) })
	return i
}

func (j *journal) add(at allocator.Millis, units allocator.Quantity) {
	i := after(j.all, at)
	if i > 0 && j.all[i-1].at == at {
		j.all[i-1].units += units
		return
	}
	j.all = slices.Insert(j.all, i, booking{units, at})
}

// goods tells that units of a SKU have come into the house or left it, and when; 0: now.
func (s *State) goods(kind allocator.EventKind, no uint32, change allocator.Quantity, at allocator.Millis, reference string) {
	s.tellSKU(kind, no, change, reference)
	if s.facts == 0 || change == 0 {
		return
	}
	s.stock.journalOf(no).add(s.whenOf(at), change)
	s.dropBookings(no)
	if s.counted(no, at) {
		s.correct(no, -change)
		s.tellSKU(allocator.EventCounted, no, -change, "")
	}
}

// ownUnits is for units that a SKU has got for good: what it had of others before does not take them along when it goes back.
func (s *State) ownUnits(no uint32, units allocator.Quantity) {
	if s.facts != 0 && units > 0 {
		s.loans.keepOff(no, s.clock.now, max(0, s.stock.at(no).there()-units))
	}
}

// counted reports whether the last count of a SKU has seen what happened at a time; 0: now.
func (s *data) counted(no uint32, at allocator.Millis) bool {
	return at != 0 && s.whenOf(at) <= s.stock.at(no).countedAt
}

// dropBookings drops those of a SKU that no count can need any more.
func (s *State) dropBookings(no uint32) {
	if old := after(s.stock.bookings(no), s.clock.now-allocator.CountableFor-1); old > 0 {
		j := s.stock.journalOf(no)
		if j.all = j.all[old:]; len(j.all) == 0 {
			j.all = nil
		}
	}
}

// dropRested does that for SKUs of which nothing comes or goes, one after the other: each second has its own. Other shards keep what
// their SKU's anchor was not told yet. Pages that were spared for pre-orders go in the same way.
func (s *State) dropRested() {
	if s.facts == 0 || s.stock.buckets.Len() == 0 {
		return
	}
	second := s.clock.now / 1000
	no := uint32(second % allocator.Millis(s.stock.buckets.Len()))
	if s.stock.at(no).anchor {
		s.dropBookings(no)
	}
	if t := &s.records.Receipts; t.Spared > 0 {
		if at := int(second % allocator.Millis(t.Spared)); s.returnsOver(t.Pages[at].LastEnded) && !s.waitsForUnits(t.Pages[at]) {
			s.dropReceipts(at)
		}
	}
}

// notBefore is when something has happened to what was sold at a time: not earlier, as with a date for a time. Else a count between
// the two would seem to know of it. 0: now.
func notBefore(sold, at allocator.Millis) allocator.Millis {
	if at == 0 {
		return 0
	}
	return max(sold, at)
}

// whenOf is the time of what is told now, with its own time or without, as the end of its second. Who counts does not know it more
// exactly, and so a journal has at most one booking for each second.
func (s *data) whenOf(at allocator.Millis) allocator.Millis {
	if at == 0 || at > s.clock.now {
		at = s.clock.now
	}
	return min(at/1000*1000+999, allocator.MaxMoment)
}

// bookedAt is what was booked of a SKU at a time.
func (s *data) bookedAt(no uint32, at allocator.Millis) allocator.Quantity {
	booked, all := s.stock.at(no).booked(), s.stock.bookings(no)
	for _, b := range all[after(all, at):] {
		booked -= b.units
	}
	return booked
}

// mostBooked is the most that a SKU can have had as booked: all that came in, or more if that went again lately.
func (s *data) mostBooked(no uint32) allocator.Quantity {
	b := s.stock.at(no)
	booked := b.booked()
	most := max(booked, b.deposited, booked+b.gone+max(0, b.elsewhere))
	for _, c := range slices.Backward(s.stock.bookings(no)) {
		booked -= c.units
		most = max(most, booked)
	}
	return most
}
