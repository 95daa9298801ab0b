package eventstore

import (
	"errors"
	"io/fs"
	"slices"

	"stockade/internal/atomicfile"
	"stockade/shard/storage/wal"
)

// maxFileBytes limits how much of a file is read. No intact segment is larger.
const maxFileBytes = maxSegmentBytes + 2*maxBlockEntriesBytes

// createFile creates an empty file, and the directory if it is missing. It never creates the replica's directory. That
// directory is missing only if it was removed or moved away, and the operator may want to move it back.
func (h *History) createFile(name string) error {
	err := h.store.cfg.Files.Create(h.path(name), 0, nil)
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := atomicfile.MakeSubdir(h.cfg.Dir); err != nil {
		return err
	}
	return h.store.cfg.Files.Create(h.path(name), 0, nil)
}

// withFile opens a file for the duration of a call.
func (h *History) withFile(name string, use func(wal.File) error) error {
	f, err := h.store.cfg.Files.Open(h.path(name))
	if err != nil {
		return err
	}
	return errors.Join(use(f), f.Close())
}

// readFile returns the content of a file. A missing file is empty, and unreadable parts are zero, so that both are
// handled like corrupt blocks.
func (h *History) readFile(name string) (data []byte, err error) {
	err = h.withFile(name, func(f wal.File) error {
		size, err := f.Size()
		if err != nil {
			return err
		}
		data = make([]byte, min(size, maxFileBytes))
		for offset := 0; offset < len(data); offset += markInterval {
			_, _ = f.ReadAt(data[offset:min(offset+markInterval, len(data))], int64(offset))
		}
		return nil
	})
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return data, err
}

// renameToSealed gives a segment its sealed name. The segment's content must be durable. The caller holds writing.
func (h *History) renameToSealed(s *segment) error {
	h.names.Lock()
	defer h.names.Unlock()
	renamed, err := h.rename(s.name, s.sealedName())
	if renamed {
		h.mu.Lock()
		s.name = s.sealedName()
		h.mu.Unlock()
	}
	return err
}

// rename renames a file. The file has its new name despite an error if only the fsync of the directory has failed.
func (h *History) rename(from, to string) (renamed bool, err error) {
	if err = h.store.cfg.Files.Rename(h.path(from), h.path(to)); err == nil {
		return true, nil
	}
	openErr := h.withFile(from, func(wal.File) error { return nil })
	return errors.Is(openErr, fs.ErrNotExist), err
}

// deleteSegments deletes the segments that match. The caller holds writing.
func (h *History) deleteSegments(matches func(*segment) bool) error {
	var deleted []*segment
	h.mu.Lock()
	for _, s := range h.segments {
		if matches(s) {
			deleted = append(deleted, s)
			h.obsoleteFiles = append(h.obsoleteFiles, s.name)
		}
	}
	h.segments = slices.DeleteFunc(h.segments, matches)
	h.mu.Unlock()
	for _, a := range []*appender{&h.live, &h.backfill} {
		if slices.Contains(deleted, a.segment) {
			_ = a.close() // The content is no longer needed.
		}
	}
	return h.deleteObsoleteFiles()
}

// deleteObsoleteFiles deletes the files that are no longer needed. After an error, the next call tries again. The
// caller holds writing.
func (h *History) deleteObsoleteFiles() error {
	if len(h.obsoleteFiles) == 0 {
		return nil
	}
	h.names.Lock()
	defer h.names.Unlock()
	var failure error
	h.obsoleteFiles = slices.DeleteFunc(h.obsoleteFiles, func(name string) bool {
		err := h.store.cfg.Files.Remove(h.path(name))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			failure = err
			return false
		}
		return true
	})
	return failure
}
