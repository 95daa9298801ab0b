package clusterconfig

import (
	"fmt"
	"path/filepath"
)

// DamageError reports that node.json or cluster.json is corrupt or lost. The node cannot start until an operator repairs it.
type DamageError struct {
	Path    string
	Problem string // It follows the path in the message, for example "is missing".
}

// Error implements error. The log of the node is usually intact and may be the only copy, so no advice deletes it.
func (e *DamageError) Error() string {
	repair := "To repair the node, copy the file from another node of the cluster, and restart the node"
	if filepath.Base(e.Path) == nodeFile {
		repair = "Put the original file back, or run stockade health against another node to confirm that the cluster is healthy " +
			`without this node. Only if it is, move the data directory away, run "stockade cluster replace" for this node, ` +
			"and start it with an empty directory. Keep the moved directory until the rebuild is complete"
	}
	return fmt.Sprintf("%s %s. The data was not modified. Check the disk. %s. "+
		"If no healthy node has the data, as on a single node, move nothing: "+
		`create a backup from the data directory with "stockade cluster recover", and restore it `+
		"(docs/operations/recovery.md#repair-corrupt-data)", e.Path, e.Problem, repair)
}

// newCorruptionError returns a *DamageError for a file whose content is invalid.
func newCorruptionError(path string, cause error) error {
	return &DamageError{Path: path, Problem: fmt.Sprintf("is corrupt or was edited manually (%v)", cause)}
}
