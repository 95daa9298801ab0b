package cli

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"stockade/internal/testutil/fuzzing"
)

// fixedResponseAPI is a fake API that always sends the same response, except that the second page of a list is
// empty and final. It serves one command at a time.
type fixedResponseAPI struct {
	status int
	body   []byte
}

// ServeHTTP implements http.Handler.
func (a *fixedResponseAPI) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Query().Has("cursor") {
		_, _ = io.WriteString(w, `{"data":[],"next_cursor":null}`) // ends the list
		return
	}
	w.WriteHeader(a.status)
	_, _ = w.Write(a.body) // some statuses have no body
}

// fuzzedCommands lists the command lines that FuzzCommands runs.
var fuzzedCommands = [][]string{
	{"sku", "get", "demo"}, {"sku", "list"}, {"sku", "availability", "demo"}, {"sku", "audit", "demo"}, {"sku", "restock", "demo", "1"},
	{"health"}, {"__complete", "sku", "get", "d"}, {"sku", "buyer", "demo", "ann"},
}

// These constants limit the bytes that a command may allocate. The command tree and both ends of a connection took
// 220 KiB. The rest is for copies of the response and for printing it.
const commandAllocPerByte, commandAllocBase = 1024, 1 << 20

// FuzzCommands runs commands against arbitrary responses. If its request fails, a command must fail and print the
// reason.
func FuzzCommands(f *testing.F) {
	f.Add(byte(0), false, http.StatusOK, []byte(`{"sku":"demo","as_of":"2026-01-01T00:00:00Z"}`))
	f.Add(byte(1), false, http.StatusOK, []byte(`{"data":[{"sku":"a"},{"sku":"b","available":1}],"next_cursor":"x"}`))
	f.Add(byte(1), true, http.StatusOK, []byte(`{"data":null}`))
	f.Add(byte(3), false, http.StatusOK, []byte(`{"balanced":false,"problems":["\u001b[2J"]}`))
	f.Add(byte(4), true, http.StatusGatewayTimeout, []byte(`{"code":"outcome-unknown","status":504,"detail":"D."}`))
	f.Add(byte(5), false, http.StatusServiceUnavailable, []byte(`{"code":"not-ready","detail":"a\nb"}`))
	f.Add(byte(6), false, http.StatusOK, []byte(`{"data":[{"sku":"d\n:9"}]}`))
	f.Add(byte(0), true, http.StatusBadGateway, []byte("<html>"))
	api := new(fixedResponseAPI)
	server := httptest.NewServer(api)
	f.Cleanup(server.Close)
	f.Fuzz(func(t *testing.T, which byte, asJSON bool, status int, body []byte) {
		if api.status, api.body = status, body; status < 200 || status > 599 {
			return // No server can send this status.
		}
		args := append(slices.Clone(fuzzedCommands[int(which)%len(fuzzedCommands)]), "--ops-url", server.URL)
		if asJSON && args[0] != "__complete" {
			args = append(args, "--json")
		}
		var stdout, stderr bytes.Buffer
		var code int
		fuzzing.CheckAllocationBound(t, body, commandAllocPerByte, commandAllocBase, func() { code = run(t.Context(), args, &stdout, &stderr) })
		if args[0] == "__complete" {
			return // Completion offers nothing after an error, and does not fail.
		}
		if code == exitUsage || code == exitOK && status/100 != 2 || code == exitError && stderr.Len() == 0 {
			t.Errorf("%v: status %d with body %q gives exit code %d and %q, want success only for 2xx and a reason for a failure", args, status, body, code, stderr.String())
		}
	})
}
