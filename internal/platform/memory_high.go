package platform

import (
	"io/fs"
	"math"
	"os"
	"path"
	"strconv"
	"strings"
)

// MemoryHigh returns the number of bytes above which Linux throttles the process, as set by systemd's MemoryHigh=. It
// returns math.MaxUint64 if it finds no such limit.
func MemoryHigh() uint64 { return memoryHigh(os.DirFS("/")) }

// memoryHigh returns the lowest memory.high of the process's control group and its ancestors. Only version 2 has that file.
func memoryHigh(root fs.FS) uint64 {
	lowest := uint64(math.MaxUint64)
	for line := range strings.Lines(readOptionalFile(root, "proc/self/cgroup")) {
		group, isVersion2 := strings.CutPrefix(strings.TrimSpace(line), "0::")
		if !isVersion2 {
			continue
		}
		for dir := path.Join("/", group); ; dir = path.Dir(dir) {
			text := readOptionalFile(root, path.Join("sys/fs/cgroup", dir, "memory.high"))
			if limit, err := strconv.ParseUint(strings.TrimSpace(text), 10, 64); err == nil && limit > 0 {
				lowest = min(lowest, limit)
			}
			if dir == "/" {
				break
			}
		}
	}
	return lowest
}
