package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"stockade/raftfsm/format"
	"stockade/router/api"
)

// released is the commit of the first version that was released.
const released = "37099e1"

var errNotInHistory = errors.New("the released version is not in the history here")

// releasedProgram builds the released version from the history of this repository.
var releasedProgram = sync.OnceValues(func() (string, error) {
	dir, err := os.MkdirTemp("", "released-*")
	if err != nil {
		return "", err
	}
	source := filepath.Join(dir, "source.tar")
	if out, err := exec.Command("git", "-C", "../..", "archive", "--output", source, released).CombinedOutput(); err != nil {
		return "", fmt.Errorf("%w: git archive: %w: %s", errNotInHistory, err, out)
	}
	build := exec.Command("sh", "-c", "tar -xf source.tar && go build -trimpath -o stockade ./cmd/stockade")
	build.Dir = dir
	out, err := build.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("build the released version: %w: %s", err, out)
	}
	return filepath.Join(dir, "stockade"), err
})

func needReleased(t *testing.T) string {
	t.Helper()
	if testing.Short() {
		t.Skip("starts processes: make check")
	}
	path, err := releasedProgram()
	if errors.Is(err, errNotInHistory) {
		t.Skip(err)
	}
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// TestUpgradeFromRelease sells while a cluster of the released version is restarted with this one, as
// docs/operations.md says: first the router, then one node after the other. Two nodes go back once
// more, one when all had it. After each step all processes repeat their earlier answers. In the end clients of the released version still
// work, and its nodes refuse to start.
func TestUpgradeFromRelease(t *testing.T) {
	old := needReleased(t)
	t.Parallel()
	u := startReleased(t, old)
	campaign := newCampaign(t, 1, u.nodes, false)
	campaign.start()
	u.shop.open()
	events := u.shop.read(old)
	u.shop.visit()

	u.restart(u.router, "")
	u.restart(u.nodes[0], "")
	u.restart(u.nodes[1], "")
	u.restart(u.nodes[0], old)
	u.restart(u.nodes[0], "")
	agreeMeanwhile(t, u.nodes)
	if r := runArgs(t, "cluster", "upgrade", "--ops-url", "http://"+u.nodes[0].Ops); r.code != exitError || !strings.Contains(r.stderr, "(waiting for "+u.nodes[2].id+")") {
		t.Errorf("an early upgrade: %d %s", r.code, r.stderr)
	}
	u.restart(u.nodes[2], "")
	u.restart(u.nodes[1], old) // there is a way back
	u.restart(u.nodes[1], "")
	uses(t, u.nodes[0], format.First)
	finishUpgrade(t, u.nodes...)
	u.shop.visit()

	campaign.stop()
	campaign.verify(u.healed)
	u.shop.close(events)
	if out, err := exec.Command(old, "bench", "mix", "--client", "--warmup", "0s", "--duration", "3s", "--quiet", "--ops-url", "http://"+u.router.Ops).CombinedOutput(); err != nil {
		t.Errorf("its bench: %v: %s", err, out)
	}
	late := u.nodes[0]
	late.stop(t)
	late.program = old
	late.start(t)
	if code := late.wait(t); code != exitError || !strings.Contains(late.logTail(), fmt.Sprintf("uses format %d, and this version of Stockade knows formats up to %d", format.Newest, format.First)) {
		t.Errorf("the released version ended with %d: %s", code, late.logTail())
	}
}

// upgrade is a cluster whose processes change their version.
type upgrade struct {
	t      *testing.T
	nodes  []*process
	router *process
	shop   *shop
	healed []time.Time // the end of each restart
}

func startReleased(t *testing.T, old string) *upgrade {
	t.Helper()
	u := &upgrade{t: t, nodes: newNodes(t.TempDir())}
	begin := func(all ...*process) {
		for _, p := range all {
			p.program = old
			p.startFor(t)
		}
		startAll(t, all)
	}
	begin(u.nodes...)
	u.router = newRouter(t, "r1", "--join", u.nodes[0].Gossip)
	begin(u.router)
	u.shop = &shop{t: t, all: append([]*process{u.router}, u.nodes...)}
	return u
}

// restart restarts a process with a version, and waits as an operator should.
func (u *upgrade) restart(p *process, program string) {
	u.t.Helper()
	p.stop(u.t)
	p.begin(u.t, program)
	runArgs(u.t, "health", "--wait", startTimeout.String(), "--ops-url", "http://"+p.Ops).want(u.t, exitOK)
	u.healed = append(u.healed, time.Now())
	u.shop.visit()
}

// finishUpgrade has the cluster of some nodes use the newest format.
func finishUpgrade(t *testing.T, nodes ...*process) {
	t.Helper()
	runArgs(t, "cluster", "upgrade", "--ops-url", "http://"+nodes[0].Ops).want(t, exitOK)
	for _, p := range nodes {
		uses(t, p, format.Newest)
	}
}

// uses waits until a node writes a format.
func uses(t *testing.T, p *process, f format.Version) {
	t.Helper()
	eventually(t, fmt.Sprintf("%s writes format %d", p.id, f), startTimeout, func() error {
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
	if code := p.wait(t); code != exitOK {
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
	must(t, http.StatusOK, http.MethodGet, p.Ops, "/v1/cluster", "", nil).into(t, &c)
	return c
}

// agreeMeanwhile compares the replicas while they sell, each shard's when they have applied equally many commands.
func agreeMeanwhile(t *testing.T, nodes []*process) {
	t.Helper()
	compared := make(map[int]bool)
	eventually(t, "all replicas of each shard have applied the same commands", startTimeout, func() error {
		now := clusterOf(t, nodes[0])
		for _, s := range now.Shards {
			if one := (api.Cluster{Shards: []api.Shard{s}}); sameCount(&one, len(nodes)) != nil {
				continue
			}
			compared[s.Shard] = true
			for _, r := range s.Replicas {
				if r.Hash != s.Replicas[0].Hash {
					t.Fatalf("replicas differ: %+v", s)
				}
			}
		}
		if len(compared) < len(now.Shards) {
			return fmt.Errorf("compared: %v", compared)
		}
		return nil
	})
}

// shop buys, and remembers what it was told.
type shop struct {
	t     *testing.T
	all   []*process
	asked []question
	sold  []string // ids of reservations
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
)

func (s *shop) open() {
	s.t.Helper()
	must(s.t, http.StatusCreated, http.MethodPut, s.all[0].Ops, "/v1/skus/"+shopTee, "", map[string]any{"on_hand": 1000, "max_per_buyer": 1})
	must(s.t, http.StatusCreated, http.MethodPut, s.all[0].Ops, "/v1/skus/"+shopMug, "", map[string]any{"on_hand": 1000})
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
		if a := s.insist(p, http.StatusConflict, "/v1/reservations", "", more); !bytes.Contains(a.body, []byte("buyer-limit-exceeded")) {
			s.t.Errorf("%s lets a buyer have more: %s", p.id, a.body)
		}
	}
}

// ask sends a request for the first time.
func (s *shop) ask(path, key string, body any) map[string]any {
	s.t.Helper()
	q := question{path: path, key: key, body: body}
	s.insist(s.all[len(s.asked)%len(s.all)], 0, path, key, body).into(s.t, &q.first)
	s.asked = append(s.asked, q)
	return q.first
}

// insist sends a request to a process until it has a final answer.
func (s *shop) insist(p *process, want int, path, key string, body any) answer {
	s.t.Helper()
	a, err := insist([]*process{p}, 0, startTimeout, func(p *process) (answer, error) { return call(http.MethodPost, p.HTTP, path, key, body) })
	if err != nil || want != 0 && a.status != want || want == 0 && a.status >= http.StatusBadRequest {
		s.t.Fatalf("%s %s, key %s: %v, %d %s", p.id, path, key, err, a.status, a.body)
	}
	return a
}

// same compares an answer with the first one.
func (s *shop) same(q question, a answer) {
	s.t.Helper()
	var now map[string]any
	a.into(s.t, &now)
	delete(now, "status_now")
	if !reflect.DeepEqual(now, q.first) {
		s.t.Errorf("%s, key %s: first %v, now %v", q.path, q.key, q.first, now)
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
	eventually(s.t, "events come", startTimeout, func() error {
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
	s.read(program)
	want := make(map[string]string)
	for _, id := range s.sold {
		var r api.Reservation
		must(s.t, http.StatusOK, http.MethodGet, s.all[0].HTTP, "/v1/reservations/"+id, "", nil).into(s.t, &r)
		r.Returned = nil // the released version does not write it down
		want[id] = row(&r)
	}
	eventually(s.t, "all events were read", startTimeout, func() error {
		got, seen := make(map[string]string), make(map[string]bool)
		for line := range strings.Lines(readText(s.t, s.eventsFile())) {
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
