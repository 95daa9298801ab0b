package crashdisk

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Disk is the state of the recorded files after some number of steps of a Recording.
type Disk struct {
	recording *Recording
	nextStep  int
	root      *node
	syncs     map[int]*pendingSync
}

// node is a file or a directory.
type node struct {
	dir bool

	// For a file, content is what a read returns, and synced is the content as of the last fsync.
	content, synced []byte

	// For a directory, names has the current entries, and durable has the entries as of the last fsync. The field
	// changes lists the changes since that fsync, in order.
	names, durable map[string]*node
	changes        []dirChange

	lastSyncID int // ID of the latest fsync of this node that has completed
}

// dirChange is one atomic change to a directory's entries. A rename both sets and unsets a name.
type dirChange struct {
	set, unset string
	node       *node
}

// pendingSync is an fsync in progress. It makes durable the state that the node had when the fsync started.
type pendingSync struct {
	node    *node
	content []byte
	names   map[string]*node
	changes int
}

func newDir() *node { return &node{dir: true, names: map[string]*node{}, durable: map[string]*node{}} }

// NewDisk returns an empty disk, positioned before the first step of the recording.
func (r *Recording) NewDisk() *Disk {
	return &Disk{recording: r, root: newDir(), syncs: map[int]*pendingSync{}}
}

// NewDiskFrom is like NewDisk, but the disk starts with the content of dir, all of which is durable.
func (r *Recording) NewDiskFrom(dir string) (*Disk, error) {
	d := r.NewDisk()
	return d, d.root.load(dir)
}

// load adds the content of dir to n, recursively, and marks all of it as durable.
func (n *node) load(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		path, child := filepath.Join(dir, e.Name()), &node{}
		if e.IsDir() {
			child = newDir()
			err = child.load(path)
		} else {
			child.content, err = os.ReadFile(path)
			child.synced = slices.Clone(child.content)
		}
		if err != nil {
			return err
		}
		n.names[e.Name()], n.durable[e.Name()] = child, child
	}
	return nil
}

// ContinueWith switches to the recording of a process that was started after the previous one was killed. That
// process may have used a different directory, and must have found the files as they are readable at the current
// step.
func (d *Disk) ContinueWith(r *Recording) {
	clear(d.syncs)
	d.recording, d.nextStep = r, 0
	d.root.resetSyncIDs()
}

// resetSyncIDs makes all completed fsyncs count as older than those of the next recording, whose IDs start at 1
// again.
func (n *node) resetSyncIDs() {
	n.lastSyncID = 0
	for _, child := range n.names {
		child.resetSyncIDs()
	}
}

// ReplayTo applies steps of the recording until the given number of steps has been applied.
func (d *Disk) ReplayTo(to int) error {
	for ; d.nextStep < to; d.nextStep++ {
		s := d.recording.steps[d.nextStep]
		if err := s.apply(d); err != nil {
			return fmt.Errorf("step %d, %s: %w", d.nextStep, s, err)
		}
	}
	return nil
}

// Content returns the readable content of a file, given its path relative to the recorded directory. It returns nil
// if the file does not exist.
func (d *Disk) Content(name string) []byte {
	n, err := d.find(filepath.Join(d.recording.root, name))
	if err != nil {
		return nil
	}
	return n.content
}

var errNoSuchFile = errors.New("there is no such file")

func (d *Disk) find(path string) (*node, error) {
	n := d.root
	rest := strings.TrimPrefix(path, d.recording.root)
	for _, name := range strings.FieldsFunc(rest, func(c rune) bool { return c == '/' }) {
		if n = n.names[name]; n == nil {
			return nil, errNoSuchFile
		}
	}
	return n, nil
}

// parent returns the directory that contains path, and the last element of path.
func (d *Disk) parent(path string) (dir *node, name string, err error) {
	dir, err = d.find(filepath.Dir(path))
	return dir, filepath.Base(path), err
}

// addChange applies c to the directory's current entries, and records it as not yet durable.
func (n *node) addChange(c dirChange) {
	n.changes = append(n.changes, c)
	c.apply(n.names)
}

func (c dirChange) apply(names map[string]*node) {
	if c.unset != "" {
		delete(names, c.unset)
	}
	if c.set != "" {
		names[c.set] = c.node
	}
}

// step is one recorded operation on the files.
type step interface {
	apply(d *Disk) error
	fmt.Stringer
}

type (
	create struct{ path string }
	write  struct {
		path   string
		offset int64 // -1 appends to the file
		b      []byte
	}
	resize struct {
		path   string
		size   int64
		shrink bool // also truncate a longer file
	}
	rename    struct{ from, to string }
	remove    struct{ path string }
	makeDir   struct{ path string }
	beginSync struct {
		path string
		id   int
	}
	endSync struct{ id int }
)

func (s *create) String() string { return "create " + s.path }
func (s *write) String() string {
	return fmt.Sprintf("write %d bytes at %d of %s", len(s.b), s.offset, s.path)
}
func (s *resize) String() string    { return fmt.Sprintf("make %s %d bytes long", s.path, s.size) }
func (s *rename) String() string    { return "rename " + s.from + " to " + filepath.Base(s.to) }
func (s *remove) String() string    { return "remove " + s.path }
func (s *makeDir) String() string   { return "make directory " + s.path }
func (s *beginSync) String() string { return fmt.Sprintf("begin sync %d of %s", s.id, s.path) }
func (s *endSync) String() string   { return fmt.Sprintf("end sync %d", s.id) }

func (s *create) apply(d *Disk) error {
	dir, name, err := d.parent(s.path)
	if err == nil && dir.names[name] == nil {
		dir.addChange(dirChange{set: name, node: &node{}})
	}
	return err
}

func (s *makeDir) apply(d *Disk) error {
	if s.path == d.recording.root {
		return nil
	}
	dir, name, err := d.parent(s.path)
	if err == nil {
		dir.addChange(dirChange{set: name, node: newDir()})
	}
	return err
}

func (s *remove) apply(d *Disk) error {
	if s.path == d.recording.root {
		return nil
	}
	dir, name, err := d.parent(s.path)
	if err == nil {
		dir.addChange(dirChange{unset: name})
	}
	return err
}

func (s *rename) apply(d *Disk) error {
	dir, name, err := d.parent(s.from)
	if err != nil {
		return err
	}
	moved := dir.names[name]
	if moved == nil {
		return errNoSuchFile
	}
	dir.addChange(dirChange{unset: name, set: filepath.Base(s.to), node: moved})
	return nil
}

func (s *write) apply(d *Disk) error {
	n, err := d.find(s.path)
	if err != nil {
		return err
	}
	at := s.offset
	if at < 0 {
		at = int64(len(n.content))
	}
	n.grow(at + int64(len(s.b)))
	copy(n.content[at:], s.b)
	return nil
}

// grow appends zeros to a file until it has at least that size.
func (n *node) grow(size int64) {
	if more := size - int64(len(n.content)); more > 0 {
		n.content = append(n.content, make([]byte, more)...)
	}
}

func (s *resize) apply(d *Disk) error {
	n, err := d.find(s.path)
	if err != nil {
		return err
	}
	n.grow(s.size)
	if s.shrink {
		n.content = n.content[:s.size:s.size]
	}
	return nil
}

func (s *beginSync) apply(d *Disk) error {
	n, err := d.find(s.path)
	if err == nil {
		d.syncs[s.id] = &pendingSync{
			node:    n,
			content: slices.Clone(n.content),
			names:   maps.Clone(n.names),
			changes: len(n.changes),
		}
	}
	return err
}

func (s *endSync) apply(d *Disk) error {
	w := d.syncs[s.id]
	delete(d.syncs, s.id)
	n := w.node
	if s.id < n.lastSyncID { // An fsync that started later has already completed, and covered more.
		return nil
	}
	n.lastSyncID = s.id
	if !n.dir {
		n.synced = w.content
		return nil
	}
	n.durable = w.names
	n.changes = slices.Clone(n.changes[w.changes:])
	for id, other := range d.syncs { // Adjust the other pending fsyncs to the shortened list of changes.
		if other.node == n && id != s.id {
			other.changes = max(0, other.changes-w.changes)
		}
	}
	return nil
}
