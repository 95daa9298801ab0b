package admin

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"strings"
)

// noContent marks the body of a response with status 204, which is the only response that may be empty.
type noContent struct{ io.ReadCloser }

// checkDocument returns an error if a successful response of the API is not a JSON object, such as the login page of
// a proxy. Paths outside the API, such as /metrics, have other formats.
func checkDocument(path string, body []byte) error {
	body = bytes.TrimSpace(body)
	if !strings.HasPrefix(path, "/v1/") || bytes.HasPrefix(body, []byte("{")) && json.Valid(body) {
		return nil
	}
	return fmt.Errorf("the outcome is unknown, because the response does not come from Stockade "+
		"(check that --ops-url is the admin port): %.200q", body)
}
