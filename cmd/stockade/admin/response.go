package admin

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
)

var errResponseNotFromStockade = errors.New("the outcome is unknown, because the response does not come from Stockade " +
	"(check that --ops-url is the admin port)")

var errResponseIncomplete = errors.New("the response is incomplete: run the command again, " +
	"and if it still fails, check --ops-url and any proxy in between")

// noContentBody marks the body of a response with status 204, which is the only response that may be empty.
type noContentBody struct{ io.ReadCloser }

// checkIsJSONObject returns an error if a successful response of the API is not a JSON object, such as the login page
// of a proxy. Paths outside the API, such as /metrics, have other formats.
func checkIsJSONObject(r Request, body []byte) error {
	body = bytes.TrimSpace(body)
	startsAsObject := bytes.HasPrefix(body, []byte("{"))
	if !strings.HasPrefix(r.Path, "/v1/") || startsAsObject && json.Valid(body) {
		return nil
	}
	if r.Method == http.MethodGet && (startsAsObject || len(body) == 0) { // A read has no outcome that could be unknown.
		return errResponseIncomplete
	}
	return fmt.Errorf("%w: %.200q", errResponseNotFromStockade, body)
}

// validatedResponseBody returns the body of a successful response. It returns an error instead if path belongs to the
// API and the body is empty or an HTML page.
func validatedResponseBody(base, path string, response *http.Response) (io.ReadCloser, error) {
	isHTML := strings.HasPrefix(response.Header.Get("Content-Type"), "text/html")
	if strings.HasPrefix(path, "/v1/") && (isHTML || response.ContentLength == 0) {
		_ = response.Body.Close()
		return nil, fmt.Errorf("%s: %w", base, errResponseNotFromStockade)
	}
	return response.Body, nil
}
