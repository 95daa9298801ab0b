package e2e

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"stockade/shard/cluster/clusterconfig"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

const (
	agedTableHeading = "| Step | Duration | Failed checkouts | Longest pause in sales | Snapshots sent | Peak live heap | Peak RSS |\n" +
		"|---|---|---|---|---|---|---|"
	agedTableRow = "| `%s` | %.1f s | %d of %d | %d ms | %d | %d MiB | %d MiB |\n"

	snapshotsSentMetric = "stockade_snapshots_sent_total"
	collectGarbagePath  = "/debug/pprof/heap?gc=1"
	// fullHeapRatio is the share of the memory limit at which a node stops all sales.
	fullHeapRatio = 0.65
)

var (
	liveHeapInGCTrace = regexp.MustCompile(`\d+->\d+->(\d+) MB`)
	peakRSSInStatus   = regexp.MustCompile(`VmHWM:\s*(\d+) kB`)
)

// measure runs a step under a load, and waits until the cluster has settled. It then prints and checks the step's
// figures, even if the step has failed.
func (c *agedCluster) measure(t *testing.T, name string, load loadSchedule, step func(*testing.T)) (sales *loadRun) {
	for _, p := range c.nodes {
		if !p.IsRunning() { // An earlier step has failed.
			c.bringBack(t, p)
		}
	}
	c.meter = newAgedMeter(t, c.nodes)
	began := time.Now()
	sales = c.buyers.start(load)
	defer func() {
		sales.stop()
		c.report(t, name, time.Since(began), sales)
	}()
	step(t)
	c.waitUntilSettled(t)
	return sales
}

func (c *agedCluster) report(t *testing.T, step string, took time.Duration, sales *loadRun) {
	m := c.meter
	for _, p := range c.runningNodes() {
		measureLiveHeap(t, p) // A short step may have had no collection.
		m.collect(t, p)
	}
	var peakHeap int64
	for p, offset := range m.logOffsets {
		peakHeap = max(peakHeap, peakLiveHeap(t, p, offset))
	}
	sent := 0
	for route, count := range m.snapshotsSent {
		sent += count
		if count > 1 {
			t.Errorf("%s: %d snapshots were sent by %s, want at most 1", step, count, route)
		}
	}
	fmt.Fprintf(t.Output(), agedTableRow, step, took.Seconds(), sales.failed, sales.succeeded+sales.failed,
		sales.longestPause.Milliseconds(), sent, peakHeap>>20, m.peakRSS>>20)
	sales.expectNoFailures(t, "checkouts during "+step)
	// The client's retries can hide a short stop of sales.
	if full := int64(fullHeapRatio * float64(c.memoryLimit)); peakHeap >= full {
		t.Errorf("%s: the live heap reached %d MiB, want less than the %d MiB at which sales stop", step, peakHeap>>20, full>>20)
	}
}

// agedMeter gathers the nodes' figures for one step.
type agedMeter struct {
	logOffsets    map[*proctest.Process]int                // The lengths of the logs before the step.
	sentBefore    map[*proctest.Process]map[string]float64 // The counters of the processes that have run since then.
	snapshotsSent map[string]int                           // By sender, receiver and shard, because a new leader starts over.
	peakRSS       int64
}

func newAgedMeter(t *testing.T, nodes []*proctest.Process) *agedMeter {
	m := &agedMeter{
		logOffsets:    make(map[*proctest.Process]int),
		sentBefore:    make(map[*proctest.Process]map[string]float64),
		snapshotsSent: make(map[string]int),
	}
	for _, p := range nodes {
		m.logOffsets[p] = len(readProcessLog(t, p))
		m.sentBefore[p] = readCounter(t, p, snapshotsSentMetric)
		const resetPeakRSS = "5"
		if err := os.WriteFile(procFile(p, "clear_refs"), []byte(resetPeakRSS), 0); err != nil {
			t.Logf("the peak RSS includes earlier steps: %v", err)
		}
	}
	return m
}

// collect reads the figures that a process loses when it exits. Call it once, when the process or the step ends.
func (m *agedMeter) collect(t *testing.T, p *proctest.Process) {
	for labels, count := range readCounter(t, p, snapshotsSentMetric) {
		m.snapshotsSent[p.ID+" to "+labels] += int(count - m.sentBefore[p][labels])
	}
	delete(m.sentBefore, p)
	status, err := os.ReadFile(procFile(p, "status"))
	if err != nil {
		t.Fatal(err)
	}
	m.peakRSS = max(m.peakRSS, largestMatch(peakRSSInStatus, status)<<10)
}

func procFile(p *proctest.Process, name string) string {
	return filepath.Join("/proc", strconv.Itoa(p.Cmd.Process.Pid), name)
}

func readProcessLog(t *testing.T, p *proctest.Process) []byte {
	log, err := os.ReadFile(filepath.Join(p.Dir, p.ID+".log"))
	if err != nil {
		t.Fatal(err)
	}
	return log
}

// largestMatch returns the largest number that a pattern captures in a text, or 0 if there is no match.
func largestMatch(pattern *regexp.Regexp, text []byte) (largest int64) {
	for _, match := range pattern.FindAllSubmatch(text, -1) {
		number, _ := strconv.ParseInt(string(match[1]), 10, 64) // The patterns capture only digits.
		largest = max(largest, number)
	}
	return largest
}

// readCounter returns the values of one of a node's counters, by labels such as "peer=n1 shard=0".
func readCounter(t *testing.T, p *proctest.Process, name string) map[string]float64 {
	t.Helper()
	values := make(map[string]float64)
	for _, series := range readMetrics(t, p.Ops)[name] {
		labels := slices.DeleteFunc(series.labels, func(label string) bool { return strings.HasPrefix(label, "cluster=") })
		values[strings.Join(labels, " ")] = series.value
	}
	return values
}

// peakLiveHeap returns the largest live heap that a node's garbage collector has logged after an offset in the log.
func peakLiveHeap(t *testing.T, p *proctest.Process, logOffset int) int64 {
	return largestMatch(liveHeapInGCTrace, readProcessLog(t, p)[logOffset:]) << 20
}

// measureLiveHeap makes a node collect garbage, and returns its live heap.
func measureLiveHeap(t *testing.T, p *proctest.Process) int64 {
	offset := len(readProcessLog(t, p))
	for range 10 { // A log message can interrupt the collector's line.
		apitest.MustCall(t, http.StatusOK, http.MethodGet, p.Ops, collectGarbagePath, "", nil)
		if heap := peakLiveHeap(t, p, offset); heap > 0 {
			return heap
		}
	}
	t.Fatalf("%s logs no garbage collections", p.ID)
	return 0
}

// keepCollectingGarbage makes a node collect garbage until stop is called. Only a collection measures the live heap,
// and a node can double its heap without one.
func keepCollectingGarbage(p *proctest.Process) (stop func()) {
	stopping, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		for {
			began := time.Now()
			_, _ = apitest.Call(http.MethodGet, p.Ops, collectGarbagePath, "", nil) // It fails while the node starts.
			select {
			case <-stopping:
				return
			case <-time.After(max(50*time.Millisecond, 3*time.Since(began))):
			}
		}
	}()
	return func() {
		close(stopping)
		<-stopped
	}
}

// snapshotsOnDisk returns the index of a replica's newest complete snapshot, and whether another is being written.
func snapshotsOnDisk(p *proctest.Process, shard int) (newest uint64, writing bool) {
	// The directory is missing until the node has opened the replica.
	entries, _ := os.ReadDir(filepath.Join(clusterconfig.ReplicaDir(p.DataDir(), shard), "snapshots"))
	for _, entry := range entries {
		var term, index uint64
		if strings.HasSuffix(entry.Name(), ".tmp") {
			writing = true
		} else if _, err := fmt.Sscanf(entry.Name(), "%d-%d-", &term, &index); err == nil {
			newest = max(newest, index)
		}
	}
	return newest, writing
}
