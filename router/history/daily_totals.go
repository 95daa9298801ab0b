package history

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"time"

	"go.etcd.io/bbolt"
	bbolterrors "go.etcd.io/bbolt/errors"
)

// A daily total is the sum of the rows of one SKU and source in a UTC day.
const (
	// dailyTotalsDelay is how long after the end of a day its last rows have normally arrived.
	dailyTotalsDelay = 10 * time.Minute
	// defaultRowsPerBuild is about the number of rows that one transaction adds up. Other writes wait meanwhile.
	defaultRowsPerBuild = 20_000
	// finishedSequence is the sequence number of a bucket that has the totals of all SKUs.
	finishedSequence = 1
)

var errCorruptDailyTotal = fmt.Errorf("%w: malformed daily total", bbolterrors.ErrInvalid)

// dailyTotalsName returns the name of the bucket for the day that contains a time.
func dailyTotalsName(at int64) []byte {
	return hourBucketName(kindDailyTotals, roundDown(at, secondsPerDay))
}

func hasDailyTotals(tx *bbolt.Tx, at int64) bool {
	totals := tx.Bucket(dailyTotalsName(at))
	return totals != nil && totals.Sequence() == finishedSequence
}

// discardDailyTotals deletes the totals of the day that contains a time. Call it when the day gains or loses rows.
func discardDailyTotals(tx *bbolt.Tx, at int64) error {
	return deleteBucketIfExists(tx, dailyTotalsName(at))
}

// substituteDailyTotals replaces the sorted names of row buckets with those of the available totals for the given days.
func substituteDailyTotals(tx *bbolt.Tx, names [][]byte, days Period) [][]byte {
	for i, name := range names {
		if at := hourStart(name).Unix(); days.contains(at) && hasDailyTotals(tx, at) {
			names[i] = dailyTotalsName(at)
		}
	}
	return slices.CompactFunc(names, bytes.Equal)
}

// findDayWithoutTotals returns the start of the newest day that needs totals. It skips a day whose deletion has begun,
// because each further hour would discard them.
func findDayWithoutTotals(tx *bbolt.Tx, now time.Time) (start int64, found bool) {
	days := Period{int64(getStateNumber(tx, deletedBeforeKey)), now.Add(-dailyTotalsDelay).Unix()}.whole(secondsPerDay)
	for _, name := range slices.Backward(listRowBuckets(tx, days)) {
		if at := hourStart(name).Unix(); days.contains(at) && !hasDailyTotals(tx, at) {
			return roundDown(at, secondsPerDay), true
		}
	}
	return 0, false
}

// extendDailyTotals adds the totals of the next SKUs to a day, until it has read about maxRows rows.
func extendDailyTotals(ctx context.Context, tx *bbolt.Tx, start int64, maxRows int) error {
	totals, err := tx.CreateBucketIfNotExists(dailyTotalsName(start))
	if err != nil {
		return err
	}
	totals.FillPercent = sortedFillPercent
	lastKey, _ := totals.Cursor().Last()
	rows := newScanner(tx, &RowQuery{From: start, To: start + secondsPerDay, Step: day, SumsOnly: true})
	for sku := rows.skuAfter(skuOfKey(lastKey)); sku != ""; sku = rows.skuAfter(sku) {
		if rows.rowsRead >= maxRows {
			return nil
		}
		bySource, err := rows.read(ctx, sku)
		if err != nil {
			return err
		}
		for source, sums := range bySource {
			if err := totals.Put(appendRowKey(nil, Key{sku, source}, 0), encodeDailyTotal(&sums[0])); err != nil {
				return err
			}
		}
	}
	return totals.SetSequence(finishedSequence)
}

// unitCounts lists the numbers of a daily total in the order of their encoding.
func (r *Row) unitCounts() [8]*int64 {
	return [...]*int64{
		&r.Reserved, &r.Sold, &r.Released, &r.OnHandChange, &r.Returned, &r.RemovedFromCommitted, &r.WaitlistSetAsideDelta, &r.Replenished,
	}
}

// format9Numbers lists the numbers that format 9 has added, in the order of their encoding.
func (r *Row) format9Numbers() [4]*int64 {
	return [...]*int64{&r.SoldOutAt, &r.CheckedReserved, &r.PolicyDelta, &r.OtherMissedDemand}
}

// drawNumbers lists the numbers of the draw, in the order of their encoding.
func (r *Row) drawNumbers() [2]*int64 {
	return [...]*int64{&r.Draw.StartMillis, &r.Draw.Seconds}
}

// format9NumbersMarker precedes the numbers of format 9 in a daily total. No response code starts with this byte.
const format9NumbersMarker = 1

// encodeDailyTotal returns the unit counts as varints, followed by each response code, a zero byte and its count. The
// numbers of format 9 follow, unless all are zero. A draw comes last, if there is one. A long report decodes hundreds
// of totals for each SKU, for which JSON is too slow.
func encodeDailyTotal(total *Row) (b []byte) {
	counts := total.unitCounts()
	b = appendVarints(b, counts[:])
	for _, code := range slices.Sorted(maps.Keys(total.Responses)) {
		b = append(b, code...)
		b = append(b, 0)
		b = binary.AppendVarint(b, total.Responses[code])
	}
	numbers := total.format9Numbers()
	hasDraw := total.Draw != Draw{}
	if hasDraw || slices.ContainsFunc(numbers[:], func(n *int64) bool { return *n != 0 }) {
		b = appendVarints(append(b, format9NumbersMarker), numbers[:])
	}
	if hasDraw {
		draw := total.drawNumbers()
		b = appendVarints(b, draw[:])
	}
	return b
}

func appendVarints(b []byte, numbers []*int64) []byte {
	for _, n := range numbers {
		b = binary.AppendVarint(b, *n)
	}
	return b
}

// readVarints is the inverse of appendVarints. It returns the remaining bytes.
func readVarints(b []byte, numbers []*int64) ([]byte, error) {
	for _, field := range numbers {
		n, size := binary.Varint(b)
		if size <= 0 {
			return nil, errCorruptDailyTotal
		}
		*field = n
		b = b[size:]
	}
	return b, nil
}

func decodeDailyTotal(b []byte) (total Row, err error) {
	counts := total.unitCounts()
	if b, err = readVarints(b, counts[:]); err != nil {
		return Row{}, err
	}
	for len(b) > 0 && b[0] != format9NumbersMarker {
		code, rest, _ := bytes.Cut(b, []byte{0})
		count, size := binary.Varint(rest)
		if size <= 0 {
			return Row{}, errCorruptDailyTotal
		}
		total.Responses = total.Responses.plus(newResponseCounts(string(code), count))
		b = rest[size:]
	}
	if len(b) > 0 {
		numbers := total.format9Numbers()
		b, err = readVarints(b[1:], numbers[:])
	}
	if len(b) > 0 {
		draw := total.drawNumbers()
		_, err = readVarints(b, draw[:])
	}
	return total, err
}
