package clustercmd

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"

	"stockade/allocator"
	"stockade/cmd/stockade/reentry/missing"
	"stockade/raftfsm/events"
	"stockade/router"
	"stockade/router/api"
	"stockade/shard/recovery"
)

// These suffixes follow the name of the backup in the names of the lists.
const (
	ordersSuffix       = "." + string(missing.OrderList) + ".jsonl"
	stockChangesSuffix = "." + string(missing.StockChangeList) + ".jsonl"
	totalsSuffix       = "." + string(missing.TotalList) + ".jsonl"
	erasuresSuffix     = "." + string(missing.ErasureList) + ".jsonl"
	endsSuffix         = missing.EndsSuffix
)

// recoveryLists holds the lists that "cluster recover" writes beside its backup. Package missing defines their items.
type recoveryLists struct {
	backupPath string
	common     missing.ListItem
	idSalt     allocator.IDSalt
	cluster    uint32 // The first part of an event's ID.

	orders       []recovery.Order
	stockChanges []recovery.StockChange
	totals       []recovery.Total
	erasures     []recovery.Erasure
	ends         []missing.ShardEnd
}

func newRecoveryLists(r *recovery.Recovery, backupPath string) *recoveryLists {
	l := &recoveryLists{
		backupPath:   backupPath,
		idSalt:       router.IDSaltOf(r.Cluster.HashSecretKey()),
		cluster:      router.ClusterChecksumOf(r.Cluster.ID),
		orders:       r.OrdersToReenter(),
		stockChanges: r.StockChanges(),
		totals:       r.Totals(),
		erasures:     r.Erasures(),
	}
	if r.Header != nil {
		l.common.BackupID = strconv.FormatUint(r.Header.BackupID, 10)
	}
	for i := range r.ActiveShards() {
		item := missing.ShardEnd{Shard: allocator.ShardID(i)}
		if end, ok := r.Shards[i].End(); ok {
			item.EndsAt = api.Time(end.At)
			item.AsOf = l.snapshotID(item.Shard, end.Index)
			item.CompleteFrom = end.CompleteFrom
		}
		l.ends = append(l.ends, item)
	}
	return l
}

// snapshotID returns the ID that an event in a snapshot of a shard would have.
func (l *recoveryLists) snapshotID(shard allocator.ShardID, index uint64) string {
	return missing.EventID{Cluster: l.cluster, Shard: shard, Position: events.Position{Index: index}, IsSnapshot: true}.String()
}

func (l *recoveryLists) countMissingStockChanges() (count int) {
	for i := range l.stockChanges {
		if !l.stockChanges[i].InBackup {
			count++
		}
	}
	return count
}

func (l *recoveryLists) saveAll() error {
	return errors.Join(l.saveOrders(nil), l.saveStockChanges(), l.saveTotals(), l.saveErasures(), l.saveEnds())
}

// saveOrders saves the list of orders. whenComplete is the check of cli.SaveFileAtomically.
func (l *recoveryLists) saveOrders(whenComplete func(file string) error) error {
	return saveJSONLines(l.backupPath+ordersSuffix, l.orders, whenComplete, func(o *recovery.Order) any {
		item := missing.OrderItem{ListItem: l.common, Reservation: router.ReservationDocument(l.idSalt, &o.Reservation), StatusInBackup: "missing"}
		if o.StatusInBackup != 0 {
			item.StatusInBackup = o.StatusInBackup.String()
		}
		return item
	})
}

func (l *recoveryLists) saveStockChanges() error {
	return saveJSONLines(l.backupPath+stockChangesSuffix, l.stockChanges, nil, func(c *recovery.StockChange) any {
		return missing.StockChangeItem{
			ListItem:  l.common,
			ID:        missing.EventID{Cluster: l.cluster, Shard: c.Shard, Position: c.Position}.String(),
			At:        api.Time(c.At),
			Change:    c.Operation(),
			SKU:       string(c.SKU.SKU),
			Units:     int64(c.Units),
			Reference: c.Reference,
			InBackup:  c.InBackup,
		}
	})
}

func (l *recoveryLists) saveTotals() error {
	return saveJSONLines(l.backupPath+totalsSuffix, l.totals, nil, func(t *recovery.Total) any {
		return missing.TotalItem{ListItem: l.common, SKU: string(t.SKU), OnHand: new(int64(t.OnHand)), AsOf: l.snapshotID(t.Anchor, t.Index)}
	})
}

func (l *recoveryLists) saveErasures() error {
	return saveJSONLines(l.backupPath+erasuresSuffix, l.erasures, nil, func(e *recovery.Erasure) any {
		return missing.ErasureItem{ListItem: l.common, At: api.Time(e.At), BuyerID: e.BuyerID}
	})
}

func (l *recoveryLists) saveEnds() error {
	item := missing.EndsItem{ListItem: l.common, Shards: l.ends, ListSizes: map[missing.ListName]int{
		missing.OrderList:       len(l.orders),
		missing.StockChangeList: len(l.stockChanges),
		missing.TotalList:       len(l.totals),
		missing.ErasureList:     len(l.erasures),
	}}
	return saveJSONLines(l.backupPath+endsSuffix, []missing.EndsItem{item}, nil, func(item *missing.EndsItem) any { return item })
}

// saveJSONLines writes a file with the document of one item on each line.
func saveJSONLines[T any](path string, items []T, whenComplete func(file string) error, document func(*T) any) error {
	err := saveOutput(path, func(w io.Writer) error {
		buffered := bufio.NewWriter(w)
		encoder := json.NewEncoder(buffered)
		encoder.SetEscapeHTML(false)
		for i := range items {
			if err := encoder.Encode(document(&items[i])); err != nil {
				return err
			}
		}
		return buffered.Flush()
	}, whenComplete)
	if err != nil {
		return fmt.Errorf("cannot save %s: %w", path, err)
	}
	return nil
}
