package console

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"time"

	"stockade/shard/shardrpc"
)

// An Aggregator cannot query standalone routers, because they have no peer port. Each router therefore sends its
// samples to one node, which returns them with its own.

const (
	// routerSendDelay is how long after a full second a router sends its sample. It leaves the request time to arrive
	// within sampleCollectionDelay.
	routerSendDelay = 50 * time.Millisecond
	// routerSendTimeout limits one request with samples.
	routerSendTimeout = 2 * time.Second
	// maxSamplesPerSend keeps a request within the size limit of the peer port.
	maxSamplesPerSend = 30
	// maxRouterSamples limits the samples of routers that a node keeps, and thereby the size of its response. It covers
	// SampleRetention for 20 busy routers. With more, the oldest seconds are dropped early.
	maxRouterSamples = 20 * int(SampleRetention/time.Second)
)

// routerSample is a sample that a node has received from a standalone router.
type routerSample struct {
	Sample
	// dueAt is the time of the node's first own sample with which this one is returned. It is never before the sample's
	// time, so that a router with a fast clock adds no future seconds to the charts.
	dueAt int64
}

// SendToNodes sends the samples of a standalone router to one node, every second until stop is closed. It sends nothing
// while the router gets no reservation requests. After a failure, it sends all retained samples to the next node,
// because the failed node may have lost them.
func (r *Recorder) SendToNodes(nodes func() map[shardrpc.NodeID]shardrpc.Node, stop <-chan struct{}) {
	isSent := make(map[int64]bool) // By the time of the sample.
	var failures uint32
	for {
		select {
		case <-time.After(untilNextSecond(routerSendDelay)):
		case <-stop:
			return
		}
		samples := r.samplesToSend(isSent)
		if len(samples) == 0 {
			continue
		}
		position := crc32.ChecksumIEEE([]byte(samples[0].Router)) + failures // The hash spreads the routers over the nodes.
		if err := sendSamples(nodes(), position, samples); err != nil {
			failures++
			clear(isSent)
			continue
		}
		for i := range samples {
			isSent[samples[i].At] = true
		}
		oldest := time.Now().Add(-2 * SampleRetention).Unix() // A sample is retained longer if seconds were skipped.
		maps.DeleteFunc(isSent, func(at int64, _ bool) bool { return at < oldest })
	}
}

// samplesToSend returns the newest unsent samples that count any requests, so that a backlog does not delay the charts.
func (r *Recorder) samplesToSend(isSent map[int64]bool) (samples []Sample) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, s := range slices.Backward(r.samples) {
		hasRequests := s.Requests != ReserveOutcomes{} || len(s.Durations) > 0
		if hasRequests && !isSent[s.At] && len(samples) < maxSamplesPerSend {
			samples = append(samples, s)
		}
	}
	return samples
}

// sendSamples sends samples to the node at a position in the ring of all nodes.
func sendSamples(nodes map[shardrpc.NodeID]shardrpc.Node, position uint32, samples []Sample) error {
	if len(nodes) == 0 {
		return errors.New("no node is known")
	}
	ids := slices.Sorted(maps.Keys(nodes))
	ctx, cancel := context.WithTimeout(context.Background(), routerSendTimeout)
	defer cancel()
	return nodes[ids[position%uint32(len(ids))]].AddConsoleSamples(ctx, encodeSamples(samples))
}

// AddRouterSamples keeps the encoded samples that a standalone router has sent to this node.
func (r *Recorder) AddRouterSamples(encoded []byte) error {
	var samples []Sample
	if err := json.Unmarshal(encoded, &samples); err != nil {
		return fmt.Errorf("decode the samples of a router: %w", err)
	}
	now := time.Now().Unix()
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, s := range samples {
		if r.hasRouterSample(s.Router, s.At) { // Repeated samples must not displace those of other routers.
			continue
		}
		requestsOnly := Sample{At: s.At, Router: s.Router, Requests: s.Requests, Durations: s.Durations}
		r.routerSamples = append(r.routerSamples, routerSample{requestsOnly, max(s.At, now)})
	}
	if excess := len(r.routerSamples) - maxRouterSamples; excess > 0 {
		r.routerSamples = slices.Delete(r.routerSamples, 0, excess)
	}
	return nil
}

// hasRouterSample reports whether the node keeps the sample of a router for a second. The caller holds mu.
func (r *Recorder) hasRouterSample(router string, at int64) bool {
	return slices.ContainsFunc(r.routerSamples, func(s routerSample) bool { return s.At == at && s.Router == router })
}

// routerSamplesDue returns the samples of routers that became due from one second through another. The first second is
// included, because a sample may have arrived after the query for that second. The caller holds mu.
func (r *Recorder) routerSamplesDue(from, through int64) (due []Sample) {
	for i := range r.routerSamples {
		if s := &r.routerSamples[i]; from <= s.dueAt && s.dueAt <= through {
			due = append(due, s.Sample)
		}
	}
	return due
}

// claim reports whether a sample must be added to the sum for its second, and records that it will be. The sample of a
// router can arrive repeatedly, and from several nodes.
func (sum *clusterSecond) claim(s *Sample) bool {
	if s.Router == "" {
		return true
	}
	if slices.Contains(sum.routers, s.Router) {
		return false
	}
	sum.routers = append(sum.routers, s.Router)
	return true
}
