package clustercmd

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"

	"stockade/allocator"
	"stockade/router"
	"stockade/router/api"
	"stockade/shard/recovery"
)

// recoveryLists holds the lists that "cluster recover" writes beside its backup. docs/operations/backups.md describes
// their fields.
type recoveryLists struct {
	idSalt           allocator.IDSalt
	orders           []recovery.Order
	ordersPath       string
	stockChanges     []recovery.StockChange
	stockChangesPath string
}

func newRecoveryLists(r *recovery.Recovery, backupPath string) *recoveryLists {
	return &recoveryLists{
		idSalt:           router.IDSaltOf(r.Cluster.HashSecretKey()),
		orders:           r.OrdersToReenter(),
		ordersPath:       backupPath + ".orders.jsonl",
		stockChanges:     r.StockChanges(),
		stockChangesPath: backupPath + ".stock-changes.jsonl",
	}
}

func (l *recoveryLists) countMissingStockChanges() (count int) {
	for i := range l.stockChanges {
		if !l.stockChanges[i].InBackup {
			count++
		}
	}
	return count
}

type listedOrder struct {
	api.Reservation
	StatusInBackup string `json:"status_in_backup"`
}

func (l *recoveryLists) saveOrders() error {
	return saveJSONLines(l.ordersPath, l.orders, func(o *recovery.Order) any {
		listed := listedOrder{Reservation: router.ReservationDocument(l.idSalt, &o.Reservation), StatusInBackup: "missing"}
		if o.StatusInBackup != 0 {
			listed.StatusInBackup = o.StatusInBackup.String()
		}
		return listed
	})
}

type listedStockChange struct {
	At        api.Time `json:"at"`
	Change    string   `json:"change"`
	SKU       string   `json:"sku"`
	Units     int64    `json:"units"`
	Reference string   `json:"reference,omitempty"`
	InBackup  bool     `json:"in_backup"`
}

func (l *recoveryLists) saveStockChanges() error {
	return saveJSONLines(l.stockChangesPath, l.stockChanges, func(c *recovery.StockChange) any {
		return listedStockChange{
			At:        api.Time(c.At),
			Change:    c.Operation(),
			SKU:       string(c.SKU.SKU),
			Units:     int64(c.Units),
			Reference: c.Reference,
			InBackup:  c.InBackup,
		}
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
