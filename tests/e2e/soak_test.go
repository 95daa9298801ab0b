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
	soakRetention      = 5 * time.Minute
	soakWindow         = 10 * time.Minute
	soakSampleInterval = 10 * time.Second
	samplesPerWindow   = int(soakWindow / soakSampleInterval)
	// maxGaugeDrift is the fraction by which a window may differ from the second window.
	maxGaugeDrift = 0.10

	// A long soak moves the leaders during its first window, by pausing each node in turn. Raft keeps up to two
	// connections per shard and peer from former leaders. The pauses create most of them early, and not whenever a
	// busy machine causes an election.
	soakLeaderMoves        = 9
	soakLeaderMoveInterval = 50 * time.Second
	soakPauseDuration      = 3 * time.Second

	soakClients = 16
	// soakReserveInterval is the time between two reservations of a client. Even a busy machine sustains this rate.
	soakReserveInterval = 100 * time.Millisecond
	soakSKUs            = 20
	soakStock           = 2_000
)

// soakGauges are the resources that must not grow under a steady load. The value of a window is its mean. For disk
// space, which changes by whole log segments, it is the minimum.
var soakGauges = []struct {
	name       string
	read       func(p *process) (float64, error)
	useMinimum bool
}{
	{"resident memory", residentMemory, false},
	{"disk", diskBytes, true},
	{"descriptors", openFileCount, false},
	{"goroutines", goroutineCount, false},
}

// TestSoak creates reservations at a steady rate, and monitors the resources of three real nodes. The resources
// must be stable from the second window of ten minutes on. A run shorter than half an hour only checks that the
// units add up.
func TestSoak(t *testing.T) {
	minutes := numberFromEnvOrSkip(t, soakMinutesEnv, "soak")
	s := &soakRun{t: t, nodes: newNodes(t.TempDir(), "--shards", "3", "--in-use", "3", "--retention", soakRetention.String())}
	for _, p := range s.nodes {
		p.startWithCleanup(t)
	}
	startAll(t, s.nodes)
	s.createSKUs()
	s.start()
	duration := time.Duration(minutes * float64(time.Minute))
	if duration > 2*soakWindow {
		s.clients.Go(s.moveLeaders)
	}
	s.sampleGauges(duration)
	s.stop()
	s.report()
	s.verify()
}

// soakRun is one run of TestSoak. A single goroutine takes the samples.
type soakRun struct {
	t            *testing.T
	nodes        []*process
	reserved     atomic.Int64 // successful reserve requests
	rejected     atomic.Int64
	expiredEarly atomic.Int64 // reservations that expired before their client's next request
	stopping     atomic.Bool
	clients      sync.WaitGroup
	began        time.Time
	samples      [][]float64 // by node and gauge: node*len(gauges)+gauge
}

// createSKUs creates the SKUs. The first one has so few units that many requests are rejected or must wait.
func (s *soakRun) createSKUs() {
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
func (s *soakRun) start() {
	s.began = time.Now()
	for i := range soakClients {
		s.clients.Go(func() {
			c := &soakClient{run: s, number: i, rand: rand.New(rand.NewPCG(uint64(i), 1)), http: &http.Client{
				Timeout: apitest.Client.Timeout, Transport: &http.Transport{},
			}}
			pace := time.NewTicker(soakReserveInterval)
			defer pace.Stop()
			for n := 0; !s.stopping.Load() && !s.t.Failed(); n++ {
				<-pace.C
				if err := c.runReservation(n); err != nil {
					s.t.Errorf("client %d failed: %v", i, err)
				}
				if n%500 == 499 {
					c.http.CloseIdleConnections()
				}
			}
			c.http.CloseIdleConnections()
		})
	}
}

// moveLeaders pauses each node in turn for long enough to cause elections.
func (s *soakRun) moveLeaders() {
	pace := time.NewTicker(soakLeaderMoveInterval)
	defer pace.Stop()
	for i := range soakLeaderMoves {
		<-pace.C
		victim := s.nodes[i%len(s.nodes)]
		victim.signal(s.t, syscall.SIGSTOP)
		time.Sleep(soakPauseDuration)
		victim.signal(s.t, syscall.SIGCONT)
	}
}

// soakClient sends one request at a time. It has its own connection to each node, so that the number of connections
// does not depend on the machine's speed. It replaces the connections periodically.
type soakClient struct {
	run    *soakRun
	number int
	rand   *rand.Rand
	http   *http.Client
}

// runReservation creates one reservation. It then confirms and returns it, extends and cancels it, or lets it
// expire.
func (c *soakClient) runReservation(n int) error {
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
		resp, err := c.sendWithRetries(http.MethodPost, "/v1/reservations/"+id+"/"+step, "", body)
		if err == nil && resp.Status == http.StatusGone && isValidExpiryResponse(resp.Body) {
			c.run.expiredEarly.Add(1) // The node was paused for longer than the TTL.
			return nil
		}
		if err == nil && resp.Status != http.StatusOK {
			err = fmt.Errorf("%d %s", resp.Status, resp.Body)
		}
		if err != nil {
			return fmt.Errorf("%s %s: %w", step, id, err)
		}
	}
	resp, err := c.sendWithRetries(http.MethodGet, "/v1/reservations/"+id, "", nil)
	if err == nil && resp.Status != http.StatusOK {
		err = fmt.Errorf("read %s: %d %s", id, resp.Status, resp.Body)
	}
	return err
}

// isValidExpiryResponse reports whether a body is a reservation-expired error whose expiry time has really passed.
func isValidExpiryResponse(body []byte) bool {
	var p struct {
		Code        string
		Reservation struct {
			Expires time.Time `json:"expires_at"`
		}
	}
	return json.Unmarshal(body, &p) == nil && p.Code == "reservation-expired" &&
		!p.Reservation.Expires.IsZero() && time.Now().After(p.Reservation.Expires)
}

// reserve returns the ID of a new reservation, or an empty string if the request was rejected with 409.
func (c *soakClient) reserve(n int) (string, error) {
	sku := c.rand.IntN(soakSKUs)
	body := map[string]any{"sku": soakSKU(sku), "quantity": 1 + c.rand.IntN(3), "ttl_seconds": 3 + c.rand.IntN(6)}
	if sku == 0 {
		body["wait_ms"] = 20
	}
	resp, err := c.sendWithRetries(http.MethodPost, "/v1/reservations", fmt.Sprintf("soak-%d-%d", c.number, n), body)
	switch {
	case err != nil:
		return "", err
	case resp.Status == http.StatusConflict:
		c.run.rejected.Add(1)
		return "", nil
	case resp.Status != http.StatusCreated:
		return "", fmt.Errorf("reserve %v: %d %s", body, resp.Status, resp.Body)
	}
	c.run.reserved.Add(1)
	match := reservationIDPattern.FindSubmatch(resp.Body)
	if match == nil {
		return "", fmt.Errorf("no id in %s", resp.Body)
	}
	return string(match[1]), nil
}

// sendWithRetries sends a request to each node in turn, starting with a random one, until it has a final response.
func (c *soakClient) sendWithRetries(method, path, key string, body any) (apitest.Response, error) {
	return sendWithRetries(c.run.nodes, c.rand.IntN(len(c.run.nodes)), clitest.Timeout, func(p *process) (apitest.Response, error) {
		return apitest.CallWith(c.http, method, p.HTTP, path, key, body)
	})
}

var reservationIDPattern = regexp.MustCompile(`"id": ?"([^"]+)"`)

// sampleGauges samples all gauges for the given duration, and logs a line after each window.
func (s *soakRun) sampleGauges(duration time.Duration) {
	every := min(soakSampleInterval, duration/4)
	tick := time.NewTicker(every)
	defer tick.Stop()
	for end := time.Now().Add(duration); time.Now().Before(end) && !s.t.Failed(); {
		<-tick.C
		row := make([]float64, 0, len(s.nodes)*len(soakGauges))
		for _, p := range s.nodes {
			for _, g := range soakGauges {
				v, err := g.read(p)
				if err != nil || v <= 0 {
					s.t.Fatalf("reading the %s of %s returned %v (error %v), want a positive value", g.name, p.id, v, err)
				}
				row = append(row, v)
			}
		}
		s.samples = append(s.samples, row)
		if len(s.samples)%samplesPerWindow == 0 {
			s.t.Logf("%v: %d reservations, %d rejections, %d early expiries, gauges %.0f",
				time.Since(s.began).Round(time.Second), s.reserved.Load(), s.rejected.Load(), s.expiredEarly.Load(), row)
		}
	}
}

// stop stops the clients and waits for them.
func (s *soakRun) stop() {
	s.stopping.Store(true)
	s.clients.Wait()
}

// report logs all complete windows, per node and in total. Only the total must stay close to the second window,
// because the values of a node change with the shards that it leads.
func (s *soakRun) report() {
	var table strings.Builder
	for g, gauge := range soakGauges {
		all := make([]float64, len(s.samples)/samplesPerWindow)
		for n, node := range s.nodes {
			fmt.Fprintf(&table, "\n%-4s %-16s", node.id, gauge.name)
			for w, v := range s.windowValues(n*len(soakGauges)+g, gauge.useMinimum) {
				fmt.Fprintf(&table, " %12.0f", v)
				all[w] += v
			}
		}
		fmt.Fprintf(&table, "\nall  %-16s", gauge.name)
		for w, sum := range all {
			fmt.Fprintf(&table, " %12.0f", sum)
			if w > 1 && math.Abs(sum-all[1]) > maxGaugeDrift*all[1] {
				s.t.Errorf("%s is %.0f in the window from minute %.0f, want it close to the %.0f in the window from minute %.0f",
					gauge.name, sum, float64(w)*soakWindow.Minutes(), all[1], soakWindow.Minutes())
			}
		}
	}
	took := time.Since(s.began)
	s.t.Logf("%d reservations and %d rejections in %v (%.0f per second); %d samples, the last is %.0f; by windows of ten minutes:%s",
		s.reserved.Load(), s.rejected.Load(), took.Round(time.Second), float64(s.reserved.Load()+s.rejected.Load())/took.Seconds(),
		len(s.samples), s.samples[len(s.samples)-1], &table)
}

// windowValues returns the mean or the minimum of column i of the samples, for each complete window.
func (s *soakRun) windowValues(i int, useMinimum bool) []float64 {
	all := make([]float64, len(s.samples)/samplesPerWindow)
	for w := range all {
		rows := s.samples[w*samplesPerWindow : (w+1)*samplesPerWindow]
		low := math.Inf(1)
		for _, row := range rows {
			all[w] += row[i] / float64(samplesPerWindow)
			low = min(low, row[i])
		}
		if useMinimum {
			all[w] = low
		}
	}
	return all
}

// verify checks that every unit becomes available again. All sales were returned, and all other reservations
// expire.
func (s *soakRun) verify() {
	if s.reserved.Load() == 0 || s.rejected.Load() == 0 {
		s.t.Errorf("got %d reservations and %d rejections, want at least one of each", s.reserved.Load(), s.rejected.Load())
	}
	for i := range soakSKUs {
		await.Eventually(s.t, soakSKU(i)+" has all its units back", clitest.Timeout, func() error {
			got := reconcileStock(s.t, s.nodes[0].addresses, soakSKU(i))
			if got.Available != got.OnHand || got.Reserved != 0 || got.Committed != 0 {
				return fmt.Errorf("%+v", got)
			}
			return nil
		})
	}
}

// residentMemory returns the resident set size of a process in bytes.
func residentMemory(p *process) (float64, error) {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.cmd.Process.Pid))
	if err != nil {
		return 0, err
	}
	return firstNumber(vmRSSPattern, b, 1<<10)
}

func goroutineCount(p *process) (float64, error) {
	resp, err := apitest.Call(http.MethodGet, p.Ops, "/metrics", "", nil)
	if err != nil {
		return 0, err
	}
	return firstNumber(goroutinesPattern, resp.Body, 1)
}

var (
	vmRSSPattern      = regexp.MustCompile(`(?m)^VmRSS:\s+(\d+) kB$`)
	goroutinesPattern = regexp.MustCompile(`(?m)^go_goroutines (\d+)$`)
)

func firstNumber(pattern *regexp.Regexp, text []byte, unit float64) (float64, error) {
	match := pattern.FindSubmatch(text)
	if match == nil {
		return 0, fmt.Errorf("nothing like %s in %.300q", pattern, text)
	}
	v, err := strconv.ParseFloat(string(match[1]), 64)
	return v * unit, err
}

// openFileCount returns the number of open file descriptors of a process.
func openFileCount(p *process) (float64, error) {
	open, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", p.cmd.Process.Pid))
	return float64(len(open)), err
}

// diskBytes returns the total size of the files in the data directory. It ignores files that are deleted meanwhile.
func diskBytes(p *process) (sum float64, err error) {
	err = filepath.WalkDir(p.dataDir(), func(_ string, d fs.DirEntry, err error) error {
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
