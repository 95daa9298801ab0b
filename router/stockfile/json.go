package stockfile

import (
	"errors"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/go-json-experiment/json/jsontext"

	"stockade/router/api"
)

// mostFields is how many different names the objects of a file may have, and mostDepth how deep they are looked for.
const mostFields, mostDepth = 1000, 6

// item is an object of a file: the names and the cells of its members.
type item struct {
	record
	members [][2]string
}

// readJSON reads objects: one on each line, or one after the other, or in an array, wherever that is in the answer of a shop's
// API. What is wrong with one line does not keep the others.
func (t *table) readJSON(text string) error {
	items, err := t.items(text)
	if trimmed := strings.TrimSpace(text); err != nil && (trimmed[0] == '[' || strings.HasPrefix(trimmed, "{\n")) {
		if syntax, _ := errors.AsType[*jsontext.SyntacticError](err); syntax != nil && !errors.Is(err, io.ErrUnexpectedEOF) {
			return errorf("is no valid JSON in line %d: %v", 1+strings.Count(text[:syntax.ByteOffset], "\n"), syntax.Err)
		}
		return errorf("is no valid JSON in line %d: it ends too early", 1+strings.Count(trimmed, "\n"))
	} else if err != nil {
		number := 0
		for line := range strings.SplitSeq(text, "\n") {
			if number++; len(items) > MaxRows && !t.Large {
				return errTooLong
			}
			some, err := t.items(line)
			if err != nil {
				some = []item{{record: record{wrong: []api.FieldError{wrongJSON(err)}}}}
			}
			for _, it := range some {
				it.line = number
				items = append(items, it)
			}
		}
	}
	return t.addItems(items)
}

// addItems makes a table of objects, with a column for each name.
func (t *table) addItems(items []item) error {
	var names []string
	places := make(map[string]int)
	for _, it := range items {
		for _, m := range it.members {
			if _, known := places[strings.ToLower(m[0])]; !known && len(names) < mostFields {
				places[strings.ToLower(m[0])], names = len(names), append(names, m[0])
			}
		}
	}
	t.typed, t.own = true, slices.Contains(names, fieldOnHand) || slices.Contains(names, fieldBooked)
	t.findColumns(names, nil)
	if t.column(fieldSKU) == nil { // each object lacks it
		t.columns = append(t.columns, &column{field: fieldSKU, at: -1, typed: true})
	}
	rows := func(yield func(record, []string) bool) {
		for _, it := range items {
			cells := make([]string, len(names))
			for _, m := range it.members {
				at, known := places[strings.ToLower(m[0])]
				if known {
					cells[at] = m[1]
				}
				if t.own && (!known || t.all[at].field == "") && t.Chosen["columns"] == "" { // in the API's own form that is a mistake
					it.wrong = append(it.wrong, api.FieldAt(string(jsontext.Pointer("").AppendToken(m[0])), "is unknown: leave it out"))
				}
			}
			if !yield(it.record, cells) {
				return
			}
		}
	}
	if err := t.begin(t.head(rows)); err != nil {
		return err
	}
	return t.addAll(rows)
}

// wrongJSON says where a line is no valid JSON.
func wrongJSON(err error) api.FieldError {
	syntax, _ := errors.AsType[*jsontext.SyntacticError](err)
	switch {
	case errors.Is(err, jsontext.ErrDuplicateName):
		return api.FieldAt(string(syntax.JSONPointer), "is given twice")
	case syntax != nil && !errors.Is(err, io.ErrUnexpectedEOF):
		return api.FieldAt("", "is not valid JSON at byte "+strconv.FormatInt(syntax.ByteOffset, 10)+" of the line: "+syntax.Err.Error())
	}
	return api.FieldAt("", "is incomplete: the JSON ends too early")
}

// items reads a text with nothing but JSON values. Objects in a list are numbered, others have the line on which they begin.
func (t *table) items(text string) (all []item, err error) {
	d := jsontext.NewDecoder(strings.NewReader(text), jsontext.AllowInvalidUTF8(true))
	for line, seen := 1, 0; ; {
		value, err := d.ReadValue()
		if errors.Is(err, io.EOF) || len(all) > MaxRows && !t.Large {
			return all, nil
		} else if err != nil {
			return nil, err
		}
		begin := int(d.InputOffset()) - len(value)
		line, seen = line+strings.Count(text[seen:begin], "\n"), begin
		found := t.listed(text[begin : begin+len(value)])
		for i := range found {
			if found[i].line = line; len(found) > 1 || value[0] == '[' {
				found[i].line = len(all) + i + 1
			}
		}
		all = append(all, found...)
	}
}

// listed gives the items of a value at the top. There, and in a list there, every value is meant to be one or to have some.
func (t *table) listed(top string) (all []item) {
	values := [][2]string{{"", top}}
	if top[0] == '[' {
		values = partsOf(top, either(t.Large, len(top), MaxRows+1))
	}
	for _, v := range values {
		if found := t.within(v[1], 0); found != nil {
			all = append(all, found...)
		} else if v[1][0] == '{' {
			all = append(all, item{members: flat("", v[1], 0)})
		} else {
			all = append(all, item{record: record{wrong: []api.FieldError{api.FieldAt("", "must be an object")}}})
		}
	}
	return all
}

// within finds the outermost objects that have a SKU. One with only a "reference" may be the order whose lines they are.
func (t *table) within(value string, depth int) (found []item) {
	parts, best := partsOf(value, either(t.Large, len(value), MaxRows+1)), 0
	for _, p := range parts {
		if field, rank := t.means(p[0], -2); field == fieldSKU && !strings.ContainsAny(p[1][:1], "{[tf") {
			best = max(best, rank)
		}
	}
	for _, p := range parts {
		if best <= 1 && depth < mostDepth && kinds[p[0]] != isObject && (len(found) <= MaxRows || t.Large) {
			found = append(found, t.within(p[1], depth+1)...)
		}
	}
	if best > 0 && found == nil {
		return []item{{members: flat("", value, 0)}}
	}
	return found
}

// partsOf gives the names and values in an object, or the values in an array, so many at most. The JSON is valid.
func partsOf(value string, most int) (parts [][2]string) {
	if value[0] != '{' && value[0] != '[' {
		return nil
	}
	d := jsontext.NewDecoder(strings.NewReader(value), jsontext.AllowInvalidUTF8(true))
	for _, _ = d.ReadToken(); byte(d.PeekKind()) != value[0]+2 && len(parts) < most; { // to '}' or ']'
		var name string
		if value[0] == '{' {
			token, _ := d.ReadToken()
			name = token.String()
		}
		part, _ := d.ReadValue()
		parts = append(parts, [2]string{name, value[int(d.InputOffset())-len(part) : d.InputOffset()]})
	}
	return parts
}

// flat makes cells of the members of an object; null is an empty one. Those of an object in it are named outer.inner.
func flat(outer, object string, depth int) (members [][2]string) {
	for _, p := range partsOf(object, mostFields) {
		switch value := p[1]; {
		case value[0] == '{' && kinds[p[0]] != isObject && depth < mostDepth:
			members = append(members, flat(outer+p[0]+".", value, depth+1)...)
			continue
		case value == "null":
			p[1] = ""
		case value[0] == '"' && strings.Contains(value, `\`):
			text, _ := jsontext.AppendUnquote(nil, value)
			p[1] = strings.ReplaceAll(string(text), stored, "\uFFFD")
		case value[0] == '"':
			p[1] = value[1 : len(value)-1]
		case value[0] == '-' || value[0] >= '0' && value[0] <= '9':
			p[1] = value + stored + exact(value)
		}
		members = append(members, [2]string{outer + p[0], p[1]})
	}
	return members
}
