//go:build unix

package exporter

import (
	"io/fs"
	"syscall"
)

// inodeOf returns the number that identifies a file within its file system, or 0 if it is unknown.
func inodeOf(info fs.FileInfo) uint64 {
	if stat, ok := info.Sys().(*syscall.Stat_t); ok {
		return stat.Ino
	}
	return 0
}
