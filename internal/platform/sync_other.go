//go:build !linux || !(amd64 || arm64)

package platform

import "os"

// Sync makes a file durable.
func Sync(f *os.File) error { return f.Sync() }

// SyncData is the same as Sync on this platform.
func SyncData(f *os.File) error { return f.Sync() }

// WriteBack is the same as Sync on this platform.
func WriteBack(f *os.File) error { return f.Sync() }
