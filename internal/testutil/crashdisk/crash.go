package crashdisk

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// sectorSize is the number of bytes that a disk writes atomically.
const sectorSize = 512

// CrashMode determines which unsynced changes survive a power failure.
type CrashMode int

// These are the crash modes.
const (
	KeepSyncedOnly    CrashMode = iota // Only synced changes survive.
	KeepEverything                     // All changes survive, as when a process is killed.
	KeepNamesAndSizes                  // Names and file sizes survive, but appended data reads as zeros.
	KeepNamesOnly                      // Names survive, but each file has its last synced size and content.
	KeepRandom                         // A random subset of the sectors and name changes survives.
	numCrashModes
)

// String describes what survives in this mode.
func (mode CrashMode) String() string {
	return [...]string{"nothing", "everything", "names and sizes", "names", "some"}[mode]
}

// RandomCrashMode returns a crash mode chosen with r.
func RandomCrashMode(r *rand.Rand) CrashMode { return CrashMode(r.IntN(int(numCrashModes))) }

// WriteCrashImage writes to dir the files that a power failure at the current step would leave in the given mode.
func (d *Disk) WriteCrashImage(dir string, mode CrashMode, r *rand.Rand) error {
	return d.root.writeCrashImage(dir, mode, r)
}

// WriteCrashImagePerHost is like WriteCrashImage for a recording in which each top-level directory belongs to a
// different host. It chooses a random crash mode for each host, and returns a description of its choices.
func (d *Disk) WriteCrashImagePerHost(dir string, r *rand.Rand) (description string, err error) {
	all := []string{}
	hosts := d.root.survivingNames(RandomCrashMode(r), r)
	for _, name := range slices.Sorted(maps.Keys(hosts)) {
		mode := RandomCrashMode(r)
		if hosts[name].isDir {
			all = append(all, fmt.Sprintf("%s keeps %s", name, mode))
		}
		if err := hosts[name].writeCrashImage(filepath.Join(dir, name), mode, r); err != nil {
			return "", err
		}
	}
	return strings.Join(all, ", "), nil
}

func (n *inode) writeCrashImage(path string, mode CrashMode, r *rand.Rand) error {
	if !n.isDir {
		return os.WriteFile(path, n.survivingContent(mode, r), 0o600)
	}
	if err := os.MkdirAll(path, 0o700); err != nil {
		return err
	}
	names := n.survivingNames(mode, r)
	for _, name := range slices.Sorted(maps.Keys(names)) { // sorted, so that the random choices are reproducible
		if err := names[name].writeCrashImage(filepath.Join(path, name), mode, r); err != nil {
			return err
		}
	}
	return nil
}

// survivingNames returns the entries of a directory that survive a power failure in the given mode.
func (n *inode) survivingNames(mode CrashMode, r *rand.Rand) map[string]*inode {
	switch mode {
	case KeepSyncedOnly:
		return n.durableEntries
	case KeepRandom:
	default:
		return n.entries
	}
	// Either each change survives independently, or a prefix of the changes survives.
	names := maps.Clone(n.durableEntries)
	independent := r.IntN(2) == 0
	prefixLen := r.IntN(len(n.unsyncedChanges) + 1)
	for i := range n.unsyncedChanges {
		if independent && r.IntN(2) == 0 || !independent && i < prefixLen {
			n.unsyncedChanges[i].apply(names)
		}
	}
	return names
}

// survivingContent returns the content of a file that survives a power failure in the given mode.
func (n *inode) survivingContent(mode CrashMode, r *rand.Rand) []byte {
	switch mode {
	case KeepSyncedOnly, KeepNamesOnly:
		return n.syncedContent
	case KeepEverything:
		return n.content
	}
	if bytes.Equal(n.syncedContent, n.content) {
		return n.content
	}
	size := len(n.content)
	if mode == KeepRandom {
		minSize, maxSize := min(len(n.syncedContent), size), max(len(n.syncedContent), size)
		size = [...]int{len(n.syncedContent), size, minSize + r.IntN(maxSize-minSize+1)}[r.IntN(3)]
	}
	content := make([]byte, size)
	copy(content, n.syncedContent)
	for at := 0; mode == KeepRandom && at < min(size, len(n.content)); at += sectorSize {
		if r.IntN(2) == 0 {
			copy(content[at:], n.content[at:min(at+sectorSize, len(n.content))])
		}
	}
	return content
}
