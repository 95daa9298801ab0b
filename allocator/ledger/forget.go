package ledger

import "stockade/allocator"

// keepReceipts has sales leave receipts from now on, and sets how long units can be returned.
func (s *State) keepReceipts(span allocator.Millis) {
	t := &s.records.Receipts
	if t.Keep == 0 {
		t.From, t.Settled = s.records.Last(), max(0, s.clock.now-s.cfg.Retention)
		s.beginSupply()
	}
	t.Keep = span
	s.clock.released = releasesPerStamp // what is due by it goes at the next stamp, however commands are batched
}

// startReceipts is for commands that are newer than receipts, and may come before the first KeepReceipts: what
// they change is in snapshots only together with receipts. So is what messages from other shards tell of deleted SKUs.
func (s *State) startReceipts() {
	if s.records.Receipts.Keep == 0 {
		s.keepReceipts(allocator.MaxReturnsFor)
	}
}

// ReturnsFor is how long sold units can be returned; 0: for as long as they count as sold, since there are
// no receipts yet.
func (s *data) ReturnsFor() allocator.Millis { return s.records.Receipts.Keep }

// returnsOver reports whether the time for returns of a sale is over.
func (s *data) returnsOver(ended allocator.Millis) bool {
	return s.records.Receipts.Keep != 0 && ended+s.records.Receipts.Keep < s.clock.now
}

// dropRecords drops a page. What it has sold stays in receipts, or else in totals.
func (s *State) dropRecords(slot uint32) {
	p, receipts := s.records.Page(slot), s.records.Receipts.Keep != 0
	for i := range p.Count {
		r := &p.Records[i]
		if !r.Sold() {
			continue
		}
		for j := range int(r.Lines) {
			l := p.Line(r, j)
			if !receipts {
				s.stock.forget(l.Bucket, allocator.Quantity(l.Units))
			}
			if l.Purchase != 0 {
				s.purchases.forget(l.Purchase, allocator.Quantity(l.Units))
			}
		}
	}
	s.records.Drop(slot, s.facts != 0, func(bucket uint32) allocator.Millis { return s.stock.at(bucket).shippedBefore })
}

// dropReceipts drops a page. What it has sold can't be returned any more.
func (s *State) dropReceipts(at int) {
	p := s.records.Receipts.Pages[at]
	for i := range p.Receipts {
		for j, l := range p.LinesOf(&p.Receipts[i]) {
			r := &p.Receipts[i]
			m := p.Moves.Of(r.Place, j)
			house := allocator.Quantity(l.Units) - s.stock.away(l.Bucket, l.Units, p.EndedAt(r), m)
			if s.stock.forget(l.Bucket, house); m.Waits() {
				s.stock.backlogs.Edit(s.stock.at(l.Bucket).backlog-1, s.stock.epoch).house -= house
			}
		}
	}
	s.records.DropReceipts(at)
}
