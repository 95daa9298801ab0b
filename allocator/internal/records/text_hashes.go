package records

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/dchest/siphash"

	"stockade/allocator"
	"stockade/allocator/internal/container"
)

// A receipt stores no texts. From format 6 on, it has hashes of its reference and of its normalized buyer ID, so that
// a search still finds it. Only searches read these hashes, so they affect neither results nor the state hash.

// textHashesVersion is the first snapshot version that stores the hashes.
const textHashesVersion = 5

// textHash is the keyed hash of a text. Its upper 56 bits are computed from the normalized text, and its lower 8 bits
// from the exact text. Zero stands for no text.
type textHash uint64

// exactTextBits selects the bits of a textHash that distinguish the spellings of one normalized text.
const exactTextBits textHash = 0xff

// textHashes has the hash of one text for each receipt of a page. It is nil if all hashes are zero. It is replaced
// instead of modified, so copies of the page can share it.
type textHashes []textHash

// hashKey returns the SipHash key of the page, which must have a receipt.
//
// The key is the hashed idempotency key of the page's original first receipt. That value is the same on all replicas,
// never changes, and is unknown to clients, because the router derived it from the cluster's secret.
func (p *ReceiptPage) hashKey() *allocator.Key {
	return cmp.Or(p.purgedHashKey, &p.Receipts[0].Key)
}

// hashText returns the hash of a text for this page. The page must have a receipt.
func (p *ReceiptPage) hashText(exact, normalized []byte) textHash {
	key := p.hashKey()
	k0 := binary.LittleEndian.Uint64(key[:8])
	k1 := binary.LittleEndian.Uint64(key[8:])
	return textHash(siphash.Hash(k0, k1, normalized))&^exactTextBits | textHash(siphash.Hash(k0, k1, exact))&exactTextBits
}

// addTextHashes computes the hashes for all receipts of the page, from the page of records that it replaces.
//
// A buyer ID that is already normalized needs no hash, because Receipt.Buyer finds it.
func (p *ReceiptPage) addTextHashes(from *Page) {
	p.HasTextHashes = true
	var exactBuffer, normalizedBuffer [allocator.MaxReferenceLen]byte
	for i := range p.Receipts {
		buyerID, reference := from.BuyerIDAndReference(&from.Records[p.Receipts[i].RecordIndex])
		if reference != "" {
			normalized := allocator.AppendNormalized(normalizedBuffer[:0], reference)
			p.referenceHashes.set(i, len(p.Receipts), p.hashText(append(exactBuffer[:0], reference...), normalized))
		}
		if normalized := allocator.AppendNormalized(normalizedBuffer[:0], buyerID); string(normalized) != buyerID {
			p.buyerIDHashes.set(i, len(p.Receipts), p.hashText(append(exactBuffer[:0], buyerID...), normalized))
		}
	}
}

// copyTextHashes gives a trimmed page the hashes of its receipts, from the page that it replaces.
func (p *ReceiptPage) copyTextHashes(from *ReceiptPage) {
	for i := range p.Receipts {
		at, _ := from.Search(p.Receipts[i].RecordIndex)
		if from.referenceHashes != nil && from.referenceHashes[at] != 0 {
			p.referenceHashes.set(i, len(p.Receipts), from.referenceHashes[at])
		}
		if from.buyerIDHashes != nil && p.Receipts[i].Buyer != (allocator.BuyerHash{}) {
			p.buyerIDHashes.set(i, len(p.Receipts), from.buyerIDHashes[at])
		}
	}
	if p.textHashCount() > 0 && *from.hashKey() != p.Receipts[0].Key {
		p.purgedHashKey = new(*from.hashKey())
	}
}

// set stores the hash at an index of a list that is still being built, and that has the given final length.
func (h *textHashes) set(at, length int, hash textHash) {
	if *h == nil {
		*h = make(textHashes, length)
	}
	(*h)[at] = hash
}

// without returns a list in which the hash at an index is zero. It does not modify h.
func (h textHashes) without(at int) textHashes {
	if h == nil || h[at] == 0 {
		return h
	}
	fresh := slices.Clone(h)
	fresh[at] = 0
	return fresh
}

// matches reports whether the hash at an index equals wanted, apart from the ignored bits.
func (h textHashes) matches(at int, wanted, ignored textHash) bool {
	return h != nil && (h[at]^wanted)&^ignored == 0 && h[at] != 0
}

// ReceiptMatcher finds the receipts that have the buyer and the reference of a filter.
type ReceiptMatcher struct {
	filter                         *allocator.ReservationFilter
	reference, normalizedReference []byte
	normalizedBuyerID              []byte
	ignoredBits                    textHash
}

// NewReceiptMatcher returns a matcher for a filter.
func NewReceiptMatcher(f *allocator.ReservationFilter) *ReceiptMatcher {
	m := &ReceiptMatcher{
		filter:              f,
		reference:           []byte(f.Reference),
		normalizedReference: allocator.AppendNormalized(nil, f.Reference),
		normalizedBuyerID:   allocator.AppendNormalized(nil, f.BuyerID),
	}
	if f.MatchMode != 0 {
		m.ignoredBits = exactTextBits
	}
	return m
}

// Next returns the index of the first matching receipt in a page, starting at the index from. It returns false if
// there is no such receipt.
func (m *ReceiptMatcher) Next(p *ReceiptPage, from int) (at int, ok bool) {
	byReference := len(m.reference) > 0
	if byReference && p.referenceHashes == nil {
		return 0, false
	}
	var referenceHash, buyerIDHash textHash
	if byReference {
		referenceHash = p.hashText(m.reference, m.normalizedReference)
	}
	if p.buyerIDHashes != nil {
		buyerIDHash = p.hashText(nil, m.normalizedBuyerID)
	}
	for at := from; at < len(p.Receipts); at++ {
		hasReference := !byReference || p.referenceHashes.matches(at, referenceHash, m.ignoredBits)
		if hasReference && m.hasBuyer(p, at, buyerIDHash) {
			return at, true
		}
	}
	return 0, false
}

// MatchesAll reports whether the filter has neither a buyer nor a reference.
func (m *ReceiptMatcher) MatchesAll() bool {
	return len(m.reference) == 0 && m.filter.Buyer == (allocator.BuyerHash{})
}

// hasBuyer reports whether the receipt at an index has the filter's buyer, or the filter has no buyer.
func (m *ReceiptMatcher) hasBuyer(p *ReceiptPage, at int, buyerIDHash textHash) bool {
	var none allocator.BuyerHash
	f := m.filter
	buyer := &p.Receipts[at].Buyer
	switch {
	case f.Buyer == none || *buyer == f.Buyer:
		return true
	case f.MatchMode == 0 || *buyer == none:
		return false
	}
	return *buyer == f.NormalizedBuyer || p.buyerIDHashes.matches(at, buyerIDHash, exactTextBits)
}

// textHashCount returns the number of hashes for which the page has allocated memory.
func (p *ReceiptPage) textHashCount() int { return len(p.referenceHashes) + len(p.buyerIDHashes) }

// writeOptionalParts writes the hashes of a page to a snapshot, and the fields that only a trimmed page has.
func (p *ReceiptPage) writeOptionalParts(w *container.SnapshotWriter) {
	w.EnsureRoom(1)
	w.Bits(p.HasTextHashes, p.referenceHashes != nil, p.buyerIDHashes != nil, p.purgedHashKey != nil, p.overdueWeight != 0)
	for _, hashes := range [...]textHashes{p.referenceHashes, p.buyerIDHashes} {
		for _, hash := range hashes {
			w.Uint64s(uint64(hash))
		}
	}
	if p.purgedHashKey != nil {
		w.Bytes(p.purgedHashKey[:])
	}
	if p.overdueWeight != 0 {
		w.Uint64s(uint64(p.overdueWeight))
	}
}

// readOptionalParts reads the output of writeOptionalParts.
func (r *tableReader) readOptionalParts(p *ReceiptPage) {
	const hasHashKey, hasOverdueWeight = 1 << 3, 1 << 4
	bits := r.Bits(5)
	p.HasTextHashes = bits&1 != 0
	r.Check(bits&^hasOverdueWeight <= 1 || p.HasTextHashes && len(p.Receipts) > 0, "bad text hashes")
	for i, hashes := range [...]*textHashes{&p.referenceHashes, &p.buyerIDHashes} {
		if bits&(2<<i) == 0 {
			continue
		}
		for at := range p.Receipts {
			hashes.set(at, len(p.Receipts), textHash(r.U64()))
		}
	}
	if bits&hasHashKey != 0 {
		p.purgedHashKey = new(allocator.Key(r.Take(len(allocator.Key{}))))
	}
	if bits&hasOverdueWeight != 0 {
		p.overdueWeight = uint32(r.U64AtMost(uint64(len(p.lines)), "overdue orders"))
		r.Check(p.overdueWeight != 0, "no overdue orders")
	}
}
