package history

import (
	"strconv"
	"testing"
	"time"

	"go.etcd.io/bbolt"
)

func TestLoadHourKeepsLastStockOfSecond(t *testing.T) {
	const shards, sales = 4, 100
	store := newTestCluster(t, 1).nodes["n1"].store
	at := roundDown(time.Now().Unix(), secondsPerDay) - 2*secondsPerDay
	var all []Series
	for sale := range int64(sales) {
		for shard := range shards {
			row := Row{At: at, Reserved: 1, Sold: 1, Stock: &ShardStock{Committed: sale + 1}}
			all = append(all, Series{Key{"hat", strconv.Itoa(shard)}, []Row{row}})
		}
	}
	noError(t, store.LoadHour(all))
	noError(t, store.view(func(tx *bbolt.Tx) error {
		for shard := range shards {
			key := appendRowKey(nil, Key{"hat", strconv.Itoa(shard)}, 0)
			rows, err := decodeRows(tx.Bucket(hourBucketName(kindMinuteRows, at)).Get(key))
			noError(t, err)
			if got := rows[0].Stock.Committed; got != sales {
				t.Errorf("shard %d ends with %d committed units, want %d", shard, got, sales)
			}
		}
		return nil
	}))
}
