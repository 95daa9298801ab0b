package records

import "stockade/allocator"

// pageHeap is a min-heap of pages, ordered by the time at which each is due. Ties are broken by page number, which
// is the order of creation.
type pageHeap struct {
	entries []pageDeadline
	// positions maps a page's slot to the index of its entry plus one. Zero means that the page is not in the heap.
	positions []uint32
}

// pageDeadline is the time at which a page is next due for an expiry or a purge.
type pageDeadline struct {
	at          allocator.Millis
	pageNumber  uint64 // The page's number.
	slot        uint32 // The page's slot.
	recordIndex uint32 // The index of the record that expires.
}

func (e *pageDeadline) before(o *pageDeadline) bool {
	return e.at < o.at || e.at == o.at && e.pageNumber < o.pageNumber
}

func (h *pageHeap) top() *pageDeadline {
	if len(h.entries) == 0 {
		return nil
	}
	return &h.entries[0]
}

// entryFor returns the entry of the page in a slot, or nil if the page is not in the heap.
func (h *pageHeap) entryFor(slot uint32) *pageDeadline {
	if int(slot) >= len(h.positions) || h.positions[slot] == 0 {
		return nil
	}
	return &h.entries[h.positions[slot]-1]
}

// set adds or replaces the entry of a page.
func (h *pageHeap) set(e pageDeadline) {
	for int(e.slot) >= len(h.positions) {
		h.positions = append(h.positions, 0)
	}
	at := h.positions[e.slot]
	if at == 0 {
		h.entries = append(h.entries, e)
		h.siftUp(len(h.entries)-1, e)
		return
	}
	if old := h.entries[at-1]; e.before(&old) {
		h.siftUp(int(at-1), e)
	} else {
		h.siftDown(int(at-1), e)
	}
}

// remove removes the entry of the page in a slot, if there is one.
func (h *pageHeap) remove(slot uint32) {
	if int(slot) >= len(h.positions) || h.positions[slot] == 0 {
		return
	}
	at := int(h.positions[slot] - 1)
	h.positions[slot] = 0
	last := h.entries[len(h.entries)-1]
	h.entries = h.entries[:len(h.entries)-1]
	switch {
	case at == len(h.entries):
	case at > 0 && last.before(&h.entries[(at-1)/2]):
		h.siftUp(at, last)
	default:
		h.siftDown(at, last)
	}
}

// siftUp moves e from position i towards the root until the heap is in order.
func (h *pageHeap) siftUp(i int, e pageDeadline) {
	for i > 0 {
		parent := (i - 1) / 2
		if !e.before(&h.entries[parent]) {
			break
		}
		h.setAt(i, h.entries[parent])
		i = parent
	}
	h.setAt(i, e)
}

// siftDown moves e from position i towards the leaves until the heap is in order.
func (h *pageHeap) siftDown(i int, e pageDeadline) {
	for {
		child := 2*i + 1
		if child >= len(h.entries) {
			break
		}
		if child+1 < len(h.entries) && h.entries[child+1].before(&h.entries[child]) {
			child++
		}
		if !h.entries[child].before(&e) {
			break
		}
		h.setAt(i, h.entries[child])
		i = child
	}
	h.setAt(i, e)
}

func (h *pageHeap) setAt(i int, e pageDeadline) {
	h.entries[i] = e
	h.positions[e.slot] = uint32(i + 1)
}
