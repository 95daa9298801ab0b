package shardrpc

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
)

// newTwoNodeDispatcher returns a dispatcher for 100 shards. Node n1 leads the even shards, and n2 the odd ones.
func newTwoNodeDispatcher(n1, n2 *fakeNode) *Dispatcher {
	var even, odd []allocator.ShardID
	for s := range allocator.ShardID(100) {
		if s%2 == 0 {
			even = append(even, s)
		} else {
			odd = append(odd, s)
		}
	}
	n1.status, n2.status = leaderStatus("n1", 1, even...), leaderStatus("n2", 1, odd...)
	dir := NewDirectory(DirectoryConfig{Shards: 100})
	dir.SetMember("n1", n1)
	dir.SetMember("n2", n2)
	synctest.Wait() // The directory learns the leaders in the background.
	return NewDispatcher(DispatcherConfig{Directory: dir})
}

func TestReadBucketsSendsOneRequestPerLeader(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		var asked atomic.Int64
		n1, n2 := &fakeNode{}, &fakeNode{}
		count := func(r BucketsRequest) ([]BucketResponse, error) {
			asked.Add(1)
			if len(r.Shards) != 50 || !r.Strong || r.SKU != "a" {
				t.Errorf("got request %+v, want a strong read of SKU a from 50 shards", r)
			}
			return (&fakeNode{}).ReadBuckets(t.Context(), r)
		}
		n1.buckets, n2.buckets = count, count
		d := newTwoNodeDispatcher(n1, n2)
		all := d.ReadBuckets(t.Context(), "a", true)
		if len(all.MissingShards) != 0 || len(all.Cut) != 100 || asked.Load() != 2 {
			t.Errorf("got %d reports with %v missing from %d requests, want all 100 from 2", len(all.Cut), all.MissingShards, asked.Load())
		}
		for i := range all.Cut {
			if int(all.Cut[i].Shard) != i {
				t.Fatalf("report %d is from shard %d, want shard order", i, all.Cut[i].Shard)
			}
		}
		d.Directory().Close()
	})
}

func TestReadBucketsRetriesMissingShards(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		n1, n2 := &fakeNode{}, &fakeNode{}
		tries := 0
		n2.buckets = func(r BucketsRequest) ([]BucketResponse, error) {
			tries++
			if tries == 1 {
				return nil, errors.New("no luck")
			}
			responses, _ := (&fakeNode{}).ReadBuckets(t.Context(), r)
			if tries == 2 { // one shard is not ready yet
				responses[0] = BucketResponse{Shard: r.Shards[0], Reason: ReasonNotReady}
			} else if len(r.Shards) != 1 {
				t.Errorf("the retry asked for shards %v, want only the missing one", r.Shards)
			}
			return responses, nil
		}
		d := newTwoNodeDispatcher(n1, n2)
		all := d.ReadBuckets(t.Context(), "a", false)
		if len(all.MissingShards) != 0 || len(all.Cut) != 100 || tries != 3 {
			t.Errorf("got %d reports with %v missing after %d attempts, want all 100 after 3", len(all.Cut), all.MissingShards, tries)
		}
		d.Directory().Close()
	})
}

func TestReadBucketsListsMissingShards(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		n1, n2 := &fakeNode{}, &fakeNode{}
		n2.buckets = func(BucketsRequest) ([]BucketResponse, error) { return nil, errors.New("down") }
		d := newTwoNodeDispatcher(n1, n2)
		ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
		defer cancel()
		all := d.ReadBuckets(ctx, "a", false)
		if len(all.Cut) != 50 || len(all.MissingShards) != 50 || all.MissingShards[0] != 1 {
			t.Errorf("got %d reports with %v missing, want 50 with the odd shards missing", len(all.Cut), all.MissingShards)
		}
		if reason, since := d.Directory().Outage(1); reason != ReasonUnreachable || since.IsZero() {
			t.Errorf("the outage of a missing shard is %v since %v, want ReasonUnreachable with a time", reason, since)
		}
		d.Directory().Close()
	})
}

func TestReadBucketsSplitsLargeRequests(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		var shards []allocator.ShardID
		for s := range allocator.ShardID(3*MaxShardsPerBucketsRequest - 1) {
			shards = append(shards, s)
		}
		dir := NewDirectory(DirectoryConfig{Shards: len(shards)})
		var asked atomic.Int64
		dir.SetMember("n1", &fakeNode{status: leaderStatus("n1", 1, shards...), buckets: func(r BucketsRequest) ([]BucketResponse, error) {
			asked.Add(1)
			if len(r.Shards) > MaxShardsPerBucketsRequest {
				t.Errorf("one request has %d shards, want at most %d", len(r.Shards), MaxShardsPerBucketsRequest)
			}
			return (&fakeNode{}).ReadBuckets(t.Context(), r)
		}})
		d := NewDispatcher(DispatcherConfig{Directory: dir})
		synctest.Wait()
		all := d.ReadBuckets(t.Context(), "a", false)
		if len(all.Cut) != len(shards) || len(all.MissingShards) != 0 || asked.Load() != 3 {
			t.Errorf("got %d reports with %v missing from %d requests, want all shards from 3", len(all.Cut), all.MissingShards, asked.Load())
		}
		dir.Close()
	})
}

func TestReadsFollowTheLeader(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		n1 := &fakeNode{reservation: func(ReservationRequest) (ReservationResponse, error) {
			return ReservationResponse{Reason: ReasonNotLeader, Leader: "n2"}, nil
		}}
		n2 := &fakeNode{reservation: func(ReservationRequest) (ReservationResponse, error) {
			return ReservationResponse{Found: true, Reservation: fullReservation}, nil
		}}
		d := newTestDispatcher(t, map[NodeID]*fakeNode{"n1": n1, "n2": n2})
		r, found, err := d.ReadReservation(t.Context(), ReservationRequest{ID: allocator.ReservationID{Seq: 99}})
		if err != nil || !found || r.BuyerID != "buyer" {
			t.Errorf("the read returned %+v, %v, %v, want fullReservation from n2", r, found, err)
		}
		d.Directory().Close()
	})
}

func TestReadsEndWithTheirContext(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		d := newTestDispatcher(t, map[NodeID]*fakeNode{"n1": {skus: func(ListSKUsRequest) (ListSKUsResponse, error) {
			return ListSKUsResponse{Reason: ReasonNotReady}, nil
		}}})
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		began := time.Now()
		_, err := d.ListSKUs(ctx, ListSKUsRequest{})
		if u, ok := errors.AsType[*UnavailableError](err); !ok || u.Reason != ReasonNotReady || !u.Since.Equal(began) {
			t.Errorf("the read returned %v, want an UnavailableError with ReasonNotReady since %v", err, began)
		}
		d.Directory().Close()
	})
}

func TestOnlyAnExpiredReadRecordsAnOutage(t *testing.T) {
	for cause, want := range map[error]Reason{context.Canceled: ReasonNone, context.DeadlineExceeded: ReasonDeadline} {
		simtime.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
			defer cancel()
			d := newTestDispatcher(t, map[NodeID]*fakeNode{"n1": {skus: func(ListSKUsRequest) (ListSKUsResponse, error) {
				if errors.Is(cause, context.Canceled) {
					cancel()
				}
				<-ctx.Done()
				return ListSKUsResponse{}, ctx.Err()
			}}})
			defer d.Directory().Close()
			synctest.Wait() // The directory learns the leader in the background.
			_, err := d.ListSKUs(ctx, ListSKUsRequest{})
			if got, _ := d.Directory().Outage(0); err == nil || got != want {
				t.Errorf("after %q, the read returned %v and the outage has the reason %v, want an error and %v", cause, err, got, want)
			}
		})
	}
}
