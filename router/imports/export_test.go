package imports

import (
	"bytes"
	"encoding/csv"
	"encoding/json"
	"errors"
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/xuri/excelize/v2"

	"stockade/allocator"
	"stockade/router/api"
	"stockade/router/httpapi/xlsx"
	"stockade/router/stockfile"
)

func isUnmappedColumn(c api.ImportColumn) bool { return c.Field == "" }

// TestExportCanBeImported checks that an exported row is read back unchanged for unusual SKU names, and that an
// export has a column for every field of a SKU.
func TestExportCanBeImported(t *testing.T) {
	const exportedAt api.Time = 1_790_000_000_123
	sku := api.SKU{Sums: api.Sums{Available: 95, OnHand: 130, Booked: 120, SafetyStock: 10}, Metadata: []byte(`{"a":"b;c","name":"Two  spaces"}`)}
	sku.BackorderLimit, sku.LowAt = 5, 20
	sku.MaxPerBuyer = 2
	sku.MaxTTLSeconds = 600
	sku.DefaultTTLSeconds = 60
	sku.LateConfirm = api.LateConfirmReject
	sku.SaleStartsAt = 1_790_000_000_000
	sku.DrawSeconds = 300
	sku.Watch = true
	sku.BuyerRequired = true
	for _, name := range []string{"demo", "00417", "=1+1", "@a", `-5" "x`, "'tis", "12/5", "MAR-1", "TEE BLACK XL", "Mütze"} {
		sku.SKU = name
		var text strings.Builder
		w := csv.NewWriter(&text)
		w.Comma = ';' // German Excel saves CSV with semicolons.
		if err := w.WriteAll([][]string{ExportHeadings(), ExportRow(&sku, exportedAt, time.FixedZone("", 3600))}); err != nil {
			t.Fatal(err)
		}
		if formula := strings.Contains(text.String(), `="`); formula != strings.ContainsAny(name, "0=@-/'") {
			t.Errorf("got %s, want the name protected only if a spreadsheet could change it", text.String())
		}
		f, err := stockfile.Read(strings.NewReader(text.String()), stockfile.Options{})
		if err != nil || len(f.Rows) != 1 || len(f.Rows[0].Errors) > 0 || slices.ContainsFunc(f.Reading.Columns, isUnmappedColumn) {
			t.Fatalf("reading %s returned %+v and error %v, want one valid row with all columns mapped", text.String(), f, err)
		}
		r := f.Rows[0]
		if r.Exported.SKU != name || r.MergeWith(new(api.PatchSKURequest)) != nil {
			t.Errorf("%s: the row has the exported policy %+v, want its own SKU and no edits", name, r.Exported)
		}
		var got api.ImportSKU
		if err := json.Unmarshal(r.AppendJSON(nil, false), &got); err != nil || got.SKU != name || *r.InitialOrRestockUnits != 100 || r.Counted != nil || *r.Booked != 120 {
			t.Errorf("%s was read as %s with error %v, want the same name, 100 units, no count and 120 booked", name, r.AppendJSON(nil, false), err)
		}
		want := api.PatchSKURequest{SafetyStock: 10, PolicyRequest: api.PolicyRequest(sku.Policy), Metadata: sku.Metadata}
		want.Tracked = new(true)
		if !reflect.DeepEqual(got.PatchSKURequest, want) {
			t.Errorf("%s was read as %+v, want the policy %+v", name, got, want)
		}
	}
	for _, field := range reflect.VisibleFields(reflect.TypeFor[api.ImportSKU]()) {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		if !field.Anonymous && !slices.ContainsFunc(ExportColumns, func(c xlsx.Column) bool { return c.Heading == name }) {
			t.Errorf("an export lacks %s", name)
		}
	}
}

// TestTemplate fills in the template as a merchandiser would, and checks that an import recognizes every column.
func TestTemplate(t *testing.T) {
	var file bytes.Buffer
	if err := WriteTemplate(&file); err != nil {
		t.Fatal(err)
	}
	book, err := excelize.OpenReader(&file)
	if err != nil {
		t.Fatal(err)
	}
	file.Reset()
	eight := time.Date(2031, 1, 5, 20, 0, 0, 0, time.UTC)
	if err := errors.Join(book.SetSheetRow("Sheet1", "A2", &[]any{"00417", "Lamp", 12, 2, 1, 3, eight, eight.Add(4 * time.Hour), 600}), book.Write(&file)); err != nil {
		t.Fatal(err)
	}
	f, err := stockfile.Read(&file, stockfile.Options{ExplicitParameters: map[string]string{"time_zone": "Europe/Berlin"}})
	if err != nil || slices.ContainsFunc(f.Reading.Columns, isUnmappedColumn) {
		t.Fatalf("reading the template returned %+v and error %v, want all columns mapped", f, err)
	}
	const want = `{"sku":"00417","draw_seconds":600,"max_per_buyer":2,"max_per_reservation":1,"safety_stock":3,"sale_ends_at":"2031-01-05T23:00:00.000Z","sale_starts_at":"2031-01-05T19:00:00.000Z","metadata":{"name":"Lamp"},"on_hand":12}`
	if got := strings.TrimSpace(string(f.Rows[0].AppendJSON(nil, false))); got != want {
		t.Errorf("the row was read as %s with errors %v, want %s", got, f.Rows[0].Errors, want)
	}
}

func TestProtectFromSpreadsheet(t *testing.T) {
	for want, texts := range map[bool][]string{
		true:  {".50", "(10)", "$5", "€5", "\t=1+1", " 12", "#N/A", "１２", "JAN-01-23", "March 1, 2027", "Jan 1 2027 9:30 pm", "true", "FALSCH"},
		false: {"", "tee-black", "Größe M", "山田", "tee-100-black", "true blue"},
	} {
		for _, text := range texts {
			if got := protectFromSpreadsheet(text); (got != text) != want {
				t.Errorf("protectFromSpreadsheet(%q) returned %q, want it wrapped: %v", text, got, want)
			}
		}
	}
}

// TestLargestExportedPolicyFitsIntoCell checks that a workbook never cuts the cell, which would make its row invalid.
func TestLargestExportedPolicyFitsIntoCell(t *testing.T) {
	name := strings.Repeat(`"`, allocator.MaxSKULen) // No character of a SKU has a longer escape.
	settings := api.PatchSKURequest{
		Components: slices.Repeat([]api.Component{{SKU: name, Quantity: math.MaxInt64}}, 32),
		Metadata:   []byte(`{"a":"` + strings.Repeat("<", allocator.MaxMetadataLen) + `"}`),
	}
	const roomForOtherFields = 2000
	if got := len(stockfile.FormatExportedPolicy(name, &settings)) + roomForOtherFields; got > excelize.TotalCellChars {
		t.Errorf("the cell can have %d characters, want at most %d", got, excelize.TotalCellChars)
	}
}

func TestWorkbookMutesColumnsThatCannotBeEdited(t *testing.T) {
	var file bytes.Buffer
	w, err := xlsx.NewWriter(&file, "SKUs", ExportColumns)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(w.WriteRow(ExportValues(&api.SKU{SKU: "mug"}, 1, time.UTC)...), w.Close()); err != nil {
		t.Fatal(err)
	}
	book, err := excelize.OpenReader(&file)
	if err != nil {
		t.Fatal(err)
	}
	for cell, want := range map[string]bool{"A1": false, "B1": true, "B2": true, "C1": false, "C2": false, "AC2": true} {
		id, _ := book.GetCellStyle("SKUs", cell) // An error leaves the default style.
		style, err := book.GetStyle(id)
		if err != nil || (len(style.Fill.Color) > 0) != want {
			t.Errorf("%s has the style %+v (error %v), want it muted: %v", cell, style, err, want)
		}
	}
}
