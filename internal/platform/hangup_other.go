//go:build !linux

package platform

// HasHungUp always returns false, because only Linux reports the end of a connection before its input has been read.
func HasHungUp(uintptr) bool { return false }
