package reentry

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
)

// OrderIDs is one line of the ID file. New equals Old if the order has kept its ID.
type OrderIDs struct {
	Old       string `json:"old_id"`
	New       string `json:"new_id"`
	Reference string `json:"reference,omitempty"`
	ClusterID string `json:"cluster_id"` // The restored cluster.
}

// ReadIDs returns the lines that earlier runs against a cluster have written to an ID file. The file need not exist.
//
// A run with other sources needs these lines. It must not drop them from the file. It also must not enter their orders
// again, which a key alone does not prevent if the sources disagree about the buyer.
func ReadIDs(path, clusterID string) (all []OrderIDs, err error) {
	content, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	number := 0
	for line := range bytes.Lines(content) {
		number++
		var ids OrderIDs
		if json.Unmarshal(line, &ids) != nil || ids.Old == "" || ids.New == "" {
			return nil, fmt.Errorf("%s:%d is not a line of an ID file", path, number)
		}
		if ids.ClusterID != clusterID {
			return nil, fmt.Errorf("%s has the IDs of a re-entry into cluster %s, not %s", path, ids.ClusterID, clusterID)
		}
		all = append(all, ids)
	}
	return all, nil
}

// EncodeIDs returns the content of an ID file.
func EncodeIDs(all []OrderIDs) *bytes.Buffer {
	content := new(bytes.Buffer)
	encoder := json.NewEncoder(content)
	encoder.SetEscapeHTML(false)
	for i := range all {
		_ = encoder.Encode(&all[i]) // Encoding strings into memory cannot fail.
	}
	return content
}

// mergeIDs returns the IDs of earlier runs, followed by those of the other orders that exist.
func (r *run) mergeIDs(earlier []OrderIDs) []OrderIDs {
	isListed := make(map[string]bool, len(earlier))
	for _, ids := range earlier {
		isListed[ids.Old] = true
	}
	all := slices.Clone(earlier)
	for _, o := range r.orders {
		if o.newID != "" && !isListed[o.ID] {
			all = append(all, OrderIDs{Old: o.ID, New: o.newID, Reference: o.Reference, ClusterID: r.ClusterID})
		}
	}
	return all
}
