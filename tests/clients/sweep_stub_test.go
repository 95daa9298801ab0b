package clients

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path"
	"strings"
	"testing"

	"stockade/router/api"
)

// echoedRequest is what a node would see of one call.
type echoedRequest struct {
	Method, Path string
	Query        url.Values
	Headers      map[string]string // The keys are the names of the arguments.
	Body         map[string]any    // The body of a batch has only the call's own item.
	InvalidJSON  string            // The body, if it cannot be parsed.
}

// startEchoStub returns the address of a stub that rejects every call, with an echoedRequest as the problem's detail.
func startEchoStub(t *testing.T) string {
	stub := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		echo := echoOf(r)
		itemsField := path.Base(path.Dir(echo.Path))
		items, isBatch := echo.Body[itemsField].([]any)
		var response any
		if isBatch && path.Base(echo.Path) == "batch" {
			var results []api.BatchResult
			for _, item := range items {
				echo.Body[itemsField] = []any{item}
				results = append(results, api.BatchResult{Status: http.StatusConflict, Problem: echo.problem()})
			}
			response = api.BatchAnswer{Results: results}
		} else {
			w.Header().Set("Content-Type", api.ProblemType)
			w.WriteHeader(http.StatusConflict)
			response = echo.problem()
		}
		if err := json.NewEncoder(w).Encode(response); err != nil {
			t.Errorf("the stub cannot respond: %v", err)
		}
	}))
	t.Cleanup(stub.Close)
	return stub.URL
}

func echoOf(r *http.Request) *echoedRequest {
	echo := &echoedRequest{Method: r.Method, Path: r.URL.EscapedPath(), Query: r.URL.Query(), Headers: make(map[string]string)}
	for _, values := range echo.Query {
		values[0] = markUnencodable(values[0])
	}
	for header, name := range argumentsByHeader {
		if values := r.Header.Values(header); values != nil {
			echo.Headers[name] = markUnencodable(values[0])
		}
	}
	body, _ := io.ReadAll(r.Body) // An incomplete body is invalid JSON.
	text := cmp.Or(markUnencodable(string(body)), "{}")
	if err := json.Unmarshal([]byte(text), &echo.Body); err != nil {
		echo.InvalidJSON = text
	}
	return echo
}

// markUnencodable replaces invalid Unicode by its placeholder. Otherwise, a decoder would replace it in the same way as a
// faulty library.
func markUnencodable(text string) string {
	return strings.ToValidUTF8(strings.ReplaceAll(text, `\ud800`, "$unencodable"), "$unencodable")
}

func (e *echoedRequest) problem() *api.Problem {
	detail, _ := json.Marshal(e) // The request consists of decoded JSON and strings.
	return &api.Problem{Status: http.StatusConflict, Code: "echo", Kind: api.KindRejected, Detail: string(detail)}
}

// isAutomaticBatch reports whether a library has put a single call into a batch.
func (e *echoedRequest) isAutomaticBatch(w *sweptWrite) bool {
	return !w.isBatch() && path.Base(e.Path) == "batch"
}

// arguments converts the request back to the arguments of a write.
func (e *echoedRequest) arguments(w *sweptWrite) (map[string]any, error) {
	switch {
	case e.InvalidJSON != "":
		return nil, fmt.Errorf("the body is invalid JSON: %s", e.InvalidJSON)
	case e.isAutomaticBatch(w):
		return e.argumentsOfItem(w), nil
	case w.id == "reserve_batch" && e.Path == "/v1/reservations": // Go's ReserveAll makes single calls.
		e.Body["idempotency_key"] = e.Headers["key"]
		return map[string]any{"reservations": []any{e.Body}}, nil
	}
	arguments, err := e.pathArguments(w)
	if err != nil {
		return nil, err
	}
	for name, values := range e.Query {
		arguments[name] = values[0]
	}
	for name, value := range e.Headers {
		arguments[name] = value
	}
	maps.Copy(arguments, e.Body)
	return arguments, nil
}

func (e *echoedRequest) pathArguments(w *sweptWrite) (map[string]any, error) {
	errRoute := fmt.Errorf("the request went to %s %s", e.Method, e.Path)
	segments := strings.Split(e.Path, "/")
	patterns := strings.Split(w.path, "/")
	if e.Method != w.method || len(segments) != len(patterns) {
		return nil, errRoute
	}
	arguments := make(map[string]any)
	for i, pattern := range patterns {
		value, err := url.PathUnescape(segments[i])
		if encoded, isEncoded := strings.CutPrefix(value, "~"); isEncoded && pattern == "{sku}" {
			var decoded []byte
			decoded, err = base64.RawURLEncoding.DecodeString(strings.TrimRight(encoded, "="))
			value = string(decoded)
		}
		name := strings.Trim(pattern, "{}")
		switch {
		case err != nil || name == pattern && value != pattern:
			return nil, errRoute
		case name != pattern:
			arguments[name] = markUnencodable(value)
		}
	}
	return arguments, nil
}

// argumentsOfItem converts the item of an automatic batch back to the arguments of a single call.
func (e *echoedRequest) argumentsOfItem(w *sweptWrite) map[string]any {
	item := e.Body[path.Base(path.Dir(e.Path))].([]any)[0].(map[string]any)
	if item["op"] == w.id {
		delete(item, "op")
	}
	if key, ok := item["idempotency_key"]; ok {
		item["key"] = key
		delete(item, "idempotency_key")
	}
	if revision, ok := item["revision"]; ok {
		item["if_match"] = fmt.Sprintf(`"%v"`, revision)
		delete(item, "revision")
	}
	return item
}
