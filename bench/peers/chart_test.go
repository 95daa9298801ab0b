package peers

import (
	"fmt"
	"math"
	"slices"
	"strings"
)

// These constants define the layout of the chart, in pixels.
const (
	chartWidth, chartHeight = 820.0, 440.0
	plotLeft, plotRight     = 84.0, 804.0
	plotTop, plotBottom     = 108.0, 384.0
	barWidth, barGap        = 48.0, 4.0
	legendItemWidth         = 220.0
)

// pathColors has one color for each growth path. Readers with a color vision deficiency can distinguish them.
var pathColors = []string{"#0072b2", "#56b4e9", "#e69f00"}

// drawGrowthChart draws the throughput as SVG, with a group of bars for each number of machines and one bar for each path.
func drawGrowthChart(results comparison, paths []growthPath) string {
	maxRate := 0.0
	for _, r := range results {
		maxRate = max(maxRate, slices.Max(r.rates()))
	}
	step := gridStep(maxRate)
	top := math.Ceil(maxRate/step) * step
	y := func(rate float64) float64 { return plotBottom - rate/top*(plotBottom-plotTop) }

	var svg strings.Builder
	draw := func(format string, args ...any) { fmt.Fprintf(&svg, format+"\n", args...) }
	draw(`<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %.0f %.0f" font-family="sans-serif" font-size="13" fill="#222">`,
		chartWidth, chartHeight)
	draw(`<rect width="100%%" height="100%%" fill="#fff"/>`)
	draw(`<text x="12" y="22" font-size="15" font-weight="bold">Requests per second in a sale, on simulated machines with one core each</text>`)
	draw(`<text x="12" y="42">Labels show the throughput relative to three machines. Error bars show the slowest and fastest round.</text>`)
	for i, path := range paths {
		left := 12 + float64(i)*legendItemWidth
		draw(`<rect x="%.0f" y="58" width="14" height="14" fill="%s"/><text x="%.0f" y="70">%s</text>`, left, pathColors[i], left+20, path.name)
	}
	for rate := 0.0; rate <= top; rate += step {
		draw(`<text x="%.0f" y="%.1f" text-anchor="end">%s</text>`, plotLeft-8, y(rate)+4, formatToPlace(rate, 0))
		draw(`<path d="M%.0f %.1fH%.0f" stroke="#ddd"/>`, plotLeft, y(rate), plotRight)
	}

	draw(`<g text-anchor="middle">`)
	sizes := paths[0].layouts
	for size := range sizes {
		center := plotLeft + (float64(size)+0.5)*(plotRight-plotLeft)/float64(len(sizes))
		draw(`<text x="%.0f" y="%.0f" font-weight="bold">%d machines</text>`, center, plotBottom+40, sizes[size].machines)
		for i, path := range paths {
			r := results.of(path.layouts[size])
			x := center + (float64(i)-float64(len(paths)-1)/2)*(barWidth+barGap)
			median, slowest, fastest := y(r.rates().median()), y(slices.Min(r.rates())), y(slices.Max(r.rates()))
			draw(`<rect x="%.0f" y="%.1f" width="%.0f" height="%.1f" fill="%s"/>`, x-barWidth/2, median, barWidth, plotBottom-median, pathColors[i])
			draw(`<path d="M%.0f %.1fh-5h10h-5V%.1fh-5h10" stroke="#222" fill="none"/>`, x, slowest, fastest)
			draw(`<text x="%.0f" y="%.1f">%.1f×</text>`, x, fastest-6, r.relativeTo(results.of(sizes[0])).median())
			draw(`<text x="%.0f" y="%.0f" font-size="11">%s</text>`, x, plotBottom+16, formatShards(r.shards))
		}
	}
	draw(`</g>`)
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
