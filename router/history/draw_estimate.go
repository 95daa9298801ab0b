package history

import (
	"context"
	"maps"
	"math"
	"time"

	"stockade/router/api"
	"stockade/shard/shardrpc"
)

// In a draw, buyers whose turn comes after the sellout see that the SKU is gone, and send no request. Turns are random,
// so the buyers before the sellout are a sample from which this file estimates the demand of the others.

// DrawEstimate describes the sellout of a draw. It is zero if there is no estimate.
type DrawEstimate struct {
	SoldOutAt   int64 // The Unix second of the draw's first sellout.
	MissedUnits int64 // The estimated units that the buyers with a later turn missed.
}

// EstimateDraw returns the estimate for the draw in a SKU's current policy, if that draw sold out within a period.
// firstSellOut is the SKU's first sellout in the period, or 0. The estimate does not depend on the period's boundaries.
// It skips the nodes that the caller found unreachable, because a report would otherwise wait for them once per SKU.
func (r *Recorder) EstimateDraw(
	ctx context.Context, sku *api.SKU, period Period, firstSellOut int64, unreachable []string,
) DrawEstimate {
	draw := drawPeriod(&sku.Policy)
	if sku.DrawSeconds == 0 || firstSellOut == 0 || draw.intersect(Period{firstSellOut, period.To}).isEmpty() {
		return DrawEstimate{}
	}
	// The caller's query has flushed the counts. The step bounds the rows, so this query claims no memory and cannot fail.
	query := RowQuery{
		SKU: sku.SKU, From: roundDown(draw.From, secondsPerMinute), To: draw.To,
		Step: time.Second, SkipFlush: true, SumsOnly: true,
	}
	if sku.DrawSeconds > secondsPerHour {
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
	if estimate := estimateFromRows(&sku.Policy, rows); period.contains(estimate.SoldOutAt) {
		return estimate
	}
	return DrawEstimate{}
}

// drawPeriod returns the seconds that overlap a draw.
func drawPeriod(p *api.Policy) Period {
	startMillis := int64(p.SaleStartsAt)
	return Period{startMillis / 1000, (startMillis+999)/1000 + p.DrawSeconds}
}

// estimateFromRows estimates the missed demand of a draw from the rows of all sources, in any order.
func estimateFromRows(p *api.Policy, rows []Row) DrawEstimate {
	draw := drawPeriod(p)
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
	// Only the second of the sellout is known, so assume the middle of its part within the draw.
	length := float64(p.DrawSeconds)
	elapsed := time.Unix(soldOutAt, 0).Sub(p.SaleStartsAt.Time()).Seconds()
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
