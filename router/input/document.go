// Package input strictly decodes the request bodies of the HTTP API, and defines the valid values of every field
// and parameter.
package input

import (
	"bytes"
	"cmp"
	"encoding/json/jsontext"
	"errors"
	"io"
	"math"
	"math/big"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"

	"stockade/router"
	"stockade/router/api"
)

const (
	// maxFieldErrors limits the errors that are listed for one request or batch item. It is enough to fix a body in
	// one attempt, and keeps the response small.
	maxFieldErrors = 16
	// maxDetailedBatchItems is the number of a batch's invalid items for which all errors are listed. Each further item
	// has only its first error.
	maxDetailedBatchItems = 16

	// minEstimatedItemBytes is about the size of a confirmation in a batch. It limits the list that a body with a
	// short first item can preallocate.
	minEstimatedItemBytes = 40
)

// Decoder decodes a JSON body into a type of package api. A field that is unknown, repeated, of the wrong type or
// outside its limits is an error. Unlike the json package, a Decoder continues after an error, so that one response
// can list several.
//
// A Decoder can be reused, but is not safe for concurrent use.
type Decoder struct {
	syntaxCheckerInput bytes.Buffer
	syntaxChecker      jsontext.Decoder // It validates the syntax before any field is read.
	json               jsontext.Value
	offset             int    // The read position in json.
	scratch            []byte // A buffer for unescaping strings.
	IsMergePatch       bool   // The body is a JSON merge patch (RFC 7396).
	Errors             []api.FieldError
	BatchItemErrors    map[int]error // The errors of invalid batch items, by index.

	itemIndex              int              // The index of the batch item that is being read.
	unroundedMovementTimes map[int]api.Time // See UnroundedMovementTime.
}

// objectSchema describes how to decode a JSON object into a struct type.
type objectSchema struct {
	fields             []*fieldSchema
	unknownFieldDetail string // The error detail for a field that is not in fields.
	hasValidate        bool   // The type implements validator.
}

// fieldSchema describes how to decode one field of a struct. A field is required unless its JSON tag has an option
// such as omitempty.
type fieldSchema struct {
	name       string
	index      []int
	required   bool
	constraint constraint
	itemSchema *objectSchema // itemSchema is set only for a list of objects.
}

// schemaCache maps each reflect.Type that has been decoded to its *objectSchema.
var schemaCache sync.Map

// routeBodyTypes has the body types of the route table, which the tests walk.
var routeBodyTypes = make(map[reflect.Type]bool)

// RegisterBodyType builds the schema of a route's body type in advance. It panics if constraints lacks one of the type's
// fields, so that this mistake shows at startup. Call it only while packages are initialized.
func RegisterBodyType(body reflect.Type) {
	schemaOf(body)
	routeBodyTypes[body] = true
}

// schemaOf returns the schema of a struct type. It panics if constraints lacks one of the type's fields.
func schemaOf(t reflect.Type) *objectSchema {
	if o, ok := schemaCache.Load(t); ok {
		return o.(*objectSchema)
	}
	o := &objectSchema{unknownFieldDetail: "is unknown: this request takes no fields"}
	_, o.hasValidate = reflect.TypeAssert[validator](reflect.New(t))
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
		if !ok && needsConstraint(f.Type) {
			panic(t.Name() + "." + name + ` has no limits: give it a range or choices in openapi.json, and run "go generate ./router/input"`)
		}
		schema := &fieldSchema{name: name, index: f.Index, required: options == "", constraint: l}
		if f.Type.Kind() == reflect.Slice && f.Type.Elem().Kind() == reflect.Struct {
			schema.itemSchema = schemaOf(f.Type.Elem())
		}
		o.fields = append(o.fields, schema)
		names = append(names, name)
	}
	if len(names) > 0 {
		o.unknownFieldDetail = "is unknown; known fields: " + strings.Join(names, ", ")
	}
	schemaCache.Store(t, o)
	return o
}

// needsConstraint reports whether a field of this type can have invalid values that the type alone does not define.
func needsConstraint(t reflect.Type) bool {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t.Kind() != reflect.Bool && t != timeType
}

// validator is implemented by body types that have rules involving several fields.
type validator interface{ Validate() []api.FieldError }

// Read decodes body into the struct that into points to. It replaces Errors and BatchItemErrors with the errors that
// it finds.
func (d *Decoder) Read(body []byte, into any) {
	d.Errors, d.BatchItemErrors = nil, nil
	d.itemIndex, d.unroundedMovementTimes = 0, nil
	if d.checkSyntax(body) {
		d.offset = 0
		v := reflect.ValueOf(into).Elem()
		d.readObject(schemaOf(v.Type()), v)
	}
}

// checkSyntax reports whether body is exactly one JSON value in UTF-8, without duplicate names in any object. If
// so, it sets d.json. Otherwise, it records an error.
func (d *Decoder) checkSyntax(body []byte) bool {
	d.syntaxCheckerInput = *bytes.NewBuffer(body)
	d.syntaxChecker.Reset(&d.syntaxCheckerInput)
	var err error
	d.json, err = d.syntaxChecker.ReadValue()
	if err != nil {
		d.addSyntaxError(err)
		return false
	}
	if _, err = d.syntaxChecker.ReadToken(); !errors.Is(err, io.EOF) {
		d.addError("", "has extra data after the JSON object")
		return false
	}
	return true
}

// addSyntaxError records an error of the JSON parser as a field error.
func (d *Decoder) addSyntaxError(err error) {
	pointer, detail := "", "is incomplete: unexpected end of JSON input"
	if syntax, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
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

// addError records an error. The pointer is relative to the value that is being read, and is empty for the value
// itself.
func (d *Decoder) addError(pointer, detail string) { d.addErrors(api.FieldAt(pointer, detail)) }

// addErrors records as many of the errors as maxFieldErrors allows.
func (d *Decoder) addErrors(errs ...api.FieldError) {
	d.Errors = append(d.Errors, errs[:min(len(errs), maxFieldErrors-len(d.Errors))]...)
}

// prefixPointers prepends a field name or list index to the JSON Pointers of errors that were found inside that
// element.
func prefixPointers(segment string, errs []api.FieldError) {
	for _, e := range errs {
		*e.Pointer = "/" + segment + *e.Pointer
	}
}

// peek returns the first byte of the next value, name or closing bracket. It skips commas and colons like white
// space, because the syntax has already been validated.
func (d *Decoder) peek() byte {
	for ; ; d.offset++ {
		switch c := d.json[d.offset]; c {
		case ' ', '\t', '\r', '\n', ',', ':':
		default:
			return c
		}
	}
}

// nextValue consumes the next value or name, and returns its raw JSON.
func (d *Decoder) nextValue() jsontext.Value {
	first, start := d.peek(), d.offset
	switch first {
	case '{', '[':
		for d.offset++; d.peek() != first+2; { // In ASCII, '}' is '{' + 2 and ']' is '[' + 2.
			d.nextValue()
		}
		d.offset++
	case '"':
		end := start + 1 // Unlike d.offset, a local variable can stay in a register.
		for ; d.json[end] != '"'; end++ {
			if d.json[end] == '\\' {
				end++
			}
		}
		d.offset = end + 1
	default:
		for d.offset < len(d.json) && !endsLiteral(d.json[d.offset]) {
			d.offset++
		}
	}
	return d.json[start:d.offset]
}

// endsLiteral reports whether a byte of valid JSON ends a number, true, false or null.
func endsLiteral(c byte) bool { return c <= ' ' || c == ',' || c == ']' || c == '}' }

// readValueOfKind consumes the next value. If the value is not of the given kind, it records an error and returns
// nil. wanted describes the kind in that error.
func (d *Decoder) readValueOfKind(kind jsontext.Kind, wanted string) jsontext.Value {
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

// enterContainer consumes the opening bracket of an object or array. If the next value is of another kind, it skips
// the value, records an error and returns false.
func (d *Decoder) enterContainer(begin jsontext.Kind, wanted string) bool {
	if d.peek() != byte(begin) {
		d.readValueOfKind(begin, wanted)
		return false
	}
	d.offset++
	return true
}

// hasMoreElements reports whether the current object or array has another element. If not, it consumes the closing
// bracket.
func (d *Decoder) hasMoreElements(end jsontext.Kind) bool {
	if d.peek() != byte(end) {
		return true
	}
	d.offset++
	return false
}

// readObject decodes an object into the struct v, and checks its required fields. If that finds no error, it calls
// the struct's Validate method, if there is one.
func (d *Decoder) readObject(o *objectSchema, v reflect.Value) {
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
		if f.required && given&(1<<i) == 0 && given&o.fieldMask(f.constraint.alternativeField) == 0 {
			d.addError("/"+cmp.Or(f.constraint.alternativeField, f.name), cmp.Or(f.constraint.missingDetail, "is missing"))
		}
	}
	if o.hasValidate && len(d.Errors) == before {
		d.addErrors(v.Addr().Interface().(validator).Validate()...)
	}
}

// fieldMask returns the bit of a field in the set of fields that a body contains. It returns 0 if the schema has no
// such field.
func (o *objectSchema) fieldMask(name string) uint64 {
	if i := o.fieldIndex([]byte(name)); i >= 0 {
		return 1 << i
	}
	return 0
}

// fieldIndex returns the index of the field with a JSON name, or -1 if there is none.
func (o *objectSchema) fieldIndex(name []byte) int {
	for i, f := range o.fields {
		if f.name == string(name) {
			return i
		}
	}
	return -1
}

// rejectUnknownField records an error for a field that the schema does not have, and skips its value.
func (d *Decoder) rejectUnknownField(o *objectSchema, name string) {
	detail := o.unknownFieldDetail
	if name == "idempotency_key" {
		detail = "must be sent as the Idempotency-Key header, not in the body"
	}
	d.addError(string(jsontext.Pointer("").AppendToken(name)), detail)
	d.nextValue()
}

// readField decodes the next value into v. In a merge patch, null resets v to its zero value.
func (d *Decoder) readField(f *fieldSchema, v reflect.Value) {
	if d.IsMergePatch && d.peek() == byte(jsontext.KindNull) {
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

// readList decodes an array of objects or SKU names into the slice v. The errors of a batch item go to
// BatchItemErrors instead of Errors.
func (d *Decoder) readList(f *fieldSchema, v reflect.Value) {
	if !d.enterContainer(jsontext.KindBeginArray, "an array") {
		return
	}
	if d.IsMergePatch { // A merge patch replaces the whole list.
		v.SetZero()
	}
	if f.constraint.isBatch {
		d.BatchItemErrors = make(map[int]error)
		v.Grow(min(int(f.constraint.max), d.estimateItemCount()))
	}
	count := 0
	for ; d.hasMoreElements(jsontext.KindEndArray); count++ {
		if count >= int(f.constraint.max) || len(d.Errors) == maxFieldErrors { // Further items are only counted.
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
		} else { // Every list of strings is a list of SKUs.
			sku := constraints["sku"]
			v.Index(count).SetString(d.readString(&sku))
		}
		if len(d.Errors) == n {
			continue
		}
		if f.constraint.isBatch { // problems.Describe adds the item's position to the pointers.
			if len(d.BatchItemErrors) >= maxDetailedBatchItems {
				d.Errors = d.Errors[:n+1]
			}
			d.BatchItemErrors[count] = &router.Invalid{Errors: slices.Clone(d.Errors[n:])}
			d.Errors = d.Errors[:n]
			continue
		}
		prefixPointers(strconv.Itoa(count), d.Errors[n:])
	}
	if count < int(f.constraint.min) || count > int(f.constraint.max) {
		err := api.FieldAtf("", "must have %s items, but has %d", f.constraint.rangeText(), count)
		if count > int(f.constraint.max) && f.constraint.errorDetail != "" {
			err.Detail += ", and " + f.constraint.errorDetail
		}
		d.addErrors(err)
	}
}

// estimateItemCount returns how many items like the next one fit in the rest of the body. It consumes nothing.
func (d *Decoder) estimateItemCount() int {
	if d.peek() == byte(jsontext.KindEndArray) {
		return 0
	}
	start := d.offset
	itemBytes := max(len(d.nextValue()), minEstimatedItemBytes)
	d.offset = start
	return (len(d.json) - start) / itemBytes
}

// unquote returns the content of a JSON string. The result is valid only until the next call.
func (d *Decoder) unquote(raw jsontext.Value) []byte {
	if bytes.IndexByte(raw, '\\') < 0 {
		return raw[1 : len(raw)-1]
	}
	d.scratch, _ = jsontext.AppendUnquote(d.scratch[:0], raw) // The syntax was validated.
	return d.scratch
}

// readString decodes a string and checks it against a constraint. It normalizes SKU names.
func (d *Decoder) readString(l *constraint) string {
	raw := d.readValueOfKind(jsontext.KindString, "a string")
	if raw == nil {
		return ""
	}
	text := string(d.unquote(raw))
	if l.isSKUName {
		text = NormalizeSKU(text)
	}
	if detail := l.checkText(text); detail != "" {
		d.addError("", detail)
	}
	return text
}

// readInteger decodes a whole number and checks that it is within the constraint's range.
func (d *Decoder) readInteger(l *constraint) int64 {
	raw := d.readValueOfKind(jsontext.KindNumber, "a whole number")
	if raw == nil {
		return 0
	}
	n, err := strconv.ParseInt(string(raw), 10, 64)
	if err != nil { // Accept 5.0 as 5, for languages that have only floating-point numbers.
		exact, ok := new(big.Rat), false
		// An exact conversion of a very long number or an extreme exponent would be slow.
		f, _ := strconv.ParseFloat(string(raw), 64)
		if len(raw) < 40 && math.Abs(f) < 1e18 && (f != 0 || !bytes.ContainsAny(raw, "eE")) {
			_, ok = exact.SetString(string(raw))
		}
		if ok && exact.IsInt() {
			n, err = exact.Num().Int64(), nil
		}
	}
	switch {
	case err != nil && bytes.ContainsAny(raw, ".eE"):
		d.addError("", "must be a whole number from "+l.rangeText())
	case err != nil || !l.hasInRange(n):
		d.addError("", "must be "+l.rangeText())
	}
	return n
}

func (d *Decoder) readBool() bool {
	kind := d.nextValue().Kind()
	if kind != jsontext.KindTrue && kind != jsontext.KindFalse {
		d.addError("", "must be true or false")
	}
	return kind == jsontext.KindTrue
}

var timeType = reflect.TypeFor[api.Time]()

func (d *Decoder) readTime(f *fieldSchema) api.Time {
	raw := d.readValueOfKind(jsontext.KindString, "an RFC 3339 timestamp")
	if raw == nil {
		return 0
	}
	text := d.unquote(raw)
	at, ok := parseStoredTime(text)
	if !ok {
		d.addError("", invalidStoredTimeDetail)
		return at
	}
	if isMovementTimeField(f.name) {
		return d.roundUpMovementTime(at, string(text))
	}
	return at
}
