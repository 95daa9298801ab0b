package main

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"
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

// In these messages, the first argument is the quoted SKU. Commands are indented. A value that only staff know is a
// placeholder in capitals, so that the command fails if it is pasted unchanged.
const (
	notCreatedMessage = `the SKU does not exist in Stockade; create it, and run this command again:
  stockade sku put %[1]s --on-hand 0`

	deletedMessage = `the SKU was deleted in Stockade; create it with a sale that has ended, and run this command again:
  stockade sku put %[1]s --on-hand 0 --sale-ends-at %[2]s`

	reopenedMessage = `the SKU was deleted and created again, and its sale has not ended; end it, and run this command again:
  stockade sku set %[1]s --sale-ends-at %[2]s`

	recreatedMessage = `the SKU was deleted and created again, so Stockade no longer knows how many of the drop's %[2]d units were sold.
Count the sold units in your own orders of the deleted SKU. Leave out canceled and returned units that can be sold again.
The new SKU must have %[2]d minus that count, and has %[3]d. If these differ, replace UNITS with the number to add:
  stockade sku adjust %[1]s --delta UNITS --reason "unsold units of the deleted SKU"
Then replace SOLD with your count:
  drop settle %[1]s -SOLD external`

	policyMessage = `the SKU has a backorder limit ("Pre-order limit" in the console) or safety stock.
It can therefore sell more or fewer units than drop gave it. Set both to 0:
  stockade sku set %[1]s --backorder-limit 0 --safety-stock 0`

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

	missingMessage = `buyers have ordered %[2]d more than Stockade has. Either move the units from the stock table:
  drop give %[1]s %[2]d shortfall-%[3]d
Or list the orders, cancel UNITS of the order ID, and refund the buyer:
  stockade reservation find --sku %[1]s
  stockade reservation return ID %[1]s=UNITS --from unshipped`

	alsoMissingMessage = `buyers have ordered %d more than Stockade has. Correct the above first, and run "drop status" again`
)

// check returns an error that names each problem, or nil if there is none.
func (c comparison) check() error {
	sku := quote(c.sku.SKU)
	err := c.checkHandovers()
	if c.hasUnsuitablePolicy() {
		err = errors.Join(err, fmt.Errorf(policyMessage, sku))
	}
	switch {
	case c.missing() == 0:
		return err
	case err != nil: // The other remedies can change the missing units, so a command would be out of date.
		return errors.Join(err, fmt.Errorf(alsoMissingMessage, c.missing()))
	}
	return fmt.Errorf(missingMessage, sku, c.missing(), c.now().UnixMilli())
}

// checkHandovers returns an error that names a difference between the two systems and its remedy, or nil if they agree.
// It reports one difference at a time, because each remedy changes the figures of the later ones.
func (c comparison) checkHandovers() error {
	sku := quote(c.sku.SKU)
	switch {
	case c.isPending:
		return errors.New("a handover is unfinished; run the interrupted command again")
	case c.wasRecreated && !hasSaleEnded(c.sku):
		return fmt.Errorf(reopenedMessage, sku, currentTime())
	case c.wasRecreated:
		return fmt.Errorf(recreatedMessage, sku, c.handedOver, c.received)
	case c.surplus() > 0:
		return fmt.Errorf(surplusMessage, sku, c.surplus())
	case c.surplus() < 0:
		return fmt.Errorf(deficitMessage, sku, -c.surplus())
	}
	return nil
}

var plainWord = regexp.MustCompile(`^[\w.:/-]+$`)

// quote returns the SKU as one word of a shell command.
func quote(sku string) string {
	if plainWord.MatchString(sku) {
		return sku
	}
	return "'" + strings.ReplaceAll(sku, "'", `'\''`) + "'"
}

func currentTime() string { return time.Now().UTC().Format(time.RFC3339) }
