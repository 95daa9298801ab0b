package backup

import (
	"context"
	"io"
	"log/slog"
	"os"
	"sync"
	"time"
)

// Phase is a step of a restore. Its values are part of the HTTP API.
type Phase string

// The phases of a restore. The last two are repeated for each shard.
const (
	PhaseVerifying   Phase = "verifying"   // The coordinator is checking the backup.
	PhaseReplicating Phase = "replicating" // A shard's snapshot is being written to its log.
	PhaseLoading     Phase = "loading"     // The replicas are decoding that snapshot.
)

// progressLogInterval is the time between two log lines within a phase.
const progressLogInterval = 5 * time.Second

// Progress describes a restore that is running.
type Progress struct {
	Phase   Phase
	Percent int // The part of the backup that has been verified or, in the later phases, replicated.
}

// RestoreProgress returns the progress of the restore that this node coordinates. It returns false if there is none.
func (s *Service) RestoreProgress() (Progress, bool) {
	t := s.runningRestore.Load()
	if t == nil {
		return Progress{}, false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.current, true
}

// progressTracker derives the progress of a restore from the reads of its backup, and logs that progress.
type progressTracker struct {
	file     *os.File
	size     int64
	log      *slog.Logger
	loggedAt time.Time

	mu      sync.Mutex
	current Progress // Only the goroutine of the restore writes it.
}

func newProgressTracker(file *os.File, log *slog.Logger) (*progressTracker, error) {
	info, err := file.Stat()
	if err != nil {
		return nil, err
	}
	return &progressTracker{file: file, size: info.Size(), log: log, current: Progress{Phase: PhaseVerifying}}, nil
}

// begin starts a phase.
func (t *progressTracker) begin(phase Phase) { t.set(Progress{phase, t.current.Percent}) }

func (t *progressTracker) set(next Progress) {
	isLogDue := next.Phase != t.current.Phase || time.Since(t.loggedAt) >= progressLogInterval
	t.mu.Lock()
	t.current = next
	t.mu.Unlock()
	if isLogDue {
		t.loggedAt = time.Now()
		t.log.Info("restoring a backup", "phase", string(next.Phase), "percent", next.Percent)
	}
}

// readBackup starts a phase that reads the backup from its beginning. The returned reader fails once ctx has ended.
func (t *progressTracker) readBackup(ctx context.Context, phase Phase) io.Reader {
	t.set(Progress{Phase: phase})
	return &trackedReader{ctx: ctx, tracker: t}
}

type trackedReader struct {
	ctx     context.Context
	tracker *progressTracker
	offset  int64
}

// Read implements io.Reader.
func (r *trackedReader) Read(p []byte) (int, error) {
	if err := context.Cause(r.ctx); err != nil {
		return 0, err
	}
	t := r.tracker
	n, err := t.file.ReadAt(p, r.offset)
	r.offset += int64(n)
	t.set(Progress{t.current.Phase, int(r.offset * 100 / t.size)})
	return n, err
}
