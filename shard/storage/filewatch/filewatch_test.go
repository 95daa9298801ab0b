package filewatch

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func writer(path, content string) func() error {
	return func() error { return os.WriteFile(path, []byte(content), 0o600) }
}

// watchedFile returns a Watcher for a new directory and the content of a file in it.
func watchedFile(t *testing.T) (w *Watcher, path string) {
	path = filepath.Join(t.TempDir(), "data", "file")
	must(t, os.Mkdir(filepath.Dir(path), 0o700))
	must(t, writer(path, "version 2")())
	w = New()
	t.Cleanup(w.Close)
	must(t, errors.Join(w.Watch(filepath.Dir(path)), w.WatchContent(path)))
	return w, path
}

func TestChangeIsNotHiddenByTheOwnersWrite(t *testing.T) {
	w, path := watchedFile(t)
	must(t, os.Remove(path))
	if _, isLoss := errors.AsType[*LossError](w.Replace(path, writer(path, "version 3"))); !isLoss || w.FirstLoss() == nil {
		t.Errorf("Replace of a removed file returned no LossError, or FirstLoss is %v, want both to report the loss", w.FirstLoss())
	}
	if _, err := os.Stat(path); err == nil {
		t.Error("Replace wrote the file, want no write after a loss")
	}
}

func TestAnnouncedChangesAreNoLoss(t *testing.T) {
	w, path := watchedFile(t)
	must(t, w.Replace(path, func() error {
		return errors.Join(os.Remove(path), w.Check(), writer(path, "version 3")())
	}))
	must(t, w.Check())
	must(t, w.Update(path, func() error { return errors.Join(writer(path, "4")(), w.Check()) }))
	must(t, w.Check())
	w.ForgetContent(path)
	must(t, writer(path, "5")())
	must(t, w.Check())
	w.Forget(filepath.Dir(path))
	must(t, os.RemoveAll(filepath.Dir(path)))
	must(t, errors.Join(w.Check(), w.FirstLoss()))
}

// TestAppendDoesNotHideAnOlderCopy overwrites a growing file with an older copy, to which its owner then appends.
func TestAppendDoesNotHideAnOlderCopy(t *testing.T) {
	w, path := watchedFile(t)
	w.ForgetContent(path)
	must(t, writer(path, "ab.")())
	w.Expect(path, 0, []byte("a"))
	w.Expect(path, 1, []byte("b"))
	must(t, w.Check())
	must(t, writer(path, "a.c")())
	w.Expect(path, 2, []byte("c"))
	if err, want := w.Check(), path+" was overwritten"; err == nil || err.Error() != want {
		t.Errorf("Check returned %v, want %q", err, want)
	}
}

// TestFailedReplaceIsNoLoss fails a write after its rename, as a full table of open files does before the directory's fsync.
func TestFailedReplaceIsNoLoss(t *testing.T) {
	w, path := watchedFile(t)
	err := w.Replace(path, func() error {
		must(t, errors.Join(writer(path+".tmp", "version 3")(), os.Rename(path+".tmp", path)))
		return syscall.EMFILE
	})
	if !errors.Is(err, syscall.EMFILE) {
		t.Errorf("Replace returned %v, want the error of the write", err)
	}
	must(t, w.Check())
	must(t, os.Remove(path))
	if err := w.Verify(); !IsLoss(err) {
		t.Errorf("Verify returned %v after the file was removed, want a loss", err)
	}
}

// TestMetadataChangesAreNoLoss does to a file what backup tools and Kubernetes do.
func TestMetadataChangesAreNoLoss(t *testing.T) {
	w, path := watchedFile(t)
	must(t, os.Link(path, path+".link"))
	must(t, os.Chmod(path, 0o660))
	must(t, os.Chtimes(path, time.Unix(1, 0), time.Unix(1, 0)))
	must(t, w.Check())
}

// TestCloseDuringUpdate closes the Watcher while a vote is written, as a node that stops can do.
func TestCloseDuringUpdate(t *testing.T) {
	w, path := watchedFile(t)
	must(t, w.Update(path, func() error {
		w.Close()
		return writer(path, "version 3")()
	}))
}

func TestFailedStat(t *testing.T) {
	const always = 1000
	for _, tt := range []struct {
		err                error
		failures           int
		isLoss, isVerified bool
	}{
		{syscall.ESTALE, 1, false, true},
		{syscall.ENOENT, 1, false, true},
		{syscall.ESTALE, always, true, false},
		{syscall.EIO, always, false, false},
		{syscall.EACCES, always, false, false},
	} {
		w, _ := watchedFile(t)
		calls := 0
		w.stat = func(path string) (fs.FileInfo, error) {
			calls++
			if calls <= tt.failures {
				return nil, tt.err
			}
			return os.Stat(path)
		}
		if err := w.Check(); IsLoss(err) != tt.isLoss {
			t.Errorf("%d times %q: Check returned %v, want a loss: %t", tt.failures, tt.err, err, tt.isLoss)
		}
		if err := w.Verify(); (err == nil) != tt.isVerified {
			t.Errorf("%d times %q: Verify returned %v, want success: %t", tt.failures, tt.err, err, tt.isVerified)
		}
	}
}

// TestOverwrittenFileNeverComesBack checks a file while a copy overwrites it. The finished copy has all samples.
func TestOverwrittenFileNeverComesBack(t *testing.T) {
	w, path := watchedFile(t)
	for _, content := range []string{"", "version 2"} {
		must(t, writer(path, content)())
		if err := w.Verify(); !IsLoss(err) {
			t.Errorf("Verify returned %v for the content %q, want a loss", err, content)
		}
	}
}
