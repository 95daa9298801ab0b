package peers

import (
	"fmt"
	"math"
	"slices"
	"strings"
)

// These constants define the layout of the chart, in pixels.
const (
	panelWidth, panelGap = 150.0, 16.0
	barWidth             = 32.0
	plotLeft             = 64.0
	plotTop, plotBottom  = 92.0, 312.0
)

// drawChart draws the throughput of this build as SVG, with one panel per sale and the same scale for all panels.
func (g *growthResults) drawChart() string {
	maxRate := 0.0
	for _, plan := range g.plans {
		for _, l := range g.layouts {
			maxRate = max(maxRate, slices.Max(g.rates(trial{plan, l})))
		}
	}
	step := gridStep(maxRate)
	top := math.Ceil(maxRate/step) * step
	y := func(rate float64) float64 { return plotBottom - rate/top*(plotBottom-plotTop) }

	var svg strings.Builder
	draw := func(format string, args ...any) { fmt.Fprintf(&svg, format+"\n", args...) }
	draw(`<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %.0f %.0f" font-family="sans-serif" font-size="13" fill="#222">`,
		plotLeft+float64(len(g.plans))*(panelWidth+panelGap), plotBottom+48)
	draw(`<rect width="100%%" height="100%%" fill="#fff"/>`)
	draw(`<text x="12" y="22" font-size="15" font-weight="bold">Requests per second over a whole sale, with %.0f%% of a core per node</text>`,
		100*coresPerMachine)
	draw(`<text x="12" y="42">Error bars show the slowest and fastest round. Labels show the throughput relative to one active shard.</text>`)
	for rate := 0.0; rate <= top; rate += step {
		draw(`<text x="%.0f" y="%.1f" text-anchor="end">%s</text>`, plotLeft-8, y(rate)+4, formatRate(rate))
	}
	for i, plan := range g.plans {
		left := plotLeft + float64(i)*(panelWidth+panelGap)
		draw(`<g text-anchor="middle">`)
		draw(`<text x="%.0f" y="%.0f" font-weight="bold">%s</text>`, left+panelWidth/2, plotTop-24, plan.name)
		draw(`<text x="%.0f" y="%.0f">active shards/nodes</text>`, left+panelWidth/2, plotBottom+36)
		for rate := 0.0; rate <= top; rate += step {
			draw(`<path d="M%.0f %.1fh%.0f" stroke="#ddd"/>`, left, y(rate), panelWidth)
		}
		for j, l := range g.layouts {
			x := left + (float64(j)+0.5)*panelWidth/float64(len(g.layouts))
			rates := g.rates(trial{plan, l})
			median, slowest, fastest := y(rates.median()), y(slices.Min(rates)), y(slices.Max(rates))
			draw(`<rect x="%.0f" y="%.1f" width="%.0f" height="%.1f" fill="#56b4e9"/>`, x-barWidth/2, median, barWidth, plotBottom-median)
			draw(`<path d="M%.0f %.1fh-5h10h-5V%.1fh-5h10" stroke="#222" fill="none"/>`, x, slowest, fastest)
			draw(`<text x="%.0f" y="%.0f">%d/%d</text>`, x, plotBottom+18, l.activeShards, l.nodes)
			if j > 0 {
				draw(`<text x="%.0f" y="%.1f">%.2f×</text>`, x, fastest-6, g.speedups(trial{plan, l}, g.layouts[0]).median())
			}
		}
		draw(`</g>`)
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
