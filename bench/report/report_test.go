package report

import (
	"bytes"
	"encoding/csv"
	"encoding/xml"
	"errors"
	"io"
	"regexp"
	"strings"
	"testing"
	"time"

	"stockade/bench"
	"stockade/internal/testutil/fuzzing"
)

// sampleResult returns a result that has data in every part.
func sampleResult() *bench.Result {
	r := &bench.Result{
		Format: bench.ResultFormatVersion, Started: time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC), Seconds: 3.2,
		Settings: bench.Settings{Workload: "sellout", Arrivals: bench.Poisson, Rate: 5000, Connections: 64, SKUs: 1, Stock: 100, BatchSize: 1},
		Machine:  bench.Machine{CPUs: 2, CPU: "a <processor>", Kernel: "6.1", Go: "go1"},
		Cluster:  bench.ClusterInfo{Nodes: 3, Shards: 2, ActiveShards: 1, Version: "1.0"},
		Rates:    bench.Rates{Offered: 5000, Completed: 4990, Accepted: 1234.5},
		Operations: []bench.Operation{{Name: "reserve", Outcomes: []bench.OutcomeLatency{
			{Outcome: "accepted", Count: 100, Mean: 3, Min: 0.5, P50: 2, P90: 4, P99: 12, P999: 30, Max: 31,
				Curve: []bench.PercentilePoint{{Percentile: 0, Ms: 0.5}, {Percentile: 50, Ms: 2}, {Percentile: 99, Ms: 12}, {Percentile: 100, Ms: 31}}},
			{Outcome: "sold_out", Count: 300, P50: 1},
		}}},
		Proof: bench.Proof{OnHand: 100, Sold: 100, AcceptedRetries: 4},
	}
	for i := range 4 {
		w := bench.Window{At: float64(i), Seconds: 1, Outcomes: map[string]int64{"accepted": 100 - int64(i), "sold_out": int64(10 * i)}, P50: 2, P99: float64(10 + i), P999: 20, Max: 30}
		if i == 3 {
			w.Seconds = 0.2
		}
		r.Windows = append(r.Windows, w)
	}
	return r
}

// TestText checks the text report of a successful run and of a failed run.
func TestText(t *testing.T) {
	r := sampleResult()
	text := func() string {
		var b bytes.Buffer
		if err := WriteText(&b, r); err != nil {
			t.Fatal(err)
		}
		return b.String()
	}
	got := text()
	for _, want := range []string{
		"5,000 reservations/s (poisson)", "3 nodes, 1 active shard", "1,235 accepted, 4,990 completed", "sold out    300",
		"proof: 100 of 100 units reserved or confirmed; 0 oversold, 0 lost, 0 duplicated, 0 stranded",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("the report lacks %q:\n%s", want, got)
		}
	}
	r.Driver.Bottleneck = "it slept"
	r.Interrupted = true
	r.Proof.Stranded = 2
	r.Proof.UnbalancedSKUs = []string{"s"}
	r.Proof.Unknown = 7
	got = text()
	for _, want := range []string{"it slept", "interrupted", "PROOF FAILED", "2 stranded", "7 with an unknown outcome", "reconciliation failed for s"} {
		if !strings.Contains(got, want) {
			t.Errorf("the report lacks %q:\n%s", want, got)
		}
	}
}

// TestHTML checks that the page is well formed, has all charts, loads no external resources, and escapes its data.
func TestHTML(t *testing.T) {
	var b bytes.Buffer
	if err := WriteHTML(&b, sampleResult()); err != nil {
		t.Fatal(err)
	}
	page := b.String()
	if n := strings.Count(page, "<svg"); n != 3 {
		t.Errorf("the page has %d charts, want 3", n)
	}
	for _, bad := range []string{"<script", "src=", "href=", "@import", "<processor>", "NaN", "Inf", "ZgotmplZ"} {
		if strings.Contains(page, bad) {
			t.Errorf("the page has %q", bad)
		}
	}
	d := xml.NewDecoder(strings.NewReader(page))
	d.Strict = false
	d.AutoClose = xml.HTMLAutoClose
	d.Entity = xml.HTMLEntity
	for {
		if _, err := d.Token(); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			t.Fatal(err)
		}
	}
	empty := &bench.Result{Windows: []bench.Window{{Seconds: 0.1}}}
	b.Reset()
	if err := WriteHTML(&b, empty); err != nil || strings.Contains(b.String(), "NaN") || strings.Contains(b.String(), "Latency of accepted") {
		t.Errorf("a run without responses: got the error %v, want a page without NaN or latency charts:\n%s", err, b.String())
	}
}

var singlePointLine = regexp.MustCompile(`<polyline [^>]*points="[^ "]*"`)

// TestLatencyChartHasGaps checks that the latency lines have a gap for a second without accepted reservations, and
// that a single second between gaps is drawn as a dot.
func TestLatencyChartHasGaps(t *testing.T) {
	r := sampleResult()
	r.Windows[1] = bench.Window{At: 1, Seconds: 1, Outcomes: map[string]int64{"sold_out": 100}}
	var b bytes.Buffer
	if err := WriteHTML(&b, r); err != nil || strings.Count(b.String(), `class="line p50"`) != 2 || singlePointLine.MatchString(b.String()) {
		t.Errorf("got the error %v, want a page with two p50 lines of at least two points each:\n%s", err, b.String())
	}
}

// TestCSV checks that the CSV report has a heading and one row per window.
func TestCSV(t *testing.T) {
	var b bytes.Buffer
	if err := WriteCSV(&b, sampleResult()); err != nil {
		t.Fatal(err)
	}
	rows, err := csv.NewReader(&b).ReadAll()
	if err != nil || len(rows) != 5 || strings.Join(rows[2], " ") != "1 1 99 10 0 0 0 0 2 11 20 30" {
		t.Errorf("got the rows %v and the error %v, want a heading and the values of four windows", rows, err)
	}
}

// TestCheck checks the sample result against objectives, some of which it misses.
func TestCheck(t *testing.T) {
	o, err := ReadObjectives([]byte(`
objectives:
  - {name: fast, measure: reserve.accepted.p99_ms, at_most: 12}
  - {measure: reserve.accepted.p99_ms, at_most: 11.9}
  - {measure: rates.accepted, at_least: 1000, at_most: 1500}
  - {measure: rates.accepted, at_least: 2000}
  - {measure: reserve.sold_out.share, at_most: 0.75}
  - {measure: reserve.unknown.count, at_most: 0}
  - {measure: confirm.accepted.p50_ms, at_most: 1000}
  - {measure: windows.worst_p99_ms, at_most: 13}
  - {measure: windows.least_accepted, at_least: 98, at_most: 98}
  - {measure: proof.holds, at_least: 1}
`))
	if err != nil {
		t.Fatal(err)
	}
	var passed []bool
	verdicts := Check(sampleResult(), o)
	for _, v := range verdicts {
		passed = append(passed, v.Pass)
	}
	want := []bool{true, false, true, false, true, true, false, true, true, true}
	for i := range want {
		if passed[i] != want[i] {
			t.Errorf("got the verdict %+v, want Pass to be %v", verdicts[i], want[i])
		}
	}
	var b bytes.Buffer
	if WriteVerdicts(&b, verdicts) || !strings.HasPrefix(b.String(), "PASS  fast: 12 (at most 12)\nFAIL  reserve.accepted.p99_ms: 12 (at most 11.9)\n") {
		t.Errorf("WriteVerdicts wrote:\n%s\nwant an overall failure, starting with a PASS line and a FAIL line", b.String())
	}
	if !strings.Contains(b.String(), "confirm.accepted.p50_ms: no matching requests") {
		t.Errorf("WriteVerdicts wrote:\n%s\nwant no matching requests for the confirm objective", b.String())
	}
	if !WriteVerdicts(io.Discard, verdicts[:1]) {
		t.Error("WriteVerdicts returned false for a passing verdict, want true")
	}
}

// TestInvalidObjectives checks that the error for an invalid file names the mistake.
func TestInvalidObjectives(t *testing.T) {
	for text, want := range map[string]string{
		"":                                    "empty",
		"objectives: []":                      "0 objectives",
		"objectives: [{at_most: 1}]":          "measure is required",
		"objectives: [{measure: proof.over}]": "requires at_most, at_least or both",
		"objectives: [{measure: proof.overr, at_most: 0}]":             "unknown measure \"proof.overr\"",
		"objectives: [{measure: reserve.accepted.p42_ms, at_most: 0}]": "unknown measure",
		"objectives: [{measure: proof.over, atmost: 0}]":               "atmost",
		"objectives: [{measure: proof.over, at_most: lots}]":           "lots",
		"objectives: {": "invalid YAML",
		"objectives: [{measure: proof.over, at_most: 0}]\n---\na: 1": "more than one",
	} {
		if _, err := ReadObjectives([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("ReadObjectives(%q) returned %v, want an error that contains %q", text, err, want)
		}
	}
}

// These constants limit the memory for parsing objectives. The YAML parser allocates about 760 bytes for each "["
// of a deeply nested list. It rejects repeated aliases after allocating about 250 KiB.
const yamlAllocPerByte, yamlBaseAlloc = 1536, 512 << 10

// FuzzReadObjectives checks that any input gives either an error or usable objectives.
func FuzzReadObjectives(f *testing.F) {
	f.Add([]byte("objectives: [{measure: proof.over, at_most: 0}]"))
	f.Add([]byte("objectives:\n- measure: reserve.accepted.p99_ms\n  at_least: -1e300\n"))
	f.Add([]byte("objectives: [&a {measure: proof.over, at_most: 0}" + strings.Repeat(",*a", 1000) + "]\n"))
	f.Add([]byte("objectives: [{measure: proof.over, at_most: 0}]\n---\na: &a [x,x,x,x]\nb: &b [*a,*a,*a,*a]\nc: &c [*b,*b,*b,*b]\nd: &d [*c,*c,*c,*c]\ne: [*d,*d,*d,*d]\n"))
	f.Add([]byte(strings.Repeat("[", 5000)))
	f.Fuzz(func(t *testing.T, text []byte) {
		var o Objectives
		var err error
		fuzzing.CheckAllocationBound(t, text, yamlAllocPerByte, yamlBaseAlloc, func() { o, err = ReadObjectives(text) })
		if err == nil && len(Check(sampleResult(), o)) != len(o.Objectives) {
			t.Error("Check did not return one verdict per objective")
		}
	})
}

// TestFormatNumber checks the rounding and the thousands separators.
func TestFormatNumber(t *testing.T) {
	for v, want := range map[float64]string{0: "0", 1: "1", 1234567: "1,234,567", -1234: "-1,234", 1234.5: "1,235", 123.4: "123", 12.34: "12.3", 1.234: "1.23", 0.01234: "0.0123"} {
		if got := formatNumber(v); got != want {
			t.Errorf("formatNumber(%v) = %s, want %s", v, got, want)
		}
	}
}
