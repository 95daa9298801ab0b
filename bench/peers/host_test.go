package peers

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// hostCores names the two cores that a simulation uses. All machines share one core, so that all see the same speed.
type hostCores struct{ machines, generators int }

func chooseHostCores() (hostCores, error) {
	var allowed unix.CPUSet
	if err := unix.SchedGetaffinity(0, &allowed); err != nil {
		return hostCores{}, os.NewSyscallError("sched_getaffinity", err)
	}
	if allowed.Count() < 2 {
		return hostCores{}, errors.New("the simulation needs two cores, but this process may use only one")
	}
	var cores []int
	for core := 0; len(cores) < 2; core++ {
		if allowed.IsSet(core) {
			cores = append(cores, core)
		}
	}
	return hostCores{machines: cores[0], generators: cores[1]}, nil
}

// idleTime returns how long a core has been idle since the host started.
func idleTime(core int) (time.Duration, error) {
	const tick = 10 * time.Millisecond // The unit of /proc/stat.
	statistics, err := os.ReadFile("/proc/stat")
	if err != nil {
		return 0, err
	}
	_, line, _ := strings.Cut(string(statistics), fmt.Sprintf("\ncpu%d ", core))
	var user, nice, system, idle, waitingForIO int64
	if _, err := fmt.Sscan(line, &user, &nice, &system, &idle, &waitingForIO); err != nil {
		return 0, fmt.Errorf("find core %d in /proc/stat: %w", core, err)
	}
	return time.Duration(idle+waitingForIO) * tick, nil
}

// pinToCore lets a process run on only one core.
func pinToCore(pid, core int) error {
	var set unix.CPUSet
	set.Set(core)
	return forEachThread(pid, func(thread int) error { return unix.SchedSetaffinity(thread, &set) })
}

// setTimerSlack sets how long Linux may delay the timers of a process.
func setTimerSlack(pid int, slack time.Duration) error {
	return forEachThread(pid, func(thread int) error {
		return os.WriteFile(fmt.Sprintf("/proc/%d/timerslack_ns", thread), fmt.Append(nil, slack.Nanoseconds()), 0)
	})
}

// forEachThread changes a setting that new threads inherit. It repeats until it finds no thread that has started meanwhile.
func forEachThread(pid int, change func(thread int) error) error {
	changed := make(map[int]bool)
	for {
		entries, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
		if err != nil {
			return err
		}
		known := len(changed)
		for _, entry := range entries {
			thread, err := strconv.Atoi(entry.Name())
			if err != nil {
				return err
			}
			changed[thread] = true
			if err := change(thread); err != nil {
				return fmt.Errorf("change thread %d of process %d: %w", thread, pid, err)
			}
		}
		if len(changed) == known {
			return nil
		}
	}
}
