package main

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestDiskWritesOneSyncAfterAnother(t *testing.T) {
	const ms = time.Millisecond
	d := newDisk(ms, 125e6)
	start := time.Now()
	for _, sync := range []struct {
		name  string
		at    time.Duration
		bytes int64
		want  time.Duration
	}{
		{"an empty sync", 0, 0, ms},
		{"a second one at the same time", 0, 0, ms},
		{"a large sync", 10 * ms, 12_500_000, 101 * ms},
		{"an empty sync behind it", 30 * ms, 0, 81 * ms},
		{"a small sync behind both", 30 * ms, 250_000, 83 * ms},
		{"a small sync after a pause", 900 * ms, 250_000, 3 * ms},
	} {
		if got := d.enqueue(start.Add(sync.at), sync.bytes); got != sync.want {
			t.Errorf("%s took %v, want %v", sync.name, got, sync.want)
		}
	}
}

func TestDiskChargesGrowthOfEachFileOnce(t *testing.T) {
	const piece = 256 << 10
	dir := t.TempDir()
	first, second, renamed := filepath.Join(dir, "first"), filepath.Join(dir, "second"), filepath.Join(dir, "renamed")
	write := func(path string, offset int64) error {
		file, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY, 0o600)
		if err != nil {
			return err
		}
		defer file.Close()
		_, err = file.WriteAt(make([]byte, piece), offset)
		return err
	}
	d := newDisk(0, 125e6)
	expect := func(change string, err error, path string, want int64) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		info, err := os.Stat(path)
		if err != nil {
			t.Fatal(err)
		}
		if got := d.takeGrowth(info); got != want {
			t.Errorf("the sync after %s wrote %d bytes, want %d", change, got, want)
		}
	}
	expect("a file's creation", write(first, 0), first, piece)
	expect("no change", nil, first, 0)
	expect("an append", write(first, piece), first, piece)
	expect("a write in place", write(first, 0), first, 0)
	expect("another file's creation", write(second, 0), second, piece)
	expect("a rename", os.Rename(first, renamed), renamed, 0)
	expect("a change of a directory", nil, dir, 0)
	expect("a truncation", os.Truncate(second, 0), second, 0)
	expect("an extension by a hole", os.Truncate(second, 64*piece), second, 0)
	expect("a write into the hole", write(second, 0), second, piece)
}
