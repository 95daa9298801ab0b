package client

import (
	"context"
	"encoding/json"
	"net/http"
	"reflect"
	"strings"
	"testing"

	"stockade/internal/testutil/testfile"
	"stockade/router/api"
)

// declaredClasses returns a mux that routes each operation of openapi.json to its declared class.
func declaredClasses(t *testing.T) (mux *http.ServeMux, classByPattern map[string]string) {
	var spec struct {
		Paths map[string]map[string]json.RawMessage
	}
	if err := json.Unmarshal([]byte(testfile.Read(t, "../httpapi/openapi.json")), &spec); err != nil {
		t.Fatal(err)
	}
	mux, classByPattern = http.NewServeMux(), make(map[string]string)
	for path, operations := range spec.Paths {
		for method, text := range operations {
			var operation struct {
				Class string `json:"x-stockade-class"`
			}
			if json.Unmarshal(text, &operation) == nil && operation.Class != "" && strings.HasPrefix(path, "/v1/") {
				pattern := strings.ToUpper(method) + " " + path
				classByPattern[pattern] = operation.Class
				mux.Handle(pattern, http.NotFoundHandler())
			}
		}
	}
	return mux, classByPattern
}

// classTransport reports each request to a function.
type classTransport func(*http.Request)

// RoundTrip implements http.RoundTripper.
func (report classTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	report(r)
	return toHTTPResponse(problemReply(http.StatusNotFound, string(SKUNotFound)))
}

// TestMethodsUseTheDeclaredClass calls every method that sends one request, and checks the connection group of that request.
func TestMethodsUseTheDeclaredClass(t *testing.T) {
	mux, classByPattern := declaredClasses(t)
	classOfGroup := map[groupID]string{groupUrgent: "action", groupReservations: "demand", groupReads: "read"}
	runInVirtualTime(t, Config{}, new(fakeNodes), func(t *testing.T, c *Client) {
		requests := 0
		c.http = &http.Client{Transport: classTransport(func(r *http.Request) {
			requests++
			class := classOfGroup[connectionTraceOf(r.Context()).group]
			if _, pattern := mux.Handler(r); classByPattern[pattern] != class {
				t.Errorf("%s %s was sent with the class %q, want %q", r.Method, r.URL.Path, class, classByPattern[pattern])
			}
		})}
		for _, receiver := range []any{c, &Stock{c}} {
			for method, function := range reflect.ValueOf(receiver).Methods() {
				if function.Type().NumOut() != 2 { // The method sends no request, several requests or a stream.
					continue
				}
				before := requests
				function.Call(sampleArguments(t.Context(), method.Name, function.Type()))
				if requests != before+1 {
					t.Errorf("%s sent %d requests, want 1", method.Name, requests-before)
				}
			}
		}
	})
}

// sampleArguments returns arguments with which a method sends a request.
func sampleArguments(ctx context.Context, method string, signature reflect.Type) []reflect.Value {
	samples := []any{"sample", uint64(1), api.Line{SKU: "sample", Quantity: 1}}
	if method == "Count" {
		samples = append(samples, api.CountRequest{Booked: 1})
	}
	arguments := []reflect.Value{reflect.ValueOf(ctx)}
	for i := 1; i < signature.NumIn(); i++ {
		argumentType := signature.In(i)
		if signature.IsVariadic() && i == signature.NumIn()-1 { // Without an element, reflection passes an empty slice instead of nil.
			argumentType = argumentType.Elem()
		}
		argument := reflect.Zero(argumentType)
		for _, sample := range samples {
			if reflect.TypeOf(sample) == argumentType {
				argument = reflect.ValueOf(sample)
			}
		}
		arguments = append(arguments, argument)
	}
	return arguments
}
