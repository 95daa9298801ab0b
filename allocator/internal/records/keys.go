package records

import (
	"encoding/binary"
	"iter"
	"slices"

	"stockade/allocator"
	"stockade/allocator/internal/container"
)

// FindByKey looks up an idempotency key. The handle refers to a record, or to a receipt if the record's page has
// been purged. If the key is unknown, the returned probe is the position to pass to Add.
func (t *Table) FindByKey(key *allocator.Key) (h Handle, insertAt container.Probe, ok bool) {
	p := t.byKey.Probe(container.HashKey(key))
	for ref, ok := p.Next(); ok; ref, ok = p.Next() {
		h := Handle{ref / RecordsPerPage, int(ref % RecordsPerPage)}
		if *t.keyAt(h) == *key {
			return h, p, true
		}
	}
	return Handle{}, p, false
}

// Keys iterates over all keys that FindByKey finds. Unlike FindByKey, it also works on a frozen table.
func (t *Table) Keys() iter.Seq[*allocator.Key] {
	return func(yield func(*allocator.Key) bool) {
		for _, p := range t.AllPages() {
			for i := range p.Count {
				if !yield(&p.Records[i].Key) {
					return
				}
			}
		}
		for _, p := range t.Receipts.Pages {
			for key := range p.keys() {
				if !yield(key) {
					return
				}
			}
		}
	}
}

// keyAt returns the key of the record or receipt that a handle from the key index refers to.
func (t *Table) keyAt(h Handle) *allocator.Key {
	if p := t.pages[h.Slot]; p != nil {
		return &p.Records[h.RecordIndex].Key
	}
	return t.Receipts.keyAt(t.purgedPageNumbersPlusOne[h.Slot], uint8(h.RecordIndex))
}

// rebuildKeyIndex indexes the keys of all records and receipts after a snapshot was read. Their number is known by
// then, so the index starts with its final size.
func (t *Table) rebuildKeyIndex() {
	t.byKey = container.NewIndexFor(t.count + t.Receipts.countKeys())
	var keys pageKeys
	for slot, p := range t.AllPages() {
		keys.collectRecords(slot, p)
		t.byKey.InsertAll(keys.hashes, keys.refs)
	}
	for _, p := range t.Receipts.Pages {
		if !p.hasKeys {
			continue
		}
		p.slot = t.addPage(nil)
		t.purgedPageNumbersPlusOne[p.slot] = p.Number + 1
		keys.collectReceipts(p)
		t.byKey.InsertAll(keys.hashes, keys.refs)
	}
}

// pageKeys is a reusable buffer for the entries that one page has in the key index.
type pageKeys struct {
	hashes []uint64
	refs   []uint32
}

func (k *pageKeys) collectRecords(slot uint32, p *Page) {
	k.hashes, k.refs = k.hashes[:0], k.refs[:0]
	for i := range p.Count {
		k.hashes = append(k.hashes, container.HashKey(&p.Records[i].Key))
		k.refs = append(k.refs, slot*RecordsPerPage+uint32(i))
	}
}

func (k *pageKeys) collectReceipts(p *ReceiptPage) {
	k.hashes, k.refs = k.hashes[:0], k.refs[:0]
	for key, recordIndex := range p.keys() {
		k.hashes = append(k.hashes, container.HashKey(key))
		k.refs = append(k.refs, p.slot*RecordsPerPage+uint32(recordIndex))
	}
}

// PurgeReceiptPage removes the receipt page at an index, together with its keys. The page must be an overdue page
// or the first page after the overdue ones. See ReceiptTable.OverduePages.
func (t *Table) PurgeReceiptPage(at int) {
	p := t.Receipts.Pages[at]
	t.Receipts.remove(at)
	for _, line := range p.lines {
		t.trimSalesIndex(line.Bucket)
	}
	if !p.hasKeys {
		return
	}
	for key, recordIndex := range p.keys() {
		t.byKey.Remove(container.HashKey(key), p.slot*RecordsPerPage+uint32(recordIndex))
	}
	t.purgedPageNumbersPlusOne[p.slot] = 0
	t.freeSlots = append(t.freeSlots, p.slot)
}

// PurgedRecordSeq returns the sequence number of the purged record that a handle from FindByKey refers to.
func (t *Table) PurgedRecordSeq(h Handle) uint64 {
	return (t.purgedPageNumbersPlusOne[h.Slot]-1)*RecordsPerPage + uint64(h.RecordIndex) + 1
}

// OperationReceiptAt returns the receipt of the purged operation that a handle refers to. It returns nil if the
// handle refers to a sale.
func (t *Table) OperationReceiptAt(h Handle) *OperationReceipt {
	page, _ := t.Receipts.Search(t.purgedPageNumbersPlusOne[h.Slot] - 1)
	if at, ok := t.Receipts.Pages[page].findOperation(uint8(h.RecordIndex)); ok {
		return &t.Receipts.Pages[page].operations[at]
	}
	return nil
}

// FreeKeyForReuse detaches the idempotency key from the record of an operation on a SKU that has since been deleted.
// The key can then be used again for a later SKU with the same name.
func (t *Table) FreeKeyForReuse(h Handle) {
	p := t.Edit(h.Slot)
	r := &p.Records[h.RecordIndex]
	ref := h.Slot*RecordsPerPage + uint32(h.RecordIndex)
	t.byKey.Remove(container.HashKey(&r.Key), ref)
	r.Key = allocator.Key{}
	binary.LittleEndian.PutUint64(r.Key[:], p.Seq(h.RecordIndex))
	binary.LittleEndian.PutUint64(r.Key[8:], ^uint64(0)) // No real key hash has this form.
	t.byKey.Insert(container.HashKey(&r.Key), ref)
}

// DeleteOperationReceipt works like FreeKeyForReuse for an operation whose record has been purged. It deletes the
// operation's receipt.
func (t *Table) DeleteOperationReceipt(h Handle) {
	page, _ := t.Receipts.Search(t.purgedPageNumbersPlusOne[h.Slot] - 1)
	p := t.Receipts.editReceipts(page)
	at, _ := p.findOperation(uint8(h.RecordIndex))
	t.byKey.Remove(container.HashKey(&p.operations[at].key), h.Slot*RecordsPerPage+uint32(h.RecordIndex))
	p.operations = slices.Delete(p.operations, at, at+1)
	t.Receipts.operationCount--
}
