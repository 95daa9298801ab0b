package history

import (
	"bytes"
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
	"go.etcd.io/bbolt"
	bbolterrors "go.etcd.io/bbolt/errors"

	"stockade/raftfsm/events"
)

const (
	fileName    = "history.db"
	lockTimeout = time.Second
)

// The file has a bucket for each hour, which begins with the kind and has the hour since 1970 behind it. In it the rows
// are by SKU, source and, while there is one for each second, minute. A 0 is between the parts: no SKU has one.
const (
	kindSecondRows   = 's'
	kindMinuteRows   = 'm'
	kindAuditRecords = 'n' // of who did what: by time and id
)

// positionsBucket has how far the events of each shard are counted.
var positionsBucket = []byte("places")

// Store keeps a node's part of the history. It is safe for concurrent use.
type Store struct {
	path     string
	log      *slog.Logger
	maxBytes int64 // bytes that may be in use

	recorder atomic.Pointer[Recorder] // has what is not kept yet; nil: nobody
	buffer   writeBuffer

	writeMu sync.Mutex
	db      atomic.Pointer[bbolt.DB] // changed only with writing
}

// OpenStore opens the store of a data directory.
func OpenStore(dir string, log *slog.Logger) (*Store, error) {
	s := &Store{path: filepath.Join(dir, fileName), log: log, maxBytes: maxFileBytes}
	err := s.open()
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
		db, err := bbolt.Open(s.path, 0o600, &bbolt.Options{Timeout: lockTimeout, FreelistType: bbolt.FreelistMapType})
		if err == nil {
			s.db.Store(db)
		}
		return err
	})
}

// Close closes the file. A nil Store has none.
func (s *Store) Close() error {
	if s == nil {
		return nil
	}
	return errors.Join(s.flushBuffer(), s.db.Load().Close())
}

// isCorruption reports whether an error says that the file can't be read.
func isCorruption(err error) bool {
	return errors.Is(err, bbolterrors.ErrInvalid) || errors.Is(err, bbolterrors.ErrChecksum) || errors.Is(err, bbolterrors.ErrVersionMismatch)
}

// recoverCorruption makes an error of what bbolt panics with when it comes to a damaged page, or to one that is not there.
func recoverCorruption(work func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("%w: %v", bbolterrors.ErrInvalid, cause)
		}
	}()
	return work()
}

// view reads the file.
func (s *Store) view(read func(*bbolt.Tx) error) error {
	db := s.db.Load()
	err := recoverCorruption(func() error { return db.View(read) })
	if isCorruption(err) {
		s.writeMu.Lock()
		defer s.writeMu.Unlock()
		if s.db.Load() == db { // else it was renewed meanwhile
			err = errors.Join(err, s.replaceCorruptFile(err))
		}
	}
	return err
}

// flushAndView reads the file with all rows that were told. If these can't be written, as on a full disk, the others are still read.
func (s *Store) flushAndView(read func(*bbolt.Tx) error) error {
	s.flushBufferOrLog()
	return s.view(read)
}

// update changes the file.
func (s *Store) update(change func(*bbolt.Tx) error) error {
	s.writeMu.Lock()
	defer s.writeMu.Unlock()
	err := recoverCorruption(func() error { return s.db.Load().Update(change) })
	if isCorruption(err) {
		err = errors.Join(err, s.replaceCorruptFile(err))
	}
	return err
}

// replaceCorruptFile puts a damaged file aside, and begins a new one: no sale waits for its history, and the other nodes have the same.
// The old one stays open, for others may be reading it, and after a panic its locks may never be free.
func (s *Store) replaceCorruptFile(cause error) error {
	s.log.Warn("history database is corrupt; starting a new one (other nodes keep their own history)", "error", cause, "old", s.path+".damaged")
	if err := os.Rename(s.path, s.path+".damaged"); err != nil {
		return err
	}
	return s.open()
}

func hourBucketName(kind byte, at int64) []byte {
	return binary.BigEndian.AppendUint32([]byte{kind}, uint32(at/3600))
}

func appendRowKey(b []byte, k Key, minute int64) []byte {
	b = append(append(b, k.SKU...), 0)
	return append(append(b, k.Source...), 0, byte(minute%60))
}

// Keep adds rows and notes, and how far the shards' events are counted with them.
func (s *Store) Keep(m *Memo, positions map[string]events.Position) error {
	if m.isEmpty() {
		return nil
	}
	return s.update(func(tx *bbolt.Tx) error {
		if err := putRows(tx, m.Rows); err != nil {
			return err
		}
		for _, n := range m.Notes {
			b, err := tx.CreateBucketIfNotExists(hourBucketName(kindAuditRecords, n.At/1000))
			if err != nil {
				return err
			}
			text, _ := json.Marshal(n) // it was JSON before
			if err := b.Put(n.Mark(), text); err != nil {
				return err
			}
		}
		return errors.Join(putTokenUses(tx, m.Uses), putPositions(tx, positions))
	})
}

// putRows adds rows to the seconds. It sorts those of each series.
func putRows(tx *bbolt.Tx, all []Series) error {
	var c *bbolt.Cursor
	var hour int64
	var key []byte
	for _, series := range all {
		sortRows(series.Rows)
		for minute, rows := range byMinute(series.Rows) {
			if c == nil || hour != minute/60 {
				b, err := tx.CreateBucketIfNotExists(hourBucketName(kindSecondRows, minute*60))
				if err != nil {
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
	return nil
}

func putPositions(tx *bbolt.Tx, positions map[string]events.Position) error {
	b, err := tx.CreateBucketIfNotExists(positionsBucket)
	for shard, at := range positions {
		if err == nil {
			err = b.Put([]byte(shard), binary.BigEndian.AppendUint64(nil, at.Index))
		}
	}
	return err
}

// Place returns the position up to which the events of a shard are counted. If none are counted, it returns the position
// of the shard's first log entry.
func (s *Store) Place(shard string) (at events.Position) {
	at = events.Position{Index: 1}
	_ = s.view(func(tx *bbolt.Tx) error { // of a damaged file nothing is known
		if b := tx.Bucket(positionsBucket); b != nil {
			if v := b.Get([]byte(shard)); len(v) == 8 {
				at = events.Position{Index: binary.BigEndian.Uint64(v)}
			}
		}
		return nil
	})
	return at
}

// addRows adds rows to those of a key. It looks for them with a cursor of the bucket, since Get would make one each time.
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

// Rows gives the rows of a SKU by source.
func (s *Store) Rows(span *Span) (found map[string][]Row, err error) {
	err = s.flushAndView(func(tx *bbolt.Tx) (err error) {
		found, err = readRows(tx, span)
		return err
	})
	return found, err
}

func readRows(tx *bbolt.Tx, span *Span) (map[string][]Row, error) {
	found, prefix, step := make(map[string][]Row), []byte(span.SKU+"\x00"), max(span.Step, time.Second)
	for _, hour := range listHourBuckets(tx, []byte{kindMinuteRows, kindSecondRows}, span.From, span.To) {
		c := tx.Bucket(hour).Cursor()
		for k, v := c.Seek(prefix); bytes.HasPrefix(k, prefix); k, v = c.Next() {
			if minute := hourStart(hour).Unix() + 60*int64(k[len(k)-1]); hour[0] == kindSecondRows && (minute+60 <= span.From || minute >= span.To) {
				continue
			}
			rows, err := decodeRows(v)
			if err != nil {
				return nil, err
			}
			source := string(k[len(prefix) : len(k)-2])
			if rows = slices.DeleteFunc(rows, func(r Row) bool { return r.At < span.From || r.At >= span.To }); len(rows) > 0 {
				found[source] = append(found[source], sumByStep(rows, step)...)
			}
		}
	}
	for source := range found {
		found[source] = sumByStep(found[source], step)
	}
	return found, nil
}

// Notes gives the newest ones first.
func (s *Store) Notes(query *Notes) (all []Note, err error) {
	if len(query.Before) < len(MarkAt(0)) {
		return nil, errors.New("audit log cursor is too short")
	}
	err = s.view(func(tx *bbolt.Tx) error {
		from, to := MarkAt(query.From*1000), int64(binary.BigEndian.Uint64(query.Before)/1000)
		for _, hour := range slices.Backward(listHourBuckets(tx, []byte{kindAuditRecords}, query.From, to)) {
			c := tx.Bucket(hour).Cursor()
			var k, v []byte
			if next, _ := c.Seek(query.Before); next == nil {
				k, v = c.Last()
			} else {
				k, v = c.Prev()
			}
			for ; bytes.Compare(k, from) >= 0 && len(all) < query.Most; k, v = c.Prev() {
				if !query.matchesKind(string(k[min(len(k), len(from)):])) {
					continue
				}
				var n Note
				if err := json.Unmarshal(v, &n); err != nil {
					return fmt.Errorf("%w: %w", bbolterrors.ErrInvalid, err)
				}
				if query.matchesSKU(&n) {
					all = append(all, n)
				}
			}
		}
		return nil
	})
	return all, err
}

// listHourBuckets are the buckets of some kinds that have something of a time.
func listHourBuckets(tx *bbolt.Tx, kinds []byte, from, to int64) (names [][]byte) {
	for _, kind := range kinds {
		c := tx.Cursor()
		for name, _ := c.Seek(hourBucketName(kind, from)); len(name) == 5 && name[0] == kind && bytes.Compare(name, hourBucketName(kind, to)) <= 0; name, _ = c.Next() {
			names = append(names, name)
		}
	}
	return names
}
