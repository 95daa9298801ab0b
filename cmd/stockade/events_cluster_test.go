package main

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

// TestExporterFollowsOnlyRestore points one file at a cluster, at its restored successor, and at an unrelated cluster.
func TestExporterFollowsOnlyRestore(t *testing.T) {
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

	useNewDevCluster(t)
	expectPrinted(t, runCLI(t, "restore", backup, "--stop-sales", "--yes"), exitOK)
	createSKU("restored")
	if log := exportSKU("restored"); strings.Contains(log, "another cluster") {
		t.Errorf("after a restore, the exporter logged %q, want no objection to the cluster", log)
	}

	useNewDevCluster(t)
	createSKU("unrelated")
	offer := regexp.MustCompile(`restart with --after ([\w-]+)`)
	hasRetried := func(log string) bool { return len(offer.FindAllString(log, -1)) > 1 || fileHas("unrelated") }
	log := exportUntil(t, "the exporter retries", hasRetried, "--to", file)
	if fileHas("unrelated") {
		t.Fatalf("the file has an event of an unrelated cluster, and the log is %q", log)
	}
	exportSKU("unrelated", "--after", offer.FindStringSubmatch(log)[1])
}
