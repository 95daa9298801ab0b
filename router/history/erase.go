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
				if err == nil && n.eraseBuyer(buyer, quoted) {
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

// eraseBuyer removes a buyer ID from the record, and reports whether the record changed. quoted is the ID as JSON.
func (a *AuditRecord) eraseBuyer(buyer string, quoted []byte) (changed bool) {
	if a.Target["buyer"] == buyer {
		delete(a.Target, "buyer")
		changed = true
	}
	for _, document := range []*json.RawMessage{&a.Before, &a.After, &a.Detail} {
		var fields map[string]json.RawMessage
		if json.Unmarshal(*document, &fields) == nil && bytes.Equal(fields["buyer_id"], quoted) {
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

// erasureMemory exceeds the time for which a page of a handover can have a buyer that this node has erased.
const erasureMemory = 2 * handoverPageTimeout

// recentErasures keeps erased buyer IDs in memory for a moment, because an erasure can overtake a page of a handover.
type recentErasures struct {
	mu     sync.Mutex
	buyers []string // The oldest is first.
}

func (e *recentErasures) add(buyer string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.buyers = append(e.buyers, buyer)
	time.AfterFunc(erasureMemory, e.dropOldest)
}

func (e *recentErasures) dropOldest() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.buyers[0] = ""
	e.buyers = e.buyers[1:]
}

// applyTo erases the buyers from records.
func (e *recentErasures) applyTo(records []AuditRecord) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, buyer := range e.buyers {
		quoted, _ := json.Marshal(buyer) // Encoding a string cannot fail.
		for i := range records {
			records[i].eraseBuyer(buyer, quoted)
		}
	}
}
