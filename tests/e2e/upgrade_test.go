package e2e

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/testfile"
	"stockade/raftfsm/format"
	"stockade/router/api"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

// TestUpgradeFromRelease upgrades a cluster of the previous release with a rolling restart, rolls it back, and upgrades
// it again, as docs/operations/upgrades.md describes. Meanwhile, the cluster sells through the four client libraries of
// that release. The checks after each step are described at [upgradeRun.check].
//
// The two runs are subtests, which start after most other tests. Together they keep half of a small machine busy for ten
// minutes, and an earlier start would overload it.
func TestUpgradeFromRelease(t *testing.T) {
	t.Parallel()
	libraries := librariesOf(t, newestRelease)
	t.Run("routers first", func(t *testing.T) {
		t.Parallel()
		u := startUpgradeRun(t, grownLayout, libraries)
		u.upgradeTwice(u.routers, u.replicaHosts(0), u.replicaHosts(1), u.replicaHosts(2))
	})
	t.Run("routers last", func(t *testing.T) {
		t.Parallel()
		u := startUpgradeRun(t, layout{activeShards: 3, routerCount: 2}, libraries)
		u.upgradeTwice(u.replicaHosts(0), u.replicaHosts(1), u.replicaHosts(2), u.routers)
	})
}

// upgradeTwice upgrades the groups of processes in the given order, and rolls them back. It then upgrades them again,
// and finalizes the upgrade, which changes nothing if both versions have the same format.
func (u *upgradeRun) upgradeTwice(groups ...[]*proctest.Process) {
	t := u.t
	old := u.from.binaryPath(t)
	events := u.shop.startEventExport(old, "--after", "oldest")
	for range longestScenario() - 1 {
		u.scenarios.advance(u.format)
	}
	u.check()

	for _, group := range groups {
		u.restart(group, "")
	}
	u.rollBack()
	u.restart(slices.Concat(groups...), "")
	waitForFormat(t, u.nodes[0], u.from.format)

	u.whileSalesStopped(func() { finishUpgrade(t, u.shop.processes...) })
	u.format = format.Newest
	u.waitForInactiveShards()
	u.restart(u.replicaHosts(2), "") // Each node replays a log that has entries of both versions.
	u.scenarios.finish()
	u.scenarios.retryAll()

	u.campaign.stop()
	for _, shop := range u.libraryShops {
		shop.stopAndVerify(t, u.routers[0].Addresses)
	}
	u.campaign.verify(u.healedAt)
	u.shop.finishEventExport(events)
	bench := exec.Command(old, "bench", "mix", "--client", "--warmup", "0s", "--duration", "3s", "--quiet",
		"--ops-url", "http://"+u.routers[0].Ops)
	if out, err := bench.CombinedOutput(); err != nil {
		t.Errorf("the benchmark of the release failed against the upgraded cluster: %v: %s", err, out)
	}
	if u.changesFormat() {
		expectRollbackFails(t, u.nodes[0], u.from)
	}
}

func (u *upgradeRun) changesFormat() bool { return u.from.format < format.Newest }

// rollBack returns the nodes and then the routers to the release. The first nodes start from snapshots that the current
// version has written.
func (u *upgradeRun) rollBack() {
	u.t.Helper()
	old := u.from.binaryPath(u.t)
	var rolledBack []string
	for _, node := range u.replicaHosts(0) {
		waitForSnapshots(u.t, node, node.StartTimes[len(node.StartTimes)-1], 1)
		rolledBack = append(rolledBack, node.ID)
	}
	u.restart(u.replicaHosts(0), old)
	early := proctest.RunCommand(u.t, "cluster", "upgrade", "--ops-url", "http://"+u.replicaHosts(1)[0].Ops)
	if u.changesFormat() {
		early.ExpectCodeAndStderr(u.t, clitest.ExitError, "(waiting for "+strings.Join(rolledBack, "; ")+")")
	} else {
		early.ExpectCodeAndStderr(u.t, clitest.ExitOK)
	}
	u.restart(slices.Concat(u.replicaHosts(1), u.replicaHosts(2), u.routers), old)
	u.scenarios.retryAll()
}

// expectRollbackFails checks that a release does not start on the data of a node that uses a newer format.
func expectRollbackFails(t *testing.T, node *proctest.Process, from *release) {
	t.Helper()
	node.Stop(t)
	node.Program = from.binaryPath(t)
	node.Start(t)
	reason := regexp.MustCompile(fmt.Sprintf("uses format %d, .* formats up to %d", format.Newest, from.format))
	if code := node.Wait(t); code != clitest.ExitError && code != clitest.ExitNeedsOperator || !reason.MatchString(node.LogTail()) {
		t.Errorf("want the release to reject the upgraded data, but it exited with %d: %s", code, node.LogTail())
	}
}

// upgradeRun is a cluster whose processes change their version.
type upgradeRun struct {
	*testCluster
	t         *testing.T
	from      *release
	format    format.Version // the format that the cluster uses
	voters    [][]string     // of each active shard, before the upgrade
	shop      *replayShop
	campaign  *campaign
	scenarios *scenarioDriver
	healedAt  []time.Time // the end of each restart

	libraryShops []*libraryShop
}

// startUpgradeRun starts a cluster of the previous release, and its clients.
func startUpgradeRun(t *testing.T, l layout, libraries releasedLibraries) *upgradeRun {
	t.Helper()
	from := newestRelease
	u := &upgradeRun{testCluster: from.startCluster(t, l, "--snapshot-entries", "100"), t: t, from: from, format: from.format}
	u.voters = u.waitForPlacement(t, u.activeShards)
	u.shop = &replayShop{t: t, processes: u.processes()}
	u.campaign = newCampaign(t, 1, u.nodes)
	u.campaign.targets = u.targets()
	u.scenarios = &scenarioDriver{t: t, client: apitest.Client, otherClients: &u.campaign.requestGate}
	for _, p := range u.shop.processes {
		u.scenarios.servers = append(u.scenarios.servers, p.Addresses)
	}
	u.shop.createSKUs()
	u.campaign.start()
	u.libraryShops = libraries.startShops(t, u.routers, &u.campaign.requestGate)
	if !l.grows() { // The applications of a small cluster can also address its nodes.
		u.libraryShops = append(u.libraryShops, libraries.startShops(t, u.nodes, &u.campaign.requestGate)...)
	}
	return u
}

// restart restarts processes with a version one at a time, waits as an operator should, and then checks the cluster.
func (u *upgradeRun) restart(processes []*proctest.Process, program string) {
	u.t.Helper()
	for _, p := range processes {
		u.t.Logf("restarting %s with %s", p.ID, cmp.Or(program, "the current version"))
		p.Stop(u.t)
		p.StartVersion(u.t, program)
		proctest.WaitUntilHealthy(u.t, "--cluster", "--ops-url", "http://"+p.Ops)
		u.healedAt = append(u.healedAt, time.Now())
		if slices.Contains(u.voters[0], p.ID) {
			leadEvenShards(u.t, p)
		}
	}
	u.check()
}

// leadEvenShards makes a node the leader of the even active shards, so that both versions lead some shards and follow
// in others.
func leadEvenShards(t *testing.T, node *proctest.Process) {
	t.Helper()
	for _, shard := range getCluster(t, node).Shards {
		if shard.Idle || shard.Shard%2 != 0 {
			continue
		}
		path := fmt.Sprintf("/v1/cluster/shards/%d/handoff?to=%s", shard.Shard, node.ID)
		await.Eventually(t, "POST "+path+" succeeds", func() error {
			resp, err := apitest.Call(http.MethodPost, node.Ops, path, "", nil)
			if err == nil && resp.Status >= http.StatusMultipleChoices {
				return fmt.Errorf("%d %s", resp.Status, resp.Body)
			}
			return err
		})
	}
}

// check runs every step of every scenario, and checks that:
//   - all processes replay their earlier responses
//   - all processes reject requests for more units than there are, also in batches
//   - no request fails for lack of the next format
//   - all processes report the same events
//   - sales can be stopped and resumed
//   - the replicas of each shard have the same hash
//   - no replica of an active shard has moved
func (u *upgradeRun) check() {
	u.t.Helper()
	u.shop.orderAndReplay()
	u.shop.expectOutOfStock()
	u.shop.expectOutOfStockInBatches()
	cursor := eventCursor(u.t, u.routers[0])
	u.scenarios.advance(u.format)
	expectSameEvents(u.t, u.shop.processes, cursor)
	u.whileSalesStopped(func() { checkReplicasAgree(u.t, u.nodes) })
	u.expectActiveReplicasUnmoved()
}

// whileSalesStopped pauses the campaign and the libraries while it calls f. It also stops all sales through one
// process, and resumes them through another.
func (u *upgradeRun) whileSalesStopped(f func()) {
	u.t.Helper()
	u.campaign.requestGate.Lock()
	defer u.campaign.requestGate.Unlock()
	u.switchSales("stop-sales", http.StatusConflict)
	f()
	u.expectSales(http.StatusConflict)
	u.switchSales("resume-sales", http.StatusCreated)
}

// switchSales stops or resumes sales, and then expects reserve requests to return a status.
func (u *upgradeRun) switchSales(action string, want int) {
	u.t.Helper()
	c := u.scenarios.send(recordedCall{Admin: true, Method: http.MethodPost, Path: "/v1/cluster/" + action})
	if c.Status != http.StatusOK {
		u.t.Fatalf("want 200, but %v", c)
	}
	u.expectSales(want)
}

// expectSales waits until a series of reserve requests, spread over the processes and shards, all return a status.
func (u *upgradeRun) expectSales(want int) {
	u.t.Helper()
	body := []byte(`{"sku":"` + probeSKU + `","quantity":1}`)
	await.Eventually(u.t, fmt.Sprintf("reserve requests return %d", want), func() error {
		for range 12 {
			c := u.scenarios.send(recordedCall{Method: http.MethodPost, Path: "/v1/reservations", Body: body})
			if c.Status != want {
				return fmt.Errorf("%v", c)
			}
		}
		return nil
	})
}

// waitForSnapshots waits until a node has written snapshots of the given number of shards since a time.
// A shard checks every 30 to 60 seconds whether a snapshot is due.
func waitForSnapshots(t *testing.T, node *proctest.Process, since time.Time, shards int) {
	t.Helper()
	await.EventuallyWithin(t, node.ID+" writes snapshots", 3*clitest.Timeout, func() error {
		written := make(map[string]bool)
		err := filepath.WalkDir(node.DataDir(), func(path string, entry fs.DirEntry, err error) error {
			if err != nil || entry.Name() != "state.bin" || strings.HasSuffix(filepath.Dir(path), ".tmp") {
				return err
			}
			info, err := entry.Info()
			if err == nil && info.ModTime().After(since) {
				written[filepath.Dir(filepath.Dir(path))] = true
			}
			return err
		})
		if err == nil && len(written) < shards {
			return fmt.Errorf("%d shards have a new snapshot, want %d", len(written), shards)
		}
		return err
	})
}

// finishUpgrade finalizes an upgrade, and waits until the given nodes use the newest format.
func finishUpgrade(t *testing.T, nodes ...*proctest.Process) {
	t.Helper()
	proctest.RunCommand(t, "cluster", "upgrade", "--yes", "--ops-url", "http://"+nodes[0].Ops).ExpectCodeAndStderr(t, clitest.ExitOK)
	for _, p := range nodes {
		waitForFormat(t, p, format.Newest)
	}
}

// waitForFormat waits until a process reports that the cluster uses the given format.
func waitForFormat(t *testing.T, p *proctest.Process, f format.Version) {
	t.Helper()
	await.Eventually(t, fmt.Sprintf("%s writes format %d", p.ID, f), func() error {
		if now := getCluster(t, p).Format; now != int(f) {
			return fmt.Errorf("the format is %d", now)
		}
		return nil
	})
}

func getCluster(t *testing.T, p *proctest.Process) (c api.Cluster) {
	t.Helper()
	apitest.MustCall(t, http.StatusOK, http.MethodGet, p.Ops, "/v1/cluster", "", nil).Decode(t, &c)
	return c
}

// replayShop places orders during an upgrade, and checks that every process replays their original responses.
type replayShop struct {
	t         *testing.T
	processes []*proctest.Process
	requests  []keyedRequest
	soldIDs   []string // reservation IDs
}

// keyedRequest is a request with an idempotency key, and its first response.
type keyedRequest struct {
	path, key     string
	body          any
	firstResponse map[string]any
}

const (
	limitedSKU   = "upgrade-tee" // has a per-buyer limit of one
	unlimitedSKU = "upgrade-mug"
	scarceSKU    = "upgrade-pin" // has one unit

	probeSKU = "upgrade-probe" // shows whether sales are stopped
)

func (s *replayShop) createSKUs() {
	s.t.Helper()
	apitest.MustCall(s.t, http.StatusCreated, http.MethodPut, s.processes[0].Ops, "/v1/skus/"+limitedSKU, "", map[string]any{"on_hand": 1000, "max_per_buyer": 1})
	apitest.MustCall(s.t, http.StatusCreated, http.MethodPut, s.processes[0].Ops, "/v1/skus/"+unlimitedSKU, "", map[string]any{"on_hand": 1000})
	apitest.MustCall(s.t, http.StatusCreated, http.MethodPut, s.processes[0].Ops, "/v1/skus/"+probeSKU, "", map[string]any{"on_hand": 1_000_000})
	apitest.MustCall(s.t, http.StatusCreated, http.MethodPut, s.processes[0].Ops, "/v1/skus/"+scarceSKU, "", map[string]any{"on_hand": 1})
}

// expectOutOfStock asks for too many units, with enough keys to reach the leaders of both versions. A leader needs the
// stock of all shards to reject a request.
func (s *replayShop) expectOutOfStock() {
	s.t.Helper()
	request := api.ReserveRequest{SKU: scarceSKU, Quantity: 2}
	for i := range 12 {
		key := fmt.Sprintf("too-many-%d-%d", len(s.soldIDs), i)
		s.sendWithRetries(s.processes[i%len(s.processes)], http.StatusConflict, "/v1/reservations", key, request)
	}
}

// expectOutOfStockInBatches asks for too many units in one batch for each process. The leaders of both versions get the items
// as a group.
func (s *replayShop) expectOutOfStockInBatches() {
	s.t.Helper()
	var items []api.ReserveBatchItem
	for i := range 12 {
		key := fmt.Sprintf("too-many-in-batch-%d-%d", len(s.soldIDs), i)
		items = append(items, api.ReserveBatchItem{IdempotencyKey: key, ReserveRequest: api.ReserveRequest{SKU: scarceSKU, Quantity: 2}})
	}
	for _, p := range s.processes {
		await.Eventually(s.t, p.ID+" rejects all items of a batch", func() error {
			resp := s.sendWithRetries(p, http.StatusOK, "/v1/reservations/batch", "", map[string]any{"reservations": items})
			if bytes.Count(resp.Body, []byte(`"code":"insufficient-stock"`)) != len(items) {
				return fmt.Errorf("the results are %s", resp.Body)
			}
			return nil
		})
	}
}

// orderAndReplay confirms a cart for a new buyer, and returns one unit. It then retries all earlier requests on
// every process, and checks that each process enforces the per-buyer limit.
func (s *replayShop) orderAndReplay() {
	s.t.Helper()
	n := len(s.soldIDs)
	cart := api.ReserveRequest{Lines: []api.Line{{SKU: limitedSKU, Quantity: 1}, {SKU: unlimitedSKU, Quantity: 3}}, BuyerID: fmt.Sprintf("buyer-%d", n)}
	held := s.sendFirstAttempt("/v1/reservations", fmt.Sprintf("cart-%d", n), cart)
	id, _ := held["id"].(string)
	s.soldIDs = append(s.soldIDs, id)
	s.sendWithRetries(s.processes[0], http.StatusOK, "/v1/reservations/"+id+"/confirm", "", nil)
	s.sendFirstAttempt("/v1/reservations/"+id+"/return", fmt.Sprintf("return-%d", n), api.ReturnRequest{Lines: []api.Line{{SKU: unlimitedSKU, Quantity: 1}}})
	for i, p := range s.processes {
		for _, q := range s.requests {
			s.expectSameResponse(q, s.sendWithRetries(p, 0, q.path, q.key, q.body))
		}
		more := api.ReserveRequest{SKU: limitedSKU, Quantity: 1, BuyerID: fmt.Sprintf("buyer-%d", (n+i)%len(s.soldIDs))}
		if resp := s.sendWithRetries(p, http.StatusConflict, "/v1/reservations", "", more); !bytes.Contains(resp.Body, []byte("buyer-limit-exceeded")) {
			s.t.Errorf("%s rejected a request above the limit with %s, want buyer-limit-exceeded", p.ID, resp.Body)
		}
	}
}

// sendFirstAttempt sends a request for the first time, records it for later retries, and returns the response.
func (s *replayShop) sendFirstAttempt(path, key string, body any) map[string]any {
	s.t.Helper()
	q := keyedRequest{path: path, key: key, body: body}
	s.sendWithRetries(s.processes[len(s.requests)%len(s.processes)], 0, path, key, body).Decode(s.t, &q.firstResponse)
	s.requests = append(s.requests, q)
	return q.firstResponse
}

// sendWithRetries sends a request to one process until it has a final response. The response must have the status
// want, or any successful status if want is 0.
func (s *replayShop) sendWithRetries(p *proctest.Process, want int, path, key string, body any) apitest.Response {
	s.t.Helper()
	resp, err := sendWithRetries([]*proctest.Process{p}, 0, clitest.Timeout, func(p *proctest.Process) (apitest.Response, error) {
		return apitest.Call(http.MethodPost, p.HTTP, path, key, body)
	})
	if err != nil || want != 0 && resp.Status != want || want == 0 && resp.Status >= http.StatusBadRequest {
		s.t.Fatalf("%s: %s with the key %s returned error %v and the unexpected status %d: %s", p.ID, path, key, err, resp.Status, resp.Body)
	}
	return resp
}

// expectSameResponse checks that the response to a retry matches the first response.
func (s *replayShop) expectSameResponse(q keyedRequest, resp apitest.Response) {
	s.t.Helper()
	var now map[string]any
	resp.Decode(s.t, &now)
	want := maps.Clone(q.firstResponse)
	if now["status_now"] == string(api.StatusConfirmed) {
		// The replay of a reserve request shows what remains of the sale.
		delete(want, "lines")
		delete(now, "lines")
		delete(now, "returned")
		delete(now, "unshipped")
	}
	delete(now, "status_now")
	if !reflect.DeepEqual(now, want) {
		s.t.Errorf("%s with the key %s first returned %v, but the retry returned %v", q.path, q.key, want, now)
	}
}

// startEventExport runs "stockade events" with the given binary and flags, and waits until it has written to eventsFile.
func (s *replayShop) startEventExport(program string, flags ...string) *exec.Cmd {
	s.t.Helper()
	args := []string{"events", "--to", s.eventsFile(), "--target", s.processes[0].HTTP, "--target", s.processes[1].HTTP}
	cmd := exec.Command(program, append(args, flags...)...)
	cmd.Stderr = s.t.Output()
	if err := cmd.Start(); err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _, _ = cmd.Process.Kill(), cmd.Wait() })
	await.Eventually(s.t, "the first events are exported", func() error {
		f, err := os.Stat(s.eventsFile())
		if err == nil && f.Size() == 0 {
			err = errors.New("the file is empty")
		}
		return err
	})
	return cmd
}

func (s *replayShop) eventsFile() string { return filepath.Join(s.processes[0].Dir, "events.jsonl") }

// finishEventExport kills the exporter of the release, and lets the current version continue its file. No change
// may be exported twice, and the last event of each reservation must match the cluster.
func (s *replayShop) finishEventExport(reader *exec.Cmd) {
	s.t.Helper()
	_, _ = reader.Process.Kill(), reader.Wait()
	s.orderAndReplay()
	s.startEventExport(proctest.CurrentBinary(s.t))
	want := make(map[string]string)
	for _, id := range s.soldIDs {
		var r api.Reservation
		apitest.MustCall(s.t, http.StatusOK, http.MethodGet, s.processes[0].HTTP, "/v1/reservations/"+id, "", nil).Decode(s.t, &r)
		want[id] = reservationJSON(&r)
	}
	await.Eventually(s.t, "all events were read", func() error {
		got, seen := make(map[string]string), make(map[string]bool)
		for line := range strings.Lines(testfile.Read(s.t, s.eventsFile())) {
			var e api.Event
			if err := json.Unmarshal([]byte(line), &e); err != nil {
				return err // The line is still being written.
			}
			// An exporter that was disconnected receives the current state again.
			if seen[e.ID] && !strings.HasSuffix(string(e.Type), ".present") {
				s.t.Fatalf("an event was exported twice, want once: %s", line)
			}
			seen[e.ID] = true
			if r := e.Data.Reservation; r != nil && want[r.ID] != "" {
				got[r.ID] = reservationJSON(r)
			}
		}
		if !maps.Equal(got, want) {
			return fmt.Errorf("got %v, want %v", got, want)
		}
		return nil
	})
	for _, sku := range []string{limitedSKU, unlimitedSKU} {
		reconcileStock(s.t, s.processes[0].Addresses, sku)
	}
}
