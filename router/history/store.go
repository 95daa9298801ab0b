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
	inSeconds = 's'
	inMinutes = 'm'
	inNotes   = 'n' // of who did what: by time and id
)

// placesBucket has how far the events of each shard are counted.
var placesBucket = []byte("places")

// Store keeps a node's part of the history. It is safe for concurrent use.
type Store struct {
	name string
	log  *slog.Logger
	most int64 // bytes that may be in use

	counts atomic.Pointer[Recorder] // has what is not kept yet; nil: nobody
	heard  heard

	writing sync.Mutex
	db      atomic.Pointer[bbolt.DB] // changed only with writing
}

// OpenStore opens the store of a data directory.
func OpenStore(dir string, log *slog.Logger) (*Store, error) {
	s := &Store{name: filepath.Join(dir, fileName), log: log, most: maxSize}
	err := s.open()
	if damaged(err) {
		err = s.renew(err)
	}
	if err != nil {
		return nil, fmt.Errorf("open history database %s: %w", s.name, err)
	}
	return s, nil
}

func (s *Store) open() error {
	return careful(func() error {
		db, err := bbolt.Open(s.name, 0o600, &bbolt.Options{Timeout: lockTimeout, FreelistType: bbolt.FreelistMapType})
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
	return errors.Join(s.keepHeard(), s.db.Load().Close())
}

// damaged reports whether an error says that the file can't be read.
func damaged(err error) bool {
	return errors.Is(err, bbolterrors.ErrInvalid) || errors.Is(err, bbolterrors.ErrChecksum) || errors.Is(err, bbolterrors.ErrVersionMismatch)
}

// careful makes an error of what bbolt panics with when it comes to a damaged page, or to one that is not there.
func careful(work func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if damage := recover(); damage != nil {
			err = fmt.Errorf("%w: %v", bbolterrors.ErrInvalid, damage)
		}
	}()
	return work()
}

// view reads the file.
func (s *Store) view(read func(*bbolt.Tx) error) error {
	db := s.db.Load()
	err := careful(func() error { return db.View(read) })
	if damaged(err) {
		s.writing.Lock()
		defer s.writing.Unlock()
		if s.db.Load() == db { // else it was renewed meanwhile
			err = errors.Join(err, s.renew(err))
		}
	}
	return err
}

// viewRows reads the file with all rows that were told. If these can't be written, as on a full disk, the others are still read.
func (s *Store) viewRows(read func(*bbolt.Tx) error) error {
	s.catchUp()
	return s.view(read)
}

// update changes the file.
func (s *Store) update(change func(*bbolt.Tx) error) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	err := careful(func() error { return s.db.Load().Update(change) })
	if damaged(err) {
		err = errors.Join(err, s.renew(err))
	}
	return err
}

// renew puts a damaged file aside, and begins a new one: no sale waits for its history, and the other nodes have the same.
// The old one stays open, for others may be reading it, and after a panic its locks may never be free.
func (s *Store) renew(damage error) error {
	s.log.Warn("history database is corrupt; starting a new one (other nodes keep their own history)", "error", damage, "old", s.name+".damaged")
	if err := os.Rename(s.name, s.name+".damaged"); err != nil {
		return err
	}
	return s.open()
}

func hourBucket(kind byte, at int64) []byte {
	return binary.BigEndian.AppendUint32([]byte{kind}, uint32(at/3600))
}

func appendRowKey(b []byte, k Key, minute int64) []byte {
	b = append(append(b, k.SKU...), 0)
	return append(append(b, k.Source...), 0, byte(minute%60))
}

// Keep adds rows and notes, and how far the shards' events are counted with them.
func (s *Store) Keep(m *Memo, places map[string]events.Position) error {
	if m.empty() {
		return nil
	}
	return s.update(func(tx *bbolt.Tx) error {
		if err := keepRows(tx, m.Rows); err != nil {
			return err
		}
		for _, n := range m.Notes {
			b, err := tx.CreateBucketIfNotExists(hourBucket(inNotes, n.At/1000))
			if err != nil {
				return err
			}
			text, _ := json.Marshal(n) // it was JSON before
			if err := b.Put(n.Mark(), text); err != nil {
				return err
			}
		}
		return errors.Join(keepUses(tx, m.Uses), keepPlaces(tx, places))
	})
}

// keepRows adds rows to the seconds. It sorts those of each series.
func keepRows(tx *bbolt.Tx, all []Series) error {
	var c *bbolt.Cursor
	var hour int64
	var key []byte
	for _, series := range all {
		sortRows(series.Rows)
		for minute, rows := range byMinute(series.Rows) {
			if c == nil || hour != minute/60 {
				b, err := tx.CreateBucketIfNotExists(hourBucket(inSeconds, minute*60))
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

func keepPlaces(tx *bbolt.Tx, places map[string]events.Position) error {
	b, err := tx.CreateBucketIfNotExists(placesBucket)
	for shard, at := range places {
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
		if b := tx.Bucket(placesBucket); b != nil {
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
	var rowRoom [2]Row
	var textRoom [256]byte
	all := append(rowRoom[:0], rows...)
	if k, value := c.Seek(key); bytes.Equal(k, key) {
		earlier, err := decodeRows(value)
		if err != nil {
			return err
		}
		all = slices.Concat(earlier, rows)
	}
	return c.Bucket().Put(key, s2.Encode(nil, appendRows(textRoom[:0], reduce(all, step))))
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
	err = s.viewRows(func(tx *bbolt.Tx) (err error) {
		found, err = rowsIn(tx, span)
		return err
	})
	return found, err
}

func rowsIn(tx *bbolt.Tx, span *Span) (map[string][]Row, error) {
	found, prefix, step := make(map[string][]Row), []byte(span.SKU+"\x00"), max(span.Step, time.Second)
	for _, hour := range hours(tx, []byte{inMinutes, inSeconds}, span.From, span.To) {
		c := tx.Bucket(hour).Cursor()
		for k, v := c.Seek(prefix); bytes.HasPrefix(k, prefix); k, v = c.Next() {
			if minute := hourOf(hour).Unix() + 60*int64(k[len(k)-1]); hour[0] == inSeconds && (minute+60 <= span.From || minute >= span.To) {
				continue
			}
			rows, err := decodeRows(v)
			if err != nil {
				return nil, err
			}
			source := string(k[len(prefix) : len(k)-2])
			if rows = slices.DeleteFunc(rows, func(r Row) bool { return r.At < span.From || r.At >= span.To }); len(rows) > 0 {
				found[source] = append(found[source], reduce(rows, step)...)
			}
		}
	}
	for source := range found {
		found[source] = reduce(found[source], step)
	}
	return found, nil
}

// Notes gives the newest ones first.
func (s *Store) Notes(asked *Notes) (all []Note, err error) {
	if len(asked.Before) < len(MarkAt(0)) {
		return nil, errors.New("audit log cursor is too short")
	}
	err = s.view(func(tx *bbolt.Tx) error {
		from, to := MarkAt(asked.From*1000), int64(binary.BigEndian.Uint64(asked.Before)/1000)
		for _, hour := range slices.Backward(hours(tx, []byte{inNotes}, asked.From, to)) {
			c := tx.Bucket(hour).Cursor()
			var k, v []byte
			if next, _ := c.Seek(asked.Before); next == nil {
				k, v = c.Last()
			} else {
				k, v = c.Prev()
			}
			for ; bytes.Compare(k, from) >= 0 && len(all) < asked.Most; k, v = c.Prev() {
				if !asked.lists(string(k[min(len(k), len(from)):])) {
					continue
				}
				var n Note
				if err := json.Unmarshal(v, &n); err != nil {
					return fmt.Errorf("%w: %w", bbolterrors.ErrInvalid, err)
				}
				if asked.wants(&n) {
					all = append(all, n)
				}
			}
		}
		return nil
	})
	return all, err
}

// hours are the buckets of some kinds that have something of a time.
func hours(tx *bbolt.Tx, kinds []byte, from, to int64) (names [][]byte) {
	for _, kind := range kinds {
		c := tx.Cursor()
		for name, _ := c.Seek(hourBucket(kind, from)); len(name) == 5 && name[0] == kind && bytes.Compare(name, hourBucket(kind, to)) <= 0; name, _ = c.Next() {
			names = append(names, name)
		}
	}
	return names
}
