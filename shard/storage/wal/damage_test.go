package wal_test

import (
	"bytes"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"stockade/internal/testutil/fuzzing"
	"stockade/internal/testutil/testseed"
	"stockade/shard/storage/wal"
)

// createTestWAL creates a WAL with three logs that span several segments, and returns its directory and the logs'
// contents.
func createTestWAL(t testing.TB) (dir string, logs [testShards]logState) {
	t.Helper()
	dir = t.TempDir()
	j, err := wal.Open(testConfig(dir, nil))
	check(t, err)
	for i := range uint64(60) {
		shard := i % testShards
		l := j.Log(int(shard))
		check(t, l.StoreLog(&raft.Log{Index: i/testShards + 1, Term: i + 1, Data: make([]byte, dataLen(i+1))}))
		logs[shard].first = 1
		logs[shard].terms = append(logs[shard].terms, i+1)
	}
	check(t, j.Close())
	return dir, logs
}

// Every flipped bit must be detected or have no effect. The exception is the last frame, where damage looks like a
// torn write.
func TestEveryDamageIsFound(t *testing.T) {
	dir, logs := createTestWAL(t)
	files, err := filepath.Glob(filepath.Join(dir, "journal", "*.log"))
	check(t, err)
	if len(files) < 4 {
		t.Fatalf("the WAL has %d segments, want at least 4", len(files))
	}
	random := testseed.Rand(t)
	found := 0
	for range 300 {
		path := files[random.IntN(len(files))]
		whole, err := os.ReadFile(path)
		check(t, err)
		damaged := bytes.Clone(whole)
		at := random.IntN(len(damaged))
		damaged[at] ^= 1 << random.IntN(8)
		check(t, os.WriteFile(path, damaged, 0o600))
		j, err := wal.Open(testConfig(dir, nil))
		_, isDamage := errors.AsType[*wal.DamageError](err)
		switch {
		case isDamage:
			found++
		case err != nil:
			t.Fatal(err)
		default:
			for shard, want := range logs {
				got := readLogState(t, j.Log(shard))
				lost := len(want.terms) - len(got.terms)
				if got.first != want.first || lost < 0 || lost > 1 || !slices.Equal(got.terms, want.terms[:len(got.terms)]) {
					t.Fatalf("after flipping a bit at %d of %s, shard %d has %v, want %v with at most the last entry lost", at, path, shard, got, want)
				}
			}
			check(t, j.Close())
		}
		check(t, os.WriteFile(path, whole, 0o600))
	}
	if found < 100 {
		t.Errorf("damage was found %d times, want at least 100", found)
	}
}

// A crash cannot shorten a preallocated file, so a cut frame is not a torn write, and later frames may be lost.
func TestTruncatedActiveSegmentIsFound(t *testing.T) {
	dir := t.TempDir()
	j, err := wal.Open(testConfig(dir, nil))
	check(t, err)
	for index := range uint64(3) {
		check(t, j.Log(0).StoreLog(&raft.Log{Index: index + 1, Term: 1, Data: bytes.Repeat([]byte("x"), 100)}))
	}
	check(t, j.Close())
	path := filepath.Join(dir, "journal", "000001.log")
	whole, err := os.ReadFile(path)
	check(t, err)
	used := len(bytes.TrimRight(whole, "\x00"))
	for size := range used {
		check(t, os.WriteFile(path, whole[:size], 0o600))
		_, openErr := wal.Open(testConfig(dir, nil))
		_, readErr := wal.OpenReader(filepath.Dir(path), testShards)
		for _, err := range []error{openErr, readErr} {
			if _, ok := errors.AsType[*wal.DamageError](err); !ok {
				t.Fatalf("opening a segment with %d of %d used bytes returned %v, want a DamageError", size, used, err)
			}
		}
	}
}

// TestShortLaterSegmentOpensWithAWarning uses a segment that ends with its last frame. Releases up to da2cdd2e left such a file
// if they had reused a segment whose creation was interrupted.
func TestShortLaterSegmentOpensWithAWarning(t *testing.T) {
	var output strings.Builder
	cfg := testConfig(t.TempDir(), nil)
	cfg.Logger = slog.New(slog.NewTextHandler(&output, nil))
	j, err := wal.Open(cfg)
	check(t, err)
	for index := range uint64(2) { // The second entry starts the second segment.
		check(t, j.Log(0).StoreLog(&raft.Log{Index: index + 1, Term: 1, Data: make([]byte, testSegment/2)}))
	}
	check(t, j.Close())
	path := filepath.Join(cfg.Dir, "000002.log")
	stats, err := wal.ReadSegment(path, func(int, *raft.Log) {})
	check(t, err)
	check(t, os.Truncate(path, stats.UsedBytes))

	j, err = wal.Open(cfg)
	check(t, err)
	last, err := j.Log(0).LastIndex()
	check(t, errors.Join(err, j.Close()))
	if last != 2 || !strings.Contains(output.String(), path) {
		t.Errorf("the log ends at entry %d, and Open logged %q, want entry 2 and a warning about %s", last, &output, path)
	}
}

// A vote is stored atomically, and the replicas of a re-created WAL withhold their votes.
func TestVotes(t *testing.T) {
	dir := t.TempDir()
	j, err := wal.Open(testConfig(dir, nil))
	check(t, err)
	votes := j.Log(1).Votes()
	if _, err := votes.GetUint64([]byte("CurrentTerm")); err == nil || err.Error() != "not found" {
		t.Errorf("reading a missing term returned %v, want %q", err, "not found") // Raft compares the text
	}
	check(t, votes.SetUint64([]byte("CurrentTerm"), 7))
	check(t, votes.SetUint64([]byte("LastVoteTerm"), 7))
	check(t, votes.Set([]byte("LastVoteCand"), []byte("a")))
	check(t, votes.SetUint64([]byte("LastVoteTerm"), 8)) // then the process is killed
	check(t, j.Close())

	j, err = wal.Open(testConfig(dir, nil))
	check(t, err)
	votes = j.Log(1).Votes()
	term, err := votes.GetUint64([]byte("LastVoteTerm"))
	check(t, err)
	candidate, err := votes.Get([]byte("LastVoteCand"))
	check(t, err)
	if term != 7 || string(candidate) != "a" || votes.Withheld() {
		t.Errorf("the vote is for %s in term %d, withheld %v, want a in term 7, not withheld", candidate, term, votes.Withheld())
	}
	check(t, j.Close())

	check(t, os.RemoveAll(filepath.Join(dir, "journal")))
	cfg := testConfig(dir, nil)
	cfg.WithholdVotesIfMissing = true
	j, err = wal.Open(cfg)
	check(t, err)
	if !j.Log(2).Votes().Withheld() {
		t.Error("a replica that lost its votes may vote, want its vote withheld")
	}
	check(t, j.Close())
}

// Damage in a page that holds no votes must be harmless, although bolt would crash if it opened the file for
// writing. The page belongs to the bucket that raft-boltdb creates for logs.
func TestDamagedPageWithoutVotes(t *testing.T) {
	dir, _ := createTestWAL(t)
	path := filepath.Join(dir, "journal", "votes.db")
	whole, err := os.ReadFile(path)
	check(t, err)
	root := bytes.Index(whole, []byte("logs")) + len("logs") // the number of the bucket's first page
	for at := root; at < root+8; at++ {
		damaged := bytes.Clone(whole)
		damaged[at] ^= 0x10
		check(t, os.WriteFile(path, damaged, 0o600))
		j, err := wal.Open(testConfig(dir, nil))
		check(t, err)
		check(t, j.Log(0).Votes().SetUint64([]byte("CurrentTerm"), 3))
		check(t, j.Close())
	}
}

// hangingFiles creates the first segment normally. Creating the next one blocks until release is closed, and then
// fails.
type hangingFiles struct {
	wal.OS
	created int
	release chan struct{}
}

func (f *hangingFiles) Create(path string, size int64, hasTime func() bool) error {
	f.created++
	if f.created == 1 {
		return f.OS.Create(path, size, hasTime)
	}
	<-f.release
	return errors.New("the disk is gone")
}

// A disk that hangs while a segment is created must stop the node, like one that hangs in a write.
func TestHungSegmentStopsTheNode(t *testing.T) {
	files := &hangingFiles{release: make(chan struct{})}
	cfg := testConfig(t.TempDir(), files)
	failed := make(chan error, 1)
	cfg.WriteTimeout, cfg.Fatal = 200*time.Millisecond, func(err error) { failed <- err }
	j, err := wal.Open(cfg)
	check(t, err)
	go func() { // ends with the failure
		for i := uint64(1); ; i++ {
			_ = j.Log(0).StoreLog(&raft.Log{Index: i, Term: 1, Data: make([]byte, 1000)})
		}
	}()
	if err := <-failed; !errors.Is(err, wal.ErrHung) {
		t.Errorf("the node stopped with %v, want ErrHung", err)
	}
	close(files.release)
	check(t, j.Close())
}

// FuzzSegment opens a WAL with arbitrary content in one segment. Salvage must succeed. If Open succeeds, the WAL must be
// usable.
func FuzzSegment(f *testing.F) {
	dir, _ := createTestWAL(f)
	path := filepath.Join(dir, "journal", "000001.log")
	good, err := os.ReadFile(path)
	check(f, err)
	f.Add(good, 0, byte(0))
	f.Add(good[:5000], 16, byte(255))
	f.Fuzz(func(t *testing.T, segment []byte, at int, flip byte) {
		own := t.TempDir()
		check(t, os.CopyFS(own, os.DirFS(dir)))
		if len(segment) > 0 && at >= 0 {
			segment = bytes.Clone(segment)
			segment[at%len(segment)] ^= flip
		}
		check(t, os.WriteFile(filepath.Join(own, "journal", "000001.log"), segment, 0o600))
		fuzzing.CheckAllocationBound(t, segment, 32, 8<<20, func() {
			salvaged, err := wal.Salvage(filepath.Join(own, "journal"), testShards)
			check(t, err)
			check(t, salvaged.Close())
		})
		var j *wal.WAL
		var err error
		fuzzing.CheckAllocationBound(t, segment, 8, 8<<20, func() { j, err = wal.Open(testConfig(own, nil)) })
		if err != nil {
			if _, ok := errors.AsType[*wal.DamageError](err); !ok {
				t.Errorf("Open returned %v, want a DamageError", err)
			}
			return
		}
		l := j.Log(0)
		last, _ := l.LastIndex()
		check(t, l.StoreLog(&raft.Log{Index: last + 1, Term: 99}))
		check(t, j.Close())
	})
}
