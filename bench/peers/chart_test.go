package peers

import (
	"fmt"
	"math"
	"slices"
	"strings"
)

// These constants define the layout of the chart, in pixels.
const (
	panelWidth, panelGap = 240.0, 36.0
	plotLeft             = 60.0
	plotTop, plotBottom  = 84.0, 304.0
)

// drawChart draws the throughput of a build as SVG, with one panel per workload and the same scale for all panels.
func (g scalingResults) drawChart(binary build) string {
	maxValue := 0.0
	for t, y := range g {
		if t.build == binary {
			smallest := g[trial{layout{binary, machineCounts[0], t.sharded}, t.workloadName}]
			linearScaling := smallest.throughput.median() * float64(t.nodes) / float64(machineCounts[0])
			maxValue = max(maxValue, slices.Max(y.throughput), linearScaling)
		}
	}
	step := gridStep(maxValue)
	top := math.Ceil(maxValue/step) * step
	y := func(sales float64) float64 { return plotBottom - sales/top*(plotBottom-plotTop) }

	var svg strings.Builder
	draw := func(format string, args ...any) { fmt.Fprintf(&svg, format+"\n", args...) }
	draw(`<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %.0f %.0f" font-family="sans-serif" font-size="13" fill="#222">`,
		plotLeft+float64(len(workloads))*(panelWidth+panelGap)-panelGap/2, plotBottom+48)
	draw(`<rect width="100%%" height="100%%" fill="#fff"/>`)
	draw(`<text x="12" y="22" font-size="15" font-weight="bold">Reservations per second, with each machine limited to %.0f%% of a CPU core</text>`,
		100*cpuQuota.Seconds()/cpuPeriod.Seconds())
	const dashed = `stroke-width="1" stroke-dasharray="4 4"`
	colors := map[bool]string{false: "#0072b2", true: "#d55e00"}
	for i, key := range [][3]string{
		{layout{}.describeShards(), colors[false], `stroke-width="2"`}, {layout{sharded: true}.describeShards(), colors[true], `stroke-width="2"`},
		{"linear scaling (error bars show min and max)", "#666", dashed},
	} {
		x := []int{12, 172, 422}[i]
		draw(`<path d="M%d 42h24" stroke="%s" %s/><text x="%d" y="46">%s</text>`, x, key[1], key[2], x+30, key[0])
	}
	for v := 0.0; v <= top; v += step {
		draw(`<text x="%.0f" y="%.1f" text-anchor="end">%.0f</text>`, plotLeft-8, y(v)+4, v)
	}
	first, last := machineCounts[0], machineCounts[len(machineCounts)-1]
	for i, d := range workloads {
		available := plotLeft + float64(i)*(panelWidth+panelGap)
		x := func(nodes int) float64 {
			return available + 20 + float64(nodes-first)/float64(last-first)*(panelWidth-40)
		}
		draw(`<g text-anchor="middle"><text x="%.0f" y="%.0f" font-weight="bold">%s</text>`, available+panelWidth/2, plotTop-10, d.name)
		for _, nodes := range machineCounts {
			draw(`<text x="%.0f" y="%.0f">%d</text>`, x(nodes), plotBottom+18, nodes)
		}
		draw(`<text x="%.0f" y="%.0f">machines</text></g>`, available+panelWidth/2, plotBottom+36)
		for v := 0.0; v <= top; v += step {
			draw(`<path d="M%.0f %.1fh%.0f" stroke="#ddd"/>`, available, y(v), panelWidth)
		}
		for _, sharded := range []bool{false, true} {
			sales := func(nodes int) samples { return g[trial{layout{binary, nodes, sharded}, d.name}].throughput }
			baselineRate, line := sales(first).median(), ""
			draw(`<g stroke="%s" fill="%[1]s">`, colors[sharded])
			draw(`<path d="M%.0f %.1fL%.0f %.1f" %s/>`, x(first), y(baselineRate), x(last), y(baselineRate*float64(last)/float64(first)), dashed)
			for _, nodes := range machineCounts {
				s := sales(nodes)
				line += fmt.Sprintf("%.0f,%.1f ", x(nodes), y(s.median()))
				draw(`<circle cx="%.0f" cy="%.1f" r="3"/><path d="M%.0[1]f %.1[3]fh-5h10h-5V%.1[4]fh-5h10" fill="none"/>`,
					x(nodes), y(s.median()), y(slices.Min(s)), y(slices.Max(s)))
			}
			draw(`<polyline points="%s" fill="none" stroke-width="2"/></g>`, strings.TrimSpace(line))
		}
	}
	draw(`</svg>`)
	return svg.String()
}

// gridStep returns a round distance between grid lines, so that at most six steps reach maxValue.
func gridStep(maxValue float64) float64 {
	for unit := 1.0; ; unit *= 10 {
		for _, n := range []float64{1, 2, 5} {
			if 6*n*unit >= maxValue {
				return n * unit
			}
		}
	}
}
