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

// A journal has one entry for each millisecond with a movement. These limits bound its memory and the work of a count.
const (
	// exactBookings is the number of newest entries that always keep their exact time.
	exactBookings = 1 << 16
	// maxBookings is the length at which older entries are merged, about 6 MiB. It leaves room for the exact entries
	// and for one entry per second of allocator.CountableFor.
	maxBookings = 6 * exactBookings
)

// addBooking adds a movement to the journal of a bucket, and keeps the journal within maxBookings.
func (s *State) addBooking(no uint32, at allocator.Millis, units allocator.Quantity) {
	j := s.stock.journalOf(no)
	previousLen := len(j.all)
	j.add(at, units)
	// Unsent entries never expire, so merging may not shorten them. The next attempt then waits for more entries.
	grown := len(j.all) > previousLen
	if grown && len(j.all) >= maxBookings && len(j.all)%exactBookings == 0 && s.usesRules6() {
		j.mergeSeconds(s.stock.at(no).countedAt)
	}
}

// mergeSeconds merges the older entries of each second into the last of them. It never merges entries from both sides
// of the last count, so that the same count still gives the same result.
func (j *journal) mergeSeconds(countedAt allocator.Millis) {
	older, exact := j.all[:len(j.all)-exactBookings], j.all[len(j.all)-exactBookings:]
	merged := older[:1]
	for _, next := range older[1:] {
		last := &merged[len(merged)-1]
		spansCount := last.at <= countedAt && countedAt < next.at
		if last.at/1000 != next.at/1000 || spansCount {
			merged = append(merged, next)
			continue
		}
		last.at = next.at
		last.units += next.units
	}
	merged = append(merged, exact...)
	j.all = merged
}

// goods tells that units of a SKU have come into the house or left it, and when; 0: now.
func (s *State) goods(kind allocator.EventKind, no uint32, change allocator.Quantity, at allocator.Millis, reference string) {
	s.tellSKU(kind, no, change, reference)
	if s.facts == 0 || change == 0 {
		return
	}
	s.addBooking(no, s.movementTime(no, at), change)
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
	return at != 0 && s.movementTime(no, at) <= s.stock.at(no).countedAt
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

// notBefore returns the time of a shipment or return of units that were sold at the given time. Zero means now. The
// rules of format 5 raise an earlier time to that of the sale. Later rules accept it, because a shipment can leave
// before its order is confirmed.
func (s *data) notBefore(sold, at allocator.Millis) allocator.Millis {
	if at == 0 || s.usesRules6() {
		return at
	}
	return max(sold, at)
}

// whenOf returns the time of a count or movement. A time that is zero or in the future means log time. The rules of
// format 5 round the result up to the end of its second.
func (s *data) whenOf(at allocator.Millis) allocator.Millis {
	if at == 0 || at > s.clock.now {
		at = s.clock.now
	}
	if s.usesRules6() {
		return at
	}
	return min(at/1000*1000+999, allocator.MaxMoment)
}

// takesLogOrder reports whether a count or movement has no usable time of its own. It then happens after everything
// that precedes it in the log, even within one millisecond.
func (s *data) takesLogOrder(at allocator.Millis) bool {
	return s.usesRules6() && (at == 0 || at > s.clock.now)
}

// movementTime returns the time at which a stock movement of a bucket is recorded. A count includes the movement
// exactly when this time is not later than the count's.
func (s *data) movementTime(no uint32, at allocator.Millis) allocator.Millis {
	if !s.takesLogOrder(at) {
		return s.whenOf(at)
	}
	afterLastCount := min(s.stock.at(no).countedAt+1, allocator.MaxMoment)
	return max(s.clock.now, afterLastCount)
}

// countTime returns the time at which a count of a bucket is recorded.
func (s *data) countTime(no uint32, at allocator.Millis) allocator.Millis {
	if !s.takesLogOrder(at) {
		return s.whenOf(at)
	}
	latest := max(s.clock.now, s.stock.at(no).countedAt)
	if all := s.stock.bookings(no); len(all) > 0 {
		latest = max(latest, all[len(all)-1].at)
	}
	return latest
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
