package main

import (
	"errors"
	"fmt"
)

// describe says where the units are.
func (c comparison) describe() string {
	text := fmt.Sprintf("%s: %d in the table; in Stockade %d available, %d reserved, %d committed",
		c.sku.SKU, c.inTable, c.available(), c.levels.Reserved, c.levels.Committed)
	if c.levels.Reserved > 0 && hasSaleEnded(c.sku) {
		text += "\nSome buyers can still pay. Run take-back again when their reservations have ended."
	}
	return text
}

// In these messages, the first argument is the SKU, and the second is a number of units. Commands are indented.
const (
	policyMessage = `the SKU has a backorder limit or safety stock, so it does not sell exactly its units; set both to 0:
  stockade sku set %[1]s --backorder-limit 0 --safety-stock 0`

	recreatedMessage = `the SKU was deleted and created again, so Stockade no longer knows how many units the drop sold.
The drop had %[2]d. Subtract the units of your orders, and give the SKU exactly the rest with "stockade sku adjust".
Then run the last line of "drop status", which is now:
  drop settle %[1]s %[3]d external`

	surplusMessage = `the SKU has %[2]d more in Stockade than drop gave it, for example after a restock, a count or a move.
This surplus can be sold, and take-back leaves it in Stockade. "stockade sku changes %[1]s" shows who added it.
If the units are among those in the stock table, subtract them there:
  drop settle %[1]s %[2]d table
If they are new goods, or came from another SKU, leave the table as it is:
  drop settle %[1]s %[2]d external
If they do not exist, remove them:
  stockade sku adjust %[1]s --delta -%[2]d --allow-negative --reason "not handed over"`

	deficitMessage = `the SKU has %[2]d fewer in Stockade than drop gave it, for example after a removal, a count or a move.
Neither system sells these units. "stockade sku changes %[1]s" shows who removed them.
If the units belong in the stock table, add them there:
  drop settle %[1]s -%[2]d table
If they are lost, or went to another SKU, leave the table as it is:
  drop settle %[1]s -%[2]d external
If they belong in the drop, put them back:
  stockade sku adjust %[1]s --delta %[2]d --reason "not taken back"`

	missingMessage = `buyers have ordered %[2]d more than Stockade has. Cancel orders, or give the units from the stock table:
  drop give %[1]s %[2]d shortfall-%[3]d`
)

// check returns an error that names a difference between the two systems and its remedy, or nil if they agree. It
// reports one problem at a time, because each remedy changes the figures of the later ones.
func (c comparison) check() error {
	sku := c.sku.SKU
	switch {
	case c.isPending:
		return errors.New("a handover is unfinished; run the interrupted command again")
	case c.wasRecreated:
		return fmt.Errorf(recreatedMessage, sku, c.handedOver, c.surplus())
	case c.surplus() > 0:
		return fmt.Errorf(surplusMessage, sku, c.surplus())
	case c.surplus() < 0:
		return fmt.Errorf(deficitMessage, sku, -c.surplus())
	case c.hasUnsuitablePolicy():
		return fmt.Errorf(policyMessage, sku)
	case c.missing() > 0:
		return fmt.Errorf(missingMessage, sku, c.missing(), c.now().UnixMilli())
	}
	return nil
}
