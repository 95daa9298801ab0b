// Package datadirtest damages the data directories of stopped nodes.
package datadirtest

import (
	"errors"
	"math"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/storage/wal"
)

// segmentSize returns the size of the log's segments. A log that is opened with a larger size deletes its spare segments.
func segmentSize(t *testing.T, walDir string) int {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(walDir, "*.log"))
	if err != nil || len(paths) == 0 {
		t.Fatalf("%s has no segments (%v)", walDir, err)
	}
	var sizes []int
	for _, path := range paths {
		info, err := os.Stat(path)
		if err != nil {
			t.Fatal(err)
		}
		sizes = append(sizes, int(info.Size()))
	}
	slices.Sort(sizes)
	return sizes[len(sizes)/2] // An interrupted creation leaves a shorter segment, and a large frame a longer one.
}

// RemoveReplica removes all data of one shard, as if the node had never had a replica of it.
func RemoveReplica(t *testing.T, dir string, shard int) {
	t.Helper()
	info, _, err := clusterconfig.Inspect(dir)
	if err != nil {
		t.Fatal(err)
	}
	walDir := filepath.Join(dir, clusterconfig.WALDir)
	log, err := wal.Open(wal.Config{Dir: walDir, Shards: info.Shards, SegmentSize: segmentSize(t, walDir), WriteTimeout: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	err = errors.Join(log.Log(shard).DeleteRange(0, math.MaxUint64), log.Close(), os.RemoveAll(clusterconfig.ReplicaDir(dir, shard)))
	if err != nil {
		t.Fatal(err)
	}
}

// FlipByte inverts a byte of a file. A second call undoes the damage.
func FlipByte(t *testing.T, path string, offset int64) {
	t.Helper()
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	var b [1]byte
	_, readErr := file.ReadAt(b[:], offset)
	_, writeErr := file.WriteAt([]byte{^b[0]}, offset)
	if err := errors.Join(readErr, writeErr, file.Close()); err != nil {
		t.Fatal(err)
	}
}
