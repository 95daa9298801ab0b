package e2e

import (
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"stockade/internal/testutil/suite"
	"stockade/raftfsm/format"
	"stockade/router/api"
	"stockade/shard/cluster/clusterconfig"
	"stockade/tests/harness/apitest"
)

const (
	// lastReleaseWithAllocations is the last release that accepts back_at in a move.
	lastReleaseWithAllocations = "53c7f3d8"
	// allocationPartners is large enough for each shard to be the anchor shard of a partner.
	allocationPartners = 4
)

// allocationFixtureShards contains the number of active shards in each fixture.
var allocationFixtureShards = []int{1, fixtureActiveShards}

func allocationFixtureSuffix(activeShards int) string {
	return fmt.Sprint("-allocations-", activeShards)
}

func (r *release) allocationFixturePath(activeShards int) string {
	return filepath.Join("testdata", "releases", r.commit+allocationFixtureSuffix(activeShards)+".zip")
}

// TestStoredAllocationsEnd checks that the unsold units of temporary allocations go back, although no request can create
// an allocation any more. In a data directory, the early allocations end before the upgrade is finalized, and the late
// ones afterward.
func TestStoredAllocationsEnd(t *testing.T) {
	suite.Require(t, suite.Full)
	r := releases[slices.IndexFunc(releases, func(r *release) bool { return r.commit == lastReleaseWithAllocations })]
	for _, shards := range allocationFixtureShards {
		t.Run(fmt.Sprintf("data directory with %d active shards", shards), func(t *testing.T) {
			withFixture(t, r.allocationFixturePath(shards), func(t *testing.T, dir string, manifest *releaseManifest) {
				node := openVirtualNode(t, r, filepath.Join(dir, fixtureDataDir))
				run := manifest.Runs[0]
				run.driver = node.serve(t, nil)
				run.expectField("/v1/skus/@lamp/admission", "more_later", "true")
				run.expectAllocationsEnd("early", 12)
				_, err := node.Change(t.Context(), clusterconfig.Change{Op: clusterconfig.UpgradeFormat, Format: format.Newest})
				noError(t, err)
				run.expectAllocationsEnd("late", 24)
			})
		})
		t.Run(fmt.Sprintf("backup with %d active shards", shards), func(t *testing.T) {
			withFixture(t, r.allocationFixturePath(shards), func(t *testing.T, dir string, manifest *releaseManifest) {
				node := openVirtualNode(t, r, filepath.Join(dir, "restored"))
				run := restoreFixtureBackup(t, dir, manifest, node, restoreAndResume)[0]
				run.driver = node.serve(t, nil)
				run.expectAllocationsEnd("early", 12)
				run.expectAllocationsEnd("late", 24)
			})
		})
	}
}

// expectAllocationsEnd waits for the end of the allocations with a name. The source must then have the given units, and
// each partner must keep only the units that it has sold. Retries of the moves must change nothing.
func (r *scenarioRun) expectAllocationsEnd(name string, sourceUnits int64) {
	r.driver.t.Helper()
	r.checkStock()
	backAt, err := time.Parse(time.RFC3339, r.Values[name])
	noError(r.driver.t, err)
	time.Sleep(time.Until(backAt))
	r.expect("@lamp", stockTotals{OnHand: sourceUnits})
	for i := range allocationPartners {
		r.expect(fmt.Sprint("@", name, "-", i), stockTotals{OnHand: 2, Committed: 2})
	}
	r.checkStock()
	r.retry()
	r.checkStock()
}

// writeAllocationFixture has a release allocate all units of a SKU. Each partner gets five units, and sells two.
func writeAllocationFixture(t *testing.T, r *release, activeShards int) {
	node, driver := startFixtureNode(t, r)
	if activeShards > 1 {
		apitest.MustCall(t, http.StatusAccepted, http.MethodPost, node.Ops, "/v1/cluster/split", "", api.SplitRequest{To: int64(activeShards)})
	}
	run := driver.startRun("allocations")
	run.create("@lamp", fmt.Sprintf(`{"on_hand":%d}`, 2*allocationPartners*5))
	for name, duration := range map[string]time.Duration{"early": 2 * time.Minute, "late": 3 * time.Minute} {
		run.Values[name] = time.Now().Add(duration).UTC().Format(time.RFC3339)
		for i := range allocationPartners {
			partner := fmt.Sprint("@", name, "-", i)
			run.create(partner, `{"on_hand":0}`)
			run.post("/v1/skus/@lamp/move", `{"to_sku":"`+partner+`","quantity":5,"back_at":"$`+name+`"}`)
			run.expect(partner, stockTotals{OnHand: 5})
			run.checkStock()
			run.reserve(`"sku":"` + partner + `","quantity":2,"wait_ms":5000`)
			run.confirm()
			run.expect(partner, stockTotals{OnHand: 5, Committed: 2})
		}
	}
	run.expect("@lamp", stockTotals{})
	run.checkStock()

	dir := t.TempDir()
	runOwnCommand(t, node, "backup", "--to", filepath.Join(dir, fixtureBackup))
	stopAndPackFixture(t, node, r.allocationFixturePath(activeShards), dir, releaseManifest{Runs: driver.runs})
}
