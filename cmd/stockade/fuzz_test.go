package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"stockade/bench/report"
	"stockade/cmd/stockade/admin"
	"stockade/internal/testutil/fuzzing"
)

// These constants limit the bytes that printing a response may allocate, per input byte and in addition. An empty
// shard is three bytes of input, and its struct and its table row took 254 bytes per input byte.
const showAllocPerByte, showAllocBase = 512, 256 << 10

// FuzzServerDocument prints arbitrary responses, because commands may also get responses from proxies and other
// releases.
func FuzzServerDocument(f *testing.F) {
	f.Add([]byte(`{"sku":"a","on_hand":5,"as_of":"2026-01-01T00:00:00Z","buckets":[{"shard":1,"available":5}],"pending_shards":[1,2]}`))
	f.Add([]byte(`{"sku":"a","available":0,"sold_out":true,"shards":[{"shard":0,"applied":7}]}`))
	f.Add([]byte(`{"balanced":false,"problems":["x"],"shards":[{}]}`))
	f.Add([]byte(`{"code":"invalid-request","detail":"D.","errors":[{"pointer":"/a/b","detail":"x"},{"header":"If-Match"},{"parameter":"limit"},{}]}`))
	f.Add([]byte(`{"data":[{"sku":"a"}],"next_cursor":null}`))
	f.Add([]byte(`null`))
	f.Add([]byte(`{"shards":[` + strings.Repeat("{},", 2000) + `{}],"buckets":[` + strings.Repeat("{},", 2000) + `{}]}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		var out bytes.Buffer
		cmd := new(cobra.Command)
		cmd.SetOut(&out)
		for name, show := range map[string]func() error{
			"SKU":          func() error { return printResponse(cmd, body, showSKU) },
			"availability": func() error { return printResponse(cmd, body, showAvailability) },
			"audit":        func() error { return printResponse(cmd, body, showReconciliation) },
		} {
			out.Reset()
			var err error
			fuzzing.CheckAllocationBound(t, body, showAllocPerByte, showAllocBase, func() { err = show() })
			if err == nil && out.Len() == 0 {
				t.Errorf("%s: printed nothing for the response %q, want output or an error", name, body)
			}
		}
		err := admin.ParseErrorResponse("502 Bad Gateway", body)
		flags := pflag.NewFlagSet("", pflag.ContinueOnError)
		flags.String("if-match", "", "")
		flags.Int("max-per-buyer", 0, "")
		var p *admin.Problem
		if errors.As(err, &p) && p.Code != "invalid-request" && !strings.HasSuffix(errorTranslator{flags: flags}.formatProblem(p), "(stockade explain "+p.Code+")") {
			t.Errorf("the error message is %q, want it to end with the explain command", errorTranslator{flags: flags}.formatProblem(p))
		}
		if !json.Valid(encodeProblem(translatedError{idempotencyKey: "k", err: err})) || !json.Valid(encodeProblem(err)) {
			t.Errorf("the problem document is not valid JSON: %s", encodeProblem(translatedError{idempotencyKey: "k", err: err}))
		}
	})
}

// sampleObjectives has an objective for each part of a result that measures are computed from.
const sampleObjectives = `objectives:
- {measure: reserve.accepted.share, at_least: 0.5}
- {measure: confirm.unknown.p99_ms, at_most: 5}
- {measure: windows.worst_p99_ms, at_most: 5}
- {measure: windows.least_accepted, at_least: 1}
- {measure: proof.holds, at_least: 1}
- {measure: driver.limited, at_most: 0}
`

// FuzzResultFile checks arbitrary load test results against objectives. A result that parses must get one verdict
// per objective, both as text and as JSON.
func FuzzResultFile(f *testing.F) {
	f.Add([]byte(`{"format":1,"operations":[{"name":"reserve","outcomes":[{"outcome":"accepted","count":9223372036854775807},{"count":1}]}],"windows":[{"seconds":1e308,"outcomes":{"accepted":-1},"p99_ms":-1e308}]}`))
	f.Add([]byte(`{"format":2}`))
	f.Add([]byte(`{"format":1,"windows":[` + strings.Repeat("{},", 2000) + `{}]} and more`))
	objectives, err := report.ReadObjectives([]byte(sampleObjectives))
	if err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		var lines, document bytes.Buffer
		var readErr, lineErr, documentErr error
		fuzzing.CheckAllocationBound(t, data, showAllocPerByte, showAllocBase, func() {
			r, err := readBenchResult(bytes.NewReader(data), nil)
			if readErr = err; err == nil {
				lineErr, documentErr = checkObjectives(&lines, r, objectives, false), checkObjectives(&document, r, objectives, true)
			}
		})
		if readErr != nil {
			return
		}
		var verdicts []report.Verdict
		if err := json.Unmarshal(document.Bytes(), &verdicts); err != nil || !errors.Is(documentErr, lineErr) ||
			len(verdicts) != len(objectives.Objectives) || strings.Count(lines.String(), "\n") != len(verdicts) {
			t.Errorf("result %q gives the text %s (%v) and the JSON %s (%v), want the same error and one verdict per objective", data, lines.String(), lineErr, document.String(), documentErr)
		}
	})
}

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
const commandAllocPerByte, commandAllocBase = 2 * showAllocPerByte, 1 << 20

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
