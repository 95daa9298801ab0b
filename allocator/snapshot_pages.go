package allocator

import "encoding/binary"

// The part of a snapshot that has the reservations: pages of records and of receipts.

func (r *snapshotReader) records(s *State) {
	t := &s.records
	t.next = r.upTo(MaxSeq, "sequence number")
	last := t.next / pageRecords
	for n := r.upTo(maxSlots, "pages"); n > 0 && r.err == nil; n-- {
		p := r.page(s)
		if r.err != nil {
			return
		}
		ascending := len(t.pages) == 0 || p.number > t.pages[len(t.pages)-1].number
		full := p.number == last && p.count == int(t.next%pageRecords) || p.number < last
		if r.check(ascending && full, "page in the wrong place"); r.err != nil {
			return
		}
		r.enter(t, p)
	}
	if _, ok := t.slotOf(last); !ok && t.next%pageRecords != 0 {
		r.fail("the last page is missing")
	}
	t.settleTop()
}

func (r *snapshotReader) receipts(s *State) {
	t := &s.receipts
	t.keep = Millis(r.upTo(uint64(MaxReturnsFor), "time for returns"))
	t.from, t.over = r.upTo(MaxSeq, "sequence number"), r.upTo(MaxSeq, "page number")
	t.settled = Millis(r.upTo(uint64(maxMoment), "time of a sale"))
	r.check(t.keep > 0, "receipts without a time for returns")
	for n := r.upTo(maxSlots, "pages of receipts"); n > 0 && r.err == nil; n-- {
		p := r.receiptPage(s)
		r.check(len(t.pages) == 0 || p.number > t.pages[len(t.pages)-1].number, "receipts in the wrong place")
		if r.err == nil {
			t.add(p)
			s.records.enterKeys(p)
		}
	}
}

// receiptPage reads the receipts of one page.
func (r *snapshotReader) receiptPage(s *State) *receiptPage {
	p := &receiptPage{epoch: s.receipts.epoch, number: r.upTo(MaxSeq/pageRecords, "page number")}
	p.base = Millis(r.upTo(uint64(maxMoment), "page base"))
	receipts, lines := int(r.upTo(pageRecords, "receipts of a page")), int(r.upTo(pageRecords*MaxLines, "lines of a page"))
	p.receipts, p.lines = make([]receipt, 0, receipts), make([]receiptLine, 0, lines)
	first := 0
	for i := 0; i < receipts && r.err == nil; i++ {
		c := cursor{b: r.take(receiptBytes)}
		e := receipt{buyer: c.bytes16(), ended: c.u32(), first: uint16(first), lines: c.u8(), place: c.u8()}
		r.check(e.lines > 0 && e.lines <= MaxLines && (i == 0 || e.place > p.receipts[i-1].place), "bad receipt")
		if r.version > 3 {
			c := cursor{b: r.take(keyedBytes)}
			e.key, e.body, e.created, e.revision = c.bytes16(), Fingerprint(c.u64()), c.u32(), binary.LittleEndian.Uint16(c.next(2))
			bits := c.bits(2)
			e.part, e.away = bits&1 != 0, bits&2 != 0
			r.check(c.done() == "", "bad receipt")
			p.keyed = p.keyed || e.key != (Key{})
		}
		first += int(e.lines)
		p.receipts = append(p.receipts, e)
	}
	for i := 0; i < lines && r.err == nil; i++ {
		l := r.u64()
		p.lines = append(p.lines, receiptLine{uint32(l >> 32), uint32(l)})
		r.check(int(l>>32) < s.stock.buckets.n, "bad line of a receipt")
	}
	r.check(first == lines, "lines without a receipt")
	p.moves = r.moves(func(place uint8) int {
		at, ok := p.search(place)
		if !ok {
			return 0
		}
		return int(p.receipts[at].lines)
	})
	for i := range p.receipts {
		p.lastEnded = max(p.lastEnded, p.moves.lastShipped(p.receipts[i].place, p.base, p.endedAt(&p.receipts[i])))
	}
	if r.version > 3 {
		r.done(s, p)
	}
	return p
}

// done reads what remains of the keyed operations of a page.
func (r *snapshotReader) done(s *State, p *receiptPage) {
	p.lastEnded = Millis(r.upTo(uint64(maxMoment), "end of a page"))
	for n := r.upTo(pageRecords, "keyed operations of a page"); n > 0 && r.err == nil; n-- {
		c := cursor{b: r.take(doneBytes)}
		d := done{key: c.bytes16(), body: Fingerprint(c.u64()), bucket: c.u32(), place: c.u8(), kind: Kind(c.u8())}
		_, sold := p.search(d.place)
		ascending := len(p.done) == 0 || p.done[len(p.done)-1].place < d.place
		r.check(!sold && ascending && d.key != (Key{}) && int(d.bucket) <= s.stock.buckets.n, "bad keyed operation")
		p.done, p.keyed = append(p.done, d), true
	}
}

// moves reads those of a page. lines tells how many lines the sale at a place has.
func (r *snapshotReader) moves(lines func(place uint8) int) (all moves) {
	for n := r.upTo(pageRecords*MaxLines, "moves of a page"); n > 0 && r.err == nil; n-- {
		c := cursor{b: r.take(moveBytes)}
		m, bits := move{place: c.u8(), line: c.u8()}, c.bits(3)
		m.all, m.order = bits&1 != 0, bits>>1
		m.at, m.shipped, m.returned, m.back, m.backordered = c.u32(), c.u32(), c.u32(), c.u32(), c.u32()
		if r.check(c.done() == "" && (r.version > 3 || m.order == 0), "bad move"); m.order != 0 {
			c = cursor{b: r.take(8)}
			m.ready = Millis(c.u64())
			r.check(m.ready >= 0 && m.ready <= notYet, "bad move")
		}
		at, twice := all.search(m.place, int(m.line))
		r.check(!twice && at == len(all) && int(m.line) < lines(m.place) && m.back <= m.returned, "bad move")
		all = append(all, m)
	}
	return all
}

// enter adds a page to the indexes and queues.
func (r *snapshotReader) enter(t *records, p *page) {
	slot := t.addPage(p)
	t.newest = slot
	t.count += p.count
	t.live += p.open
	t.text += int64(len(p.text))
	t.lines += int64(len(p.lines))
	for i := range p.count {
		t.byKey.insert(hashKey(&p.records[i].key), slot*pageRecords+uint32(i))
	}
	if p.open > 0 {
		moment, at := p.nextExpiry()
		t.expiry.set(pageEvent{Millis(moment), p.number, slot, uint32(at)})
	}
	t.settlePage(slot)
}

// page reads one page.
func (r *snapshotReader) page(s *State) *page {
	number := r.upTo(MaxSeq/pageRecords, "page number")
	base := Millis(r.upTo(uint64(maxMoment), "page base"))
	p := newPage(number, s.records.epoch, base)
	p.count = int(r.upTo(pageRecords, "records of a page"))
	lines := int(r.upTo(3*maxPageLines, "lines of a page"))
	text := int(r.upTo(1<<32-1, "text of a page"))
	r.check(p.count > 0, "empty page")
	for i := 0; i < p.count && r.err == nil; i++ {
		r.record(p, i)
	}
	for i := 0; i < lines && r.err == nil; i++ {
		c := cursor{b: r.take(heldBytes)}
		p.lines = append(p.lines, c.held())
	}
	p.text = r.bytes(text)
	for i := 0; i < p.count && r.err == nil; i++ {
		if r.check(s.soundRecord(p, &p.records[i]), "bad record"); r.err == nil && p.records[i].status == StatusWaiting {
			s.stock.buckets.edit(p.records[i].first.bucket, s.stock.epoch).waiting++
			s.stock.waiting++
		}
	}
	if r.version > 2 && r.err == nil {
		p.moves = r.moves(func(place uint8) int {
			if int(place) >= p.count || !p.records[place].sold() && p.records[place].status != StatusReserved {
				return 0
			}
			return int(p.records[place].lines)
		})
		s.receipts.moves += len(p.moves)
	}
	return p
}

// record reads one record and its expiry.
func (r *snapshotReader) record(p *page, i int) {
	rec := &p.records[i]
	c := cursor{b: r.take(recordBytes)}
	rec.key, rec.body, rec.ended = c.bytes16(), Fingerprint(c.u64()), Millis(c.u64())
	rec.created, rec.ttl, rec.text = c.u32(), c.u32(), c.u32()
	rec.first = c.held()
	rec.more = c.u16()
	rec.lines, rec.status, rec.buyer, rec.ref = c.u8(), Status(c.u8()), c.u8(), c.u8()
	rec.kind, rec.flags = Kind(c.u8()), c.u8()
	p.expires[i] = c.u64()
	ended := rec.ended >= 0 && rec.ended <= maxMoment && p.expires[i]&^endedBit <= uint64(maxMoment)
	r.check(c.done() == "" && ended, "bad record")
	p.lastEnded = max(p.lastEnded, rec.ended)
	if rec.status.open() {
		p.open++
	}
}

func (c *cursor) held() held { return held{bucket: c.u32(), units: c.u32(), purchase: c.u32()} }
