package history

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"os"

	"go.etcd.io/bbolt"

	"stockade/internal/platform"
)

// releaseFreePages returns the disk space of the free pages to the file system, except for retainedBytes. It punches holes
// into the file, and returns an error that matches errors.ErrUnsupported if the file system cannot do that.
//
// The invariant is that only pages in the freelist of the last commit are punched, and only while bbolt itself would be
// allowed to overwrite them. A hole is then no different from a page of a transaction that never committed.
//
//   - Writers: writeMu is held throughout, so no transaction allocates a page, and the last commit stays the last.
//   - Readers: The freelist includes pending pages, which readers of earlier commits may still use. Those readers have ended
//     before the first hole is punched. A later reader sees the last commit, which refers to no page of its freelist.
//   - Power failure: The older meta page refers to pending pages too. The fsync before the first hole makes the newer meta
//     page durable, so recovery chooses it. The next commit overwrites the older one.
//   - Neighbors: A page consists of whole blocks, so the file system rewrites no block of another page.
//   - Reuse: bbolt never reads a free page, and fills one with a system call instead of through its memory map. On a full
//     disk, the commit therefore fails before it writes its meta page, as it does when the file cannot grow.
func (s *Store) releaseFreePages(retainedBytes int64) error {
	s.writeMu.Lock()
	defer s.writeMu.Unlock()
	var pages []uint64
	var pageBytes int64
	err := recoverCorruption(func() error {
		return s.db.Load().View(func(tx *bbolt.Tx) (err error) {
			pageBytes = int64(tx.DB().Info().PageSize)
			pages, err = readFreelist(s.file, tx)
			return err
		})
	})
	if err != nil {
		return err
	}
	if err := s.checkHoleSupport(s.file, pageBytes); err != nil {
		return fmt.Errorf("free a part of %s: %w", FileName, err)
	}
	if err := platform.Sync(s.file); err != nil {
		return err
	}
	s.waitForReaders()
	if err := punchPages(s.file, pages, pageBytes, retainedBytes); err != nil {
		return err
	}
	return platform.Sync(s.file) // A file system with a journal reuses the blocks only after it has committed the change.
}

// canPunchHoles reports whether the file system supports releaseFreePages.
func (s *Store) canPunchHoles() bool {
	s.writeMu.Lock()
	defer s.writeMu.Unlock()
	pageBytes := int64(s.db.Load().Info().PageSize)
	return !errors.Is(s.checkHoleSupport(s.file, pageBytes), errors.ErrUnsupported)
}

// waitForReaders returns once the read transactions that are open now have ended.
func (s *Store) waitForReaders() {
	s.reopenMu.Lock()
	defer s.reopenMu.Unlock()
}

// punchPages turns sorted pages into holes, except for the first retainedBytes of those that take disk space.
func punchPages(file *os.File, pages []uint64, pageBytes, retainedBytes int64) error {
	var nextData int64
	for len(pages) > 0 {
		offset := int64(pages[0]) * pageBytes
		if nextData < offset {
			nextData = platform.SkipHole(file, offset)
		}
		count := 1
		switch {
		case nextData >= offset+pageBytes: // The page is a hole already.
		case retainedBytes > 0:
			retainedBytes -= pageBytes
		default:
			count = countConsecutive(pages)
			if err := platform.PunchHole(file, offset, int64(count)*pageBytes); err != nil {
				return err
			}
		}
		pages = pages[count:]
	}
	return nil
}

// countConsecutive returns how many pages at the start of a list follow each other in the file.
func countConsecutive(pages []uint64) int {
	count := 1
	for count < len(pages) && pages[count] == pages[count-1]+1 {
		count++
	}
	return count
}

// These declarations describe version 2 of bbolt's file format, which uses the byte order of the machine.
const (
	boltVersion      = 2
	boltMetaPages    = 2 // Commits alternate between the first two pages.
	boltFreelistFlag = 0x10
)

type boltPageHeader struct {
	ID    uint64
	Flags uint16
	Count uint16 // In a freelist, math.MaxUint16 means that the count precedes the page IDs.
	_     uint32
}

type boltMetaPage struct {
	_        boltPageHeader
	_        uint32
	Version  uint32
	_        [24]byte
	Freelist uint64
	Pages    uint64
	TxID     uint64
}

var errUnexpectedFreelist = errors.New("the list of free pages in " + FileName + " is not as expected")

// readFreelist returns the sorted IDs of the free and pending pages of the last commit, which tx must see. It returns an
// error unless the file agrees with bbolt's own state.
//
// bbolt offers only Tx.Page for this, which touches each page through the memory map. That would read the whole file, and on
// tmpfs it would fill the holes again.
func readFreelist(file io.ReaderAt, tx *bbolt.Tx) ([]uint64, error) {
	pageBytes := int64(tx.DB().Info().PageSize)
	var meta boltMetaPage
	metaPage := io.NewSectionReader(file, int64(tx.ID()%boltMetaPages)*pageBytes, pageBytes)
	if err := binary.Read(metaPage, binary.NativeEndian, &meta); err != nil {
		return nil, err
	}
	if meta.Version != boltVersion || meta.TxID != uint64(tx.ID()) || meta.Freelist >= meta.Pages {
		return nil, errUnexpectedFreelist
	}

	list := io.NewSectionReader(file, int64(meta.Freelist)*pageBytes, tx.Size())
	var header boltPageHeader
	if err := binary.Read(list, binary.NativeEndian, &header); err != nil {
		return nil, err
	}
	count := uint64(header.Count)
	if count == math.MaxUint16 {
		if err := binary.Read(list, binary.NativeEndian, &count); err != nil {
			return nil, err
		}
	}
	stats := tx.DB().Stats()
	if header.ID != meta.Freelist || header.Flags != boltFreelistFlag || count != uint64(stats.FreePageN+stats.PendingPageN) {
		return nil, errUnexpectedFreelist
	}

	pages := make([]uint64, count)
	if err := binary.Read(list, binary.NativeEndian, pages); err != nil {
		return nil, err
	}
	lowest := uint64(boltMetaPages)
	for _, page := range pages {
		if page < lowest || page >= meta.Pages {
			return nil, errUnexpectedFreelist
		}
		lowest = page + 1
	}
	return pages, nil
}
