package peernet

import (
	"math"
	"testing"
	"time"

	"stockade/internal/platform"
)

// meterSample is one sample of a connection. Its counters are those of platform.TCPStats.
type meterSample struct {
	sent, retransmitted, duplicates uint32
	windowLimited                   uint64
	timeouts                        int
	// reconnectedTo is the peer's process ID if the sample is the first of a new connection.
	reconnectedTo uint16
}

// measure records one sample per second, of a peer whose process ID is at first 1.
func measure(start time.Time, samples []meterSample) *pathMeter {
	var meter pathMeter
	var counted platform.TCPStats
	processID := uint16(1)
	for i, s := range samples {
		if s.reconnectedTo != 0 {
			counted, processID = platform.TCPStats{}, s.reconnectedTo
		}
		meter.record(start.Add(time.Duration(i)*time.Second), &counted, platform.TCPStats{
			Sent: s.sent, Retransmitted: s.retransmitted, Duplicates: s.duplicates,
			WindowLimitedMicros: s.windowLimited, Timeouts: s.timeouts,
		}, processID)
	}
	return &meter
}

func TestPathMeterCountsOnlyFaultsOfTheNetwork(t *testing.T) {
	silent := meterSample{sent: 14, retransmitted: 3, timeouts: outageTimeouts}
	for name, c := range map[string]struct {
		samples []meterSample
		want    PathStats
	}{
		"packets are lost": {
			[]meterSample{{sent: 10, retransmitted: 1}, {sent: 20, retransmitted: 1}, {sent: 30, retransmitted: 3}},
			PathStats{Sent: 30, Lost: 3, LossySeconds: 2},
		},
		"retransmissions were unnecessary": {
			[]meterSample{{sent: 10, retransmitted: 2}, {sent: 20, retransmitted: 3, duplicates: 3}},
			PathStats{Sent: 20},
		},
		"the peer's receive buffer is full": {
			[]meterSample{{sent: 10}, {sent: 20, retransmitted: 5, windowLimited: 1000}},
			PathStats{Sent: 20},
		},
		"the peer's machine is gone": {[]meterSample{{sent: 10}, silent}, PathStats{Sent: 10}},
		"the peer's machine restarts": {
			[]meterSample{{sent: 10}, silent, {sent: 5, reconnectedTo: 2}},
			PathStats{Sent: 15},
		},
		"a busy peer reconnects": {[]meterSample{{sent: 10}, {sent: 5, reconnectedTo: 1}}, PathStats{Sent: 15}},
		"an outage breaks the connection": {
			[]meterSample{{sent: 10}, silent, silent, {sent: 5, reconnectedTo: 1}, {sent: 6}},
			PathStats{Sent: 16, Outages: 1},
		},
		"the connection survives an outage": {
			[]meterSample{{sent: 10}, silent, {sent: 15, retransmitted: 4}},
			PathStats{Sent: 15, Lost: 4, LossySeconds: 1, Outages: 1},
		},
	} {
		start := time.Now()
		if got := measure(start, c.samples).stats(start.Add(lossWindow)); got != c.want {
			t.Errorf("%s: the meter returned %+v, want %+v", name, got, c.want)
		}
	}
}

func TestPathMeterForgetsOldSamples(t *testing.T) {
	start := time.Now()
	meter := measure(start, []meterSample{{timeouts: outageTimeouts}, {sent: 10, retransmitted: 3}})
	if got, want := meter.stats(start.Add(outageWindow)), (PathStats{Outages: 1}); got != want {
		t.Errorf("after the loss window, the meter returned %+v, want %+v", got, want)
	}
	if got := meter.stats(start.Add(2 * outageWindow)); got != (PathStats{}) {
		t.Errorf("after the outage window, the meter returned %+v, want zeros", got)
	}
}

func TestPathMeterAllowsCountersToWrap(t *testing.T) {
	var meter pathMeter
	now, counted := time.Now(), platform.TCPStats{Sent: math.MaxUint32}
	meter.record(now, &counted, platform.TCPStats{Sent: 9}, 1)
	if got := meter.stats(now).Sent; got != 10 {
		t.Errorf("the meter counted %d packets, want 10", got)
	}
}
