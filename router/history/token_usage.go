package history

import (
	"context"
	"encoding/json"

	"go.etcd.io/bbolt"
)

// TokenUse describes the most recent request that used an API token.
type TokenUse struct {
	At            int64  `json:"at"`   // In Unix seconds.
	ClientAddress string `json:"from"` // The client's address.
}

var tokenUsesBucket = []byte("uses")

// RecordTokenUse records a request with an API token. The next flush sends it to all nodes.
func (r *Recorder) RecordTokenUse(token string, u TokenUse) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.tokenUses == nil {
		r.tokenUses = make(map[string]TokenUse)
	}
	r.tokenUses[token] = u
}

// QueryTokenUses returns the most recent use of each token that any reachable node has stored.
func (r *Recorder) QueryTokenUses(ctx context.Context) map[string]TokenUse {
	if r == nil {
		return nil
	}
	r.sendBatch(r.takeBatch())
	all, _ := r.queryAllNodes(ctx, request{TokenUses: true})
	last := make(map[string]TokenUse)
	for i := range all {
		for token, u := range all[i].TokenUses {
			if u.At > last[token].At {
				last[token] = u
			}
		}
	}
	return last
}

// putTokenUses stores each use, unless the token already has a later one.
func putTokenUses(tx *bbolt.Tx, uses map[string]TokenUse) error {
	b, err := tx.CreateBucketIfNotExists(tokenUsesBucket)
	for token, u := range uses {
		var stored TokenUse
		if err == nil && (json.Unmarshal(b.Get([]byte(token)), &stored) != nil || stored.At < u.At) {
			text, _ := json.Marshal(u) // Encoding a number and a string cannot fail.
			err = b.Put([]byte(token), text)
		}
	}
	return err
}

func (s *Store) readTokenUses() (all map[string]TokenUse, err error) {
	all = make(map[string]TokenUse)
	return all, s.view(func(tx *bbolt.Tx) error {
		b := tx.Bucket(tokenUsesBucket)
		if b == nil {
			return nil
		}
		return b.ForEach(func(token, text []byte) error {
			var u TokenUse
			err := json.Unmarshal(text, &u)
			all[string(token)] = u
			return err
		})
	})
}
