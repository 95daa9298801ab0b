package input

import (
	"bytes"
	stdjson "encoding/json"
	"errors"
	"os"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"

	"stockade/internal/testutil/fuzzing"
	"stockade/internal/testutil/openapitest"
	"stockade/router/api"
)

// loadOpenAPI returns the OpenAPI document, which it parses only once.
var loadOpenAPI = sync.OnceValue(func() *openapitest.Document {
	text, err := os.ReadFile("../httpapi/openapi.json")
	if err != nil {
		panic(err)
	}
	doc, err := openapitest.Parse(text)
	if err != nil {
		panic(err)
	}
	return doc
})

// requestBodyTypes returns the body types of all routes, in the order of their names. It omits the empty body, and that of
// the development clock, which the document does not have.
func requestBodyTypes(t testing.TB) (types []reflect.Type) {
	for body := range routeBodyTypes {
		if body.PkgPath() == timeType.PkgPath() {
			types = append(types, body)
		}
	}
	if len(types) == 0 {
		t.Fatal("the route table has registered no body type")
	}
	slices.SortFunc(types, func(a, b reflect.Type) int { return strings.Compare(a.Name(), b.Name()) })
	return types
}

// TestWholeNumbersWrittenAsFloats checks that 5.0 is accepted as 5, for languages that have only floating-point
// numbers.
func TestWholeNumbersWrittenAsFloats(t *testing.T) {
	for text, want := range map[string]int64{"5.0": 5, "-5.000": -5, "1.2e3": 1200, "0.0": 0, "5.5": -1, "1e30": -1} {
		var d Decoder
		var got api.AdjustRequest
		if d.Read([]byte(`{"reason":"x","delta":`+text+`}`), &got); d.Errors != nil {
			got.Delta = -1
		}
		if got.Delta != want {
			t.Errorf("%s was decoded as %d with errors %v, want %d (-1 means an error)", text, got.Delta, d.Errors, want)
		}
	}
}

// These constants limit the memory for decoding a body. An object in the metadata of a patch can be two bytes long
// and becomes a map, which was measured at 38 bytes per input byte. An invalid batch item can be two bytes long and
// becomes a struct with an error, which was measured at 290.
const (
	bodyAllocPerByte, bodyAllocBase = 64, 64 << 10
	batchAllocPerByte               = 512
)

// repeatItem returns a list of 2,001 copies of item, for inputs that need more memory than their length.
func repeatItem(item string) string { return strings.Repeat(item+",", 2000) + item }

// FuzzBodies checks that decoding any body neither panics nor uses too much memory. An accepted body must decode to
// the same value with encoding/json, and must match the OpenAPI document.
func FuzzBodies(f *testing.F) {
	for _, seed := range []string{
		`{"sku":"demo","quantity":1}`, `{}`, ``, `{"lines":[{"sku":"a","quantity":1},{"sku":"a","quantity":2}],"ttl_seconds":5,"buyer_id":"b","reference":"r","wait_ms":1500}`,
		`{"sku":"\u0061","quantity":1}`, `[`, `{"sku":"a","sku":"b"}`, `{"quantity":1e9}`, `{"lines":[{}]}`, "{\"sku\":\"\xff\"}",
		`{"sku":"a","quantity":1,"buyer_id":"\ud83d\ude00"}`,
		`{"lines":[` + repeatItem(`{}`) + `]}`, `{"lines":[` + repeatItem(`{"sku":"a","quantity":1}`) + `]}`, `{` + repeatItem(`"a":0`) + `}`, `{"sku":"` + repeatItem(`\u0061`) + `"}`,

		`{"reservations":[` + `{"sku":"demo","quantity":1}` + `,{"idempotency_key":"k","lines":[]},3]}`, `{"reservations":[` + `{"sku":"demo","quantity":1}` + `,{"idempotency_key":"k","sku":"a","quantity":1}]}`,
		`{"actions":[{"op":"confirm","id":"r-0020000000000000","lines":[{"sku":"a","quantity":1}]},{"op":"extend","id":"x","ttl_seconds":1}]}`,
		`{"actions":[{"op":"return"}`, `{"reservations":[` + repeatItem(`{}`) + `]}`, `{"actions":[` + repeatItem(`{}`) + `]}`, `{"actions":[` + repeatItem(`0`) + `]}`,
		`{"reservations":[` + repeatItem(`{"lines":[`+repeatItem(`0`)[:34]+`]}`) + `]}`, `{"actions":[` + repeatItem(`{"op":"confirm","id":"x","lines":[{}]}`) + `]}`,

		`{"on_hand":5,"safety_stock":5,"default_ttl_seconds":1,"max_ttl_seconds":2,"late_confirm":"retake","sale_starts_at":"2026-01-01T00:00:00Z","watch":true,"metadata":{"a":[1.50,{"b":null}]}}`,
		`{"delta":-5,"reason":"x"}`, `{"quantity":5,"reference":"x"}`, `{"sale_starts_at":"9999-12-31T23:59:59.999-23:59","metadata":{"\u0061":"\/"}}`,
		`{"metadata":{"a":{"b":null,"c":{}},"d":` + strings.Repeat(`{"d":`, 20) + `1.50` + strings.Repeat("}", 20) + `},"sale_starts_at":null}`,
		`{"metadata":{"a":[` + repeatItem(`{}`) + `]}}`,
	} {
		f.Add([]byte(seed))
	}
	types := requestBodyTypes(f)
	f.Fuzz(func(t *testing.T, body []byte) {
		for _, kind := range types {
			checkRead(t, kind, body)
		}
	})
}

func checkRead(t *testing.T, kind reflect.Type, body []byte) {
	t.Helper()
	d := Decoder{IsMergePatch: kind.Name() == "PatchSKURequest"}
	got, other := reflect.New(kind), reflect.New(kind)
	perByte := uint64(bodyAllocPerByte)
	if schemaOf(kind).fields[0].constraint.isBatch {
		perByte = batchAllocPerByte
	}
	fuzzing.CheckAllocationBound(t, body, perByte, bodyAllocBase, func() { d.Read(body, got.Interface()) })
	if len(d.Errors) > maxFieldErrors {
		t.Fatalf("%s has %d errors, want at most %d", kind, len(d.Errors), maxFieldErrors)
	}
	if len(d.Errors) != 0 || len(d.BatchItemErrors) != 0 {
		return
	}
	strict := stdjson.NewDecoder(bytes.NewReader(body))
	strict.DisallowUnknownFields()
	err := strict.Decode(other.Interface())
	if typeErr, ok := errors.AsType[*stdjson.UnmarshalTypeError](err); ok && strings.HasPrefix(typeErr.Value, "number ") {
		return // encoding/json rejects whole numbers such as 5.0.
	} else if err != nil {
		t.Fatalf("encoding/json rejects the accepted body %q: %v", body, err)
	}
	for _, v := range []reflect.Value{got, other} {
		for _, object := range []string{"Metadata", "Rules"} {
			if m := v.Elem().FieldByName(object); m.IsValid() {
				m.SetZero() // The decoder canonicalizes or merges these fields.
			}
		}
	}
	if !reflect.DeepEqual(got.Interface(), other.Interface()) {
		t.Fatalf("%q is read as %+v, by encoding/json as %+v", body, got, other)
	}
	if kind.Name() == "ActionsRequest" {
		return // A malformed ID gets status 404 instead of a validation error.
	}
	if err := loadOpenAPI().CheckSchema("/components/schemas/"+kind.Name(), body); err != nil {
		t.Fatal(err)
	}
}

// TestShortFirstItemPreallocatesLittle checks that a small body cannot allocate the largest batch. The memory budget
// counts the items that a body really has.
func TestShortFirstItemPreallocatesLittle(t *testing.T) {
	body := `{"actions":[0` + strings.Repeat(" ", MaxBatchItems) + `]}`
	var request api.ActionsRequest
	new(Decoder).Read([]byte(body), &request)
	if got, limit := cap(request.Actions), MaxBatchItems/20; len(request.Actions) != 1 || got > limit {
		t.Errorf("the batch has %d items and room for %d, want 1 item and room for at most %d", len(request.Actions), got, limit)
	}
}
