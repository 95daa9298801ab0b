package history

import (
	"bytes"
	"encoding/json"
	"math"

	"go.etcd.io/bbolt"
)

// eraseBuyer removes a buyer ID from all stored audit records.
func (s *Store) eraseBuyer(buyer string) error {
	quoted, _ := json.Marshal(buyer) // Encoding a string cannot fail.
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
