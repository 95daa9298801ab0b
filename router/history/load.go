package history

import (
	"errors"
	"slices"
	"strconv"
	"time"

	"go.etcd.io/bbolt"

	"stockade/raftfsm/events"
)

// This file fills a store that no node is using, for tests and benchmarks that need months of history.

// LoadHour adds series as rows per minute, and sorts them in place. All rows must be in one hour. The store no longer
// calls fsync afterward.
func (s *Store) LoadHour(all []Series) error {
	if len(all) == 0 {
		return nil
	}
	// The rows of one second must keep their order, because the last one determines the stock levels.
	slices.SortStableFunc(all, func(a, b Series) int { return a.compare(b.Key) })
	s.db.Load().NoSync = true
	return s.update(func(tx *bbolt.Tx) error {
		minutes, err := tx.CreateBucketIfNotExists(hourBucketName(kindMinuteRows, all[0].Rows[0].At))
		if err != nil {
			return err
		}
		minutes.FillPercent = sortedFillPercent
		cursor := minutes.Cursor()
		for _, series := range joinSortedSeries(all) {
			if err := addRows(cursor, appendRowKey(nil, series.Key, 0), series.Rows, time.Minute); err != nil {
				return err
			}
		}
		return nil
	})
}

// FinishLoad builds all totals, and records that the store covers a period for all shards. LoadHour must not
// be called afterward.
func (s *Store) FinishLoad(covered Period, shardCount int) error {
	var err error
	for added := true; added; {
		added, err = s.buildSomeTotals(time.Now())
	}
	if err != nil {
		return err
	}
	progress := make(map[string]*shardProgress)
	for shard := range shardCount {
		progress[strconv.Itoa(shard)] = &shardProgress{Next: events.Position{Index: 1}, Covered: []Period{covered}}
	}
	return s.update(func(tx *bbolt.Tx) error {
		return errors.Join(putProgress(tx, progress), putState(tx, pullPlanKey, nil)) // The store needs no copy.
	})
}
