package stockfile

import (
	"errors"
	"io"
	"strconv"
	"strings"

	"github.com/go-json-experiment/json/jsontext"

	"stockade/router/api"
)

// readJSON reads objects: one on each line, or one after the other, or in an array. What is wrong with one line does
// not keep the others.
func (t *table) readJSON(text string) error {
	t.typed, t.columns = true, []column{}
	err := t.objects(text)
	if _, final := errors.AsType[Error](err); err == nil || final {
		return err
	}
	if strings.TrimSpace(text)[0] == '[' {
		return brokenJSON(text, err)
	}
	t.records = t.records[:0]
	number := 0
	for line := range strings.SplitSeq(text, "\n") {
		number++
		before := len(t.records)
		if err := t.objects(line); err != nil {
			t.records = t.records[:before]
			if err := t.keep(record{wrong: []api.FieldError{wrongJSON(err)}}); err != nil {
				return err
			}
		}
		for i := range t.records[before:] {
			t.records[before+i].line = number
		}
	}
	return nil
}

// brokenJSON says in which line an array is no valid JSON.
func brokenJSON(text string, err error) error {
	syntax, _ := errors.AsType[*jsontext.SyntacticError](err)
	if syntax == nil || errors.Is(err, io.ErrUnexpectedEOF) {
		return errorf("is no valid JSON in line %d: it ends too early", 1+strings.Count(strings.TrimSpace(text), "\n"))
	}
	return errorf("is no valid JSON in line %d: %v", 1+strings.Count(text[:syntax.ByteOffset], "\n"), syntax.Err)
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

// objects reads a text with nothing but JSON values. Those of an array are numbered, others have the line on which they
// begin.
func (t *table) objects(text string) error {
	d := jsontext.NewDecoder(strings.NewReader(text))
	array := d.PeekKind() == jsontext.KindBeginArray
	if array {
		if _, err := d.ReadToken(); err != nil {
			return err
		}
	}
	line, seen := 1, 0
	for item := 1; !array || d.PeekKind() != jsontext.KindEndArray; item++ {
		value, err := d.ReadValue()
		if errors.Is(err, io.EOF) && !array {
			return nil
		}
		if err != nil {
			return err
		}
		begin := int(d.InputOffset()) - len(value)
		line += strings.Count(text[seen:begin], "\n")
		seen = begin
		r := t.object(value)
		if r.line = line; array {
			r.line = item
		}
		if err := t.keep(r); err != nil {
			return err
		}
	}
	return nil
}

// object reads one object.
func (t *table) object(value jsontext.Value) (r record) {
	if value.Kind() != jsontext.KindBeginObject {
		r.wrong = []api.FieldError{api.FieldAt("", "must be an object")}
		return r
	}
	d := jsontext.NewDecoder(strings.NewReader(string(value)))
	_, _ = d.ReadToken() // from here on the JSON is valid
	for d.PeekKind() != jsontext.KindEndObject {
		name, _ := d.ReadToken()
		heading := name.String()
		cell, _ := d.ReadValue()
		i := t.named(heading)
		text, wrong := "", "is unknown: leave it out"
		if i >= 0 {
			text, wrong = plainValue(t.columns[i].field, cell)
		}
		if wrong != "" {
			r.wrong = append(r.wrong, api.FieldAt(string(jsontext.Pointer("").AppendToken(heading)), wrong))
			continue
		}
		for len(r.cells) <= i {
			r.cells = append(r.cells, "")
		}
		if r.cells[i] != "" && text != "" {
			r.wrong = append(r.wrong, api.FieldAt(string(jsontext.Pointer("").AppendToken(heading)), "means the same as another field"))
		}
		r.cells[i] = text
	}
	return r
}

// named gives the column for a name; -1: it is unknown.
func (t *table) named(name string) int {
	for i := range t.columns {
		if t.columns[i].heading == name {
			return i
		}
	}
	field := t.meaning(name)
	if field == "" {
		return -1
	}
	for i := range t.columns {
		if t.columns[i].field == field {
			return i
		}
	}
	t.columns = append(t.columns, column{field: field, heading: name, at: -1})
	return len(t.columns) - 1
}

// plainValue gives a JSON value as a cell of a table has it; null is an empty one.
func plainValue(field string, value jsontext.Value) (text, wrong string) {
	switch value.Kind() {
	case jsontext.KindNull:
		return "", ""
	case jsontext.KindString:
		unquoted, _ := jsontext.AppendUnquote(nil, value) // it is valid
		return trim(string(unquoted)), ""
	case jsontext.KindNumber:
		return exact(string(value)), ""
	case jsontext.KindTrue, jsontext.KindFalse:
		if kinds[field] != isText && kinds[field] != isWord {
			return string(value), ""
		}
	case jsontext.KindBeginObject, jsontext.KindBeginArray:
		if kinds[field] == isObject {
			return string(value), ""
		}
	}
	if kinds[field] == isNumber {
		return "", "must be a whole number"
	}
	return "", "must be a string"
}

// exact is a JSON number without a fraction of zeros and an exponent, which mean no doubt here.
func exact(number string) string {
	if !strings.ContainsAny(number, ".eE") {
		return number
	}
	const most = 1 << 53 // whole numbers below are exact
	if f, err := strconv.ParseFloat(number, 64); err == nil && f == float64(int64(f)) && f < most && f > -most {
		return strconv.FormatInt(int64(f), 10)
	}
	return number
}
