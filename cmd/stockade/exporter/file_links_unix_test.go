//go:build unix

package exporter

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"stockade/internal/testutil/testfile"
)

// describeLinks returns the cursor of each line, after its previous cursor if it has one.
func describeLinks(t *testing.T, path string) string {
	t.Helper()
	var parts []string
	for text := range strings.Lines(testfile.Read(t, path)) {
		var line FileLine
		noError(t, json.Unmarshal([]byte(text), &line))
		if line.PreviousCursor != nil {
			line.Cursor = *line.PreviousCursor + ">" + line.Cursor
		}
		parts = append(parts, line.Cursor)
	}
	return strings.Join(parts, " ")
}

func TestEachLineNamesPreviousLine(t *testing.T) {
	rename := func(path string) error { return os.Rename(path, path+".1") }
	truncate := func(path string) error { return os.Truncate(path, 0) }
	for name, c := range map[string]struct {
		change   func(path string) error
		restarts bool
		want     string
	}{
		"nothing":                    {func(string) error { return nil }, false, ">c1 c1>c2 c2>c3 c3>c4"},
		"a restart":                  {func(string) error { return nil }, true, ">c1 c1>c2 c2>c3 c3>c4"},
		"a rename":                   {rename, false, "c2>c3 c3>c4"},
		"a rename and a restart":     {rename, true, "c2>c3 c3>c4"},
		"a truncation":               {truncate, false, "c2>c3 c3>c4"},
		"a truncation and a restart": {truncate, true, "c2>c3 c3>c4"},
		"a removal and a restart":    {os.Remove, true, "c2>c3 c3>c4"},
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "events")
			s, f := newFakeStream(4), openFileSink(t, path)
			writeEvents(t, f, s.events[:2])
			_, err := f.Write(t.Context(), nil, "a checkpoint, which has no line")
			noError(t, err)
			noError(t, c.change(path))
			if c.restarts {
				noError(t, f.Close())
				f = openFileSink(t, path)
			}
			writeEvents(t, f, s.events[2:])
			if got := describeLinks(t, path); got != c.want {
				t.Errorf("the file has %q, want %q", got, c.want)
			}
		})
	}
}

// TestLinkAfterCrash has a file that is ahead of its checkpoint. Its last lines have no link, as in old files.
func TestLinkAfterCrash(t *testing.T) {
	for _, isRenamed := range []bool{false, true} {
		path := filepath.Join(t.TempDir(), "events")
		exportAll(t, newFakeStream(1), &File{Path: path})
		noError(t, os.WriteFile(path, []byte(testfile.Read(t, path)+`{"cursor":"c2"}`+"\n"+`{"cursor":"c3`), 0o600))
		if isRenamed {
			noError(t, os.Rename(path, path+".1"))
		}
		exportAll(t, newFakeStream(3), &File{Path: path})
		if got := describeLinks(t, path); !strings.HasSuffix(got, "c2>c3") {
			t.Errorf("the file has %q after renamed=%t, want the last line to name c2", got, isRenamed)
		}
	}
}
