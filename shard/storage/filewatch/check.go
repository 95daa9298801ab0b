package filewatch

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"io/fs"
	"os"
	"slices"
	"syscall"
)

// Comparing a file with its path has three results: nil if the file is in place, a *LossError if it is not, and any
// other error if that is unknown. An error such as a denied permission is no evidence of a loss, and a disk that fails
// also fails the node's writes.

// Check reports and returns a *LossError for the outermost path that is not in place now. It returns nil if there is no
// evidence of a loss.
func (w *Watcher) Check() error {
	for _, path := range w.paths() {
		if err := w.checkFile(path); err != nil {
			return err
		}
	}
	return nil
}

// checkFile is like Check, for one file.
func (w *Watcher) checkFile(path string) error {
	err := w.verifyFile(path)
	if !IsLoss(err) {
		return nil
	}
	w.ReportLoss(err)
	return err
}

// Verify returns nil only if all files are certainly in place. Otherwise, it returns a *LossError if it finds a loss, or
// else the reason why it cannot tell. Unlike Check, it does not call ReportLoss.
func (w *Watcher) Verify() error { return w.verifyFiles(w.paths()) }

// VerifyExceptDocuments is like Verify, but ignores the files that were registered with WatchDocument.
func (w *Watcher) VerifyExceptDocuments() error {
	return w.verifyFiles(slices.DeleteFunc(w.paths(), func(path string) bool {
		f := w.get(path)
		return f != nil && f.document != nil
	}))
}

func (w *Watcher) verifyFiles(paths []string) error {
	var unknown error
	for _, path := range paths {
		err := w.verifyFile(path)
		if IsLoss(err) {
			return err
		}
		unknown = cmp.Or(unknown, err)
	}
	return unknown
}

// verifyFile is like Verify, for one file. It repeats a comparison that fails, because a network file system can fail a
// single call for a file that is intact.
func (w *Watcher) verifyFile(path string) error {
	if w.compareCurrentVersion(path) == nil {
		return nil
	}
	return w.compareCurrentVersion(path)
}

func (w *Watcher) compareCurrentVersion(path string) error {
	f := w.get(path)
	if f == nil {
		return nil
	}
	err := w.compare(path, f)
	switch {
	case w.get(path) != f: // The owner has announced a change in the meantime.
		return nil
	case IsMissing(err):
		return &LossError{path, removed}
	}
	return err
}

// IsMissing reports whether the error of a system call says that a file does not exist. ESTALE says that another client
// of an NFS server has removed the file.
func IsMissing(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) || errors.Is(err, syscall.ESTALE)
}

func (w *Watcher) compare(path string, f *file) error {
	atPath, err := w.stat(path)
	if err != nil || f.handle == nil {
		return err
	}
	if f.document != nil {
		return w.compareDocument(path, f, atPath)
	}
	opened, err := f.handle.Stat()
	if err != nil {
		return err
	}
	if !os.SameFile(atPath, opened) {
		return &LossError{path, replaced}
	}
	hasSamples, err := w.hasSamples(f)
	if opened.Size() < f.minSize || err == nil && !hasSamples {
		f.wasOverwritten.Store(true)
	}
	if f.wasOverwritten.Load() {
		return &LossError{path, overwritten}
	}
	return err
}

// hasSamples reports whether a file has the expected samples. If so, it drops all but the last of them.
func (w *Watcher) hasSamples(f *file) (bool, error) {
	w.mu.Lock()
	samples := f.samples
	w.mu.Unlock()
	for _, s := range samples {
		if found, err := s.isIn(f.handle); !found {
			return false, err
		}
	}
	w.dropSamplesBeforeLast(f, samples)
	return true, nil
}

// isIn reports whether a file has the sample.
func (s sample) isIn(handle *os.File) (bool, error) {
	found := make([]byte, len(s.content))
	n, err := handle.ReadAt(found, s.offset)
	if err != nil && !errors.Is(err, io.EOF) {
		return false, err
	}
	return bytes.Equal(found[:n], s.content), nil
}

// dropSamplesBeforeLast drops all but the last of the samples that have passed a check.
func (w *Watcher) dropSamplesBeforeLast(f *file, checked []sample) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(checked) > 1 {
		last := checked[len(checked)-1].offset
		f.samples = slices.DeleteFunc(slices.Clone(f.samples), func(s sample) bool { return s.offset < last })
	}
}
