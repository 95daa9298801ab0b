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
	recording    *Recording
	nextStep     int
	root         *inode
	pendingSyncs map[int]*pendingSync
}

// inode is a file or a directory.
type inode struct {
	isDir bool

	// For a file, content is what a read returns, and syncedContent is the content as of the last fsync.
	content, syncedContent []byte

	// For a directory, entries has the current entries, and durableEntries has the entries as of the last fsync.
	// The field unsyncedChanges lists the changes since that fsync, in order.
	entries, durableEntries map[string]*inode
	unsyncedChanges         []dirChange

	lastSyncID int // ID of the latest fsync of this node that has completed
}

// dirChange is one atomic change to a directory's entries. A rename both adds and removes a name.
type dirChange struct {
	addedName, removedName string
	node                   *inode
}

// pendingSync is an fsync in progress. It makes durable the state that the node had when the fsync started.
type pendingSync struct {
	node              *inode
	content           []byte
	entries           map[string]*inode
	coveredDirChanges int
}

func newDir() *inode {
	return &inode{isDir: true, entries: map[string]*inode{}, durableEntries: map[string]*inode{}}
}

// NewDisk returns an empty disk, positioned before the first step of the recording.
func (r *Recording) NewDisk() *Disk {
	return &Disk{recording: r, root: newDir(), pendingSyncs: map[int]*pendingSync{}}
}

// NewDiskFrom is like NewDisk, but the disk starts with the content of dir, all of which is durable.
func (r *Recording) NewDiskFrom(dir string) (*Disk, error) {
	d := r.NewDisk()
	return d, d.root.load(dir)
}

// load adds the content of dir to n, recursively, and marks all of it as durable.
func (n *inode) load(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		path, child := filepath.Join(dir, e.Name()), &inode{}
		if e.IsDir() {
			child = newDir()
			err = child.load(path)
		} else {
			child.content, err = os.ReadFile(path)
			child.syncedContent = slices.Clone(child.content)
		}
		if err != nil {
			return err
		}
		n.entries[e.Name()], n.durableEntries[e.Name()] = child, child
	}
	return nil
}

// SwitchToRecording switches to the recording of a process that was started after the previous one was killed. That
// process may have used a different directory, and must have found the files as they are readable at the current
// step.
func (d *Disk) SwitchToRecording(r *Recording) {
	clear(d.pendingSyncs)
	d.recording, d.nextStep = r, 0
	d.root.resetSyncIDs()
}

// resetSyncIDs makes all completed fsyncs count as older than those of the next recording, whose IDs start at 1
// again.
func (n *inode) resetSyncIDs() {
	n.lastSyncID = 0
	for _, child := range n.entries {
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

// ReadFile returns the readable content of a file, given its path relative to the recorded directory. It returns nil
// if the file does not exist.
func (d *Disk) ReadFile(name string) []byte {
	n, err := d.find(filepath.Join(d.recording.root, name))
	if err != nil {
		return nil
	}
	return n.content
}

var errNoSuchFile = errors.New("there is no such file")

func (d *Disk) find(path string) (*inode, error) {
	n := d.root
	rest := strings.TrimPrefix(path, d.recording.root)
	for _, name := range strings.FieldsFunc(rest, func(c rune) bool { return c == '/' }) {
		if n = n.entries[name]; n == nil {
			return nil, errNoSuchFile
		}
	}
	return n, nil
}

// parent returns the directory that contains path, and the last element of path.
func (d *Disk) parent(path string) (dir *inode, name string, err error) {
	dir, err = d.find(filepath.Dir(path))
	return dir, filepath.Base(path), err
}

// addUnsyncedDirChange applies c to the directory's current entries, and records it as not yet durable.
func (n *inode) addUnsyncedDirChange(c dirChange) {
	n.unsyncedChanges = append(n.unsyncedChanges, c)
	c.apply(n.entries)
}

func (c dirChange) apply(names map[string]*inode) {
	if c.removedName != "" {
		delete(names, c.removedName)
	}
	if c.addedName != "" {
		names[c.addedName] = c.node
	}
}

// step is one recorded operation on the files.
type step interface {
	apply(d *Disk) error
	fmt.Stringer
}

type (
	createStep struct{ path string }
	writeStep  struct {
		path   string
		offset int64 // -1 appends to the file
		data   []byte
	}
	resizeStep struct {
		path      string
		size      int64
		mayShrink bool // also truncate a longer file
	}
	renameStep    struct{ from, to string }
	removeStep    struct{ path string }
	makeDirStep   struct{ path string }
	beginSyncStep struct {
		path string
		id   int
	}
	endSyncStep struct{ id int }
)

func (s *createStep) String() string { return "create " + s.path }
func (s *writeStep) String() string {
	return fmt.Sprintf("write %d bytes at %d of %s", len(s.data), s.offset, s.path)
}
func (s *resizeStep) String() string    { return fmt.Sprintf("make %s %d bytes long", s.path, s.size) }
func (s *renameStep) String() string    { return "rename " + s.from + " to " + filepath.Base(s.to) }
func (s *removeStep) String() string    { return "remove " + s.path }
func (s *makeDirStep) String() string   { return "make directory " + s.path }
func (s *beginSyncStep) String() string { return fmt.Sprintf("begin sync %d of %s", s.id, s.path) }
func (s *endSyncStep) String() string   { return fmt.Sprintf("end sync %d", s.id) }

func (s *createStep) apply(d *Disk) error {
	dir, name, err := d.parent(s.path)
	if err == nil && dir.entries[name] == nil {
		dir.addUnsyncedDirChange(dirChange{addedName: name, node: &inode{}})
	}
	return err
}

func (s *makeDirStep) apply(d *Disk) error {
	if s.path == d.recording.root {
		return nil
	}
	dir, name, err := d.parent(s.path)
	if err == nil {
		dir.addUnsyncedDirChange(dirChange{addedName: name, node: newDir()})
	}
	return err
}

func (s *removeStep) apply(d *Disk) error {
	if s.path == d.recording.root {
		return nil
	}
	dir, name, err := d.parent(s.path)
	if err == nil {
		dir.addUnsyncedDirChange(dirChange{removedName: name})
	}
	return err
}

func (s *renameStep) apply(d *Disk) error {
	dir, name, err := d.parent(s.from)
	if err != nil {
		return err
	}
	moved := dir.entries[name]
	if moved == nil {
		return errNoSuchFile
	}
	dir.addUnsyncedDirChange(dirChange{removedName: name, addedName: filepath.Base(s.to), node: moved})
	return nil
}

func (s *writeStep) apply(d *Disk) error {
	n, err := d.find(s.path)
	if err != nil {
		return err
	}
	at := s.offset
	if at < 0 {
		at = int64(len(n.content))
	}
	n.grow(at + int64(len(s.data)))
	copy(n.content[at:], s.data)
	return nil
}

// grow appends zeros to a file until it has at least that size.
func (n *inode) grow(size int64) {
	if more := size - int64(len(n.content)); more > 0 {
		n.content = append(n.content, make([]byte, more)...)
	}
}

func (s *resizeStep) apply(d *Disk) error {
	n, err := d.find(s.path)
	if err != nil {
		return err
	}
	n.grow(s.size)
	if s.mayShrink {
		n.content = n.content[:s.size:s.size]
	}
	return nil
}

func (s *beginSyncStep) apply(d *Disk) error {
	n, err := d.find(s.path)
	if err == nil {
		d.pendingSyncs[s.id] = &pendingSync{
			node:              n,
			content:           slices.Clone(n.content),
			entries:           maps.Clone(n.entries),
			coveredDirChanges: len(n.unsyncedChanges),
		}
	}
	return err
}

func (s *endSyncStep) apply(d *Disk) error {
	w := d.pendingSyncs[s.id]
	delete(d.pendingSyncs, s.id)
	n := w.node
	if s.id < n.lastSyncID { // An fsync that started later has already completed, and covered more.
		return nil
	}
	n.lastSyncID = s.id
	if !n.isDir {
		n.syncedContent = w.content
		return nil
	}
	n.durableEntries = w.entries
	n.unsyncedChanges = slices.Clone(n.unsyncedChanges[w.coveredDirChanges:])
	for id, other := range d.pendingSyncs { // Adjust the other pending fsyncs to the shortened list of changes.
		if other.node == n && id != s.id {
			other.coveredDirChanges = max(0, other.coveredDirChanges-w.coveredDirChanges)
		}
	}
	return nil
}
