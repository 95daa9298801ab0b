package ledger

import (
	"stockade/allocator"
	"stockade/allocator/internal/records"
)

// PreviewTimeAdvance counts what would happen early if log time jumped from now to a later time. The argument now may be
// later than the state's log time, which stands still between log entries.
func (v *View) PreviewTimeAdvance(now, to allocator.Millis) (effects allocator.TimeAdvanceEffects) {
	if to <= now {
		return effects
	}
	isSkipped := func(t allocator.Millis) bool { return now < t && t <= to }
	for _, p := range v.records.AllPages() {
		for i := range p.Count {
			r := &p.Records[i]
			switch {
			case !r.Status.IsOpen() || !isSkipped(p.Expires(i)):
			case r.Status == allocator.StatusWaiting:
				effects.ExpiringWaitlistEntries++
			case r.Flags&records.FlagWaitlisted != 0:
				effects.ExpiringOffers++
			default:
				effects.ExpiringReservations++
			}
		}
	}
	for bucketNo := range uint32(v.stock.buckets.Len()) {
		b := v.stock.at(bucketNo)
		if !b.isAnchor || b.policy.Deleted {
			continue
		}
		if isSkipped(b.policy.SaleStarts) {
			effects.OpeningSales++
		}
		if isSkipped(b.policy.SaleEnds) {
			effects.EndingSales++
		}
		if b.policy.DrawLength != 0 && b.policy.SaleStarts < to && now < b.policy.OpensForAll() {
			effects.ShortenedDraws++
		}
	}
	return effects
}
