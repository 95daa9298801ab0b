package client

import (
	"net/http"
	"reflect"
	"slices"
	"strings"
	"testing"

	"stockade/router/api"
)

func soldOutResult(sku string) api.BatchResult {
	problem := &api.Problem{Status: http.StatusConflict, Code: string(InsufficientStock), SKU: sku, Available: new(int64)}
	return api.BatchResult{Status: problem.Status, Problem: problem}
}

// TestRepeatedResultsMatchPlainDecoding also damages the response at every position.
func TestRepeatedResultsMatchPlainDecoding(t *testing.T) {
	held := api.BatchResult{Status: http.StatusCreated, Reservation: &api.Reservation{ID: "r-1", Status: api.StatusReserved}}
	items := []api.BatchResult{soldOutResult("a"), held, soldOutResult(`a"}},`), soldOutResult("a")}
	valid := string(mustMarshal(t, api.BatchAnswer{Results: items})) + "\n"
	if decodeResultsOneByOne([]byte(valid), len(items)) == nil {
		t.Fatalf("the layout of %s was not recognized, want %d results", valid, len(items))
	}
	bodies := []string{valid, valid + "x", strings.Replace(valid, "]}\n", `],"later":1}`, 1)}
	for i := range valid {
		bodies = append(bodies, valid[:i], valid[:i]+valid[i+1:], valid[:i]+" "+valid[i:], valid[:i]+","+valid[i:])
	}
	for _, body := range bodies {
		var want []itemResult
		if response := decodeResponse[batchResponse](new(attemptResult), []byte(body)); response != nil {
			want = response.Results
		}
		if got := decodeBatchResults(new(attemptResult), []byte(body), len(items)); !reflect.DeepEqual(got, want) {
			t.Fatalf("%s was decoded as %+v, want %+v", body, got, want)
		}
	}
}

// TestRepeatedRejectionsShareNoMemory uses reflection, so that it also covers future fields of a problem.
func TestRepeatedRejectionsShareNoMemory(t *testing.T) {
	for _, field := range reflect.VisibleFields(reflect.TypeFor[api.Problem]()) {
		fieldOf := func(p *api.Problem) reflect.Value {
			return reflect.ValueOf(p).Elem().FieldByIndex(field.Index)
		}
		item := soldOutResult("demo")
		switch field.Type.Kind() {
		case reflect.String, reflect.Bool, reflect.Int, reflect.Int64:
			continue
		case reflect.Pointer:
			fieldOf(item.Problem).Set(reflect.New(field.Type.Elem()))
		case reflect.Slice:
			fieldOf(item.Problem).Set(reflect.MakeSlice(field.Type, 1, 1))
		default:
			t.Fatalf("the field %s has the kind %s, want a kind that this test can fill", field.Name, field.Type.Kind())
		}
		body := mustMarshal(t, api.BatchAnswer{Results: slices.Repeat([]api.BatchResult{item}, 2)})
		got := decodeResultsOneByOne(body, 2)
		if len(got) != 2 || !reflect.DeepEqual(got[0], got[1]) || fieldOf(got[0].Problem).Pointer() == fieldOf(got[1].Problem).Pointer() {
			t.Errorf("with the field %s, got %+v, want two equal results that share no memory", field.Name, got)
		}
	}
}
