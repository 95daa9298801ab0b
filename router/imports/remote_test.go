package imports

import (
	"net/url"
	"strings"
	"testing"

	"stockade/router/api"
	"stockade/router/problems"
	"stockade/router/stockfile"
)

// TestRemoteErrorsAreGroupedByCause checks that the rows of a file that was sent in batches share a reason if their
// errors differ only in values, and only then.
func TestRemoteErrorsAreGroupedByCause(t *testing.T) {
	for _, test := range []struct {
		name, restock, file, pointer string
		details                      []string // The node's error for each row.
		want                         string
	}{
		{"new SKUs", "", "sku,on_hand,safety_stock\na,1,9\nb,2,9\nc,-4,9\n", "/safety_stock", []string{
			"must not exceed the stock on hand, which is 1",
			"must not exceed the stock on hand, which is 2",
			"cannot be set while the stock is negative: create the SKU without safety stock",
		}, "2-3 | 4"},
		{"restocks", "D", "sku,qty\na,-1\nb,-2\n", "/on_hand", []string{
			"is -1, but a restock quantity must be 0 to 1000000000",
			"is -2, but a restock quantity must be 0 to 1000000000",
		}, "2-3"},
		{"errors that only the node can find", "", "sku,low_at\na,1\nb,2\nc,4\n", "/low_at", []string{
			"cannot be set on a bundle", "cannot be set on an untracked SKU", "cannot be set on a bundle",
		}, "2, 4 | 3"},
	} {
		parameters := url.Values{"delivery": {test.restock}}
		im, _ := New(parameters.Get)
		if err := im.Read(strings.NewReader(test.file), parameters.Get, stockfile.Options{}); err != nil {
			t.Fatal(err)
		}
		var results []api.ImportResult
		for i, detail := range test.details {
			problem := problems.New(problems.InvalidRequest, "")
			problem.Errors = []api.FieldError{api.FieldAt(test.pointer, detail)}
			results = append(results, im.MapRemoteResult(i, api.ImportResult{Problem: problem}))
		}
		var groups []string
		for _, reason := range im.Summary(func(row int) api.ImportResult { return results[row] }).Reasons {
			groups = append(groups, reason.Lines)
		}
		if got := strings.Join(groups, " | "); got != test.want {
			t.Errorf("%s: the reasons have the lines %q, want %q", test.name, got, test.want)
		}
	}
}

// TestRemoteWarningIsListedOnce maps results whose warnings were decoded separately, as those of a response are.
func TestRemoteWarningIsListedOnce(t *testing.T) {
	parameters := url.Values{"existing": {"count"}, "shipped": {"all"}}
	im, _ := New(parameters.Get)
	if err := im.Read(strings.NewReader("sku,on_hand\ncap,1\nmug,2\n"), parameters.Get, stockfile.Options{}); err != nil {
		t.Fatal(err)
	}
	summary := im.Summary(func(row int) api.ImportResult {
		warning := *shippedIgnoredWarning
		warning.Hint = api.NewHint("recount_shipped", "none", "TIME", "all")
		return im.MapRemoteResult(row, api.ImportResult{Outcome: api.ImportChanged, RecountShipment: new(api.StockAfterShipment), Warning: &warning})
	})
	if len(summary.Warnings) != 1 || !strings.HasPrefix(summary.Warnings[0].Detail, "2 SKUs") {
		t.Errorf("the summary has the warnings %+v, want one for both SKUs", summary.Warnings)
	}
}
