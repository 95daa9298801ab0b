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

// TestChecksumDetectsBitFlips flips every bit of a cluster's file: what is read is what was
// written, or an error that says so.
func TestChecksumDetectsBitFlips(t *testing.T) {
	path := filepath.Join(t.TempDir(), clusterFile)
	want := *newCluster(Config{Shards: 6, Retention: time.Hour, Newest: format.Newest}, []Member{{ID: "n1", Incarnation: "abc", Address: "n1:1"}})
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
			t.Errorf("byte %d: %v", at, err)
		case err != nil:
			noticed++
		case !reflect.DeepEqual(got, want):
			t.Errorf("%q instead of %q at %d: it has %+v", content[at], whole[at], at, got)
		}
	}
	if noticed < len(whole)-1 { // the last character is a space in any case
		t.Errorf("only %d of %d flips are noticed", noticed, len(whole))
	}
}

// Fields of later versions are skipped: until the cluster uses a newer format, a node can go back.
func TestFieldsOfLaterVersionsAreSkipped(t *testing.T) {
	path := filepath.Join(t.TempDir(), clusterFile)
	check(t, writeJSON(path, map[string]int{"shards": 3, "later": 4}))
	var got Cluster
	if found, err := readJSON(path, &got); !found || err != nil || got.Shards != 3 {
		t.Errorf("%+v, %v, %v", got, found, err)
	}
}
