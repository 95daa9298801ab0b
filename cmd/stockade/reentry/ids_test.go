package reentry

import (
	"path/filepath"
	"strings"
	"testing"

	"stockade/internal/testutil/testfile"
)

func TestForeignIDFilesAreRejected(t *testing.T) {
	for content, want := range map[string]string{
		`{"old_id":"a","new_id":"b","cluster_id":"practice"}`: "into cluster practice",
		`{"id":"r-1","status":"confirmed"}`:                   ":1 is not a line of an ID file",
		`{"old_id":"a","cluster_id":"restored"}`:              ":1 is not a line of an ID file",
		`{"new_id":"b","cluster_id":"restored"}`:              ":1 is not a line of an ID file",
		"STOCKADE BACKUP":                                     ":1 is not a line of an ID file",
	} {
		if _, err := ReadIDs(testfile.Write(t, "ids.jsonl", content), "restored"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("ReadIDs of %s returned %v, want an error with %q", content, err, want)
		}
	}
}

// TestOnlyAbsentIDFileIsEmpty checks that a run cannot overwrite the IDs of a file that it could not read.
func TestOnlyAbsentIDFileIsEmpty(t *testing.T) {
	dir := t.TempDir()
	if ids, err := ReadIDs(filepath.Join(dir, "absent"), "restored"); ids != nil || err != nil {
		t.Errorf("ReadIDs of an absent file returned %v and %v, want no IDs and no error", ids, err)
	}
	if _, err := ReadIDs(dir, "restored"); err == nil {
		t.Error("ReadIDs of a directory succeeded, want an error")
	}
}
