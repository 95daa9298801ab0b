package history

import (
	"bytes"
	"encoding/json"
	"math"

	"go.etcd.io/bbolt"
)

// eraseBuyer takes a buyer out of all notes.
func (s *Store) eraseBuyer(buyer string) error {
	quoted, _ := json.Marshal(buyer) // a text can always be written
	return s.update(func(tx *bbolt.Tx) error {
		for _, hour := range listHourBuckets(tx, []byte{kindAuditRecords}, 0, math.MaxUint32) {
			b := tx.Bucket(hour)
			changed := make(map[string][]byte) // a bucket must not change while it is read
			err := b.ForEach(func(k, v []byte) error {
				if !bytes.Contains(v, quoted) { // nearly all
					return nil
				}
				var n Note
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

// eraseBuyer takes a buyer out of a note, and reports whether he was there.
func (n *Note) eraseBuyer(buyer string, quoted []byte) (changed bool) {
	if n.Target["buyer"] == buyer {
		delete(n.Target, "buyer")
		changed = true
	}
	for _, document := range []*json.RawMessage{&n.Before, &n.After, &n.Detail} {
		var fields map[string]json.RawMessage
		if json.Unmarshal(*document, &fields) == nil && bytes.Equal(fields["buyer_id"], quoted) {
			delete(fields, "buyer_id")
			*document, _ = json.Marshal(fields) // they were JSON before
			changed = true
		}
	}
	return changed
}
