package e2e

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"stockade/internal/testutil/suite"
	"stockade/raftfsm/format"
)

func (r *release) restoredFixturePath() string {
	return filepath.Join("testdata", "releases", r.commit+"-restored.zip")
}

// TestReleaseFixturesAfterRestore opens the data directory of a cluster that a release restored with stopped sales. The
// cluster must still identify its backup, and must keep sales stopped until the operator has completed the re-entry.
func TestReleaseFixturesAfterRestore(t *testing.T) {
	suite.Require(t, suite.Full)
	for _, r := range releases {
		if !r.canRestoreWithSalesStopped() {
			continue
		}
		t.Run(r.commit, func(t *testing.T) {
			withFixture(t, r.restoredFixturePath(), func(t *testing.T, dir string, manifest *releaseManifest) {
				driver := openVirtualNode(t, r, filepath.Join(dir, fixtureDataDir)).serve(t, manifest.Runs)
				expectSameResponses(driver, manifest.Calls, changedFields[r.format])
				driver.retryAll()
				run := manifest.Runs[0]
				run.expectField("/v1/cluster", "restored_backup_id", run.Values["backup"])
				run.expectRejection(`{"sku":"@camera","quantity":1}`, "sku-paused")

				run.post("/v1/skus/@camera/restock", `{"quantity":2}`)
				run.reenter("@second", oneCamera)
				run.expectField("/v1/reservations/$entry", "status", "waiting")
				if r.format >= format.Version12 { // Earlier restores did not wait for a complete re-entry.
					run.expectError("POST /v1/cluster/resume-sales", "", "", "missing-orders")
					run.mustSucceed("PUT /v1/cluster/reenter/status", "", `{"complete":true}`)
				}
				run.switchSales("resume-sales")
				run.expectField("/v1/reservations/$entry", "status", "reserved")
				run.expect("@camera", stockTotals{OnHand: 3, Reserved: 1, Committed: 2})
				driver.retryAll()
			})
		})
	}
}

// oneCamera is the content of an order in the fixture of a restored cluster.
const oneCamera = `"lines":[{"sku":"@camera","quantity":1}]`

// writeRestoredFixture has a release restore a backup with stopped sales, and re-enter an order. The order takes the unit
// of a reservation that expired after the backup. A version that replays the log without stopping sales in time offers that
// unit to the waitlist instead.
func writeRestoredFixture(t *testing.T, r *release) {
	const ttlSeconds = 15 // The reservation must still be open in the backup.
	original, driver := startFixtureNode(t, r)
	run := driver.startRun("restore")
	run.create("@camera", `{"on_hand":1}`)
	run.mustSucceed("POST /v1/reservations", "@lost", fmt.Sprintf(`{%s,"ttl_seconds":%d}`, oneCamera, ttlSeconds))
	run.Values["entry"] = run.mustSucceed("POST /v1/waitlist", "@join", `{"sku":"@camera","quantity":1,"buyer_id":"@ann"}`).field("id")
	backup := filepath.Join(t.TempDir(), fixtureBackup)
	runOwnCommand(t, original, "backup", "--to", backup)
	original.Stop(t)
	time.Sleep(ttlSeconds * time.Second)

	node, driver := startFixtureNode(t, r)
	driver.runs, run.driver = []*scenarioRun{run}, driver
	restore := []string{"restore", backup, "--yes"}
	if r.format == format.Version11 { // Later releases always stop sales.
		restore = append(restore, "--stop-sales")
	}
	runOwnCommand(t, node, restore...)
	run.Values["backup"] = run.await("/v1/cluster", "restored_backup_id", func(id string) bool { return id != "<nil>" })
	run.reenter("@first", oneCamera)
	run.expect("@camera", stockTotals{OnHand: 1, Committed: 1})
	run.checkStock()
	manifest := releaseManifest{Calls: recordResponses(driver), Runs: driver.runs}
	stopAndPackFixture(t, node, r.restoredFixturePath(), t.TempDir(), manifest)
}
