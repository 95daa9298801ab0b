package e2e

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/testfile"
	"stockade/router/client"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

// TestExportsSurviveUpgradeAndRollback hands a webhook's state file and an output file from the previous release to the
// current version, and back. Each exporter is stopped with an event that the webhook has rejected.
func TestExportsSurviveUpgradeAndRollback(t *testing.T) {
	t.Parallel()
	released := newestRelease.binaryPath(t)
	x := newExportHandover(t)
	for turn, program := range []string{released, proctest.CurrentBinary(t), released} {
		x.runExporters(t, program, turn)
	}
}

// exportHandover is a webhook and a file to which several versions export in turn. Each event has a unique reference.
type exportHandover struct {
	node              *proctest.Process
	state             string
	output            string
	webhookFlags      []string
	endpoint          *webhookEndpoint
	references        []string
	rejectedReference string
}

func newExportHandover(t *testing.T) *exportHandover {
	dir := t.TempDir()
	x := &exportHandover{node: proctest.StartSingleNode(t, dir, "node"), output: filepath.Join(dir, "events.jsonl")}
	apitest.MustCall(t, http.StatusCreated, http.MethodPut, x.node.Ops, "/v1/skus/mug", "", map[string]int{"on_hand": 100})
	x.endpoint = startWebhookEndpoint(t)
	secrets := testfile.Write(t, "secrets", client.NewWebhookSecret())
	x.state = filepath.Join(dir, "state")
	x.webhookFlags = []string{"--to", x.endpoint.url, "--secrets", secrets, "--state", x.state}
	return x
}

func (x *exportHandover) runExporters(t *testing.T, program string, turn int) {
	rejected := fmt.Sprint("rejected-", turn)
	x.rejectedReference = rejected
	x.endpoint.reject(rejected)
	x.reserve(t, fmt.Sprint("while-stopped-", turn))
	var exporters []*proctest.Process
	for _, flags := range [][]string{x.webhookFlags, {"--to", x.output}} {
		p := &proctest.Process{ID: "exporter", Dir: t.TempDir(), Command: slices.Concat([]string{program, "events", "--target", x.node.HTTP}, flags)}
		if turn == 0 { // In later turns, the flag would hide a lost position.
			p.Command = append(p.Command, "--after", "oldest")
		}
		p.StartWithCleanup(t)
		exporters = append(exporters, p)
	}
	await.Eventually(t, "the exporters catch up", x.compare)
	x.reserve(t, rejected)
	await.Eventually(t, "the webhook rejects an event", x.compare)
	await.Eventually(t, "the exporter saves its state", func() error {
		text, err := os.ReadFile(x.state)
		if err == nil && !strings.Contains(string(text), rejected) {
			return fmt.Errorf("the state file lacks the event %s", rejected)
		}
		return err
	})
	for _, p := range exporters {
		p.Stop(t)
	}
}

func (x *exportHandover) reserve(t *testing.T, reference string) {
	body := map[string]any{"sku": "mug", "quantity": 1, "reference": reference}
	apitest.MustCall(t, http.StatusCreated, http.MethodPost, x.node.HTTP, "/v1/reservations", "", body)
	x.references = append(x.references, reference)
}

// compare returns an error unless both destinations have all events.
func (x *exportHandover) compare() error {
	text, err := os.ReadFile(x.output)
	if err != nil {
		return err
	}
	accepted, rejected := x.endpoint.received()
	for _, reference := range x.references {
		if n := strings.Count(string(text), reference); n != 1 {
			return fmt.Errorf("the file has the event %s %d times, want once", reference, n)
		}
		bodies := accepted
		if reference == x.rejectedReference {
			bodies = rejected
		}
		if !strings.Contains(bodies, reference) {
			return fmt.Errorf("the webhook lacks the event %s", reference)
		}
	}
	return nil
}
