package report

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"stockade/bench"
)

// Objectives is the content of a file of service level objectives.
type Objectives struct {
	Objectives []Objective `yaml:"objectives"`
}

// Objective limits one measure from below, above or both.
type Objective struct {
	Name    string   `yaml:"name"`    // A description. The default is Measure.
	Measure string   `yaml:"measure"` // One of the names that MeasuresHelp lists.
	AtMost  *float64 `yaml:"at_most"`
	AtLeast *float64 `yaml:"at_least"`
}

// maxObjectives limits the number of objectives in a file.
const maxObjectives = 1000

// ReadObjectives parses a YAML document. The error names the mistake and its
// position.
func ReadObjectives(text []byte) (o Objectives, err error) {
	d := yaml.NewDecoder(bytes.NewReader(text))
	d.KnownFields(true)
	if err := d.Decode(&o); err != nil {
		if errors.Is(err, io.EOF) {
			return o, errors.New("the file is empty: add a list of objectives under the key \"objectives\"")
		}
		return o, fmt.Errorf("invalid YAML: %w", err)
	}
	if err := d.Decode(new(any)); !errors.Is(err, io.EOF) {
		return o, errors.New("the file contains more than one YAML document")
	}
	if len(o.Objectives) == 0 || len(o.Objectives) > maxObjectives {
		return o, fmt.Errorf("the file has %d objectives, but must have from 1 to %d", len(o.Objectives), maxObjectives)
	}
	for i := range o.Objectives {
		if err := o.Objectives[i].validate(); err != nil {
			return o, fmt.Errorf("objective %d: %w", i+1, err)
		}
	}
	return o, nil
}

func (o *Objective) validate() error {
	if o.Measure == "" {
		return errors.New("measure is required")
	}
	if o.AtMost == nil && o.AtLeast == nil {
		return fmt.Errorf("%s requires at_most, at_least or both", o.Measure)
	}
	if _, _, err := evaluateMeasure(&bench.Result{}, o.Measure); err != nil {
		return err
	}
	if o.Name == "" {
		o.Name = o.Measure
	}
	return nil
}

// Verdict is the result of checking one objective.
type Verdict struct {
	Name    string   `json:"name"`
	Measure string   `json:"measure"`
	Value   *float64 `json:"value"` // nil if the run has no such requests
	AtMost  *float64 `json:"at_most,omitempty"`
	AtLeast *float64 `json:"at_least,omitempty"`
	Pass    bool     `json:"pass"`
}

// Check checks a result against objectives. It returns a verdict for each, in
// order.
func Check(r *bench.Result, o Objectives) []Verdict {
	verdicts := make([]Verdict, 0, len(o.Objectives))
	for _, objective := range o.Objectives {
		v := Verdict{Name: objective.Name, Measure: objective.Measure, AtMost: objective.AtMost, AtLeast: objective.AtLeast}
		if value, ok, err := evaluateMeasure(r, objective.Measure); err == nil && ok {
			v.Value = &value
			meetsMaximum := objective.AtMost == nil || value <= *objective.AtMost
			meetsMinimum := objective.AtLeast == nil || value >= *objective.AtLeast
			v.Pass = meetsMaximum && meetsMinimum
		}
		verdicts = append(verdicts, v)
	}
	return verdicts
}

// runMeasures maps the name of each measure that describes a whole run to the function that computes it.
var runMeasures = map[string]func(r *bench.Result) float64{
	"rates.offered":          func(r *bench.Result) float64 { return r.Rates.Offered },
	"rates.answered":         func(r *bench.Result) float64 { return r.Rates.Completed },
	"rates.accepted":         func(r *bench.Result) float64 { return r.Rates.Accepted },
	"proof.sold":             func(r *bench.Result) float64 { return float64(r.Proof.Sold) },
	"proof.over":             func(r *bench.Result) float64 { return float64(r.Proof.Oversold) },
	"proof.lost":             func(r *bench.Result) float64 { return float64(r.Proof.Lost) },
	"proof.duplicates":       func(r *bench.Result) float64 { return float64(r.Proof.Duplicates) },
	"proof.stranded":         func(r *bench.Result) float64 { return float64(r.Proof.Stranded) },
	"proof.unknown":          func(r *bench.Result) float64 { return float64(r.Proof.Unknown) },
	"proof.holds":            func(r *bench.Result) float64 { return boolToFloat(r.Proof.Holds()) },
	"driver.limited":         func(r *bench.Result) float64 { return boolToFloat(r.Driver.Bottleneck != "") },
	"windows.worst_p99_ms":   worstWindowP99,
	"windows.least_accepted": lowestWindowAcceptedRate,
}

func boolToFloat(yes bool) float64 {
	if yes {
		return 1
	}
	return 0
}

func worstWindowP99(r *bench.Result) (worst float64) {
	for i := range r.Windows {
		worst = max(worst, r.Windows[i].P99)
	}
	return worst
}

// minCompleteWindowSeconds is the length from which a window counts as complete. The last window of a run may be
// shorter.
const minCompleteWindowSeconds = 0.9

func lowestWindowAcceptedRate(r *bench.Result) float64 {
	least, found := 0.0, false
	for i := range r.Windows {
		w := &r.Windows[i]
		rate := float64(w.Outcomes[bench.Accepted.String()]) / max(w.Seconds, minCompleteWindowSeconds)
		if w.Seconds >= minCompleteWindowSeconds && (!found || rate < least) {
			least, found = rate, true
		}
	}
	return least
}

// latencyMeasures maps the name of each latency statistic to the function that reads it.
var latencyMeasures = map[string]func(l *bench.OutcomeLatency) float64{
	"mean_ms": func(l *bench.OutcomeLatency) float64 { return l.Mean },
	"p50_ms":  func(l *bench.OutcomeLatency) float64 { return l.P50 },
	"p90_ms":  func(l *bench.OutcomeLatency) float64 { return l.P90 },
	"p99_ms":  func(l *bench.OutcomeLatency) float64 { return l.P99 },
	"p999_ms": func(l *bench.OutcomeLatency) float64 { return l.P999 },
	"max_ms":  func(l *bench.OutcomeLatency) float64 { return l.Max },
}

var (
	operationNames = bench.OperationNames()
	outcomeNames   = []string{"accepted", "sold_out", "rejected", "not_done", "unknown", "gave_up"}
)

// MeasuresHelp returns a list of all measures for a help text.
func MeasuresHelp() string {
	const operationsPerLine = 5
	var operationLines []string
	for line := range slices.Chunk(operationNames, operationsPerLine) {
		operationLines = append(operationLines, strings.Join(line, ", "))
	}
	names := slices.Concat(slices.Sorted(maps.Keys(crowdMeasures)), slices.Sorted(maps.Keys(runMeasures)))
	return "  " + strings.Join(names, "\n  ") + `
  OPERATION.OUTCOME.STATISTIC
    OPERATION: ` + strings.Join(operationLines, ",\n      ") + `
    OUTCOME: ` + strings.Join(outcomeNames, ", ") + `
    STATISTIC: count, share, ` + strings.Join(slices.Sorted(maps.Keys(latencyMeasures)), ", ")
}

// evaluateMeasure returns the value of a named measure in a result. ok is false if the measure describes
// something that did not occur. It returns an error if the name is unknown.
func evaluateMeasure(r *bench.Result, name string) (value float64, ok bool, err error) {
	if f := runMeasures[name]; f != nil {
		return f(r), true, nil
	}
	if f := crowdMeasures[name]; f != nil {
		if r.Crowd == nil || f(r) == nil {
			return 0, false, nil
		}
		return *f(r), true, nil
	}
	unknown := fmt.Errorf("unknown measure %q: run \"stockade bench check --help\" to list the measures", name)
	parts := strings.Split(name, ".")
	if len(parts) != 3 || !slices.Contains(operationNames, parts[0]) || !slices.Contains(outcomeNames, parts[1]) {
		return 0, false, unknown
	}
	l, all := findOutcome(r, parts[0], parts[1])
	switch f := latencyMeasures[parts[2]]; {
	case parts[2] == "count":
		return float64(l.Count), true, nil
	case parts[2] == "share":
		return float64(l.Count) / float64(max(1, all)), true, nil
	case f == nil:
		return 0, false, unknown
	default:
		return f(&l), l.Count > 0, nil
	}
}

// findOutcome returns the statistics of the requests with the given operation and outcome. It also returns the
// total number of requests of that operation.
func findOutcome(r *bench.Result, operation, outcome string) (found bench.OutcomeLatency, all int64) {
	for i := range r.Operations {
		if r.Operations[i].Name != operation {
			continue
		}
		for _, l := range r.Operations[i].Outcomes {
			all += l.Count
			if l.Outcome == outcome {
				found = l
			}
		}
	}
	return found, all
}

// WriteVerdicts writes a line for each verdict, and reports whether all verdicts pass.
func WriteVerdicts(w io.Writer, verdicts []Verdict) (pass bool) {
	pass = true
	for _, v := range verdicts {
		word := "PASS"
		if !v.Pass {
			word, pass = "FAIL", false
		}
		fmt.Fprintf(w, "%s  %s: %s%s\n", word, v.Name, formatVerdictValue(v), formatVerdictBounds(v))
	}
	return pass
}

func formatVerdictValue(v Verdict) string {
	if v.Value == nil {
		return "no matching requests"
	}
	return formatNumber(*v.Value)
}

func formatVerdictBounds(v Verdict) string {
	var bounds []string
	if v.AtLeast != nil {
		bounds = append(bounds, "at least "+formatNumber(*v.AtLeast))
	}
	if v.AtMost != nil {
		bounds = append(bounds, "at most "+formatNumber(*v.AtMost))
	}
	return " (" + strings.Join(bounds, ", ") + ")"
}
