package platform

import (
	"fmt"
	"io/fs"
	"math"
	"path"
	"slices"
	"strings"
)

// cpuQuota returns the number of cores to which Linux control groups limit the process, or infinity if it finds no
// limit. GOMAXPROCS is no substitute, because Go rounds the quota up to at least two cores.
func cpuQuota(root fs.FS) float64 {
	cores := math.Inf(1)
	for line := range strings.Lines(readOptionalFile(root, "proc/self/cgroup")) {
		_, membership, _ := strings.Cut(strings.TrimSpace(line), ":")
		controllers, group, _ := strings.Cut(membership, ":")
		switch {
		case controllers == "": // Version 2 has one hierarchy for all controllers.
			cores = min(cores, lowestCPUQuota(root, "sys/fs/cgroup", group, "cpu.max"))
		case slices.Contains(strings.Split(controllers, ","), "cpu"):
			cores = min(cores, lowestCPUQuota(root, "sys/fs/cgroup/cpu", group, "cpu.cfs_quota_us", "cpu.cfs_period_us"))
		}
	}
	return cores
}

// lowestCPUQuota returns the lowest quota of a group and its ancestors, in cores. Together, the given files of a group
// contain its quota and its period.
func lowestCPUQuota(root fs.FS, mount, group string, files ...string) float64 {
	cores := math.Inf(1)
	for dir := path.Join("/", group); ; dir = path.Dir(dir) {
		var contents []string
		for _, file := range files {
			contents = append(contents, readOptionalFile(root, path.Join(mount, dir, file)))
		}
		var quota, period int64
		if _, err := fmt.Sscan(strings.Join(contents, " "), &quota, &period); err == nil && quota > 0 && period > 0 {
			cores = min(cores, float64(quota)/float64(period))
		}
		if dir == "/" {
			return cores
		}
	}
}

// readOptionalFile returns "" if the file cannot be read.
func readOptionalFile(root fs.FS, name string) string {
	content, _ := fs.ReadFile(root, name)
	return string(content)
}
