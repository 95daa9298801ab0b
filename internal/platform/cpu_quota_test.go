package platform

import (
	"math"
	"testing"
	"testing/fstest"
)

func cgroupFiles(membership string, files map[string]string) fstest.MapFS {
	root := fstest.MapFS{"proc/self/cgroup": {Data: []byte(membership)}}
	for name, content := range files {
		root["sys/fs/cgroup/"+name] = &fstest.MapFile{Data: []byte(content + "\n")}
	}
	return root
}

func TestCPUQuota(t *testing.T) {
	const version1 = "3:cpuset:/\n2:cpu,cpuacct:/docker/a\n0::/\n"
	for _, row := range []struct {
		name, membership string
		files            map[string]string
		want             float64
	}{
		{"no control groups", "", nil, math.Inf(1)},
		{"no limit", "0::/\n", map[string]string{"cpu.max": "max 100000"}, math.Inf(1)},
		{"container", "0::/\n", map[string]string{"cpu.max": "50000 100000"}, 0.5},
		{"stricter parent", "0::/a/b\n", map[string]string{"a/cpu.max": "1500 1000", "a/b/cpu.max": "4000 1000"}, 1.5},
		{"version 1", version1, map[string]string{"cpu/cpu.cfs_quota_us": "250", "cpu/cpu.cfs_period_us": "1000"}, 0.25},
		{"version 1, no limit", version1, map[string]string{"cpu/cpu.cfs_quota_us": "-1", "cpu/cpu.cfs_period_us": "1000"}, math.Inf(1)},
	} {
		if got := cpuQuota(cgroupFiles(row.membership, row.files)); got != row.want {
			t.Errorf("%s: got %v cores, want %v", row.name, got, row.want)
		}
	}
}

func FuzzCPUQuota(f *testing.F) {
	f.Add("0::/../a\n", "0 0")
	f.Fuzz(func(t *testing.T, membership, limit string) {
		if got := cpuQuota(cgroupFiles(membership, map[string]string{"cpu.max": limit})); got <= 0 || math.IsNaN(got) {
			t.Errorf("got %v cores, want a positive number", got)
		}
	})
}
