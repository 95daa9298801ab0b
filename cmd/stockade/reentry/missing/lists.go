package missing

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"stockade/allocator"
	"stockade/router/api"
)

// The items of the lists, which "cluster recover" or a shop writes. docs/reference/backups.md describes their fields.

// maxStockChangeIDLen leaves room for a prefix in an idempotency key.
const maxStockChangeIDLen = 120

// ListItem has the field that all items share.
type ListItem struct {
	// BackupID identifies the backup with which "cluster recover" has compared the disks. A shop omits it.
	BackupID string `json:"backup_id,omitempty"`
}

// OrderItem is an item of a list of orders.
type OrderItem struct {
	ListItem
	api.Reservation
	StatusInBackup string `json:"status_in_backup"` // It only informs people, because Read has the backup itself.
}

// StockChangeItem is an item of a list of stock changes.
type StockChangeItem struct {
	ListItem
	ID        string   `json:"id"`
	At        api.Time `json:"at"`
	Change    string   `json:"change"`
	SKU       string   `json:"sku"`
	Units     int64    `json:"units"`
	Reference string   `json:"reference,omitempty"`
	InBackup  bool     `json:"in_backup"`
}

// TotalItem is an item of a list of the stock on hand.
type TotalItem struct {
	ListItem
	SKU    string `json:"sku"`
	OnHand *int64 `json:"on_hand"`
	// AsOf is the ID that a snapshot of the SKU would have. Without it, the item is newer than all events.
	AsOf string `json:"as_of,omitempty"`
}

// ErasureItem is an item of a list of erased buyers.
type ErasureItem struct {
	ListItem
	At      api.Time `json:"at,omitzero"`
	BuyerID string   `json:"erased_buyer_id"`
}

// checkBackupID rejects an item of another recovery.
func (c *collector) checkBackupID(item ListItem) error {
	if item.BackupID != "" && item.BackupID != fmt.Sprint(c.backup.header.BackupID) {
		return fmt.Errorf(`the list does not belong to the backup %s: pass the backup that "stockade cluster recover" wrote together with this list`,
			c.backup.path)
	}
	return nil
}

func (c *collector) addOrderItem(origin Origin, item *OrderItem) error {
	if err := c.countItem(origin, OrderList, item.ListItem); err != nil {
		return err
	}
	if item.BackupID == "" {
		c.isShopList[origin.File] = true
	}
	r := &item.Reservation
	c.backup.useRealSKUs(r)
	if r.Status != "" && r.Status != api.StatusConfirmed {
		return fmt.Errorf(`the order has the status %.20q: list only confirmed orders, and put canceled units in "returned"`, r.Status)
	}
	if _, err := c.backup.parseReservationID(r.ID); err != nil {
		return fmt.Errorf(`%w: use the ID that Stockade returned, or, if you never stored it and the backup lacks the order, `+
			`list the order's units as a negative "adjust" (see docs/reference/backups.md#lists-of-missing-changes)`, err)
	}
	order, err := c.sourcesOf(r)
	if err != nil {
		return err
	}
	state := &orderState{
		origin:        origin,
		isRecovered:   item.BackupID != "",
		isTruncated:   r.Truncated,
		omitsProgress: r.Shipped == nil && r.Returned == nil && r.Unshipped == nil,
	}
	if state.units, err = unitsOf(r); err != nil {
		return err
	}
	order.addTexts(origin, r)
	return order.addListState(state)
}

func (c *collector) addStockChangeItem(origin Origin, item *StockChangeItem) error {
	if err := c.countItem(origin, StockChangeList, item.ListItem); err != nil {
		return err
	}
	change := StockChange{
		Origin: origin, ID: item.ID, Kind: Kind(item.Change), At: item.At,
		SKU: c.backup.realSKU(item.SKU), Units: item.Units, Reference: item.Reference,
	}
	if err := change.validate(); err != nil {
		return err
	}
	isInBackup := item.InBackup
	if id, ok := parseEventID(item.ID); ok && c.backup.isOwn(id) {
		isInBackup = c.backup.contains(id)
		change.ID = id.String()
	} else if ok && item.BackupID == "" && item.At != 0 { // An exporter's tables keep the events from before an earlier restore.
		isInBackup = isInBackup || item.At < api.Time(c.backup.header.EarliestLogTime())
	}
	isUnprintable := func(r rune) bool { return r <= ' ' || r > '~' }
	switch {
	case isInBackup:
		return nil
	case change.ID == "" && change.canBeRepeated():
		return errors.New(`the stock change has no "id", without which it could be applied twice: ` +
			`add a unique one, or create the list again with "stockade cluster recover" of this version`)
	case len(change.ID) > maxStockChangeIDLen || strings.ContainsFunc(change.ID, isUnprintable):
		return fmt.Errorf(`"id" must have at most %d ASCII characters, without spaces`, maxStockChangeIDLen)
	}
	change.ID = cmp.Or(change.ID, "line "+origin.String())
	return c.addStockChange(change)
}

func (c *collector) addTotalItem(origin Origin, item *TotalItem) error {
	if err := c.countItem(origin, TotalList, item.ListItem); err != nil {
		return err
	}
	if item.OnHand == nil {
		return errors.New(`"on_hand" must be an integer`)
	}
	total := statedTotal{Total: Total{Origin: origin, SKU: c.backup.realSKU(item.SKU), OnHand: *item.OnHand}, position: afterAllEvents}
	id, ok := parseEventID(item.AsOf)
	if !ok && item.AsOf != "" {
		return errors.New(`"as_of" is not the ID of an event: omit it in your own list`)
	}
	if ok && c.backup.isOwn(id) {
		total.position = id.statePosition()
	}
	return c.addTotal(total)
}

func (c *collector) addErasureItem(origin Origin, item *ErasureItem) error {
	if err := c.countItem(origin, ErasureList, item.ListItem); err != nil {
		return err
	}
	return c.addErasure(origin, item.BuyerID, item.At)
}

// validate checks the fields other than the ID.
func (s *StockChange) validate() error {
	switch s.Kind {
	case KindRestock:
		if s.Units < 1 || s.Units > allocator.MaxQuantity {
			return fmt.Errorf(`the "units" of a restock must be from 1 to %d: use "adjust" for a loss`, allocator.MaxQuantity)
		}
	case KindAdjust:
		if s.Units == 0 || s.Units < -allocator.MaxQuantity || s.Units > allocator.MaxQuantity {
			return fmt.Errorf(`the "units" of an adjustment must be from -%[1]d to %[1]d, and not 0`, allocator.MaxQuantity)
		}
	case KindCount, KindMove, KindCreate, KindUpdate, KindDelete:
	default:
		return fmt.Errorf(`"change" is %.20q, but must be restock, adjust, count, move, create, update or delete`, s.Kind)
	}
	return cmp.Or(checkSKU(s.SKU), checkLength("reference", s.Reference, allocator.MaxReferenceLen))
}
