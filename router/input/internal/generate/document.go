package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"

	"stockade/internal/openapiext"
)

// document has the parts of the OpenAPI document that describe requests.
type document struct {
	Paths      map[string]struct{ Get, Put, Post, Patch, Delete operation }
	Components struct {
		Schemas    map[string]*schema
		Parameters map[string]parameter
	}
}

type operation struct {
	Parameters  []parameter
	RequestBody struct {
		Content map[string]struct{ Schema *schema } // The key is the media type.
	}
}

type parameter struct {
	Ref      string `json:"$ref"`
	Name, In string
	Schema   *schema
}

type schema struct {
	Ref        string `json:"$ref"`
	Type       any    // A name, or a list of names.
	Enum       []any
	Properties map[string]*schema
	Items      *schema

	Minimum, MinLength, MinItems int64
	Maximum, MaxLength, MaxItems int64
}

func readDocument(name string) (*document, error) {
	text, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	doc := new(document)
	return doc, json.Unmarshal(openapiext.Strict(text), doc)
}

// uses lists the constraints of all parameters and body fields. It omits headers, which have their own validation.
func (d *document) uses() (uses []use) {
	for _, item := range d.Paths {
		for _, op := range []operation{item.Get, item.Put, item.Post, item.Patch, item.Delete} {
			for _, p := range op.Parameters {
				if p.Ref != "" {
					p = d.Components.Parameters[path.Base(p.Ref)]
				}
				if constraint := d.parameterConstraint(p.Schema); constraint != "" && p.In != "header" {
					uses = append(uses, use{name: p.Name, constraint: constraint})
				}
			}
			uses = append(uses, d.fieldUses(op.RequestBody.Content["application/json"].Schema, nil)...)
		}
	}
	return uses
}

// fieldUses lists the constraints of an object's fields, and of the objects in its lists. parents has the names of the
// enclosing schemas, because a schema can contain itself.
func (d *document) fieldUses(object *schema, parents []string) (uses []use) {
	if object == nil || object.Ref == "" {
		return nil
	}
	schemaName := path.Base(object.Ref)
	if slices.Contains(parents, schemaName) {
		return nil
	}
	for name, field := range d.resolve(object).Properties {
		field = d.resolve(field)
		if constraint := field.constraint(); constraint != "" {
			uses = append(uses, use{name, schemaName, constraint})
		}
		uses = append(uses, d.fieldUses(field.Items, append(parents, schemaName))...)
	}
	return uses
}

// resolve follows the references of a schema.
func (d *document) resolve(s *schema) *schema {
	for s.Ref != "" {
		s = d.Components.Schemas[path.Base(s.Ref)]
	}
	return s
}

// parameterConstraint is like schema.constraint for a parameter, which can also be a switch.
func (d *document) parameterConstraint(s *schema) string {
	s = d.resolve(s)
	if s.Type == "boolean" || slices.Contains(s.Enum, any("true")) {
		return "boolConstraint"
	}
	return s.constraint()
}

// constraint returns the Go expression for the choices or the range of a schema, or "" if it has neither.
func (s *schema) constraint() string {
	var choices []string
	for _, value := range s.Enum {
		if word, isWord := value.(string); isWord { // A merge patch also lists null.
			choices = append(choices, strconv.Quote(word))
		}
	}
	if len(choices) > 0 {
		return "oneOf(" + strings.Join(choices, ", ") + ")"
	}
	if upper := cmp.Or(s.Maximum, s.MaxLength, s.MaxItems); upper != 0 {
		return fmt.Sprintf("{min: %d, max: %d}", cmp.Or(s.Minimum, s.MinLength, s.MinItems), upper)
	}
	return ""
}
