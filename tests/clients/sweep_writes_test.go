package clients

import (
	"encoding/json"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"

	"stockade/internal/clientnames"
	"stockade/internal/testutil/testfile"
)

// sweptWrite is a write of the API description, with the arguments that the libraries offer for it.
type sweptWrite struct {
	id, method, path string
	methods          clientnames.Methods
	arguments        *argumentSchema   // It has the parameters and the fields of the body as its properties.
	places           map[string]string // The place of each parameter: "path", "query" or "header".
}

// argumentSchema is the part of a JSON schema that is needed to build a value.
type argumentSchema struct {
	Ref        string `json:"$ref"`
	Type       any
	Format     string
	Enum       []any
	OpenEnum   []any `json:"x-extensible-enum"`
	Properties map[string]*argumentSchema
	Required   []string
	Items      *argumentSchema
}

type describedParameter struct {
	Ref      string `json:"$ref"`
	In, Name string
	Schema   *argumentSchema
}

type describedOperation struct {
	OperationID string
	Class       string `json:"x-stockade-class"`
	Parameters  []describedParameter
	RequestBody struct {
		Content map[string]struct{ Schema *argumentSchema }
	}
}

type apiDescription struct {
	Paths      map[string]map[string]json.RawMessage
	Components struct {
		Schemas    map[string]*argumentSchema
		Parameters map[string]describedParameter
	}
}

// argumentsByHeader names the headers that a caller can set.
var argumentsByHeader = map[string]string{"Idempotency-Key": "key", "If-Match": "if_match", "If-None-Match": "if_none_match"}

// readWrites returns the writes of the API description, sorted by their IDs.
func readWrites(t *testing.T) (writes []*sweptWrite) {
	t.Helper()
	description := decodeJSON[apiDescription](t, []byte(testfile.Read(t, "../../router/httpapi/openapi.json")))
	for route, operations := range description.Paths {
		for method, text := range operations {
			if method == "servers" || method == "get" {
				continue
			}
			if op := decodeJSON[describedOperation](t, text); op.Class != "read" {
				writes = append(writes, description.newWrite(strings.ToUpper(method), route, op))
			}
		}
	}
	slices.SortFunc(writes, func(a, b *sweptWrite) int { return strings.Compare(a.id, b.id) })
	return writes
}

func (d *apiDescription) newWrite(method, route string, op describedOperation) *sweptWrite {
	arguments := &argumentSchema{Type: "object", Properties: make(map[string]*argumentSchema)}
	if body := d.resolve(op.RequestBody.Content["application/json"].Schema); body != nil {
		maps.Copy(arguments.Properties, body.Properties)
		arguments.Required = slices.Clone(body.Required)
	}
	places := make(map[string]string)
	for _, p := range op.Parameters {
		if p.Ref != "" {
			p = d.Components.Parameters[path.Base(p.Ref)]
		}
		if p.In == "header" {
			p.Name = argumentsByHeader[p.Name]
		}
		if p.Name != "" {
			arguments.Properties[p.Name] = d.resolve(p.Schema)
			places[p.Name] = p.In
		}
		if p.In == "path" {
			arguments.Required = append(arguments.Required, p.Name)
		}
	}
	methods := clientnames.MethodsOf(route, op.OperationID)
	return &sweptWrite{id: op.OperationID, method: method, path: route, methods: methods, arguments: arguments, places: places}
}

// resolve returns a schema without references.
func (d *apiDescription) resolve(s *argumentSchema) *argumentSchema {
	if s == nil {
		return nil
	}
	if s.Ref != "" {
		return d.resolve(d.Components.Schemas[path.Base(s.Ref)])
	}
	s.Items = d.resolve(s.Items)
	for name, property := range s.Properties {
		s.Properties[name] = d.resolve(property)
	}
	return s
}

// subject returns the first parameter of the path, or "" if the path has none.
func (w *sweptWrite) subject() string {
	_, rest, _ := strings.Cut(w.path, "{")
	name, _, _ := strings.Cut(rest, "}")
	return name
}

func (w *sweptWrite) isBatch() bool { return strings.HasSuffix(w.path, "/batch") }

// sample returns a value of the schema that is not empty. An object has only its required fields.
func (s *argumentSchema) sample(name string) any {
	kind := s.Type
	if kinds, ok := kind.([]any); ok {
		kind = kinds[0]
	}
	words := slices.DeleteFunc(slices.Concat(s.Enum, s.OpenEnum), func(word any) bool { return word == nil })
	switch {
	case len(words) > 0:
		return words[len(words)-1]
	case name == "if_match":
		return `"7"`
	case name == "wait_ms": // A library omits a wait that has passed in its queue.
		return 30_000.0
	case s.Format == "date-time":
		return "2030-01-02T03:04:05.678Z"
	case kind == "string":
		return "a-" + name
	case kind == "integer":
		return 7.0
	case kind == "boolean":
		return true
	case kind == "array":
		return []any{s.Items.sample(name)}
	case s.Properties == nil:
		return map[string]any{freeField: 7.0}
	}
	object := make(map[string]any)
	for _, field := range s.Required {
		object[field] = s.Properties[field].sample(field)
	}
	return object
}

const (
	// firstElement stands for the first element of a list in an argumentPath.
	firstElement = "0"
	// freeField is a field of an object whose fields the caller chooses, such as metadata.
	freeField = "free"
)

// argumentPath leads to an argument or to a part of one, such as {"lines", "0", "sku"}.
type argumentPath []string

func (p argumentPath) String() string { return strings.Join(p, "/") }

// parts returns the schemas of a value's direct parts, by their names in an argumentPath.
func (s *argumentSchema) parts() map[string]*argumentSchema {
	if s.Items != nil {
		return map[string]*argumentSchema{firstElement: s.Items}
	}
	if _, isObject := s.sample("").(map[string]any); isObject && s.Properties == nil {
		return map[string]*argumentSchema{freeField: {Type: "integer"}}
	}
	return s.Properties
}

// visit calls f with the path and a valid value of each part of the schema, at any depth.
func (s *argumentSchema) visit(parent argumentPath, f func(at argumentPath, valid any)) {
	parts := s.parts()
	for _, name := range slices.Sorted(maps.Keys(parts)) {
		at := append(slices.Clone(parent), name)
		f(at, parts[name].sample(name))
		parts[name].visit(at, f)
	}
}

// omitted is the value of an argument that a call does not have.
type omitted struct{}

// sampleWith returns a sample of the schema that has the given value at a path.
func (s *argumentSchema) sampleWith(at argumentPath, value any) any {
	if len(at) == 0 {
		return value
	}
	part := s.parts()[at[0]].sampleWith(at[1:], value)
	if s.Items != nil {
		return []any{part}
	}
	object := s.sample("").(map[string]any)
	object[at[0]] = part
	if part == (omitted{}) {
		delete(object, at[0])
	}
	return object
}
