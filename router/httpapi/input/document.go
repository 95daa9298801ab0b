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

	// typicalItemBytes is roughly how many bytes an item of a batch has: by it memory is made for so
	// many as there may be.
	typicalItemBytes = 80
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
	offset  int    // how much of json was read
	scratch []byte // for strings with escapes
	Patch   bool   // the body is a merge patch (RFC 7396)
	Plain   bool   // SKUs must be as format 3 has them, because a node of that time may get them
	Errors  []api.FieldError
	Refused map[int]error // the items of a batch that are not valid, by their index

	itemIndex    int              // the index of the batch item that is being read
	writtenTimes map[int]api.Time // see WrittenTime
}

// objectSchema says how to read a struct.
type objectSchema struct {
	fields             []*fieldSchema
	unknownFieldDetail string // the error for any other field
	hasValidate        bool   // the type has a method Validate
}

// fieldSchema says how to read a field of a struct. It is required unless its tag has an option by
// which it may be left out.
type fieldSchema struct {
	name       string
	index      []int
	required   bool
	constraint constraint
	itemSchema *objectSchema // of a list
}

// schemaCache has an *object for each reflect.Type that was read.
var schemaCache sync.Map

// Prepare panics when limits lacks a field of a body, so that it is noticed at the start.
func Prepare(body reflect.Type) { schemaOf(body) }

// schemaOf gives the object of a struct type. It panics when limits lacks one of its fields.
func schemaOf(t reflect.Type) *objectSchema {
	if o, ok := schemaCache.Load(t); ok {
		return o.(*objectSchema)
	}
	o := &objectSchema{unknownFieldDetail: "is unknown: this request takes no fields"}
	_, o.hasValidate = reflect.New(t).Interface().(validator)
	var names []string
	for _, f := range reflect.VisibleFields(t) {
		if f.Anonymous {
			continue
		}
		name, options, _ := strings.Cut(f.Tag.Get("json"), ",")
		l, ok := constraints[t.Name()+"."+name]
		if !ok {
			l, ok = constraints[name]
		}
		if !ok {
			panic("limits has no row for " + name)
		}
		schema := &fieldSchema{name: name, index: f.Index, required: options == "", constraint: l}
		if f.Type.Kind() == reflect.Slice && f.Type.Elem().Kind() == reflect.Struct {
			schema.itemSchema = schemaOf(f.Type.Elem())
		}
		o.fields, names = append(o.fields, schema), append(names, name)
	}
	if len(names) > 0 {
		o.unknownFieldDetail = "is unknown; known fields: " + strings.Join(names, ", ")
	}
	schemaCache.Store(t, o)
	return o
}

// validator is a type whose fields depend on each other.
type validator interface{ Validate() []api.FieldError }

// Read reads body into the struct that into points to.
func (d *Document) Read(body []byte, into any) {
	d.Errors, d.Refused = nil, nil
	d.itemIndex, d.writtenTimes = 0, nil
	if d.checkSyntax(body) {
		d.offset = 0
		v := reflect.ValueOf(into).Elem()
		d.readObject(schemaOf(v.Type()), v)
	}
}

// checkSyntax checks that body is one JSON value in UTF-8, in which no object has a name twice.
func (d *Document) checkSyntax(body []byte) bool {
	if isPlainJSON(body) {
		d.json = body
		return true
	}
	d.src = *bytes.NewBuffer(body)
	d.dec.Reset(&d.src)
	var err error
	if d.json, err = d.dec.ReadValue(); err != nil {
		d.addSyntaxError(err)
		return false
	}
	if _, err = d.dec.ReadToken(); !errors.Is(err, io.EOF) {
		d.addError("", "has extra data after the JSON object")
		return false
	}
	return true
}

// addSyntaxError notes why the JSON is not valid.
func (d *Document) addSyntaxError(err error) {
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
	d.addError(pointer, detail)
}

// addError notes what is wrong with a part of the value that is being read.
func (d *Document) addError(pointer, detail string) {
	if len(d.Errors) < maxFieldErrors {
		d.Errors = append(d.Errors, api.FieldAt(pointer, detail))
	}
}

// prefixPointers completes the pointers of errors that were found within a part of a value.
func prefixPointers(segment string, errs []api.FieldError) {
	for _, e := range errs {
		*e.Pointer = "/" + segment + *e.Pointer
	}
}

// peek gives the first byte of what is next: a value, a name, or the end of an object or array.
// Because the JSON is valid, commas and colons say no more than spaces do.
func (d *Document) peek() byte {
	for ; ; d.offset++ {
		switch c := d.json[d.offset]; c {
		case ' ', '\t', '\r', '\n', ',', ':':
		default:
			return c
		}
	}
}

// nextValue reads the next value or name.
func (d *Document) nextValue() jsontext.Value {
	first, start := d.peek(), d.offset
	switch first {
	case '{', '[':
		for d.offset++; d.peek() != first+2; { // '}' or ']'
			d.nextValue()
		}
		d.offset++
	case '"':
		for d.offset++; d.json[d.offset] != '"'; d.offset++ {
			if d.json[d.offset] == '\\' {
				d.offset++
			}
		}
		d.offset++
	default:
		for d.offset < len(d.json) && !endsLiteral(d.json[d.offset]) {
			d.offset++
		}
	}
	return d.json[start:d.offset]
}

// endsLiteral reports whether a byte of valid JSON ends a number, true, false or null.
func endsLiteral(c byte) bool { return c <= ' ' || c == ',' || c == ']' || c == '}' }

// readValueOfKind reads the next value, which must be of a kind; nil when it is not.
func (d *Document) readValueOfKind(kind jsontext.Kind, wanted string) jsontext.Value {
	raw := d.nextValue()
	if raw.Kind() == kind {
		return raw
	}
	if raw.Kind() == jsontext.KindNull {
		wanted += ", not null"
	} else if raw.Kind() == jsontext.KindString {
		wanted += ", not a string"
	}
	d.addError("", "must be "+wanted)
	return nil
}

// enterContainer reads the beginning of an object or array.
func (d *Document) enterContainer(begin jsontext.Kind, wanted string) bool {
	if d.peek() != byte(begin) {
		d.readValueOfKind(begin, wanted)
		return false
	}
	d.offset++
	return true
}

// hasMoreElements reports whether the object or array has another part. If not, it reads the end.
func (d *Document) hasMoreElements(end jsontext.Kind) bool {
	if d.peek() != byte(end) {
		return true
	}
	d.offset++
	return false
}

// readObject reads an object into a struct.
func (d *Document) readObject(o *objectSchema, v reflect.Value) {
	if !d.enterContainer(jsontext.KindBeginObject, "an object") {
		return
	}
	before, given := len(d.Errors), uint64(0)
	for d.hasMoreElements(jsontext.KindEndObject) {
		name := d.unquote(d.nextValue())
		i := o.fieldIndex(name)
		if i < 0 {
			d.rejectUnknownField(o, string(name))
			continue
		}
		f, n := o.fields[i], len(d.Errors)
		given |= 1 << i
		d.readField(f, v.FieldByIndex(f.index))
		prefixPointers(f.name, d.Errors[n:])
	}
	for i, f := range o.fields {
		if f.required && given&(1<<i) == 0 && given&o.fieldMask(f.constraint.alternative) == 0 {
			d.addError("/"+cmp.Or(f.constraint.alternative, f.name), "is missing")
		}
	}
	if o.hasValidate && len(d.Errors) == before {
		for _, e := range v.Addr().Interface().(validator).Validate() {
			d.addError(*e.Pointer, e.Detail)
		}
	}
}

// fieldMask is that of a field among those given; 0: there is no such field.
func (o *objectSchema) fieldMask(name string) uint64 {
	if i := o.fieldIndex([]byte(name)); i >= 0 {
		return 1 << i
	}
	return 0
}

// fieldIndex gives the index of a field, or -1.
func (o *objectSchema) fieldIndex(name []byte) int {
	for i, f := range o.fields {
		if f.name == string(name) {
			return i
		}
	}
	return -1
}

// rejectUnknownField notes a field that the object does not have, and skips its value.
func (d *Document) rejectUnknownField(o *objectSchema, name string) {
	detail := o.unknownFieldDetail
	if name == "idempotency_key" {
		detail = "must be sent as the Idempotency-Key header, not in the body"
	}
	d.addError(string(jsontext.Pointer("").AppendToken(name)), detail)
	d.nextValue()
}

// readField reads the value of a field.
func (d *Document) readField(f *fieldSchema, v reflect.Value) {
	if d.Patch && d.peek() == byte(jsontext.KindNull) {
		d.nextValue()
		v.SetZero()
		return
	}
	switch v.Kind() {
	case reflect.String:
		v.SetString(d.readString(&f.constraint))
	case reflect.Int64:
		if v.Type() == timeType {
			v.SetInt(int64(d.readTime(f)))
		} else {
			v.SetInt(d.readInteger(&f.constraint))
		}
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		d.readField(f, v.Elem())
	case reflect.Bool:
		v.SetBool(d.readBool())
	default:
		if f.itemSchema != nil || v.Type().Elem().Kind() == reflect.String {
			d.readList(f, v)
		} else {
			v.SetBytes(d.readMetadata(&f.constraint, v.Bytes()))
		}
	}
}

// readList reads a list of objects into a slice.
func (d *Document) readList(f *fieldSchema, v reflect.Value) {
	if !d.enterContainer(jsontext.KindBeginArray, "an array") {
		return
	}
	if d.Patch { // it replaces what is there
		v.SetZero()
	}
	if f.constraint.isBatch {
		d.Refused = make(map[int]error)
		v.Grow(min(int(f.constraint.max), 1+len(d.json)/typicalItemBytes))
	}
	count := 0
	for ; d.hasMoreElements(jsontext.KindEndArray); count++ {
		if count >= int(f.constraint.max) {
			d.nextValue()
			continue
		}
		v.Grow(1)
		v.SetLen(count + 1)
		if f.constraint.isBatch {
			d.itemIndex = count
		}
		n := len(d.Errors)
		if f.itemSchema != nil {
			d.readObject(f.itemSchema, v.Index(count))
		} else { // all lists of texts are of SKUs
			sku := constraints["sku"]
			v.Index(count).SetString(d.readString(&sku))
		}
		if len(d.Errors) == n {
			continue
		}
		if f.constraint.isBatch { // its pointers are completed when it is answered
			d.Refused[count] = &router.Invalid{Errors: slices.Clone(d.Errors[n:])}
			d.Errors = d.Errors[:n]
			continue
		}
		prefixPointers(strconv.Itoa(count), d.Errors[n:])
	}
	if count < int(f.constraint.min) || count > int(f.constraint.max) {
		d.addError("", "must have "+f.constraint.rangeText()+" items, but has "+strconv.Itoa(count))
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

// readString reads a string.
func (d *Document) readString(l *constraint) string {
	raw := d.readValueOfKind(jsontext.KindString, "a string")
	if raw == nil {
		return ""
	}
	text := string(d.unquote(raw))
	if l.isSKUName {
		text = Name(text)
	}
	if detail := l.checkText(text, d.Plain); detail != "" {
		d.addError("", detail)
	}
	return text
}

// readInteger reads a whole number.
func (d *Document) readInteger(l *constraint) int64 {
	raw := d.readValueOfKind(jsontext.KindNumber, "a whole number")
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
		d.addError("", "must be a whole number from "+l.rangeText())
	case err != nil || n < l.min || n > l.max:
		d.addError("", "must be "+l.rangeText())
	}
	return n
}

func (d *Document) readBool() bool {
	kind := d.nextValue().Kind()
	if kind != jsontext.KindTrue && kind != jsontext.KindFalse {
		d.addError("", "must be true or false")
	}
	return kind == jsontext.KindTrue
}

var timeType = reflect.TypeFor[api.Time]()

func (d *Document) readTime(f *fieldSchema) (at api.Time) {
	raw := d.readValueOfKind(jsontext.KindString, "an RFC 3339 timestamp")
	if raw == nil {
		return 0
	}
	text := d.unquote(raw)
	if at.UnmarshalText(text) != nil || at <= 0 {
		d.addError("", "must be an RFC 3339 timestamp after 1970, such as 2026-11-27T18:00:00.000Z")
		return at
	}
	if isMovementTime(f.name) {
		return d.adjustMovementTime(at, string(text))
	}
	return at
}
