package shard

import (
	"context"
	"sync"
	"time"

	"stockade/internal/sleep"
	"stockade/raftfsm/events"
)

// historyBytesPerSecond limits the uncompressed events that a node copies and rewrites in the background, so that this
// work leaves the CPU and the disk to sales. It is many times the rate at which a sale emits events.
const historyBytesPerSecond = 16 << 20

// historyPacer divides historyBytesPerSecond among the replicas of a node. It is safe for concurrent use.
type historyPacer struct {
	mu        sync.Mutex
	busyUntil time.Time
}

// wait blocks for the share of time that a page of events takes, or until ctx ends. A small page counts as a full
// one, because every page has a fixed cost.
func (p *historyPacer) wait(ctx context.Context, pageBytes int) {
	now := time.Now()
	p.mu.Lock()
	if p.busyUntil.Before(now) {
		p.busyUntil = now
	}
	p.busyUntil = p.busyUntil.Add(time.Duration(max(pageBytes, events.FullPageBytes)) * time.Second / historyBytesPerSecond)
	delay := p.busyUntil.Sub(now)
	p.mu.Unlock()
	sleep.For(ctx, delay)
}
