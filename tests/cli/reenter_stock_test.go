package cli

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"stockade/internal/testutil/suite"
	"stockade/router/api"
)

// These patterns match the advice for the lines that a re-entry cannot repeat.
var (
	creationAdvice   = regexp.MustCompile(`(\S+) was created with \d+ units: create it with (.*)`)
	moveAdvice       = regexp.MustCompile(`(\d+) units moved from (\S+) to (\S+): repeat the move with (.*)`)
	adjustmentAdvice = regexp.MustCompile(`only adjust (\S+) with (.*)`)
)

// TestReenterRestoresDatedStock follows the advice of a re-entry, and compares the stock with that of the lost cluster.
func TestReenterRestoresDatedStock(t *testing.T) {
	suite.Require(t, suite.Slow)
	file, backup := filepath.Join(t.TempDir(), "events.jsonl"), filepath.Join(t.TempDir(), "backup")
	hoursAgo := func(n int) string { return api.TimeOf(time.Now().Add(-time.Duration(n) * time.Hour)).String() }
	countedAt, late := " --counted-at "+hoursAgo(1), " --happened-at "+hoursAgo(2)
	clerk := stockClerk{t, useNewDevCluster(t).addrs.Ops}
	expectPrinted(t, runCLI(t, "cluster", "split", "--to", "2", "--yes"), exitOK)
	for _, command := range []string{"put counted --on-hand 50" + countedAt, "put stocked --on-hand 50", "put empty --on-hand 0"} {
		clerk.run(exitOK, command)
	}
	expectPrinted(t, runCLI(t, "backup", backup), exitOK)
	for _, command := range []string{
		"restock counted 1" + late, "adjust counted --delta -2 --reason sale" + late, "restock stocked 3" + late,
		"move counted 4 --to-sku empty" + late, "move stocked 5 --to-sku counted" + late, "move counted 6 --to-sku stocked" + late,
		"move empty 7 --to-sku stocked --happened-at now",
		"put new-counted --on-hand 20" + countedAt, "put new-stocked --on-hand 20", "put new-empty --on-hand 0",
	} {
		clerk.run(exitOK, command)
	}
	for _, sku := range []string{"new-counted", "new-stocked", "new-empty"} {
		clerk.run(exitOK, "restock "+sku+" 8"+late)
		clerk.run(exitOK, "adjust "+sku+" --delta -1 --reason sale"+late)
		clerk.run(exitOK, "restock "+sku+" 10 --happened-at now")
	}
	exportUntil(t, "the file has the last events", func(string) bool {
		text, _ := os.ReadFile(file) // The exporter may not have created the file yet.
		return strings.Count(string(text), `"sku.moved"`) == 8 && strings.Count(string(text), `"sku.restocked"`) == 8
	}, "--after", "oldest", "--to", file)
	want := map[string]int64{"counted": 50, "stocked": 52, "empty": -3, "new-counted": 30, "new-stocked": 29, "new-empty": 17}
	expectStock := func(cluster string) {
		t.Helper()
		for name, units := range want {
			if sku := clerk.read(name); sku.OnHand-sku.Short != units {
				t.Errorf("in the %s cluster, SKU %s has %d on hand and a shortfall of %d, want %d", cluster, name, sku.OnHand, sku.Short, units)
			}
		}
	}
	expectStock("lost")

	clerk.addr = useNewDevCluster(t).addrs.Ops
	expectPrinted(t, runCLI(t, "restore", backup, "--yes"), exitOK)
	for _, advice := range creationAdvice.FindAllStringSubmatch(runCLI(t, "reenter", backup, file, "--yes").Stdout, -1) {
		clerk.run(exitOK, "put "+advice[1]+" "+advice[2])
	}
	report := runCLI(t, "reenter", backup, file, "--yes").Stdout
	for _, advice := range moveAdvice.FindAllStringSubmatch(report, -1) {
		clerk.run(exitOK, "move "+advice[2]+" "+advice[1]+" --to-sku "+advice[3]+" "+advice[4])
	}
	for _, advice := range adjustmentAdvice.FindAllStringSubmatch(report, -1) {
		clerk.run(exitOK, "adjust "+advice[1]+" --reason move "+advice[2])
	}
	report = runCLI(t, "reenter", backup, file, "--yes").Stdout
	expectStock("restored")
	if strings.Contains(report, "but the source has") || strings.Contains(report, "inventory count") {
		t.Errorf("the last re-entry printed %q, want no difference from the source and no count", report)
	}
}
