package filewatch

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"stockade/internal/platform"
)

// document is the expected state of a small file that its owner only ever writes as a whole. No write can go to an
// unlinked document, so any durable file with the same content is as good as the original.
type document struct {
	content []byte
	info    fs.FileInfo // Describes the file when it was last known to be durable.
}

// WatchDocument starts to watch the whole content of a small, durable file. Another program may rewrite the file with
// identical content, as configuration tools do. Only Replace may change the content afterward.
func (w *Watcher) WatchDocument(path string) error {
	f, err := openDocument(path)
	if err == nil {
		w.set(path, f)
	}
	return err
}

func openDocument(path string) (*file, error) {
	handle, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	info, statErr := handle.Stat()
	content, readErr := io.ReadAll(handle)
	if statErr != nil || readErr != nil {
		return nil, errors.Join(statErr, readErr, handle.Close())
	}
	return &file{handle: handle, document: &document{content, info}}, nil
}

// compareDocument compares a document with the file that atPath describes.
func (w *Watcher) compareDocument(path string, f *file, atPath fs.FileInfo) error {
	want := f.document
	if !os.SameFile(atPath, want.info) {
		return w.adoptCopy(path, f, atPath)
	}
	hasContent, err := sample{0, want.content}.isIn(f.handle)
	switch {
	case err != nil:
		return err
	case !hasContent || atPath.Size() != want.info.Size():
		return &LossError{path, overwritten}
	case atPath.ModTime().Equal(want.info.ModTime()):
		return nil
	}
	return w.syncAndWatch(path, f, &file{handle: f.handle, document: &document{want.content, atPath}})
}

// adoptCopy watches the file that has replaced a document, if the content is identical.
func (w *Watcher) adoptCopy(path string, original *file, atPath fs.FileInfo) error {
	loss := &LossError{path, replaced}
	if !atPath.Mode().IsRegular() || atPath.Size() != original.document.info.Size() {
		return loss
	}
	found, err := openDocument(path)
	switch {
	case errors.Is(err, fs.ErrPermission): // The node could not start with this file, whatever it contains.
		return loss
	case err != nil:
		return err
	case !bytes.Equal(found.document.content, original.document.content):
		err = loss
	default:
		err = w.syncAndWatch(path, original, found)
	}
	if err != nil {
		_ = found.handle.Close() // The file was only read.
	}
	return err
}

var errSuperseded = errors.New("the file has changed during the check")

// syncAndWatch makes a rewritten document durable, which the other program may not have done. It then watches next
// instead of previous, unless the owner has announced a change in the meantime.
func (w *Watcher) syncAndWatch(path string, previous, next *file) error {
	if err := errors.Join(platform.Sync(next.handle), platform.SyncDir(filepath.Dir(path))); err != nil {
		return err
	}
	if !w.compareAndSwap(filepath.Clean(path), previous, next) {
		return errSuperseded
	}
	if previous.handle != next.handle {
		_ = previous.handle.Close() // The file was only read.
	}
	return nil
}

func (w *Watcher) compareAndSwap(path string, previous, next *file) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.files[path] != previous {
		return false
	}
	w.files[path] = next
	return true
}
