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

// The most that opening snapshots may take: their metadata are read three times; a server of
// nothing in a configuration is three bytes, and a struct in a list that grows. That took 155
// bytes for each.
const snapshotsPerByte, snapshotsAlways = 384, 256 << 10

// FuzzSnapshotFiles opens a directory with what claims to be a snapshot: the directory's name,
// the metadata, and their checksum, which with reseal is right all the same. What is opened is
// the snapshot that the name says, or a left-over.
func FuzzSnapshotFiles(f *testing.F) {
	const state = "state"
	dir := f.TempDir()
	name := write(f, open(f, dir), Last{17, 2})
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
	f.Fuzz(func(t *testing.T, name string, meta, sum []byte, reseal bool) {
		dir := t.TempDir()
		snapshot := filepath.Join(dir, snapshotsDir, name)
		if name != filepath.Base(name) || os.MkdirAll(snapshot, 0o700) != nil {
			return // no name of a directory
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
		fuzzing.InProportion(t, meta, snapshotsPerByte, snapshotsAlways, func() { s, err = Open(config(dir)) })
		var damage *wal.DamageError
		switch {
		case err != nil && !errors.As(err, &damage):
			t.Fatal(err)
		case err == nil:
			checkOpened(t, s, snapshot)
		}
	})
}

// checkOpened checks that the only snapshot there is was opened, or removed as a left-over.
func checkOpened(t *testing.T, s *Store, snapshot string) {
	t.Helper()
	list, err := s.List()
	check(t, err)
	if _, err := os.Stat(snapshot); err != nil {
		if len(list) > 0 {
			t.Errorf("%s was removed, and there is %+v", snapshot, list[0])
		}
		return
	}
	if len(list) == 0 {
		t.Fatalf("%s is passed over", snapshot)
	}
	if newest := list[0]; newest.ID != filepath.Base(snapshot) || s.Last() != (Last{newest.Index, newest.Term}) {
		t.Errorf("%s is opened as %+v, last %+v", snapshot, newest, s.Last())
	}
}
