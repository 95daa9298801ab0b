package ledger

import "stockade/allocator"

// A count whose time is in the future is recorded at its arrival. If the same file is imported again, its counts arrive
// later and with new keys, and would cancel the movements in between. The anchor therefore remembers at which time it
// recorded the stated one, and uses that time again.

// maxCountTimeLead is how far a count's time may be ahead before the anchor remembers it. A time without a fraction means
// the end of its second, so different counts often state the same time that is slightly ahead.
const maxCountTimeLead = allocator.Millis(2000)

// futureCount contains the times of an inventory count that was dated in the future. The zero value means no such count.
type futureCount struct {
	statedAt   allocator.Millis
	recordedAt allocator.Millis
}

// rememberIfFutureCount stores the times of an applied count if the count was dated in the future.
func (s *State) rememberIfFutureCount(bucketNo uint32, count futureCount) {
	if s.usesRules7() && count.statedAt > s.clock.now+maxCountTimeLead {
		s.stock.edit(bucketNo).lastFutureCount = count
	}
}
