package formattest

import (
	"encoding"
	jsonv1 "encoding/json"
	"encoding/json/v2"
	"reflect"
	"strings"
	"testing"
	"time"

	"stockade/raftfsm/format"
)

// CheckJSONCompatibility runs ForEachVersionFixture for the JSON documents that nodes send to each other. Each field of
// D is one document. Every JSON key in a fixture must still be accepted, except for unusedKeys. Those are the paths of
// keys on which the previous release does not depend, such as "Document.Key". Every field of a document must have an
// explicit JSON name, so that renaming a Go field cannot change the wire format.
func CheckJSONCompatibility[D any](t *testing.T, kind string, unusedKeys ...string) {
	t.Helper()
	for document := range reflect.TypeFor[D]().Fields() {
		requireJSONNames(t, document.Type)
	}
	write := func() []byte {
		var d D
		fillNonzero(reflect.ValueOf(&d).Elem())
		b, err := json.Marshal(d, jsonv1.FormatDurationAsNano(true))
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	ForEachVersionFixture(t, kind, write, func(t *testing.T, _ format.Version, b []byte) {
		var fixture any
		if err := json.Unmarshal(b, &fixture); err != nil {
			t.Fatal(err)
		}
		for _, path := range unusedKeys {
			deleteKey(fixture, path)
		}
		b, err := json.Marshal(fixture)
		if err != nil {
			t.Fatal(err)
		}
		var d D
		if err := json.Unmarshal(b, &d, json.RejectUnknownMembers(true), jsonv1.FormatDurationAsNano(true)); err != nil {
			t.Error(err)
		}
	})
}

// deleteKey deletes the key at a path from decoded JSON. The path applies to every element of an array.
func deleteKey(value any, path string) {
	switch value := value.(type) {
	case []any:
		for _, element := range value {
			deleteKey(element, path)
		}
	case map[string]any:
		if key, rest, isNested := strings.Cut(path, "."); isNested {
			deleteKey(value[key], rest)
		} else {
			delete(value, key)
		}
	}
}

// requireJSONNames reports each exported field in typ, at any depth, that has no JSON name in its tag.
func requireJSONNames(t *testing.T, typ reflect.Type) {
	t.Helper()
	switch typ.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		requireJSONNames(t, typ.Elem())
	case reflect.Struct:
		if typ.Implements(reflect.TypeFor[encoding.TextMarshaler]()) {
			return
		}
		for field := range typ.Fields() {
			name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
			if name == "-" || !field.IsExported() && !field.Anonymous {
				continue
			}
			if name == "" && !field.Anonymous {
				t.Errorf("%s.%s is sent between nodes but has no JSON name; add a json tag", typ, field.Name)
			}
			requireJSONNames(t, field.Type)
		}
	}
}

// fillNonzero sets every exported field in v to a nonzero value.
func fillNonzero(v reflect.Value) {
	switch v.Kind() {
	case reflect.Struct:
		if v.Type() == reflect.TypeFor[time.Time]() {
			v.Set(reflect.ValueOf(time.Unix(1, 0).UTC()))
			return
		}
		for i := range v.NumField() {
			if v.Type().Field(i).IsExported() {
				fillNonzero(v.Field(i))
			}
		}
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fillNonzero(v.Elem())
	case reflect.Slice:
		if v.Type() == reflect.TypeFor[jsonv1.RawMessage]() {
			v.SetBytes([]byte(`"x"`))
			return
		}
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fillNonzero(v.Index(0))
	case reflect.Map:
		key, value := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
		fillNonzero(key)
		fillNonzero(value)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(key, value)
	case reflect.Array:
		fillNonzero(v.Index(0))
	case reflect.String:
		v.SetString("x")
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Float64:
		v.SetFloat(1)
	default:
		v.Set(reflect.ValueOf(1).Convert(v.Type()))
	}
}
