package main

import (
	"fmt"
	"slices"
	"strings"
)

// typeSyntax describes how a language writes types.
type typeSyntax struct {
	namesByJSONType        map[string]string // namesByJSONType maps the name of a JSON type to the language's type.
	void                   string            // void is the result type of a method that returns nothing.
	arrayFormat            string            // arrayFormat formats an array, given the type of its items.
	oneWordItemArrayFormat string            // oneWordItemArrayFormat, if set, replaces arrayFormat for a one-word item type.
	literalsFormat         string            // literalsFormat, if set, formats a comma-separated list of allowed strings.
	quote                  string            // quote encloses a string literal.
}

var typeScriptSyntax = typeSyntax{
	namesByJSONType: map[string]string{
		"string": "string", "integer": "number", "number": "number", "boolean": "boolean", "null": "null",
		"object": "Record<string, unknown>",
	},
	void:                   "void",
	arrayFormat:            "(%s)[]",
	oneWordItemArrayFormat: "%s[]",
	quote:                  "'",
}

var pythonSyntax = typeSyntax{
	namesByJSONType: map[string]string{
		"string": "str", "integer": "int", "number": "float", "boolean": "bool", "null": "None",
		"object": "dict[str, Any]",
	},
	void:           "None",
	arrayFormat:    "list[%s]",
	literalsFormat: "Literal[%s]",
	quote:          `"`,
}

var phpDocSyntax = typeSyntax{
	namesByJSONType: map[string]string{
		"string": "string", "integer": "int", "number": "float", "boolean": "bool", "null": "null",
		"object": "array<string, mixed>",
	},
	void:        "null",
	arrayFormat: "list<%s>",
	quote:       "'",
}

// namedType is a schema for which the clients declare a type.
type namedType struct {
	Name string
	*schema
}

// maxInlineEnumValues is the size of the largest enumeration that is written in place instead of being declared.
const maxInlineEnumValues = 10

// isNamedType reports whether s refers to an object or to a large enumeration. An object with several forms is written
// as the union of those forms instead.
func (api *spec) isNamedType(s *schema) bool {
	resolved := api.resolve(s)
	if s.Ref == "" || len(resolved.AnyOf) > 0 {
		return false
	}
	return len(resolved.Properties.keys) > 0 || len(resolved.Enum) > maxInlineEnumValues
}

// Types returns the named types that the operations and their errors use, sorted by name.
func (api *spec) Types() ([]namedType, error) {
	operations, err := api.Operations()
	if err != nil {
		return nil, err
	}
	var types []namedType
	seen := make(map[string]bool)
	var visit func(*schema)
	visit = func(s *schema) {
		if s == nil || s.Ref != "" && seen[s.Ref] {
			return
		}
		seen[s.Ref] = true
		resolved := api.resolve(s)
		if api.isNamedType(s) {
			types = append(types, namedType{componentName(s.Ref), resolved})
		}
		visit(resolved.Items)
		for _, variant := range resolved.AnyOf {
			visit(variant)
		}
		for _, f := range resolved.Fields() {
			visit(f.Schema)
		}
	}
	visit(&schema{Ref: "#/components/schemas/Problem"})
	for _, op := range operations {
		visit(op.Response)
		for _, f := range op.Fields {
			visit(f.Schema)
		}
	}
	slices.SortFunc(types, func(a, b namedType) int { return strings.Compare(a.Name, b.Name) })
	return types, nil
}

// formatType returns the type of s in a language. It returns the void type if s is nil.
func (api *spec) formatType(syntax typeSyntax, s *schema) string {
	if s == nil {
		return syntax.void
	}
	if api.isNamedType(s) {
		return componentName(s.Ref)
	}
	resolved := api.resolve(s)
	var variants []string
	switch {
	case len(resolved.AnyOf) > 0:
		for _, variant := range resolved.AnyOf {
			variants = append(variants, api.formatType(syntax, variant))
		}
	case len(resolved.Enum) > 0 || resolved.Const != nil:
		return formatLiteralType(syntax, resolved)
	case resolved.Items != nil:
		item := api.formatType(syntax, resolved.Items)
		if syntax.oneWordItemArrayFormat != "" && !strings.Contains(item, " ") {
			return fmt.Sprintf(syntax.oneWordItemArrayFormat, item)
		}
		return fmt.Sprintf(syntax.arrayFormat, item)
	default:
		names, isList := resolved.Type.([]any)
		if !isList {
			names = []any{resolved.Type}
		}
		for _, name := range names {
			variants = append(variants, syntax.namesByJSONType[name.(string)])
		}
	}
	return strings.Join(variants, " | ")
}

// formatLiteralType returns the type of an enumeration or a constant. Each value must be a string or null.
func formatLiteralType(syntax typeSyntax, s *schema) string {
	values := s.Enum
	if s.Const != nil {
		values = []any{s.Const}
	}
	var literals []string
	nullSuffix := ""
	for _, value := range values {
		if value == nil {
			nullSuffix = " | " + syntax.namesByJSONType["null"]
			continue
		}
		literals = append(literals, syntax.quote+value.(string)+syntax.quote)
	}
	if syntax.literalsFormat != "" {
		return fmt.Sprintf(syntax.literalsFormat, strings.Join(literals, ", ")) + nullSuffix
	}
	return strings.Join(literals, " | ") + nullSuffix
}

// phpParameterType returns the type declaration of an argument.
func (api *spec) phpParameterType(f field) string {
	switch {
	case f.Required:
		return api.phpNativeType(f.Schema)
	case api.isSwitch(f):
		return "bool|string|null" // For a string, PHP would convert false to an empty value, which a write rejects.
	}
	return "?" + api.phpNativeType(f.Schema)
}

// isSwitch reports whether an argument is a query parameter that is on or off.
func (api *spec) isSwitch(f field) bool {
	return f.InQuery && slices.Contains(api.resolve(f.Schema).Enum, "true")
}

// phpNativeType returns the type declaration that PHP checks at run time. It is less precise than the PHPDoc type.
func (api *spec) phpNativeType(s *schema) string {
	switch resolved := api.resolve(s); {
	case resolved.Items != nil || resolved.Type == "object":
		return "array"
	case resolved.Type == "integer":
		return "int"
	case resolved.Type == "boolean":
		return "bool"
	}
	return "string"
}
