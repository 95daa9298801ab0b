package shardrpc

import (
	"context"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
)

// countingLevelStream is a LevelStream that reports its number of polls in AsOfPoll.
type countingLevelStream struct{ polls uint64 }

func (l *countingLevelStream) Poll(_ context.Context, r LevelsRequest) (LevelsResponse, error) {
	l.polls++
	levels := ShardLevels{Shard: 1, AsOfPoll: l.polls, Changed: []allocator.BucketReport{{Shard: 1, SKU: r.Subscribe[0]}}}
	return LevelsResponse{PollNumber: r.PollNumber, Shards: []ShardLevels{levels}}, nil
}

// TestLevelStreamLifetime opens more streams than a connection allows. The oldest must end immediately, and the
// others must end with the connection.
func TestLevelStreamLifetime(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		node := &fakeNode{status: leaderStatus("n1", 1, 0), levels: func() (LevelStream, error) { return new(countingLevelStream), nil }}
		w := startServer(t, node)
		c := waitConnected(t, w.client(t, "n1"))
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		poll := func(s LevelStream, probe uint64) error {
			reply, err := s.Poll(ctx, LevelsRequest{PollNumber: probe, Subscribe: []allocator.SKU{"a"}})
			if err == nil && (reply.PollNumber != probe || reply.Shards[0].AsOfPoll != probe || reply.Shards[0].Changed[0].SKU != "a") {
				t.Errorf("poll %d returned %+v, want the same probe number and SKU a", probe, reply)
			}
			return err
		}
		open := func() LevelStream {
			s, err := c.OpenLevelStream(ctx)
			if err != nil {
				t.Fatal(err)
			}
			return s
		}
		var streams []LevelStream
		for range maxLevelStreams {
			streams = append(streams, open())
		}
		for probe := range uint64(3) {
			for _, s := range streams {
				if err := poll(s, probe+1); err != nil {
					t.Error(err)
				}
			}
		}
		if err := poll(open(), 1); err != nil {
			t.Error(err)
		}
		if poll(streams[0], 4) == nil {
			t.Error("the oldest stream still works after the limit was exceeded")
		}
		if err := poll(streams[1], 4); err != nil {
			t.Error(err)
		}
		w.breakConns(false)
		if poll(streams[1], 5) == nil {
			t.Error("a stream still works after its connection was closed")
		}
		waitConnected(t, c)
		if err := poll(open(), 1); err != nil {
			t.Error(err)
		}
	})
}
