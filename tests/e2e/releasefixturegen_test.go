package e2e

import (
	"archive/zip"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"stockade/cmd/stockade/inspect"
	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/raftfsm/format"
	"stockade/router/api"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

var update = flag.Bool("update", false, "rewrite the release fixtures in testdata/releases")

const (
	fixtureActiveShards = 2
	fixtureRetention    = 2 * time.Minute // longer than the wait for a snapshot
	fillerSKU           = "filler"

	// checkpointCommands is the number of commands after which a leader writes its state hash to the log.
	checkpointCommands = 4096
)

// TestWriteReleaseFixtures has each release write its fixtures for [TestReleaseFixtures]. It runs only with -update.
func TestWriteReleaseFixtures(t *testing.T) {
	if !*update {
		t.Skip("takes long: see testdata/releases/README.md")
	}
	for _, r := range releases {
		write := func(suffix string, writeFixture func(*testing.T, *release)) {
			t.Run(r.commit+suffix, func(t *testing.T) {
				t.Parallel()
				writeFixture(t, r)
			})
		}
		write("", writeReleaseFixture)
		write("-exports", writeExportsFixture)
		if r.fiveReplicas {
			write("-five-replicas", writeFiveReplicaFixture)
		}
		if r.canRestoreWithSalesStopped() {
			write("-restored", writeRestoredFixture)
		}
		if r.format == format.OldestReleased {
			write("-purged", writePurgedFixture)
		}
		if r.format == format.Version5 {
			write("-bulk", writeBulkFixture)
		}
		if r.commit == lastReleaseWithAllocations {
			for _, shards := range allocationFixtureShards {
				write(allocationFixtureSuffix(shards), func(t *testing.T, r *release) { writeAllocationFixture(t, r, shards) })
			}
		}
	}
}

// startFixtureNode starts the only node of a release's cluster, and returns it with a driver. The flags are for the node.
func startFixtureNode(t *testing.T, r *release, flags ...string) (*proctest.Process, *scenarioDriver) {
	t.Helper()
	host := clitest.RandomLoopbackPrefix() + "1"
	node := &proctest.Process{ID: "n1", Dir: t.TempDir(), Program: r.binaryPath(t)}
	node.Args = slices.Concat([]string{
		"node", "--id", node.ID, "--initial-cluster", node.ID + "=" + host + ":8402",
		"--http", host + ":8400", "--ops", host + ":8401", "--data-dir", node.DataDir(), "--retention", fixtureRetention.String(),
	}, r.shardFlags(r.fixtureShards()), flags)
	node.StartWithCleanup(t)
	node.WaitUntilReady(t)
	return node, &scenarioDriver{t: t, client: apitest.Client, servers: []proctest.Addresses{node.Addresses}, unsupported: r.unsupportedScenarios}
}

// runOwnCommand runs a command with the binary of a node's release, against that node. The command must succeed.
func runOwnCommand(t *testing.T, node *proctest.Process, args ...string) {
	t.Helper()
	command := exec.Command(node.Program, append(args, "--ops-url", "http://"+node.Ops)...)
	if out, err := command.CombinedOutput(); err != nil {
		t.Fatalf("the release's command %v failed: %v: %s", args, err, out)
	}
}

func writeReleaseFixture(t *testing.T, r *release) {
	node, driver := startFixtureNode(t, r, "--snapshot-entries", "100")
	apitest.MustCall(t, http.StatusCreated, http.MethodPut, node.Ops, "/v1/skus/"+fillerSKU, "", map[string]any{"on_hand": 10_000})

	// The first runs become older than the retention period, so that their records can be purged.
	driver.advance(r.format)
	driver.finish()
	filler := reserveFiller(t, node)
	time.Sleep(fixtureRetention + 5*time.Second) // Polling would fill the log with reads.
	await.Eventually(t, "a shard purges its oldest records", func() error {
		// A long-lived record can keep the oldest block of one shard, so try reservations of both shards.
		for _, id := range filler[:16] {
			read := driver.send(recordedCall{Method: http.MethodGet, Path: "/v1/reservations/" + id})
			if read.Status == http.StatusNotFound {
				return nil
			}
		}
		return errors.New("all records are still retained")
	})
	for _, run := range driver.runs {
		// After the retention period, retries are recognized only from format 5 on, and never for a cart change
		// or for a reservation that was not confirmed.
		run.Keyed = slices.DeleteFunc(run.Keyed, func(c recordedCall) bool {
			if r.format < format.Version5 || strings.HasSuffix(c.Path, "/change") {
				return true
			}
			read := recordedCall{Method: http.MethodGet, Path: "/v1/reservations/" + c.field("id")}
			return c.Path == "/v1/reservations" && driver.send(read).field("status") != string(api.StatusConfirmed)
		})
	}

	// The snapshots contain a run of each scenario at each step. Some of those runs span the split.
	for step := range longestScenario() {
		if r.canSplitPartially() && step == longestScenario()/2 {
			split := api.SplitRequest{To: fixtureActiveShards}
			apitest.MustCall(t, http.StatusAccepted, http.MethodPost, node.Ops, "/v1/cluster/split", "", split)
		}
		driver.advance(r.format)
	}
	since := time.Now()
	filler = reserveFiller(t, node)
	waitForSnapshots(t, node, since, fixtureActiveShards)
	node.Stop(t)
	node.Args[slices.Index(node.Args, "--snapshot-entries")+1] = "1000000"
	node.StartVersion(t, node.Program)

	// The log tail contains every step of every scenario, followed by a state hash.
	driver.advance(r.format)
	var reads []recordedCall
	if r.format == format.Version6 {
		reads = overflowLineTotals(driver)
	}
	passCheckpoint(t, node, filler)
	manifest := releaseManifest{Calls: append(reads, recordResponses(driver)...), Runs: driver.runs}
	expectSameResponses(driver, manifest.Calls, nil) // This fails if stock was in transit during the recording.
	dir := t.TempDir()
	runOwnCommand(t, node, "backup", "--to", filepath.Join(dir, fixtureBackup))
	node.Stop(t)
	manifest.StoppedAt = time.Now().UTC()
	expectLogTails(t, r, node.DataDir())

	noError(t, os.Rename(node.DataDir(), filepath.Join(dir, fixtureDataDir)))
	packFixture(t, r.fixturePath(), dir, manifest)
}

// stopAndPackFixture stops the only node of a cluster, and packs its data directory with the other files in a directory.
func stopAndPackFixture(t *testing.T, node *proctest.Process, path, dir string, manifest releaseManifest) {
	t.Helper()
	node.Stop(t)
	manifest.StoppedAt = time.Now().UTC()
	noError(t, os.Rename(node.DataDir(), filepath.Join(dir, fixtureDataDir)))
	packFixture(t, path, dir, manifest)
}

// packFixture adds a manifest to a directory, and writes the directory to a zip file.
func packFixture(t *testing.T, path, dir string, manifest releaseManifest) {
	t.Helper()
	text, err := json.Marshal(manifest)
	noError(t, err)
	noError(t, os.WriteFile(filepath.Join(dir, fixtureManifest), text, 0o600))
	noError(t, writeFile(path, func(w io.Writer) error {
		archive := zip.NewWriter(w)
		noError(t, archive.AddFS(os.DirFS(dir)))
		return archive.Close()
	}))
}

// overflowLineTotals makes the returned total of one order wrap around, and the shipped total of another. It returns
// the responses to reads of both orders. The release cannot load a snapshot of this state.
func overflowLineTotals(driver *scenarioDriver) (reads []recordedCall) {
	const units = `"lines":[{"sku":"@stamp","quantity":999999999}]`
	r := &scenarioRun{Scenario: "overflow", Prefix: "overflow-", Values: map[string]string{}, driver: driver}
	r.create("@stamp", `{"tracked":false}`)
	sell := func() {
		r.reserve(`"sku":"@stamp","quantity":1000000000`)
		r.confirm()
	}
	replace := func(from api.ReturnFrom) {
		if from == api.FromShipped {
			r.post("/v1/reservations/$id/ship", "{"+units+"}")
		}
		r.post("/v1/reservations/$id/return", "{"+units+`,"from":"`+string(from)+`"}`)
		r.post("/v1/reservations/$id/exchange", "{"+units+"}")
	}

	sell()
	replace(api.FromShipped)
	for range 4 {
		replace(api.FromUnshipped)
	}
	reads = append(reads, r.mustSucceed("GET /v1/reservations/$id", "", ""))

	sell()
	for range 4 {
		replace(api.FromShipped)
	}
	r.post("/v1/reservations/$id/ship", "{"+units+"}")
	// The release rejects this return. The state hash in the log includes that result.
	r.request("POST /v1/reservations/$id/return", "@rejected", "{"+units+`,"from":"shipped"}`)
	return append(reads, r.mustSucceed("GET /v1/reservations/$id", "", ""))
}

// reserveFiller creates reservations that expire at once, and returns their IDs. They give each shard enough log
// entries for a snapshot. They also complete the current block of 256 records, which a shard purges only as a whole.
func reserveFiller(t *testing.T, node *proctest.Process) (ids []string) {
	t.Helper()
	body := map[string]any{"sku": fillerSKU, "quantity": 1, "ttl_seconds": 1, "wait_ms": 5000}
	for range 320 * fixtureActiveShards {
		var reservation api.Reservation
		apitest.MustCall(t, http.StatusCreated, http.MethodPost, node.HTTP, "/v1/reservations", "", body).Decode(t, &reservation)
		ids = append(ids, reservation.ID)
	}
	return ids
}

// passCheckpoint cancels the given reservations repeatedly, until each shard has written its state hash to the log.
// A version that replays the log with different results then stops with a hash mismatch.
func passCheckpoint(t *testing.T, node *proctest.Process, ids []string) {
	t.Helper()
	var batch api.ActionsRequest
	for _, id := range ids {
		batch.Actions = append(batch.Actions, api.Action{Op: api.ActionCancel, ID: id})
	}
	before := getCluster(t, node)
	await.Eventually(t, "each shard passes a checkpoint", func() error {
		passed := getCluster(t, node)
		// The leader writes the hash with the first entry after the checkpoint.
		apitest.MustCall(t, http.StatusOK, http.MethodPost, node.HTTP, "/v1/actions/batch", "", batch)
		for i, shard := range passed.Shards[:fixtureActiveShards] {
			applied := shard.Replicas[0].Applied
			if applied/checkpointCommands == before.Shards[i].Replicas[0].Applied/checkpointCommands {
				return fmt.Errorf("shard %d has applied only %d commands", i, applied)
			}
		}
		return nil
	})
}

// recordResponses retries every keyed request, reads every SKU and reservation, and returns the responses.
func recordResponses(driver *scenarioDriver) (calls []recordedCall) {
	read := func(admin bool, path string) {
		calls = append(calls, driver.send(recordedCall{Admin: admin, Method: http.MethodGet, Path: path}))
	}
	read(true, "/v1/skus?limit=250&prefix="+scenarioPrefix)
	for _, run := range driver.runs {
		for _, first := range run.Keyed {
			calls = append(calls, driver.send(first))
		}
		for sku := range run.Stock {
			path := "/v1/skus/" + run.Prefix + sku[1:]
			read(true, path+"?consistency=strong")
			read(true, path+"/reservations")
			read(false, path+"/availability?consistency=strong")
		}
		if id := run.Values["id"]; id != "" {
			read(false, "/v1/reservations/"+id)
		}
	}
	// Older releases do not find a sale after the retention period, but newer ones do.
	return slices.DeleteFunc(calls, func(c recordedCall) bool { return c.Status == http.StatusNotFound })
}

// expectLogTails checks that each active shard in a data directory has a snapshot, and log entries after that snapshot.
func expectLogTails(t *testing.T, r *release, dataDir string) {
	t.Helper()
	contents, err := inspect.Read(dataDir, false, false)
	noError(t, err)
	shards, _ := r.fixtureShards()
	if len(contents.Damage) > 0 || len(contents.Shards) != shards {
		t.Fatalf("want %d undamaged shards, got %+v", shards, contents)
	}
	for _, shard := range contents.Shards[:fixtureActiveShards] {
		var newest uint64
		for _, snapshot := range contents.Snapshots {
			if snapshot.Shard == shard.Shard {
				newest = max(newest, snapshot.LastLogIndex)
			}
		}
		if newest == 0 || shard.LastIndex <= newest {
			t.Fatalf("shard %d: want a snapshot and a log tail, but the snapshot ends at entry %d and the log at %d",
				shard.Shard, newest, shard.LastIndex)
		}
	}
}
