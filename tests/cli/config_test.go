package cli

import (
	"encoding/json"
	"strings"
	"testing"

	"stockade/internal/testutil/testfile"
)

// findPrintedSetting returns the value and the source of one setting in the output of "config print --origins".
func findPrintedSetting(t *testing.T, output, name string) (text, origin string) {
	t.Helper()
	for line := range strings.Lines(output) {
		if rest, ok := strings.CutPrefix(line, name+": "); ok {
			text, origin, _ = strings.Cut(strings.TrimSpace(rest), "#")
			return strings.TrimSpace(text), strings.TrimSpace(origin)
		}
	}
	t.Fatalf("no line for %s in:\n%s", name, output)
	return "", ""
}

// TestSettingPrecedence sets values in all four sources and checks which source wins.
func TestSettingPrecedence(t *testing.T) {
	path := testfile.Write(t, "stockade.yaml", "shards: 5\nlog-level: warn\nhttp: 127.0.0.1:9400\nseed: [a=1, b=2]\ninsecure: true\n")
	t.Setenv("STOCKADE_LOG_LEVEL", "error")
	t.Setenv("STOCKADE_HTTP", "127.0.0.1:9401")
	r := runCLI(t, "config", "print", "--origins", "--config", path, "--http", "127.0.0.1:9402")
	r.ExpectCodeAndStderr(t, exitOK)
	for _, tc := range []struct{ name, text, origin string }{
		{"http", `"127.0.0.1:9402"`, "flag --http"},
		{"log-level", `"error"`, "environment STOCKADE_LOG_LEVEL"},
		{"shards", `5`, "file " + path},
		{"seed", `"a=1,b=2"`, "file " + path},
		{"insecure", `true`, "file " + path},
		{"gossip", `""`, "default: node: peer port + 1; router: a random port"},
	} {
		if text, origin := findPrintedSetting(t, r.Stdout, tc.name); text != tc.text || origin != tc.origin {
			t.Errorf("%s: %s from %q, want %s from %q", tc.name, text, origin, tc.text, tc.origin)
		}
	}
}

// TestConfigPrintRoundTrip checks that the output of "config print" loads as a configuration file with the same
// values.
func TestConfigPrintRoundTrip(t *testing.T) {
	first := runCLI(t, "config", "print", "--shards", "7", "--seed", "a=1", "--seed", "b=2", "--insecure")
	first.ExpectCodeAndStderr(t, exitOK)
	path := testfile.Write(t, "printed.yaml", first.Stdout)
	second := runCLI(t, "config", "print", "--config", path)
	second.ExpectCodeAndStderr(t, exitOK)
	if first.Stdout != second.Stdout {
		t.Errorf("read back:\n%s\nwritten:\n%s", second.Stdout, first.Stdout)
	}
	if !strings.Contains(first.Stdout, `seed: "a=1,b=2"`) {
		t.Errorf("config print printed %s, want both values of the repeated --seed flag", first.Stdout)
	}
}

func TestConfigFileByEnvironment(t *testing.T) {
	t.Setenv("STOCKADE_CONFIG", testfile.Write(t, "stockade.yaml", "shards: 6\n"))
	r := runCLI(t, "config", "print")
	r.ExpectCodeAndStderr(t, exitOK)
	if text, _ := findPrintedSetting(t, r.Stdout, "shards"); text != "6" {
		t.Errorf("shards %s, want 6", text)
	}
}

func TestUnknownSettings(t *testing.T) {
	t.Run("file", func(t *testing.T) {
		path := testfile.Write(t, "stockade.yaml", "shrads: 5\n")
		runCLI(t, "config", "print", "--config", path).ExpectCodeAndStderr(t, exitError, `"shrads"`, path, `did you mean "shards"?`)
	})
	t.Run("no similar setting", func(t *testing.T) {
		path := testfile.Write(t, "stockade.yaml", "log-store: wal\n")
		runCLI(t, "config", "print", "--config", path).ExpectCodeAndStderr(t, exitError, `unknown setting "log-store"`, path, "remove it")
	})
	t.Run("nested in the file", func(t *testing.T) {
		path := testfile.Write(t, "stockade.yaml", "log:\n  format: json\n")
		runCLI(t, "config", "print", "--config", path).ExpectCodeAndStderr(t, exitError, `"log.format"`, `did you mean "log-format"?`)
	})
	t.Run("the file names a file", func(t *testing.T) {
		path := testfile.Write(t, "stockade.yaml", "config: other.yaml\n")
		runCLI(t, "config", "print", "--config", path).ExpectCodeAndStderr(t, exitError, `unknown setting "config"`)
	})
	t.Run("environment", func(t *testing.T) {
		t.Setenv("STOCKADE_DATADIR", "/tmp")
		runCLI(t, "config", "print").ExpectCodeAndStderr(t, exitError, "STOCKADE_DATADIR", "did you mean STOCKADE_DATA_DIR?")
	})
	t.Run("flag", func(t *testing.T) {
		runCLI(t, "dev", "--shard", "2").ExpectCodeAndStderr(t, exitUsage, "--shard", "did you mean --shards?", "Try: stockade dev --help")
	})
	t.Run("command", func(t *testing.T) {
		runCLI(t, "nod").ExpectCodeAndStderr(t, exitUsage, `unknown command "nod"`, `did you mean "node"?`)
		runCLI(t, "sku", "gett", "demo").ExpectCodeAndStderr(t, exitUsage, `unknown command "gett" for "stockade sku"`)
		runCLI(t, "sku", "create", "mug", "--on-hand", "5").ExpectCodeAndStderr(t, exitUsage, `unknown command "create"`, `did you mean "put"?`)
		runCLI(t, "sku", "shwo", "mug").ExpectCodeAndStderr(t, exitUsage, `did you mean "get"?`)
	})
}

// TestBadValues checks the error message for invalid values of every kind of setting.
func TestBadValues(t *testing.T) {
	for _, tc := range []struct{ flag, text, says string }{
		{"shards", "many", "must be an integer from 1 to 1024"},
		{"shards", "0", "must be an integer from 1 to 1024"},
		{"replicas", "4", "must be 3 or 5"},
		{"nodes", "99", "must be an integer from 1 to 9"},
		{"http", "8400", "must be HOST:PORT"},
		{"http", "localhost:web", "must be HOST:PORT"},
		{"peer", "127.0.0.1:70000", "must be HOST:PORT"},
		{"http-advertise", "0.0.0.0:8400", "must be a HOST:PORT that other machines can connect to"},
		{"http-advertise", ":8400", "must be a HOST:PORT that other machines can connect to"},
		{"ops-advertise", "10.0.0.1:0", "must be a HOST:PORT that other machines can connect to"},
		{"gossip-advertise", "[::]:8403", "must be a HOST:PORT that other machines can connect to"},
		{"log-format", "xml", "must be text or json"},
		{"log-level", "loud", "must be debug or info or warn or error"},
		{"insecure", "maybe", "must be true or false"},
		{"stop-timeout", "forever", "must be a duration from 1s to 1m"},
		{"stop-timeout", "2h", "must be a duration from 1s to 1m"},
		{"retention", "1s", "must be a duration from 1m to 30d"},
		{"snapshot-entries", "5", "must be an integer from 100 to 1000000"},
		{"event-history-age", "1m", "must be a duration from 10m to 365d"},
		{"sales-history-size", "0", "must be a size from 256MiB to 64GiB"},
		{"event-history-size", "4", "must be 0 or a size from 64MiB to 256GiB"},
		{"event-history-size", "1MiB", "must be 0 or a size from 64MiB to 256GiB"},
		{"event-history-size", "-4GiB", "must be 0 or a size from 64MiB to 256GiB"},
		{"id", "a b", "letters, digits, dashes or underscores"},
		{"initial-cluster", "a=127.0.0.1:1,a=127.0.0.1:2", "with unique IDs and addresses"},
		{"initial-cluster", "127.0.0.1:1", "must be a list of ID=HOST:PORT"},
		{"seed", "demo", "a list of SKU=UNITS"},
		{"seed", "demo=-1", "a list of SKU=UNITS"},
		{"seed", "demo =1", "a list of SKU=UNITS"},
		{"ops-url", "127.0.0.1:8401", "must be an http or https URL"},
	} {
		t.Run(tc.flag+"="+tc.text, func(t *testing.T) {
			r := runCLI(t, "config", "print", "--"+tc.flag+"="+tc.text)
			r.ExpectCodeAndStderr(t, exitError, "setting "+tc.flag, tc.text, "(flag --"+tc.flag+")", tc.says)
		})
	}
}

// TestBadValuesInFiles checks the error messages for invalid values in a configuration file.
func TestBadValuesInFiles(t *testing.T) {
	for _, tc := range []struct{ name, text, says string }{
		{"null", "shards:\n", "setting shards is \"\" (file"},
		{"list", "shards: [1, 2]\n", "must be a single string, number or boolean"},
		{"list of lists", "seed: [[a=1]]\n", "must be a string, number or boolean, or a list of these"},
		{"another command's", "nodes: lots\n", "setting nodes"},
		{"hidden by a flag", "log-level: loud\n", "setting log-level is \"loud\" (file"},
		{"no YAML", "shards: [\n", ") as YAML"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			path := testfile.Write(t, "stockade.yaml", tc.text)
			runCLI(t, "config", "print", "--log-level", "info", "--config", path).ExpectCodeAndStderr(t, exitError, tc.says, path)
		})
	}
	runCLI(t, "config", "print", "--config", "no-such.yaml").ExpectCodeAndStderr(t, exitError, "no-such.yaml", "--config", "does not exist")
}

func TestUsageErrors(t *testing.T) {
	for _, args := range [][]string{
		{"version", "more"}, {"sku", "get"}, {"sku", "restock", "demo", "many"}, {"explain", "a", "b"},
		{"sku", "adjust", "demo"}, {"sku", "move", "demo", "5"}, {"sku", "put", "demo", "--sale-starts-at", "soon"}, {"sku", "set", "demo"},
		{"sku", "put", "demo", "--if-match", "1"}, {"node", "--shards"},
	} {
		runCLI(t, args...).ExpectCodeAndStderr(t, exitUsage, "Try: stockade "+args[0])
	}
}

func TestNonLoopbackAddressRequiresTLS(t *testing.T) {
	for _, addr := range []string{"0.0.0.0:0", ":0", "[::]:0", "192.0.2.7:0", "example.com:0"} {
		runCLI(t, "dev", "--http", addr).ExpectCodeAndStderr(t, exitError, "--http "+addr, "--insecure", "127.0.0.1")
	}
}

// TestStartupErrorIsLoggedAsJSON checks that a startup error is a JSON log record if any source selects the JSON
// log format.
func TestStartupErrorIsLoggedAsJSON(t *testing.T) {
	bad := testfile.Write(t, "node.yaml", "log-format: json\nshards: many\n")
	for want, args := range map[string][]string{
		"requires its own persistent data directory": {"node", "--log-format", "json"},
		"shards":         {"node", "--config", bad},
		"does not exist": {"node", "--config", bad + ".none", "--log-format", "json"},
		"--id":           {"node", "--log-format", "json", "--ids"},
	} {
		var line struct{ Level, Msg string }
		r := runCLI(t, args...)
		if err := json.Unmarshal([]byte(r.Stderr), &line); err != nil || r.ExitCode == exitOK || line.Level != "ERROR" || !strings.Contains(line.Msg, want) {
			t.Errorf("%v: got exit code %d and %s, want a failure with a JSON error that contains %q", args, r.ExitCode, r.Stderr, want)
		}
	}
}
