package cli

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testfile"
	"stockade/router/api"
	"stockade/tests/harness/apitest"
)

// TestExportSurvivesLibreOffice opens and saves both kinds of export. An import must then find no edit, although every SKU has
// changed since the export.
func TestExportSurvivesLibreOffice(t *testing.T) {
	suite.Require(t, suite.Full)
	soffice := suite.RequireProgram(t, "soffice")
	ops := startCLI(t, clitest.WithFreePortFlags("dev", "--nodes", "1")...).addrs.Ops
	texts := []string{
		"000417", "4E12", "MAR-1", "12/5", "1.250", "1,5", "TRUE", "WAHR", "=1+1", "-20% cap", "'tis", `12" pipe; blue`,
		"Größe M", "山田", "_x0041_", "12345678901234567890",
	}
	put := func(method string, status int, sku string, body map[string]any) {
		apitest.MustCall(t, status, method, ops, "/v1/skus/"+url.PathEscape(sku), "", body)
	}
	for _, text := range texts {
		put(http.MethodPut, http.StatusCreated, text, map[string]any{
			"on_hand": 1_234_567, "safety_stock": 1000, "max_per_buyer": 2, "watch": true, "late_confirm": "reject",
			"sale_starts_at": "2090-01-05T19:00:00.123Z", "draw_seconds": 60, "sale_ends_at": "2090-07-05T19:00:00Z",
			"metadata": map[string]any{"name": text, "price": 1.5},
		})
	}
	for sku, body := range map[string]map[string]any{
		"long":    {"on_hand": 1, "metadata": map[string]any{"name": " Two\nlines  \u00a0" + strings.Repeat("é", 300), "text": strings.Repeat(`"`, 1500)}},
		"postage": {"tracked": false, "max_per_buyer": 1, "limit_group": "007"},
		"pair":    {"components": []api.Component{{SKU: "000417", Quantity: 2}}},
	} {
		put(http.MethodPut, http.StatusCreated, sku, body)
		texts = append(texts, sku)
	}
	exports := t.TempDir()
	for name, zone := range map[string]string{"skus.xlsx": "Europe/Berlin", "skus.csv": "Europe/Berlin", "utc.csv": "UTC"} {
		runCLI(t, "sku", "export", filepath.Join(exports, name), "--time-zone", zone, "--ops-url", "http://"+ops).ExpectCodeAndStderr(t, exitOK)
	}
	for _, sku := range texts {
		put(http.MethodPatch, http.StatusOK, sku, map[string]any{"max_per_reservation": 3})
	}

	for _, locale := range []struct {
		name                string
		language, separator int
	}{{"en-US", 1033, ','}, {"de-DE", 1031, ';'}} {
		saved := t.TempDir()
		profile := newOfficeProfile(t, locale.name)
		// The options choose UTF-8 (76), convert everything that looks like a date or a truth value, and evaluate formulas.
		const csvFilter = "Text - txt - csv (StarCalc):%d,34,76,1,,%d,false,true,true,false,false,0,true"
		for _, arguments := range [][]string{
			{"--convert-to", "xlsx", "--outdir", saved, "skus.xlsx"},
			{
				"--infilter=" + fmt.Sprintf(csvFilter, ',', locale.language),
				"--convert-to", "csv:" + fmt.Sprintf(csvFilter, locale.separator, locale.language), "--outdir", saved, "skus.csv", "utc.csv",
			},
		} {
			office := exec.CommandContext(t.Context(), soffice, append([]string{"-env:UserInstallation=file://" + profile, "--headless"}, arguments...)...)
			office.Dir = exports
			if output, err := office.CombinedOutput(); err != nil {
				t.Fatalf("%v failed with %v: %s", office.Args, err, output)
			}
		}
		for _, name := range []string{"skus.xlsx", "skus.csv", "utc.csv"} {
			r := runCLI(t, "sku", "import", filepath.Join(saved, name), "--existing", "policy,count", "--json", "--ops-url", "http://"+ops)
			var s api.ImportSummary
			if err := json.Unmarshal([]byte(r.Stdout), &s); err != nil || s.Same < len(texts) || s.Created+s.Changed+s.Skipped+s.Refused > 0 {
				t.Errorf("%s in %s: the import printed %s%s, want only unchanged rows", name, locale.name, r.Stdout, r.Stderr)
			}
		}
	}
}

// newOfficeProfile returns a directory with LibreOffice's settings for a locale.
func newOfficeProfile(t *testing.T, locale string) string {
	t.Helper()
	profile := t.TempDir()
	settings := `<oor:items xmlns:oor="http://openoffice.org/2001/registry"><item oor:path="/org.openoffice.Setup/L10N">` +
		`<prop oor:name="ooSetupSystemLocale" oor:op="fuse"><value>` + locale + `</value></prop></item></oor:items>`
	if err := os.Mkdir(filepath.Join(profile, "user"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(profile, "user", "registrymodifications.xcu"), []byte(settings), 0o600); err != nil {
		t.Fatal(err)
	}
	return profile
}

// TestImportListsEveryRow previews more new SKUs than a summary shows.
func TestImportListsEveryRow(t *testing.T) {
	suite.Require(t, suite.Slow)
	ops := "http://" + startCLI(t, clitest.WithFreePortFlags("dev", "--nodes", "1")...).addrs.Ops
	const newSKUs = 30
	var file strings.Builder
	file.WriteString("sku,on_hand,low_at\ndemo,,4\nbad,many,\n")
	for i := range newSKUs {
		fmt.Fprintf(&file, "new-%d,5,\n", i)
	}
	arguments := []string{"sku", "import", testfile.Write(t, "stock.csv", file.String()), "--existing", "policy", "--list-rows", "--ops-url", ops}
	runCLI(t, arguments...).ExpectCodeAndStderr(t, exitUsage, "--dry-run")
	text := runCLI(t, append(arguments, "--dry-run")...).Stdout
	hasOthers := strings.Contains(text, "line 2, demo: low_at 4\n") && strings.Contains(text, "line 3, bad: rejected.")
	if !hasOthers || strings.Count(text, ": new, 5 on hand\n") != newSKUs {
		t.Errorf("the preview is %s, want a line for each row", text)
	}
	if lines := runCLI(t, append(arguments, "--dry-run", "--json")...).Stdout; strings.Count(lines, `{"line":`) != newSKUs+2 {
		t.Errorf("the JSON is %s, want a line for each row", lines)
	}
}
