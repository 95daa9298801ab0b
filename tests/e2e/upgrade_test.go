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
	"strings"
	"syscall"
	"testing"
	"time"

	"stockade/internal/testutil/apitest"
	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/testfile"
	"stockade/raftfsm/format"
	"stockade/router/api"
)

// TestUpgradeFromRelease upgrades a cluster with six active shards while it sells, as docs/operations/upgrades.md
// describes. It starts from the latest release, and from the first one because users may skip versions. The checks
// after each restart are described at [upgrade.check].
func TestUpgradeFromRelease(t *testing.T) {
	t.Parallel()
	for _, from := range []*release{firstRelease, releases[len(releases)-1]} {
		t.Run(from.commit, func(t *testing.T) {
			t.Parallel()
			upgradeFrom(t, from)
		})
	}
}

func upgradeFrom(t *testing.T, from *release) {
	old := from.program(t)
	u := startReleased(t, from)
	u.campaign.start()
	u.shop.open()
	events := u.shop.read(old)
	for range longestScenario() - 1 {
		u.scenarios.advance(u.format)
	}
	u.check()

	u.restart(u.router, "")
	upgraded := time.Now()
	u.restart(u.nodes[0], "")
	u.restart(u.nodes[1], "")
	u.restart(u.nodes[1], old)
	u.restart(u.nodes[2], "")
	early := runCommand(t, "cluster", "upgrade", "--ops-url", "http://"+u.nodes[0].Ops)
	early.Expect(t, clitest.ExitError, "(waiting for "+u.nodes[1].id+")")
	u.restart(u.nodes[1], "")

	// A rollback is possible even after all nodes were upgraded, and from snapshots that the new version wrote.
	waitForSnapshots(t, u.nodes[0], upgraded, 1)
	u.restart(u.nodes[0], old)
	u.restart(u.nodes[0], "")
	uses(t, u.nodes[0], from.format)

	u.whileSalesStopped(func() { finishUpgrade(t, u.shop.all...) })
	u.format = format.Newest
	u.shop.finalized = true
	u.check()
	u.restart(u.nodes[2], "") // The node replays a log that has entries of both formats.
	u.scenarios.finish()
	u.scenarios.retryAll()

	u.campaign.stop()
	u.campaign.verify(u.healed)
	u.shop.close(events)
	bench := exec.Command(old, "bench", "mix", "--client", "--warmup", "0s", "--duration", "3s", "--quiet",
		"--ops-url", "http://"+u.router.Ops)
	if out, err := bench.CombinedOutput(); err != nil {
		t.Errorf("the benchmark of the release failed against the upgraded cluster: %v: %s", err, out)
	}
	late := u.nodes[0]
	late.stop(t)
	late.program = old
	late.start(t)
	reason := fmt.Sprintf("uses format %d, and this version of Stockade knows formats up to %d", format.Newest, from.format)
	if code := late.wait(t); code != clitest.ExitError && code != clitest.ExitNeedsOperator || !strings.Contains(late.logTail(), reason) {
		t.Errorf("want the release to reject the upgraded data, but it exited with %d: %s", code, late.logTail())
	}
}

// upgrade is a cluster whose processes change their version.
type upgrade struct {
	t         *testing.T
	format    format.Version // that the cluster uses
	nodes     []*process
	router    *process
	shop      *shop
	campaign  *campaign
	scenarios *scenarioDriver
	healed    []time.Time // the end of each restart
}

// startReleased starts three nodes and a router of a release.
func startReleased(t *testing.T, from *release) *upgrade {
	t.Helper()
	args := append(from.activeShards(6), "--snapshot-entries", "100")
	u := &upgrade{t: t, format: from.format, nodes: newNodes(t.TempDir(), args...)}
	begin := func(all ...*process) {
		for _, p := range all {
			p.program = from.program(t)
			p.startFor(t)
		}
		startAll(t, all)
	}
	begin(u.nodes...)
	u.router = newRouter(t, "r1", "--join", u.nodes[0].Gossip)
	begin(u.router)
	u.shop = &shop{t: t, all: append([]*process{u.router}, u.nodes...)}
	u.campaign = newCampaign(t, 1, u.nodes, from.format >= format.Receipts)
	u.scenarios = &scenarioDriver{t: t, client: apitest.Client}
	for _, p := range u.shop.all {
		u.scenarios.servers = append(u.scenarios.servers, p.addresses)
	}
	return u
}

// restart restarts a process with a version, waits as an operator should, and checks the cluster.
func (u *upgrade) restart(p *process, program string) {
	u.t.Helper()
	u.t.Logf("restarting %s with %s", p.id, cmp.Or(program, "the current version"))
	p.stop(u.t)
	p.begin(u.t, program)
	runCommand(u.t, "health", "--wait", clitest.Timeout.String(), "--ops-url", "http://"+p.Ops).Expect(u.t, clitest.ExitOK)
	u.healed = append(u.healed, time.Now())
	if p != u.router {
		u.lead(p)
	}
	u.check()
}

// lead makes a node the leader of the even shards, so that both versions lead some shards and follow in others.
func (u *upgrade) lead(node *process) {
	u.t.Helper()
	for shard := 0; shard < len(clusterOf(u.t, node).Shards); shard += 2 {
		path := fmt.Sprintf("/v1/cluster/shards/%d/handoff?to=%s", shard, node.id)
		await.Eventually(u.t, "POST "+path+" succeeds", clitest.Timeout, func() error {
			a, err := apitest.Call(http.MethodPost, node.Ops, path, "", nil)
			if err == nil && a.Status >= http.StatusMultipleChoices {
				return fmt.Errorf("%d %s", a.Status, a.Body)
			}
			return err
		})
	}
}

// check runs every step of every scenario, and checks that:
//   - all processes replay their earlier responses
//   - all processes report the same events
//   - sales can be stopped and resumed
//   - the replicas of each shard have the same hash
func (u *upgrade) check() {
	u.t.Helper()
	u.shop.visit()
	cursor := eventCursor(u.t, u.router)
	u.scenarios.advance(u.format)
	expectSameEvents(u.t, u.shop.all, cursor)
	u.whileSalesStopped(func() { agree(u.t, u.nodes) })
}

// whileSalesStopped holds the campaign's clients back while it calls f. If the format supports it, it also stops all
// sales through one process, and resumes them through another.
func (u *upgrade) whileSalesStopped(f func()) {
	u.t.Helper()
	u.campaign.selling.Lock()
	defer u.campaign.selling.Unlock()
	if u.format < format.Facts {
		f()
		return
	}
	u.switchSales("stop-sales", http.StatusConflict)
	f()
	u.expectSales(http.StatusConflict)
	u.switchSales("resume-sales", http.StatusCreated)
}

// switchSales stops or resumes sales, and then expects reserve requests to return a status.
func (u *upgrade) switchSales(action string, want int) {
	u.t.Helper()
	c := u.scenarios.send(recordedCall{Admin: true, Method: http.MethodPost, Path: "/v1/cluster/" + action})
	if c.Status != http.StatusOK {
		u.t.Fatalf("want 200, but %v", c)
	}
	u.expectSales(want)
}

// expectSales waits until a series of reserve requests, spread over the processes and shards, all return a status.
func (u *upgrade) expectSales(want int) {
	u.t.Helper()
	body := []byte(`{"sku":"` + shopProbe + `","quantity":1}`)
	await.Eventually(u.t, fmt.Sprintf("reserve requests return %d", want), clitest.Timeout, func() error {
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
func waitForSnapshots(t *testing.T, node *process, since time.Time, shards int) {
	t.Helper()
	await.Eventually(t, node.id+" writes snapshots", 3*clitest.Timeout, func() error {
		written := make(map[string]bool)
		err := filepath.WalkDir(node.data(), func(path string, entry fs.DirEntry, err error) error {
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

// finishUpgrade has the cluster of some nodes use the newest format.
func finishUpgrade(t *testing.T, nodes ...*process) {
	t.Helper()
	runCommand(t, "cluster", "upgrade", "--ops-url", "http://"+nodes[0].Ops).Expect(t, clitest.ExitOK)
	for _, p := range nodes {
		uses(t, p, format.Newest)
	}
}

// uses waits until a node writes a format.
func uses(t *testing.T, p *process, f format.Version) {
	t.Helper()
	await.Eventually(t, fmt.Sprintf("%s writes format %d", p.id, f), clitest.Timeout, func() error {
		if now := clusterOf(t, p).Format; now != int(f) {
			return fmt.Errorf("it writes format %d", now)
		}
		return nil
	})
}

// stop ends a process as service managers do.
func (p *process) stop(t *testing.T) {
	t.Helper()
	p.signal(t, syscall.SIGTERM)
	if code := p.wait(t); code != clitest.ExitOK {
		t.Errorf("%s ended with %d", p.id, code)
	}
}

// begin starts a process in another version; "": this one.
func (p *process) begin(t *testing.T, program string) {
	t.Helper()
	p.program = program
	p.start(t)
	p.ready(t)
}

func clusterOf(t *testing.T, p *process) (c api.Cluster) {
	t.Helper()
	apitest.MustCall(t, http.StatusOK, http.MethodGet, p.Ops, "/v1/cluster", "", nil).Decode(t, &c)
	return c
}

// shop buys, and remembers what it was told.
type shop struct {
	t     *testing.T
	all   []*process
	asked []question
	sold  []string // ids of reservations

	finalized bool // whether the cluster uses the newest format
}

// question is a request with a key, and the first answer.
type question struct {
	path, key string
	body      any
	first     map[string]any
}

const (
	shopTee = "upgrade-tee" // each buyer may have one
	shopMug = "upgrade-mug"

	shopProbe = "upgrade-probe" // shows whether sales are stopped
)

func (s *shop) open() {
	s.t.Helper()
	apitest.MustCall(s.t, http.StatusCreated, http.MethodPut, s.all[0].Ops, "/v1/skus/"+shopTee, "", map[string]any{"on_hand": 1000, "max_per_buyer": 1})
	apitest.MustCall(s.t, http.StatusCreated, http.MethodPut, s.all[0].Ops, "/v1/skus/"+shopMug, "", map[string]any{"on_hand": 1000})
	apitest.MustCall(s.t, http.StatusCreated, http.MethodPut, s.all[0].Ops, "/v1/skus/"+shopProbe, "", map[string]any{"on_hand": 1_000_000})
}

// visit has a new buyer buy a cart and return a part. Then it repeats all that was ever asked.
func (s *shop) visit() {
	s.t.Helper()
	n := len(s.sold)
	cart := api.ReserveRequest{Lines: []api.Line{{SKU: shopTee, Quantity: 1}, {SKU: shopMug, Quantity: 3}}, BuyerID: fmt.Sprintf("buyer-%d", n)}
	held := s.ask("/v1/reservations", fmt.Sprintf("cart-%d", n), cart)
	id, _ := held["id"].(string)
	s.sold = append(s.sold, id)
	s.insist(s.all[0], http.StatusOK, "/v1/reservations/"+id+"/confirm", "", nil)
	s.ask("/v1/reservations/"+id+"/return", fmt.Sprintf("return-%d", n), api.ReturnRequest{Lines: []api.Line{{SKU: shopMug, Quantity: 1}}})
	for i, p := range s.all {
		for _, q := range s.asked {
			s.same(q, s.insist(p, 0, q.path, q.key, q.body))
		}
		more := api.ReserveRequest{SKU: shopTee, Quantity: 1, BuyerID: fmt.Sprintf("buyer-%d", (n+i)%len(s.sold))}
		if a := s.insist(p, http.StatusConflict, "/v1/reservations", "", more); !bytes.Contains(a.Body, []byte("buyer-limit-exceeded")) {
			s.t.Errorf("%s lets a buyer have more: %s", p.id, a.Body)
		}
	}
}

// ask sends a request for the first time.
func (s *shop) ask(path, key string, body any) map[string]any {
	s.t.Helper()
	q := question{path: path, key: key, body: body}
	s.insist(s.all[len(s.asked)%len(s.all)], 0, path, key, body).Decode(s.t, &q.first)
	s.asked = append(s.asked, q)
	return q.first
}

// insist sends a request to a process until it has a final answer.
func (s *shop) insist(p *process, want int, path, key string, body any) apitest.Response {
	s.t.Helper()
	a, err := insist([]*process{p}, 0, clitest.Timeout, func(p *process) (apitest.Response, error) {
		return apitest.Call(http.MethodPost, p.HTTP, path, key, body)
	})
	if err != nil || want != 0 && a.Status != want || want == 0 && a.Status >= http.StatusBadRequest {
		s.t.Fatalf("%s %s, key %s: %v, %d %s", p.id, path, key, err, a.Status, a.Body)
	}
	return a
}

// same compares an answer with the first one.
func (s *shop) same(q question, a apitest.Response) {
	s.t.Helper()
	var now map[string]any
	a.Decode(s.t, &now)
	want := maps.Clone(q.first)
	if now["status_now"] == string(api.StatusConfirmed) && s.finalized {
		// Since format 6, the replay of a reserve request shows what remains of the sale.
		delete(want, "lines")
		delete(now, "lines")
		delete(now, "returned")
	}
	delete(now, "status_now")
	if !reflect.DeepEqual(now, want) {
		s.t.Errorf("%s, key %s: first %v, now %v", q.path, q.key, want, now)
	}
}

// read has a version bring the events to a file.
func (s *shop) read(program string) *exec.Cmd {
	s.t.Helper()
	cmd := exec.Command(program, "events", "--after", "0", "--to", s.eventsFile(), "--target", s.all[0].HTTP, "--target", s.all[1].HTTP)
	cmd.Stderr = s.t.Output()
	if err := cmd.Start(); err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _, _ = cmd.Process.Kill(), cmd.Wait() })
	await.Eventually(s.t, "events come", clitest.Timeout, func() error {
		f, err := os.Stat(s.eventsFile())
		if err == nil && f.Size() == 0 {
			err = errors.New("there are none")
		}
		return err
	})
	return cmd
}

func (s *shop) eventsFile() string { return filepath.Join(s.all[0].dir, "events.jsonl") }

// close has this version go on with the events of the released one: no change comes twice, and by the last ones all
// reservations are as the cluster says.
func (s *shop) close(reader *exec.Cmd) {
	s.t.Helper()
	_, _ = reader.Process.Kill(), reader.Wait()
	s.visit()
	s.read(currentBinary(s.t))
	want := make(map[string]string)
	for _, id := range s.sold {
		var r api.Reservation
		apitest.MustCall(s.t, http.StatusOK, http.MethodGet, s.all[0].HTTP, "/v1/reservations/"+id, "", nil).Decode(s.t, &r)
		r.Returned = nil // the released version does not write it down
		want[id] = row(&r)
	}
	await.Eventually(s.t, "all events were read", clitest.Timeout, func() error {
		got, seen := make(map[string]string), make(map[string]bool)
		for line := range strings.Lines(testfile.Read(s.t, s.eventsFile())) {
			var e api.Event
			if err := json.Unmarshal([]byte(line), &e); err != nil {
				return err // it is being written
			}
			if seen[e.ID] && !strings.HasSuffix(string(e.Type), ".present") { // a reader that was cut off meanwhile is told again what there is
				s.t.Fatalf("twice: %s", line)
			}
			seen[e.ID] = true
			if r := e.Data.Reservation; r != nil && want[r.ID] != "" {
				r.Returned = nil
				got[r.ID] = row(r)
			}
		}
		if !maps.Equal(got, want) {
			return fmt.Errorf("got %v, want %v", got, want)
		}
		return nil
	})
	for _, sku := range []string{shopTee, shopMug} {
		audit(s.t, s.all[0].addresses, sku)
	}
}
