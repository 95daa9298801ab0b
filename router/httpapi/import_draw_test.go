package httpapi

import (
	"net/http"
	"strings"
	"testing"

	"stockade/router/api"
)

// expectDrawSeconds checks the length of a SKU's draw.
func (h *harness) expectDrawSeconds(name string, want int64) {
	h.t.Helper()
	var sku api.SKU
	h.do("GET", "/v1/skus/"+name+"?consistency=strong", "").wantStatus(http.StatusOK).decode(&sku)
	if sku.DrawSeconds != want {
		h.t.Errorf("%s has a draw of %d seconds, want %d", name, sku.DrawSeconds, want)
	}
}

// TestImportOfDraw takes the start of a draw from the row, from the option opens_at and from the existing SKU.
func TestImportOfDraw(t *testing.T) {
	const start = "2099-01-05T20:00:00Z"
	h := newHarness(t)
	h.importFile("", "sku,qty,Sale starts at,Draw length (seconds)\nboot,5,"+start+",600\n")
	h.expectDrawSeconds("boot", 600)
	h.importFile("opens_at="+start, "sku,qty,Draw\nclog,5,300\n")
	h.expectDrawSeconds("clog", 300)

	change := h.importForUndo("existing=policy", "sku,draw_seconds\nboot,900\nclog,0\n")
	h.expectDrawSeconds("boot", 900)
	h.expectDrawSeconds("clog", 0)
	h.previewAndUndo(change, 2, 0, 0)
	h.expectDrawSeconds("boot", 600)
	h.expectDrawSeconds("clog", 300)
}

// TestImportRejectsUnusableDraw checks that a preview names the column, for a new SKU and for an existing one.
func TestImportRejectsUnusableDraw(t *testing.T) {
	for _, test := range []struct {
		cells, want string
	}{
		{",600", "start"},
		{"2099-01-05T20:00:00Z,10 min", "10 min"},
	} {
		h := newHarness(t)
		h.createSKU("old", 5)
		file := "sku,qty,Sale starts at,Draw length (seconds)\nold,5," + test.cells + "\nnew,5," + test.cells + "\n"
		s := h.importFile("dry_run=1&existing=policy", file)
		if s.Refused != 2 || len(s.Reasons) != 1 {
			t.Fatalf("%q: %d rows are rejected with %+v, want 2 with one reason", test.cells, s.Refused, s.Reasons)
		}
		if got := s.Reasons[0].Detail; !strings.HasPrefix(got, "Column Draw length (seconds)") || !strings.Contains(got, test.want) {
			t.Errorf("%q: the reason is %q, want it to name the column and %q", test.cells, got, test.want)
		}
	}
}
