package main

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"stockade/internal/testutil/testfile"
)

// TestImportAsksAboutDoubts checks that an answer changes the rows, that no answer cancels the import, and that the
// command does not ask about SKUs that exist.
func TestImportAsksAboutDoubts(t *testing.T) {
	path := testfile.Write(t, "stock.csv", "SKU,Stock,Promis\nwine,12,5\n")
	for _, c := range []struct {
		outcome, answers string
		wantUnits        int64
		wantErr          error
	}{
		{"created", "1\n", 12, nil},
		{"created", "9\n2\n", 7, nil},
		{"created", "\n", 12, errImportCanceled},
		{"same", "", 12, nil},
	} {
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Query().Get("dry_run") == "" {
				t.Errorf("the command sent %s before it had asked, want only dry runs", r.URL)
			}
			fmt.Fprintf(w, `{"sku":"wine","outcome":%q}`, c.outcome)
		}))
		var prompts strings.Builder
		cmd := newSKUImportCommand()
		cmd.SetContext(t.Context())
		cmd.SetIn(strings.NewReader(c.answers))
		cmd.SetErr(&prompts)
		if err := cmd.ParseFlags([]string{"--ops-url", node.URL}); err != nil {
			t.Fatal(err)
		}
		im, err := newImporter(cmd)
		if err != nil {
			t.Fatal(err)
		}
		err = im.loadFile(path, true)
		node.Close()
		if units := *im.File.Rows[0].InitialOrRestockUnits; !errors.Is(err, c.wantErr) || units != c.wantUnits {
			t.Errorf("the answers %q gave %d units and the error %v, want %d and %v\n%s",
				c.answers, units, err, c.wantUnits, c.wantErr, prompts.String())
		}
	}
}
