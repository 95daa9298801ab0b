package wal_test

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"stockade/internal/testutil/fuzzing"
	"stockade/shard/storage/wal"
)

// written creates a journal of three logs over several segments, and returns their contents.
func written(t testing.TB) (dir string, logs [testShards]state) {
	t.Helper()
	dir = t.TempDir()
	j, err := wal.Open(config(dir, nil))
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

// Every flipped bit must be detected or have no effect. Only in the last frame it looks like a torn
// write.
func TestEveryDamageIsFound(t *testing.T) {
	dir, logs := written(t)
	files, err := filepath.Glob(filepath.Join(dir, "journal", "*.log"))
	check(t, err)
	if len(files) < 4 {
		t.Fatalf("%d segments", len(files))
	}
	found := 0
	for range 300 {
		path := files[rand.IntN(len(files))]
		whole, err := os.ReadFile(path)
		check(t, err)
		damaged := bytes.Clone(whole)
		at := rand.IntN(len(damaged))
		damaged[at] ^= 1 << rand.IntN(8)
		check(t, os.WriteFile(path, damaged, 0o600))
		j, err := wal.Open(config(dir, nil))
		var damage *wal.DamageError
		switch {
		case errors.As(err, &damage):
			found++
		case err != nil:
			t.Fatal(err)
		default:
			for shard, want := range logs {
				got := readEntry(t, j.Log(shard))
				lost := len(want.terms) - len(got.terms)
				if got.first != want.first || lost < 0 || lost > 1 || !slices.Equal(got.terms, want.terms[:len(got.terms)]) {
					t.Fatalf("bit at %d of %s: shard %d has %v of %v", at, path, shard, got, want)
				}
			}
			check(t, j.Close())
		}
		check(t, os.WriteFile(path, whole, 0o600))
	}
	if found < 100 {
		t.Errorf("damage was found %d times", found)
	}
}

// Votes are stored as one value; those of a journal that was created again are withheld.
func TestVotes(t *testing.T) {
	dir := t.TempDir()
	j, err := wal.Open(config(dir, nil))
	check(t, err)
	votes := j.Log(1).Votes()
	if _, err := votes.GetUint64([]byte("CurrentTerm")); err == nil || err.Error() != "not found" {
		t.Errorf("a missing term: %v", err) // Raft compares the text
	}
	check(t, votes.SetUint64([]byte("CurrentTerm"), 7))
	check(t, votes.SetUint64([]byte("LastVoteTerm"), 7))
	check(t, votes.Set([]byte("LastVoteCand"), []byte("a")))
	check(t, votes.SetUint64([]byte("LastVoteTerm"), 8)) // then the process is killed
	check(t, j.Close())

	j, err = wal.Open(config(dir, nil))
	check(t, err)
	votes = j.Log(1).Votes()
	term, err := votes.GetUint64([]byte("LastVoteTerm"))
	check(t, err)
	candidate, err := votes.Get([]byte("LastVoteCand"))
	check(t, err)
	if term != 7 || string(candidate) != "a" || votes.Withheld() {
		t.Errorf("the vote is for %s in term %d, withheld %v", candidate, term, votes.Withheld())
	}
	check(t, j.Close())

	check(t, os.RemoveAll(filepath.Join(dir, "journal")))
	cfg := config(dir, nil)
	cfg.Rebuild = true
	j, err = wal.Open(cfg)
	check(t, err)
	if !j.Log(2).Votes().Withheld() {
		t.Error("a replica votes that has forgotten how it voted")
	}
	check(t, j.Close())
}

// A damaged page without votes must not matter, although bolt would end the process when it opens
// the file for writing. The page is that of a bucket which raft-boltdb creates for logs.
func TestDamagedPageWithoutVotes(t *testing.T) {
	dir, _ := written(t)
	path := filepath.Join(dir, "journal", "votes.db")
	whole, err := os.ReadFile(path)
	check(t, err)
	root := bytes.Index(whole, []byte("logs")) + len("logs") // the number of the bucket's first page
	for at := root; at < root+8; at++ {
		damaged := bytes.Clone(whole)
		damaged[at] ^= 0x10
		check(t, os.WriteFile(path, damaged, 0o600))
		j, err := wal.Open(config(dir, nil))
		check(t, err)
		check(t, j.Log(0).Votes().SetUint64([]byte("CurrentTerm"), 3))
		check(t, j.Close())
	}
}

// hangingFiles create the first segment. The next one hangs until the end of the test, and then
// fails.
type hangingFiles struct {
	wal.OS
	made    int
	release chan struct{}
}

func (f *hangingFiles) Create(path string, size int64) error {
	if f.made++; f.made == 1 {
		return f.OS.Create(path, size)
	}
	<-f.release
	return errors.New("the disk is gone")
}

// A disk that hangs while a segment is created must end the node like one that hangs in a write.
func TestHungSegmentEndsTheNode(t *testing.T) {
	files := &hangingFiles{release: make(chan struct{})}
	cfg := config(t.TempDir(), files)
	failed := make(chan error, 1)
	cfg.Deadline, cfg.Fatal = 200*time.Millisecond, func(err error) { failed <- err }
	j, err := wal.Open(cfg)
	check(t, err)
	go func() { // ends with the failure
		for i := uint64(1); ; i++ {
			_ = j.Log(0).StoreLog(&raft.Log{Index: i, Term: 1, Data: make([]byte, 1000)})
		}
	}()
	if err := <-failed; !errors.Is(err, wal.ErrHung) {
		t.Error(err)
	}
	close(files.release)
	check(t, j.Close())
}

// FuzzSegment opens a journal with an arbitrary newest segment. If that succeeds, it must be
// usable.
func FuzzSegment(f *testing.F) {
	dir, _ := written(f)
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
		var j *wal.Journal
		var err error
		fuzzing.InProportion(t, segment, 8, 8<<20, func() { j, err = wal.Open(config(own, nil)) })
		var damage *wal.DamageError
		if err != nil {
			if !errors.As(err, &damage) {
				t.Error(err)
			}
			return
		}
		l := j.Log(0)
		last, _ := l.LastIndex()
		check(t, l.StoreLog(&raft.Log{Index: last + 1, Term: 99}))
		check(t, j.Close())
	})
}
