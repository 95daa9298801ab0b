package records

import (
	"encoding/binary"
	"slices"

	"stockade/allocator"
	"stockade/allocator/internal/container"
)

// Find finds what was done with a key: a record or, if its page was dropped, a receipt. If there is none, place is where to insert
// it.
func (t *Table) Find(key *allocator.Key) (h Handle, place container.Probe, ok bool) {
	p := t.byKey.Probe(container.HashKey(key))
	for ref, ok := p.Next(); ok; ref, ok = p.Next() {
		h := Handle{ref / PerPage, int(ref % PerPage)}
		if *t.keyAt(h) == *key {
			return h, p, true
		}
	}
	return Handle{}, p, false
}

// keyAt is the key that the index has for a place.
func (t *Table) keyAt(h Handle) *allocator.Key {
	if p := t.pages[h.Slot]; p != nil {
		return &p.Records[h.At].Key
	}
	return t.Receipts.keyAt(t.left[h.Slot], uint8(h.At))
}

// enterKeys adds the keys of receipts that were read.
func (t *Table) enterKeys(p *ReceiptPage) {
	if !p.keyed {
		return
	}
	p.slot = t.addPage(nil)
	t.left[p.slot] = p.Number + 1
	for key, place := range p.keys() {
		t.byKey.Insert(container.HashKey(key), p.slot*PerPage+uint32(place))
	}
}

// leads reports whether the index leads from a key to a place.
func (t *Table) leads(key *allocator.Key, to Handle) bool {
	p := t.byKey.Probe(container.HashKey(key))
	for ref, ok := p.Next(); ok; ref, ok = p.Next() {
		if ref == to.Slot*PerPage+uint32(to.At) {
			return true
		}
	}
	return false
}

// DropReceipts removes a page of receipts with its keys: one that was spared, or the first one behind these.
func (t *Table) DropReceipts(at int) {
	p := t.Receipts.Pages[at]
	t.Receipts.drop(at)
	for _, line := range p.lines {
		t.trimSales(line.Bucket)
	}
	if !p.keyed {
		return
	}
	for key, place := range p.keys() {
		t.byKey.Remove(container.HashKey(key), p.slot*PerPage+uint32(place))
	}
	t.left[p.slot] = 0
	t.free = append(t.free, p.slot)
}

// SeqLeft is the sequence number of a record that was dropped, and whose key was found.
func (t *Table) SeqLeft(h Handle) uint64 { return (t.left[h.Slot]-1)*PerPage + uint64(h.At) + 1 }

// DoneAt is what remains of such a record if it was a keyed operation; nil: it was a sale.
func (t *Table) DoneAt(h Handle) *Done {
	page, _ := t.Receipts.Search(t.left[h.Slot] - 1)
	if at, ok := t.Receipts.Pages[page].findDone(uint8(h.At)); ok {
		return &t.Receipts.Pages[page].done[at]
	}
	return nil
}

// Disown takes the key from the record of a change of a SKU that was deleted since, so that it can be used for
// the next one of that name.
func (t *Table) Disown(h Handle) {
	p := t.Edit(h.Slot)
	r := &p.Records[h.At]
	place := h.Slot*PerPage + uint32(h.At)
	t.byKey.Remove(container.HashKey(&r.Key), place)
	r.Key = allocator.Key{}
	binary.LittleEndian.PutUint64(r.Key[:], p.Seq(h.At))
	binary.LittleEndian.PutUint64(r.Key[8:], ^uint64(0)) // no hash of a key looks like this
	t.byKey.Insert(container.HashKey(&r.Key), place)
}

// DisownDone is Disown for what remains of a keyed operation.
func (t *Table) DisownDone(h Handle) {
	page, _ := t.Receipts.Search(t.left[h.Slot] - 1)
	p := t.Receipts.Edit(page)
	at, _ := p.findDone(uint8(h.At))
	t.byKey.Remove(container.HashKey(&p.done[at].key), h.Slot*PerPage+uint32(h.At))
	p.done = slices.Delete(p.done, at, at+1)
	t.Receipts.done--
}
