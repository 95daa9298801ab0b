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
	ordersSuffix       = ".orders.jsonl"
	stockChangesSuffix = ".stock-changes.jsonl"
	totalsSuffix       = ".on-hand.jsonl"
	erasuresSuffix     = ".erasures.jsonl"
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
	return l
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
	return errors.Join(l.saveOrders(), l.saveStockChanges(), l.saveTotals(), l.saveErasures())
}

func (l *recoveryLists) saveOrders() error {
	return saveJSONLines(l.backupPath+ordersSuffix, l.orders, func(o *recovery.Order) any {
		item := missing.OrderItem{ListItem: l.common, Reservation: router.ReservationDocument(l.idSalt, &o.Reservation), StatusInBackup: "missing"}
		if o.StatusInBackup != 0 {
			item.StatusInBackup = o.StatusInBackup.String()
		}
		return item
	})
}

func (l *recoveryLists) saveStockChanges() error {
	return saveJSONLines(l.backupPath+stockChangesSuffix, l.stockChanges, func(c *recovery.StockChange) any {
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
	return saveJSONLines(l.backupPath+totalsSuffix, l.totals, func(t *recovery.Total) any {
		asOf := missing.EventID{Cluster: l.cluster, Shard: t.Anchor, Position: events.Position{Index: t.Index}, IsSnapshot: true}
		return missing.TotalItem{ListItem: l.common, SKU: string(t.SKU), OnHand: new(int64(t.OnHand)), AsOf: asOf.String()}
	})
}

func (l *recoveryLists) saveErasures() error {
	return saveJSONLines(l.backupPath+erasuresSuffix, l.erasures, func(e *recovery.Erasure) any {
		return missing.ErasureItem{ListItem: l.common, At: api.Time(e.At), BuyerID: e.BuyerID}
	})
}

// saveJSONLines writes a file with the document of one item on each line.
func saveJSONLines[T any](path string, items []T, document func(*T) any) error {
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
	}, nil)
	if err != nil {
		return fmt.Errorf("cannot save %s: %w", path, err)
	}
	return nil
}
