package snapshots

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"stockade/internal/atomicfile"
	"stockade/internal/platform"
	"stockade/internal/testutil/simtime"
	"stockade/shard/storage/filewatch"
	"stockade/shard/storage/wal"
)

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func readFile(t testing.TB, path string) []byte {
	t.Helper()
	b, err := os.ReadFile(path)
	check(t, err)
	return b
}

// testConfig returns the configuration of a replica with an empty log.
func testConfig(dir string) Config {
	return Config{
		Dir: dir, Log: raft.NewInmemStore(), Logger: slog.New(slog.DiscardHandler),
		Fatal: func(err error) { panic(err) }, OnWritten: func(int64) {},
	}
}

func openStore(t testing.TB, dir string) *Store {
	t.Helper()
	s, err := Open(testConfig(dir))
	check(t, err)
	return s
}

// writeSnapshot writes a snapshot with one voter, and returns its name.
func writeSnapshot(t testing.TB, s *Store, last LastEntry) string {
	t.Helper()
	_, transport := raft.NewInmemTransport("")
	voters := raft.Configuration{Servers: []raft.Server{{Suffrage: raft.Voter, ID: "a.00000000", Address: "a.00000000"}}}
	k, err := s.Create(raft.SnapshotVersionMax, last.Index, last.Term, voters, 1, transport)
	check(t, err)
	_, err = k.Write([]byte("state"))
	check(t, err)
	check(t, k.Close())
	return k.ID()
}

func TestNewestSnapshotIsFound(t *testing.T) {
	dir := t.TempDir()
	s := openStore(t, dir)
	if s.LastEntry() != (LastEntry{}) {
		t.Errorf("an empty directory has last entry %+v, want zero", s.LastEntry())
	}
	for _, last := range []LastEntry{{5, 1}, {9, 2}, {7, 2}} { // The leader's snapshot can arrive after a newer local one.
		writeSnapshot(t, s, last)
	}
	if want := (LastEntry{9, 2}); s.LastEntry() != want || openStore(t, dir).LastEntry() != want {
		t.Errorf("the last entry is %+v, and %+v after reopening, want %+v", s.LastEntry(), openStore(t, dir).LastEntry(), want)
	}
}

// A leader may send a snapshot of the same entry that the replica has just snapshotted, or send one snapshot twice.
func TestSameSnapshotTwiceInAMillisecond(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		s := openStore(t, t.TempDir())
		if first, second := writeSnapshot(t, s, LastEntry{5, 1}), writeSnapshot(t, s, LastEntry{5, 1}); first == second {
			t.Errorf("both snapshots are named %s, want different names", first)
		}
	})
}

// Raft would fall back to an older snapshot, and lose the entries that were truncated after the newer one was
// taken. Open must therefore reject damage in any part of the newest snapshot.
func TestDamagedSnapshotIsRejected(t *testing.T) {
	replace := func(name, from, to string) func(t *testing.T, snapshot string) {
		return func(t *testing.T, snapshot string) {
			path := filepath.Join(snapshot, name)
			b := readFile(t, path)
			if !bytes.Contains(b, []byte(from)) {
				t.Fatalf("%s has no %s: %s", path, from, b)
			}
			check(t, os.WriteFile(path, bytes.Replace(b, []byte(from), []byte(to), 1), atomicfile.FileMode))
		}
	}
	damages := map[string]func(t *testing.T, snapshot string){
		"state":           replace("state.bin", "state", "stale"),
		"metadata":        replace(metaFile, "{", "["),
		"term":            replace(metaFile, `"Term":2`, `"Term":3`),
		"index":           replace(metaFile, `"Index":9`, `"Index":8`),
		"state missing":   func(t *testing.T, s string) { check(t, os.Remove(filepath.Join(s, "state.bin"))) },
		"meta missing":    func(t *testing.T, s string) { check(t, os.Remove(filepath.Join(s, metaFile))) },
		"state truncated": func(t *testing.T, s string) { check(t, os.Truncate(filepath.Join(s, "state.bin"), 2)) },
	}
	for name, damage := range damages {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			s := openStore(t, dir)
			for _, last := range []LastEntry{{3, 1}, {5, 1}} {
				writeSnapshot(t, s, last)
			}
			newest := filepath.Join(dir, snapshotsDir, writeSnapshot(t, s, LastEntry{9, 2}))
			damage(t, newest)
			_, err := Open(testConfig(dir))
			if found, ok := errors.AsType[*wal.DamageError](err); !ok || !strings.HasPrefix(found.Path, newest) {
				t.Errorf("Open returned %v, want a DamageError for %s", err, newest)
			}
		})
	}
}

// TestMetadataChecksum flips one bit in each byte of the metadata, and checks that Open detects it. Metadata
// without a checksum is accepted.
func TestMetadataChecksum(t *testing.T) {
	dir := t.TempDir()
	snapshot := filepath.Join(dir, snapshotsDir, writeSnapshot(t, openStore(t, dir), LastEntry{9, 2}))
	path := filepath.Join(snapshot, metaFile)
	whole := readFile(t, path)
	for at := range whole {
		content := bytes.Clone(whole)
		content[at] ^= 1 << (at % 8)
		check(t, os.WriteFile(path, content, atomicfile.FileMode))
		if _, err := Open(testConfig(dir)); err == nil {
			t.Fatalf("Open accepted %q instead of %q at offset %d, want an error", content[at], whole[at], at)
		}
	}
	check(t, os.WriteFile(path, whole, atomicfile.FileMode))
	check(t, os.Remove(filepath.Join(snapshot, metaChecksumFile)))
	openStore(t, dir)
}

// Open removes the snapshots that were being written or deleted when the process ended.
func TestIncompleteSnapshotsAreRemoved(t *testing.T) {
	dir := t.TempDir()
	s := openStore(t, dir)
	writeSnapshot(t, s, LastEntry{9, 2})
	writeSnapshot(t, s, LastEntry{12, 2})
	// The last two were being deleted. One of them has the same last entry as a newer snapshot that the leader
	// resent.
	for _, name := range []string{"9-999-999.tmp", "1-1-1", "2-9-1"} {
		left := filepath.Join(dir, snapshotsDir, name)
		check(t, os.MkdirAll(left, 0o700))
		check(t, os.WriteFile(filepath.Join(left, "state.bin"), []byte("some"), atomicfile.FileMode))
	}
	openStore(t, dir)
	if all, err := filepath.Glob(filepath.Join(dir, snapshotsDir, "*-*")); err != nil || len(all) != 2 {
		t.Errorf("the directory has %v (%v), want the 2 complete snapshots", all, err)
	}
}

func TestUnwritableSnapshotStopsTheNode(t *testing.T) {
	var fatal error
	s := &Store{cfg: Config{Dir: "DIR", Fatal: func(err error) { fatal = err }}}
	if _, err := s.newSink(brokenSink{}, LastEntry{}).Write([]byte("x")); err == nil || fatal == nil {
		t.Fatal("the write did not both fail and stop the node")
	}
	for _, want := range []string{"cannot write a snapshot to DIR", "no space left", "The node is exiting"} {
		if !strings.Contains(fatal.Error(), want) {
			t.Errorf("the error is %q, want it to contain %q", fatal, want)
		}
	}
}

type brokenSink struct{ raft.SnapshotSink }

func (brokenSink) Write([]byte) (int, error) { return 0, errors.New("no space left on device") }

// Both the state machine and Raft close a local snapshot.
func TestSnapshotIsCountedOnce(t *testing.T) {
	cfg := testConfig(t.TempDir())
	written := 0
	cfg.OnWritten = func(int64) { written++ }
	s, err := Open(cfg)
	check(t, err)
	k, err := s.Create(raft.SnapshotVersionMax, 5, 1, raft.Configuration{}, 1, nil)
	check(t, err)
	check(t, k.Close())
	check(t, k.Close())
	if written != 1 {
		t.Errorf("OnWritten was called %d times, want once", written)
	}
}

// TestLargeSnapshotIsWrittenInPieces hides the snapshot's file, so that the first wait for the disk fails.
func TestLargeSnapshotIsWrittenInPieces(t *testing.T) {
	s := openStore(t, t.TempDir())
	s.cfg.Fatal = func(error) {}
	k, err := s.Create(raft.SnapshotVersionMax, 5, 1, raft.Configuration{}, 1, nil)
	check(t, err)
	_, err = k.Write(make([]byte, 2*platform.PieceBytes))
	check(t, err)
	check(t, os.Remove(s.path(k.ID()+tmpSuffix, StateFile)))
	if n, err := k.Write(make([]byte, 8*platform.PieceBytes)); n != platform.PieceBytes || !errors.Is(err, os.ErrNotExist) {
		t.Errorf("Write returned %d and %v, want a wait for the disk after %d bytes", n, err, platform.PieceBytes)
	}
	check(t, k.Cancel())
}

// A leader opens its snapshot for every attempt to reach a follower, so Open must not read the content. A follower
// must still never receive all of a corrupt snapshot.
func TestContentIsVerifiedWhileItIsRead(t *testing.T) {
	for stored, wantComplete := range map[string]bool{"state": true, "stale": false, "sta": false} {
		s := openStore(t, t.TempDir())
		id := writeSnapshot(t, s, LastEntry{5, 1})
		check(t, os.WriteFile(s.path(id, StateFile), []byte(stored), atomicfile.FileMode))
		meta, content, err := s.Open(id)
		check(t, err)
		if _, err := io.CopyN(io.Discard, content, meta.Size); (err == nil) != wantComplete {
			t.Errorf("copying the content %q returned %v, want a complete copy: %v", stored, err, wantComplete)
		}
		check(t, content.Close())
	}
}

// unreadableSink is a snapshot whose metadata cannot be read directly after its completion.
type unreadableSink struct {
	raft.SnapshotSink
	metaPath string
}

func (s unreadableSink) Close() error {
	return errors.Join(s.SnapshotSink.Close(), os.WriteFile(s.metaPath, []byte("unreadable"), 0o600))
}

// TestOlderSnapshotIsNotWatched checks that Raft can delete an older snapshot without a false alarm, even if Raft's list
// of snapshots has once omitted the newer one.
func TestOlderSnapshotIsNotWatched(t *testing.T) {
	cfg := testConfig(t.TempDir())
	cfg.Watcher = filewatch.New()
	defer cfg.Watcher.Close()
	s, err := Open(cfg)
	check(t, err)
	older := writeSnapshot(t, s, LastEntry{Index: 1, Term: 1})
	_, transport := raft.NewInmemTransport("")
	created, err := s.Create(raft.SnapshotVersionMax, 2, 1, raft.Configuration{}, 1, transport)
	check(t, err)
	newer := created.(*Sink)
	newer.SnapshotSink = unreadableSink{newer.SnapshotSink, s.path(newer.ID(), metaFile)}
	check(t, newer.Close())

	check(t, os.RemoveAll(s.path(older)))
	if err := cfg.Watcher.Check(); err != nil {
		t.Errorf("after the removal of the older snapshot, Check returned %v, want nil", err)
	}
	check(t, os.RemoveAll(s.path(newer.ID())))
	if cfg.Watcher.Check() == nil {
		t.Error("after the removal of the newer snapshot, Check returned nil, want a loss")
	}
}

func TestSnapshotDoesNotRecreateARemovedDirectory(t *testing.T) {
	cfg := testConfig(filepath.Join(t.TempDir(), "replica"))
	var fatal error
	cfg.Fatal = func(err error) { fatal = err }
	s, err := Open(cfg)
	check(t, err)
	check(t, os.RemoveAll(cfg.Dir))
	_, transport := raft.NewInmemTransport("")
	if _, err := s.Create(raft.SnapshotVersionMax, 1, 1, raft.Configuration{}, 1, transport); err == nil || !errors.Is(fatal, os.ErrNotExist) {
		t.Errorf("Create returned %v and reported %v, want an error for the missing directory", err, fatal)
	}
	if _, err := os.Stat(cfg.Dir); err == nil {
		t.Error("the removed directory exists again")
	}
}
