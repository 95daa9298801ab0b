package history

import (
	"cmp"
	"context"
	"maps"
	"math"
	"time"

	"stockade/router/api"
	"stockade/shard/shardrpc"
)

// In a draw, buyers whose turn comes after the sellout see that the SKU is gone, and send no request. Turns are random,
// so the buyers before the sellout are a sample from which this file estimates the demand of the others.

// minDrawSample is the number of reservations that an estimate needs. With fewer, it mostly reflects the luck of the buyers.
const minDrawSample = 10

// Draw is the schedule of a draw. The zero value means no draw.
type Draw struct {
	StartMillis int64 `json:"t,omitempty"` // The start in Unix milliseconds.
	Seconds     int64 `json:"s,omitempty"`
}

// period returns the seconds that overlap the draw.
func (d Draw) period() Period {
	if d.Seconds == 0 {
		return Period{}
	}
	return Period{d.StartMillis / 1000, (d.StartMillis+999)/1000 + d.Seconds}
}

// laterDraw returns the draw that starts later, or the longer one of two that start together.
func laterDraw(a, b Draw) Draw {
	if cmp.Or(cmp.Compare(a.StartMillis, b.StartMillis), cmp.Compare(a.Seconds, b.Seconds)) < 0 {
		return b
	}
	return a
}

// SellOuts describes the sellouts of a SKU in the period of a report.
type SellOuts struct {
	FirstAt  int64 // The Unix second of the first sellout, or 0.
	LastDraw Draw  // See Row.Draw.
}

// DrawEstimate describes the sellout of a draw. It is zero if there is no estimate.
type DrawEstimate struct {
	SoldOutAt   int64 // The Unix second of the draw's first sellout.
	MissedUnits int64 // The estimated units that the buyers with a later turn missed.
}

// EstimateDraw returns the estimate for the last draw of a SKU that sold out within a period. If the sellouts were stored
// without a draw, it uses the draw in the SKU's current policy. The estimate does not depend on the period's boundaries.
// It skips the nodes that the caller found unreachable, because a report would otherwise wait for them once per SKU.
func (r *Recorder) EstimateDraw(
	ctx context.Context, sku *api.SKU, period Period, sellOuts SellOuts, unreachable []string,
) DrawEstimate {
	schedule := cmp.Or(sellOuts.LastDraw, Draw{StartMillis: int64(sku.SaleStartsAt), Seconds: sku.DrawSeconds})
	draw := schedule.period()
	if sellOuts.FirstAt == 0 || draw.intersect(Period{sellOuts.FirstAt, period.To}).isEmpty() {
		return DrawEstimate{}
	}
	// The caller's query has flushed the counts. The step bounds the rows, so this query claims no memory and cannot fail.
	query := RowQuery{
		SKU: sku.SKU, From: roundDown(draw.From, secondsPerMinute), To: draw.To,
		Step: time.Second, SkipFlush: true, SumsOnly: true,
	}
	if schedule.Seconds > secondsPerHour {
		query.Step = time.Minute
	}
	parts, _, _ := r.fetchInParts(query.period(), func(part Period) ([]response, []string, error) {
		nodes := maps.Clone(r.cfg.Nodes())
		for _, id := range unreachable {
			delete(nodes, shardrpc.NodeID(id))
		}
		query.From, query.To = part.From, part.To
		all, failed := decodeResponses(callNodes(ctx, nodes, request{Rows: &query}))
		return all, failed, nil
	})
	var rows []Row
	for _, series := range mergeParts(parts, query.Step) {
		rows = append(rows, series...)
	}
	if estimate := estimateFromRows(schedule, rows); period.contains(estimate.SoldOutAt) {
		return estimate
	}
	return DrawEstimate{}
}

// estimateFromRows estimates the missed demand of a draw from the rows of all sources, in any order.
func estimateFromRows(schedule Draw, rows []Row) DrawEstimate {
	draw := schedule.period()
	var soldOutAt int64
	for i := range rows {
		if draw.contains(rows[i].SoldOutAt) {
			soldOutAt = earliest(soldOutAt, rows[i].SoldOutAt)
		}
	}
	if soldOutAt == 0 {
		return DrawEstimate{}
	}
	reserved := reservedIn(rows, Period{draw.From, soldOutAt + 1})
	if firstMinute := roundDown(draw.From, secondsPerMinute); !hasRowsPerSecond(rows, firstMinute) {
		reserved += reservedIn(rows, Period{firstMinute, draw.From}) // A row per minute can begin before the draw.
	}
	if sampleSize(rows, reserved) < minDrawSample {
		return DrawEstimate{}
	}
	// Only the second of the sellout is known, so assume the middle of its part within the draw.
	length := float64(schedule.Seconds)
	elapsed := time.Unix(soldOutAt, 0).Sub(time.UnixMilli(schedule.StartMillis)).Seconds()
	middle := (max(elapsed, 0) + min(elapsed+1, length)) / 2
	demand := float64(reserved) / shareOfTurns(middle/length)
	reservedLater := reservedIn(rows, Period{soldOutAt + 1, draw.To}) // These units were restocked or released.
	missed := demand - float64(reserved+reservedLater)
	if missed <= 0 {
		return DrawEstimate{}
	}
	return DrawEstimate{SoldOutAt: soldOutAt, MissedUnits: roundEstimate(missed)}
}

// reservedIn returns the reserved units of the rows that begin in a period.
func reservedIn(rows []Row, period Period) (units int64) {
	for i := range rows {
		if period.contains(rows[i].At) {
			units += rows[i].Reserved
		}
	}
	return units
}

// sampleSize returns an upper bound for the reservations that have taken the reserved units. It counts the responses of all
// rows, because they have the time of another clock than the sellout. A node that crashes can lose its response counts.
func sampleSize(rows []Row, reserved int64) int64 {
	var accepted int64
	for i := range rows {
		accepted += rows[i].Responses[codeOK]
	}
	if accepted == 0 {
		return reserved
	}
	return min(accepted, reserved)
}

// hasRowsPerSecond reports whether a minute still has separate rows for its seconds.
func hasRowsPerSecond(rows []Row, minute int64) bool {
	return reservedIn(rows, Period{minute + 1, minute + secondsPerMinute}) > 0
}

// shareOfTurns returns the share of buyers whose turn has come after a part of a draw, from 0 to 1. It is the inverse of
// the curve of allocator.Policy.OpensFor.
func shareOfTurns(part float64) float64 {
	const doublings = 12
	whole, fraction := math.Modf(part * doublings)
	return (math.Exp2(whole)*(1+fraction) - 1) / (1<<doublings - 1)
}

// roundEstimate rounds to two significant digits, so that an estimate does not look like a count. It returns at least 1.
func roundEstimate(units float64) int64 {
	scale := 1.0
	for units >= 100*scale {
		scale *= 10
	}
	return max(1, int64(math.Round(units/scale)*scale))
}
