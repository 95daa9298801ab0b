package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"stockade/internal/testutil/testfile"
)

func TestEventsResend(t *testing.T) {
	state := testfile.Write(t, "state", "cursor\n")
	if err := os.WriteFile(state+".refused", []byte(`{"id":"1","type":"sku.low"}`+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		flags       []string
		want        string
		wantRequest bool
	}{
		{nil, "--state is required", false},
		{[]string{"--state", state + "x"}, "cannot find the state file", false},
		{[]string{"--state", state + ".refused"}, "is not a state file", false},
		{[]string{"--state", filepath.Dir(state)}, "is not a state file", false},
		{[]string{"--state", testfile.Write(t, "other", "cursor\n")}, "no abandoned events", false},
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
