package cli

import (
	"bytes"
	"io"
	"net/http"
)

// bufferRequests reads each body before a reverse proxy forwards it. The server closes the body when a streamed response starts.
// If the proxy has not seen its end by then, it drops the connection to the node, and the response ends early.
func bufferRequests(proxy http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			w.WriteHeader(http.StatusBadRequest)
			return
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		proxy.ServeHTTP(w, r)
	})
}
