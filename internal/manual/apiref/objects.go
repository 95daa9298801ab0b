package main

import (
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/text/language"
	"golang.org/x/text/message"

	"stockade/internal/manual"
)

var fieldTableHeadings = []string{"Field", "Type", "Description"}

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
		"In a request, you must send every field that is marked as required. "+
		"In a response, a required field is always present, and any other field can be absent.", indexPage)
	names := slices.SortedFunc(maps.Keys(fields), func(a, b string) int {
		return strings.Compare(strings.ToLower(a), strings.ToLower(b))
	})
	var index []string
	for _, name := range names {
		index = append(index, fmt.Sprintf("[%s](#%s)", name, manual.Anchor(name)))
	}
	p.add(strings.Join(index, " ·\n"))
	for _, name := range names {
		p.addf("## %s", name)
		p.add(r.linkReplacer.Replace(r.Components.Schemas[name].Description))
		p.addTable(fieldTableHeadings, fields[name])
	}
	return p.String()
}

// objectLink returns a link to a named object and ensures that the objects page describes it.
func (r *renderer) objectLink(name string) string {
	r.linkedObjects[name] = true
	return fmt.Sprintf("[%s](%s#%s)", name, objectsPage, manual.Anchor(name))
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
			r.describeWithConstraints(r.resolveSchema(field).Description, field),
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
	var names []string
	if len(resolved.AnyOf) > 0 {
		for _, form := range resolved.AnyOf {
			names = append(names, r.typeName(form))
		}
		return strings.Join(names, " or ")
	}
	if sc.Ref != "" && len(resolved.Properties) > 0 {
		return r.objectLink(path.Base(sc.Ref))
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

// describeWithConstraints extends a description with sentences on the schema's allowed values and bounds.
func (r *renderer) describeWithConstraints(description string, sc *schema) string {
	sc = r.resolveSchema(sc)
	text := r.linkReplacer.Replace(description) + describeEnumValues(description, sc)
	if sc.Items != nil {
		text += describeEnumValues(description, r.resolveSchema(sc.Items))
	}
	text += describeBounds(description, "Range", sc.Minimum, sc.Maximum)
	text += describeBounds(description, "Length in bytes", sc.MinLength, sc.MaxLength)
	text += describeBounds(description, "Number of items", sc.MinItems, sc.MaxItems)
	return text
}

// describeEnumValues lists the values of an enum, or links to them. It returns "" if the description names them all.
func describeEnumValues(description string, sc *schema) string {
	if sc.EnumGuidePath != "" {
		return fmt.Sprintf(" See the [list of values](../%s).", sc.EnumGuidePath)
	}
	var values []string
	for _, value := range sc.Enum {
		if value != "" && value != nil {
			values = append(values, fmt.Sprintf("`%v`", value))
		}
	}
	if !slices.ContainsFunc(values, func(value string) bool { return !strings.Contains(description, value) }) {
		return ""
	}
	return " Values: " + strings.Join(values, ", ") + "."
}

// statedMaximumPattern matches the upper bound in phrases such as "up to 255 bytes" and "from 1 to 1,000".
var statedMaximumPattern = regexp.MustCompile(` to (\d+(?:,\d{3})*)`)

// describeBounds returns a sentence that states the bounds of a value. It returns "" if there is no upper bound, or if
// the description already states it.
func describeBounds(description, label string, low, high *int64) string {
	if high == nil {
		return ""
	}
	english := message.NewPrinter(language.English) // separates thousands
	for _, match := range statedMaximumPattern.FindAllStringSubmatch(description, -1) {
		if match[1] == english.Sprint(*high) {
			return ""
		}
	}
	if low == nil {
		return english.Sprintf(" %s: at most %d.", label, *high)
	}
	return english.Sprintf(" %s: %d to %d.", label, *low, *high)
}
