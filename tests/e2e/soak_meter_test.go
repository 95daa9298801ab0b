package e2e

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/procfs"

	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

// minSoakWindows is the smallest number of windows that can show whether a resource levels off.
const minSoakWindows = 3

// maxSteadyGrowth replaces the maxGrowth of a resource that rises in every window of the second half, as a leak does.
const maxSteadyGrowth = 0.05

// processSample is the state of a process at one time.
type processSample struct {
	metrics metricPage
	status  procfs.ProcStatus
}

func (s processSample) anonymousMiB() float64 { return float64(s.status.RssAnon) / (1 << 20) }
func (s processSample) mappedMiB() float64 {
	return float64(s.status.RssFile+s.status.RssShmem) / (1 << 20)
}
func (s processSample) liveHeapMiB() float64 {
	return s.metrics.sum("go_gc_heap_live_bytes") / (1 << 20)
}
func (s processSample) descriptors() float64 { return s.metrics.sum("process_open_fds") }
func (s processSample) goroutines() float64  { return s.metrics.sum("go_goroutines") }

// soakResource is a resource that the soak measures.
type soakResource struct {
	name           string
	read           func(processSample) float64
	isOnlyReported bool
	// The last window may exceed the first half of the run by the fraction maxGrowth, or by slack units if that is more.
	maxGrowth float64
	slack     float64
}

var soakResources = []soakResource{
	// Memory may grow the most, because the Go runtime takes its time to release the memory of a crowd.
	{name: "memory MiB", read: processSample.anonymousMiB, maxGrowth: 0.15, slack: 8},
	// The live heap is what the last garbage collection kept, so it excludes the runtime's reserves.
	{name: "live heap MiB", read: processSample.liveHeapMiB, maxGrowth: 0.10, slack: 4},
	// Mapped files include the sales history, which grows for days. The kernel can reclaim their pages.
	{name: "mapped MiB", read: processSample.mappedMiB, isOnlyReported: true},
	{name: "descriptors", read: processSample.descriptors, maxGrowth: 0.10, slack: 4},
	{name: "goroutines", read: processSample.goroutines, maxGrowth: 0.10, slack: 8},
}

// checkLevel returns an error unless the values of consecutive windows level off.
func (r soakResource) checkLevel(windows []float64) error {
	half := (len(windows) + 1) / 2
	growth := r.maxGrowth
	if risesSteadily(windows[half-1:]) {
		growth = maxSteadyGrowth
	}
	early := slices.Max(windows[1:half]) // The first window still has the remains of the warm-up.
	limit := early + max(growth*early, r.slack)
	if last := windows[len(windows)-1]; last > limit {
		return fmt.Errorf("%s grew from %.0f in the first half of the run to %.0f in the last window, want at most %.0f",
			r.name, early, last, limit)
	}
	return nil
}

// risesSteadily reports whether each value is higher than the previous one. A single rise is not a trend.
func risesSteadily(values []float64) bool {
	for i := 1; i < len(values); i++ {
		if values[i] <= values[i-1] {
			return false
		}
	}
	return len(values) > 2
}

// windowMinimums has the lowest sample of each window. A leak raises the minimum, but the remains of a crowd do not.
type windowMinimums []float64

// record adds a sample to the latest window, or starts the next window with it.
func (m *windowMinimums) record(window int, sample float64) {
	if window == len(*m) {
		*m = append(*m, sample)
	}
	(*m)[window] = min((*m)[window], sample)
}

// meteredProcess is a process that serves metrics.
type meteredProcess struct {
	pid            int
	metricsAddress string
}

func (p meteredProcess) sample(t *testing.T, client *http.Client) processSample {
	t.Helper()
	process, err := procfs.NewProc(p.pid)
	if err != nil {
		t.Fatal(err)
	}
	status, err := process.NewStatus()
	if err != nil {
		t.Fatal(err)
	}
	return processSample{metrics: readMetricsWith(t, client, p.metricsAddress), status: status}
}

// meteredGroup is a group of processes whose resources are added up.
type meteredGroup struct {
	name      string
	client    *http.Client
	processes []meteredProcess
	minimums  []windowMinimums // It has the same indexes as soakResources.
}

// soakMeter samples the resources of the nodes and the exporters.
type soakMeter struct {
	groups []*meteredGroup
	nodes  []*proctest.Process
	// diskMiB is only reported, because the event history and the sales history grow for days by design.
	diskMiB windowMinimums
}

// newSoakMeter puts all nodes into one group, because the resources of a node change with the shards that it leads.
func newSoakMeter(cluster *secureCluster, exporters []soakExporter) *soakMeter {
	m := &soakMeter{nodes: cluster.nodes}
	var nodes []meteredProcess
	for _, node := range cluster.nodes {
		nodes = append(nodes, meteredProcess{pid: node.Cmd.Process.Pid, metricsAddress: node.Ops})
	}
	m.addGroup("all nodes", cluster.asStaff, nodes...)
	for _, exporter := range exporters {
		m.addGroup(exporter.id, apitest.PatientClient, exporter.meteredProcess)
	}
	return m
}

func (m *soakMeter) addGroup(name string, client *http.Client, processes ...meteredProcess) {
	minimums := make([]windowMinimums, len(soakResources))
	m.groups = append(m.groups, &meteredGroup{name: name, client: client, processes: processes, minimums: minimums})
}

// sampleUntil adds samples to a window until the given time. It takes at least one sample.
func (m *soakMeter) sampleUntil(t *testing.T, window int, end time.Time) {
	t.Helper()
	for more := true; more; more = time.Until(end) > soakSampleInterval/2 {
		time.Sleep(soakSampleInterval)
		for _, group := range m.groups {
			group.sample(t, window)
		}
		var diskBytes int64
		for _, node := range m.nodes {
			diskBytes += directoryBytes(node.DataDir())
		}
		m.diskMiB.record(window, float64(diskBytes>>20))
	}
}

func (g *meteredGroup) sample(t *testing.T, window int) {
	t.Helper()
	totals := make([]float64, len(soakResources))
	for _, process := range g.processes {
		sample := process.sample(t, g.client)
		for i, resource := range soakResources {
			value := resource.read(sample)
			if value <= 0 {
				t.Fatalf("%s at %s is %v, want a positive value", resource.name, process.metricsAddress, value)
			}
			totals[i] += value
		}
	}
	for i, total := range totals {
		g.minimums[i].record(window, total)
	}
}

// directoryBytes returns the total size of the files under a directory. It ignores files that are deleted meanwhile.
func directoryBytes(dir string) (sum int64) {
	entries, _ := os.ReadDir(dir)
	for _, entry := range entries {
		if entry.IsDir() {
			sum += directoryBytes(filepath.Join(dir, entry.Name()))
		} else if info, err := entry.Info(); err == nil {
			sum += info.Size()
		}
	}
	return sum
}

func (m *soakMeter) formatTable() string {
	const row = "\n%-18s %-13s %6.0f"
	var table strings.Builder
	fmt.Fprintf(&table, "the lowest values in each window of %v:", soakWindow)
	for _, group := range m.groups {
		for i, resource := range soakResources {
			fmt.Fprintf(&table, row, group.name, resource.name, group.minimums[i])
		}
	}
	fmt.Fprintf(&table, row, "all nodes", "disk MiB", m.diskMiB)
	return table.String()
}

// expectLevel fails the test unless every resource levels off in the given number of complete windows.
func (m *soakMeter) expectLevel(t *testing.T, windows int) {
	t.Helper()
	for _, group := range m.groups {
		for i, resource := range soakResources {
			if resource.isOnlyReported {
				continue
			}
			if err := resource.checkLevel(group.minimums[i][:windows]); err != nil {
				t.Errorf("%s: %v", group.name, err)
			}
		}
	}
}

// TestSoakFindsGrowth checks the verdict of the soak, which only a long run reaches.
func TestSoakFindsGrowth(t *testing.T) {
	resource := soakResource{name: "goroutines", maxGrowth: 0.10, slack: 8}
	for name, c := range map[string]struct {
		windows   []float64
		wantLevel bool
	}{
		"warm-up":               {[]float64{300, 400, 500, 510, 490, 520}, true},
		"decline":               {[]float64{500, 500, 500, 400, 300, 200}, true},
		"small process":         {[]float64{20, 20, 20, 22, 25, 27}, true},
		"steady leak":           {[]float64{500, 525, 550, 575, 600, 625}, false},
		"slow leak":             {[]float64{500, 516, 532, 548, 564, 580}, false},
		"fluctuation":           {[]float64{500, 516, 532, 570, 520, 580}, true},
		"leak after warm-up":    {[]float64{900, 525, 550, 575, 600, 625}, false},
		"late leak":             {[]float64{500, 500, 500, 500, 500, 600}, false},
		"leak in small process": {[]float64{20, 24, 28, 32, 36, 40}, false},
		"rise in shortest run":  {[]float64{500, 490, 530}, true},
		"leak in shortest run":  {[]float64{500, 600, 700}, false},
	} {
		var minimums windowMinimums
		for window, value := range c.windows {
			for _, remainsOfCrowd := range []float64{3000, 0, 100} {
				minimums.record(window, value+remainsOfCrowd)
			}
		}
		if err := resource.checkLevel(minimums); (err == nil) != c.wantLevel {
			t.Errorf("%s: checkLevel returned %v, want level to be %v", name, err, c.wantLevel)
		}
	}
}
