package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"stockade/internal/testutil/testfile"
)

func TestEventsResend(t *testing.T) {
	const event = `{"id":"1","type":"sku.low"}` + "\n"
	state := writeStateWith(t, event, ".refused")
	for _, c := range []struct {
		flags       []string
		want        string
		wantRequest bool
	}{
		{nil, "--state is required", false},
		{[]string{"--state", state + "x"}, "cannot find the state file", false},
		{[]string{"--state", state + ".refused"}, "is not a state file", false},
		{[]string{"--state", filepath.Dir(state)}, "is not a state file", false},
		{[]string{"--state", testfile.Write(t, "other", "text\n")}, "is not a state file", false},
		{[]string{"--state", writeStateWith(t, "", ".lock", ".cursor")}, "is not a state file", false},
		{[]string{"--state", writeStateWith(t, "", ".lock")}, "no abandoned events", false},
		{[]string{"--state", writeStateWith(t, event+"damaged\n", ".refused")}, "repair them", false},
		{[]string{"--config", testfile.Write(t, "events.yaml", "secrets: secrets\nstate: "+state)}, "to resend: 1.", true},
		{[]string{"--state", state}, "to resend: 1.", true},
		{[]string{"--state", state, "--json"}, `{"events":1}`, true},
	} {
		result := runCLI(t, append([]string{"events", "resend"}, c.flags...)...)
		_, err := os.Stat(state + ".resend")
		if out := result.Stdout + result.Stderr; !strings.Contains(out, c.want) || (err == nil) != c.wantRequest {
			t.Errorf("the flags %q printed %q and requested a resend: %t, want %q and %t", c.flags, out, err == nil, c.want, c.wantRequest)
		}
	}
}

func TestEventsResendReadsEnvironment(t *testing.T) {
	t.Setenv("STOCKADE_STATE", writeStateWith(t, "", ".lock"))
	if result := runCLI(t, "events", "resend"); result.ExitCode != exitOK {
		t.Errorf("the command failed with %q, want it to use STOCKADE_STATE", result.Stderr)
	}
}

// writeStateWith returns the path of a new state file. For each suffix, it writes text to a file next to it.
func writeStateWith(t *testing.T, text string, suffixes ...string) string {
	t.Helper()
	state := testfile.Write(t, "state", "cursor\n")
	for _, suffix := range suffixes {
		if err := os.WriteFile(state+suffix, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return state
}
