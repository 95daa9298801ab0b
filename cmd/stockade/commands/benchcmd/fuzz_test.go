package benchcmd

import (
	"bytes"
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"stockade/bench/report"
	"stockade/internal/testutil/fuzzing"
)

// These constants limit the bytes that checking a result may allocate, per input byte and in addition.
const checkAllocPerByte, checkAllocBase = 512, 256 << 10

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
		fuzzing.CheckAllocationBound(t, data, checkAllocPerByte, checkAllocBase, func() {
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
