package snapshots

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"hash/crc64"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hashicorp/raft"

	"stockade/internal/atomicfile"
)

// verify checks the metadata of all snapshots and the whole content of the newest one. It returns the metadata of
// the newest snapshot, and the paths of the incomplete snapshots that crashes have left.
func (s *Store) verify() (newest raft.SnapshotMeta, leftovers []string, err error) {
	entries, err := os.ReadDir(s.path())
	if err != nil {
		return newest, nil, fmt.Errorf("read snapshots: %w", err)
	}
	all, err := s.List() // newest first; omits snapshots with unreadable metadata
	if err != nil {
		return newest, nil, err
	}
	for _, e := range entries {
		snapshot := s.path(e.Name())
		switch {
		case !e.IsDir():
		case strings.HasSuffix(e.Name(), tmpSuffix), isPartlyRemoved(snapshot, all):
			leftovers = append(leftovers, snapshot)
		default:
			if err := checkMeta(snapshot); err != nil {
				return newest, nil, s.damageErrorAt(filepath.Join(snapshot, metaFile), err)
			}
		}
	}
	if len(all) == 0 {
		return newest, leftovers, nil
	}
	meta, content, err := s.FileSnapshotStore.Open(all[0].ID) // verifies the checksum
	if err != nil {
		return newest, nil, s.damageErrorAt(s.path(all[0].ID), err)
	}
	return *meta, leftovers, content.Close()
}

// isPartlyRemoved reports whether a crash interrupted the removal of a snapshot. That is the case if its metadata
// file is missing and enough newer snapshots exist. Snapshots are ordered by term, index and name, as Raft orders
// them. The name matters because a leader may send a snapshot of the same entry twice.
func isPartlyRemoved(snapshot string, all []*raft.SnapshotMeta) bool {
	if _, err := os.Stat(filepath.Join(snapshot, metaFile)); !errors.Is(err, fs.ErrNotExist) || len(all) < retainedSnapshots {
		return false
	}
	var last LastEntry
	name, kept := filepath.Base(snapshot), all[retainedSnapshots-1]
	if _, err := fmt.Sscanf(name, "%d-%d-", &last.Term, &last.Index); err != nil {
		return false
	}
	return cmp.Or(cmp.Compare(last.Term, kept.Term), cmp.Compare(last.Index, kept.Index), cmp.Compare(name, kept.ID)) < 0
}

// Info describes a snapshot in a replica's directory.
type Info struct {
	LastEntry
	StatePath string // path of the state file, which Find does not verify
	Err       error  // damage in the metadata, if any
}

// Verify returns an error if the metadata of a snapshot is damaged, or if the state file does not match its checksum. Unlike
// Err, the error has no advice on repairing the node.
func (f Info) Verify() error {
	snapshot := filepath.Dir(f.StatePath)
	if err := checkMeta(snapshot); err != nil {
		return fmt.Errorf("the metadata of the snapshot %s is damaged: %w", snapshot, err)
	}
	data, err := atomicfile.ReadFile(filepath.Join(snapshot, metaFile))
	if err != nil {
		return err
	}
	var meta struct{ CRC []byte } // Raft does not export the checksum.
	if err := json.Unmarshal(data, &meta); err != nil {
		return err
	}
	state, err := os.Open(f.StatePath)
	if err != nil {
		return err
	}
	checksum := crc64.New(crc64.MakeTable(crc64.ECMA))
	_, err = io.Copy(checksum, state)
	if err == nil && !bytes.Equal(checksum.Sum(nil), meta.CRC) {
		err = fmt.Errorf("%s is corrupt: checksum mismatch", f.StatePath)
	}
	return errors.Join(err, state.Close())
}

// Find lists the snapshots of a replica, newest first. It omits the incomplete snapshots that crashes have left,
// and does not modify any file.
func Find(replicaDir string) (all []Info, err error) {
	entries, err := os.ReadDir(filepath.Join(replicaDir, snapshotsDir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		f := Info{StatePath: filepath.Join(replicaDir, snapshotsDir, e.Name(), StateFile)}
		if _, err := fmt.Sscanf(e.Name(), "%d-%d-", &f.Term, &f.Index); err == nil && !strings.HasSuffix(e.Name(), tmpSuffix) {
			all = append(all, f)
		}
	}
	slices.SortFunc(all, func(a, b Info) int { return cmp.Compare(b.Index, a.Index) })
	for i := range all {
		snapshot := filepath.Dir(all[i].StatePath)
		err := checkMeta(snapshot)
		if errors.Is(err, fs.ErrNotExist) && i >= retainedSnapshots {
			return all[:i], nil // The removal of this snapshot was interrupted.
		}
		if err != nil {
			all[i].Err = NewDamageError(replicaDir, filepath.Join(snapshot, metaFile), err)
		}
	}
	return all, err
}

// metaChecksumFile holds the checksum of a snapshot's metadata, in hexadecimal. Raft writes no such checksum. The
// metadata lists the voters, and a replica with a corrupt list could count a quorum that does not exist.
const metaChecksumFile = "meta.crc32c"

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func metaChecksum(meta []byte) []byte {
	return fmt.Appendf(nil, "%08x\n", crc32.Checksum(meta, castagnoli))
}

func writeMetaChecksum(snapshot string) error {
	meta, err := atomicfile.ReadFile(filepath.Join(snapshot, metaFile))
	if err != nil {
		return err
	}
	return atomicfile.WriteFile(filepath.Join(snapshot, metaChecksumFile), metaChecksum(meta))
}

// checkMeta returns an error if a snapshot's metadata is damaged. It accepts a missing checksum, because old
// snapshots have none, and a crash can occur before the checksum is written.
func checkMeta(snapshot string) error {
	data, err := atomicfile.ReadFile(filepath.Join(snapshot, metaFile))
	if err != nil {
		return err
	}
	sum, err := atomicfile.ReadFile(filepath.Join(snapshot, metaChecksumFile))
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return err
	case !bytes.Equal(sum, metaChecksum(data)):
		return errors.New("metadata checksum mismatch")
	}
	var meta raft.SnapshotMeta
	if err := json.Unmarshal(data, &meta); err != nil {
		return err
	}
	if meta.Version != raft.SnapshotVersionMax { // Raft would skip this snapshot and load an older one.
		return fmt.Errorf("unsupported metadata version %d", meta.Version)
	}
	if name := filepath.Base(snapshot); meta.ID != name || !strings.HasPrefix(name, fmt.Sprintf("%d-%d-", meta.Term, meta.Index)) {
		return fmt.Errorf("unexpected metadata: snapshot %q, term %d, index %d", meta.ID, meta.Term, meta.Index)
	}
	return nil
}
