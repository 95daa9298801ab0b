package history

import (
	"bytes"
	"encoding/binary"
	"errors"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.etcd.io/bbolt"
)

// Sales data and audit records share one file. While the file is below its size limit, data expires only by age.
// When the file is full, only the kind of data that exceeds its own part of the limit has to shrink.
const (
	// secondRowsRetention is how long sales data has a row per second.
	secondRowsRetention = 24 * time.Hour
	// historyRetention is how long sales data and audit records are retained.
	historyRetention = 60 * 24 * time.Hour
	// The audit records and their SKU lists are each guaranteed 1/auditLogSizeDivisor of the limit. The rest is
	// guaranteed to the sales data.
	auditLogSizeDivisor = 4
	// The current hour keeps its rows per second, even in a full file, while they take at most
	// 1/currentHourSizeDivisor of the limit.
	currentHourSizeDivisor = 4
	// One transaction compacts or trims about 1/transactionSizeDivisor of the limit, because it holds those pages
	// in memory and the recorder counts nothing meanwhile.
	transactionSizeDivisor = 32
	// maxTransactionBytes replaces that share in a large file.
	maxTransactionBytes = 8 << 20
)

// cleanup is one transaction that shrinks an hour of the file.
type cleanup func(*bbolt.Tx) error

// EnforceRetention compacts and deletes data until the store is within its limits of age and size.
func (s *Store) EnforceRetention(now time.Time) error {
	earlyDeletions := s.metrics.deletedForSize
	if s.isLimitedByDisk {
		earlyDeletions = s.metrics.deletedForSpace
	}
	for {
		isDone, err := s.cleanUpOnce(now, s.maxBytes, earlyDeletions)
		if err != nil {
			return err
		}
		if isDone && s.isLimitedByDisk && s.canPunchHoles() {
			return s.holdFileAtGrowthLimit()
		}
		if isDone {
			return s.shrinkFileIfOversized(now)
		}
	}
}

// cleanUpOnce runs the most urgent cleanup. It returns true if no cleanup is needed.
func (s *Store) cleanUpOnce(now time.Time, maxBytes int64, earlyDeletions prometheus.Counter) (isDone bool, err error) {
	var next cleanup
	var deletesEarly bool
	err = s.view(func(tx *bbolt.Tx) error {
		next, deletesEarly = s.nextCleanup(tx, now, maxBytes)
		return nil
	})
	if err != nil || next == nil {
		return err == nil, err
	}
	err = s.update(next)
	if err == nil && deletesEarly {
		earlyDeletions.Inc()
	}
	return false, err
}

// nextCleanup returns the most urgent cleanup, or nil if none is needed. It also reports whether the cleanup deletes data
// that has not expired.
func (s *Store) nextCleanup(tx *bbolt.Tx, now time.Time, maxBytes int64) (next cleanup, deletesEarly bool) {
	seconds := oldestHourBucket(tx, kindSecondRows)
	minutes := oldestHourBucket(tx, kindMinuteRows)
	records := oldestHourBucket(tx, kindAuditRecords)
	skuLists := oldestHourBucket(tx, kindSKULists)
	step := min(maxBytes/transactionSizeDivisor, maxTransactionBytes)
	switch {
	case isHourOlderThan(seconds, secondRowsRetention, now):
		return compactHourToMinutes(seconds, step), false
	case isHourOlderThan(minutes, historyRetention, now):
		return deleteSalesHour(minutes), false
	case isHourOlderThan(records, historyRetention, now):
		return deleteHour(records), false
	case isHourOlderThan(skuLists, historyRetention, now):
		return deleteHour(skuLists), false
	case bytesInUse(tx) <= maxBytes:
		return nil, false
	case bytesOfKind(tx, kindAuditRecords) > maxBytes/auditLogSizeDivisor:
		return trimOldest(records, step), true
	case bytesOfKind(tx, kindSKULists) > maxBytes/auditLogSizeDivisor:
		return trimOldest(skuLists, step), true
	case isHourOlderThan(seconds, 0, now), bytesOfKind(tx, kindSecondRows) > maxBytes/currentHourSizeDivisor:
		return compactHourToMinutes(seconds, step), true
	case minutes != nil:
		s.log.Warn("deleting the oldest hour of the sales history early; raise --sales-history-size or free up disk space",
			"hour", hourStart(minutes), "limit_bytes", maxBytes)
		return deleteSalesHour(minutes), true
	}
	return nil, false
}

// oldestHourBucket returns the name of the oldest bucket of a kind, or nil if there is none.
func oldestHourBucket(tx *bbolt.Tx, kind byte) []byte {
	name, _ := tx.Cursor().Seek([]byte{kind})
	if len(name) != 5 || name[0] != kind {
		return nil
	}
	return bytes.Clone(name)
}

// isHourOlderThan reports whether the hour of a bucket ended more than age before now. It returns false for a nil name.
func isHourOlderThan(name []byte, age time.Duration, now time.Time) bool {
	return name != nil && hourStart(name).Add(time.Hour+age).Before(now)
}

// hourStart returns the start of the hour that a bucket name stands for.
func hourStart(name []byte) time.Time {
	return time.Unix(int64(binary.BigEndian.Uint32(name[1:]))*3600, 0)
}

// bytesInUse returns the size of the file without its free pages.
func bytesInUse(tx *bbolt.Tx) int64 {
	stats := tx.DB().Stats()
	return tx.Size() - int64(stats.FreePageN+stats.PendingPageN)*int64(tx.DB().Info().PageSize)
}

// bytesOfKind returns the size of all hour buckets of a kind. It visits all their pages, so call it only for a full
// file.
func bytesOfKind(tx *bbolt.Tx, kind byte) (size int64) {
	for _, hour := range listHourBuckets(tx, []byte{kind}, 0, endOfTime) {
		stats := tx.Bucket(hour).Stats()
		size += int64(stats.BranchAlloc + stats.LeafAlloc + stats.InlineBucketInuse)
	}
	return size
}

func deleteHour(hour []byte) cleanup {
	return func(tx *bbolt.Tx) error { return tx.DeleteBucket(hour) }
}

// deleteSalesHour deletes an hour of rows per minute, and the totals that include them.
func deleteSalesHour(hour []byte) cleanup {
	start := hourStart(hour).Unix()
	return func(tx *bbolt.Tx) error {
		return errors.Join(
			tx.DeleteBucket(hour),
			deleteBucketIfExists(tx, hourBucketName(kindCatalogTotals, start)),
			discardDailyTotals(tx, start),
			noteDeletedBefore(tx, start+secondsPerHour),
		)
	}
}

// noteDeletedBefore records that the node no longer covers anything before a time.
func noteDeletedBefore(tx *bbolt.Tx, at int64) error {
	return putStateNumber(tx, deletedBeforeKey, max(uint64(at), getStateNumber(tx, deletedBeforeKey)))
}

func deleteBucketIfExists(tx *bbolt.Tx, name []byte) error {
	if tx.Bucket(name) == nil {
		return nil
	}
	return tx.DeleteBucket(name)
}

// trimOldest deletes the oldest audit records or SKU lists of an hour, until it has deleted size bytes or the whole
// hour.
func trimOldest(hour []byte, size int64) cleanup {
	return func(tx *bbolt.Tx) error {
		records := tx.Bucket(hour)
		if records == nil { // The file was corrupt, and has been replaced.
			return nil
		}
		var keys [][]byte
		c := records.Cursor()
		key, record := c.First()
		for remaining := size; key != nil && remaining > 0; key, record = c.Next() {
			keys = append(keys, key)
			remaining -= int64(len(key) + len(record))
		}
		if key == nil {
			return tx.DeleteBucket(hour)
		}
		return deleteKeys(records, keys)
	}
}

// compactHourToMinutes replaces about size bytes of an hour's rows per second with rows per minute. An hour can have
// rows of both kinds, which readers add up.
func compactHourToMinutes(hour []byte, size int64) cleanup {
	return func(tx *bbolt.Tx) error {
		seconds := tx.Bucket(hour)
		if seconds == nil { // The file was corrupt, and has been replaced.
			return nil
		}
		minutes, err := tx.CreateBucketIfNotExists(append([]byte{kindMinuteRows}, hour[1:]...))
		if err != nil {
			return err
		}
		minutes.FillPercent = sortedFillPercent
		var keys [][]byte
		from, to := seconds.Cursor(), minutes.Cursor()
		key, value := from.First()
		for remaining := size; key != nil && remaining > 0; {
			series := key[:len(key)-1] // The SKU and the source, without the minute.
			var rows []Row
			for ; bytes.HasPrefix(key, series); key, value = from.Next() {
				more, err := decodeRows(value)
				if err != nil {
					return err
				}
				rows = append(rows, more...)
				keys = append(keys, key)
				remaining -= int64(len(key) + len(value))
			}
			if err := addRows(to, append(bytes.Clone(series), 0), rows, time.Minute); err != nil {
				return err
			}
		}
		if key == nil {
			return tx.DeleteBucket(hour)
		}
		return deleteKeys(seconds, keys)
	}
}

func deleteKeys(b *bbolt.Bucket, keys [][]byte) error {
	for _, key := range keys {
		if err := b.Delete(key); err != nil {
			return err
		}
	}
	return nil
}
