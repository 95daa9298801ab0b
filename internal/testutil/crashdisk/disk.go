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

// Disk is the files of a recording at one moment.
type Disk struct {
	recording *Recording
	nextStep  int
	root      *node
	syncs     map[int]*pendingSync
}

// node is a file or a directory.
type node struct {
	dir bool

	// Of a file: its content as it is read, and as it was synced.
	content, synced []byte

	// Of a directory: its names as they are read, as they were synced, and what was
	// changed since, in order.
	names, durable map[string]*node
	changes        []dirChange

	lastSyncID int // the youngest sync that has ended
}

// dirChange is a change of a directory's names; a file that moves has two of them at once.
type dirChange struct {
	set, unset string
	node       *node
}

// pendingSync is a sync that is under way: what it writes is what there was when it began.
type pendingSync struct {
	node    *node
	content []byte
	names   map[string]*node
	changes int
}

func newDir() *node { return &node{dir: true, names: map[string]*node{}, durable: map[string]*node{}} }

// Disk is what there was before the first step: an empty directory.
func (r *Recording) Disk() *Disk {
	return &Disk{recording: r, root: newDir(), syncs: map[int]*pendingSync{}}
}

// DiskOn is a disk that has what is in a directory, all of it synced, before the first step.
func (r *Recording) DiskOn(dir string) (*Disk, error) {
	d := r.Disk()
	return d, d.root.load(dir)
}

// load takes a directory for what is on the disk.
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
		} else if child.content, err = os.ReadFile(path); err == nil {
			child.synced = slices.Clone(child.content)
		}
		if err != nil {
			return err
		}
		n.names[e.Name()], n.durable[e.Name()] = child, child
	}
	return nil
}

// Continue goes on with the recording of another process. That was started after the one before was killed,
// perhaps in another directory, and found all files as they can be read at this moment.
func (d *Disk) Continue(r *Recording) {
	clear(d.syncs)
	d.recording, d.nextStep = r, 0
	d.root.resetSyncIDs()
}

// resetSyncIDs makes all syncs so far older than those of the next recording, whose numbers begin anew.
func (n *node) resetSyncIDs() {
	n.lastSyncID = 0
	for _, child := range n.names {
		child.resetSyncIDs()
	}
}

// Go repeats steps until that many have been made.
func (d *Disk) Go(to int) error {
	for ; d.nextStep < to; d.nextStep++ {
		s := d.recording.steps[d.nextStep]
		if err := s.apply(d); err != nil {
			return fmt.Errorf("step %d, %s: %w", d.nextStep, s, err)
		}
	}
	return nil
}

// Content is what can be read of a file below the recorded directory; nil: there is none.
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

// parent finds the directory of a path.
func (d *Disk) parent(path string) (dir *node, name string, err error) {
	dir, err = d.find(filepath.Dir(path))
	return dir, filepath.Base(path), err
}

// addChange changes a directory's names.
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

// step is something that was done.
type step interface {
	apply(d *Disk) error
	fmt.Stringer
}

type (
	create struct{ path string }
	write  struct {
		path   string
		offset int64 // -1: the end
		b      []byte
	}
	resize struct {
		path   string
		size   int64
		shrink bool // if it is longer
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
		d.syncs[s.id] = &pendingSync{node: n, content: slices.Clone(n.content), names: maps.Clone(n.names), changes: len(n.changes)}
	}
	return err
}

func (s *endSync) apply(d *Disk) error {
	w := d.syncs[s.id]
	delete(d.syncs, s.id)
	n := w.node
	if s.id < n.lastSyncID { // a younger one was faster, and wrote more
		return nil
	}
	n.lastSyncID = s.id
	if !n.dir {
		n.synced = w.content
		return nil
	}
	n.durable = w.names
	n.changes = slices.Clone(n.changes[w.changes:])
	for no, other := range d.syncs { // these begin later in what is left
		if other.node == n && no != s.id {
			other.changes = max(0, other.changes-w.changes)
		}
	}
	return nil
}
