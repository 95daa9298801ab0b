package snapshots

import (
	"bytes"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"stockade/internal/atomicfile"
	"stockade/internal/testutil/simtime"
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

// config is for a replica with an empty log.
func config(dir string) Config {
	return Config{
		Dir: dir, Log: raft.NewInmemStore(), Logger: slog.New(slog.DiscardHandler),
		Fatal: func(err error) { panic(err) }, Written: func(int64) {},
	}
}

func open(t testing.TB, dir string) *Store {
	t.Helper()
	s, err := Open(config(dir))
	check(t, err)
	return s
}

// write writes a snapshot of one voter, and returns its name.
func write(t testing.TB, s *Store, last Last) string {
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
	s := open(t, dir)
	if s.Last() != (Last{}) {
		t.Errorf("an empty directory has %+v", s.Last())
	}
	for _, last := range []Last{{5, 1}, {9, 2}, {7, 2}} { // the leader's was on its way while another one was written
		write(t, s, last)
	}
	if want := (Last{9, 2}); s.Last() != want || open(t, dir).Last() != want {
		t.Errorf("the newest is %+v, and %+v when it is opened again", s.Last(), open(t, dir).Last())
	}
}

// A leader may send the snapshot that the replica has just written itself, or one twice.
func TestSameSnapshotTwiceInAMillisecond(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		s := open(t, t.TempDir())
		if first, second := write(t, s, Last{5, 1}), write(t, s, Last{5, 1}); first == second {
			t.Errorf("both are called %s", first)
		}
	})
}

// Hazard: Raft falls back to an older snapshot, and with a log that was cut behind the newer
// one it loses what was between. A damaged newest one is refused, whatever part is damaged.
func TestDamagedSnapshotIsRefused(t *testing.T) {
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
			s := open(t, dir)
			for _, last := range []Last{{3, 1}, {5, 1}} {
				write(t, s, last)
			}
			newest := filepath.Join(dir, snapshotsDir, write(t, s, Last{9, 2}))
			damage(t, newest)
			_, err := Open(config(dir))
			var found *wal.DamageError
			if !errors.As(err, &found) || !strings.HasPrefix(found.Path, newest) {
				t.Errorf("%s: %v", newest, err)
			}
		})
	}
}

// TestMetadataAreSealed flips a bit of each byte: what Raft reads is what was written, or
// it is damaged. Without a checksum they are believed.
func TestMetadataAreSealed(t *testing.T) {
	dir := t.TempDir()
	snapshot := filepath.Join(dir, snapshotsDir, write(t, open(t, dir), Last{9, 2}))
	path := filepath.Join(snapshot, metaFile)
	whole := readFile(t, path)
	for at := range whole {
		content := bytes.Clone(whole)
		content[at] ^= 1 << (at % 8)
		check(t, os.WriteFile(path, content, atomicfile.FileMode))
		if _, err := Open(config(dir)); err == nil {
			t.Fatalf("%q instead of %q at %d is not noticed", content[at], whole[at], at)
		}
	}
	check(t, os.WriteFile(path, whole, atomicfile.FileMode))
	check(t, os.Remove(filepath.Join(snapshot, metaChecksumFile)))
	open(t, dir)
}

// A snapshot that was being written, or removed, when the process ended is cleared away.
func TestLeftOversAreRemoved(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir)
	write(t, s, Last{9, 2})
	write(t, s, Last{12, 2})
	// The last two were being removed; one has the same last entry as a newer one, which the leader sent again.
	for _, name := range []string{"9-999-999.tmp", "1-1-1", "2-9-1"} {
		left := filepath.Join(dir, snapshotsDir, name)
		check(t, os.MkdirAll(left, 0o700))
		check(t, os.WriteFile(filepath.Join(left, "state.bin"), []byte("some"), atomicfile.FileMode))
	}
	open(t, dir)
	if all, err := os.ReadDir(filepath.Join(dir, snapshotsDir)); err != nil || len(all) != 2 {
		t.Errorf("left are %v (%v)", all, err)
	}
}

// A snapshot that can't be written ends the node.
func TestUnwritableSnapshotEndsTheNode(t *testing.T) {
	var fatal error
	s := &Store{cfg: Config{Dir: "DIR", Fatal: func(err error) { fatal = err }}}
	if _, err := (&sink{SnapshotSink: brokenSink{}, store: s}).Write([]byte("x")); err == nil || fatal == nil {
		t.Fatal("no error")
	}
	for _, want := range []string{"cannot write a snapshot to DIR", "no space left", "The node is exiting"} {
		if !strings.Contains(fatal.Error(), want) {
			t.Errorf("%v does not say %q", fatal, want)
		}
	}
}

type brokenSink struct{ raft.SnapshotSink }

func (brokenSink) Write([]byte) (int, error) { return 0, errors.New("no space left on device") }
