package cli

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"

	"stockade/cmd/stockade/settings"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/testfile"
)

// newUntouchedNode returns the URL of a node that must get no request.
func newUntouchedNode(t *testing.T) string {
	t.Helper()
	node := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		t.Errorf("the command sent %s %s, want no request", r.Method, r.URL)
	}))
	t.Cleanup(node.Close)
	return node.URL
}

func TestEmptyFlagSendsNothing(t *testing.T) {
	url := newUntouchedNode(t)
	for _, command := range []string{
		"sku bulk --filter paused --resume --prefix=",
		"sku bulk --filter paused --delete --yes --search=\u00a0",
		"sku put mug --on-hand 5 --sale-starts-at=",
		"sku restock mug 5 --json --idempotency-key=",
		"token create shop --role staff --sku-prefix=",
		"token change shop --sku-prefix=",
		"reservation ship r-1 --all --target " + strings.TrimPrefix(url, "http://") + " --target=",
		"config print --types reservation.confirmed --types=",
	} {
		runCLI(t, strings.Split(command+" --ops-url "+url, " ")...).ExpectCodeAndStderr(t, exitUsage, " is empty")
	}
}

func TestUnmeantSettingIsRejected(t *testing.T) {
	for line, want := range map[string]string{
		"returns-for: 3M":       "months or minutes",
		"returns-for: 1.5 M":    "months or minutes",
		"event-history-age: 1d": "",
		"returns-for: 3m":       "",
		"returns-for: 3 MIN":    "",
		"retention: 1H30M":      "",
		"timer-slack: 1MS":      "",
		"zone: 3M":              "",
		"shards: 010":           "octal number",
		"shards: 04":            "",
		`shards: "010"`:         "",
		"id: 010":               "",
	} {
		got := runCLI(t, "config", "print", "--config", testfile.Write(t, "node.yaml", line))
		if want == "" {
			got.ExpectCodeAndStderr(t, exitOK)
		} else {
			got.ExpectCodeAndStderr(t, exitUsage, want)
		}
	}
	t.Setenv("STOCKADE_ZONE", "") // The chart passes an empty zone.
	runCLI(t, "config", "print").ExpectCodeAndStderr(t, exitOK)
	t.Setenv("STOCKADE_RETURNS_FOR", "3M")
	runCLI(t, "config", "print").ExpectCodeAndStderr(t, exitUsage, "environment STOCKADE_RETURNS_FOR")
}

// TestSlipKeepsNoServerDown restarts a node, and starts a router, with settings that the previous release accepted.
func TestSlipKeepsNoServerDown(t *testing.T) {
	file := testfile.Write(t, "node.yaml", "returns-for: 3M\nshards: 010\ntimer-slack: 0.01M")
	node := clitest.WithFreePortFlags("node", "--data-dir", t.TempDir(), "--id", "a", "--initial-cluster", "a=127.0.0.1:1")
	runCLI(t, append(node, "--otlp=")...).ExpectCodeAndStderr(t, exitUsage, "--otlp is empty")
	runCLI(t, append(node, "--config", file)...).ExpectCodeAndStderr(t, exitUsage, "returns-for")
	startCLI(t, append(node, "--shards", "8")...).stop(t, exitOK)

	slips := []string{"--config", file, "--otlp=", "--log-format", "json"}
	restarted := startCLI(t, slices.Concat(node, slips)...)
	router := startCLI(t, append([]string{"router", "--http", "127.0.0.1:0", "--ops", "127.0.0.1:0", "--initial-cluster", "a=" + restarted.addrs.Peer}, slips...)...)
	for log, want := range map[string]int{restarted.stderr.String(): 4, router.stderr.String(): 2} {
		if got := strings.Count(log, `"msg":"ignoring a setting`); got != want {
			t.Errorf("the log has %d ignored settings, want %d: %s", got, want, log)
		}
	}
	t.Setenv("STOCKADE_CONFIG", file) // The node's slips must not block an emergency stop.
	runCLI(t, "cluster", "stop-sales", "--ops-url", "http://"+restarted.addrs.Ops).ExpectCodeAndStderr(t, exitOK)
}

func TestConfigFlagConflictsWithInheritedAddress(t *testing.T) {
	staging := httptest.NewServer(http.HandlerFunc(acceptEveryRequest))
	defer staging.Close()
	production := newUntouchedNode(t)
	for _, line := range []string{"ops-url: " + staging.URL, "ops: " + staging.Listener.Addr().String()} {
		stop := []string{"cluster", "stop-sales", "--config", testfile.Write(t, "staging.yaml", line)}
		t.Setenv("STOCKADE_OPS_URL", production)
		runCLI(t, stop...).ExpectCodeAndStderr(t, exitUsage, "staging.yaml", "STOCKADE_OPS_URL")
		runCLI(t, append(stop, "--ops-url", staging.URL)...).ExpectCodeAndStderr(t, exitOK)
		t.Setenv("STOCKADE_OPS_URL", staging.URL+"/,"+production)
		runCLI(t, stop...).ExpectCodeAndStderr(t, exitOK)
	}
	runCLI(t, "cluster", "stop-sales", "--config", testfile.Write(t, "log.yaml", "log-level: warn")).ExpectCodeAndStderr(t, exitOK)
}

func TestBenchRejectsInheritedAddress(t *testing.T) {
	production := newUntouchedNode(t)
	t.Setenv("STOCKADE_CONFIG", testfile.Write(t, "cli.yaml", "ops-url: "+production))
	runCLI(t, "bench").ExpectCodeAndStderr(t, exitUsage, "STOCKADE_CONFIG", "--ops-url")
	t.Setenv("STOCKADE_OPS_URL", production)
	runCLI(t, "bench").ExpectCodeAndStderr(t, exitUsage, "STOCKADE_OPS_URL", "--ops-url")
}

func TestBenchFailsIfAllRequestsFail(t *testing.T) {
	url := "--ops-url=http://" + startCLI(t, clitest.WithFreePortFlags("dev", "--nodes", "1")...).addrs.Ops
	runCLI(t, "cluster", "stop-sales", url).ExpectCodeAndStderr(t, exitOK)
	runCLI(t, "bench", url, "--connections", "1", "--duration", "500ms", "--warmup", "0s").ExpectCodeAndStderr(t, exitError, "all requests failed")
}

func TestConfigPrintHidesCollectorCredentials(t *testing.T) {
	for url, want := range map[string]string{
		"http://collector:4318":                "http://collector:4318",
		"http://collector/otlp":                "http://collector/otlp",
		"http://ann:opensesame@collector:4318": settings.HiddenText,
		"http://collector:4318?key=opensesame": settings.HiddenText,
	} {
		got := runCLI(t, "config", "print", "--otlp", url)
		if !strings.Contains(got.Stdout, fmt.Sprintf("otlp: %q\n", want)) {
			t.Errorf("for %s, config print printed %s, want the value %s", url, got.Stdout, want)
		}
	}
	got := runCLI(t, "config", "print", "--ops-url", "http://ann:opensesame@node:8401")
	if want := fmt.Sprintf("ops-url: %q\n", settings.HiddenText); !strings.Contains(got.Stdout, want) {
		t.Errorf("config print printed %s, want %s", got.Stdout, want)
	}
	got = runCLI(t, "config", "print", "--otlp", "grpc://ann:opensesame@collector:4317")
	if !strings.Contains(got.Stderr, "http or https URL") || strings.Contains(got.Stderr, "opensesame") {
		t.Errorf("for an invalid URL, config print returned %+v, want an error without the password", got)
	}
}

func TestValuesThatLookOmittedAreRejected(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(acceptEveryRequest))
	defer node.Close()
	runCLI(t, "backup", "", "--ops-url", node.URL).ExpectCodeAndStderr(t, exitUsage, "the destination is empty")
	for _, zero := range []string{"0001-01-01T00:00:00Z", "1970-01-01T00:00:00Z"} {
		runCLI(t, "sku", "restock", "mug", "1", "--happened-at", zero, "--ops-url", node.URL).ExpectCodeAndStderr(t, exitUsage, "--happened-at")
	}
}

// TestTargetFromConfigurationFile covers the sources of the address that TestCommonFlags does not.
func TestTargetFromConfigurationFile(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(acceptEveryRequest))
	defer node.Close()
	address := node.Listener.Addr().String()
	runOnTerminal := func(command string) (stderr string) {
		output := terminalOutput{new(clitest.SyncBuffer)}
		if code := run(t.Context(), strings.Fields(command), io.Discard, output); code != exitOK {
			t.Errorf("%s returned %d and printed %q, want success", command, code, output)
		}
		return output.String()
	}
	for _, line := range []string{"ops-url: " + node.URL, "ops: " + address} {
		path := testfile.Write(t, "node.yaml", line)
		t.Setenv("STOCKADE_CONFIG", path)
		for command, want := range map[string]string{
			"cluster stop-sales":                             "Target: " + node.URL + " (file " + path + ", from environment STOCKADE_CONFIG)\n",
			"cluster stop-sales --config " + path:            "",
			"reservation ship r-1 --all --target " + address: "",
		} {
			if got := runOnTerminal(command); got != want {
				t.Errorf("with %s, %s printed %q, want %q", line, command, got, want)
			}
		}
	}
}

// TestConfigurationFromPipe checks that a file that can be read only once stays in effect for a whole command.
func TestConfigurationFromPipe(t *testing.T) {
	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	fmt.Fprintln(writer, "shards: 5")
	writer.Close()
	// On a terminal, the search for an inherited target reads the file first.
	var stdout strings.Builder
	run(t.Context(), []string{"config", "print", "--config", fmt.Sprintf("/dev/fd/%d", reader.Fd())}, &stdout, terminalOutput{new(clitest.SyncBuffer)})
	if !strings.Contains(stdout.String(), "\nshards: 5\n") {
		t.Errorf("config print printed %q, want the setting from the pipe", &stdout)
	}
}
