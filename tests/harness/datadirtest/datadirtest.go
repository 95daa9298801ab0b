// Package datadirtest damages the data directories of stopped nodes.
package datadirtest

import (
	"errors"
	"math"
	"os"
	"path/filepath"
	"testing"
	"time"

	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/storage/wal"
)

// segmentSize applies only to segments that the removal creates.
const segmentSize = 64 << 20

// RemoveReplica removes all data of one shard, as if the node had never had a replica of it.
func RemoveReplica(t *testing.T, dir string, shard int) {
	t.Helper()
	info, _, err := clusterconfig.Inspect(dir)
	if err != nil {
		t.Fatal(err)
	}
	log, err := wal.Open(wal.Config{
		Dir: filepath.Join(dir, clusterconfig.WALDir), Shards: info.Shards, SegmentSize: segmentSize, WriteTimeout: time.Hour,
	})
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
