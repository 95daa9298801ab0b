package history

import (
	"bytes"
	"encoding/json"
	"math"
	"sync"
	"time"

	"go.etcd.io/bbolt"
)

// eraseBuyer removes a buyer ID from all stored audit records.
func (s *Store) eraseBuyer(buyer string) error {
	quoted, _ := json.Marshal(buyer) // Encoding a string cannot fail.
	s.recentErasures.add(buyer)
	return s.update(func(tx *bbolt.Tx) error {
		for _, hour := range listHourBuckets(tx, []byte{kindAuditRecords}, 0, math.MaxUint32) {
			b := tx.Bucket(hour)
			changed := make(map[string][]byte) // A bucket must not be modified during ForEach.
			err := b.ForEach(func(k, v []byte) error {
				if !bytes.Contains(v, quoted) { // This avoids decoding nearly all records.
					return nil
				}
				var n AuditRecord
				err := json.Unmarshal(v, &n)
				if err == nil && n.eraseBuyers(func(other string) bool { return other == buyer }) {
					changed[string(k)], err = json.Marshal(n)
				}
				return err
			})
			for k, v := range changed {
				if err == nil {
					err = b.Put([]byte(k), v)
				}
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// eraseBuyers removes the buyer IDs from the record for which isErased returns true. It reports whether the record changed.
func (a *AuditRecord) eraseBuyers(isErased func(buyer string) bool) (changed bool) {
	if buyer, ok := a.Target["buyer"]; ok && isErased(buyer) {
		delete(a.Target, "buyer")
		changed = true
	}
	for _, document := range []*json.RawMessage{&a.Before, &a.After, &a.Detail} {
		if !bytes.Contains(*document, []byte(`"buyer_id"`)) { // This avoids decoding nearly all documents.
			continue
		}
		var fields map[string]json.RawMessage
		var buyer string
		if json.Unmarshal(*document, &fields) == nil && json.Unmarshal(fields["buyer_id"], &buyer) == nil && isErased(buyer) {
			delete(fields, "buyer_id")
			*document, _ = json.Marshal(fields) // All fields are valid JSON.
			changed = true
		}
	}
	return changed
}

// isErasedCopyOf reports whether the record lacks a buyer ID that another copy of it still has. Only an erasure
// changes a stored record, and it removes fields.
func (a *AuditRecord) isErasedCopyOf(other *AuditRecord) bool {
	return a.countErasableFields() < other.countErasableFields()
}

func (a *AuditRecord) countErasableFields() int {
	count := len(a.Target)
	for _, document := range []json.RawMessage{a.Before, a.After, a.Detail} {
		count += bytes.Count(document, []byte(`"buyer_id"`))
	}
	return count
}

// erasureMemory exceeds the time for which a record with an erased buyer can be on its way to this node. A page of a
// handover takes at most handoverPageTimeout. A request takes at most 30 seconds, and its record twice auditBatchTimeout.
const erasureMemory = 2 * handoverPageTimeout

// recentErasures keeps erased buyer IDs in memory for a moment, because an erasure can overtake a record.
type recentErasures struct {
	mu     sync.Mutex
	buyers map[string]int // The number of recent erasures of each buyer.
}

func (e *recentErasures) add(buyer string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.buyers == nil {
		e.buyers = make(map[string]int)
	}
	e.buyers[buyer]++
	time.AfterFunc(erasureMemory, func() { e.drop(buyer) })
}

func (e *recentErasures) drop(buyer string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.buyers[buyer]--
	if e.buyers[buyer] == 0 {
		delete(e.buyers, buyer)
	}
}

// applyTo erases the buyers from records.
func (e *recentErasures) applyTo(records []AuditRecord) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for i := range records {
		records[i].eraseBuyers(func(buyer string) bool { return e.buyers[buyer] > 0 })
	}
}
