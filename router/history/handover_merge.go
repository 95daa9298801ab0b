package history

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/klauspost/compress/s2"
	"go.etcd.io/bbolt"

	"stockade/raftfsm/events"
)

// receivePage merges a page from another node into the store.
func (s *Store) receivePage(ctx context.Context, page *handoverPage) (*handoverReceipt, error) {
	if s.hasStartedHandover() {
		return nil, errNodeIsLeaving
	}
	if page.Batch == nil {
		return nil, errors.New("the page has no batch")
	}
	// Rows are added to those in the file. Every count that the page includes must therefore be in the file first.
	if s.entriesBehind(page.Counted) > 0 {
		s.recorder.Load().flushAndWait(ctx)
	}
	if behind := s.entriesBehind(page.Counted); behind > 0 {
		return &handoverReceipt{EntriesBehind: behind}, nil
	}
	s.receiveMu.Lock() // This waits for the batches that have arrived.
	err := s.flushBuffer()
	s.receiveMu.Unlock()
	if err != nil {
		return nil, err
	}
	return new(handoverReceipt), s.updateIfChanged(func(tx *bbolt.Tx) error {
		if err := ctx.Err(); err != nil { // The page may be older than the erasures that the store remembers.
			return err
		}
		s.recentErasures.applyTo(page.Batch.AuditRecords)
		return errors.Join(
			mergeRows(tx, page.Batch.Series),
			putInheritedPeriods(tx, page.Covered),
			putTokenUses(tx, page.Batch.TokenUses),
			putSKUListParts(tx, page.Batch.SKUListParts),
			putMissingAuditRecords(tx, page.Batch.AuditRecords),
		)
	})
}

// entriesBehind returns how many log entries the saved progress lacks to reach the given positions.
func (s *Store) entriesBehind(positions map[string]events.Position) (entries uint64) {
	for shard, position := range positions {
		if own := s.readProgress(shard).Next; own.Before(position) {
			entries += max(1, position.Index-own.Index)
		}
	}
	return entries
}

// mergeRows replaces the stored rows with the result that a reader would get from them and another copy. It keeps the
// totals consistent. The rows of each series must be sorted, and must be whole minutes of one hour.
func mergeRows(tx *bbolt.Tx, copies []Series) error {
	totals := make(catalogTotals)
	for _, series := range copies {
		if len(series.Rows) == 0 {
			continue
		}
		if err := mergeSeries(tx, series, totals); err != nil {
			return err
		}
	}
	return totals.save(tx)
}

// mergeSeries implements mergeRows for one series, and adds the differences to totals.
func mergeSeries(tx *bbolt.Tx, series Series, totals catalogTotals) error {
	at := series.Rows[0].At
	minuteList := rowList{tx, hourBucketName(kindMinuteRows, at), appendRowKey(nil, series.Key, 0)}
	minuteRows, err := minuteList.read()
	if err != nil {
		return err
	}
	hasChanged := false
	for minute, received := range byMinute(series.Rows) {
		secondList := rowList{tx, hourBucketName(kindSecondRows, at), appendRowKey(nil, series.Key, minute)}
		own, err := secondList.read()
		if err != nil {
			return err
		}
		startsMinute := func(row Row) bool { return row.At == minute*secondsPerMinute }
		if i := slices.IndexFunc(minuteRows, startsMinute); i >= 0 {
			own = sumByStep(slices.Insert(own, 0, minuteRows[i]), time.Second)
		}
		merged := mergeSource([][]Row{own, received})
		if bytes.Equal(appendRows(nil, merged), appendRows(nil, own)) {
			continue
		}
		hasChanged = true
		totals.subtract(series.Source, own)
		totals.add(series.Source, merged)
		minuteRows = slices.DeleteFunc(minuteRows, startsMinute)
		if len(merged) == 1 && startsMinute(merged[0]) { // The row needs no compaction later.
			minuteRows = append(minuteRows, merged[0])
			merged = nil
		}
		if err := secondList.replace(merged); err != nil {
			return err
		}
	}
	if !hasChanged {
		return nil
	}
	sortRows(minuteRows)
	return errors.Join(minuteList.replace(minuteRows), discardDailyTotals(tx, at))
}

// rowList is the place of a list of rows in the file. Neither the bucket nor the key has to exist.
type rowList struct {
	tx          *bbolt.Tx
	bucket, key []byte
}

func (l rowList) read() ([]Row, error) {
	if b := l.tx.Bucket(l.bucket); b != nil {
		if value := b.Get(l.key); value != nil {
			return decodeRows(value)
		}
	}
	return nil, nil
}

func (l rowList) replace(rows []Row) error {
	if len(rows) == 0 {
		if b := l.tx.Bucket(l.bucket); b != nil {
			return b.Delete(l.key)
		}
		return nil
	}
	b, err := l.tx.CreateBucketIfNotExists(l.bucket)
	if err != nil {
		return err
	}
	b.FillPercent = sortedFillPercent
	return b.Put(l.key, s2.Encode(nil, appendRows(nil, rows)))
}

// putMissingAuditRecords stores the records that the file lacks, or has with a buyer who was erased.
func putMissingAuditRecords(tx *bbolt.Tx, records []AuditRecord) error {
	return putAuditRecords(tx, slices.DeleteFunc(records, func(record AuditRecord) bool {
		b := tx.Bucket(hourBucketName(kindAuditRecords, record.At/1000))
		var own AuditRecord
		return b != nil && json.Unmarshal(b.Get(record.Cursor()), &own) == nil && !record.isErasedCopyOf(&own)
	}))
}

// inheritedPeriodsKey returns the key in stateBucket of the periods that were copied with the rows of a shard.
func inheritedPeriodsKey(shard string) []byte { return []byte("inherited " + shard) }

func readInheritedPeriods(tx *bbolt.Tx, shard string) (periods []Period) {
	_ = json.Unmarshal(getState(tx, inheritedPeriodsKey(shard)), &periods) // Most nodes do not have the key.
	return periods
}

// putInheritedPeriods adds to the inherited periods. It keeps only whole minutes, because two partial copies of a
// minute do not merge into a complete one.
func putInheritedPeriods(tx *bbolt.Tx, byShard map[string][]Period) (err error) {
	for shard, more := range byShard {
		periods := readInheritedPeriods(tx, shard)
		for _, p := range more {
			periods = append(periods, p.whole(secondsPerMinute))
		}
		periods = unite(periods)
		text, _ := json.Marshal(periods[max(0, len(periods)-maxCoveredPeriods):]) // It contains only numbers.
		err = errors.Join(err, putState(tx, inheritedPeriodsKey(shard), text))
	}
	return err
}
