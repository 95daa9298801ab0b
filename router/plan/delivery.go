package plan

import (
	"fmt"
	"time"

	"stockade/router/api"
)

// The stock on hand is the last count plus the movements after it. This file compares the time of a movement with that count.
// It objects only to a delivery whose time cannot decide, because a delivery that is added twice oversells.

const (
	// recentCountAge is how long after a count an undated delivery may still be one that the count includes.
	recentCountAge = 7 * 24 * time.Hour
	// creationTolerance covers the difference between two clocks, for a delivery that follows the creation at once.
	creationTolerance = 5 * time.Second
)

// SameDay says whether a delivery that has only a date arrived before or after the count of that day.
type SameDay string

// These constants are the values of the parameter same_day.
const (
	BeforeCount SameDay = "before"
	AfterCount  SameDay = "after"
)

// Includes reports whether the stock on hand already includes a movement that is reported now. A zero time means now.
func (s *State) Includes(happenedAt api.Time, isIncoming bool) bool {
	return happenedAt != 0 && (happenedAt <= api.Time(s.Counts.TimedAt) || isIncoming && happenedAt < s.InitialStockAt)
}

// dateDelivery returns the time at which a delivery is recorded, and objects if its paperwork cannot decide whether the stock
// includes it.
func (p *Plan) dateDelivery(m *Movement) api.Time {
	sku, at := p.Before, p.resolveDate(m)
	if m.IsNow || sku.Includes(at, true) {
		return at
	}
	bookedAt := api.Time(sku.Counts.UntimedAt)
	lastCountAt := max(api.Time(sku.Counts.TimedAt), bookedAt)
	switch isDated := at != 0; {
	case !isDated && lastCountAt != 0 && isWithin(recentCountAge, lastCountAt, p.now):
		p.objectToDelivery("SKU %s was counted at %s, and that count may already include this delivery. "+
			"Give the time at which the delivery arrived.", lastCountAt, api.HintOption{Name: "happened_at", Value: "TIME"})
	case isDated && at <= bookedAt:
		p.objectToDelivery("SKU %s got a count without a time at %s, after this delivery arrived. "+
			"If that count includes the delivery, do not enter it.", bookedAt)
	case isDated && sku.UnrecordedInitialStockAt != 0 && !isWithin(creationTolerance, at, sku.UnrecordedInitialStockAt):
		p.objectToDelivery("SKU %s was created at %s, after this delivery arrived. "+
			"If its initial stock includes the delivery, do not enter it.", sku.UnrecordedInitialStockAt)
	}
	return at
}

// objectToDelivery adds may-be-counted, unless the change allows it. format takes the SKU and eventAt. answers are the
// alternatives to the override.
func (p *Plan) objectToDelivery(format string, eventAt api.Time, answers ...api.HintOption) {
	const code = api.ObjectionMayBeCounted
	if !p.Change.mayMeet(code) || p.HasObjection(code) {
		return
	}
	objection := newObjection(code, p.Change.SKU, fmt.Sprintf(format, p.Change.SKU, eventAt))
	if answers != nil {
		objection.Hint = &api.Hint{Options: append(answers, api.HintOption{Name: "allow", Value: code})}
	}
	p.Objections = append(p.Objections, objection)
}

// resolveDate returns the time of a delivery. If it has only a date, and its SKU was counted or stocked on that day, the time
// depends on the user's answer. No override can take the place of that answer.
func (p *Plan) resolveDate(m *Movement) api.Time {
	sku := p.Before
	event, eventAt := "was counted", api.Time(max(sku.Counts.TimedAt, sku.Counts.UntimedAt))
	lastIncluded := eventAt
	if eventAt == 0 {
		event, eventAt = "got its initial stock", max(sku.InitialStockAt, sku.UnrecordedInitialStockAt)
		lastIncluded = eventAt - 1
	}
	switch {
	case !IsOnDay(eventAt, m.Day):
	case m.SameDay == BeforeCount:
		return min(m.HappenedAt, lastIncluded)
	case m.SameDay == AfterCount:
		return eventAt + 1
	default:
		question := newObjection(api.ObjectionMayBeCounted, sku.SKU, "SKU "+sku.SKU+" "+event+" at "+eventAt.String()+
			", and the delivery has only that date. Say whether it arrived before or after that time.")
		question.Hint = api.NewHint("same_day", string(BeforeCount), string(AfterCount))
		p.Objections = append(p.Objections, question)
	}
	return m.HappenedAt
}

// IsOnDay reports whether a time has the date of day, in the time zone of day. It returns false if either is zero.
func IsOnDay(at api.Time, day time.Time) bool {
	return at != 0 && !day.IsZero() && at.Time().In(day.Location()).Format(time.DateOnly) == day.Format(time.DateOnly)
}
