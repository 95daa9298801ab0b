package stockfile

import (
	"archive/zip"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/xuri/excelize/v2"
)

// TestSmallFileCannotUseMuchMemory checks files whose import needs far more memory than their size suggests.
func TestSmallFileCannotUseMuchMemory(t *testing.T) {
	const limit = 8 << 20
	errFull := errors.New("out of memory")
	long := strings.Repeat("wool ", 6000)
	sharedName := []any{[]any{"sku", "qty", "name"}}
	for i := range 300 {
		sharedName = append(sharedName, []any{fmt.Sprint("A", i), 1, long})
	}
	wideRow := func(f *excelize.File) error {
		return f.SetSheetRow(f.GetSheetName(0), "C2", new(slices.Repeat([]string{long}, 300)))
	}
	var largeSheet strings.Builder
	archive := zip.NewWriter(&largeSheet)
	if _, err := archive.CreateRaw(&zip.FileHeader{Name: "xl/worksheets/sheet1.xml", UncompressedSize64: limit * 2 / 5}); err != nil {
		t.Fatal(err)
	}
	archive.Close()
	var unknownMembers string
	for i := range 200 {
		unknownMembers += fmt.Sprintf(`,"m%d":0`, i)
	}
	for _, tc := range []struct {
		name, data, heading string
		want                error
	}{
		{"an ordinary file", "sku,qty,name\n" + strings.Repeat("A,0,Blue mug\n", 1000), "", nil},
		{"a text in many rows", buildWorkbook(t, sharedName...), "", errFull},
		{"a text in many ignored columns", buildWorkbook(t, []any{"sku", "qty"}, []any{"A", 1}, wideRow), "", errFull},
		{"a sheet that is copied", largeSheet.String(), "", errFull},
		{"many invalid cells", "sku,qty" + strings.Repeat(",damaged", 50) + "\nA,1" + strings.Repeat(",1", 50) + "\n" +
			strings.Repeat("A,1"+strings.Repeat(",?", 50)+"\n", 300), "", errFull},
		{"one error in each row", "sku,qty\n" + strings.Repeat("A,1\n", 5000), "", nil},
		{"a repeated SKU as the second error", "sku,qty,low_at\n" + strings.Repeat("A,1,?\n", 5000), "", errFull},
		{"many unknown members", strings.Repeat(`{"sku":"A","on_hand":1`+unknownMembers+"}\n", 100), "", errFull},
		{"many rows above the headings", strings.Repeat(strings.Repeat(",", 1000)+"\n", 500), "499", errFull},
	} {
		_, err := Read(strings.NewReader(tc.data), Options{
			ExplicitParameters: map[string]string{"heading": tc.heading},
			ClaimMemory: func(bytes int64) error {
				if bytes > limit {
					return errFull
				}
				return nil
			},
		})
		if !errors.Is(err, tc.want) || len(tc.data) > limit/10 {
			t.Errorf("%s: reading %d bytes returned %v, want %v for a small file", tc.name, len(tc.data), err, tc.want)
		}
	}
}

// TestLongJSONNameIsNotRepeated checks that the members of a nested object do not each get a copy of its long name.
func TestLongJSONNameIsNotRepeated(t *testing.T) {
	object := `{"` + strings.Repeat("n", 1000) + `":{"a":1,"b":2}}`
	if members := appendFlattened(nil, "", object, 0); len(members) != 1 {
		t.Errorf("the object has %d members, want 1", len(members))
	}
}
