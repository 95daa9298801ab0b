package httpapi

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// The tests in this file check the rules that third-party generators need. The targets test-nswag and test-oapi-codegen
// of the Makefile run real generators.

// servedSpec is the OpenAPI document as a generator reads it. Unlike loadOpenAPI, it keeps the extensions.
type servedSpec map[string]any

func readServedSpec(t *testing.T) (spec servedSpec) {
	t.Helper()
	if err := json.Unmarshal(openAPIDocument, &spec); err != nil {
		t.Fatal(err)
	}
	return spec
}

// object returns the object at a reference such as "#/components/schemas".
func (s servedSpec) object(ref string) map[string]any {
	object := map[string]any(s)
	for _, name := range strings.Split(ref, "/")[1:] {
		object = object[name].(map[string]any)
	}
	return object
}

// objectsByLocation holds objects of the document. A key is a location such as "#/components/schemas/Role".
type objectsByLocation map[string]map[string]any

// collect adds the objects in value, and the objects to which they refer. It omits examples.
func (s servedSpec) collect(found objectsByLocation, location string, value any) {
	switch value := value.(type) {
	case map[string]any:
		found[location] = value
		if ref, ok := value["$ref"].(string); ok && found[ref] == nil {
			s.collect(found, ref, s.object(ref))
		}
		for name, child := range value {
			if name != "example" && name != "examples" {
				s.collect(found, location+"/"+name, child)
			}
		}
	case []any:
		for i, child := range value {
			s.collect(found, fmt.Sprint(location, "/", i), child)
		}
	}
}

// operationParts returns the objects that the named members of all operations use.
func (s servedSpec) operationParts(members ...string) objectsByLocation {
	found := make(objectsByLocation)
	for route, item := range s.object("#/paths") {
		for method, value := range item.(map[string]any) {
			operation, _ := value.(map[string]any)
			for _, member := range members {
				s.collect(found, method+" "+route+" "+member, operation[member])
			}
		}
	}
	return found
}

func (s servedSpec) requestParts() objectsByLocation {
	return s.operationParts("parameters", "requestBody")
}

func (s servedSpec) responseParts() objectsByLocation { return s.operationParts("responses") }

// TestOpenAPIRequestsOmitUnsetFields finds fields that a generated client would send although its caller did not set
// them. Such a value overwrites the one that the caller meant to keep.
func TestOpenAPIRequestsOmitUnsetFields(t *testing.T) {
	for location, schema := range readServedSpec(t).requestParts() {
		if _, hasDefault := schema["default"]; hasDefault {
			t.Errorf("%s declares a default, want it only in the description", location)
		}
		types, _ := schema["type"].([]any)
		if slices.Contains(types, "null") && schema["x-omitempty"] != true {
			t.Errorf(`%s can be null, want "x-omitempty": true`, location)
		}
	}
}

// TestOpenAPIObjectsHaveNoAlternatives finds schemas for which NSwag generates no class, or a class without fields.
func TestOpenAPIObjectsHaveNoAlternatives(t *testing.T) {
	spec := readServedSpec(t)
	for location, schema := range spec.operationParts("parameters", "requestBody", "responses") {
		if schema["properties"] != nil && schema["oneOf"] != nil {
			t.Errorf(`%s has oneOf beside properties, want the equivalent "if": {"oneOf": ...}, "else": false`, location)
		}
	}
	for location, schema := range spec.responseParts() {
		if schema["anyOf"] != nil {
			t.Errorf("%s has anyOf, want one object that lists its alternatives in x-stockade-forms", location)
		}
	}
}

// TestOpenAPIObjectsHaveTheFieldsOfTheirForms checks that an object with x-stockade-forms has a copy of every field of
// its forms, and requires the fields that all forms require. The first form that has a field describes that field.
func TestOpenAPIObjectsHaveTheFieldsOfTheirForms(t *testing.T) {
	spec := readServedSpec(t)
	for location, object := range spec.responseParts() {
		forms, hasForms := object["x-stockade-forms"].([]any)
		if !hasForms {
			continue
		}
		wantFields := make(map[string]any)
		var wantRequired []any
		for _, reference := range slices.Backward(forms) {
			form := spec.object(reference.(map[string]any)["$ref"].(string))
			maps.Copy(wantFields, form["properties"].(map[string]any))
			required := form["required"].([]any)
			if wantRequired == nil {
				wantRequired = slices.Clone(required)
			}
			wantRequired = slices.DeleteFunc(wantRequired, func(name any) bool { return !slices.Contains(required, name) })
		}
		if !reflect.DeepEqual(object["required"], wantRequired) {
			t.Errorf("%s requires %v, want %v", location, object["required"], wantRequired)
		}
		fields := object["properties"].(map[string]any)
		for name := range fields {
			if wantFields[name] == nil {
				t.Errorf("%s has the field %s, want only the fields of its forms", location, name)
			}
		}
		for name, field := range wantFields {
			want := maps.Clone(field.(map[string]any))
			delete(want, "minItems") // A list can be empty in a short form.
			if !reflect.DeepEqual(fields[name], want) {
				t.Errorf("%s has the field %s as %v, want a copy from its form: %v", location, name, fields[name], want)
			}
		}
	}
}

// closedResponseLists has the values of each enum in a response, by the name of its field or schema. No release has
// added a value to these lists. Do not extend an entry, because a generated client fails on a value that it does not know.
var closedResponseLists = map[string]string{
	"Availability.status":           "[paused not_open ended sold_out on_sale]",
	"ChangedSKU.late_confirm":       "[retake reject]",
	"Cluster.survives_zone_loss":    "[yes no unknown]",
	"EventSKU.late_confirm":         "[retake reject]",
	"ImportNew.why":                 "[first largest strangest]",
	"ImportOutcome":                 "[created changed same skipped refused]",
	"LateReturn.status":             "[confirmed]",
	"Node.state":                    "[serving drained leaving lost]",
	"Operation.kind":                "[awaited fills drops leads leaves missing]",
	"Operations.survives_zone_loss": "[yes no unknown]",
	"ProblemKind":                   "[rejected temporary unknown invalid]",
	"RestoreProgress.phase":         "[verifying replicating loading]",
	"SKU.late_confirm":              "[retake reject]",
	"SKUSummary.late_confirm":       "[retake reject]",
}

// TestOpenAPIListsThatGrowAreOpen finds a closed list in a response that is new, or that has a new value.
func TestOpenAPIListsThatGrowAreOpen(t *testing.T) {
	shorten := strings.NewReplacer("#/components/schemas/", "", "/properties/", ".")
	for location, schema := range readServedSpec(t).responseParts() {
		name := shorten.Replace(location)
		if values := schema["enum"]; values != nil && fmt.Sprint(values) != closedResponseLists[name] {
			t.Errorf("%s is a closed list of %v, want x-extensible-enum for a list that can grow", name, values)
		}
	}
}

// TestOpenAPINamesDoNotClash finds components for which a Go generator would declare the same type twice.
func TestOpenAPINamesDoNotClash(t *testing.T) {
	spec := readServedSpec(t)
	for _, generator := range []struct {
		nameExtension string
		kinds         []string
	}{
		{"x-go-name", []string{"schemas", "parameters", "responses"}},
		{"x-ogen-name", []string{"schemas", "securitySchemes"}},
	} {
		componentByType := make(map[string]string)
		for _, kind := range generator.kinds {
			for key, component := range spec.object("#/components/" + kind) {
				name, isRenamed := component.(map[string]any)[generator.nameExtension].(string)
				if !isRenamed {
					name = key
				}
				typeName := strings.ToLower(name)
				if other := componentByType[typeName]; other != "" {
					t.Errorf("%s/%s has the same name as %s, want another key or %s", kind, key, other, generator.nameExtension)
				}
				componentByType[typeName] = kind + "/" + key
			}
		}
	}
}

// TestOpenAPIListsJSONFirst checks the order of a response's media types. NSwag asks for JSON if the response offers
// it, but decodes the schema of the first type.
func TestOpenAPIListsJSONFirst(t *testing.T) {
	var spec struct {
		Paths map[string]map[string]json.RawMessage
	}
	if err := json.Unmarshal(openAPIDocument, &spec); err != nil {
		t.Fatal(err)
	}
	listsJSONFirst := regexp.MustCompile(`^\{\s*"application/json"`)
	for route, item := range spec.Paths {
		delete(item, "servers")
		for method, text := range item {
			var operation struct {
				Responses map[string]struct{ Content json.RawMessage }
			}
			if err := json.Unmarshal(text, &operation); err != nil {
				t.Fatal(err)
			}
			for status, response := range operation.Responses {
				offersJSON := bytes.Contains(response.Content, []byte(`"application/json":`))
				// The readiness probe ignores the Accept header, and responds with text.
				if offersJSON && !listsJSONFirst.Match(response.Content) && route != "/readyz" {
					t.Errorf("status %s of %s %s lists application/json after another type, want it first", status, method, route)
				}
			}
		}
	}
}

// TestOwnValidationIsStrict checks that the project's tests enforce the open lists and the forms of an object.
func TestOwnValidationIsStrict(t *testing.T) {
	const short = `"id":"r-000668vk0mnga4tv","lines":[]`
	for _, row := range []struct {
		schema, document string
		isValid          bool
	}{
		{"ProblemCode", `"overloaded"`, true},
		{"ProblemCode", `"of-a-later-release"`, false},
		{"Event/properties/type", `"sku.of_a_later_release"`, false},
		{"Reservation/properties/status", `"lost"`, false},
		{"Role", `"owner"`, false},
		{"Returned", `{` + short + `,"status":"confirmed"}`, true},
		{"Returned", `{` + short + `,"status":"reserved"}`, false},
		{"ChangedSKU", `{"sku":"mug","version":1}`, true},
		{"ChangedSKU", `{"sku":"mug","version":1,"available":3}`, false},
	} {
		err := loadOpenAPI().CheckSchema("/components/schemas/"+row.schema, []byte(row.document))
		if (err == nil) != row.isValid {
			t.Errorf("validating %s as %s returned %v, want valid = %t", row.document, row.schema, err, row.isValid)
		}
	}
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
