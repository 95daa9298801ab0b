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

// OpenQuery chooses open reservations. All but Limit may be left out.
type OpenQuery struct {
	SKU       string
	BuyerID   string
	Key       string // Idempotency-Key of the request; with the BuyerID that it had
	Reference string
	Sold      bool                // also those that were sold
	Ended     bool                // also those that ended in any way
	Preorders allocator.Preorders // of those that were sold, only these
	Spelling  allocator.Spelling  // of BuyerID and Reference
	Age       time.Duration       // made at least so long ago
	Cursor    string              // of the page before
	Limit     int
}

// OpenReservations lists the open reservations that a query chooses, the oldest first, and gives the cursor
// of the next page; "" on the last. Of a key it asks one shard, otherwise all.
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
		SKU: allocator.SKU(ask.SKU), BuyerID: ask.BuyerID, Buyer: r.hash.buyer(ask.BuyerID), Reference: ask.Reference, Sold: ask.Sold, Ended: ask.Ended,
		Preorders: ask.Preorders, Spelling: ask.Spelling,
	}
	if ask.Age > 0 {
		filter.Before = allocator.Millis(r.now().Add(-ask.Age).UnixMilli())
	}
	if ask.Key != "" {
		filter.Key = r.hash.key(domainIdempotency, ask.BuyerID, ask.Key)
		filter.BuyerID, filter.Buyer = "", allocator.Buyer{} // it may be another one by now
	}
	ask.Limit = min(ask.Limit, shardrpc.MaxOpenPerRequest-1)
	if found, err = r.openIn(ctx, r.homesOf(&ask), filter, after, ask.Limit+1); err != nil {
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

// homesOf lists the shards that may have decided what is asked for. What a buyer has who logged in late is at the home
// of its key.
func (r *stock) homesOf(ask *OpenQuery) (homes []allocator.ShardID) {
	if ask.Key != "" {
		homes = append(homes, r.homeOf(cmp.Or(ask.BuyerID, ask.Key), r.hash.key(domainIdempotency, ask.BuyerID, ask.Key), r.hash.buyer(ask.BuyerID)))
		if r.isSplit() && homes[0] != 0 {
			homes = append(homes, 0) // what was decided there before
		}
		return homes
	}
	for shard := range r.selling() {
		homes = append(homes, allocator.ShardID(shard))
	}
	return homes
}

// openIn asks shards for their first reservations: for one more than a page has, so that it shows whether there
// is another page.
func (r *stock) openIn(ctx context.Context, shards []allocator.ShardID, f allocator.OpenFilter, after []uint64, limit int) ([]allocator.Reservation, error) {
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

// encodePlaces makes a cursor from the last reservation shown of each shard.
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
