package httpapi

import (
	"fmt"
	"testing"
)

// TestOpenAPIObjectsHaveNoAlternatives finds schemas for which NSwag generates no class, or a class without fields.
// make test-nswag runs NSwag itself.
func TestOpenAPIObjectsHaveNoAlternatives(t *testing.T) {
	var visit func(path string, value any)
	visit = func(path string, value any) {
		switch value := value.(type) {
		case map[string]any:
			if value["properties"] != nil && value["oneOf"] != nil {
				t.Errorf(`%s has oneOf beside properties, want the equivalent "if": {"oneOf": ...}, "else": false`, path)
			}
			for name, child := range value {
				visit(path+"/"+name, child)
			}
		case []any:
			for i, child := range value {
				visit(fmt.Sprint(path, "/", i), child)
			}
		}
	}
	visit("", loadOpenAPI().Root)
}

// TestOpenAPIRequiresOneAlternative checks that the schemas still enforce their alternatives inside "if".
func TestOpenAPIRequiresOneAlternative(t *testing.T) {
	const lines = `"lines":[{"sku":"mug","quantity":1}]`
	for _, row := range []struct {
		schema, document string
		isValid          bool
	}{
		{"ReserveRequest", `{"sku":"mug","quantity":1}`, true},
		{"ReserveRequest", `{` + lines + `}`, true},
		{"ReserveRequest", `{"sku":"mug"}`, false},
		{"ReserveRequest", `{"sku":"mug","quantity":1,` + lines + `}`, false},
		{"CartLine", `{"any_of":["cup","mug"],"quantity":1}`, true},
		{"CartLine", `{"quantity":1}`, false},
		{"CartLine", `{"sku":"mug","any_of":["cup","mug"],"quantity":1}`, false},
		{"BatchResult", `{"status":201}`, false},
	} {
		err := loadOpenAPI().CheckSchema("/components/schemas/"+row.schema, []byte(row.document))
		if (err == nil) != row.isValid {
			t.Errorf("validating %s as %s returned %v, want valid = %t", row.document, row.schema, err, row.isValid)
		}
	}
}
