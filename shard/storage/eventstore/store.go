package eventstore

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"stockade/shard/storage/wal"
)

// Limits bounds the event history of a node. If either limit is zero, the node stores no events on disk.
type Limits struct {
	MaxAge   time.Duration
	MaxBytes int64 // For all replicas of the node together.
}

// DefaultLimits returns the default limits.
func DefaultLimits() Limits { return Limits{MaxAge: 7 * 24 * time.Hour, MaxBytes: 4 << 30} }

// Config configures a Store.
type Config struct {
	Limits
	DataDir string // A directory on the file system that contains the histories.
	Files   wal.Files
	Now     func() time.Time
	Log     *slog.Logger
	Metrics prometheus.Registerer // Optional.
	// SnapshotBytes returns the disk space that the node's next snapshots need. The histories leave that space free in
	// addition to the reserve. The field is optional.
	SnapshotBytes func() int64
}

// Store keeps the histories of a node's replicas within the limits, and keeps them from filling the disk. Its methods
// are safe for concurrent use.
type Store struct {
	cfg        Config
	metrics    *metrics
	wake       chan struct{} // Asks Run to check the limits.
	lowOnSpace atomic.Bool   // The reserve is not free even without any history.
	// lacksSpareRoom is set while the disk has no room for evicted events. See spareRoomBytes.
	lacksSpareRoom atomic.Bool
	shortageStart  time.Time // When lacksSpareRoom was last set. Only enforceLimits uses it.
	// verifying is held while a reader verifies a segment. That takes the memory for the whole file, so many readers
	// could otherwise fill the node's memory. It is acquired before any lock of a history.
	verifying semaphore

	mu        sync.Mutex
	histories []*History
}

// New returns a store without histories. The caller must call Run.
func New(cfg Config) *Store {
	if cfg.SnapshotBytes == nil {
		cfg.SnapshotBytes = func() int64 { return 0 }
	}
	s := &Store{cfg: cfg, wake: make(chan struct{}, 1), verifying: make(semaphore, 1)}
	s.metrics = newMetrics(cfg.Metrics, s)
	return s
}

// retentionInterval is how often the limits and the free space are checked. Each sealed segment causes a check too.
const retentionInterval = time.Second

// Run deletes the oldest segments as necessary, until ctx ends.
func (s *Store) Run(ctx context.Context) {
	ticker := time.NewTicker(retentionInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		case <-s.wake:
		}
		s.enforceLimits(ctx, s.all())
	}
}

func (s *Store) add(h *History) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.histories = append(s.histories, h)
}

func (s *Store) remove(h *History) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.histories = slices.DeleteFunc(s.histories, func(other *History) bool { return other == h })
}

func (s *Store) all() []*History {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.histories)
}

// acceptsEvents reports whether the settings and the free space allow histories to grow.
func (s *Store) acceptsEvents() bool { return s.isTurnedOn() && !s.lowOnSpace.Load() }

func (s *Store) isTurnedOn() bool { return s.cfg.MaxAge > 0 && s.cfg.MaxBytes > 0 }
