package history

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"strconv"
	"strings"
	"time"
)

// Bulk changes that were made in format 5 or older have stored their undo data as audit records (see bulk/legacy.go),
// in chunks that fit into one request. The audit log does not show these records.

// undoIDPrefix starts the ID of every undo chunk. No request ID contains a space, so the IDs cannot collide.
const undoIDPrefix = "undo "

func undoIDPrefixFor(change string) string { return undoIDPrefix + change + " " }

// matchesUndoOrAuditID reports whether a record ID is of the kind that the query selects: an undo chunk of the given
// change, or else an ordinary audit record.
func (q *AuditQuery) matchesUndoOrAuditID(id string) bool {
	if q.UndoChangeID != "" {
		return strings.HasPrefix(id, undoIDPrefixFor(q.UndoChangeID))
	}
	return !strings.HasPrefix(id, undoIDPrefix)
}

// SaveUndoChunk stores a chunk of the undo data of a bulk change, for as long as the audit log is retained. A chunk
// may have up to 32 KiB.
func (r *Recorder) SaveUndoChunk(changeID string, chunk json.RawMessage) {
	id := undoIDPrefixFor(changeID) + strconv.FormatInt(time.Now().UnixNano(), 36) + rand.Text()[:8]
	r.AddAuditRecord(AuditRecord{ID: id, At: time.Now().UnixMilli(), Op: "undo_piece", Detail: chunk})
}

// QueryUndoChunks returns all undo chunks of a bulk change, newest first.
func (r *Recorder) QueryUndoChunks(ctx context.Context, changeID string) (chunks []json.RawMessage) {
	if r == nil {
		return nil
	}
	r.audit.awaitEarlierRecords(ctx) // Some chunks may still be on their way.
	const page = 32                  // A page has at most 1 MiB.
	query := AuditQuery{Before: AuditCursorAt(time.Now().Add(time.Hour).UnixMilli()), UndoChangeID: changeID, Limit: page}
	for {
		records, _ := r.QueryAuditLog(ctx, query)
		for i := range records {
			chunks = append(chunks, records[i].Detail)
			query.Before = records[i].Cursor()
		}
		if len(records) < page {
			return chunks
		}
	}
}
