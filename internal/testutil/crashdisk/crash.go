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

// sectorSize is what a disk writes as a whole.
const sectorSize = 512

// Leftover is what a power failure leaves of what was not synced.
type Leftover int

// What may be left.
const (
	Nothing    Leftover = iota // only what was synced is there
	Everything                 // all is there, as after a kill
	Names                      // names and sizes, but no content: zeros
	Empty                      // names, but the content and the size of the last sync
	Some                       // sector by sector, name by name: by chance
	numCrashModes
)

// String names it.
func (l Leftover) String() string {
	return [...]string{"nothing", "everything", "names and sizes", "names", "some"}[l]
}

// Draw draws one of them.
func Draw(r *rand.Rand) Leftover { return Leftover(r.IntN(int(numCrashModes))) }

// Leave writes into a directory what a power failure leaves at this moment.
func (d *Disk) Leave(dir string, l Leftover, r *rand.Rand) error {
	return d.root.writeCrashImage(dir, l, r)
}

// LeaveEach does so for several hosts, each of which has a directory below the recorded one. What is left is drawn
// for each.
func (d *Disk) LeaveEach(dir string, r *rand.Rand) (drawn string, err error) {
	all := []string{}
	hosts := d.root.survivingNames(Draw(r), r)
	for _, name := range slices.Sorted(maps.Keys(hosts)) {
		l := Draw(r)
		if hosts[name].dir {
			all = append(all, fmt.Sprintf("of %s %s", name, l))
		}
		if err := hosts[name].writeCrashImage(filepath.Join(dir, name), l, r); err != nil {
			return "", err
		}
	}
	return strings.Join(all, ", "), nil
}

func (n *node) writeCrashImage(path string, l Leftover, r *rand.Rand) error {
	if !n.dir {
		return os.WriteFile(path, n.survivingContent(l, r), 0o600)
	}
	if err := os.MkdirAll(path, 0o700); err != nil {
		return err
	}
	names := n.survivingNames(l, r)
	for _, name := range slices.Sorted(maps.Keys(names)) { // in order, so that the draws are repeatable
		if err := names[name].writeCrashImage(filepath.Join(path, name), l, r); err != nil {
			return err
		}
	}
	return nil
}

// survivingNames is what is left of a directory.
func (n *node) survivingNames(l Leftover, r *rand.Rand) map[string]*node {
	switch l {
	case Nothing:
		return n.durable
	case Some:
	default:
		return n.names
	}
	names, each := maps.Clone(n.durable), r.IntN(2) == 0
	for i, until := 0, r.IntN(len(n.changes)+1); i < len(n.changes); i++ {
		if each && r.IntN(2) == 0 || !each && i < until {
			n.changes[i].apply(names)
		}
	}
	return names
}

// survivingContent is what is left of a file.
func (n *node) survivingContent(l Leftover, r *rand.Rand) []byte {
	switch l {
	case Nothing, Empty:
		return n.synced
	case Everything:
		return n.content
	}
	if bytes.Equal(n.synced, n.content) {
		return n.content
	}
	size := len(n.content)
	if l == Some {
		minSize, maxSize := min(len(n.synced), size), max(len(n.synced), size)
		size = [...]int{len(n.synced), size, minSize + r.IntN(maxSize-minSize+1)}[r.IntN(3)]
	}
	content := make([]byte, size)
	copy(content, n.synced)
	for at := 0; l == Some && at < min(size, len(n.content)); at += sectorSize {
		if r.IntN(2) == 0 {
			copy(content[at:], n.content[at:min(at+sectorSize, len(n.content))])
		}
	}
	return content
}
