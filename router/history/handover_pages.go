package history

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"maps"
	"slices"
	"strconv"

	"go.etcd.io/bbolt"

	"stockade/raftfsm/events"
	"stockade/shard/shardrpc"
)

// These constants limit a page of a handover. Most pages then fit into one request.
const (
	rowsPerPage         = 2000
	auditRecordsPerPage = 200
	skuListPartsPerPage = 8
	// rowsPerPageSeries limits a series, because a request cannot split it. A series ends only after a whole minute.
	rowsPerPageSeries = 60
)

// pageKind says what a page contains. The pages of a share are sent in this order. Nodes send these numbers to each other.
type pageKind int

const (
	rowPages pageKind = iota
	coveragePage
	tokenUsePage
	skuListPages
	auditRecordPages
	noMorePages
)

// pageCursor is the position of a page in a share. The zero value is the first page. A cursor stays valid while the
// store compacts or deletes data.
type pageCursor struct {
	Kind  pageKind `json:"kind"`
	Hour  int64    `json:"hour,omitempty"`  // The start of the hour in which rows or SKU lists continue.
	After []byte   `json:"after,omitempty"` // The last SKU or key of the previous page.
}

var endOfPages = pageCursor{Kind: noMorePages}

func (c pageCursor) isAtEnd() bool { return c.Kind >= noMorePages }

func (c pageCursor) nextKind() pageCursor { return pageCursor{Kind: c.Kind + 1} }

func (c pageCursor) nextHour() pageCursor {
	return pageCursor{Kind: c.Kind, Hour: c.Hour + secondsPerHour}
}

// skipEmptyHours moves the cursor to the next hour that has a bucket of the given kinds. It returns false if there is none.
func (c *pageCursor) skipEmptyHours(tx *bbolt.Tx, kinds ...byte) bool {
	first := int64(endOfTime)
	for _, name := range listHourBuckets(tx, kinds, c.Hour, endOfTime) {
		first = min(first, hourStart(name).Unix())
	}
	if first != c.Hour {
		*c = pageCursor{Kind: c.Kind, Hour: first}
	}
	return first != endOfTime
}

// includesSource reports whether the rows of a source belong to the share.
func (s share) includesSource(source string, activeShards int) bool {
	if shard, err := strconv.Atoi(source); err == nil && shard < activeShards {
		return slices.Contains(s.Shards, source)
	}
	return s.HasRequests
}

// readPage returns a page of a share, which may be empty, and the position of the next page.
func (r *Recorder) readPage(ctx context.Context, s share, at pageCursor) (page handoverPage, next pageCursor, err error) {
	store := r.cfg.Store
	page = handoverPage{Batch: new(Batch)}
	next = at.nextKind()
	switch {
	case at.Kind == rowPages:
		activeShards := r.cfg.Cluster().ActiveShards
		isWanted := func(source string) bool { return s.includesSource(source, activeShards) }
		err = store.view(func(tx *bbolt.Tx) (err error) {
			page.Batch.Series, next, err = readRowPage(ctx, tx, at, isWanted)
			page.readCounted(tx, s.Shards)
			return err
		})
	case at.Kind == coveragePage:
		flush := r.lastFlush.Load()
		err = store.view(func(tx *bbolt.Tx) error {
			page.Covered = readCountedPeriods(tx, flush, s.Shards)
			page.readCounted(tx, s.Shards)
			return nil
		})
	case !s.HasRequests:
		next = endOfPages
	case at.Kind == tokenUsePage:
		page.Batch.TokenUses, err = store.readTokenUses()
	case at.Kind == skuListPages:
		err = store.view(func(tx *bbolt.Tx) error {
			page.Batch.SKUListParts, next = readSKUListPage(tx, at)
			return nil
		})
	case at.Kind == auditRecordPages:
		page.Batch.AuditRecords, next, err = r.readAuditRecordPage(ctx, at)
	}
	return page, next, err
}

// readCounted sets Counted. It must run in the transaction that has read the page. Otherwise, a flush could add rows
// beyond the position, and the receiver would count their events again.
func (p *handoverPage) readCounted(tx *bbolt.Tx, shards []string) {
	p.Counted = make(map[string]events.Position)
	for _, shard := range shards {
		hasRows := slices.ContainsFunc(p.Batch.Series, func(series Series) bool { return series.Source == shard })
		if hasRows || len(p.Covered[shard]) > 0 {
			p.Counted[shard] = readProgress(tx, shard).Next
		}
	}
}

// readCountedPeriods returns the periods that the node covers, by shard. They end with what the node has counted, because
// a page does not grow with the shard's events.
func readCountedPeriods(tx *bbolt.Tx, flush *flushState, shards []string) map[string][]Period {
	byShard := make(map[string][]Period)
	for _, shard := range shards {
		if progress := flush.progress[shard]; progress != nil {
			if covered := readCovered(tx, shard, progress, false); len(covered) > 0 {
				byShard[shard] = covered
			}
		}
	}
	return byShard
}

// readRowPage returns the rows of the next SKUs in one hour, from the wanted sources.
func readRowPage(ctx context.Context, tx *bbolt.Tx, at pageCursor, isWanted func(source string) bool) (all []Series, next pageCursor, err error) {
	if !at.skipEmptyHours(tx, kindMinuteRows, kindSecondRows) {
		return nil, at.nextKind(), nil
	}
	rows := newScanner(tx, &RowQuery{From: at.Hour, To: at.Hour + secondsPerHour})
	rows.isWanted = isWanted
	for rows.rowsRead < rowsPerPage {
		sku := rows.skuAfter(string(at.After))
		if sku == "" {
			return all, at.nextHour(), nil
		}
		bySource, err := rows.read(ctx, sku)
		if err != nil {
			return nil, at, err
		}
		for _, source := range slices.Sorted(maps.Keys(bySource)) {
			all = append(all, splitSeries(Key{sku, source}, bySource[source])...)
		}
		at.After = []byte(sku)
	}
	return all, at, nil
}

// splitSeries divides sorted rows into short series. It keeps each minute together, because copies are merged by minute.
func splitSeries(key Key, rows []Row) (parts []Series) {
	for _, minute := range byMinute(rows) {
		if len(parts) == 0 || len(parts[len(parts)-1].Rows) >= rowsPerPageSeries {
			parts = append(parts, Series{Key: key})
		}
		last := &parts[len(parts)-1]
		last.Rows = append(last.Rows, minute...)
	}
	return parts
}

// readSKUListPage returns the next parts of the SKU lists in one hour.
func readSKUListPage(tx *bbolt.Tx, at pageCursor) (parts []SKUListPart, next pageCursor) {
	if !at.skipEmptyHours(tx, kindSKULists) {
		return nil, at.nextKind()
	}
	c := tx.Bucket(hourBucketName(kindSKULists, at.Hour)).Cursor()
	for key, data := c.Seek(slices.Concat(at.After, []byte{0})); key != nil; key, data = c.Next() {
		if len(parts) == skuListPartsPerPage {
			return parts, at
		}
		recordID, from := cutTerminated(key[len(AuditCursorAt(0)):])
		parts = append(parts, SKUListPart{
			At: int64(binary.BigEndian.Uint64(key)), RecordID: string(recordID), From: string(from), Data: bytes.Clone(data),
		})
		at.After = bytes.Clone(key)
	}
	return parts, at.nextHour()
}

// readAuditRecordPage returns the next older audit records. It reads them from all connected nodes, because this node
// may have been down while a buyer was erased.
func (r *Recorder) readAuditRecordPage(ctx context.Context, at pageCursor) (records []AuditRecord, next pageCursor, err error) {
	query := AuditQuery{Before: at.After, Limit: auditRecordsPerPage}
	if len(at.After) == 0 {
		query.Before = AuditCursorAt(endOfTime * 1000)
	}
	connected := maps.Clone(r.cfg.Nodes())
	maps.DeleteFunc(connected, func(_ shardrpc.NodeID, node shardrpc.Node) bool { return !isConnected(node) })
	all, failed := decodeResponses(callNodes(ctx, connected, request{AuditLog: &query}))
	if slices.Contains(failed, r.cfg.ProcessName) {
		return nil, at, errors.New("the query for audit records failed")
	}
	records = mergeAuditRecords(all, &query)
	if len(records) < query.Limit {
		return records, at.nextKind(), nil
	}
	at.After = records[len(records)-1].Cursor()
	return records, at, nil
}
