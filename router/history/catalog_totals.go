package history

import (
	"context"
	"slices"
	"time"

	"go.etcd.io/bbolt"
)

// catalogTotals contains sums over all SKUs, with one row for each source and minute. The SKU in their keys is empty.
type catalogTotals map[rowKey]*Row

func (t catalogTotals) add(source string, rows []Row) { t.addWithSign(source, rows, 1) }

func (t catalogTotals) subtract(source string, rows []Row) { t.addWithSign(source, rows, -1) }

func (t catalogTotals) addWithSign(source string, rows []Row, sign int64) {
	for i := range rows {
		r := &rows[i]
		sum := getOrCreateRow(t, rowKey{Key{Source: source}, roundDown(r.At, secondsPerMinute)})
		if sum.Responses == nil {
			sum.Responses = make(ResponseCounts)
		}
		for code, n := range r.Responses { // Row.add would copy the map for each row.
			sum.Responses[code] += sign * n
		}
		sum.Reserved += sign * r.Reserved
		sum.Sold += sign * r.Sold
		sum.Released += sign * r.Released
		sum.Returned += sign * r.Returned
		sum.OtherMissedDemand += sign * r.OtherMissedDemand
	}
}

// addStoredRows adds the rows of all SKUs in a period.
func (t catalogTotals) addStoredRows(ctx context.Context, tx *bbolt.Tx, period Period) error {
	rows := newScanner(tx, &RowQuery{From: period.From, To: period.To, Step: time.Minute})
	for sku := rows.skuAfter(""); sku != ""; sku = rows.skuAfter(sku) {
		bySource, err := rows.read(ctx, sku)
		if err != nil {
			return err
		}
		for source, minutes := range bySource {
			t.add(source, minutes)
		}
	}
	return nil
}

// save adds the sums to the stored totals. It skips the hours whose totals have not been built.
func (t catalogTotals) save(tx *bbolt.Tx) error {
	for key, sum := range t {
		stored := tx.Bucket(hourBucketName(kindCatalogTotals, key.at))
		if stored == nil {
			continue
		}
		sum.At = key.at
		if err := addRows(stored.Cursor(), appendRowKey(nil, key.Key, 0), []Row{*sum}, time.Minute); err != nil {
			return err
		}
	}
	return nil
}

// findHourWithoutCatalogTotals returns the start of an hour that the summary would have to read from the rows.
func findHourWithoutCatalogTotals(tx *bbolt.Tx, now time.Time) (start int64, found bool) {
	for _, hour := range slices.Backward(listHoursWithRows(tx, summaryPeriod(now))) {
		if tx.Bucket(hourBucketName(kindCatalogTotals, hour)) == nil {
			return hour, true
		}
	}
	return 0, false
}

// listHoursWithRows returns the starts of the hours that overlap a period and have rows.
func listHoursWithRows(tx *bbolt.Tx, period Period) (starts []int64) {
	for _, name := range listRowBuckets(tx, period) {
		starts = append(starts, hourStart(name).Unix())
	}
	return slices.Compact(starts)
}

// buildCatalogTotals creates the totals of an hour, normally just after its first rows. putRows keeps them up to date.
func buildCatalogTotals(ctx context.Context, tx *bbolt.Tx, start int64) error {
	if _, err := tx.CreateBucket(hourBucketName(kindCatalogTotals, start)); err != nil {
		return err
	}
	totals := make(catalogTotals)
	if err := totals.addStoredRows(ctx, tx, Period{start, start + secondsPerHour}); err != nil {
		return err
	}
	return totals.save(tx)
}

// readCatalogTotals returns the sums over all SKUs by source, with one row per hour. The period must start on a minute.
func readCatalogTotals(ctx context.Context, tx *bbolt.Tx, period Period) (map[string][]Row, error) {
	var built [][]byte
	unbuilt := make(catalogTotals)
	for _, hour := range listHoursWithRows(tx, period) {
		if name := hourBucketName(kindCatalogTotals, hour); tx.Bucket(name) != nil {
			built = append(built, name)
		} else if err := unbuilt.addStoredRows(ctx, tx, period.intersect(Period{hour, hour + secondsPerHour})); err != nil {
			return nil, err
		}
	}
	found, err := newBucketScanner(tx, &RowQuery{From: period.From, To: period.To, Step: time.Hour}, built).read(ctx, "")
	if err != nil {
		return nil, err
	}
	for _, series := range groupIntoSeries(unbuilt) {
		found[series.Source] = sumByStep(append(found[series.Source], series.Rows...), time.Hour)
	}
	return found, nil
}
