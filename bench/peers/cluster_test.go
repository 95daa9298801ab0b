package peers

import (
	"bufio"
	"context"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// startTestServers starts the given servers, and stops them when the test ends.
func startTestServers(t testing.TB, which serverSet) *Servers {
	t.Helper()
	s, err := StartServers(context.Background(), which)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	return s
}

// cluster is a Stockade cluster in which each node is a process.
type cluster struct {
	*benchmark
	*Servers
	addr string // The data port of the first node.
}

// defaultShards is the number of shards of a cluster with default settings.
const defaultShards = 6

// startCluster starts three nodes, waits until they are ready, and creates the SKUs "demo" and "gone".
func (b *benchmark) startCluster(binary build, activeShards int) *cluster {
	b.Helper()
	c := &cluster{benchmark: b, Servers: startTestServers(b, 0)}
	args := []string{"--in-use", strconv.Itoa(activeShards), "--shards", strconv.Itoa(max(activeShards, defaultShards))}
	b.must(c.startNodes(b.Context(), binary.program, 3, args...))
	c.addr = c.StockadeAddrs[0]
	c.mustCreateSKU("demo", hotUnits)
	c.mustCreateSKU("gone", 1)
	return c
}

// kill stops the nodes and removes their data. Unlike Close, it does not wait seconds for an orderly shutdown.
func (c *cluster) kill() {
	for _, p := range c.processes {
		_ = p.cmd.Process.Kill() // The process may have ended already.
	}
	c.Close()
}

// awaitStableLeaders waits for the leadership transfers that follow the first elections. In a cluster of three
// nodes, the last node then leads the first shard.
func (c *cluster) awaitStableLeaders() {
	c.Helper()
	c.must(c.await(c.Context(), c.checkLeadersStable))
}

func (c *cluster) mustCreateSKU(sku string, units int) {
	c.Helper()
	c.must(c.createSKU(c.Context(), sku, units))
}

// sumMetric sums a metric over all shards and nodes. It returns 0 if the build does not have the metric.
func (c *cluster) sumMetric(name string) float64 {
	c.Helper()
	return c.sumSeries(c.StockadeAdminURLs, name, "")
}

// sumSeries sums the series of a metric that have a label, such as shard="0", over the given admin ports.
func (c *cluster) sumSeries(adminURLs []string, name, label string) (sum float64) {
	c.Helper()
	for _, url := range adminURLs {
		res, err := c.adminClient().Get(url + "/metrics")
		c.must(err)
		if res.StatusCode != http.StatusOK {
			c.Fatalf("GET %s/metrics returned %s", url, res.Status)
		}
		lines := bufio.NewScanner(res.Body)
		for lines.Scan() {
			hasName := strings.HasPrefix(lines.Text(), name+"{") || strings.HasPrefix(lines.Text(), name+" ")
			if hasName && strings.Contains(lines.Text(), label) {
				v, err := strconv.ParseFloat(lines.Text()[strings.LastIndexByte(lines.Text(), ' ')+1:], 64)
				c.must(err)
				sum += v
			}
		}
		res.Body.Close()
		c.must(lines.Err())
	}
	return sum
}

// cpuTime returns the total CPU time that processes have used.
func (b *benchmark) cpuTime(processes ...*process) (sum time.Duration) {
	b.Helper()
	for _, p := range processes {
		var t unix.Timespec
		b.must(unix.ClockGettime(int32(^p.cmd.Process.Pid<<3|2), &t)) // clock_getcpuclockid(3)
		sum += time.Duration(t.Nano())
	}
	return sum
}

// medianDuration calls f n times and returns the median duration of a call.
func (b *benchmark) medianDuration(n int, f func() error) time.Duration {
	b.Helper()
	took := make([]time.Duration, n)
	for i := range took {
		began := time.Now()
		b.must(f())
		took[i] = time.Since(began)
	}
	slices.Sort(took)
	return took[n/2]
}
