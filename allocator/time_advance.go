package allocator

// TimeAdvanceEffects counts what happens early if log time jumps forward.
type TimeAdvanceEffects struct {
	ExpiringReservations    int `json:"ExpiringReservations"` // Waitlist offers are not included.
	ExpiringOffers          int `json:"ExpiringOffers"`
	ExpiringWaitlistEntries int `json:"ExpiringWaitlistEntries"`

	// Each SKU is counted only by its anchor shard, so that the counts of all shards can be added.
	OpeningSales   int `json:"OpeningSales"`
	EndingSales    int `json:"EndingSales"`
	ShortenedDraws int `json:"ShortenedDraws"`
}
