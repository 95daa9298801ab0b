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

// item is a value of a file that should be a row, or what is wrong in its place.
type item struct {
	line  int
	value string
	wrong []api.FieldError
}

// readJSON reads objects: one on each line, or one after the other, or in an array, wherever that is in the answer of a shop's
// API. What is wrong with one line does not keep the others.
func (t *table) readJSON(text string) error {
	items, err := t.items(nil, text, 1)
	if trimmed := strings.TrimSpace(text); err != nil && (trimmed[0] == '[' || strings.HasPrefix(trimmed, "{\n")) {
		return errorf("is no valid JSON in line %d: %v", 1+strings.Count(text[:min(int(err.ByteOffset), len(text)-1)], "\n"), why(err))
	}
	for number, broken := 1, err != nil; broken && text != "" && (t.Large || len(items) <= MaxRows); number++ {
		var line string
		line, text, _ = strings.Cut(text, "\n")
		if items, err = t.items(items, line, number); err != nil {
			detail := fmt.Sprintf("is not valid JSON at byte %d of the line: %v", err.ByteOffset, why(err))
			twice := errors.Is(err, jsontext.ErrDuplicateName)
			items = append(items, item{number, "{}", []api.FieldError{either(twice, api.FieldAt(string(err.JSONPointer), "is given twice"), api.FieldAt("", detail))}})
		}
	}
	var names []string
	places := make(map[string]int) // from 1
	for _, it := range items {
		flat("", it.value, 0, func(name, _ string) {
			if places[strings.ToLower(name)] == 0 && len(names) < mostColumns/2 {
				names = append(names, name)
				places[strings.ToLower(name)] = len(names)
			}
		})
	}
	t.typed, t.own = true, slices.Contains(names, "on_hand") || slices.Contains(names, "booked")
	if t.findColumns(names, nil); t.column("sku") == nil { // each object lacks it
		t.findColumns(append(names, "sku"), nil)
	}
	return t.keep(t.head(t.objects(items, places)), t.objects(items, places))
}

func why(err *jsontext.SyntacticError) string {
	return either(errors.Is(err, io.ErrUnexpectedEOF), "it ends too early", err.Err.Error())
}

// objects makes rows of items, with a cell for each name; null is an empty one.
func (t *table) objects(items []item, places map[string]int) source {
	return func(yield func(Row, []string) bool) {
		for _, it := range items {
			r, cells := Row{Lines: []int{it.line}, Errors: it.wrong}, make([]string, len(t.columns))
			flat("", it.value, 0, func(name, value string) {
				at := places[strings.ToLower(name)] - 1
				if t.own && (at < 0 || !t.columns[at].meant()) && t.Chosen["columns"] == "" { // in the API's own form that is a mistake
					r.Errors = append(r.Errors, api.FieldAt(string(jsontext.Pointer("").AppendToken(name)), "is unknown: leave it out"))
				}
				if at >= 0 && value[0] == '"' {
					text, _ := jsontext.AppendUnquote(nil, value) // what is not UTF-8 is replaced
					cells[at] = string(text)
				} else if at >= 0 && value != "null" {
					cells[at] = either(kinds[t.columns[at].Field] == isText, value, exact(value))
				}
			})
			if !yield(r, cells) {
				return
			}
		}
	}
}

// items adds those of a text with nothing but JSON values. In a list they are numbered, others have the line on which they begin.
func (t *table) items(had []item, text string, line int) ([]item, *jsontext.SyntacticError) {
	d, all := jsontext.NewDecoder(strings.NewReader(text), jsontext.AllowInvalidUTF8(true)), had
	for seen := 0; t.Large || len(all) <= MaxRows; {
		raw, err := d.ReadValue()
		if syntax, _ := errors.AsType[*jsontext.SyntacticError](err); err != nil {
			return either(syntax == nil, all, had), syntax
		}
		begin := int(d.InputOffset()) - len(raw)
		line, seen = line+strings.Count(text[seen:begin], "\n"), begin
		for _, top := range parts(either(raw[0] == '[', string(raw), "["+string(raw)+"]")) {
			found := t.within(top, 0)
			for _, value := range either(found == nil, []string{top}, found) {
				if t.Large || len(all) <= MaxRows {
					wrong := either(value[0] == '{', nil, []api.FieldError{api.FieldAt("", "must be an object")})
					all = append(all, item{either(raw[0] == '[' || len(found) > 1, len(all)+1, line), either(wrong == nil, value, "{}"), wrong})
				}
			}
		}
	}
	return all, nil
}

// within finds the outermost objects that have a SKU. One with only a "reference" may be the order whose lines they are.
func (t *table) within(value string, depth int) (found []string) {
	best := 0
	for name, part := range parts(value) {
		if field, rank := t.means(name, ""); field == "sku" && !strings.ContainsAny(part[:1], "{[tf") && rank > 1 {
			return []string{value}
		} else if field == "sku" {
			best = rank
		} else if depth < mostDepth && kinds[name] != isObject {
			found = append(found, t.within(part, depth+1)...)
		}
	}
	return either(found == nil && best > 0, []string{value}, found)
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

// flat visits the members of an object. Those of an object in it are named outer.inner.
func flat(outer, object string, depth int, visit func(name, value string)) {
	for name, value := range parts(object) {
		if value[0] == '{' && kinds[name] != isObject && depth < mostDepth {
			flat(outer+name+".", value, depth+1, visit)
		} else {
			visit(outer+name, value)
		}
	}
}
