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
	KeepNothing       CrashMode = iota // Only synced changes survive.
	KeepEverything                     // All changes survive, as when a process is killed.
	KeepNamesAndSizes                  // Names and file sizes survive, but appended data reads as zeros.
	KeepNamesOnly                      // Names survive, but each file has its last synced size and content.
	KeepRandom                         // A random subset of the sectors and name changes survives.
	numCrashModes
)

// String describes what survives in this mode.
func (l CrashMode) String() string {
	return [...]string{"nothing", "everything", "names and sizes", "names", "some"}[l]
}

// RandomCrashMode returns a crash mode chosen with r.
func RandomCrashMode(r *rand.Rand) CrashMode { return CrashMode(r.IntN(int(numCrashModes))) }

// WriteCrashImage writes to dir the files that a power failure at the current step would leave in mode l.
func (d *Disk) WriteCrashImage(dir string, l CrashMode, r *rand.Rand) error {
	return d.root.writeCrashImage(dir, l, r)
}

// WriteCrashImagePerHost is like WriteCrashImage for a recording in which each top-level directory belongs to a
// different host. It chooses a random crash mode for each host, and returns a description of its choices.
func (d *Disk) WriteCrashImagePerHost(dir string, r *rand.Rand) (drawn string, err error) {
	all := []string{}
	hosts := d.root.survivingNames(RandomCrashMode(r), r)
	for _, name := range slices.Sorted(maps.Keys(hosts)) {
		l := RandomCrashMode(r)
		if hosts[name].dir {
			all = append(all, fmt.Sprintf("%s keeps %s", name, l))
		}
		if err := hosts[name].writeCrashImage(filepath.Join(dir, name), l, r); err != nil {
			return "", err
		}
	}
	return strings.Join(all, ", "), nil
}

func (n *node) writeCrashImage(path string, l CrashMode, r *rand.Rand) error {
	if !n.dir {
		return os.WriteFile(path, n.survivingContent(l, r), 0o600)
	}
	if err := os.MkdirAll(path, 0o700); err != nil {
		return err
	}
	names := n.survivingNames(l, r)
	for _, name := range slices.Sorted(maps.Keys(names)) { // sorted, so that the random choices are reproducible
		if err := names[name].writeCrashImage(filepath.Join(path, name), l, r); err != nil {
			return err
		}
	}
	return nil
}

// survivingNames returns the entries of a directory that survive a power failure in mode l.
func (n *node) survivingNames(l CrashMode, r *rand.Rand) map[string]*node {
	switch l {
	case KeepNothing:
		return n.durable
	case KeepRandom:
	default:
		return n.names
	}
	// Either each change survives independently, or a prefix of the changes survives.
	names := maps.Clone(n.durable)
	independent := r.IntN(2) == 0
	prefixLen := r.IntN(len(n.changes) + 1)
	for i := range n.changes {
		if independent && r.IntN(2) == 0 || !independent && i < prefixLen {
			n.changes[i].apply(names)
		}
	}
	return names
}

// survivingContent returns the content of a file that survives a power failure in mode l.
func (n *node) survivingContent(l CrashMode, r *rand.Rand) []byte {
	switch l {
	case KeepNothing, KeepNamesOnly:
		return n.synced
	case KeepEverything:
		return n.content
	}
	if bytes.Equal(n.synced, n.content) {
		return n.content
	}
	size := len(n.content)
	if l == KeepRandom {
		minSize, maxSize := min(len(n.synced), size), max(len(n.synced), size)
		size = [...]int{len(n.synced), size, minSize + r.IntN(maxSize-minSize+1)}[r.IntN(3)]
	}
	content := make([]byte, size)
	copy(content, n.synced)
	for at := 0; l == KeepRandom && at < min(size, len(n.content)); at += sectorSize {
		if r.IntN(2) == 0 {
			copy(content[at:], n.content[at:min(at+sectorSize, len(n.content))])
		}
	}
	return content
}
