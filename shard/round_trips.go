package shard

import (
	"slices"
	"sync"
	"time"

	"stockade/shard/shardrpc"
)

// A busy process makes many requests slow, but only a long link makes all of them slow.
const (
	// roundTripSamples is the number of recent round-trip times that are kept for each peer.
	roundTripSamples = int(3 * time.Minute / peerPollInterval)
	// minLongRoundTripSamples is the number of samples from which a long round trip is attributed to the network.
	minLongRoundTripSamples = int(time.Minute / peerPollInterval)
	// maxShortRoundTrip is the longest round trip that every cluster supports.
	maxShortRoundTrip = 10 * time.Millisecond
)

// roundTrips records the recent round-trip times to the peers. The zero value is ready to use.
type roundTrips struct {
	mu     sync.Mutex
	byPeer map[shardrpc.NodeID][]time.Duration // Oldest first.
}

func (r *roundTrips) record(peer shardrpc.NodeID, roundTrip time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byPeer == nil {
		r.byPeer = make(map[shardrpc.NodeID][]time.Duration)
	}
	samples := r.byPeer[peer]
	samples = append(samples, roundTrip)
	r.byPeer[peer] = samples[max(0, len(samples)-roundTripSamples):]
}

func (r *roundTrips) delete(peer shardrpc.NodeID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.byPeer, peer)
}

// shortest returns the shortest recent round-trip time to each peer. Longer ones include waits for a connection or a
// busy core, which say nothing about the network. A peer is omitted until it has been measured twice, because the
// first request has to connect. A peer with only long round trips is omitted until it has minLongRoundTripSamples.
func (r *roundTrips) shortest() map[shardrpc.NodeID]shardrpc.Nanos {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := make(map[shardrpc.NodeID]shardrpc.Nanos, len(r.byPeer))
	for peer, samples := range r.byPeer {
		shortest := slices.Min(samples)
		if len(samples) >= minLongRoundTripSamples || (len(samples) > 1 && shortest <= maxShortRoundTrip) {
			all[peer] = shardrpc.Nanos(shortest)
		}
	}
	return all
}
