//go:build !linux

package platform

import "os"

// WriteBack sends the changed pages of a file to the disk, and waits for that.
func WriteBack(f *os.File) error { return f.Sync() }
