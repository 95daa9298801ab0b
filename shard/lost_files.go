package shard

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"stockade/internal/sleep"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
	"stockade/shard/storage/filewatch"
	"stockade/shard/storage/wal"
)

// A node whose data files are removed or replaced stops its replicas, because their writes are no longer durable. Unlike
// after other disk faults, the node does not exit, because its memory may hold the last copy of the data. A backup can
// read that copy (stopped_replica.go).

// fileCheckInterval is how often a node checks that its data files are in place.
const fileCheckInterval = time.Second

// LostFilesAdvice explains how to save the data of a node that has lost data files.
const LostFilesAdvice = "Do not stop or restart any node, because memory may hold the last copy of acknowledged orders. " +
	"First save the data outside the data directory, which also works without a quorum: stockade backup FILE --ops-url URL_OF_THIS_NODE. " +
	"Then follow docs/runbooks/StockadeDataFilesLost.md"

// fileMonitor checks the node's data files, and reacts to their loss.
type fileMonitor struct {
	watcher *filewatch.Watcher
	walDir  string
	log     *slog.Logger

	isRunning atomic.Bool   // Before start, a loss fails the node's start like any other error.
	finished  chan struct{} // Closed when the goroutine of start has exited.
}

func newFileMonitor(dataDir string, log *slog.Logger) *fileMonitor {
	return &fileMonitor{
		watcher:  filewatch.New(),
		walDir:   filepath.Join(dataDir, clusterconfig.WALDir),
		log:      log,
		finished: make(chan struct{}),
	}
}

// start checks the files in a goroutine that exits soon after ctx ends, unless the disk hangs. It calls stopReplicas at the
// first loss.
func (m *fileMonitor) start(ctx context.Context, stopReplicas func()) {
	m.isRunning.Store(true)
	go func() {
		defer close(m.finished)
		defer m.watcher.Close() // An earlier Close would make the last check pass.
		if m.waitForLoss(ctx) {
			stopReplicas()
			m.log.Error("data files were removed or replaced, so this node has stopped its replicas and counts toward no quorum. "+
				LostFilesAdvice, "error", m.describeLoss())
			m.keepWALMarked(ctx)
		}
	}()
}

// waitForLoss reports whether a file is lost before ctx ends. It checks once more after that, so that a restart directly
// after a loss finds the mark.
func (m *fileMonitor) waitForLoss(ctx context.Context) bool {
	tick := time.NewTicker(fileCheckInterval)
	defer tick.Stop()
	for !m.checkForLoss() {
		select {
		case <-tick.C:
		case <-m.watcher.Lost():
		case <-ctx.Done():
			return m.checkForLoss()
		}
	}
	return true
}

// checkForLoss reports whether a file is lost now or was lost earlier.
func (m *fileMonitor) checkForLoss() bool {
	return m.watcher.FirstLoss() != nil || m.watcher.Check() != nil
}

// keepWALMarked calls updateMark until ctx ends, because a copy may be put in place long after the original was removed.
func (m *fileMonitor) keepWALMarked(ctx context.Context) {
	hasWarned := false
	for {
		isLast := ctx.Err() != nil
		if err := m.updateMark(); err != nil && !hasWarned {
			hasWarned = true
			m.log.Error("cannot mark the write-ahead log as incomplete; never start a node from this data directory", "error", err)
		}
		if isLast {
			return
		}
		sleep.For(ctx, fileCheckInterval)
	}
}

// updateMark keeps the next start from trusting the write-ahead log that is now in the data directory. If all original
// files are back in place, they have everything that the node acknowledged, and updateMark removes the mark.
func (m *fileMonitor) updateMark() error {
	if loss := m.watcher.Check(); loss != nil {
		return wal.MarkIncomplete(m.walDir, loss.Error())
	}
	return wal.UnmarkIncomplete(m.walDir)
}

// preventsExit reports whether the node must keep running despite a fatal error, because it has lost files. A write can
// fail for that reason before the next check would notice the loss.
func (m *fileMonitor) preventsExit(fatalErr error) bool {
	switch {
	case !m.isRunning.Load():
		return false
	case m.watcher.FirstLoss() != nil:
		return true
	case errors.Is(fatalErr, wal.ErrHung): // A check could hang too.
		return false
	case m.watcher.Check() != nil:
		return true
	case errors.Is(fatalErr, fs.ErrNotExist): // A recursive deletion may have begun with a file that is being written.
		m.watcher.ReportLoss(fatalErr)
		return true
	}
	return false
}

// describeLoss returns the value of shardrpc.Status.LostFiles.
func (m *fileMonitor) describeLoss() string {
	loss := m.watcher.FirstLoss()
	if loss == nil {
		return ""
	}
	if missing, ok := errors.AsType[*fs.PathError](loss); ok { // The rest of a failed write's message announces an exit.
		return missing.Path + " was removed"
	}
	return loss.Error()
}

// close releases the files. If the monitor runs, close waits for its last check until ctx ends.
func (m *fileMonitor) close(ctx context.Context) {
	if !m.isRunning.Load() {
		m.watcher.Close()
		return
	}
	select {
	case <-m.finished:
	case <-ctx.Done():
	}
}

// stopReplicasAfterLoss takes the node out of all Raft groups for as long as it runs.
func (n *Node) stopReplicasAfterLoss() {
	n.replicas.stopAndKeep(n.tasks.ctx)
	n.disks.wal.Store(nil) // Measuring the disk would write to the log.
}

// WaitUntilSafeToStop returns once stopping the node destroys no data, or when ctx ends. It returns at once unless the node
// has lost data files. Otherwise, it waits until each shard that the node keeps in memory has a leader on another node, and
// calls whileWaiting about once per second.
func (n *Node) WaitUntilSafeToStop(ctx context.Context, whileWaiting func()) {
	if !n.files.checkForLoss() {
		return
	}
	// The other nodes may have lost their files at the same time, and lead until they notice.
	pause := 2 * fileCheckInterval
	for sleep.For(ctx, pause) && !n.stoppedShardsHaveLeaders(ctx) {
		whileWaiting()
		pause = fileCheckInterval
	}
}

// stoppedShardsHaveLeaders reports whether other nodes lead all shards of which this node has a stopped replica.
func (n *Node) stoppedShardsHaveLeaders(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	var reports []shardrpc.ShardStatus
	for _, status := range n.peers.fetchStatuses(ctx, n.peers.connectedIDs()) {
		reports = append(reports, status.Shards...)
	}
	for _, r := range n.replicas.allStopped() {
		leadsShard := func(s shardrpc.ShardStatus) bool { return s.Shard == r.shard && s.IsReadyLeader }
		if !slices.ContainsFunc(reports, leadsShard) {
			return false
		}
	}
	return true
}
