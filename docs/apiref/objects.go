package main

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"golang.org/x/text/language"
	"golang.org/x/text/message"

	"stockade/docs"
)

var fieldHeadings = []string{"Field", "Type", "Description"}

// objectsPage describes the objects that the other pages link to, and the objects nested in them.
func (r *renderer) objectsPage() string {
	// Describing an object can link to further objects.
	fields := make(map[string][][]string)
	for len(fields) < len(r.linkedObjects) {
		for _, name := range slices.Collect(maps.Keys(r.linkedObjects)) {
			fields[name] = r.fieldRows(r.Components.Schemas[name], "")
		}
	}
	p := newPage("Objects")
	p.addf("This page lists the objects that the operations in the [API reference](%s) accept and return. "+
		"In a response, a required field is always present, and any other field can be absent.", indexPage)
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		p.addf("## %s", name)
		p.add(r.Components.Schemas[name].Description)
		p.addTable(fieldHeadings, fields[name])
	}
	return p.String()
}

// objectLink returns a link to a named object and ensures that the objects page describes it.
func (r *renderer) objectLink(name string) string {
	r.linkedObjects[name] = true
	return fmt.Sprintf("[%s](%s#%s)", name, objectsPage, docs.Anchor(name))
}

// fieldRows returns a table row for each field of an object. The fields of unnamed nested
// objects follow their parent, with its name as a prefix.
func (r *renderer) fieldRows(object *schema, prefix string) [][]string {
	object = r.resolveSchema(object)
	var rows [][]string
	for _, property := range object.Properties {
		name, field := prefix+property.name, property.value
		rows = append(rows, []string{
			"`" + name + "`",
			r.describeType(field, slices.Contains(object.Required, property.name)),
			r.describe(r.resolveSchema(field).Description, field),
		})
		if field.Items != nil {
			name, field = name+"[]", field.Items
		}
		if field.Ref == "" {
			rows = append(rows, r.fieldRows(field, name+".")...)
		}
	}
	return rows
}

func (r *renderer) describeType(sc *schema, required bool) string {
	if required {
		return r.typeName(sc) + ", required"
	}
	return r.typeName(sc)
}

// typeName returns the type of a schema in words. Named objects are links.
func (r *renderer) typeName(sc *schema) string {
	resolved := r.resolveSchema(sc)
	if sc.Ref != "" && len(resolved.Properties) > 0 {
		return r.objectLink(path.Base(sc.Ref))
	}
	var names []string
	for _, alternative := range resolved.AnyOf {
		names = append(names, r.typeName(alternative))
	}
	types, isList := resolved.Type.([]any)
	if !isList && resolved.Type != nil {
		types = []any{resolved.Type}
	}
	for _, t := range types {
		switch {
		case t == "array" && resolved.Items != nil:
			names = append(names, "array of "+r.typeName(resolved.Items))
		case t == "string" && resolved.Format == "date-time":
			names = append(names, "timestamp")
		case t == "string" && resolved.Format == "binary":
			names = append(names, "binary")
		default:
			names = append(names, fmt.Sprint(t))
		}
	}
	return strings.Join(names, " or ")
}

// describe extends a description with sentences on the schema's allowed values, bounds and default.
func (r *renderer) describe(description string, sc *schema) string {
	sc = r.resolveSchema(sc)
	text := description + describeValues(sc.Enum)
	if sc.Items != nil {
		text += describeValues(r.resolveSchema(sc.Items).Enum)
	}
	text += describeBounds(description, "Range", sc.Minimum, sc.Maximum)
	text += describeBounds(description, "Length", sc.MinLength, sc.MaxLength)
	text += describeBounds(description, "Items", sc.MinItems, sc.MaxItems)
	if sc.Default != nil {
		text += fmt.Sprintf(" Default: `%s`.", strings.Trim(string(sc.Default), `"`))
	}
	return text
}

func describeValues(enum []any) string {
	var values []string
	for _, value := range enum {
		if value != "" && value != nil {
			values = append(values, fmt.Sprintf("`%v`", value))
		}
	}
	if len(values) == 0 {
		return ""
	}
	return " Values: " + strings.Join(values, ", ") + "."
}

// describeBounds returns "" if there is no upper bound, or if the description already states it.
func describeBounds(description, label string, low, high *int64) string {
	english := message.NewPrinter(language.English) // separates thousands
	switch {
	case high == nil, strings.Contains(description, english.Sprintf(" to %d ", *high)):
		return ""
	case low == nil:
		return english.Sprintf(" %s: at most %d.", label, *high)
	}
	return english.Sprintf(" %s: %d to %d.", label, *low, *high)
}
