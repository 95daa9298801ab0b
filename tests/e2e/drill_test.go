package e2e

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/testfile"
	"stockade/tests/harness/proctest"
)

// drillSite is production or the drill, with the addresses and files that the manual gives it.
type drillSite struct {
	machine, host, certs, token, events string
}

var (
	productionSite = drillSite{"a", "10.0.0.1", "/etc/stockade/certs", "/etc/stockade/shop.token", "/var/backups/events.jsonl"}
	practiceSite   = drillSite{
		"drill", "10.0.0.20", "/etc/stockade/drill", "/etc/stockade/drill/shop.token", "/var/lib/stockade-events/drill/events.jsonl",
	}
)

// TestRestoreDrill runs the manual's drill beside the cluster of the deployment guide. No client of one cluster may sell in
// the other one, even if it has the other one's address.
func TestRestoreDrill(t *testing.T) {
	o := newOperator(t)
	for _, line := range pageCommands(t, "../../docs/guides/deploy.md") {
		o.runLine(line)
	}
	o.runLine("# on a")
	o.runLine("stockade backup --to /var/backups/stockade.backup")
	export := "events --config /etc/stockade/node.yaml --after oldest --to " + productionSite.events
	o.startExporter("production", o.root, export)

	_, section, _ := strings.Cut(testfile.Read(t, "../../docs/operations/restore.md"), "\n## Practice a restore\n")
	section, _, _ = strings.Cut(section, "\n## ")
	for _, line := range pageCommands(t, testfile.Write(t, "drill.md", section)) {
		o.runLine(line)
	}

	for _, pair := range [][2]drillSite{{productionSite, practiceSite}, {practiceSite, productionSite}} {
		own, other := pair[0], pair[1]
		misdirected := own
		misdirected.host = other.host
		if output, err := misdirected.reserve(o, "misdirected"); err == nil || !strings.Contains(output, "certificate") {
			t.Errorf("a client of %s at the other address got %q, want an error about the certificate", own.machine, output)
		}
		misdirected.certs = other.certs
		if output, err := misdirected.reserve(o, "misdirected"); err == nil || !strings.Contains(output, "401") {
			t.Errorf("the token of %s in the other cluster got %q, want 401", own.machine, output)
		}
	}

	// Each destination gets its own cluster's orders. An order from the other cluster would arrive before the second one.
	sites := []drillSite{practiceSite, productionSite}
	for round := range 2 {
		for _, site := range sites {
			reference := fmt.Sprintf("order-of-%s-%d", site.machine, round)
			if output, err := site.reserve(o, reference); err != nil {
				t.Fatalf("the reservation on %s failed: %v: %s", site.machine, err, output)
			}
			site.waitForEvent(o, reference)
		}
	}
	for _, site := range sites {
		events := testfile.Read(t, o.localize(site.events))
		if strings.Count(events, "order-of-") != strings.Count(events, "order-of-"+site.machine) || strings.Contains(events, "misdirected") {
			t.Errorf("the destination of %s has an order of the other cluster:\n%s", site.machine, events)
		}
	}
	for _, p := range []*proctest.Process{o.exporters["production"], o.exporters["drill"]} {
		if log := p.LogTail(); strings.Contains(log, "WARN") || strings.Contains(log, "ERROR") {
			t.Errorf("the exporter %s logged a problem:\n%s", p.ID, log)
		}
	}
}

// reserve sends the request of the deployment guide.
func (s drillSite) reserve(o *operator, reference string) (output string, err error) {
	return o.runShell(fmt.Sprintf(`curl -fsS https://%s:8400/v1/reservations --cacert %s/ca.crt -H "Authorization: Bearer $(cat %s)" `+
		`-H 'Content-Type: application/json' -d '{"sku":"tee-black","quantity":1,"reference":%q}'`, s.host, s.certs, s.token, reference))
}

func (s drillSite) waitForEvent(o *operator, reference string) {
	await.Eventually(o.t, "the destination of "+s.machine+" has "+reference, func() error {
		events, err := os.ReadFile(o.localize(s.events))
		if err == nil && !strings.Contains(string(events), reference) {
			return errors.New("the file lacks the event")
		}
		return err
	})
}
