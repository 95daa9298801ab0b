package filewatch

import (
	"errors"
	"os"
	"strings"
	"testing"
)

func replacer(path, content string) func() error {
	return func() error { return errors.Join(writer(path+".new", content)(), os.Rename(path+".new", path)) }
}

func TestDocumentIsComparedByContent(t *testing.T) {
	head := strings.Repeat("x", headBytes)
	original := head + "a"
	for change, rewriter := range map[string]func(path, content string) func() error{replaced: replacer, overwritten: writer} {
		w, path := watchedFile(t)
		must(t, w.WatchDocument(path))
		must(t, w.Replace(path, replacer(path, original)))
		for _, end := range []string{"b", "", "aa"} {
			must(t, rewriter(path, original)())
			must(t, w.Verify())
			must(t, rewriter(path, head+end)())
			if err, want := w.Check(), path+" was "+change; err == nil || err.Error() != want {
				t.Errorf("Check returned %v for a file that ends in %q, want %q", err, end, want)
			}
		}
	}
}

func TestOwnerReplacesAnIdenticalCopy(t *testing.T) {
	w, path := watchedFile(t)
	must(t, w.WatchDocument(path))
	must(t, replacer(path, "version 2")())
	must(t, w.Replace(path, replacer(path, "version 3")))
	must(t, errors.Join(w.Verify(), w.FirstLoss()))
}

func TestIdenticalCopyOfAnOpenFileIsALoss(t *testing.T) {
	w, path := watchedFile(t)
	must(t, replacer(path, "version 2")())
	if err := w.Check(); !IsLoss(err) {
		t.Errorf("Check returned %v, want a loss, because the owner still writes to the original", err)
	}
}
