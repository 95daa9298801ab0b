package missing

import (
	"errors"
	"slices"

	"stockade/allocator"
	"stockade/router/api"
)

// timedErasure is the last erasure of a buyer. Each shard emits an event for the same erasure.
type timedErasure struct {
	Erasure
	at api.Time // It is zero if a shop's list omits the time.
}

func (c *collector) addErasure(origin Origin, buyerID string, at api.Time) error {
	if buyerID == "" {
		return errors.New("the ID of the erased buyer is empty")
	}
	if err := checkLength("erased_buyer_id", buyerID, allocator.MaxBuyerIDLen); err != nil {
		return err
	}
	if known, ok := c.erasures[buyerID]; !ok || at > known.at {
		c.erasures[buyerID] = timedErasure{Erasure{origin, buyerID}, at}
	}
	return nil
}

func (c *collector) finishErasures() {
	for _, e := range c.erasures {
		c.result.Erasures = append(c.result.Erasures, e.Erasure)
	}
	slices.SortFunc(c.result.Erasures, func(a, b Erasure) int { return compareOrigins(a.Origin, b.Origin) })
}

// removeErasedBuyer removes the buyer from an order if the buyer was erased. An exporter's file keeps such IDs, and the
// lists of a recovery do not. All sources must agree, because the buyer is part of the order's idempotency key.
//
// The repeated erasure would also reach an order that the buyer placed later, so that order loses its buyer too.
func (c *collector) removeErasedBuyer(order *Order) {
	erasure, ok := c.erasures[order.BuyerID]
	if !ok {
		return
	}
	order.BuyerID = ""
	if erasure.at != 0 && order.ConfirmedAt > erasure.at {
		c.list(Listed{Origin: order.Origin, Kind: KindErasedBuyer, At: order.ConfirmedAt, OrderID: order.ID,
			Description: "the buyer of order " + order.ID + " was erased and then ordered again: the order is re-entered without its buyer"})
	}
}
