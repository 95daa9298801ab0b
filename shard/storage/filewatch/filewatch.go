// Package filewatch notices when a file that a running node depends on is removed or replaced.
//
// Writes and fsyncs of an open file succeed even if the file no longer has a name, so a node would otherwise keep
// acknowledging data that no restart can find. The owner of each file registers it with a Watcher, and announces its
// own changes. Watcher.Check compares the paths with the registered files.
//
// The Watcher keeps each file open, so that the file system cannot give its inode number to a replacement. A copy that
// overwrites a file keeps the inode, so the Watcher also compares samples of the content. Only a document may be
// replaced with an identical copy (see WatchDocument).
package filewatch

import (
	"bytes"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
)

// headBytes is the size of the sample of a file's start. Each file has a checksum, an index or a transaction number
// there.
const headBytes = 8 << 10

// LossError reports that a file or directory was removed or replaced.
type LossError struct {
	Path   string
	Change string
}

// These are the values of LossError.Change.
const (
	removed     = "removed"
	replaced    = "replaced"
	overwritten = "overwritten"
)

// IsLoss reports whether err is or wraps a *LossError.
func IsLoss(err error) bool {
	_, isLoss := errors.AsType[*LossError](err)
	return isLoss
}

// Error implements error.
func (e *LossError) Error() string { return e.Path + " was " + e.Change }

// Watcher is a set of watched files and directories. Its methods are safe for concurrent use, but only one caller at a
// time may announce changes to a path. For callers that only announce changes, a nil Watcher is valid and does nothing.
type Watcher struct {
	lost chan struct{}                          // Closed once firstLoss is set.
	stat func(path string) (fs.FileInfo, error) // It is os.Stat, except in tests.

	mu        sync.Mutex       // Guards the following fields and file.samples. It is never held during a system call.
	files     map[string]*file // By clean path. It is nil after Close.
	firstLoss error
}

// file is one version of a watched file. An announced change replaces the value, which invalidates a concurrent check.
type file struct {
	handle   *os.File  // If it is nil, any file may be at the path.
	document *document // It is nil unless WatchDocument has registered the file.
	minSize  int64
	samples  []sample // Oldest first.
	// wasOverwritten is never reset, because a copy can have all samples and still lack the last writes.
	wasOverwritten atomic.Bool
}

// sample is content that a file must have at an offset.
type sample struct {
	offset  int64
	content []byte
}

// New returns a Watcher without files.
func New() *Watcher {
	return &Watcher{lost: make(chan struct{}), stat: os.Stat, files: make(map[string]*file)}
}

// Watch starts to watch which file or directory is at path.
func (w *Watcher) Watch(path string) error {
	if w == nil {
		return nil
	}
	handle, err := os.Open(path)
	if err == nil {
		w.set(path, &file{handle: handle})
	}
	return err
}

// WatchContent is like Watch, and also watches the content of the file. Only Update and Replace may change the file
// afterward.
func (w *Watcher) WatchContent(path string) error {
	if w == nil {
		return nil
	}
	handle, err := os.Open(path)
	if err != nil {
		return err
	}
	f, err := sampleHead(handle)
	if err != nil {
		return errors.Join(err, handle.Close())
	}
	w.set(path, f)
	return nil
}

// sampleHead returns a file that expects the current size and first bytes of handle.
func sampleHead(handle *os.File) (*file, error) {
	info, err := handle.Stat()
	if err != nil {
		return nil, err
	}
	head := make([]byte, min(info.Size(), headBytes))
	if _, err := handle.ReadAt(head, 0); err != nil {
		return nil, err
	}
	return &file{handle: handle, minSize: info.Size(), samples: []sample{{0, head}}}, nil
}

// Replace calls write, which creates a new file at path, and then watches that file instead of the previous one. If the
// previous file is lost, Replace returns a *LossError instead, so that the write does not hide the loss. After any other
// error, the path only has to exist, because it may have either file.
func (w *Watcher) Replace(path string, write func() error) error {
	if err := w.checkFile(path); err != nil {
		return err
	}
	previous := w.get(path)
	if previous == nil {
		return write()
	}
	watch := w.WatchContent
	if previous.document != nil {
		watch = w.WatchDocument
	}
	w.Forget(path) // Windows cannot replace a file that is open.
	err := write()
	if err == nil {
		err = watch(path)
	}
	if err != nil {
		w.set(path, &file{document: previous.document})
	}
	return err
}

// Update is like Replace, for a write that changes the file in place. After an error of the write, the content is not watched.
func (w *Watcher) Update(path string, write func() error) error {
	if err := w.checkFile(path); err != nil {
		return err
	}
	w.ForgetContent(path)
	if err := write(); err != nil {
		return err
	}
	previous := w.get(path)
	if previous == nil {
		return nil
	}
	f, err := sampleHead(previous.handle)
	if errors.Is(err, fs.ErrClosed) { // The Watcher was closed in the meantime.
		return nil
	}
	if err == nil {
		w.set(path, f)
	}
	return err
}

// Expect records that a watched file has content at an offset. It makes no system call. A file that grows needs a new
// sample about once per check, because each sample but the newest is checked only once.
func (w *Watcher) Expect(path string, offset int64, content []byte) {
	if f := w.get(path); f != nil {
		w.mu.Lock()
		defer w.mu.Unlock()
		f.samples = append(f.samples, sample{offset, bytes.Clone(content)})
	}
}

// ForgetContent drops the samples of a file that its owner is about to overwrite.
func (w *Watcher) ForgetContent(path string) {
	if f := w.get(path); f != nil {
		w.set(path, &file{handle: f.handle})
	}
}

// Forget stops watching path and everything below it. Call it before you remove or rename the path.
func (w *Watcher) Forget(path string) {
	if w == nil {
		return
	}
	path = filepath.Clean(path)
	for _, watched := range w.paths() {
		if watched == path || strings.HasPrefix(watched, path+string(filepath.Separator)) {
			w.set(watched, nil)
		}
	}
}

// Close stops watching all files.
func (w *Watcher) Close() {
	w.mu.Lock()
	files := w.files
	w.files = nil
	w.mu.Unlock()
	for _, f := range files {
		_ = f.handle.Close() // The file was only read.
	}
}

// paths returns the watched paths, with each directory before its content.
func (w *Watcher) paths() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Sorted(maps.Keys(w.files))
}

// get returns the current version of a file, or nil if it is not watched.
func (w *Watcher) get(path string) *file {
	if w == nil {
		return nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.files[filepath.Clean(path)]
}

// set makes f the current version of a file, or removes the file if f is nil. It closes a handle that is no longer needed.
func (w *Watcher) set(path string, f *file) {
	if unused := w.swap(filepath.Clean(path), f); unused != nil {
		_ = unused.Close() // The file was only read.
	}
}

func (w *Watcher) swap(path string, f *file) (unused *os.File) {
	w.mu.Lock()
	defer w.mu.Unlock()
	previous := w.files[path]
	switch {
	case f == nil:
		delete(w.files, path)
	case w.files == nil: // The Watcher is closed.
		return f.handle
	default:
		w.files[path] = f
	}
	if previous == nil || f != nil && f.handle == previous.handle {
		return nil
	}
	return previous.handle
}

// ReportLoss records a loss. Only the first call has an effect.
func (w *Watcher) ReportLoss(loss error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.firstLoss == nil {
		w.firstLoss = loss
		close(w.lost)
	}
}

// Lost returns a channel that is closed at the first loss.
func (w *Watcher) Lost() <-chan struct{} { return w.lost }

// FirstLoss returns the first loss, even if the file is back in place. It returns nil if there was none.
func (w *Watcher) FirstLoss() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.firstLoss
}
