package records

import "stockade/allocator"

// pageHeap is a min-heap of pages, ordered by the time at which each is due. Ties are broken by page number, which
// is the order of creation.
type pageHeap struct {
	entries []pageEvent
	// positions maps a page's slot to the index of its entry plus one. Zero means that the page is not in the heap.
	places []uint32
}

// pageDeadline is the time at which a page is next due for an expiry or a purge.
type pageEvent struct {
	at     allocator.Millis
	number uint64 // The page's number.
	slot   uint32 // The page's slot.
	record uint32 // The index of the record that expires.
}

func (e *pageEvent) before(o *pageEvent) bool {
	return e.at < o.at || e.at == o.at && e.number < o.number
}

func (h *pageHeap) top() *pageEvent {
	if len(h.entries) == 0 {
		return nil
	}
	return &h.entries[0]
}

// entryFor returns the entry of the page in a slot, or nil if the page is not in the heap.
func (h *pageHeap) of(slot uint32) *pageEvent {
	if int(slot) >= len(h.places) || h.places[slot] == 0 {
		return nil
	}
	return &h.entries[h.places[slot]-1]
}

// set adds or replaces the entry of a page.
func (h *pageHeap) set(e pageEvent) {
	for int(e.slot) >= len(h.places) {
		h.places = append(h.places, 0)
	}
	at := h.places[e.slot]
	if at == 0 {
		h.entries = append(h.entries, e)
		h.up(len(h.entries)-1, e)
		return
	}
	if old := h.entries[at-1]; e.before(&old) {
		h.up(int(at-1), e)
	} else {
		h.down(int(at-1), e)
	}
}

// remove removes the entry of the page in a slot, if there is one.
func (h *pageHeap) remove(slot uint32) {
	if int(slot) >= len(h.places) || h.places[slot] == 0 {
		return
	}
	at := int(h.places[slot] - 1)
	h.places[slot] = 0
	last := h.entries[len(h.entries)-1]
	h.entries = h.entries[:len(h.entries)-1]
	switch {
	case at == len(h.entries):
	case at > 0 && last.before(&h.entries[(at-1)/2]):
		h.up(at, last)
	default:
		h.down(at, last)
	}
}

// siftUp moves e from position i towards the root until the heap is in order.
func (h *pageHeap) up(i int, e pageEvent) {
	for i > 0 {
		parent := (i - 1) / 2
		if !e.before(&h.entries[parent]) {
			break
		}
		h.place(i, h.entries[parent])
		i = parent
	}
	h.place(i, e)
}

// siftDown moves e from position i towards the leaves until the heap is in order.
func (h *pageHeap) down(i int, e pageEvent) {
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
		h.place(i, h.entries[child])
		i = child
	}
	h.place(i, e)
}

func (h *pageHeap) place(i int, e pageEvent) {
	h.entries[i] = e
	h.places[e.slot] = uint32(i + 1)
}
