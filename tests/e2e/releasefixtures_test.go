package e2e

import (
	"archive/zip"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/memnet"
	"stockade/internal/testutil/simtime"
	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testfile"
	"stockade/raftfsm/format"
	"stockade/router"
	"stockade/router/api"
	"stockade/router/history"
	"stockade/router/httpapi"
	"stockade/shard"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
	"stockade/tests/harness/proctest"
)

// These constants name the contents of a release fixture, which is a zip file.
const (
	fixtureDataDir  = "data"
	fixtureBackup   = "cluster.backup"
	fixtureManifest = "manifest.json"
)

// releaseManifest describes the state that a release left in its data directory and its backup.
type releaseManifest struct {
	StoppedAt time.Time      `json:"stopped_at"`
	Calls     []recordedCall `json:"calls"` // reads and retries, with the responses of the release
	Runs      []*scenarioRun `json:"runs"`
}

func (r *release) fixturePath() string { return filepath.Join("testdata", "releases", r.commit+".zip") }

// fixtureShards returns the numbers of shards with which the cluster of the release's fixture starts. If the release
// can, it activates the second shard later with a split, and leaves a third one inactive.
func (r *release) fixtureShards() (total, active int) {
	if r.canSplitPartially() {
		return fixtureActiveShards + 1, 1
	}
	return fixtureActiveShards, fixtureActiveShards
}

// TestReleaseFixtures opens a data directory and restores a backup that the binary of each release wrote. The current
// version must return the same responses as the release did, and complete the scenarios that the release began.
// The node raises a format that it does not serve when it starts.
// The test runs in virtual time, from the moment when the release stopped, so the fixtures never expire.
func TestReleaseFixtures(t *testing.T) {
	suite.Require(t, suite.Full)
	for _, r := range releases {
		t.Run(r.commit+"/data directory", func(t *testing.T) {
			withFixture(t, r.fixturePath(), func(t *testing.T, dir string, manifest *releaseManifest) {
				expectLogTails(t, r, filepath.Join(dir, fixtureDataDir))
				node := openVirtualNode(t, r, filepath.Join(dir, fixtureDataDir))
				driver := node.serve(t, manifest.Runs)
				served := max(r.format, format.OldestServed)
				if got := node.Cluster().Format; got != served {
					t.Errorf("the cluster uses format %d after the start, want %d", got, served)
				}
				if r.format < format.Version6 {
					showCurrentStateInReplays(t, manifest.Calls)
				}
				expectSameResponses(driver, manifest.Calls, changedFields[r.format])
				driver.advance(served)
				_, err := node.Change(t.Context(), clusterconfig.Change{Op: clusterconfig.UpgradeFormat, Format: format.Newest})
				noError(t, err)
				driver.advance(format.Newest)
				driver.finish()
				driver.retryAll()
			})
		})
		t.Run(r.commit+"/backup", func(t *testing.T) {
			withFixture(t, r.fixturePath(), func(t *testing.T, dir string, manifest *releaseManifest) {
				node := openVirtualNode(t, r, filepath.Join(dir, "restored"))
				driver := node.serve(t, restoreFixtureBackup(t, dir, manifest, node, restoreAndResume))
				// The replays follow in retryAll.
				reads := slices.DeleteFunc(manifest.Calls, func(c recordedCall) bool { return c.Method != http.MethodGet })
				if r.format == format.Version4 {
					expectOneMoreChange(t, reads, "scenario-28-game", "scenario-34-game")
				}
				expectSameResponses(driver, reads, changedFields[r.format])
				driver.finish()
				driver.retryAll()
			})
		})
		t.Run(r.commit+"/backup with stopped sales", func(t *testing.T) {
			withFixture(t, r.fixturePath(), func(t *testing.T, dir string, manifest *releaseManifest) {
				node := openVirtualNode(t, r, filepath.Join(dir, "restored"))
				driver := node.serve(t, restoreFixtureBackup(t, dir, manifest, node, restoreWithoutResuming))
				reenterOrderAndResumeSales(t, driver)
				driver.finish()
			})
		})
	}
}

func restoreWithoutResuming(t *testing.T, node *shard.Node, backup io.Reader) {
	t.Helper()
	_, err := node.Restore(t.Context(), backup)
	noError(t, err)
}

// restoreAndResume restores a backup that lacks nothing, and resumes sales.
func restoreAndResume(t *testing.T, node *shard.Node, backup io.Reader) {
	t.Helper()
	restoreWithoutResuming(t, node, backup)
	_, err := node.Change(t.Context(), clusterconfig.Change{Op: clusterconfig.StopOrResumeSales, AllowsMissingOrders: true})
	noError(t, err)
}

// restoreFixtureBackup restores the backup of an unpacked fixture, and returns the runs that can continue.
func restoreFixtureBackup(
	t *testing.T, dir string, manifest *releaseManifest, node *virtualNode, restore func(*testing.T, *shard.Node, io.Reader),
) []*scenarioRun {
	t.Helper()
	file, err := os.Open(filepath.Join(dir, fixtureBackup))
	noError(t, err)
	defer file.Close()
	restore(t, node.Node, file)
	// A bulk job cannot be undone after a backup with several active shards was restored.
	return slices.DeleteFunc(manifest.Runs, func(run *scenarioRun) bool {
		return slices.Contains([]string{bulkScenario, datedBulkScenario, bulkPauseScenario, importScenario}, run.Scenario)
	})
}

// reenterOrderAndResumeSales checks that a cluster with stopped sales enters an order, and then resumes sales.
func reenterOrderAndResumeSales(t *testing.T, driver *scenarioDriver) {
	t.Helper()
	run := &scenarioRun{Scenario: "re-entry", Prefix: "reentered-", Values: map[string]string{}, driver: driver}
	run.create("@shoe", `{"on_hand":1}`)
	run.reenter("@1", `"lines":[{"sku":"@shoe","quantity":1}]`)
	run.mustSucceed("POST /v1/cluster/resume-sales?allow=missing-orders", "", "")
}

// withFixture unpacks a fixture, and calls f in virtual time at the moment when the release stopped.
func withFixture(t *testing.T, path string, f func(t *testing.T, dir string, manifest *releaseManifest)) {
	t.Helper()
	archive, err := zip.OpenReader(path)
	noError(t, err)
	defer archive.Close()
	dir := t.TempDir()
	noError(t, os.CopyFS(dir, archive))
	var manifest releaseManifest
	noError(t, json.Unmarshal([]byte(testfile.Read(t, filepath.Join(dir, fixtureManifest))), &manifest))

	// Pooled objects contain channels, which must not cross the boundary of virtual time.
	emptyPools := func() {
		runtime.GC()
		runtime.GC()
	}
	emptyPools()
	defer emptyPools()
	simtime.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(manifest.StoppedAt))
		f(t, dir, &manifest)
	})
}

// openVirtualNode opens the only node of a cluster, on a simulated network. It creates the cluster if dataDir is new.
func openVirtualNode(t *testing.T, r *release, dataDir string) *virtualNode {
	t.Helper()
	found, exists, err := clusterconfig.Inspect(dataDir)
	noError(t, err)
	cfg := shard.DefaultConfig()
	cfg.NodeID = "n1"
	cfg.Listen = "n1:8402"
	if exists {
		cfg.Listen = found.PeerAddr
	}
	cfg.InitialPeers = []clusterconfig.Peer{{ID: cfg.NodeID, Addr: cfg.Listen}}
	cfg.DataDir = dataDir
	cfg.Shards, cfg.InUse = r.fixtureShards()
	cfg.Retention = fixtureRetention
	return openInVirtualTime(t, memnet.New(), cfg)
}

// openInVirtualTime opens a node and its sales history, and closes both when the test ends.
func openInVirtualTime(t *testing.T, network *memnet.Network, cfg shard.Config) *virtualNode {
	t.Helper()
	cfg.Network = network.Host(cfg.Listen)
	cfg.Clock = simtime.Clock{}
	cfg.Logger = slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelError}))
	var store *history.Store
	cfg.HandleSalesHistoryRequest = func(ctx context.Context, question []byte) ([]byte, error) { return store.HandleRequest(ctx, question) }
	node, err := shard.Open(t.Context(), cfg)
	noError(t, err)
	store, err = history.OpenStore(cfg.DataDir, cfg.Logger)
	noError(t, err)
	t.Cleanup(func() {
		select {
		case err := <-node.Fatal():
			t.Errorf("the node stopped: %v", err)
		default:
		}
		noError(t, errors.Join(node.Close(context.Background()), store.Close()))
	})
	return &virtualNode{Node: node, store: store, log: cfg.Logger}
}

// virtualNode is a node that runs in virtual time.
type virtualNode struct {
	*shard.Node
	store *history.Store
	log   *slog.Logger
}

// serve puts a router and the HTTP API in front of the node, and returns a driver that continues the given runs there.
func (n *virtualNode) serve(t *testing.T, runs []*scenarioRun) *scenarioDriver {
	t.Helper()
	recorder := history.NewRecorder(history.Config{
		ProcessName: string(n.ID()), ShardCount: n.Cluster().Shards, LocalNode: n.LocalRPC(), Store: n.store, Log: n.log,
		Nodes: func() map[shardrpc.NodeID]shardrpc.Node {
			return map[shardrpc.NodeID]shardrpc.Node{n.ID(): n.LocalRPC()}
		},
	})
	go recorder.Run(t.Context().Done())
	t.Cleanup(recorder.Wait)
	registry := prometheus.NewRegistry()
	data, admin := httpapi.New(httpapi.Config{
		Router: router.New(router.Config{
			Members: n.Node, Dispatcher: n.Dispatcher(), Metrics: router.NewMetrics(registry),
		}),
		Metrics: httpapi.NewMetrics(registry), History: recorder, Log: n.log,
	})
	ports := proctest.Addresses{HTTP: "localhost:8400", Ops: "localhost:8401"}
	client := &http.Client{Transport: handlerTransport{ports.HTTP: data, ports.Ops: admin}}
	return &scenarioDriver{t: t, client: client, servers: []proctest.Addresses{ports}, runs: runs}
}

// handlerTransport passes each request directly to the handler for its address, without a connection.
type handlerTransport map[string]http.Handler

func (h handlerTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	// Without a delay, a leader could not tell that its view of the stock is older than the request.
	time.Sleep(time.Microsecond)
	request := httptest.NewRequestWithContext(r.Context(), r.Method, r.URL.String(), r.Body)
	request.Header = r.Header
	request.ContentLength = r.ContentLength
	response := httptest.NewRecorder()
	h[r.URL.Host].ServeHTTP(response, request)
	return response.Result(), nil
}

// expectSameResponses sends recorded requests again. Each response must have all fields of the recorded response, with
// the same values, except for the ignored fields. A response with stock levels may match later, because stock can be in
// transit between shards.
func expectSameResponses(driver *scenarioDriver, calls []recordedCall, ignored []string) {
	t := driver.t
	t.Helper()
	for _, recorded := range calls {
		compare := func() error {
			now := driver.send(recorded)
			if now.Status != recorded.Status {
				return fmt.Errorf("want status %d, but %v", recorded.Status, now)
			}
			if now.Status == http.StatusNoContent {
				return nil
			}
			var want, got any
			noError(t, json.Unmarshal(recorded.Response, &want))
			noError(t, json.Unmarshal(now.Response, &got))
			return firstDifference(recorded.Method+" "+recorded.Path+": response", want, got, ignored)
		}
		if hasStockLevels(recorded.Response) {
			await.Eventually(t, "the response is the recorded one", compare)
		} else {
			noError(t, compare())
		}
	}
}

// expectOneMoreChange raises the version of SKUs in the recorded responses, and removes the time of their update. A restore
// stops sales under the rules of its backup, which serves each waitlist. If that changes where a SKU keeps its stock, the
// rules of formats 3 to 5 count it as a change of the SKU.
func expectOneMoreChange(t *testing.T, calls []recordedCall, skus ...string) {
	t.Helper()
	for i, c := range calls {
		var body map[string]any
		noError(t, json.Unmarshal(c.Response, &body))
		page, _ := body["data"].([]any)
		for _, item := range append(page, body) {
			fields, _ := item.(map[string]any)
			sku, _ := fields["sku"].(string)
			if version, ok := fields["version"].(float64); ok && slices.Contains(skus, sku) {
				fields["version"] = version + 1
				delete(fields, "updated_at")
			}
		}
		var err error
		calls[i].Response, err = json.Marshal(body)
		noError(t, err)
	}
}

// showCurrentStateInReplays changes the recorded replays of formats 3 to 5, which showed the reservation as it was created.
// A replay now has the current lines of a sale, and shows that a waitlist entry has received its offer. The release's own
// read of the reservation provides both.
func showCurrentStateInReplays(t *testing.T, calls []recordedCall) {
	t.Helper()
	reads := make(map[string]api.Reservation) // by path
	for _, c := range calls {
		if c.Method == http.MethodGet && strings.HasPrefix(c.Path, "/v1/reservations/") {
			var current api.Reservation
			noError(t, json.Unmarshal(c.Response, &current))
			reads[c.Path] = current
		}
	}
	for i, c := range calls {
		current, wasRead := reads["/v1/reservations/"+c.field("id")]
		if !wasRead || c.Path != "/v1/reservations" && c.Path != "/v1/waitlist" {
			continue
		}
		var replay map[string]any
		noError(t, json.Unmarshal(c.Response, &replay))
		if current.Status == api.StatusConfirmed {
			replay["lines"] = current.Lines
		}
		if current.Status != api.StatusWaiting {
			replay["status"] = api.StatusReserved
		}
		var err error
		calls[i].Response, err = json.Marshal(replay)
		noError(t, err)
	}
}

func hasStockLevels(response []byte) bool {
	return bytes.Contains(response, []byte(`"on_hand"`)) || bytes.Contains(response, []byte(`"available"`))
}

// volatileFields may differ between two responses to the same request. "buckets" and "shards" show how the stock is
// distributed, which the cluster changes by itself.
var volatileFields = []string{"as_of", "effective_at", "buckets", "shards"}

// changedFields lists, by format, the fields that may differ from the responses of a release. The format 4 release
// omits shipments by time from "shipped". Converting its pre-orders assigns stock to them, which changes "backordered".
var changedFields = map[format.Version][]string{
	format.Version4: {"shipped", "backordered"},
}

// firstDifference returns an error for a JSON value that is different or missing in got, or nil if there is none.
func firstDifference(path string, want, got any, ignored []string) error {
	switch want := want.(type) {
	case map[string]any:
		fields, _ := got.(map[string]any)
		for name, value := range want {
			if slices.Contains(volatileFields, name) || slices.Contains(ignored, name) {
				continue
			}
			if err := firstDifference(path+"."+name, value, fields[name], ignored); err != nil {
				return err
			}
		}
	case []any:
		items, _ := got.([]any)
		if len(items) != len(want) {
			return fmt.Errorf("%s is %v, want %v", path, got, want)
		}
		for i, item := range want {
			if err := firstDifference(fmt.Sprintf("%s[%d]", path, i), item, items[i], ignored); err != nil {
				return err
			}
		}
	default:
		if want != got {
			return fmt.Errorf("%s is %v, want %v", path, got, want)
		}
	}
	return nil
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
