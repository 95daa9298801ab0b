package cli

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/suite"
)

// exportUntil runs an exporter until isDone accepts its log, and returns that log.
func exportUntil(t *testing.T, condition string, isDone func(log string) bool, flags ...string) string {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	log := new(clitest.SyncBuffer)
	var running sync.WaitGroup
	running.Go(func() { run(ctx, append([]string{"events"}, flags...), io.Discard, log) })
	defer running.Wait()
	defer cancel()
	await.Until(t, condition, func() bool { return isDone(log.String()) })
	return log.String()
}

// offeredCursor matches the value with which a waiting exporter continues.
var offeredCursor = regexp.MustCompile(`with --after ([\w-]+)"`)

// TestExporterWaitsForAnotherCluster points one file at a cluster, at its restored successor, and at an unrelated cluster.
func TestExporterWaitsForAnotherCluster(t *testing.T) {
	suite.Require(t, suite.Slow)
	file, backup := filepath.Join(t.TempDir(), "events.jsonl"), filepath.Join(t.TempDir(), "backup")
	fileHas := func(sku string) bool {
		text, _ := os.ReadFile(file) // The exporter may not have created the file yet.
		return strings.Contains(string(text), `"sku":"`+sku+`"`)
	}
	createSKU := func(sku string) { expectPrinted(t, runCLI(t, "sku", "put", sku, "--on-hand", "1"), exitOK) }
	exportSKU := func(sku string, flags ...string) string {
		return exportUntil(t, "the file has "+sku, func(string) bool { return fileHas(sku) }, append(flags, "--to", file)...)
	}
	useNewDevCluster(t)
	createSKU("original")
	expectPrinted(t, runCLI(t, "backup", backup), exitOK)
	exportSKU("original", "--after", "oldest")

	for _, sku := range []string{"restored", "unrelated"} {
		useNewDevCluster(t)
		if sku == "restored" {
			expectPrinted(t, runCLI(t, "restore", backup, "--yes"), exitOK)
		}
		createSKU(sku)
		hasRetried := func(log string) bool { return len(offeredCursor.FindAllString(log, -1)) > 1 || fileHas(sku) }
		log := exportUntil(t, "the exporter retries", hasRetried, "--to", file)
		if fileHas(sku) {
			t.Fatalf("the file has an event of the %s cluster, and the log is %q", sku, log)
		}
		exportSKU(sku, "--after", offeredCursor.FindStringSubmatch(log)[1])
	}
}
