package shard

import (
	"testing"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
	"stockade/raftfsm/format"
	"stockade/shard/shardrpc"
	"stockade/shard/transport/peerhttp"
	"stockade/shard/transport/peernet"
)

func pollLevels(t *testing.T, s *levelsServer, number uint64, subscribe ...allocator.SKU) (response shardrpc.LevelsResponse) {
	t.Helper()
	request, err := peerhttp.Encode(shardrpc.LevelsRequest{StreamID: 1, PollNumber: number, Subscribe: subscribe})
	must(t, err)
	body, err := s.poll(t.Context(), nil, request)
	must(t, err)
	must(t, peerhttp.Decode(body, &response))
	return response
}

func TestLevelPollsOfFormat5(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, 1, func(cfg *Config) { cfg.NewestFormat = format.Version5 })
		c.net = slowNetwork(time.Millisecond)
		defer c.net.Links().WaitConnsClosed()
		c.startAll()
		defer c.stopAll()
		<-time.After(15 * time.Second) // A new cluster moves its leader once.
		leader := c.waitForLeader(0)

		got := pollLevels(t, newLevelsServer(c.otherNode(leader)), 1, "sku")
		if len(got.Shards) != 0 || len(got.Terms) != 1 || got.Terms[0].Term != leader.replica(0).group.Term() {
			t.Errorf("a follower returned %+v, want only the leader's term", got)
		}

		s := newLevelsServer(leader)
		expectChanges := func(got shardrpc.LevelsResponse, want int) {
			t.Helper()
			if len(got.Shards) != 1 || got.Shards[0].AsOfPoll != got.PollNumber || len(got.Shards[0].Changed) != want {
				t.Errorf("the leader returned %+v, want current levels with %d changes", got, want)
			}
		}
		expectChanges(pollLevels(t, s, 1, "sku"), 1)
		expectChanges(pollLevels(t, s, 2), 0)
		c.createSKU(leader, 0, "sku")
		expectChanges(pollLevels(t, s, 3), 1)

		c.net.Links().Pause(string(leader.ID()), true)
		defer c.net.Links().UnblockAll()
		if got := pollLevels(t, s, 4); len(got.Shards) != 0 {
			t.Errorf("an isolated leader returned %+v, want no levels", got)
		}
	})
}

// pollResult receives the error of a call.
type pollResult chan error

func (r pollResult) HandleResponse(_ []byte, err error) { r <- err }

// TestLaterFormatRejectsLevelPolls also checks that the connection stays open, because Raft uses it too.
func TestLaterFormatRejectsLevelPolls(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, 1, nil)
		c.startAll()
		defer c.stopAll()
		leader := c.waitForLeader(0)
		conn, err := leader.streams.Peer(string(c.otherNode(leader).replica(0).server())).Conn(t.Context())
		must(t, err)
		result := make(pollResult, 1)
		poll := peernet.Text(`{"Stream":1,"Probe":1}`)
		conn.Call(peernet.Header{Kind: peernet.KindLevelsPoll}, poll, time.Now().Add(time.Second), 0, result)
		if err := <-result; err == nil || conn.IsClosed() {
			t.Errorf("the poll returned %v, and the connection is closed: %v; want an error and an open connection", err, conn.IsClosed())
		}
	})
}
