package history

import (
	"bytes"
	"context"
	"slices"
	"time"

	"go.etcd.io/bbolt"
)

// scanner reads the rows of a period for one SKU after another, in the order of their names. It keeps a cursor in each
// bucket, so a bucket without rows of a SKU costs only a comparison.
type scanner struct {
	period      Period
	stepSeconds int64
	sumsOnly    bool                     // See RowQuery.SumsOnly.
	isWanted    func(source string) bool // If it is set, the rows of other sources are skipped.
	cursors     []bucketCursor
	rowsRead    int
}

// bucketCursor is a position in a bucket of rows or daily totals.
type bucketCursor struct {
	cursor     *bbolt.Cursor
	kind       byte
	start      int64  // The start of the bucket's hour or day.
	key, value []byte // The key is empty before the first seek, and nil at the end.
}

// skipTo moves the cursor forward to the first key that is not lower than the given one.
func (c *bucketCursor) skipTo(key []byte) {
	if c.key != nil && bytes.Compare(c.key, key) < 0 {
		c.key, c.value = c.cursor.Seek(key)
	}
}

// newScanner returns a scanner for everything in a query except its SKU. It uses daily totals where they give the same
// result as rows.
func newScanner(tx *bbolt.Tx, query *RowQuery) *scanner {
	buckets := listRowBuckets(tx, query.period())
	if query.SumsOnly && query.Step >= day && query.Step%day == 0 {
		buckets = substituteDailyTotals(tx, buckets, query.period().whole(secondsPerDay))
	}
	return newBucketScanner(tx, query, buckets)
}

// newBucketScanner is like newScanner, but reads the named buckets, which must be sorted by time.
func newBucketScanner(tx *bbolt.Tx, query *RowQuery, buckets [][]byte) *scanner {
	s := &scanner{period: query.period(), stepSeconds: max(1, int64(query.Step/time.Second)), sumsOnly: query.SumsOnly}
	for _, name := range buckets {
		s.cursors = append(s.cursors, bucketCursor{
			cursor: tx.Bucket(name).Cursor(), kind: name[0], start: hourStart(name).Unix(), key: []byte{},
		})
	}
	return s
}

// listRowBuckets returns the names of the buckets of rows that overlap a period, sorted by time.
func listRowBuckets(tx *bbolt.Tx, period Period) [][]byte {
	names := listHourBuckets(tx, []byte{kindMinuteRows, kindSecondRows}, max(0, period.From), max(0, period.To-1))
	slices.SortStableFunc(names, func(a, b []byte) int { return bytes.Compare(a[1:], b[1:]) })
	return names
}

// skuAfter returns the next SKU in any of the buckets, or "" if there is none.
func (s *scanner) skuAfter(previous string) string {
	afterPrevious := []byte(previous + "\x01")
	var lowest []byte
	for i := range s.cursors {
		c := &s.cursors[i]
		c.skipTo(afterPrevious)
		if c.key != nil && (lowest == nil || bytes.Compare(c.key, lowest) < 0) {
			lowest = c.key
		}
	}
	return skuOfKey(lowest)
}

func skuOfKey(key []byte) string {
	sku, _, _ := bytes.Cut(key, []byte{0})
	return string(sku)
}

// read returns the rows of a SKU by source, summed by step. The SKU must sort after those of earlier calls.
func (s *scanner) read(ctx context.Context, sku string) (map[string][]Row, error) {
	found := make(map[string][]Row)
	prefix := []byte(sku + "\x00")
	for i := range s.cursors {
		c := &s.cursors[i]
		for c.skipTo(prefix); bytes.HasPrefix(c.key, prefix); c.key, c.value = c.cursor.Next() {
			if err := ctx.Err(); err != nil {
				return nil, err
			}
			source := c.key[len(prefix) : len(c.key)-2]
			if s.isWanted != nil && !s.isWanted(string(source)) {
				continue
			}
			if err := s.addValue(found, source, c); err != nil {
				return nil, err
			}
		}
	}
	for source := range found {
		found[source] = sumByStep(found[source], time.Duration(s.stepSeconds)*time.Second)
	}
	return found, nil
}

// addValue adds the rows at a cursor to those that were found for their source.
func (s *scanner) addValue(found map[string][]Row, source []byte, c *bucketCursor) error {
	switch c.kind {
	case kindDailyTotals:
		total, err := decodeDailyTotal(c.value)
		total.At = c.start
		s.addRow(found, source, &total)
		return err
	case kindSecondRows:
		minute := c.start + secondsPerMinute*int64(c.key[len(c.key)-1])
		if s.period.intersect(Period{minute, minute + secondsPerMinute}).isEmpty() {
			return nil
		}
	}
	rows, err := decodeRows(c.value)
	for i := range rows {
		row := &rows[i]
		if s.sumsOnly {
			row.Stock = nil
			row.Replenished = max(0, row.availableChange())
		}
		if s.period.contains(row.At) {
			s.addRow(found, source, row)
		}
	}
	return err
}

func (s *scanner) addRow(found map[string][]Row, source []byte, row *Row) {
	s.rowsRead++
	row.At = roundDown(row.At, s.stepSeconds)
	sums := found[string(source)]
	if last := len(sums) - 1; last >= 0 && sums[last].At == row.At {
		sums[last].add(row)
	} else {
		found[string(source)] = append(sums, *row)
	}
}
