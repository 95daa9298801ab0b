package e2e

import (
	"bytes"
	"errors"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testfile"
	"stockade/raftfsm/format"
	"stockade/shard/recovery"
)

func (r *release) purgedFixturePath() string {
	return filepath.Join("testdata", "releases", r.commit+"-purged.zip")
}

// TestDataFromFirstRelease continues with sales of the only release that kept no receipts: in its data directory, in its
// backup, and in the output of "cluster recover". A sale that the release had purged is returned against the SKU's totals.
// A sale that is purged after the upgrade leaves a receipt.
func TestDataFromFirstRelease(t *testing.T) {
	suite.Require(t, suite.Full)
	r := releaseOfFormat(format.OldestReleased)
	restore := func(t *testing.T, backup []byte) *virtualNode {
		node := openVirtualNode(t, r, t.TempDir())
		restoreAndResume(t, node.Node, bytes.NewReader(backup))
		return node
	}
	for name, open := range map[string]func(t *testing.T, dir string) *virtualNode{
		"data directory": func(t *testing.T, dir string) *virtualNode {
			return openVirtualNode(t, r, filepath.Join(dir, fixtureDataDir))
		},
		"backup": func(t *testing.T, dir string) *virtualNode {
			return restore(t, []byte(testfile.Read(t, filepath.Join(dir, fixtureBackup))))
		},
		"recovery": func(t *testing.T, dir string) *virtualNode {
			found, err := recovery.Recover([]string{filepath.Join(dir, fixtureDataDir)}, "")
			noError(t, err)
			var backup bytes.Buffer
			noError(t, found.WriteBackup(&backup, "test"))
			return restore(t, backup.Bytes())
		},
	} {
		t.Run(name, func(t *testing.T) {
			withFixture(t, r.purgedFixturePath(), func(t *testing.T, dir string, manifest *releaseManifest) {
				run := manifest.Runs[0]
				run.driver = open(t, dir).serve(t, nil)
				run.retry()
				run.expectReturnStatus("purged", "@one", http.StatusOK)
				run.expectReturnStatus("purged", "@one", http.StatusOK)
				run.expectReturnStatus("purged", "@more", http.StatusBadRequest)

				run.waitForPurge()
				run.retry()
				run.expectReturnStatus("retained", "@first", http.StatusOK)
				run.expectReturnStatus("retained", "@again", http.StatusBadRequest)
				run.expect("@purged", stockTotals{OnHand: 10, Reserved: 1})
				run.expect("@retained", stockTotals{OnHand: 10})
				run.checkStock()
			})
		})
	}
}

// writePurgedFixture has a release purge one sale. It leaves a second sale and an open reservation.
func writePurgedFixture(t *testing.T, r *release) {
	node, driver := startFixtureNode(t, r)
	run := driver.startRun("purged sales")
	run.create("@"+fillerSKU, `{"on_hand":10000}`)
	run.sellAndFillBlock("purged")
	run.waitForPurge()
	run.Keyed = nil // The release has forgotten the key together with the sale.
	run.sellAndFillBlock("retained")
	run.reserve(`"sku":"@purged","quantity":1`)

	dir := t.TempDir()
	runOwnCommand(t, node, "backup", "--to", filepath.Join(dir, fixtureBackup))
	stopAndPackFixture(t, node, r.purgedFixturePath(), dir, releaseManifest{Runs: driver.runs})
}

// sellAndFillBlock creates a SKU, sells one unit, and then fills the sale's block of records with short reservations. The
// sale's ID replaces "$" and the name. The IDs of the first short reservations, which include one of each shard, are in
// the value "neighbors".
func (r *scenarioRun) sellAndFillBlock(name string) {
	r.driver.t.Helper()
	r.create("@"+name, `{"on_hand":10}`)
	r.reserve(`"sku":"@` + name + `","quantity":1`)
	r.Values[name] = r.confirm().field("id")
	var ids []string
	for range 320 * fixtureActiveShards {
		const body = `{"sku":"@` + fillerSKU + `","quantity":1,"ttl_seconds":1,"wait_ms":5000}`
		ids = append(ids, r.mustSucceed("POST /v1/reservations", "", body).field("id"))
	}
	r.Values["neighbors"] = strings.Join(ids[:16], " ")
}

// waitForPurge waits until the block of the latest sale has been purged.
func (r *scenarioRun) waitForPurge() {
	r.driver.t.Helper()
	time.Sleep(fixtureRetention + 5*time.Second) // Polling would fill the log with reads.
	for id := range strings.FieldsSeq(r.Values["neighbors"]) {
		await.Eventually(r.driver.t, "the reservation is purged", func() error {
			if c := r.request("GET /v1/reservations/"+id, "", ""); c.Status != http.StatusNotFound {
				return errors.New(c.String())
			}
			return nil
		})
	}
}

// expectReturnStatus returns the unit of a sale from sellAndFillBlock, and checks the status of the response.
func (r *scenarioRun) expectReturnStatus(name, key string, want int) {
	r.driver.t.Helper()
	c := r.request("POST /v1/reservations/$"+name+"/return", key, `{"lines":[{"sku":"@`+name+`","quantity":1}]}`)
	if c.Status != want {
		r.driver.t.Errorf("want the status %d, but %v", want, c)
	}
}
