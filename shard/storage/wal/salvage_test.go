package wal_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/hashicorp/raft"

	"stockade/internal/testutil/testseed"
	"stockade/shard/storage/wal"
)

// salvage returns the terms of each shard's runs by index, and the reported damage.
func salvage(t testing.TB, dir string) (runs [testShards][]map[uint64]uint64, damage error) {
	t.Helper()
	s, err := wal.Salvage(filepath.Join(dir, "journal"), testShards)
	check(t, err)
	for shard := range runs {
		for _, run := range s.Runs[shard] {
			terms := make(map[uint64]uint64)
			for index := run.First; index <= run.Last; index++ {
				var entry raft.Log
				check(t, run.Entry(index, &entry))
				terms[entry.Index] = entry.Term
			}
			runs[shard] = append(runs[shard], terms)
		}
	}
	check(t, s.Close())
	return runs, s.Damage
}

// A bad byte in any file loses at most the entry of its own frame. The loss is reported, unless it looks like a torn write.
func TestSalvageLosesOnlyOneFrame(t *testing.T) {
	dir, logs := createTestWAL(t)
	files, err := filepath.Glob(filepath.Join(dir, "journal", "*"))
	check(t, err)
	random := testseed.Rand(t)
	const lastTerm = 60
	for _, path := range files {
		whole, err := os.ReadFile(path)
		check(t, err)
		// These are the fields of a segment's first header, and the ID in the votes file.
		offsets := []int{0, 4, 7, 8, 16, bytes.Index(whole, []byte("journal")) + len("journal")}
		for range 20 {
			offsets = append(offsets, random.IntN(len(whole)))
		}
		for _, at := range offsets {
			damaged := bytes.Clone(whole)
			damaged[at] ^= 1 << random.IntN(8)
			check(t, os.WriteFile(path, damaged, 0o600))
			runs, damage := salvage(t, dir)
			var lostTerms []uint64
			for shard, log := range logs {
				for i, term := range log.terms {
					if !slices.ContainsFunc(runs[shard], func(run map[uint64]uint64) bool { return run[uint64(i+1)] == term }) {
						lostTerms = append(lostTerms, term)
					}
				}
			}
			if len(lostTerms) > 1 || len(lostTerms) == 1 && lostTerms[0] != lastTerm && damage == nil {
				t.Fatalf("a bad byte at %d of %s lost the entries %v with the damage %v, want at most one, and a report", at, path, lostTerms, damage)
			}
		}
		check(t, os.WriteFile(path, whole, 0o600))
	}
}

// The lost frame replaces entry 2. A run that crossed the hole would put the old entry 2 before the new entry 3.
func TestSalvageEndsRunsAtHoles(t *testing.T) {
	dir := t.TempDir()
	j, err := wal.Open(testConfig(dir, nil))
	check(t, err)
	l := j.Log(0)
	check(t, l.StoreLogs([]*raft.Log{{Index: 1, Term: 1}, {Index: 2, Term: 1}}))
	check(t, l.DeleteRange(2, 2))
	check(t, l.StoreLog(&raft.Log{Index: 2, Term: 2, Data: []byte("replacement")}))
	check(t, l.StoreLog(&raft.Log{Index: 3, Term: 2}))
	check(t, j.Close())
	path := filepath.Join(dir, "journal", "000001.log")
	content, err := os.ReadFile(path)
	check(t, err)
	check(t, os.WriteFile(path, bytes.Replace(content, []byte("replacement"), []byte("replaXement"), 1), 0o600))

	runs, damage := salvage(t, dir)
	if damage == nil || len(runs[0]) != 2 || fmt.Sprint(runs[0][1]) != "map[3:2]" {
		t.Errorf("the runs are %v with the damage %v, want two, of which the second has only entry 3", runs[0], damage)
	}
}

func TestSalvageReportsMissingFiles(t *testing.T) {
	for name, c := range map[string]struct {
		damage   func(journal string) error
		wantRuns int
	}{
		"votes":     {func(journal string) error { return os.Remove(filepath.Join(journal, "votes.db")) }, 1},
		"segment":   {func(journal string) error { return os.Remove(filepath.Join(journal, "000002.log")) }, 2},
		"directory": {os.RemoveAll, 0},
		"mark":      {func(journal string) error { return wal.MarkIncomplete(journal, "a file was removed") }, 1},
	} {
		dir, _ := createTestWAL(t)
		check(t, c.damage(filepath.Join(dir, "journal")))
		if runs, damage := salvage(t, dir); damage == nil || len(runs[0]) != c.wantRuns {
			t.Errorf("%s: Salvage found %d runs and the damage %v, want %d and damage", name, len(runs[0]), damage, c.wantRuns)
		}
	}
}
