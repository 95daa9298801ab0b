package repository

import (
	"slices"
	"testing"

	"stockade/internal/testutil/openapitest"
)

func (s sources) openAPI() *openapitest.Document {
	s.t.Helper()
	doc, err := openapitest.Parse([]byte(s.text("router/httpapi/openapi.json")))
	if err != nil {
		s.t.Fatal(err)
	}
	return doc
}

// TestOpenAPIHasEveryField checks that each type of package api has the same fields as the schema of its name, and that a
// field is required in the schema unless its JSON tag makes it optional. The tests of router/input check that the request
// type of every route has such a schema.
func TestOpenAPIHasEveryField(t *testing.T) {
	s := readSources(t)
	doc := s.openAPI()
	structs := s.structs("router/api/*.go")
	// The document has a narrower schema for each use of a line. Only this one has all fields.
	structs["ActionLine"] = structs["Line"]
	delete(structs, "Line")

	compared := 0
	for name, fields := range structs {
		if schema, _ := doc.Resolve("/components/schemas/" + name); schema != nil {
			compareFields(t, name, fields, schema.(map[string]any))
			compared++
		}
	}
	if compared < 100 {
		t.Errorf("only %d types have a schema, want at least 100", compared)
	}
}

// optionalOnlyInDocument lists the fields that the document does not require, although Go always encodes them.
var optionalOnlyInDocument = []string{
	"CountRequest.booked", "CountItem.booked", // counted_at can replace booked.
	"History.gaps", "SalesPage.gaps", "HistoryRow.missed_demand", "SalesSummary.missed_demand", "SKUSale.missed_demand",
}

func compareFields(t *testing.T, name string, fields []structField, schema map[string]any) {
	t.Helper()
	properties, _ := schema["properties"].(map[string]any)
	required, _ := schema["required"].([]any)
	for _, f := range fields {
		qualified := name + "." + f.jsonName
		// The server decodes back_at only to replay or reject it.
		if f.jsonName == "" || f.jsonName == "-" || qualified == "MoveRequest.back_at" {
			continue
		}
		if properties[f.jsonName] == nil {
			t.Errorf("openapi.json lacks %s", qualified)
		}
		isRequired := slices.Contains(required, any(f.jsonName))
		if isRequired != (f.jsonOptions == "") && !slices.Contains(optionalOnlyInDocument, qualified) {
			t.Errorf("%s is required: %t in openapi.json, %t in Go", qualified, isRequired, f.jsonOptions == "")
		}
	}
	for property := range properties {
		if !slices.ContainsFunc(fields, func(f structField) bool { return f.jsonName == property }) {
			t.Errorf("router/api lacks %s.%s", name, property)
		}
	}
}
