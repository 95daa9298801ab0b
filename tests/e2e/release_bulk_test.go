package e2e

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"stockade/internal/testutil/suite"
	"stockade/raftfsm/format"
	"stockade/router/api"
)

const bulkRestock = `{"skus":["@mug"],"delta":3}`

func (r *release) bulkFixturePath() string {
	return filepath.Join("testdata", "releases", r.commit+"-bulk.zip")
}

// TestBulkChangesFromFormat5 retries and undoes the last bulk changes that kept their undo data in the audit log.
func TestBulkChangesFromFormat5(t *testing.T) {
	suite.Require(t, suite.Full)
	r := releaseOfFormat(format.Version5)
	withFixture(t, r.bulkFixturePath(), func(t *testing.T, dir string, manifest *releaseManifest) {
		run := manifest.Runs[0]
		run.driver = openVirtualNode(t, r, filepath.Join(dir, fixtureDataDir)).serve(t, nil)
		undo := func(change string) recordedCall {
			return run.mustSucceed("POST /v1/bulk/undo", "", `{"id":"$`+change+`"}`)
		}

		expectBulkCounts(t, run.mustSucceed("POST /v1/bulk", "@restock", bulkRestock), "0 changed, 1 unchanged, 0 rejected")
		run.expectMug("on_hand=13 paused=true max_per_buyer=2")
		for _, change := range []string{"pause", "limit", "restock"} {
			expectBulkCounts(t, undo(change), "1 changed, 0 unchanged, 0 rejected")
		}
		run.expectMug("on_hand=10 paused=false max_per_buyer=0")

		time.Sleep(time.Minute)
		run.post("/v1/skus/@counted/count", `{"counted":1000,"booked":999}`)
		expectBulkCounts(t, undo("loss"), "0 changed, 0 unchanged, 1 rejected")
	})
}

func expectBulkCounts(t *testing.T, c recordedCall, want string) {
	t.Helper()
	var result api.BulkResult
	noError(t, json.Unmarshal(c.Response, &result))
	if got := fmt.Sprintf("%d changed, %d unchanged, %d rejected", result.Changed, result.Same, result.Refused); got != want {
		t.Errorf("want %s, but %v", want, c)
	}
}

// expectMug checks the fields of the SKU "@mug" that the bulk changes affect.
func (r *scenarioRun) expectMug(want string) {
	r.driver.t.Helper()
	var sku api.SKU
	noError(r.driver.t, json.Unmarshal(r.mustSucceed("GET /v1/skus/@mug?consistency=strong", "", "").Response, &sku))
	if got := fmt.Sprintf("on_hand=%d paused=%t max_per_buyer=%d", sku.OnHand, sku.Paused, sku.MaxPerBuyer); got != want {
		r.driver.t.Errorf("the SKU has %s, want %s", got, want)
	}
}

// writeBulkFixture has a release make bulk changes of each kind, with and without an idempotency key.
func writeBulkFixture(t *testing.T, r *release) {
	node, driver := startFixtureNode(t, r)
	run := driver.startRun("bulk changes")
	run.create("@mug", `{"on_hand":10}`)
	run.create("@counted", `{"on_hand":1000}`)
	for _, change := range []struct{ name, key, body string }{
		{"restock", "@restock", bulkRestock},
		{"limit", "", `{"skus":["@mug"],"rules":{"max_per_buyer":2}}`},
		{"pause", "", `{"skus":["@mug"],"paused":true}`},
		{"loss", "@loss", `{"skus":["@counted"],"delta":-1}`},
	} {
		c := run.mustSucceed("POST /v1/bulk", change.key, change.body)
		expectBulkCounts(t, c, "1 changed, 0 unchanged, 0 rejected")
		run.Values[change.name] = c.field("id")
	}
	stopAndPackFixture(t, node, r.bulkFixturePath(), t.TempDir(), releaseManifest{Runs: driver.runs})
}
