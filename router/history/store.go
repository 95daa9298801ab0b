package history

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/klauspost/compress/s2"
	"github.com/shirou/gopsutil/v4/disk"
	"go.etcd.io/bbolt"
	bbolterrors "go.etcd.io/bbolt/errors"

	"stockade/internal/platform"
)

// FileName is the name of the store's file in a data directory.
const FileName = "history.db"

const lockTimeout = time.Second

// The file has one bbolt bucket for each kind of data and hour. The name of a bucket is the kind, followed by the
// hours since 1970 as a big-endian uint32.
//
// The key of a list of rows consists of the SKU, the source and the minute of the hour, separated by zero bytes,
// which no SKU contains. The minute is 0, except in a bucket of rows per second.
const (
	kindSecondRows    = 's'
	kindMinuteRows    = 'm'
	kindAuditRecords  = 'n' // The keys are audit cursors.
	kindSKULists      = 'c' // See skuListKey.
	kindDailyTotals   = 'd' // The name has the first hour of the day.
	kindCatalogTotals = 't'
)

// sortedFillPercent fills the pages of a bucket whose keys arrive in order. By default, bbolt leaves them half empty.
const sortedFillPercent = 1.0

// stateBucket stores the progress of each shard (see progressKey and inheritedPeriodsKey), and deletedBeforeKey.
var (
	stateBucket      = []byte("places")
	deletedBeforeKey = []byte("deleted before") // The Unix time before which rows may have been deleted.
)

// Store keeps a node's part of the sales history and the audit log in a bbolt file. It is safe for concurrent use.
type Store struct {
	path             string
	log              *slog.Logger
	diskUsage        func(dir string) (*disk.UsageStat, error) // Tests replace it.
	checkHoleSupport func(f *os.File, pageBytes int64) error   // Tests replace it.
	thresholds       diskThresholds
	metrics          metrics

	// Only the goroutine that maintains the store uses these fields.
	maxBytes        int64         // The limit for the bytes in use in the file.
	isLimitedByDisk bool          // Low disk space has lowered maxBytes.
	shortage        *diskShortage // It is nil while the disk has enough space.
	yieldFailedAt   time.Time     // The last failure of yieldDiskSpace.
	rowsPerBuild    int           // See defaultRowsPerBuild.
	rewrittenAt     time.Time     // The last attempt to shrink an oversized file.

	recorder atomic.Pointer[Recorder] // The local Recorder, if any. Queries flush it first.
	buffer   writeBuffer

	handover       atomic.Pointer[handoverProgress] // It is nil until the node starts to hand over the store.
	pulls          atomic.Pointer[pullState]        // It is nil until the Recorder has planned its pulls.
	recentErasures recentErasures

	hasLostProgress atomic.Bool // A corrupt file was replaced since the Recorder's last flush.

	receiveMu      sync.RWMutex              // receiveBatch holds it for reading. It is acquired before all other locks.
	isClosed       bool                      // receiveMu guards it.
	receivedRowsAt atomic.Pointer[time.Time] // No response counts have arrived since then.

	writeMu  sync.Mutex
	reopenMu sync.RWMutex             // Readers hold it, so that they never find db closed or a page released. It is acquired after writeMu.
	db       atomic.Pointer[bbolt.DB] // It is replaced only while writeMu is held.
	file     *os.File                 // The file that db has opened, and closes. writeMu guards it.
	openedAt atomic.Int64             // When db was opened, in Unix nanoseconds. It is set before db.
}

// OpenStore opens or creates the store in a data directory. It replaces a corrupt file with an empty one.
func OpenStore(dir string, log *slog.Logger) (*Store, error) {
	s := &Store{
		path:             filepath.Join(dir, FileName),
		log:              log,
		diskUsage:        disk.Usage,
		checkHoleSupport: platform.CheckHoleSupport,
		thresholds:       defaultDiskThresholds,
		metrics:          newMetrics(),
		maxBytes:         DefaultMaxBytes,
		rowsPerBuild:     defaultRowsPerBuild,
	}
	if err := s.removeCopy(); err != nil {
		return nil, err
	}
	s.receivedRowsAt.Store(new(time.Now()))
	err := s.open()
	if err == nil {
		err = recoverCorruption(s.markIfEmpty)
	}
	if isCorruption(err) {
		err = s.replaceCorruptFile(err)
	}
	if err != nil {
		return nil, fmt.Errorf("open history database %s: %w", s.path, err)
	}
	return s, nil
}

func (s *Store) open() error {
	return recoverCorruption(func() error {
		var file *os.File
		openFile := func(path string, flag int, mode os.FileMode) (_ *os.File, err error) {
			file, err = os.OpenFile(path, flag, mode)
			return file, err
		}
		db, err := bbolt.Open(s.path, 0o600, &bbolt.Options{Timeout: lockTimeout, FreelistType: bbolt.FreelistMapType, OpenFile: openFile})
		if err == nil {
			s.openedAt.Store(time.Now().UnixNano())
			s.db.Store(db)
			s.file = file
		}
		if err != nil && file != nil && lacksMetaPages(s.path) {
			return fmt.Errorf("%w: %w", bbolterrors.ErrInvalid, err)
		}
		return err
	})
}

// lacksMetaPages reports whether a file ends within the two pages that start every bbolt file. bbolt has no error
// value for that.
func lacksMetaPages(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Size() > 0 && info.Size() < int64(2*os.Getpagesize())
}

// markIfEmpty calls markStoreAsNew if nothing has been written to the file.
func (s *Store) markIfEmpty() error {
	db := s.db.Load()
	isEmpty := false
	err := db.View(func(tx *bbolt.Tx) error {
		name, _ := tx.Cursor().First()
		isEmpty = name == nil
		return nil
	})
	if err != nil || !isEmpty {
		return err
	}
	return db.Update(markStoreAsNew)
}

// Close flushes the write buffer and closes the file. A nil Store does nothing.
func (s *Store) Close() error {
	if s == nil {
		return nil
	}
	s.receiveMu.Lock() // This waits for the batches that have arrived.
	s.isClosed = true
	s.receiveMu.Unlock()
	return errors.Join(s.flushBuffer(), s.db.Load().Close())
}

// isCorruption reports whether an error means that the file is corrupt or has an unsupported format.
func isCorruption(err error) bool {
	return errors.Is(err, bbolterrors.ErrInvalid) ||
		errors.Is(err, bbolterrors.ErrChecksum) ||
		errors.Is(err, bbolterrors.ErrVersionMismatch)
}

// recoverCorruption runs work, and converts a panic or a memory fault to a corruption error. bbolt panics or faults
// when it reaches a corrupt or missing page.
func recoverCorruption(work func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("%w: %v", bbolterrors.ErrInvalid, cause)
		}
	}()
	return work()
}

// view runs a read-only transaction. If the file is corrupt, it replaces the file and returns the error.
func (s *Store) view(read func(*bbolt.Tx) error) error {
	s.reopenMu.RLock()
	db := s.db.Load()
	err := recoverCorruption(func() error { return db.View(read) })
	s.reopenMu.RUnlock()
	if isCorruption(err) {
		s.writeMu.Lock()
		defer s.writeMu.Unlock()
		if s.db.Load() == db { // Otherwise, another caller has replaced the file.
			err = errors.Join(err, s.replaceCorruptFile(err))
		}
	}
	return err
}

// update runs a read-write transaction. If the file is corrupt, it replaces the file and returns the error.
func (s *Store) update(change func(*bbolt.Tx) error) error {
	s.writeMu.Lock()
	defer s.writeMu.Unlock()
	err := recoverCorruption(func() error { return s.db.Load().Update(change) })
	if isCorruption(err) {
		err = errors.Join(err, s.replaceCorruptFile(err))
	}
	return err
}

// errUnchanged rolls back a transaction of updateIfChanged.
var errUnchanged = errors.New("the transaction has changed nothing")

// updateIfChanged is like update, but does not commit a transaction without writes, for which bbolt would still fsync.
func (s *Store) updateIfChanged(change func(*bbolt.Tx) error) error {
	err := s.update(func(tx *bbolt.Tx) error {
		if err := change(tx); err != nil {
			return err
		}
		if stats := tx.Stats(); stats.GetNodeCount() == 0 { // bbolt copies a page into a node before it changes the page.
			return errUnchanged
		}
		return nil
	})
	if errors.Is(err, errUnchanged) {
		return nil
	}
	return err
}

// replaceCorruptFile renames a corrupt file, and opens an empty one. This is acceptable because no sale depends on
// the history, and other nodes have copies.
//
// The old file stays open. Other goroutines may be reading it, and after a panic its locks may never be released.
func (s *Store) replaceCorruptFile(cause error) error {
	s.log.Warn("history database is corrupt; starting a new one, and copying the history from the other nodes", "error", cause, "old", s.path+".damaged")
	if err := os.Rename(s.path, s.path+".damaged"); err != nil {
		return err
	}
	if err := s.open(); err != nil {
		return err
	}
	s.hasLostProgress.Store(true)
	return s.db.Load().Update(func(tx *bbolt.Tx) error {
		return errors.Join(noteDeletedBefore(tx, time.Now().Unix()+1), markStoreAsNew(tx))
	})
}

// hourBucketName returns the name of the bucket for a kind of data at a time in Unix seconds.
func hourBucketName(kind byte, at int64) []byte {
	return binary.BigEndian.AppendUint32([]byte{kind}, uint32(at/3600))
}

func appendRowKey(b []byte, k Key, minute int64) []byte {
	b = append(append(b, k.SKU...), 0)
	return append(append(b, k.Source...), 0, byte(minute%60))
}

// WriteBatch adds a batch to the file. It saves the shards' progress in the same transaction, so that each
// event is counted once. It does nothing if there is nothing to save.
func (s *Store) WriteBatch(batch *Batch, progress map[string]*shardProgress) error {
	if batch.isEmpty() && len(progress) == 0 {
		return nil
	}
	return s.update(func(tx *bbolt.Tx) error {
		if err := putRows(tx, batch.Series); err != nil {
			return err
		}
		s.recentErasures.applyTo(batch.AuditRecords) // Within the transaction, so that no erasure can come between.
		if err := putAuditRecords(tx, batch.AuditRecords); err != nil {
			return err
		}
		return errors.Join(putSKUListParts(tx, batch.SKUListParts), putTokenUses(tx, batch.TokenUses), putProgress(tx, progress))
	})
}

func putAuditRecords(tx *bbolt.Tx, records []AuditRecord) error {
	for _, n := range records {
		b, err := tx.CreateBucketIfNotExists(hourBucketName(kindAuditRecords, n.At/1000))
		if err != nil {
			return err
		}
		text, _ := json.Marshal(n) // The record contains only valid JSON.
		if err := b.Put(n.Cursor(), text); err != nil {
			return err
		}
	}
	return nil
}

// putRows adds rows to the buckets of rows per second, and keeps the totals consistent with them. It sorts the rows of
// each series in place.
func putRows(tx *bbolt.Tx, all []Series) error {
	var c *bbolt.Cursor
	var hour int64
	var key []byte
	totals := make(catalogTotals)
	for _, series := range all {
		sortRows(series.Rows)
		totals.add(series.Source, series.Rows)
		for minute, rows := range byMinute(series.Rows) {
			if c == nil || hour != minute/60 {
				b, err := tx.CreateBucketIfNotExists(hourBucketName(kindSecondRows, minute*60))
				if err != nil {
					return err
				}
				if err := discardDailyTotals(tx, minute*60); err != nil {
					return err
				}
				c, hour = b.Cursor(), minute/60
			}
			key = appendRowKey(key[:0], series.Key, minute)
			if err := addRows(c, key, rows, time.Second); err != nil {
				return err
			}
		}
	}
	return totals.save(tx)
}

func putState(tx *bbolt.Tx, key, value []byte) error {
	state, err := tx.CreateBucketIfNotExists(stateBucket)
	if err != nil {
		return err
	}
	return state.Put(key, value)
}

func getState(tx *bbolt.Tx, key []byte) []byte {
	if state := tx.Bucket(stateBucket); state != nil {
		return state.Get(key)
	}
	return nil
}

func putStateNumber(tx *bbolt.Tx, key []byte, n uint64) error {
	return putState(tx, key, binary.BigEndian.AppendUint64(nil, n))
}

// getStateNumber returns 0 if the key does not exist.
func getStateNumber(tx *bbolt.Tx, key []byte) uint64 {
	if value := getState(tx, key); len(value) == 8 {
		return binary.BigEndian.Uint64(value)
	}
	return 0
}

// addRows adds rows to those stored under a key, summed by step. It takes a cursor because Bucket.Get would
// allocate one for each call.
func addRows(c *bbolt.Cursor, key []byte, rows []Row, step time.Duration) error {
	var rowBuffer [2]Row
	var textBuffer [256]byte
	all := append(rowBuffer[:0], rows...)
	if k, value := c.Seek(key); bytes.Equal(k, key) {
		earlier, err := decodeRows(value)
		if err != nil {
			return err
		}
		all = slices.Concat(earlier, rows)
	}
	return c.Bucket().Put(key, s2.Encode(nil, appendRows(textBuffer[:0], sumByStep(all, step))))
}

func decodeRows(value []byte) (rows []Row, err error) {
	text, err := s2.Decode(nil, value)
	if err == nil {
		err = unmarshal(text, &rows)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", bbolterrors.ErrInvalid, err)
	}
	return rows, nil
}

// ReadAuditLog returns this node's matching audit records, newest first.
func (s *Store) ReadAuditLog(ctx context.Context, query *AuditQuery) (all []AuditRecord, err error) {
	if len(query.Before) < len(AuditCursorAt(0)) {
		return nil, errors.New("audit log cursor is too short")
	}
	err = s.view(func(tx *bbolt.Tx) (err error) {
		from := AuditCursorAt(query.From * 1000)
		to := int64(binary.BigEndian.Uint64(query.Before) / 1000)
		for _, hour := range slices.Backward(listHourBuckets(tx, []byte{kindAuditRecords}, query.From, to)) {
			c := tx.Bucket(hour).Cursor()
			k, v := seekBefore(c, query.Before)
			for ; bytes.Compare(k, from) >= 0 && len(all) < query.Limit; k, v = c.Prev() {
				if err := ctx.Err(); err != nil {
					return err
				}
				id := string(k[min(len(k), len(from)):]) // The ID follows the time in the key.
				if !query.matchesUndoOrAuditID(id) {
					continue
				}
				var n AuditRecord
				if err := json.Unmarshal(v, &n); err != nil {
					return fmt.Errorf("%w: %w", bbolterrors.ErrInvalid, err)
				}
				if !query.matchesSKU(&n) {
					continue
				}
				if query.SKU != "" {
					n.SKULookup, err = lookUpSKU(tx, &n, query.SKU)
				}
				if err != nil {
					return err
				}
				all = append(all, n)
			}
		}
		return nil
	})
	return all, err
}

// seekBefore moves a cursor to the last key that is lower than end. It returns nil if there is no such key.
func seekBefore(c *bbolt.Cursor, end []byte) (key, value []byte) {
	if next, _ := c.Seek(end); next == nil {
		return c.Last()
	}
	return c.Prev()
}

// listHourBuckets returns the names of the buckets of the given kinds that overlap a range of Unix seconds.
func listHourBuckets(tx *bbolt.Tx, kinds []byte, from, to int64) (names [][]byte) {
	for _, kind := range kinds {
		c := tx.Cursor()
		last := hourBucketName(kind, to)
		for name, _ := c.Seek(hourBucketName(kind, from)); len(name) == 5 && name[0] == kind; name, _ = c.Next() {
			if bytes.Compare(name, last) > 0 {
				break
			}
			names = append(names, name)
		}
	}
	return names
}
