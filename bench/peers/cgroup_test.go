package peers

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

// cpuPeriod is the period of a CPU quota for processes with a normal clock. It is short, because each step of a
// reservation may have to wait for the next period.
const cpuPeriod = 20 * time.Millisecond

// cgroup is a Linux control group that simulates one machine by limiting its CPU time.
type cgroup struct {
	dir string
	v1  bool
}

// newCgroup creates a control group without a CPU limit.
func newCgroup(name string) (cgroup, error) {
	const root = "/sys/fs/cgroup"
	name = fmt.Sprintf("stockade-bench-%d-%s", os.Getpid(), name)
	g := cgroup{dir: filepath.Join(root, name)}
	if _, err := os.Stat(root + "/cpu/cpu.cfs_quota_us"); err == nil {
		g = cgroup{dir: filepath.Join(root, "cpu", name), v1: true}
	} else if on, _ := os.ReadFile(root + "/cgroup.subtree_control"); !slices.Contains(strings.Fields(string(on)), "cpu") {
		return g, errors.New("the cgroup CPU controller is unavailable: " + root + "/cpu does not exist, and cgroup.subtree_control does not list cpu")
	}
	if err := os.Mkdir(g.dir, 0o755); err != nil {
		return g, fmt.Errorf("create a cgroup (requires root): %w", err)
	}
	return g, nil
}

// add moves a process with all its threads into the group.
func (g cgroup) add(pid int) error { return g.write("cgroup.procs", strconv.Itoa(pid)) }

// noQuota removes the limit of a group.
const noQuota time.Duration = 0

// setQuota sets the CPU time that the group gets in each period. The group is throttled for the rest of the period.
func (g cgroup) setQuota(quota, period time.Duration) error {
	switch {
	case g.v1 && quota != noQuota:
		return errors.Join(g.write("cpu.cfs_period_us", fmt.Sprint(period.Microseconds())), g.write("cpu.cfs_quota_us", fmt.Sprint(quota.Microseconds())))
	case g.v1:
		return g.write("cpu.cfs_quota_us", "-1")
	case quota != noQuota:
		return g.write("cpu.max", fmt.Sprint(quota.Microseconds(), period.Microseconds()))
	}
	return g.write("cpu.max", "max")
}

// prioritize gives the group 20 times the default weight, so that a busy load generator cannot take its quota.
func (g cgroup) prioritize() error {
	if g.v1 {
		return g.write("cpu.shares", "20480")
	}
	return g.write("cpu.weight", "2000")
}

func (g cgroup) write(file, text string) error {
	return os.WriteFile(filepath.Join(g.dir, file), []byte(text), 0)
}

// remove removes the group, whose processes must have ended.
func (g cgroup) remove() error { return os.Remove(g.dir) }
