package exporter

import "io/fs"

// inodeOf returns 0, because a directory listing on Windows does not identify its files.
func inodeOf(fs.FileInfo) uint64 { return 0 }
