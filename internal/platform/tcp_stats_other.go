//go:build !linux

package platform

// readSocketStats always returns false, because the statistics are read only on Linux.
func readSocketStats(uintptr) (TCPStats, bool) { return TCPStats{}, false }
