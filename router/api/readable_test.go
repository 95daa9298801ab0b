package api

import (
	standardjson "encoding/json"
	"encoding/json/v2"
	"go/ast"
	"go/parser"
	"go/token"
	"math"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// outermostTypes are the structs that no other struct of this package contains.
var outermostTypes = []any{
	ActionsRequest{}, AdjustRequest{}, Admission{}, AuditSummary{}, AvailabilityList{}, AvailabilityPage{}, AvailabilityRequest{},
	BatchAnswer{}, BulkRequest{}, BulkResult{}, Buyer{}, CancelKeyRequest{}, CancelShipmentRequest{}, ChangeRequest{}, ClearedWaitlist{},
	ConfirmRequest{}, CountsAnswer{}, CountsRequest{}, EraseBuyerRequest{}, ErasedBuyer{}, Event{}, ExchangeRequest{},
	Explanations{}, ExtendRequest{}, History{}, ImportResult{}, ImportSKU{}, ImportSummary{}, LateReturn{}, Moment{},
	MovementsAnswer{}, MovementsRequest{},
	MoveRequest{}, NodeList{}, Notes{}, Pages{}, PurchaseTokenBatchRequest{}, PurchaseTokenBatchResponse{}, PutSKURequest{},
	PutTokenRequest{}, Readiness{}, ReenterRequest{}, ReleaseRequest{}, ReservationPage{}, ReserveBatchRequest{},
	ReentryStatus{}, StoredBackup{}, ResetBuyers{}, RestockRequest{}, Restored{}, ReturnRequest{}, ReturnsFor{}, ReturnsForRequest{}, SKUList{}, SKUPage{},
	SKUVersion{}, SalesPage{}, SalesSummary{}, ShipRequest{}, ShipSKURequest{}, SplitRequest{}, TimeAdvance{}, Tokens{},
	TurnBatchRequest{}, TurnBatchResponse{}, UndoRequest{}, UpgradeDeadline{}, WaitlistRequest{},
	ReadsAnswer{}, ReadsRequest{}, ReenterAnswer{}, ReenterErasuresRequest{}, ReenterStockRequest{},
}

// extremes has one value for each kind of field.
type extremes struct {
	number int64
	float  float64
	text   string
}

// filler sets every field of a value, and records the structs that it has visited.
type filler struct {
	extremes
	visited map[string]bool
}

// fill sets v. enclosing lists the structs around v, so that a recursive type ends.
func (f *filler) fill(v reflect.Value, enclosing []reflect.Type) {
	switch {
	case v.Type() == reflect.TypeFor[standardjson.RawMessage]() || v.Type() == reflect.TypeFor[MergePatch]():
		v.Set(reflect.ValueOf(`{"a":[1e999]}`).Convert(v.Type()))
	case v.CanInt():
		v.SetInt(f.number)
	case v.CanUint():
		v.SetUint(uint64(f.number))
	case v.CanFloat():
		v.SetFloat(f.float)
	case v.Kind() == reflect.Bool:
		v.SetBool(true)
	case v.Kind() == reflect.String:
		v.SetString(f.text)
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		f.fill(v.Elem(), enclosing)
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		f.fill(v.Index(0), enclosing)
	case v.Kind() == reflect.Map:
		key, value := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
		f.fill(key, enclosing)
		f.fill(value, enclosing)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(key, value)
	case v.Kind() == reflect.Struct && !slices.Contains(enclosing, v.Type()):
		f.visited[v.Type().Name()] = true
		for i := range v.NumField() {
			if v.Type().Field(i).IsExported() {
				f.fill(v.Field(i), append(slices.Clip(enclosing), v.Type()))
			}
		}
	}
}

// TestEverythingWrittenCanBeRead encodes each type, including events, with extreme values in all fields. Decoding must
// succeed, and must yield a value that is written in the same way.
func TestEverythingWrittenCanBeRead(t *testing.T) {
	encoders := map[string]struct {
		marshal   func(any) ([]byte, error)
		unmarshal func([]byte, any) error
	}{
		"the server and the client": {func(v any) ([]byte, error) { return json.Marshal(v) }, func(b []byte, v any) error { return json.Unmarshal(b, v) }},
		"encoding/json":             {standardjson.Marshal, standardjson.Unmarshal},
	}
	f := filler{visited: make(map[string]bool)}
	for _, f.extremes = range []extremes{
		{math.MaxInt64, math.MaxFloat64, "\x00\u2028\"\\<&>\U0001f9e2"},
		{math.MinInt64, -math.MaxFloat64, strings.Repeat("é", 1<<10)},
		{int64(latestWrittenTime + 1), math.SmallestNonzeroFloat64, " "},
		{int64(earliestWrittenTime - 1), 1, "null"},
	} {
		for _, example := range outermostTypes {
			written := reflect.New(reflect.TypeOf(example))
			f.fill(written.Elem(), nil)
			for name, codec := range encoders {
				text, err := codec.marshal(written.Interface())
				if err != nil {
					t.Fatalf("%s cannot write %T with the number %d: %v", name, example, f.number, err)
				}
				read := reflect.New(reflect.TypeOf(example)).Interface()
				if err := codec.unmarshal(text, read); err != nil {
					t.Errorf("%s cannot read %T with the number %d: %v", name, example, f.number, err)
				} else if again, _ := codec.marshal(read); string(again) != string(text) {
					t.Errorf("%s writes %T as\n%.500s\nand after reading it as\n%.500s", name, example, text, again)
				}
			}
		}
	}
	for _, name := range exportedStructs(t) {
		if !f.visited[name] {
			t.Errorf("%s is not tested: add it to outermostTypes", name)
		}
	}
}

// exportedStructs returns the names of this package's exported structs.
func exportedStructs(t *testing.T) (names []string) {
	paths, _ := filepath.Glob("*.go") // The pattern is valid.
	for _, path := range paths {
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for node := range ast.Preorder(file) {
			if spec, ok := node.(*ast.TypeSpec); ok && spec.Name.IsExported() {
				if _, isStruct := spec.Type.(*ast.StructType); isStruct {
					names = append(names, spec.Name.Name)
				}
			}
		}
	}
	return names
}
