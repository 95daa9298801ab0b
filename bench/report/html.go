package report

import (
	_ "embed"
	"fmt"
	"html/template"
	"io"

	"stockade/bench"
	"stockade/internal/wording"
)

//go:embed page.html
var pageTemplateSource string

var pageTemplate = template.Must(template.New("report").Funcs(template.FuncMap{
	"number": formatNumber, "thousands": wording.Thousands, "words": underscoresToSpaces, "counted": wording.Count[int],
	"percent": func(v float64) float64 { return 100 * v },
}).Parse(pageTemplateSource))

// pageData is the input of the HTML template, which refers to its fields by name.
type pageData struct {
	*bench.Result
	LoadDescription, Machine, Proof          string
	RateChart, LatencyChart, PercentileChart template.HTML
	Legend                                   []series
	RateTitle                                string
	VerdictHeadline                          string
	CrowdSummary                             []string
	CrowdTable                               [][]string
}

// outcomeSeries lists the layers of the throughput chart, one for each outcome.
var outcomeSeries = []series{
	{name: "accepted", cssClass: "accepted"}, {name: "sold_out", cssClass: "sold"}, {name: "rejected", cssClass: "rejected"},
	{name: "not_done", cssClass: "busy"}, {name: "unknown", cssClass: "unknown"}, {name: "gave_up", cssClass: "gone"},
}

// WriteHTML writes a result as a page without scripts or external resources.
func WriteHTML(w io.Writer, r *bench.Result) error {
	d := pageData{Result: r, LoadDescription: describeLoad(&r.Settings), Machine: describeMachine(&r.Machine), Proof: FormatProof(&r.Proof)}
	d.RateTitle = "Reservations per second"
	if r.Crowd != nil {
		d.RateTitle = "Calls of the crowd per second"
		d.VerdictHeadline = verdictHeadline(&r.Crowd.Verdict)
		d.CrowdSummary = append(crowdSummary(r), describeCleanup(r.Crowd)...)
		d.CrowdTable = crowdTable(r.Crowd)
	}
	if n := len(r.Windows); n > 0 {
		d.drawTimeCharts(r.Windows)
	}
	if l, _ := findOutcome(r, "reserve", "accepted"); len(l.Curve) > 1 {
		var percentiles, ms []float64
		for _, p := range l.Curve {
			percentiles, ms = append(percentiles, p.Percentile), append(ms, p.Ms)
		}
		d.PercentileChart = percentileChart("Latency of accepted reservations by percentile", percentiles, ms)
	}
	if err := pageTemplate.Execute(w, &d); err != nil {
		return fmt.Errorf("write the report: %w", err)
	}
	return nil
}

// drawTimeCharts draws the throughput and the latency over time. It omits an incomplete last window.
func (d *pageData) drawTimeCharts(windows []bench.Window) {
	if n := len(windows); n > 1 && windows[n-1].Seconds < minCompleteWindowSeconds {
		windows = windows[:n-1]
	}
	var at []float64
	p := []series{{name: "p50", cssClass: "p50"}, {name: "p99", cssClass: "p99"}, {name: "p99.9", cssClass: "p999"}}
	rates := make([]series, len(outcomeSeries))
	copy(rates, outcomeSeries)
	for i := range windows {
		w := &windows[i]
		at = append(at, w.At+w.Seconds/2)
		for j, v := range []float64{w.P50, w.P99, w.P999} {
			p[j].y = append(p[j].y, v)
		}
		for j := range rates {
			rates[j].y = append(rates[j].y, float64(w.Outcomes[rates[j].name])/max(w.Seconds, 0.001))
		}
	}
	for _, s := range rates {
		for _, v := range s.y {
			if v > 0 {
				d.Legend = append(d.Legend, s)
				break
			}
		}
	}
	d.RateChart = stackedAreaChart(d.RateTitle, at, rates)
	d.LatencyChart = latencyLineChart("Latency of accepted reservations", at, p)
}

// Name returns the name of the series, for the template.
func (s series) Name() string { return s.name }

// Class returns the CSS class of the series, for the template.
func (s series) Class() string { return s.cssClass }
