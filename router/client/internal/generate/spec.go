package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"

	"stockade/internal/openapiext"
)

// spec holds the parts of the OpenAPI document that the clients need. It is the data of every template, so the
// templates refer to the exported methods and fields in this package by name.
type spec struct {
	Paths      orderedMap[orderedMap[json.RawMessage]] // The keys are the path and then the HTTP method.
	Components struct {
		Schemas    orderedMap[*schema]
		Parameters map[string]*parameter
	}
}

// schema is an OpenAPI schema object, or a reference to one.
type schema struct {
	Ref         string `json:"$ref"`
	Description string
	Type        any // Type is the name of a JSON type, or a list of such names.
	Enum        []any
	Const       any
	Properties  orderedMap[*schema]
	Required    []string
	Items       *schema
	AnyOf       []*schema
}

// parameter is an OpenAPI parameter object, or a reference to one.
type parameter struct {
	Ref         string `json:"$ref"`
	In          string
	Name        string
	Description string
	Required    bool
	Schema      *schema
}

// readSpec reads the OpenAPI document at path.
func readSpec(path string) (*spec, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	api := new(spec)
	if err := json.Unmarshal(openapiext.Strict(text), api); err != nil {
		return nil, fmt.Errorf("parse %s: %w", path, err)
	}
	return api, nil
}

// resolve returns the schema that s refers to, or s itself if it is not a reference.
func (api *spec) resolve(s *schema) *schema {
	if s.Ref == "" {
		return s
	}
	return api.resolve(api.Components.Schemas.values[componentName(s.Ref)])
}

// componentName returns the last element of a reference such as "#/components/schemas/Problem".
func componentName(ref string) string {
	return ref[strings.LastIndex(ref, "/")+1:]
}

// Fields returns the properties of an object schema, in the order of the document.
func (s *schema) Fields() []field {
	var fields []field
	for name, property := range s.Properties.all {
		required := slices.Contains(s.Required, name)
		fields = append(fields, field{Name: name, Doc: property.Description, Required: required, Schema: property})
	}
	return fields
}

// orderedMap is a JSON object that keeps the order of its keys.
type orderedMap[T any] struct {
	keys   []string
	values map[string]T
}

// UnmarshalJSON implements json.Unmarshaler.
func (m *orderedMap[T]) UnmarshalJSON(text []byte) error {
	if err := json.Unmarshal(text, &m.values); err != nil {
		return err
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	if _, err := decoder.Token(); err != nil { // Skip the opening brace.
		return err
	}
	for decoder.More() {
		key, err := decoder.Token()
		if err != nil {
			return err
		}
		m.keys = append(m.keys, key.(string))
		if err := decoder.Decode(new(json.RawMessage)); err != nil {
			return err
		}
	}
	return nil
}

// all yields the keys and values in the order of the document.
func (m *orderedMap[T]) all(yield func(string, T) bool) {
	for _, key := range m.keys {
		if !yield(key, m.values[key]) {
			return
		}
	}
}
