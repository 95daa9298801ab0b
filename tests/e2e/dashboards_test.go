package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"testing"

	"stockade/deploy/dashboards"
	"stockade/internal/testutil/await"
	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testfile"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

// noData is the display of a panel whose first query returns nothing.
const noData = "no data"

// TestDashboardsDuringOutage runs the queries of the shipped dashboards in a real Prometheus, while it kills the three
// nodes of a cluster one at a time.
func TestDashboardsDuringOutage(t *testing.T) {
	t.Parallel()
	skipWithoutPrometheus(t)
	nodes := proctest.NewNodes(t.TempDir(), "--in-use", "6")
	for _, p := range nodes {
		p.StartWithCleanup(t)
	}
	proctest.StartAll(t, nodes)
	prometheus := scrapeWithoutTLS(t, nodes)
	panels := readShippedPanels(t)

	prometheus.waitForPanels(t, "an empty cluster", panels, map[string]string{
		"Health": "Healthy, green", "Failure tolerance": "1, green", "Leaderless shards": "0, green", "Available": "0",
	})
	apitest.MustCall(t, http.StatusCreated, http.MethodPut, nodes[0].Ops, "/v1/skus/sale", "", map[string]any{"on_hand": 1000, "watch": true})
	apitest.MustCall(t, http.StatusCreated, http.MethodPost, nodes[0].HTTP, "/v1/reservations", "order-1", map[string]any{"sku": "sale", "quantity": 40})
	prometheus.waitForPanels(t, "all nodes up", panels, map[string]string{
		"Health": "Healthy, green", "Failure tolerance": "1, green", "Leaderless shards": "0, green", "Error rate": "0",
		"Available": "960", "Reserved": "40", "Sell-through": "0.04", "Watched SKUs": "960", "SKUs shown": "1",
		"Waiting requests": "0", "Full disks": "0", "Invariant violations": "0",
	})

	nodes[0].Kill(t)
	prometheus.waitForPanels(t, "one node down", panels, map[string]string{
		"Health": "Degraded, orange", "Failure tolerance": "0, red", "Leaderless shards": "0, green",
		"Available": "960", "Reserved": "40", "Processes up": "2",
	})

	nodes[1].Kill(t)
	want := map[string]string{"Health": "Outage, red", "Failure tolerance": "0, red", "Leaderless shards": "6, red", "Processes up": "1"}
	for _, title := range []string{
		"Committed", "Reserved", "Available", "Sell-through", "SKUs shown", "Waiting requests", "Available units per bucket",
		"Units by state", "Watched SKUs", "Reservation outcomes", "Expiry lag", "Commit latency", "Round trip to a quorum",
	} {
		want[title] = noData
	}
	prometheus.waitForPanels(t, "two nodes down", panels, want)

	nodes[2].Kill(t)
	want = make(map[string]string)
	for _, p := range panels {
		want[p.Title] = noData
	}
	want["Health"] = "Unreachable, red"
	delete(want, "Firing alerts") // Alerts keep firing without any process.
	prometheus.waitForPanels(t, "all nodes down", panels, want)
}

func skipWithoutPrometheus(t *testing.T) {
	t.Helper()
	suite.Require(t, suite.Full)
	suite.RequireProgram(t, "prometheus")
}

// scrapeWithoutTLS starts Prometheus with the shipped rules, and waits until it has scraped all processes.
func scrapeWithoutTLS(t *testing.T, processes []*proctest.Process) *prometheusServer {
	t.Helper()
	var addresses []string
	for _, p := range processes {
		addresses = append(addresses, strconv.Quote(p.Ops))
	}
	targets := fmt.Sprintf("- targets: [%s]\n  labels: {cluster: shop}\n", strings.Join(addresses, ", "))
	prometheus := startPrometheus(t, map[string]string{"targets/stockade.yml": targets}, strings.NewReplacer(
		"_interval: 5s", "_interval: 2s", "scheme: https", "scheme: http",
		"tls_config: {ca_file: ca.crt}", "", "authorization: {credentials_file: token}", "",
	))
	prometheus.waitForValue(t, `sum(up{job="stockade"})`, strconv.Itoa(len(processes)))
	return prometheus
}

// shippedPanel has the fields of a panel's JSON that determine what Grafana displays.
type shippedPanel struct {
	Title       string
	Type        dashboards.Kind
	Targets     []struct{ Expr string }
	FieldConfig struct {
		Defaults struct {
			Mappings []struct {
				Type    string
				Options map[string]any
			}
			Thresholds struct {
				Steps []struct {
					Value *float64
					Color string
				}
			}
		}
	}
}

// readShippedPanels returns the panels of all dashboards, each of which must start with the health tile.
func readShippedPanels(t *testing.T) (all []shippedPanel) {
	t.Helper()
	for _, d := range dashboards.All() {
		var file struct{ Panels []shippedPanel }
		if err := json.Unmarshal([]byte(testfile.Read(t, "../../deploy/grafana/dashboards/"+d.UID+".json")), &file); err != nil {
			t.Fatal(err)
		}
		if first := file.Panels[1].Title; first != "Health" { // The heading of its row precedes the panel.
			t.Errorf("%s starts with %q, want the health tile", d.UID, first)
		}
		for _, p := range file.Panels {
			if len(p.Targets) > 0 {
				all = append(all, p)
			}
		}
	}
	return all
}

// display returns the text for the first of a query's values. For a tile, it appends any color that is not neutral.
func (p *shippedPanel) display(values []string) string {
	text := noData
	if len(values) > 0 {
		text = values[0]
	}
	if p.Type != dashboards.SingleStat {
		return text
	}
	value, err := strconv.ParseFloat(text, 64)
	color := ""
	for _, step := range p.FieldConfig.Defaults.Thresholds.Steps {
		if step.Value == nil || err == nil && value >= *step.Value {
			color = step.Color
		}
	}
	for _, mapping := range p.FieldConfig.Defaults.Mappings {
		if result, ok := mapping.Options[text].(map[string]any); ok && mapping.Type == "value" {
			text = fmt.Sprint(result["text"])
		}
	}
	if color == "text" {
		return text
	}
	return text + ", " + color
}

// waitForPanels waits until the panels with the titles in want display those texts, and no other tile is green.
func (p *prometheusServer) waitForPanels(t *testing.T, state string, panels []shippedPanel, want map[string]string) {
	t.Helper()
	await.Eventually(t, "the dashboards show "+state, func() error {
		var errs []error
		checked := make(map[string]bool)
		for _, panel := range panels {
			text, isWanted := want[panel.Title]
			if !isWanted && panel.Type != dashboards.SingleStat {
				continue
			}
			values, err := p.queryValues(panel.Targets[0].Expr)
			if err != nil {
				return err
			}
			got := panel.display(values)
			if isWanted && got != text || !isWanted && strings.HasSuffix(got, "green") {
				errs = append(errs, fmt.Errorf("%s shows %q, want %q", panel.Title, got, text))
			}
			checked[panel.Title] = true
		}
		for title := range want {
			if !checked[title] {
				errs = append(errs, fmt.Errorf("no dashboard has the panel %q", title))
			}
		}
		return errors.Join(errs...)
	})
}
