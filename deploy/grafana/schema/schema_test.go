// Package schema checks the dashboard files against Grafana's schema, as the Grafana Foundation SDK encodes it.
package schema

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/grafana/grafana-foundation-sdk/go/cog"
	"github.com/grafana/grafana-foundation-sdk/go/dashboard"
	"github.com/grafana/grafana-foundation-sdk/go/prometheus"
	"github.com/grafana/grafana-foundation-sdk/go/stat"
	"github.com/grafana/grafana-foundation-sdk/go/table"
	"github.com/grafana/grafana-foundation-sdk/go/timeseries"
)

// classicDashboard is the schema of the dashboard files, which every supported version of Grafana imports.
type classicDashboard = dashboard.Dashboard //nolint:staticcheck // Only the newest versions import its successor.

// TestMain registers only the plugins that the dashboards use, because compiling all of them is slow.
func TestMain(m *testing.M) {
	plugins := cog.NewRuntime()
	plugins.RegisterPanelcfgVariant(stat.VariantConfig())
	plugins.RegisterPanelcfgVariant(table.VariantConfig())
	plugins.RegisterPanelcfgVariant(timeseries.VariantConfig())
	plugins.RegisterDataqueryVariant(prometheus.VariantConfig())
	m.Run()
}

// validateDashboard returns an error if a dashboard has an unknown field, lacks a required field, or has a value of the
// wrong type or outside its range. The SDK does not check the values of enumerations.
func validateDashboard(text []byte) error {
	if err := decodeStrictly(text, new(classicDashboard)); err != nil {
		return err
	}
	var decoded classicDashboard // The strict decoder discards the panels, so Validate needs the ordinary one.
	var file struct{ Panels []rawPanel }
	if err := errors.Join(json.Unmarshal(text, &decoded), json.Unmarshal(text, &file)); err != nil {
		return err
	}
	errs := []error{decoded.Validate()}
	for _, p := range file.Panels {
		if err := p.validate(); err != nil {
			errs = append(errs, fmt.Errorf("panel %q: %w", p.Title, err))
		}
	}
	return errors.Join(errs...)
}

// decodeStrictly calls a strict decoder of the SDK, which reports success with an empty list of errors instead of nil.
func decodeStrictly(text []byte, into interface{ UnmarshalJSONStrict([]byte) error }) error {
	err := into.UnmarshalJSONStrict(text)
	if list, isList := errors.AsType[cog.BuildErrors](err); isList && len(list) == 0 {
		return nil
	}
	return err
}

// rawPanel has the parts of a panel that the SDK's strict decoder of dashboards accepts without a check.
type rawPanel struct {
	Type, Title string
	Datasource  struct{ Type string }
	FieldConfig json.RawMessage
}

func (p *rawPanel) validate() error {
	if p.Type == "row" {
		return nil
	}
	if _, isRegistered := cog.ConfigForPanelcfgVariant(p.Type); !isRegistered {
		return fmt.Errorf("the panel type %q is not registered in TestMain", p.Type)
	}
	if p.Datasource.Type != prometheus.VariantConfig().Identifier {
		return fmt.Errorf("the data source type %q is not registered in TestMain", p.Datasource.Type)
	}
	return decodeStrictly(p.FieldConfig, new(dashboard.FieldConfigSource))
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestDashboardsMatchSchema(t *testing.T) {
	paths, err := filepath.Glob("../dashboards/*.json")
	if err != nil || len(paths) == 0 {
		t.Fatalf("found %d dashboards and the error %v, want at least one dashboard and no error", len(paths), err)
	}
	for _, path := range paths {
		if err := validateDashboard([]byte(readFile(t, path))); err != nil {
			t.Errorf("%s does not match Grafana's schema:\n%v", path, err)
		}
	}
}

// TestMistakesAreDetected makes one mistake in each part of a dashboard, because each part has its own decoder.
func TestMistakesAreDetected(t *testing.T) {
	valid := readFile(t, "../dashboards/stockade-nodes.json")
	for part, tc := range map[string]struct{ correct, mistake, wantInError string }{
		"dashboard":        {`"graphTooltip"`, `"graphTip"`, "graphTip"},
		"variable":         {`"regex"`, `"regexp"`, "regexp"},
		"panel type":       {`"type": "stat"`, `"type": "singlestat"`, "singlestat"},
		"data source type": {`"type": "prometheus"`, `"type": "promql"`, "promql"},
		"position":         {`"w": 24`, `"w": 25`, "gridPos.w"},
		"query":            {`"legendFormat"`, `"legendText"`, "legendText"},
		"type of a value":  {`"instant": true`, `"instant": "true"`, "instant"},
		"tile options":     {`"reduceOptions"`, `"reduce"`, "reduceOptions"},
		"graph options":    {`"showLegend"`, `"hasLegend"`, "hasLegend"},
		"table options":    {`"showHeader"`, `"hasHeader"`, "hasHeader"},
		"graph style":      {`"axisSoftMax"`, `"softMax"`, "softMax"},
		"field defaults":   {`"unit"`, `"units"`, "units"},
		"thresholds":       {`"steps"`, `"levels"`, "levels"},
	} {
		err := validateDashboard([]byte(strings.Replace(valid, tc.correct, tc.mistake, 1)))
		if err == nil || !strings.Contains(err.Error(), tc.wantInError) {
			t.Errorf("%s: with %s, the error is %v, want one that mentions %s", part, tc.mistake, err, tc.wantInError)
		}
	}
}
