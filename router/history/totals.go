package history

import (
	"context"
	"time"

	"go.etcd.io/bbolt"
)

// This file schedules the two kinds of totals: daily totals (daily_totals.go) and catalog totals (catalog_totals.go).
// Both are derived from the rows, and a reader uses the rows wherever totals are missing.

// buildSomeTotals adds missing totals in one short transaction. It reports whether it has added any.
func (s *Store) buildSomeTotals(now time.Time) (added bool, err error) {
	var build func(*bbolt.Tx) error
	err = s.view(func(tx *bbolt.Tx) error {
		if start, ok := findHourWithoutCatalogTotals(tx, now); ok {
			build = func(tx *bbolt.Tx) error { return buildCatalogTotals(context.Background(), tx, start) }
		} else if start, ok := findDayWithoutTotals(tx, now); ok {
			build = func(tx *bbolt.Tx) error { return extendDailyTotals(context.Background(), tx, start, s.rowsPerBuild) }
		}
		return nil
	})
	if err != nil || build == nil {
		return false, err
	}
	err = s.update(build)
	return err == nil, err
}
