package cli

import (
	"fmt"
	"strings"
	"testing"

	"stockade/router/api"
)

func TestLargeCartIsSummarized(t *testing.T) {
	var lines []api.Line
	for i := range 2000 {
		lines = append(lines, api.Line{SKU: fmt.Sprint("s", i), Quantity: int64(min(i, 1))})
	}
	got := FormatCartLines(lines)
	if !strings.HasPrefix(got, "1 × s1, ") || !strings.HasSuffix(got, "1 × s10 and 1989 more lines") {
		t.Errorf("the summary is %q, want the first 10 lines that have units, and the number of the others", got)
	}
}
