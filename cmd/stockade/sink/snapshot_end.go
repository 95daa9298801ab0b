package sink

import (
	"iter"

	"stockade/router/api"
)

// withSnapshotEndCursor gives the last event of a snapshot the cursor of the checkpoint that ends the snapshot. A file
// stores only the cursors of events. With the event's own cursor, a restart would get another snapshot in place of the
// changes since the first one.
func withSnapshotEndCursor(stream iter.Seq2[api.Event, error]) iter.Seq2[api.Event, error] {
	return func(yield func(api.Event, error) bool) {
		var held api.Event // The latest event, if it belongs to a snapshot and has not been yielded.
		for e, err := range stream {
			if held.Type != "" {
				if err == nil && e.Type == "" {
					held.Cursor = e.Cursor
					if e.BehindSince != 0 && !e.Stalled {
						continue // The snapshots of other shards follow, and may be empty.
					}
				}
				if !yield(held, nil) {
					return
				}
				held = api.Event{}
			}
			if e.Type == api.EventReservation || e.Type == api.EventSKU {
				held = e
			} else if !yield(e, err) {
				return
			}
		}
	}
}
