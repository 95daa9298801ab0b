package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"stockade/bench"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/testfile"
	"stockade/router/api"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

// documentedBenchCommand matches the "stockade bench" commands in the documentation.
var documentedBenchCommand = regexp.MustCompile(`(?m)^(?:go run \./cmd/)?stockade (bench(?: [^|>#\n]*)?)`)

// documentedAdminURL matches the target of such a command, which the test replaces with its own cluster.
var documentedAdminURL = regexp.MustCompile(`--ops-url[ =]\S+`)

// TestBench briefly runs the benchmark commands from the documentation and the other workloads, in open and closed
// loops. The benchmark itself verifies that the units add up. The tests in package bench check that this
// verification detects errors.
func TestBench(t *testing.T) {
	node := proctest.StartCluster(t)[0]
	runs := []string{
		"bench zipf --skus 20", "bench carts --rate 100", "bench opening --rate 200", "bench mix --rate 50 --arrivals constant",
		"bench restock --rate 200", "bench batch --batch 20", "bench hot --client", "bench hot --keyed=false",
	}
	others := len(runs)
	for _, page := range []string{"README.md", "docs/operations/load-testing.md"} {
		for _, m := range documentedBenchCommand.FindAllStringSubmatch(testfile.Read(t, "../../"+page), -1) {
			if !strings.HasPrefix(m[1], "bench check") { // TestBenchReports covers "bench check".
				runs = append(runs, documentedAdminURL.ReplaceAllString(m[1], ""))
			}
		}
	}
	if found := len(runs) - others; found < 3 {
		t.Errorf("found %d benchmark commands in the documentation, want at least 3", found)
	}
	t.Chdir(t.TempDir()) // The commands write files.
	for _, line := range runs {
		r := proctest.RunCommand(t, append(strings.Fields(line), "--ops-url", "http://"+node.Ops, "--warmup", "100ms", "--duration", "500ms", "--json")...)
		var result bench.Result
		if err := json.Unmarshal([]byte(r.Stdout), &result); err != nil || r.ExitCode != clitest.ExitOK {
			t.Errorf("%s: exit code %d, %v: %s%s", line, r.ExitCode, err, r.Stderr, r.Stdout)
			continue
		}
		if result.Proof.Sold == 0 || !result.Proof.Holds() || result.Cluster.Nodes != 3 {
			t.Errorf("%s: want sold units, a successful verification and 3 nodes, got %s", line, r.Stdout)
		}
	}
	var left api.AvailabilityPage
	apitest.MustCall(t, http.StatusOK, http.MethodGet, node.HTTP, "/v1/availability?prefix=bench-&limit=1000", "", nil).Decode(t, &left)
	for _, a := range left.Data {
		if a.Available > 10_000_000 {
			t.Errorf("%d units of %s are left, want the benchmark to remove its surplus stock", a.Available, a.SKU)
		}
	}
}

// TestBenchReports covers the output of a run: text, files and the check of objectives, also of an
// interrupted run.
func TestBenchReports(t *testing.T) {
	node := proctest.StartCluster(t)[0]
	baseArgs := []string{"bench", "--ops-url", "http://" + node.Ops, "--warmup", "0s"}
	html := filepath.Join(t.TempDir(), "r.html")
	r := proctest.RunCommand(t, append(baseArgs, "--duration", "300ms", "--html", html, "--json")...)
	if r.ExitCode != clitest.ExitOK {
		t.Errorf("exit code %d: %s%s", r.ExitCode, r.Stdout, r.Stderr)
	}
	if text := testfile.Read(t, html); !strings.Contains(text, "</html>") {
		t.Errorf("the HTML report is incomplete: %.200s", text)
	}
	result := testfile.Write(t, "r.json", r.Stdout)
	pass := testfile.Write(t, "pass.yaml", "objectives: [{measure: proof.holds, at_least: 1}]")
	fail := testfile.Write(t, "fail.yaml", "objectives: [{measure: proof.holds, at_least: 1}, {measure: proof.sold, at_most: 0}]")
	if r := proctest.RunCommand(t, "bench", "check", "--slo", pass, result); r.ExitCode != clitest.ExitOK || r.Stdout != "PASS  proof.holds: 1 (at least 1)\n" {
		t.Errorf("bench check returned %+v, want exit code 0 and one PASS line", r)
	}
	r = proctest.RunCommand(t, "bench", "check", "--slo", fail, result, "--json")
	r.ExpectCodeAndStderr(t, clitest.ExitError, "one or more objectives were not met")
	if strings.Count(r.Stdout, `"pass":true`) != 1 || strings.Count(r.Stdout, `"pass":false`) != 1 {
		t.Errorf("bench check printed %s, want one passed and one failed objective", r.Stdout)
	}

	ctx, interrupt := context.WithCancel(t.Context())
	target := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost { // The run has begun.
			interrupt()
		}
		w.WriteHeader(http.StatusServiceUnavailable)
	}))
	defer target.Close()
	var stdout, stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, proctest.CurrentBinary(t), append(baseArgs, "--duration", "1h", "--target", target.Listener.Addr().String())...)
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	if err := cmd.Run(); cmd.ProcessState == nil {
		t.Fatal(err)
	}
	if code := cmd.ProcessState.ExitCode(); code != clitest.ExitError || !strings.Contains(stdout.String(), "interrupted") || !strings.Contains(stdout.String(), "proof: ") {
		t.Errorf("the interrupted run exited with code %d, want code 1 and a partial report: %s%s", code, stdout.String(), stderr.String())
	}
}
