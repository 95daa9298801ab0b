// Package dashboards defines Stockade's Grafana dashboards. This command writes them as JSON to
// deploy/grafana/dashboards:
//
//	go test ./deploy/dashboards -update
package dashboards

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Dashboard is one Grafana dashboard.
type Dashboard struct {
	UID, Title, Description string
	Rows                    []Row
}

// Row is a heading with panels under it.
type Row struct {
	Title  string
	Panels []Panel
}

// Kind is how a panel shows its queries.
type Kind string

// These constants are the kinds of panels.
const (
	Graph      Kind = "timeseries"
	SingleStat Kind = "stat"   // the latest value as a large number
	Table      Kind = "table"  // the labels of each series, without its value
	Totals     Kind = "totals" // a number for each series, which sums up the preceding graph over the selected time range
)

// grafanaType returns the name of the Grafana plugin that draws this kind of panel.
func (k Kind) grafanaType() string {
	if k == Totals {
		return string(SingleStat)
	}
	return string(k)
}

// Unit is Grafana's name for the unit of a panel's values.
type Unit string

// These constants are the units of panels.
const (
	Count     Unit = "short"  // rounded, such as 122 K
	Exact     Unit = "locale" // all digits, such as 122,215
	PerSecond Unit = "ops"
	Seconds   Unit = "s"
	Bytes     Unit = "bytes"
	Ratio     Unit = "percentunit"
)

// Panel is one chart.
type Panel struct {
	Title       string
	Description string // What the panel shows, and how to interpret it.
	Kind        Kind
	Unit        Unit
	Queries     []Query
	// Thresholds are in ascending order. A value below the first threshold has a neutral color, as has a missing value.
	Thresholds []Threshold
}

// Threshold colors a tile from a value upward. In a graph, it is a line.
type Threshold struct {
	From  float64
	Color string
	Text  string // If it is not empty, a tile shows it instead of the value From.
}

// These constants are Grafana's names of colors. Green is reserved for values that show that the cluster works.
const (
	neutral = "text"
	blue    = "blue"
	green   = "green"
	orange  = "orange"
	red     = "red"
)

// Query is a PromQL expression and the legend of its series.
type Query struct {
	Expr   string
	Legend string
	// CountsErrors replaces Grafana's palette, which would draw the first error in green.
	CountsErrors bool
}

// These constants are sizes in Grafana's grid units.
const (
	gridWidth   = 24
	graphHeight = 8
	tableHeight = 6
	statHeight  = 4
	statWidth   = 4
	graphWidth  = 12
)

// jsonObject is a JSON object. Its keys are encoded in sorted order.
type jsonObject = map[string]any

// selectedDatasource refers to the Prometheus server that the user has selected at the top of the dashboard.
var selectedDatasource = jsonObject{"type": "prometheus", "uid": "${datasource}"}

// recentClusters lists the clusters that the user can select. It includes a cluster that has been down for hours, because
// Grafana would otherwise switch to a healthy one.
const recentClusters = `group by (cluster) (last_over_time(stockade_build_info[1d]))`

var metricSelectorPattern = regexp.MustCompile(`\b(?:stockade[_:]|process_|go_)[a-z0-9_:]+\{?|\bup\{`)

// restrictToCluster limits every metric in an expression to the cluster that the user has selected at the top of
// the dashboard. Alerts without a cluster, such as those of a load balancer, apply to every cluster.
func restrictToCluster(expr string) string {
	expr = strings.ReplaceAll(expr, `ALERTS{`, `ALERTS{cluster=~"$cluster|",`)
	return metricSelectorPattern.ReplaceAllStringFunc(expr, func(name string) string {
		if name, more := strings.CutSuffix(name, "{"); more {
			return name + `{cluster="$cluster",`
		}
		return name + `{cluster="$cluster"}`
	})
}

// linkToOtherDashboards keeps the selected cluster and time range. Grafana's schema requires the empty fields.
var linkToOtherDashboards = jsonObject{
	"type": "dashboards", "title": "Stockade", "tags": []string{"stockade"}, "includeVars": true, "keepTime": true,
	"asDropdown": false, "targetBlank": false, "icon": "", "tooltip": "", "url": "",
}

// Encode returns the dashboard as JSON for Grafana.
func (d *Dashboard) Encode() ([]byte, error) {
	l := gridLayout{}
	for _, r := range d.Rows {
		l.addRow(r)
	}
	b, err := json.MarshalIndent(jsonObject{
		"uid": d.UID, "title": d.Title, "description": d.Description, "tags": []string{"stockade"},
		"schemaVersion": 39, "version": 1, "editable": true, "graphTooltip": 1, "refresh": "5s", "timezone": "browser",
		"time": jsonObject{"from": "now-15m", "to": "now"}, "annotations": jsonObject{"list": []jsonObject{}},
		"templating": jsonObject{"list": []jsonObject{
			{"name": "datasource", "label": "Prometheus", "type": "datasource", "query": "prometheus"},
			{
				"name": "cluster", "label": "Cluster", "type": "query", "datasource": selectedDatasource, "refresh": 2, "sort": 1,
				"query": "query_result(" + recentClusters + ")", "regex": `/cluster="([^"]+)"/`,
			},
		}},
		"links":  []jsonObject{linkToOtherDashboards},
		"panels": l.panels,
	}, "", "  ")
	if err != nil {
		return nil, fmt.Errorf("encode dashboard %s: %w", d.UID, err)
	}
	return append(b, '\n'), nil
}

// gridLayout places panels on the grid, row by row.
type gridLayout struct {
	panels           []jsonObject
	x, y, lineHeight int
}

func (l *gridLayout) addRow(r Row) {
	l.startNewLine()
	l.panels = append(l.panels, jsonObject{
		"id": len(l.panels) + 1, "type": "row", "title": r.Title, "collapsed": false, "panels": []jsonObject{},
		"gridPos": jsonObject{"x": 0, "y": l.y, "w": gridWidth, "h": 1},
	})
	l.y++
	for i, p := range r.Panels {
		var next Kind
		if i+1 < len(r.Panels) {
			next = r.Panels[i+1].Kind
		}
		l.addPanel(p, next)
	}
}

// panelSize returns the size of a panel. A table shares a line with the tile before it, and totals take their space
// from the graph before them.
func panelSize(kind, next Kind) (width, height int) {
	switch {
	case kind == Table:
		return gridWidth - statWidth, tableHeight
	case next == Table:
		return statWidth, tableHeight
	case kind == Totals:
		return statWidth, graphHeight
	case next == Totals:
		return graphWidth - statWidth, graphHeight
	case kind == SingleStat:
		return statWidth, statHeight
	default:
		return graphWidth, graphHeight
	}
}

func (l *gridLayout) startNewLine() {
	l.y += l.lineHeight
	l.x, l.lineHeight = 0, 0
}

func (l *gridLayout) addPanel(p Panel, next Kind) {
	w, h := panelSize(p.Kind, next)
	if l.x+w > gridWidth || h != l.lineHeight { // Tiles and graphs do not share a line.
		l.startNewLine()
	}
	var targets []jsonObject
	for i, q := range p.Queries {
		target := jsonObject{
			"refId": string(rune('A' + i)), "expr": restrictToCluster(q.Expr), "legendFormat": q.Legend, "datasource": selectedDatasource,
			"instant": p.Kind != Graph, "range": p.Kind == Graph,
		}
		if p.Kind == Table {
			target["format"] = "table" // Each series becomes a row, and each label a column.
		}
		targets = append(targets, target)
	}
	panel := jsonObject{
		"id": len(l.panels) + 1, "type": p.Kind.grafanaType(), "title": p.Title, "description": p.Description,
		"gridPos": jsonObject{"x": l.x, "y": l.y, "w": w, "h": h}, "datasource": selectedDatasource, "targets": targets,
		"fieldConfig": jsonObject{"overrides": seriesOverrides(p), "defaults": fieldDefaults(p)},
		"options":     panelOptions(p.Kind),
	}
	if p.Kind == Table {
		hidden := jsonObject{"Time": true, "Value": true}
		panel["transformations"] = []jsonObject{{"id": "organize", "options": jsonObject{"excludeByName": hidden}}}
	}
	l.panels = append(l.panels, panel)
	l.x += w
	l.lineHeight = h
}

// fieldDefaults returns the unit, colors and texts of a panel's values.
func fieldDefaults(p Panel) jsonObject {
	steps := []jsonObject{{"color": neutral, "value": nil}}
	missing := jsonObject{"match": "null+nan", "result": jsonObject{"text": "No data", "color": neutral}}
	mappings := []jsonObject{{"type": "special", "options": missing}}
	for _, t := range p.Thresholds {
		steps = append(steps, jsonObject{"color": t.Color, "value": t.From})
		if t.Text != "" {
			mappings = append(mappings, jsonObject{"type": "value", "options": jsonObject{fmt.Sprint(t.From): jsonObject{"text": t.Text}}})
		}
	}
	defaults := jsonObject{
		"unit":  string(p.Unit),
		"color": colorScheme(p), "thresholds": jsonObject{"mode": "absolute", "steps": steps},
	}
	if p.Kind == Totals && p.Unit == Exact {
		defaults["decimals"] = 0 // The total of a restarted process is an estimate.
	}
	if p.Kind == SingleStat || p.Kind == Totals {
		defaults["mappings"] = mappings
	}
	if p.Kind == Graph {
		defaults["custom"] = graphStyle(p)
	}
	return defaults
}

// graphStyle returns the threshold line and the axis of a graph. An axis of percentages extends at least to the
// last threshold, or to 100%. While all values are 0, Grafana would otherwise extend it to 10000%.
func graphStyle(p Panel) jsonObject {
	style, axisEnd := jsonObject{"axisSoftMin": 0}, 1.0
	if len(p.Thresholds) > 0 {
		style["thresholdsStyle"] = jsonObject{"mode": "line"} // It is invisible by default.
		axisEnd = p.Thresholds[len(p.Thresholds)-1].From
	}
	if p.Unit == Ratio {
		style["axisSoftMax"] = axisEnd
	}
	return style
}

func (p Panel) countsErrors() bool {
	return slices.ContainsFunc(p.Queries, func(q Query) bool { return q.CountsErrors })
}

func colorScheme(p Panel) jsonObject {
	switch {
	case p.countsErrors():
		return jsonObject{"mode": "shades", "fixedColor": orange}
	case p.Kind != Graph:
		return jsonObject{"mode": "thresholds"}
	default:
		return jsonObject{"mode": "palette-classic"}
	}
}

// seriesOverrides returns the colors of the common codes in a panel of errors. Rejections that are normal during a sale
// are blue, and each failure has its own color.
func seriesOverrides(p Panel) []jsonObject {
	if !p.countsErrors() {
		return []jsonObject{}
	}
	override := func(legendPattern, color string) jsonObject {
		return jsonObject{
			"matcher":    jsonObject{"id": "byRegexp", "options": legendPattern},
			"properties": []jsonObject{{"id": "color", "value": jsonObject{"mode": "fixed", "fixedColor": color}}},
		}
	}
	return []jsonObject{
		override("/^ok$/", green),
		override("/^no /", neutral),
		override("/^insufficient-stock$/", blue),
		override("/^sale-not-open$/", "super-light-blue"),
		override("/^buyer-limit-exceeded$/", "dark-blue"),
		override("/^overloaded$/", "yellow"),
		override("/^shard-unavailable$/", red),
		override("/^stock-unreachable$/", "super-light-red"),
		override("/^internal-error$/", "dark-red"),
		override("/^memory-full$/", "dark-purple"),
		override("/^outcome-unknown$/", "super-light-purple"),
	}
}

// panelOptions returns the options of a kind of panel. Grafana's schema requires several that have their default values.
func panelOptions(k Kind) jsonObject {
	switch k {
	case Graph:
		return jsonObject{
			"legend":  jsonObject{"showLegend": true, "displayMode": "list", "placement": "bottom", "calcs": []string{}},
			"tooltip": jsonObject{"mode": "multi", "sort": "desc"},
		}
	case Table:
		return jsonObject{"frameIndex": 0, "showHeader": true, "sortBy": []jsonObject{{"displayName": "severity"}, {"displayName": "instance"}}}
	case Totals:
		options := panelOptions(SingleStat)
		options["textMode"] = "value_and_name"
		options["orientation"] = "horizontal"
		return options
	default:
		return jsonObject{
			"reduceOptions": jsonObject{"calcs": []string{"lastNotNull"}},
			"colorMode":     "value", "graphMode": "none", "justifyMode": "auto", "textMode": "auto", "orientation": "auto",
			"wideLayout": true, "showPercentChange": false, "percentChangeColorMode": "standard",
		}
	}
}
