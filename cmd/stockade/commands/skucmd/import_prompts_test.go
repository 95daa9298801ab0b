package skucmd

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/xuri/excelize/v2"
)

// TestImportAsksAboutDoubts checks that an answer changes the rows, that no answer cancels the import, and that the
// command does not ask about SKUs that exist.
func TestImportAsksAboutDoubts(t *testing.T) {
	const file = "SKU,Stock,Promis\nwine,12,5\n"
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
		node := httptest.NewServer(onlyBatches(func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodPost && r.URL.Query().Get("dry_run") == "" {
				t.Errorf("the command sent %s before it had asked, want only dry runs", r.URL)
			}
			fmt.Fprintf(w, `{"sku":"wine","outcome":%q,"before":1,"after":12}`, c.outcome)
		}))
		var prompts strings.Builder
		im := newInteractiveImporter(t, node.URL, c.answers, &prompts)
		err := im.askAboutDoubts("stock.csv", strings.NewReader(file))
		node.Close()
		if units := *im.File.Rows[0].InitialOrRestockUnits; !errors.Is(err, c.wantErr) || units != c.wantUnits {
			t.Errorf("the answers %q gave %d units and the error %v, want %d and %v\n%s",
				c.answers, units, err, c.wantUnits, c.wantErr, prompts.String())
		}
	}
}

// TestImportAsksAboutSubtotal checks that an answer can set a flag other than --columns.
func TestImportAsksAboutSubtotal(t *testing.T) {
	book := excelize.NewFile()
	path := filepath.Join(t.TempDir(), "stock.xlsx")
	err := errors.Join(
		book.SetSheetRow("Sheet1", "A1", &[]any{"SKU", "Name", "On hand"}),
		book.SetSheetRow("Sheet1", "A2", &[]any{"K-1", "Jug", 5}),
		book.SetSheetRow("Sheet1", "A3", &[]any{"K-2", "Cup", 6}),
		book.SetSheetRow("Sheet1", "A4", &[]any{"K-0", nil, 11}),
		book.MergeCell("Sheet1", "A4", "B4"),
		book.SaveAs(path),
	)
	if err != nil {
		t.Fatal(err)
	}
	node := httptest.NewServer(onlyBatches(func(w http.ResponseWriter, r *http.Request) {
		rows, _ := io.ReadAll(r.Body)
		for range bytes.Lines(rows) {
			fmt.Fprintln(w, `{"outcome":"created","after":5}`)
		}
	}))
	defer node.Close()
	var prompts strings.Builder
	im := newInteractiveImporter(t, node.URL, "2\n", &prompts)
	if _, err := im.importPath(path, true); err != nil {
		t.Fatal(err)
	}
	if im.File.Rows[2].Errors == nil || !strings.Contains(prompts.String(), "--sums") {
		t.Errorf("the last row is %+v, want it to be rejected after advice to pass --sums\n%s", im.File.Rows[2], prompts.String())
	}
}

// onlyBatches rejects the dry run of an upload, so that the command reads the file itself and sends its rows to handler.
func onlyBatches(handler http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Content-Type") == "application/octet-stream" {
			http.Error(w, `{"status":400,"code":"invalid-request"}`, http.StatusBadRequest)
			return
		}
		handler(w, r)
	}
}

// newInteractiveImporter returns an importer that reads the given answers, and writes its questions to prompts.
func newInteractiveImporter(t *testing.T, url, answers string, prompts io.Writer) *importer {
	t.Helper()
	cmd := newSKUImportCommand()
	cmd.SetContext(t.Context())
	cmd.SetIn(strings.NewReader(answers))
	cmd.SetErr(prompts)
	if err := cmd.ParseFlags([]string{"--ops-url", url}); err != nil {
		t.Fatal(err)
	}
	im, err := newImporter(cmd)
	if err != nil {
		t.Fatal(err)
	}
	return im
}

func TestCountAsksForItsColumn(t *testing.T) {
	for answer, wantColumns := range map[string]string{"y\n": "on_hand=Quantity", "n\n": "", "": ""} {
		im := newInteractiveImporter(t, "http://127.0.0.1:1", answer, io.Discard) // The question needs no request.
		im.RecordsInventoryCounts = true
		err := im.askAboutDoubts("stock.csv", strings.NewReader("SKU,Quantity\nwine,12\n"))
		if got := im.flagValueForParameter("columns"); got != wantColumns || errors.Is(err, errImportCanceled) != (wantColumns == "") {
			t.Errorf("the answer %q gave the columns %q and the error %v, want %q, and a cancellation without them", answer, got, err, wantColumns)
		}
	}
}
