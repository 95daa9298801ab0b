package report

import (
	"fmt"
	"html/template"
	"math"
	"slices"
	"strings"
)

// Charts are SVG, so that a report needs no script and no network.

// These constants define the size and the margins of a chart, in pixels.
const (
	chartWidth, chartHeight         = 860, 260
	marginLeft, marginRight         = 64, 24
	marginTop, marginBottom         = 12, 32
	plotWidth, plotHeight           = chartWidth - marginLeft - marginRight, chartHeight - marginTop - marginBottom
	gridIntervals                   = 4
	timeAxisTicks                   = 8
	plotBottom              float64 = marginTop + plotHeight
)

// series is one line or one layer of a chart.
type series struct {
	name     string
	cssClass string // CSS class for its color
	y        []float64
}

// axis maps values to pixels.
type axis struct {
	low, high   float64
	logarithmic bool
}

// fractionOf returns the position of v on the axis, from 0 at the low end to 1 at the high end.
func (a axis) fractionOf(v float64) float64 {
	if a.logarithmic {
		return math.Log(max(v, a.low)/a.low) / math.Log(a.high/a.low)
	}
	return (v - a.low) / (a.high - a.low)
}

// linearAxisUpTo returns an axis from 0 to a round number that is at least v.
func linearAxisUpTo(v float64) axis {
	if v <= 0 {
		return axis{0, 1, false}
	}
	unit := math.Pow(10, math.Floor(math.Log10(v)))
	for _, n := range []float64{1, 2, 4, 5, 8, 10} {
		if v <= n*unit {
			return axis{0, n * unit, false}
		}
	}
	return axis{0, v, false}
}

// canvas collects the elements of a chart.
type canvas struct {
	strings.Builder
	x, y axis
}

func newCanvas(title string, x, y axis) *canvas {
	c := &canvas{x: x, y: y}
	fmt.Fprintf(c, `<svg viewBox="0 0 %d %d" role="img" aria-label="%s">`, chartWidth, chartHeight, template.HTMLEscapeString(title))
	return c
}

func (c *canvas) toPixels(x, y float64) (px, py float64) {
	return marginLeft + plotWidth*c.x.fractionOf(x), plotBottom - plotHeight*c.y.fractionOf(y)
}

// drawGridLine draws a horizontal grid line with a label.
func (c *canvas) drawGridLine(v float64, label string) {
	_, y := c.toPixels(c.x.low, v)
	fmt.Fprintf(c, `<line class="grid" x1="%d" x2="%d" y1="%.1f" y2="%.1f"/><text class="label" x="%d" y="%.1f" text-anchor="end">%s</text>`,
		marginLeft, marginLeft+plotWidth, y, y, marginLeft-8, y+4, label)
}

func (c *canvas) drawXLabel(v float64, label string) {
	x, _ := c.toPixels(v, c.y.low)
	fmt.Fprintf(c, `<text class="label" x="%.1f" y="%.1f" text-anchor="middle">%s</text>`, x, plotBottom+20, label)
}

// drawLine draws a series as a line, with gaps where its value is 0.
func (c *canvas) drawLine(class string, xs, ys []float64) {
	var points []string
	end := func() {
		if len(points) == 1 {
			points = append(points, points[0]) // a single point needs a second one to be drawn
		}
		if points != nil {
			fmt.Fprintf(c, `<polyline class="line %s" points="%s"/>`, class, strings.Join(points, " "))
		}
		points = nil
	}
	for i := range xs {
		if ys[i] == 0 {
			end()
			continue
		}
		x, y := c.toPixels(xs[i], ys[i])
		points = append(points, fmt.Sprintf("%.1f,%.1f", x, y))
	}
	end()
}

// fillArea fills the area between two series.
func (c *canvas) fillArea(class string, xs, from, to []float64) {
	var points []string
	for i := range xs {
		x, y := c.toPixels(xs[i], to[i])
		points = append(points, fmt.Sprintf("%.1f,%.1f", x, y))
	}
	for i, x := range slices.Backward(xs) {
		x, y := c.toPixels(x, from[i])
		points = append(points, fmt.Sprintf("%.1f,%.1f", x, y))
	}
	fmt.Fprintf(c, `<polygon class="area %s" points="%s"/>`, class, strings.Join(points, " "))
}

func (c *canvas) finish() template.HTML {
	c.WriteString(`</svg>`)
	return template.HTML(c.String())
}

// drawLinearGrid draws the grid lines and labels of a chart with a linear y-axis.
func (c *canvas) drawLinearGrid() {
	for i := range gridIntervals + 1 {
		v := c.y.high * float64(i) / gridIntervals
		c.drawGridLine(v, formatNumber(v))
	}
	c.drawTimeLabels()
}

// drawTimeLabels labels the time axis at round numbers of seconds.
func (c *canvas) drawTimeLabels() {
	step := linearAxisUpTo(c.x.high / timeAxisTicks).high
	for v := 0.0; v <= c.x.high; v += step {
		c.drawXLabel(v, formatNumber(v)+" s")
	}
}

// stackedAreaChart returns a chart of stacked series. The x values are in seconds.
func stackedAreaChart(title string, xs []float64, all []series) template.HTML {
	sums := make([]float64, len(xs))
	layers := [][]float64{append([]float64(nil), sums...)}
	highest := 0.0
	for _, s := range all {
		for i := range sums {
			sums[i] += s.y[i]
			highest = max(highest, sums[i])
		}
		layers = append(layers, append([]float64(nil), sums...))
	}
	c := newCanvas(title, axis{low: 0, high: max(1, xs[len(xs)-1])}, linearAxisUpTo(highest))
	c.drawLinearGrid()
	for i, s := range all {
		c.fillArea(s.cssClass, xs, layers[i], layers[i+1])
	}
	return c.finish()
}

// latencyLineChart returns a chart of latencies in milliseconds on a logarithmic axis. The x values are in seconds.
// It returns "" if no series has a positive value.
func latencyLineChart(title string, xs []float64, all []series) template.HTML {
	low, high := math.Inf(1), 0.0
	for _, s := range all {
		for _, v := range s.y {
			if v > 0 {
				low, high = min(low, v), max(high, v)
			}
		}
	}
	if high == 0 {
		return ""
	}
	c := newCanvas(title, axis{low: 0, high: max(1, xs[len(xs)-1])}, logAxisAround(low, high))
	c.drawLogGrid()
	c.drawTimeLabels()
	for _, s := range all {
		c.drawLine(s.cssClass, xs, s.y)
	}
	return c.finish()
}

// logAxisAround returns a logarithmic axis that includes low and high, and that starts and ends at powers of ten.
func logAxisAround(low, high float64) axis {
	a := axis{math.Pow(10, math.Floor(math.Log10(low))), math.Pow(10, math.Ceil(math.Log10(high))), true}
	if a.low == a.high {
		a.high *= 10
	}
	return a
}

func (c *canvas) drawLogGrid() {
	for v := c.y.low; v <= c.y.high*1.001; v *= 10 {
		c.drawGridLine(v, formatNumber(v))
	}
}

// percentileChart returns a chart of latencies by percentile. Most of its width is given to the percentiles near
// 100.
func percentileChart(title string, percentiles, ms []float64) template.HTML {
	ends := 1.0
	for _, p := range percentiles {
		if p < 100 {
			ends = max(ends, math.Log10(100/(100-p)))
		}
	}
	xs := make([]float64, len(percentiles))
	for i, p := range percentiles {
		xs[i] = ends
		if p < 100 {
			xs[i] = math.Log10(100 / (100 - p))
		}
	}
	c := newCanvas(title, axis{low: 0, high: ends}, logAxisAround(max(ms[0], 1e-3), ms[len(ms)-1]))
	c.drawLogGrid()
	for i, name := range []string{"0", "90", "99", "99.9", "99.99", "99.999", "99.9999"} {
		if float64(i) <= ends {
			c.drawXLabel(float64(i), name+" %")
		}
	}
	c.drawLine("accepted", xs, ms)
	return c.finish()
}
