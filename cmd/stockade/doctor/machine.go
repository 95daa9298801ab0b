package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/shirou/gopsutil/v4/disk"
	"github.com/shirou/gopsutil/v4/mem"

	"stockade/internal/wording"
	"stockade/router/api"
	"stockade/router/diagnose"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
	"stockade/shard/storage/wal"
)

// machineInfo describes the machine that doctor runs on. A zero value in a field means that it is unknown.
type machineInfo struct {
	memoryBytes, freeMemoryBytes uint64
	memoryErr                    error  // Why the memory could not be measured, or nil.
	dataDir                      string // Empty without --data-dir.
	diskBytes, freeDiskBytes     uint64 // These describe the file system of dataDir.
	fsyncLatency                 time.Duration
	dataDirErr                   error           // Why dataDir could not be examined, or nil.
	recordedNodeFault            *shardrpc.Fault // The fatal error that a node recorded in dataDir, or nil.
}

var errFsyncTimeout = fmt.Errorf("a test write with fsync did not complete within %v", examinationStepTimeout)

// examineMachine measures this machine's memory. If dataDir is not empty, it also measures the free space and the
// fsync latency of that directory's disk.
func examineMachine(ctx context.Context, dataDir string) machineInfo {
	m := machineInfo{dataDir: dataDir}
	m.memoryBytes, m.freeMemoryBytes, m.memoryErr = readTotalAndFreeMemory(cgroupDir)
	if dataDir == "" {
		return m
	}
	m.recordedNodeFault = clusterconfig.LoadFault(dataDir)
	space, err := disk.UsageWithContext(ctx, dataDir)
	if err != nil {
		m.dataDirErr = err
		return m
	}
	m.diskBytes, m.freeDiskBytes = space.Total, space.Free
	type result struct {
		time.Duration
		error
	}
	measured := make(chan result, 1)
	go func() { // If the disk hangs, this goroutine runs until the process ends.
		took, err := measureFsyncLatency(dataDir)
		measured <- result{took, err}
	}()
	ctx, cancel := context.WithTimeout(ctx, examinationStepTimeout)
	defer cancel()
	select {
	case r := <-measured:
		m.fsyncLatency, m.dataDirErr = r.Duration, r.error
	case <-ctx.Done():
		m.dataDirErr = errFsyncTimeout
	}
	return m
}

const (
	fsyncSamples     = 25 // Enough for a median.
	fsyncSampleBytes = 4096
	// maxFsyncSamplingTime ends the measurement of a slow disk before examinationStepTimeout.
	maxFsyncSamplingTime = 500 * time.Millisecond
)

// measureFsyncLatency returns the median time of a small write and its fsync in dir. Like the write-ahead log, it
// writes to a preallocated file.
func measureFsyncLatency(dir string) (took time.Duration, err error) {
	tmp, err := os.CreateTemp(dir, "stockade-doctor-*.tmp")
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, os.Remove(tmp.Name())) }()
	var files wal.OS
	if err := errors.Join(tmp.Close(), files.Create(tmp.Name(), fsyncSamples*fsyncSampleBytes, nil)); err != nil {
		return 0, err
	}
	f, err := files.Open(tmp.Name())
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	var times []time.Duration
	var elapsed time.Duration
	for i := 0; i < fsyncSamples && elapsed < maxFsyncSamplingTime; i++ {
		began := time.Now()
		_, err := f.WriteAt(make([]byte, fsyncSampleBytes), int64(i)*fsyncSampleBytes)
		if err := errors.Join(err, f.Sync()); err != nil {
			return 0, err
		}
		times = append(times, time.Since(began))
		elapsed += times[i]
	}
	slices.Sort(times)
	return times[len(times)/2], nil
}

// cgroupDir contains the limits of this process's container. It does not exist on every system.
const cgroupDir = "/sys/fs/cgroup"

// readTotalAndFreeMemory returns the total and the available memory of the machine in bytes. If the cgroup in the given
// directory has a lower limit, it returns the values of the cgroup.
func readTotalAndFreeMemory(cgroup string) (total, free uint64, err error) {
	machine, err := mem.VirtualMemory()
	if err != nil {
		return 0, 0, err
	}
	limit, err := readCgroupNumber(filepath.Join(cgroup, "memory.max"))
	if high, highErr := readCgroupNumber(filepath.Join(cgroup, "memory.high")); highErr == nil {
		limit = min(limit, high)
	}
	if errors.Is(err, fs.ErrNotExist) || limit >= machine.Total {
		return machine.Total, machine.Available, nil
	}
	used, usedErr := readCgroupNumber(filepath.Join(cgroup, "memory.current"))
	if err := cmp.Or(err, usedErr); err != nil {
		return 0, 0, err
	}
	used -= min(used, readNamedNumbers(filepath.Join(cgroup, "memory.stat"))["inactive_file"])
	return limit, min(machine.Available, limit-min(used, limit)), nil
}

// readCgroupNumber returns the number in a file of a cgroup, in which "max" stands for the largest number.
func readCgroupNumber(path string) (uint64, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return 0, err
	}
	word := strings.TrimSpace(string(text))
	if word == "max" {
		return math.MaxUint64, nil
	}
	n, err := strconv.ParseUint(word, 10, 64)
	if err != nil {
		return 0, fmt.Errorf("%s: %w", path, err)
	}
	return n, nil
}

// readNamedNumbers parses a file that has a name and a number on each line, such as a cgroup's memory.stat.
func readNamedNumbers(path string) map[string]uint64 {
	text, _ := os.ReadFile(path)
	numbers := make(map[string]uint64)
	for line := range strings.Lines(string(text)) {
		if words := strings.Fields(line); len(words) > 1 {
			numbers[words[0]], _ = strconv.ParseUint(words[1], 10, 64)
		}
	}
	return numbers
}

func checkMachineMemory(o *observations) []Finding {
	m := &o.machine
	if m.memoryErr != nil {
		return []Finding{newFinding(levelWarning, "Check the available memory with another tool",
			"cannot measure the memory of this machine: %v", m.memoryErr).withRemedy("", "free -h")}
	}
	if m.memoryBytes == 0 {
		return nil
	}
	f := newFinding(levelOK, "", "this machine has %s of %s of memory available", wording.Size(m.freeMemoryBytes), wording.Size(m.memoryBytes))
	if float64(m.freeMemoryBytes) < minFreeMemoryRatio*float64(m.memoryBytes) {
		f.Level, f.Action = levelWarning, "The kernel kills a process when memory runs out. Stop other processes on this machine, or add memory"
	}
	return []Finding{f}
}

func checkDataDir(o *observations) []Finding {
	m := &o.machine
	if m.dataDir == "" {
		return nil
	}
	reportsSameFault := func(n nodeReport) bool { return n.Fault != nil && n.Fault.At == api.TimeOf(m.recordedNodeFault.At) }
	if m.recordedNodeFault != nil && !slices.ContainsFunc(o.nodes, reportsSameFault) {
		f := newFinding(LevelProblem, "Follow the instructions in this message, then start the node", "the node that uses %s exited with a fatal error: %s", m.dataDir, m.recordedNodeFault.Reason)
		f.Since = api.TimeOf(m.recordedNodeFault.At)
		return []Finding{f}
	}
	return []Finding{examineDataDisk(m)}
}

// examineDataDisk returns the most serious finding about the disk of the data directory.
func examineDataDisk(m *machineInfo) Finding {
	const (
		freeUpSpace = "A node exits when its disk is full. Free up space or enlarge the disk, but do not delete anything in the data directory"
		findLoad    = "Check whether another program uses the disk, or whether the volume has reached its IOPS limit"
	)
	free, size := wording.Size(m.freeDiskBytes), wording.Size(m.diskBytes)
	switch {
	case errors.Is(m.dataDirErr, syscall.ENOSPC), diagnose.IsDiskFull(m.freeDiskBytes, m.diskBytes):
		return newFinding(LevelProblem, freeUpSpace, "the disk for %s is full: %s of %s free", m.dataDir, free, size).
			withRemedy("StockadeDiskFull", "df -h")
	case errors.Is(m.dataDirErr, errFsyncTimeout):
		return newFinding(LevelProblem, findLoad, "the disk for %s is slow: %v", m.dataDir, m.dataDirErr).
			withRemedy("StockadeSlowSync", "iostat -x 1")
	case m.dataDirErr != nil:
		return newFinding(LevelProblem, "Run doctor as the same user as the node, and check the disk",
			"cannot write to %s: %v", m.dataDir, m.dataDirErr)
	case diagnose.IsDiskAlmostFull(m.freeDiskBytes, m.diskBytes):
		return newFinding(levelWarning, freeUpSpace, "the disk for %s is almost full: %s of %s free", m.dataDir, free, size).
			withRemedy("StockadeDiskFilling", "df -h")
	}
	space := "has " + free + " free"
	if m.diskBytes == 0 {
		space = "is on a file system that does not report its size"
	}
	f := newFinding(levelOK, "", "%s %s, and a write with fsync takes %s", m.dataDir, space, diagnose.FormatLatency(m.fsyncLatency))
	if m.fsyncLatency > diagnose.SlowFsync {
		f.Level, f.Action = levelWarning, findLoad
		return f.withRemedy("StockadeSlowSync", "iostat -x 1")
	}
	return f
}
