package peers

import (
	"bytes"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// period is a span of time that excludes its end.
type period struct{ start, end time.Time }

func (p period) duration() time.Duration { return p.end.Sub(p.start) }

func (p period) contains(t time.Time) bool { return !t.Before(p.start) && t.Before(p.end) }

// machineStalls lists the periods in which at least one core did not run. They are sorted, and do not overlap.
type machineStalls []period

// stallLeadTime is how long before a stall a request can be due and still be in flight.
const stallLeadTime = 10 * time.Millisecond

// affects reports whether a stall can have delayed a request that was due at the given time. The servers get as long
// to catch up as the stall has lasted. The request's latency plays no part, so the rule favors no system.
func (stalls machineStalls) affects(due time.Time) bool {
	return slices.ContainsFunc(stalls, func(stall period) bool {
		return period{stall.start.Add(-stallLeadTime), stall.end.Add(stall.duration())}.contains(due)
	})
}

// mergeStalls combines the stalls of all cores.
func mergeStalls(ofCores []period) (merged machineStalls) {
	slices.SortFunc(ofCores, func(a, b period) int { return a.start.Compare(b.start) })
	for _, stall := range ofCores {
		last := len(merged) - 1
		if last < 0 || stall.start.After(merged[last].end) {
			merged = append(merged, stall)
		} else if stall.end.After(merged[last].end) {
			merged[last].end = stall.end
		}
	}
	return merged
}

// watchMachine runs the program stallprobe on each core, until stop is called or the test ends.
func (b *benchmark) watchMachine() (stop func() machineStalls) {
	var cores unix.CPUSet
	b.must(unix.SchedGetaffinity(0, &cores))
	var probes []*exec.Cmd
	var outputs []*bytes.Buffer
	for core := 0; len(probes) < cores.Count(); core++ {
		if !cores.IsSet(core) {
			continue
		}
		probe := exec.CommandContext(b.Context(), filepath.Join(b.programDir, "stallprobe"))
		output := new(bytes.Buffer)
		probe.Stdout = output
		if err := startInRealTime(probe, core); err != nil {
			b.Fatalf("cannot watch for stalls of the machine: %v. Run the benchmark as root, or after ulimit -r 1.", err)
		}
		probes = append(probes, probe)
		outputs = append(outputs, output)
	}
	return func() machineStalls {
		var stalls []period
		for i, probe := range probes {
			b.must(probe.Process.Kill())
			_ = probe.Wait() // The error only says that the probe was killed.
			for outputs[i].Len() > 0 {
				var start, end int64
				_, err := fmt.Fscanln(outputs[i], &start, &end)
				b.must(err)
				stalls = append(stalls, period{time.Unix(0, start), time.Unix(0, end)})
			}
		}
		return mergeStalls(stalls)
	}
}

// startInRealTime starts a command on one core, with the lowest real-time priority.
func startInRealTime(cmd *exec.Cmd, core int) (err error) {
	// The command inherits the settings of this thread. The thread must not end afterward, because that would trigger the
	// Pdeathsig of any process that it has started earlier.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var usualCores, oneCore unix.CPUSet
	oneCore.Set(core)
	usualPriority, err := unix.SchedGetAttr(0, 0)
	if err := errors.Join(err, unix.SchedGetaffinity(0, &usualCores)); err != nil {
		return err
	}
	defer func() {
		err = errors.Join(err, unix.SchedSetAttr(0, usualPriority, 0), unix.SchedSetaffinity(0, &usualCores))
	}()
	realTime := unix.SchedAttr{Policy: unix.SCHED_FIFO, Priority: 1}
	if err := errors.Join(unix.SchedSetaffinity(0, &oneCore), unix.SchedSetAttr(0, &realTime, 0)); err != nil {
		return err
	}
	return cmd.Start()
}

func TestSamplesNearMachineStallsAreLeftOut(t *testing.T) {
	at := time.UnixMilli
	stalls := mergeStalls([]period{{at(500), at(505)}, {at(110), at(130)}, {at(100), at(120)}, {at(112), at(115)}})
	if want := (machineStalls{{at(100), at(130)}, {at(500), at(505)}}); !slices.Equal(stalls, want) {
		t.Fatalf("the merged stalls are %v, want %v", stalls, want)
	}
	for ms, want := range map[int64]bool{89: false, 90: true, 129: true, 159: true, 160: false, 509: true, 510: false} {
		if got := stalls.affects(at(ms)); got != want {
			t.Errorf("affects returned %v for a request at %d ms, want %v", got, ms, want)
		}
	}
}
