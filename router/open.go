package router

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/binary"
	"slices"
	"time"

	"stockade/allocator"
	"stockade/raftfsm/format"
	"stockade/shard/shardrpc"
)

// ReservationQuery selects reservations, by default only open ones. All fields except Limit are optional.
type OpenQuery struct {
	SKU       string
	BuyerID   string
	Key       string // The request's idempotency key. BuyerID must be the one sent with it.
	Reference string
	Sold      bool                // Include confirmed reservations.
	Ended     bool                // Include reservations that have ended in any way.
	Preorders allocator.Preorders // Restrict confirmed reservations to these pre-orders.
	Spelling  allocator.Spelling  // How BuyerID and Reference are compared.
	Age       time.Duration       // Select only reservations that are at least this old.
	Cursor    string              // The cursor from the previous page.
	Limit     int
}

// SearchReservations returns the reservations that match a query, the oldest first, and the cursor of the next
// page. The cursor is empty after the last page. A query by key reads only the key's home shard, and other queries
// read all active shards.
func (r *stock) OpenReservations(ctx context.Context, ask OpenQuery) (found []allocator.Reservation, next string, err error) {
	after, err := decodePlaces(ask.Cursor, r.shards)
	if err == nil && (ask.Sold || ask.Ended) {
		err = r.upgraded()
	}
	if err == nil && ask.Preorders != 0 {
		err = r.knows(format.Facts)
	}
	if err != nil {
		return nil, "", err
	}
	ctx, end, err := r.during(ctx, anyOther)
	if err != nil {
		return nil, "", err
	}
	defer end()
	filter := allocator.OpenFilter{
		SKU:       allocator.SKU(ask.SKU),
		BuyerID:   ask.BuyerID,
		Buyer:     r.hash.buyer(ask.BuyerID),
		Reference: ask.Reference,
		Sold:      ask.Sold,
		Ended:     ask.Ended,
		Preorders: ask.Preorders,
		Spelling:  ask.Spelling,
	}
	if ask.Age > 0 {
		filter.Before = allocator.Millis(r.now().Add(-ask.Age).UnixMilli())
	}
	if ask.Key != "" {
		filter.Key = r.hash.key(domainIdempotency, ask.BuyerID, ask.Key)
		filter.BuyerID, filter.Buyer = "", allocator.Buyer{} // The reservation may have another buyer by now.
	}
	ask.Limit = min(ask.Limit, shardrpc.MaxOpenPerRequest-1)
	// One extra result shows whether there is another page.
	found, err = r.openIn(ctx, r.homesOf(&ask), filter, after, ask.Limit+1)
	if err != nil {
		return nil, "", asUnavailable(err)
	}
	slices.SortFunc(found, func(a, b allocator.Reservation) int {
		return cmp.Or(cmp.Compare(a.Created, b.Created), cmp.Compare(a.ID.Shard, b.ID.Shard), cmp.Compare(a.ID.Seq, b.ID.Seq))
	})
	if len(found) > ask.Limit {
		found = found[:ask.Limit]
		for _, held := range found {
			after[held.ID.Shard] = max(after[held.ID.Shard], held.ID.Seq)
		}
		next = encodePlaces(after)
	}
	return found, next, nil
}

// shardsToSearch returns the shards that can have matches for a query. A query by buyer needs all active shards,
// because a reservation that got its buyer later stays on the home shard of its key.
func (r *stock) homesOf(ask *OpenQuery) (homes []allocator.ShardID) {
	if ask.Key != "" {
		key := r.hash.key(domainIdempotency, ask.BuyerID, ask.Key)
		homes = append(homes, r.homeOf(cmp.Or(ask.BuyerID, ask.Key), key, r.hash.buyer(ask.BuyerID)))
		if r.isSplit() && homes[0] != 0 {
			homes = append(homes, 0) // Shard 0 has the reservations from before the split.
		}
		return homes
	}
	for shard := range r.selling() {
		homes = append(homes, allocator.ShardID(shard))
	}
	return homes
}

// searchShards returns up to limit matching reservations from each shard. after holds, for each shard, the sequence
// number after which to start.
func (r *stock) openIn(
	ctx context.Context, shards []allocator.ShardID, f allocator.OpenFilter, after []uint64, limit int,
) ([]allocator.Reservation, error) {
	answers := make([][]allocator.Reservation, len(shards))
	err := InParallel(fillParallel, len(shards), func(i int) error {
		f := f
		f.After = after[shards[i]]
		a, err := r.dispatch.Open(ctx, shardrpc.OpenRequest{Shard: shards[i], Filter: f, Limit: limit})
		answers[i] = a.Reservations
		return err
	})
	return slices.Concat(answers...), err
}

// encodeSearchCursor encodes the sequence number of the last reservation that was returned from each shard.
func encodePlaces(after []uint64) string {
	var raw []byte
	for _, seq := range after {
		raw = binary.AppendUvarint(raw, seq)
	}
	return base64.RawURLEncoding.EncodeToString(raw)
}

func decodePlaces(cursor string, shards int) ([]uint64, error) {
	after := make([]uint64, shards)
	if cursor == "" {
		return after, nil
	}
	raw, err := base64.RawURLEncoding.DecodeString(cursor)
	for i := range after {
		seq, n := binary.Uvarint(raw)
		if n <= 0 || err != nil {
			return nil, badCursor()
		}
		after[i], raw = seq, raw[n:]
	}
	return after, nil
}
