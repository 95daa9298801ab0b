package history

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/klauspost/compress/s2"
	"go.etcd.io/bbolt"
	bbolterrors "go.etcd.io/bbolt/errors"
)

// An audit record names only the first SKUs of a request that changes many. The complete list is stored separately, in
// parts that each cover a range of SKU names. One part therefore shows whether the request has changed a given SKU.

const (
	// maxSKUListPartBytes is the uncompressed size at which a part ends. A query decompresses one part for each record.
	maxSKUListPartBytes = 16 << 10
	// maxSKUValuesBytes limits the values that are stored for one SKU. Larger values, such as metadata, are omitted.
	maxSKUValuesBytes = 1 << 10
	// minAuditPageForSKU is the fewest records that a query for a SKU requests at a time. Any of them may turn out not
	// to concern the SKU.
	minAuditPageForSKU = 100
)

// SKUChange contains the fields of one SKU that a request has changed. Before and After are JSON objects, or nil if
// they are unknown.
type SKUChange struct {
	SKU            string          `json:"-"`
	Before         json.RawMessage `json:"b,omitempty"`
	After          json.RawMessage `json:"a,omitempty"`
	OutcomeUnknown bool            `json:"u,omitzero"` // The command for the SKU timed out, and may not have been applied.
	IsReplay       bool            `json:"r,omitzero"` // An earlier request had already made the change.
}

// SKULookup is what the SKU list of a record says about the SKU of a query.
type SKULookup struct {
	Changed bool `json:"changed"`
	SKUChange
}

// SKUListPart is the part of a record's SKU list that covers the names from From up to the next part.
type SKUListPart struct {
	At       int64  `json:"at"` // At and RecordID identify the audit record.
	RecordID string `json:"id"`
	From     string `json:"from"` // It is empty for the first part.
	// Data is a compressed sequence of fields that each end with a zero byte. The first field is the From of the next
	// part, and is empty in the last part. Each changed SKU then has two fields: its name and its SKUChange as JSON.
	Data []byte `json:"data"`
}

// splitSKUList encodes the SKU list of a record. It sorts changes in place. If a SKU occurs several times, the last
// change applies.
func splitSKUList(record *AuditRecord, changes []SKUChange) (parts []SKUListPart) {
	slices.SortStableFunc(changes, func(a, b SKUChange) int { return strings.Compare(a.SKU, b.SKU) })
	var from string
	var fields []byte
	for i := range changes {
		next := ""
		if i+1 < len(changes) {
			next = changes[i+1].SKU
		}
		if next == changes[i].SKU {
			continue
		}
		fields = appendTerminated(fields, changes[i].SKU)
		fields = appendTerminated(fields, encodeSKUValues(&changes[i]))
		if next == "" || len(fields) >= maxSKUListPartBytes {
			data := s2.EncodeBetter(nil, append(appendTerminated(nil, next), fields...))
			parts = append(parts, SKUListPart{At: record.At, RecordID: record.ID, From: from, Data: data})
			from = next
			fields = fields[:0]
		}
	}
	return parts
}

func appendTerminated(b []byte, field string) []byte { return append(append(b, field...), 0) }

func cutTerminated(b []byte) (field, rest []byte) {
	field, rest, _ = bytes.Cut(b, []byte{0})
	return field, rest
}

func encodeSKUValues(change *SKUChange) string {
	text, err := json.Marshal(change)
	if err != nil || len(text) > maxSKUValuesBytes {
		return "{}"
	}
	return string(text)
}

// skuListKey returns the key of a record's part that starts at a SKU name.
func skuListKey(at int64, recordID, from string) []byte {
	return append(appendTerminated(AuditCursorAt(at), recordID), from...)
}

func putSKUListParts(tx *bbolt.Tx, parts []SKUListPart) error {
	for _, part := range parts {
		b, err := tx.CreateBucketIfNotExists(hourBucketName(kindSKULists, part.At/1000))
		if err != nil {
			return err
		}
		b.FillPercent = 1 // The keys arrive in ascending order.
		if err := b.Put(skuListKey(part.At, part.RecordID, part.From), part.Data); err != nil {
			return err
		}
	}
	return nil
}

// lookUpSKU searches the SKU list of a record. It returns nil if this node does not have the part for the SKU.
func lookUpSKU(tx *bbolt.Tx, record *AuditRecord, sku string) (*SKULookup, error) {
	b := tx.Bucket(hourBucketName(kindSKULists, record.At/1000))
	if b == nil {
		return nil, nil
	}
	key, data := seekBefore(b.Cursor(), skuListKey(record.At, record.ID, sku+"\x00"))
	if !bytes.HasPrefix(key, skuListKey(record.At, record.ID, "")) {
		return nil, nil
	}
	fields, err := s2.Decode(nil, data)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", bbolterrors.ErrInvalid, err)
	}
	nextPart, fields := cutTerminated(fields)
	if len(nextPart) > 0 && sku >= string(nextPart) {
		return nil, nil
	}
	for len(fields) > 0 {
		var name, values []byte
		name, fields = cutTerminated(fields)
		values, fields = cutTerminated(fields)
		if string(name) == sku {
			lookup := &SKULookup{Changed: true}
			return lookup, json.Unmarshal(values, &lookup.SKUChange)
		}
	}
	return &SKULookup{}, nil
}

// queryAuditLogOfSKU implements QueryAuditLog for a query with a SKU.
//
// A node also returns the records whose list shows that they did not change the SKU. This overrules a node that lacks
// the list, and would report the record as a possible match.
func (r *Recorder) queryAuditLogOfSKU(ctx context.Context, query AuditQuery) (records []AuditRecord, unreachable []string) {
	limit := query.Limit
	query.Limit = max(limit, minAuditPageForSKU)
	for {
		page, silent := r.queryAuditPage(ctx, query)
		unreachable = slices.Compact(slices.Sorted(slices.Values(append(unreachable, silent...))))
		for i := range page {
			if lookup := page[i].SKULookup; lookup == nil || lookup.Changed {
				records = append(records, page[i])
			}
		}
		if len(page) < query.Limit || len(records) >= limit {
			return records[:min(len(records), limit)], unreachable
		}
		query.Before = page[len(page)-1].Cursor()
	}
}
