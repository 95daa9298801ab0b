package stockfile

import (
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"strings"

	"github.com/go-json-experiment/json/jsontext"

	"stockade/router/api"
)

// mostDepth is how deep objects are looked for.
const mostDepth = 6

// item is an object of a file that should be a row, or what is wrong in its place.
type item struct {
	line   int
	object string
	wrong  []api.FieldError
}

// readJSON reads objects: one on each line, or one after the other, or in an array, wherever that is in the answer of a shop's
// API. What is wrong with one line does not keep the others.
func (t *table) readJSON(text string) error {
	items, err := t.items(text)
	if trimmed := strings.TrimSpace(text); err != nil && (trimmed[0] == '[' || strings.HasPrefix(trimmed, "{\n")) {
		return errorf("is not valid JSON at line %d: %v", 1+strings.Count(text[:min(int(err.ByteOffset), len(text)-1)], "\n"), why(err))
	} else if err != nil {
		items = t.lines(text)
	}
	var names []string
	places := make(map[string]int) // from 1
	for _, it := range items {
		for _, m := range flat(nil, "", it.object, 0) {
			if places[strings.ToLower(m[0])] == 0 && len(names) < mostColumns/2 {
				names = append(names, m[0])
				places[strings.ToLower(m[0])] = len(names)
			}
		}
	}
	t.typed, t.own = true, slices.Contains(names, "on_hand") || slices.Contains(names, "booked")
	t.findColumns(names, nil)
	if t.column("sku") == nil { // each object lacks it
		t.findColumns(append(names, "sku"), nil)
	}
	return t.keep(t.head(t.objects(items, places)), t.objects(items, places))
}

func why(err *jsontext.SyntacticError) string {
	return either(errors.Is(err, io.ErrUnexpectedEOF), "unexpected end of input", err.Err.Error())
}

// tooMany reports whether nothing more needs to be read, since the file will be refused.
func (t *table) tooMany(items []item) bool { return len(items) > MaxRows && !t.Large }

// lines reads each line of a text by itself.
func (t *table) lines(text string) (all []item) {
	for number := 1; text != "" && !t.tooMany(all); number++ {
		var line string
		line, text, _ = strings.Cut(text, "\n")
		some, err := t.items(line)
		if err != nil && errors.Is(err, jsontext.ErrDuplicateName) {
			some = wrongItem(string(err.JSONPointer), "appears more than once")
		} else if err != nil {
			some = wrongItem("", fmt.Sprintf("is not valid JSON at byte %d of the line: %v", err.ByteOffset, why(err)))
		}
		for _, it := range some {
			it.line = number
			all = append(all, it)
		}
	}
	return all
}

func wrongItem(pointer, detail string) []item {
	return []item{{object: "{}", wrong: []api.FieldError{api.FieldAt(pointer, detail)}}}
}

// items reads a text with nothing but JSON values. In a list they are numbered, others have the line on which they begin.
func (t *table) items(text string) (all []item, _ *jsontext.SyntacticError) {
	d := jsontext.NewDecoder(strings.NewReader(text), jsontext.AllowInvalidUTF8(true))
	for line, seen := 1, 0; ; {
		raw, err := d.ReadValue()
		if syntax, _ := errors.AsType[*jsontext.SyntacticError](err); err != nil {
			return all, syntax // nil at the end
		}
		begin := int(d.InputOffset()) - len(raw)
		line, seen = line+strings.Count(text[seen:begin], "\n"), begin
		value := text[begin:d.InputOffset()]
		for _, top := range elements(value) {
			found := t.within(top, 0)
			if found == nil && top[0] == '{' {
				found = []item{{object: top}}
			} else if found == nil {
				found = wrongItem("", "must be an object")
			}
			for _, it := range found {
				it.line = either(value[0] == '[' || len(found) > 1, len(all)+1, line)
				if all = append(all, it); t.tooMany(all) {
					return all, nil
				}
			}
		}
	}
}

// within finds the outermost objects that have a SKU, or else their variants. One with only a "reference" may be the order whose
// lines they are.
func (t *table) within(value string, depth int) (found []item) {
	var variants []item
	best := 0
	for name, part := range parts(value) {
		if field, rank := t.means(name, ""); field == "sku" && !strings.ContainsAny(part[:1], "{[tf") {
			best = max(best, rank)
		} else if depth < mostDepth && kinds[name] != isObject && !t.tooMany(found) {
			inner := t.within(part, depth+1)
			found, variants = append(found, inner...), either(name == "variants", inner, variants)
		}
	}
	if best > 1 {
		found = variants
	}
	if found == nil && best > 0 {
		return []item{{object: value}}
	}
	return found
}

// objects makes rows of items, with a cell for each name.
func (t *table) objects(items []item, places map[string]int) source {
	return func(yield func(*Row, []string) bool) {
		for _, it := range items {
			r, cells := &Row{Lines: []int{it.line}, Errors: it.wrong}, make([]string, len(t.columns))
			for _, m := range flat(nil, "", it.object, 0) {
				at := places[strings.ToLower(m[0])] - 1
				if at >= 0 {
					cells[at] = cellOf(m[1], kinds[t.columns[at].Field])
				}
				if t.own && (at < 0 || !t.columns[at].meant()) && t.Chosen["columns"] == "" { // in the API's own form that is a mistake
					r.Errors = append(r.Errors, api.FieldAt(string(jsontext.Pointer("").AppendToken(m[0])), "is not a known field: remove it"))
				}
			}
			if !yield(r, cells) {
				return
			}
		}
	}
}

// cellOf gives a value as a cell. Odoo writes false for a text that is empty.
func cellOf(value string, k kind) string {
	switch {
	case value == "null" || value == "false" && k == isText:
		return ""
	case value[0] == '"' && strings.Contains(value, `\`):
		text, _ := jsontext.AppendUnquote(nil, value) // what is not UTF-8 is replaced
		return string(text)
	case value[0] == '"':
		return value[1 : len(value)-1]
	case k != 0 && k <= isNumber:
		return unambiguous(value)
	}
	return value
}

// elements are the values in an array, or else the value itself.
func elements(value string) iter.Seq2[string, string] {
	if value[0] == '[' {
		return parts(value)
	}
	return func(yield func(name, part string) bool) { yield("", value) }
}

// parts are the names and values in an object, or the values in an array. The JSON is valid.
func parts(value string) iter.Seq2[string, string] {
	return func(yield func(name, part string) bool) {
		if value[0] != '{' && value[0] != '[' {
			return
		}
		d := jsontext.NewDecoder(strings.NewReader(value), jsontext.AllowInvalidUTF8(true))
		for _, _ = d.ReadToken(); d.PeekKind() != '}' && d.PeekKind() != ']'; {
			name := ""
			if value[0] == '{' {
				token, _ := d.ReadToken()
				name = token.String()
			}
			if part, _ := d.ReadValue(); !yield(name, value[int(d.InputOffset())-len(part):d.InputOffset()]) {
				return
			}
		}
	}
}

// flat adds the names and values of an object to members, as many as a table has columns. Those of an object in it are named outer.inner.
func flat(members [][2]string, outer, object string, depth int) [][2]string {
	for name, value := range parts(object) {
		if len(members) >= mostColumns {
			break
		} else if value[0] == '{' && kinds[name] != isObject && depth < mostDepth {
			members = flat(members, outer+name+".", value, depth+1)
		} else {
			members = append(members, [2]string{outer + name, value})
		}
	}
	return members
}
