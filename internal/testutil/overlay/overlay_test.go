package overlay

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestApply(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "a.go")
	if err := os.WriteFile(path, []byte("one two two"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		name            string
		edits           []Edit
		want, wantError string
	}{
		{
			name:  "two edits of one file",
			edits: []Edit{{File: "a.go", From: "one", To: "1"}, {File: "a.go", From: "two", To: "2", Everywhere: true}},
			want:  "1 2 2",
		},
		{name: "a missing text", edits: []Edit{{File: "a.go", From: "three", Everywhere: true}}, wantError: "0 times"},
		{name: "an ambiguous text", edits: []Edit{{File: "a.go", From: "two"}}, wantError: "2 times"},
	} {
		files := make(Files)
		err := files.Apply(Patch{Edits: tt.edits}, dir)
		if (err != nil) != (tt.wantError != "") || err != nil && !strings.Contains(err.Error(), tt.wantError) {
			t.Errorf("with %s, Apply returned %v, want the error %q", tt.name, err, tt.wantError)
		}
		if files[path] != tt.want {
			t.Errorf("with %s, the file has the text %q, want %q", tt.name, files[path], tt.want)
		}
	}
}
