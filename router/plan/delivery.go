package plan

import (
	"time"

	"stockade/router/api"
)

// An inventory count includes every movement up to its own time. A delivery that is entered after such a count is added a
// second time, unless its own time shows that the count includes it. The initial stock of a SKU is a count too.

const (
	// recentCreationAge is the age of a SKU up to which a delivery of its whole stock is taken for a duplicate.
	recentCreationAge = 24 * time.Hour
	// creationTolerance covers the difference between the clocks of the shards, for a delivery that follows the creation at once.
	creationTolerance = 5 * time.Second
)

// objectToCountedDelivery objects to a delivery whose units the stock may already include. The plan must have its count notes.
func (p *Plan) objectToCountedDelivery(m *Movement) {
	object := func(format string, at api.Time) {
		p.Object(api.ObjectionMayBeCounted, format, p.Change.SKU, p.formatTime(at))
	}
	sku, countedAt := p.Before, p.Count.CountedAt
	switch {
	case IsOnDay(countedAt, m.Day):
		object("SKU %s was counted at %s, and the delivery has only that date. "+
			"Give its time of day, so that Stockade knows whether the count includes it.", countedAt)
	case p.Count.IncludesMovement:
	case p.Count.MayBeUntimed:
		object("SKU %s got a count without a time at %s, which may already include this delivery. "+
			"If the delivery arrived before that count, do not enter it. Otherwise, give its time.", api.Time(sku.Counts.UntimedAt))
	case p.Count.IsRecent:
		object("SKU %s was counted at %s, and that count may already include this delivery. "+
			"Give the time at which the delivery arrived.", countedAt)
	case countedAt >= sku.CreatedAt, sku.ReceivedUnits <= 0: // A count has replaced the initial stock, or there was none.
	case IsOnDay(sku.CreatedAt, m.Day):
		object("SKU %s was created at %s, and the delivery has only that date. "+
			"Give its time of day, so that Stockade knows whether the initial stock includes it.", sku.CreatedAt)
	case m.HappenedAt != 0 && !isWithin(creationTolerance, m.HappenedAt, sku.CreatedAt):
		object("SKU %s was created at %s, after this delivery arrived. "+
			"If its initial stock includes the delivery, do not enter it.", sku.CreatedAt)
	case m.Delta == sku.ReceivedUnits && isWithin(recentCreationAge, sku.CreatedAt, p.now):
		object("SKU %s was created at %s, and has received exactly as many units as this delivery has. "+
			"If they are the same units, do not enter the delivery.", sku.CreatedAt)
	}
}

// IsOnDay reports whether a time has the date of day, in the time zone of day. It returns false if either is zero.
func IsOnDay(at api.Time, day time.Time) bool {
	return at != 0 && !day.IsZero() && at.Time().In(day.Location()).Format(time.DateOnly) == day.Format(time.DateOnly)
}
