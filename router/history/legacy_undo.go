package history

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"strconv"
	"strings"
	"time"
)

// Only bulk changes of format 5 and older use this file (see httpapi/bulk/legacy.go).
//
// What an undo needs is kept as notes, in pieces that fit into a message. They are no lines of the diary: their ids begin with a word
// and a space, which that of no request has.
const undoIDPrefix = "undo "

func undoIDPrefixFor(change string) string { return undoIDPrefix + change + " " }

// matchesKind reports whether the note with an id is of the kind that is asked for.
func (q *Notes) matchesKind(id string) bool {
	if q.Undo != "" {
		return strings.HasPrefix(id, undoIDPrefixFor(q.Undo))
	}
	return !strings.HasPrefix(id, undoIDPrefix)
}

// KeepUndo keeps a piece of what takes a change back, for as long as the diary. It has 32 KiB at most.
func (r *Recorder) KeepUndo(change string, piece json.RawMessage) {
	r.Note(Note{ID: undoIDPrefixFor(change) + strconv.FormatInt(time.Now().UnixNano(), 36) + rand.Text()[:8], At: time.Now().UnixMilli(), Op: "undo_piece", Detail: piece})
}

// Undo gives all pieces of a change, the newest first. silent are the nodes that did not answer.
func (r *Recorder) Undo(ctx context.Context, change string) (pieces []json.RawMessage, unreachable []string) {
	if r == nil {
		return nil, nil
	}
	r.sendBatch(r.takeBatch()) // what was done just now
	const page = 32            // a megabyte
	for query := (Notes{Before: MarkAt(time.Now().Add(time.Hour).UnixMilli()), Undo: change, Most: page}); ; {
		var notes []Note
		notes, unreachable = r.Notes(ctx, query)
		for i := range notes {
			pieces, query.Before = append(pieces, notes[i].Detail), notes[i].Mark()
		}
		if len(notes) < page {
			return pieces, unreachable
		}
	}
}
