package main

import (
	"strings"
	"testing"

	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testfile"
)

// TestWarningAboutLimitWithoutBuyerRequired runs each command that can set a per-buyer limit. The steps build on each
// other.
func TestWarningAboutLimitWithoutBuyerRequired(t *testing.T) {
	suite.Require(t, suite.Slow)
	dev := startCLI(t, clitest.WithFreePortFlags("dev", "--nodes", "1")...).addrs
	importOf := func(row string) string {
		return "import --existing policy " + testfile.Write(t, "skus.csv", "sku,qty,max_per_buyer,buyer_required\n"+row+"\n")
	}
	steps := []struct {
		command string
		warns   bool
	}{
		{"put cap --on-hand 5", false},
		{"put hat --on-hand 5 --max-per-buyer 1", true},
		{"get hat", true},
		{"get hat --json", false},
		{"set hat --buyer-required", false},
		{"set hat --max-per-buyer 2", false},
		{"set cap --max-per-buyer 2", true},
		{"bulk cap hat --max-per-buyer 3 --dry-run", true},
		{"bulk cap hat --max-per-buyer 3", true},
		{"bulk cap hat --max-per-buyer 3 --buyer-required", false},
		{"bulk cap --buyer-required=false", true},
		{"bulk cap --max-per-buyer 0 --buyer-required=false", false},
		{"bulk cap --low-at 1", false},
		{importOf("bag,5,1,"), true},
		{importOf("belt,5,1,yes"), false},
		{importOf("sock,5,0,no"), false},
		{importOf("belt,5,2,"), false},
		{importOf("belt,5,2,no"), true},
		{importOf("sock,5,2,"), true},
	}
	for i, step := range steps {
		got := runCLI(t, append(strings.Fields("sku "+step.command), "--ops-url", "http://"+dev.Ops)...)
		if warns := strings.Contains(got.Stdout, "bypass"); got.ExitCode != exitOK || warns != step.warns {
			t.Errorf("step %d: sku %s exited with %d and printed %s%s, want success and a warning: %t",
				i, step.command, got.ExitCode, got.Stdout, got.Stderr, step.warns)
		}
	}
}
