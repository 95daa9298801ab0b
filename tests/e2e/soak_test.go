package e2e

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"math"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"stockade/internal/testutil/apitest"
	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
)

const (
	soakMinutesEnv = "SOAK_MINUTES"

	// soakRetention is shorter than the first window of a soak, so that retained data has
	// reached its full size before anything is compared.
	soakRetention = 5 * time.Minute
	soakWindow    = 10 * time.Minute
	soakSample    = 10 * time.Second
	perWindow     = int(soakWindow / soakSample)
	soakFlat      = 0.10 // most that the mean of a window may differ from the second one's

	// A long soak moves leaderships in its first window, by stopping each node for a while.
	// Raft keeps connections of former leaders, up to two per shard and peer. This way most
	// are made at once, not whenever a busy machine causes an election.
	soakMoves    = 9
	soakMovePace = 50 * time.Second
	soakStopped  = 3 * time.Second

	soakClients = 16
	soakPace    = 100 * time.Millisecond // between two reservations of a client: a busy machine can keep this pace too
	soakSKUs    = 20
	soakStock   = 2_000
)

// gauges must not grow under a steady load, in bytes, files and goroutines. A window counts
// by its mean; disk space, which changes by whole log segments, by its minimum.
var gauges = []struct {
	name  string
	read  func(p *process) (float64, error)
	least bool
}{
	{"resident memory", residentMemory, false},
	{"disk", diskBytes, true},
	{"descriptors", descriptors, false},
	{"goroutines", goroutines, false},
}

// TestSoak makes reservations at a steady pace, and watches the resources of three real
// processes. They must be stable from the second ten minutes on; a run shorter than half an
// hour only checks that the units add up.
func TestSoak(t *testing.T) {
	minutes := askedFor(t, soakMinutesEnv, "soak")
	s := &soak{t: t, nodes: newNodes(t.TempDir(), "--shards", "3", "--in-use", "3", "--retention", soakRetention.String())}
	for _, p := range s.nodes {
		p.startFor(t)
	}
	startAll(t, s.nodes)
	s.stock()
	s.start()
	lasts := time.Duration(minutes * float64(time.Minute))
	if lasts > 2*soakWindow {
		s.clients.Go(s.moveLeaders)
	}
	s.watch(lasts)
	s.stop()
	s.report()
	s.verify()
}

// soak is one run. Samples are taken by one goroutine.
type soak struct {
	t       *testing.T
	nodes   []*process
	lives   atomic.Int64 // reservations that were made
	refused atomic.Int64
	late    atomic.Int64 // holds that expired before their client's next request
	over    atomic.Bool
	clients sync.WaitGroup
	began   time.Time
	samples [][]float64 // by node and gauge: node*len(gauges)+gauge
}

// stock creates the SKUs. The first has so few units that many requests are refused or
// wait.
func (s *soak) stock() {
	for i := range soakSKUs {
		units := soakStock
		if i == 0 {
			units = soakClients
		}
		apitest.MustCall(s.t, http.StatusCreated, http.MethodPut, s.nodes[0].Ops, "/v1/skus/"+soakSKU(i), "", map[string]any{"on_hand": units})
	}
}

func soakSKU(i int) string { return fmt.Sprintf("soak-%d", i) }

// start starts the clients.
func (s *soak) start() {
	s.began = time.Now()
	for i := range soakClients {
		s.clients.Go(func() {
			c := &soakClient{s: s, number: i, rand: rand.New(rand.NewPCG(uint64(i), 1)), http: &http.Client{
				Timeout: apitest.Client.Timeout, Transport: &http.Transport{},
			}}
			pace := time.NewTicker(soakPace)
			defer pace.Stop()
			for n := 0; !s.over.Load() && !s.t.Failed(); n++ {
				<-pace.C
				if err := c.live(n); err != nil {
					s.t.Errorf("client %d: %v", i, err)
				}
				if n%500 == 499 {
					c.http.CloseIdleConnections()
				}
			}
			c.http.CloseIdleConnections()
		})
	}
}

// moveLeaders stops one node after the other for a while.
func (s *soak) moveLeaders() {
	pace := time.NewTicker(soakMovePace)
	defer pace.Stop()
	for i := range soakMoves {
		<-pace.C
		victim := s.nodes[i%len(s.nodes)]
		victim.signal(s.t, syscall.SIGSTOP)
		<-time.After(soakStopped)
		victim.signal(s.t, syscall.SIGCONT)
	}
}

// soakClient sends one request after the other. It has its own connections, one to each
// node, so that their number does not depend on the machine's speed; they are replaced from
// time to time.
type soakClient struct {
	s      *soak
	number int
	rand   *rand.Rand
	http   *http.Client
}

// live makes one reservation, which is confirmed and returned, canceled, or left to expire.
func (c *soakClient) live(n int) error {
	id, err := c.reserve(n)
	if err != nil || id == "" {
		return err
	}
	steps := [][]string{{"confirm", "return"}, {"extend", "cancel"}, {}}[c.rand.IntN(3)]
	for _, step := range steps {
		var body any
		if step == "extend" {
			body = map[string]any{"ttl_seconds": 10}
		}
		a, err := c.insist(http.MethodPost, "/v1/reservations/"+id+"/"+step, "", body)
		if err == nil && a.Status == http.StatusGone && expired(a.Body) {
			c.s.late.Add(1) // the first node was stopped for longer than the hold
			return nil
		}
		if err == nil && a.Status != http.StatusOK {
			err = fmt.Errorf("%d %s", a.Status, a.Body)
		}
		if err != nil {
			return fmt.Errorf("%s %s: %w", step, id, err)
		}
	}
	a, err := c.insist(http.MethodGet, "/v1/reservations/"+id, "", nil)
	if err == nil && a.Status != http.StatusOK {
		err = fmt.Errorf("read %s: %d %s", id, a.Status, a.Body)
	}
	return err
}

// expired reports whether an answer says correctly that a reservation has expired.
func expired(body []byte) bool {
	var p struct {
		Code        string
		Reservation struct {
			Expires time.Time `json:"expires_at"`
		}
	}
	return json.Unmarshal(body, &p) == nil && p.Code == "reservation-expired" &&
		!p.Reservation.Expires.IsZero() && time.Now().After(p.Reservation.Expires)
}

// reserve returns the ID of a new reservation, or none when units were short.
func (c *soakClient) reserve(n int) (string, error) {
	sku := c.rand.IntN(soakSKUs)
	body := map[string]any{"sku": soakSKU(sku), "quantity": 1 + c.rand.IntN(3), "ttl_seconds": 3 + c.rand.IntN(6)}
	if sku == 0 {
		body["wait_ms"] = 20
	}
	a, err := c.insist(http.MethodPost, "/v1/reservations", fmt.Sprintf("soak-%d-%d", c.number, n), body)
	switch {
	case err != nil:
		return "", err
	case a.Status == http.StatusConflict:
		c.s.refused.Add(1)
		return "", nil
	case a.Status != http.StatusCreated:
		return "", fmt.Errorf("reserve %v: %d %s", body, a.Status, a.Body)
	}
	c.s.lives.Add(1)
	match := reservationID.FindSubmatch(a.Body)
	if match == nil {
		return "", fmt.Errorf("no id in %s", a.Body)
	}
	return string(match[1]), nil
}

// insist sends a request, to any node first, until it has a final answer.
func (c *soakClient) insist(method, path, key string, body any) (apitest.Response, error) {
	return insist(c.s.nodes, c.rand.IntN(len(c.s.nodes)), clitest.Timeout, func(p *process) (apitest.Response, error) {
		return apitest.CallWith(c.http, method, p.HTTP, path, key, body)
	})
}

var reservationID = regexp.MustCompile(`"id": ?"([^"]+)"`)

// watch takes samples and reports each window.
func (s *soak) watch(lasts time.Duration) {
	every := min(soakSample, lasts/4)
	tick := time.NewTicker(every)
	defer tick.Stop()
	for end := time.Now().Add(lasts); time.Now().Before(end) && !s.t.Failed(); {
		<-tick.C
		row := make([]float64, 0, len(s.nodes)*len(gauges))
		for _, p := range s.nodes {
			for _, g := range gauges {
				v, err := g.read(p)
				if err != nil || v <= 0 {
					s.t.Fatalf("%s of %s: %v %v", g.name, p.id, v, err)
				}
				row = append(row, v)
			}
		}
		s.samples = append(s.samples, row)
		if len(s.samples)%perWindow == 0 {
			s.t.Logf("%v: %d reservations, %d refusals, %d too late, %.0f", time.Since(s.began).Round(time.Second), s.lives.Load(), s.refused.Load(), s.late.Load(), row)
		}
	}
}

// stop stops the clients and waits for them.
func (s *soak) stop() {
	s.over.Store(true)
	s.clients.Wait()
}

// report shows all full windows, per node and in total. Only the total must stay near the
// second window: a node's values change whenever another becomes leader of a shard.
func (s *soak) report() {
	var table strings.Builder
	for g, gauge := range gauges {
		all := make([]float64, len(s.samples)/perWindow)
		for n, node := range s.nodes {
			fmt.Fprintf(&table, "\n%-4s %-16s", node.id, gauge.name)
			for w, v := range s.windows(n*len(gauges)+g, gauge.least) {
				fmt.Fprintf(&table, " %12.0f", v)
				all[w] += v
			}
		}
		fmt.Fprintf(&table, "\nall  %-16s", gauge.name)
		for w, sum := range all {
			fmt.Fprintf(&table, " %12.0f", sum)
			if w > 1 && math.Abs(sum-all[1]) > soakFlat*all[1] {
				s.t.Errorf("%s: %.0f in the ten minutes from minute %.0f on, %.0f in those from minute %.0f on",
					gauge.name, sum, float64(w)*soakWindow.Minutes(), all[1], soakWindow.Minutes())
			}
		}
	}
	took := time.Since(s.began)
	s.t.Logf("%d reservations and %d refusals in %v (%.0f lives/s); %d samples, the last is %.0f; by ten minutes each:%s",
		s.lives.Load(), s.refused.Load(), took.Round(time.Second), float64(s.lives.Load()+s.refused.Load())/took.Seconds(),
		len(s.samples), s.samples[len(s.samples)-1], &table)
}

// windows are the values of one gauge of one node by window: means, or minimums if least.
func (s *soak) windows(i int, least bool) []float64 {
	all := make([]float64, len(s.samples)/perWindow)
	for w := range all {
		rows := s.samples[w*perWindow : (w+1)*perWindow]
		low := math.Inf(1)
		for _, row := range rows {
			all[w] += row[i] / float64(perWindow)
			low = min(low, row[i])
		}
		if least {
			all[w] = low
		}
	}
	return all
}

// verify checks that every unit has come back: nothing was sold for good, and all holds
// end.
func (s *soak) verify() {
	if s.lives.Load() == 0 || s.refused.Load() == 0 {
		s.t.Errorf("%d reservations and %d refusals", s.lives.Load(), s.refused.Load())
	}
	for i := range soakSKUs {
		await.Eventually(s.t, soakSKU(i)+" has all its units back", clitest.Timeout, func() error {
			got := audit(s.t, s.nodes[0].addresses, soakSKU(i))
			if got.Available != got.OnHand || got.Reserved != 0 || got.Committed != 0 {
				return fmt.Errorf("%+v", got)
			}
			return nil
		})
	}
}

// residentMemory is what Linux counts as resident, in bytes.
func residentMemory(p *process) (float64, error) {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.cmd.Process.Pid))
	if err != nil {
		return 0, err
	}
	return firstNumber(vmRSS, b, 1<<10)
}

func goroutines(p *process) (float64, error) {
	a, err := apitest.Call(http.MethodGet, p.Ops, "/metrics", "", nil)
	if err != nil {
		return 0, err
	}
	return firstNumber(goGoroutines, a.Body, 1)
}

var (
	vmRSS        = regexp.MustCompile(`(?m)^VmRSS:\s+(\d+) kB$`)
	goGoroutines = regexp.MustCompile(`(?m)^go_goroutines (\d+)$`)
)

func firstNumber(pattern *regexp.Regexp, text []byte, unit float64) (float64, error) {
	match := pattern.FindSubmatch(text)
	if match == nil {
		return 0, fmt.Errorf("nothing like %s in %.300q", pattern, text)
	}
	v, err := strconv.ParseFloat(string(match[1]), 64)
	return v * unit, err
}

// descriptors counts what the process has open.
func descriptors(p *process) (float64, error) {
	open, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", p.cmd.Process.Pid))
	return float64(len(open)), err
}

// diskBytes adds up the files of the data directory, ignoring those deleted meanwhile.
func diskBytes(p *process) (sum float64, err error) {
	err = filepath.WalkDir(p.data(), func(_ string, d fs.DirEntry, err error) error {
		if os.IsNotExist(err) {
			return nil
		}
		if err != nil || d.IsDir() {
			return err
		}
		info, err := d.Info()
		if err == nil {
			sum += float64(info.Size())
		}
		if os.IsNotExist(err) {
			return nil
		}
		return err
	})
	return sum, err
}
