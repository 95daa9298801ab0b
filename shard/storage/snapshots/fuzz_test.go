package snapshots

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"stockade/internal/atomicfile"
	"stockade/internal/testutil/fuzzing"
	"stockade/shard/storage/wal"
)

// These are the allocation limits for opening snapshots. The metadata is read three times, and an empty server in a
// configuration takes three bytes but becomes a struct in a growing slice. The measured worst case is 155 bytes per
// input byte.
const snapshotsPerByte, snapshotsBaseBytes = 384, 256 << 10

// FuzzSnapshotFiles opens a snapshot with an arbitrary directory name, metadata and checksum. If reseal is true,
// the checksum is recomputed to match. Open must report damage, open the snapshot that the name describes, or
// remove it as incomplete.
func FuzzSnapshotFiles(f *testing.F) {
	const state = "state"
	dir := f.TempDir()
	name := writeSnapshot(f, openStore(f, dir), LastEntry{17, 2})
	written := filepath.Join(dir, snapshotsDir, name)
	meta, sum := readFile(f, filepath.Join(written, metaFile)), readFile(f, filepath.Join(written, metaChecksumFile))
	replaced := func(old, with string) []byte { return bytes.Replace(meta, []byte(old), []byte(with), 1) }
	f.Add(name, meta, sum, false)
	f.Add(name, meta, []byte{}, false)
	f.Add(name, meta, sum[:3], false)
	f.Add(name, replaced(`"Index":17`, `"Index":18`), sum, true)
	f.Add(name, replaced(`"Size":5`, `"Size":99999999999`), sum, true)
	f.Add(name, replaced(`"Servers":[`, `"Servers":[`+strings.Repeat("{},", 5000)), sum, true)
	f.Add("17-2-5", meta, sum, false)
	f.Add("2-17-1.tmp", []byte("{"), []byte{}, false)
	f.Add(".", meta, sum, false)
	f.Add("..", meta, sum, false)
	f.Add("/", meta, sum, false)
	f.Fuzz(func(t *testing.T, name string, meta, sum []byte, reseal bool) {
		dir := t.TempDir()
		snapshot := filepath.Join(dir, snapshotsDir, name)
		if name != filepath.Base(snapshot) || os.MkdirAll(snapshot, 0o700) != nil {
			return // not a valid directory name
		}
		if reseal {
			sum = metaChecksum(meta)
		}
		check(t, os.WriteFile(filepath.Join(snapshot, metaFile), meta, atomicfile.FileMode))
		check(t, os.WriteFile(filepath.Join(snapshot, "state.bin"), []byte(state), atomicfile.FileMode))
		if len(sum) > 0 {
			check(t, os.WriteFile(filepath.Join(snapshot, metaChecksumFile), sum, atomicfile.FileMode))
		}
		var s *Store
		var err error
		fuzzing.CheckAllocationBound(t, meta, snapshotsPerByte, snapshotsBaseBytes, func() { s, err = Open(testConfig(dir)) })
		_, isDamage := errors.AsType[*wal.DamageError](err)
		switch {
		case err != nil && !isDamage:
			t.Fatal(err)
		case err == nil:
			checkOpened(t, s, snapshot)
		}
	})
}

// checkOpened checks that the only snapshot was either opened or removed as incomplete.
func checkOpened(t *testing.T, s *Store, snapshot string) {
	t.Helper()
	list, err := s.List()
	check(t, err)
	if _, err := os.Stat(snapshot); err != nil {
		if len(list) > 0 {
			t.Errorf("%s was removed, but List returned %+v, want no snapshot", snapshot, list[0])
		}
		return
	}
	if len(list) == 0 {
		t.Fatalf("List skipped %s, want it listed or reported as damaged", snapshot)
	}
	if newest := list[0]; newest.ID != filepath.Base(snapshot) || s.LastEntry() != (LastEntry{newest.Index, newest.Term}) {
		t.Errorf("%s was opened as %+v with last entry %+v, want them to match", snapshot, newest, s.LastEntry())
	}
}
