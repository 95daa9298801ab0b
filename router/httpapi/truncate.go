package httpapi

import (
	"slices"

	"stockade/allocator"
	"stockade/router/api"
)

// This file shortens large reservations in events and in the responses to batches.

const (
	// maxTruncatedLines is the number of lines that a truncated reservation keeps. A reservation of that size fits into
	// maxUntruncatedEventBytes, even with the longest SKU names.
	maxTruncatedLines = allocator.MaxLinesFormat5

	// maxUntruncatedEventBytes is the size above which an event is truncated, unless the client has asked for full
	// events. With the longest cursor, the event then stays within 60 KiB. Many line readers stop at 64 KiB.
	maxUntruncatedEventBytes = 50 << 10

	// maxUntruncatedBatchBytes is the total size of a batch's large results after which further ones are truncated. A
	// small request can confirm 1,000 carts of 2,000 lines, so the size of the request does not limit the response.
	maxUntruncatedBatchBytes = 4 << 20
)

// truncateReservation returns a copy of a reservation that has only its first maxTruncatedLines lines. The lists of
// shipped, returned, unshipped and backordered units remain complete for the SKUs of those lines.
func truncateReservation(r allocator.Reservation) allocator.Reservation {
	r.Lines = r.Lines[:min(len(r.Lines), maxTruncatedLines)]
	r.Shipped = entriesForLines(r.Shipped, r.Lines)
	r.Returned = entriesForLines(r.Returned, r.Lines)
	r.Unshipped = entriesForLines(r.Unshipped, r.Lines)
	r.Backordered = entriesForLines(r.Backordered, r.Lines)
	return r
}

// entriesForLines returns the entries of a list whose SKUs are in lines. If there are none, it returns the first
// entry, because an empty list would state that nothing has shipped, that nothing is left to ship, or that a
// pre-order is ready.
func entriesForLines(list, lines []allocator.Line) []allocator.Line {
	var kept []allocator.Line
	for _, entry := range list {
		if slices.ContainsFunc(lines, func(l allocator.Line) bool { return l.SKU == entry.SKU }) {
			kept = append(kept, entry)
		}
	}
	if len(kept) == 0 {
		return list[:min(len(list), 1)]
	}
	return kept
}

// truncateProblem cuts a problem's shortages to maxTruncatedLines, and removes its reservation if that has more lines.
func truncateProblem(p *api.Problem) {
	p.Shortages = p.Shortages[:min(len(p.Shortages), maxTruncatedLines)]
	if p.Reservation != nil && len(p.Reservation.Lines) > maxTruncatedLines {
		p.Reservation = nil
	}
}

// appendTruncatedMarker adds the field "truncated" to the JSON object with which b ends.
func appendTruncatedMarker(b []byte) []byte {
	return append(b[:len(b)-len("}")], `,"truncated":true}`...)
}
