package skucmd

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"stockade/internal/testutil/testfile"
)

func TestImportOfNewAndExistingSKUs(t *testing.T) {
	const (
		mixed    = `{"created":1,"refused":1,"reasons":[{"code":"sku-exists","count":1}]}`
		repeated = `{"created":1,"refused":1,"reasons":[{"code":"sku-exists","count":1,"matches_file":true}]}`
	)
	path := testfile.Write(t, "stock.csv", "sku,on_hand\nmug,5\ncap,7\n")
	for _, c := range []struct {
		name, summary, answer string
		onlyNew               bool
		wantErr               string
	}{
		{name: "script", summary: mixed, wantErr: "has 1 new SKU and 1 existing SKU"},
		{name: "script with --only-new", summary: mixed, onlyNew: true},
		{name: "script that repeats an import", summary: repeated},
		{name: "user who agrees", summary: mixed, answer: "y\n"},
		{name: "user who declines", summary: repeated, answer: "\n", wantErr: "canceled"},
		{name: "user with only new SKUs", summary: `{"created":2}`, answer: "\n"},
	} {
		t.Run(c.name, func(t *testing.T) {
			var isImported atomic.Bool
			node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path == importRoute && r.URL.Query().Get("dry_run") == "" {
					isImported.Store(true)
				}
				fmt.Fprint(w, c.summary)
			}))
			defer node.Close()
			im := newInteractiveImporter(t, node.URL, c.answer, io.Discard)
			if c.onlyNew {
				if err := im.cmd.Flags().Set("only-new", "true"); err != nil {
					t.Fatal(err)
				}
			}
			_, err := im.importPath(path, c.answer != "")
			wantsImport := c.wantErr == ""
			if isImported.Load() != wantsImport || (err == nil) != wantsImport || !strings.Contains(fmt.Sprint(err), c.wantErr) {
				t.Errorf("the file was imported: %t, with the error %v, want %t and %q", isImported.Load(), err, wantsImport, c.wantErr)
			}
		})
	}
}
