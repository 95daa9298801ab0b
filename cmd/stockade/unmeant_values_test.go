package main

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"stockade/cmd/stockade/settings"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/testfile"
)

func TestEmptySelectorFailsWithIrreversibleChange(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		t.Errorf("the command sent %s %s, want no request", r.Method, r.URL)
	}))
	defer node.Close()
	for _, change := range []string{"--delete", "--sold-before=now", "--sold-before=2026-11-27T18:00:00Z"} {
		for _, selectors := range [][]string{
			{"--prefix", "", "--filter", "paused"},
			{"--search", " ", "--filter", "paused"},
			{"--filter", "", "--prefix", "TEE-"},
		} {
			got := runCLI(t, append([]string{"sku", "bulk", change, "--yes", "--ops-url", node.URL}, selectors...)...)
			got.ExpectCodeAndStderr(t, exitUsage, selectors[0]+" is empty")
		}
	}
}

func TestEmptyFlagStillWorks(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(acceptEveryRequest))
	defer node.Close()
	for _, command := range []string{
		"sku bulk --filter paused --resume --delete=false --prefix=",
		"sku restock mug 5 --json --idempotency-key=",
		"token change shop --sku-prefix=",
	} {
		got := runCLI(t, strings.Fields(command+" --ops-url "+node.URL)...)
		if got.ExitCode != exitOK || strings.Count(got.Stderr, " is empty.") != 1 {
			t.Errorf("%s returned %+v, want success and one warning", command, got)
		}
	}
}

// TestWarningKeepsStandardErrorParsable checks the two formats in which programs read standard error.
func TestWarningKeepsStandardErrorParsable(t *testing.T) {
	node := httptest.NewServer(http.NotFoundHandler())
	defer node.Close()
	got := runCLI(t, "sku", "list", "--prefix=", "--json", "--ops-url", node.URL)
	if !json.Valid([]byte(got.Stderr)) || !strings.Contains(got.Stderr, "--prefix is empty") {
		t.Errorf("a failure with --json printed %q, want one problem document with the warning", got.Stderr)
	}
	// The node fails after it has loaded its settings, because it has no data directory.
	got = runCLI(t, clitest.WithFreePortFlags("node", "--log-format", "json", "--otlp=", "--returns-for", "3M")...)
	warnings := 0
	for line := range strings.Lines(got.Stderr) {
		var record struct{ Level string }
		if err := json.Unmarshal([]byte(line), &record); err != nil {
			t.Errorf("the node logged %q, want JSON", line)
		}
		if record.Level == "WARN" {
			warnings++
		}
	}
	if warnings != 2 {
		t.Errorf("the node logged %q, want two warnings", got.Stderr)
	}
}

func TestUnmeantSettingWarns(t *testing.T) {
	for line, want := range map[string]string{
		"returns-for: 3M":       "M means minutes",
		"returns-for: 1.5 M":    "M means minutes",
		"event-history-age: 1d": "",
		"returns-for: 3m":       "",
		"returns-for: 3 MIN":    "",
		"retention: 1H30M":      "",
		"timer-slack: 1MS":      "",
		"zone: 3M":              "",
		"shards: 010":           "octal notation of 8",
		"shards: 04":            "",
		`shards: "010"`:         "",
		"id: 010":               "",
	} {
		got := runCLI(t, "config", "print", "--config", testfile.Write(t, "node.yaml", line))
		if got.ExitCode != exitOK || !strings.Contains(got.Stderr, want) || (got.Stderr == "") != (want == "") {
			t.Errorf("%s returned %d and printed %q, want success and %q", line, got.ExitCode, got.Stderr, want)
		}
	}
	t.Setenv("STOCKADE_ZONE", "") // The chart passes an empty zone.
	t.Setenv("STOCKADE_RETURNS_FOR", "3M")
	runCLI(t, "config", "print", "--returns-for", "90d").ExpectCodeAndStderr(t, exitOK)
	if got := runCLI(t, "config", "print"); !strings.Contains(got.Stderr, "returns-for (environment STOCKADE_RETURNS_FOR)") {
		t.Errorf("3M in the environment printed %q, want a warning that names the variable", got.Stderr)
	}
}

func TestConfigPrintHidesCollectorCredentials(t *testing.T) {
	for url, want := range map[string]string{
		"http://collector:4318":                "http://collector:4318",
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
	got = runCLI(t, "config", "print", "--otlp", "http://ann:opensesame@collector:4318/v1/traces")
	if !strings.Contains(got.Stderr, "without a path") || strings.Contains(got.Stderr, "opensesame") {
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
	// The warning reads the file first, for the format of the log.
	got := runCLI(t, "config", "print", "--otlp=", "--config", fmt.Sprintf("/dev/fd/%d", reader.Fd()))
	if !strings.Contains(got.Stdout, "\nshards: 5\n") {
		t.Errorf("config print returned %+v, want the setting from the pipe", got)
	}
}
