package clusterconfig

import (
	"bytes"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"stockade/internal/atomicfile"
	"stockade/raftfsm/format"
)

// TestChecksumDetectsBitFlips flips one bit in each byte of cluster.json. Reading must return either the original
// configuration or an error about corruption.
func TestChecksumDetectsBitFlips(t *testing.T) {
	path := filepath.Join(t.TempDir(), clusterFile)
	want := *newCluster(Config{Shards: 6, Retention: time.Hour, NewestFormat: format.Newest}, []Member{{ID: "n1", Incarnation: "abc", Address: "n1:1"}})
	check(t, writeJSON(path, want))
	whole := readFile(t, path)
	noticed := 0
	for at := range whole {
		content := bytes.Clone(whole)
		content[at] ^= 1 << (at % 8)
		check(t, os.WriteFile(path, content, atomicfile.FileMode))
		var got Cluster
		_, err := readJSON(path, &got)
		switch {
		case err != nil && !strings.Contains(err.Error(), "is corrupt"):
			t.Errorf("with a flip in byte %d, readJSON returned %v, want an error about corruption", at, err)
		case err != nil:
			noticed++
		case !reflect.DeepEqual(got, want):
			t.Errorf("with %q instead of %q at byte %d, readJSON returned %+v, want an error", content[at], whole[at], at, got)
		}
	}
	if noticed < len(whole)-1 { // The last character is only whitespace.
		t.Errorf("%d of %d flips were detected, want all but at most one", noticed, len(whole))
	}
}

// TestFieldsOfLaterVersionsAreSkipped checks that unknown fields are ignored, which a rollback to the previous release
// needs.
func TestFieldsOfLaterVersionsAreSkipped(t *testing.T) {
	path := filepath.Join(t.TempDir(), clusterFile)
	check(t, writeJSON(path, map[string]int{"shards": 3, "later": 4}))
	var got Cluster
	if found, err := readJSON(path, &got); !found || err != nil || got.Shards != 3 {
		t.Errorf("readJSON gave %+v (found: %v, error %v), want 3 shards", got, found, err)
	}
}
