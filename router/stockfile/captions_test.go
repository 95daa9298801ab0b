package stockfile

import (
	"slices"
	"strings"
	"testing"

	"stockade/router/api"
)

// TestCaptionOfMappedColumn checks that a mapped column is imported, and that the reading still reports its caption.
func TestCaptionOfMappedColumn(t *testing.T) {
	const (
		file       = ",,On order\nSKU,Name,Stan\nA,Jug,40\n"
		parameters = "columns=on_hand=#3"
	)
	checkExamples(t, []example{{"mapped", file, parameters, "A=40"}})
	f, err := readWithParameters(file, parameters)
	if err != nil {
		t.Fatal(err)
	}
	reportsCaption := func(p api.ImportPart) bool { return strings.Contains(p.Reason, "On order") && len(p.Options) == 1 }
	if !slices.ContainsFunc(f.Reading.Parts, reportsCaption) {
		t.Errorf("the reading is %+v, want a part that names the caption and offers a confirmation", f.Reading.Parts)
	}
}
