package main

import (
	"cmp"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"
	"os"
	"path"
	"slices"

	"stockade/internal/openapiext"
)

// spec is the part of an OpenAPI 3.1 document that the reference shows.
type spec struct {
	Servers    []server
	Tags       []tag
	Paths      orderedObject[pathItem]
	Webhooks   orderedObject[pathItem]
	Components struct {
		Schemas    map[string]*schema
		Parameters map[string]parameter
		Headers    orderedObject[struct{ Description string }]
		Responses  map[string]response
	}
}

type server struct{ URL, Description string }

type tag struct {
	Name, Description string
	GuidePathsByTitle orderedObject[string] `json:"x-guides"` // paths in the manual, by title
}

type pathItem struct {
	Servers                       []server
	Parameters                    []parameter
	Get, Post, Put, Patch, Delete *operation
}

type operation struct {
	OperationID          string
	Summary, Description string
	Tags                 []string
	Servers              []server
	Security             []struct{ Token []string }
	Parameters           []parameter
	RequestBody          *requestBody
	Responses            orderedObject[response]
	Example              *example `json:"x-example"`

	method, path string
}

// example is the part of an operation's example for which OpenAPI has no field.
// The example bodies are in the media types of the request body and the response.
type example struct {
	Note            string // what the reader must know to follow the example
	Target          string // the path and query
	Headers         orderedObject[string]
	File            string // the file that curl uploads or, if the request has no body, downloads to
	ResponseHeaders orderedObject[string]
}

type parameter struct {
	Ref                   string `json:"$ref"`
	Name, In, Description string
	Required              bool
	Schema                *schema
}

type requestBody struct {
	Description string
	Required    bool
	Content     orderedObject[mediaType]
}

type response struct {
	Ref         string `json:"$ref"`
	Description string
	Headers     orderedObject[struct{}]
	Content     orderedObject[mediaType]
}

type mediaType struct {
	Schema  *schema
	Example jsontext.Value
}

type schema struct {
	Ref                  string `json:"$ref"`
	Type                 any    // a name or a list of names
	Format, Description  string
	Properties           orderedObject[*schema]
	Required             []string
	Items                *schema
	AnyOf                []*schema
	Enum                 []any
	EnumGuidePath        string `json:"x-enum-guide"` // the path in the manual that explains a long enum
	Minimum, Maximum     *int64
	MinLength, MaxLength *int64
	MinItems, MaxItems   *int64
}

// orderedObject is a JSON object that keeps the order of its members.
type orderedObject[T any] []objectMember[T]

type objectMember[T any] struct {
	name  string
	value T
}

// UnmarshalJSONFrom implements json.UnmarshalerFrom.
func (o *orderedObject[T]) UnmarshalJSONFrom(decoder *jsontext.Decoder) error {
	if kind := decoder.PeekKind(); kind != '{' {
		return fmt.Errorf("found %v, want an object", kind)
	}
	if _, err := decoder.ReadToken(); err != nil {
		return err
	}
	for decoder.PeekKind() != '}' {
		var m objectMember[T]
		if err := json.UnmarshalDecode(decoder, &m.name); err != nil {
			return err
		}
		if err := json.UnmarshalDecode(decoder, &m.value); err != nil {
			return err
		}
		*o = append(*o, m)
	}
	_, err := decoder.ReadToken()
	return err
}

func readSpec(name string) (*spec, error) {
	text, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	s := new(spec)
	if err := json.Unmarshal(openapiext.Strict(text), s, json.MatchCaseInsensitiveNames(true)); err != nil {
		return nil, fmt.Errorf("parse %s: %w", name, err)
	}
	return s, nil
}

// operations returns the operations of the path items in document order. Each has the
// servers and parameters that it inherits, and its parameter references are resolved.
func (s *spec) operations(items orderedObject[pathItem]) []operation {
	var all []operation
	for _, entry := range items {
		item := entry.value
		methods := orderedObject[*operation]{
			{"POST", item.Post}, {"PUT", item.Put}, {"GET", item.Get}, {"PATCH", item.Patch}, {"DELETE", item.Delete},
		}
		for _, method := range methods {
			if method.value == nil {
				continue
			}
			op := *method.value
			op.method, op.path = method.name, entry.name
			if op.Servers == nil {
				op.Servers = item.Servers
			}
			if op.Servers == nil {
				op.Servers = s.Servers
			}
			op.Parameters = slices.Concat(item.Parameters, op.Parameters)
			for i, p := range op.Parameters {
				op.Parameters[i] = s.resolveParameter(p)
			}
			all = append(all, op)
		}
	}
	return all
}

// resolveParameter follows a reference, and keeps Ref. A description beside the reference overrides the target's.
func (s *spec) resolveParameter(p parameter) parameter {
	if p.Ref == "" {
		return p
	}
	target := s.Components.Parameters[path.Base(p.Ref)]
	target.Ref, target.Description = p.Ref, cmp.Or(p.Description, target.Description)
	return target
}

// resolveSchema follows a reference. A description beside the reference overrides the target's.
func (s *spec) resolveSchema(sc *schema) *schema {
	if sc.Ref == "" {
		return sc
	}
	target := *s.resolveSchema(s.Components.Schemas[path.Base(sc.Ref)])
	target.Description = cmp.Or(sc.Description, target.Description)
	return &target
}
