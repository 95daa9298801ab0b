// Package input reads the bodies of requests to the HTTP API strictly, and knows what each field and parameter
// may hold.
package input

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"math"
	"math/big"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/go-json-experiment/json/jsontext"

	"stockade/router"
	"stockade/router/api"
)

const (
	// maxFieldErrors is how many errors are listed for one request or one item of a batch:
	// enough to correct a body in one go, few enough to keep the answer small.
	maxFieldErrors = 16

	// usualItem is roughly how many bytes an item of a batch has: by it memory is made for so
	// many as there may be.
	usualItem = 80
)

// Document reads a JSON body into a type of package api. A field that is unknown, given twice,
// of the wrong type or outside its limits is an error. The errors are collected, so that one
// answer lists several; the json package would stop at the first.
//
// It is used by one goroutine at a time, and can be used again.
type Document struct {
	src     bytes.Buffer
	dec     jsontext.Decoder // checks the JSON, before the fields are read from it
	json    jsontext.Value
	at      int    // how much of json was read
	scratch []byte // for strings with escapes
	Patch   bool   // the body is a merge patch (RFC 7396)
	Plain   bool   // SKUs must be as format 3 has them, because a node of that time may get them
	Errors  []api.FieldError
	Refused map[int]error // the items of a batch that are not valid, by their index

	item         int              // the index of the batch item that is being read
	writtenTimes map[int]api.Time // see WrittenTime
}

// object says how to read a struct.
type object struct {
	fields  []*field
	unknown string // the error for any other field
	checked bool   // the type has a method Validate
}

// field says how to read a field of a struct. It is required unless its tag has an option by
// which it may be left out.
type field struct {
	name     string
	index    []int
	required bool
	limit    limit
	item     *object // of a list
}

// objects has an *object for each reflect.Type that was read.
var objects sync.Map

// Prepare panics when limits lacks a field of a body, so that it is noticed at the start.
func Prepare(body reflect.Type) { objectOf(body) }

// objectOf gives the object of a struct type. It panics when limits lacks one of its fields.
func objectOf(t reflect.Type) *object {
	if o, ok := objects.Load(t); ok {
		return o.(*object)
	}
	o := &object{unknown: "is unknown: this request takes no fields"}
	_, o.checked = reflect.New(t).Interface().(validator)
	var names []string
	for _, f := range reflect.VisibleFields(t) {
		if f.Anonymous {
			continue
		}
		name, options, _ := strings.Cut(f.Tag.Get("json"), ",")
		l, ok := limits[t.Name()+"."+name]
		if !ok {
			l, ok = limits[name]
		}
		if !ok {
			panic("limits has no row for " + name)
		}
		read := &field{name: name, index: f.Index, required: options == "", limit: l}
		if f.Type.Kind() == reflect.Slice && f.Type.Elem().Kind() == reflect.Struct {
			read.item = objectOf(f.Type.Elem())
		}
		o.fields, names = append(o.fields, read), append(names, name)
	}
	if len(names) > 0 {
		o.unknown = "is unknown; known fields: " + strings.Join(names, ", ")
	}
	objects.Store(t, o)
	return o
}

// validator is a type whose fields depend on each other.
type validator interface{ Validate() []api.FieldError }

// Read reads body into the struct that into points to.
func (d *Document) Read(body []byte, into any) {
	d.Errors, d.Refused = nil, nil
	d.item, d.writtenTimes = 0, nil
	if d.valid(body) {
		d.at = 0
		v := reflect.ValueOf(into).Elem()
		d.object(objectOf(v.Type()), v)
	}
}

// valid checks that body is one JSON value in UTF-8, in which no object has a name twice.
func (d *Document) valid(body []byte) bool {
	if isPlainJSON(body) {
		d.json = body
		return true
	}
	d.src = *bytes.NewBuffer(body)
	d.dec.Reset(&d.src)
	var err error
	if d.json, err = d.dec.ReadValue(); err != nil {
		d.invalid(err)
		return false
	}
	if _, err = d.dec.ReadToken(); !errors.Is(err, io.EOF) {
		d.wrong("", "has extra data after the JSON object")
		return false
	}
	return true
}

// invalid notes why the JSON is not valid.
func (d *Document) invalid(err error) {
	pointer, detail := "", "is incomplete: unexpected end of JSON input"
	var syntax *jsontext.SyntacticError
	if errors.As(err, &syntax) {
		pointer = string(syntax.JSONPointer)
		switch {
		case errors.Is(err, jsontext.ErrDuplicateName):
			detail = "appears more than once"
		case !errors.Is(err, io.ErrUnexpectedEOF):
			detail = "is not valid JSON at byte " + strconv.FormatInt(syntax.ByteOffset, 10) + ": " + syntax.Err.Error()
		}
	}
	d.wrong(pointer, detail)
}

// wrong notes what is wrong with a part of the value that is being read.
func (d *Document) wrong(part, detail string) {
	if len(d.Errors) < maxFieldErrors {
		d.Errors = append(d.Errors, api.FieldAt(part, detail))
	}
}

// within completes the pointers of errors that were found within a part of a value.
func within(part string, errs []api.FieldError) {
	for _, e := range errs {
		*e.Pointer = "/" + part + *e.Pointer
	}
}

// peek gives the first byte of what is next: a value, a name, or the end of an object or array.
// Because the JSON is valid, commas and colons say no more than spaces do.
func (d *Document) peek() byte {
	for ; ; d.at++ {
		switch c := d.json[d.at]; c {
		case ' ', '\t', '\r', '\n', ',', ':':
		default:
			return c
		}
	}
}

// next reads the next value or name.
func (d *Document) next() jsontext.Value {
	first, start := d.peek(), d.at
	switch first {
	case '{', '[':
		for d.at++; d.peek() != first+2; { // '}' or ']'
			d.next()
		}
		d.at++
	case '"':
		for d.at++; d.json[d.at] != '"'; d.at++ {
			if d.json[d.at] == '\\' {
				d.at++
			}
		}
		d.at++
	default:
		for d.at < len(d.json) && !endsLiteral(d.json[d.at]) {
			d.at++
		}
	}
	return d.json[start:d.at]
}

// endsLiteral reports whether a byte of valid JSON ends a number, true, false or null.
func endsLiteral(c byte) bool { return c <= ' ' || c == ',' || c == ']' || c == '}' }

// value reads the next value, which must be of a kind; nil when it is not.
func (d *Document) value(kind jsontext.Kind, wanted string) jsontext.Value {
	raw := d.next()
	if raw.Kind() == kind {
		return raw
	}
	if raw.Kind() == jsontext.KindNull {
		wanted += ", not null"
	} else if raw.Kind() == jsontext.KindString {
		wanted += ", not a string"
	}
	d.wrong("", "must be "+wanted)
	return nil
}

// enter reads the beginning of an object or array.
func (d *Document) enter(begin jsontext.Kind, wanted string) bool {
	if d.peek() != byte(begin) {
		d.value(begin, wanted)
		return false
	}
	d.at++
	return true
}

// more reports whether the object or array has another part. If not, it reads the end.
func (d *Document) more(end jsontext.Kind) bool {
	if d.peek() != byte(end) {
		return true
	}
	d.at++
	return false
}

// object reads an object into a struct.
func (d *Document) object(o *object, v reflect.Value) {
	if !d.enter(jsontext.KindBeginObject, "an object") {
		return
	}
	before, given := len(d.Errors), uint64(0)
	for d.more(jsontext.KindEndObject) {
		name := d.unquote(d.next())
		i := o.find(name)
		if i < 0 {
			d.unknown(o, string(name))
			continue
		}
		f, n := o.fields[i], len(d.Errors)
		given |= 1 << i
		d.field(f, v.FieldByIndex(f.index))
		within(f.name, d.Errors[n:])
	}
	for i, f := range o.fields {
		if f.required && given&(1<<i) == 0 && given&o.bit(f.limit.or) == 0 {
			d.wrong("/"+cmp.Or(f.limit.or, f.name), "is missing")
		}
	}
	if o.checked && len(d.Errors) == before {
		for _, e := range v.Addr().Interface().(validator).Validate() {
			d.wrong(*e.Pointer, e.Detail)
		}
	}
}

// bit is that of a field among those given; 0: there is no such field.
func (o *object) bit(name string) uint64 {
	if i := o.find([]byte(name)); i >= 0 {
		return 1 << i
	}
	return 0
}

// find gives the index of a field, or -1.
func (o *object) find(name []byte) int {
	for i, f := range o.fields {
		if f.name == string(name) {
			return i
		}
	}
	return -1
}

// unknown notes a field that the object does not have, and skips its value.
func (d *Document) unknown(o *object, name string) {
	detail := o.unknown
	if name == "idempotency_key" {
		detail = "must be sent as the Idempotency-Key header, not in the body"
	}
	d.wrong(string(jsontext.Pointer("").AppendToken(name)), detail)
	d.next()
}

// field reads the value of a field.
func (d *Document) field(f *field, v reflect.Value) {
	if d.Patch && d.peek() == byte(jsontext.KindNull) {
		d.next()
		v.SetZero()
		return
	}
	switch v.Kind() {
	case reflect.String:
		v.SetString(d.text(&f.limit))
	case reflect.Int64:
		if v.Type() == timeType {
			v.SetInt(int64(d.time(f)))
		} else {
			v.SetInt(d.integer(&f.limit))
		}
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		d.field(f, v.Elem())
	case reflect.Bool:
		v.SetBool(d.boolean())
	default:
		if f.item != nil || v.Type().Elem().Kind() == reflect.String {
			d.list(f, v)
		} else {
			v.SetBytes(d.metadata(&f.limit, v.Bytes()))
		}
	}
}

// list reads a list of objects into a slice.
func (d *Document) list(f *field, v reflect.Value) {
	if !d.enter(jsontext.KindBeginArray, "an array") {
		return
	}
	if d.Patch { // it replaces what is there
		v.SetZero()
	}
	if f.limit.batch {
		d.Refused = make(map[int]error)
		v.Grow(min(int(f.limit.max), 1+len(d.json)/usualItem))
	}
	count := 0
	for ; d.more(jsontext.KindEndArray); count++ {
		if count >= int(f.limit.max) {
			d.next()
			continue
		}
		v.Grow(1)
		v.SetLen(count + 1)
		if f.limit.batch {
			d.item = count
		}
		n := len(d.Errors)
		if f.item != nil {
			d.object(f.item, v.Index(count))
		} else { // all lists of texts are of SKUs
			sku := limits["sku"]
			v.Index(count).SetString(d.text(&sku))
		}
		if len(d.Errors) == n {
			continue
		}
		if f.limit.batch { // its pointers are completed when it is answered
			d.Refused[count] = &router.Invalid{Errors: slices.Clone(d.Errors[n:])}
			d.Errors = d.Errors[:n]
			continue
		}
		within(strconv.Itoa(count), d.Errors[n:])
	}
	if count < int(f.limit.min) || count > int(f.limit.max) {
		d.wrong("", "must have "+f.limit.span()+" items, but has "+strconv.Itoa(count))
	}
}

// unquote gives the text of a string, which may be used until the next call.
func (d *Document) unquote(raw jsontext.Value) []byte {
	if bytes.IndexByte(raw, '\\') < 0 {
		return raw[1 : len(raw)-1]
	}
	d.scratch, _ = jsontext.AppendUnquote(d.scratch[:0], raw) // it is valid
	return d.scratch
}

// text reads a string.
func (d *Document) text(l *limit) string {
	raw := d.value(jsontext.KindString, "a string")
	if raw == nil {
		return ""
	}
	text := string(d.unquote(raw))
	if l.name {
		text = Name(text)
	}
	if detail := l.wrong(text, d.Plain); detail != "" {
		d.wrong("", detail)
	}
	return text
}

// integer reads a whole number.
func (d *Document) integer(l *limit) int64 {
	raw := d.value(jsontext.KindNumber, "a whole number")
	if raw == nil {
		return 0
	}
	n, err := strconv.ParseInt(string(raw), 10, 64)
	if err != nil { // 5.0 is 5, as programs write it that have only floats
		exact, ok := new(big.Rat), false
		if f, _ := strconv.ParseFloat(string(raw), 64); len(raw) < 40 && math.Abs(f) < 1e18 && (f != 0 || !bytes.ContainsAny(raw, "eE")) { // else it may take long
			_, ok = exact.SetString(string(raw))
		}
		if ok && exact.IsInt() {
			n, err = exact.Num().Int64(), nil
		}
	}
	switch {
	case err != nil && bytes.ContainsAny(raw, ".eE"):
		d.wrong("", "must be a whole number from "+l.span())
	case err != nil || n < l.min || n > l.max:
		d.wrong("", "must be "+l.span())
	}
	return n
}

func (d *Document) boolean() bool {
	kind := d.next().Kind()
	if kind != jsontext.KindTrue && kind != jsontext.KindFalse {
		d.wrong("", "must be true or false")
	}
	return kind == jsontext.KindTrue
}

var timeType = reflect.TypeFor[api.Time]()

func (d *Document) time(f *field) (at api.Time) {
	raw := d.value(jsontext.KindString, "an RFC 3339 timestamp")
	if raw == nil {
		return 0
	}
	text := d.unquote(raw)
	if at.UnmarshalText(text) != nil || at <= 0 {
		d.wrong("", "must be an RFC 3339 timestamp after 1970, such as 2026-11-27T18:00:00.000Z")
		return at
	}
	if isMovementTime(f.name) {
		return d.movementTime(at, string(text))
	}
	return at
}
