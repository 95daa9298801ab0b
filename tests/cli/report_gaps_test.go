package cli

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/xuri/excelize/v2"

	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/suite"
)

// TestReportsWarnAfterRestore checks the commands and their workbooks. A backup contains no sales history.
func TestReportsWarnAfterRestore(t *testing.T) {
	suite.Require(t, suite.Slow)
	const warning = "may be missing, because the history of that period is incomplete"
	useNewCluster := func() {
		t.Setenv("STOCKADE_OPS_URL", "http://"+startCLI(t, clitest.WithFreePortFlags("dev", "--seed", "none", "--nodes", "1")...).addrs.Ops)
	}
	backup := filepath.Join(t.TempDir(), "a.backup")
	useNewCluster()
	runCLI(t, "sku", "put", "shirt", "--on-hand", "10").ExpectCodeAndStderr(t, exitOK)
	runCLI(t, "backup", backup).ExpectCodeAndStderr(t, exitOK)
	useNewCluster()
	runCLI(t, "restore", "--yes", backup).ExpectCodeAndStderr(t, exitOK)

	if r := runCLI(t, "sku", "history", "shirt"); !strings.Contains(r.Stdout, warning) {
		t.Errorf("sku history printed %q, want a warning", r.Stdout)
	}
	for _, flag := range []string{"--since=24h", "--sku=shirt"} {
		file := filepath.Join(t.TempDir(), "sales.xlsx")
		if r := runCLI(t, "report", "sales", file, flag); r.ExitCode != exitOK || !strings.Contains(r.Stderr, warning) {
			t.Errorf("with %s, the export exited with %d and printed %q, want success and a warning", flag, r.ExitCode, r.Stderr)
		}
		book, err := excelize.OpenFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if cell, err := book.GetCellValue(book.GetSheetName(0), "A2"); !strings.Contains(cell, warning) {
			t.Errorf("with %s, the row after the headings has %q (error %v), want a warning", flag, cell, err)
		}
	}
}
