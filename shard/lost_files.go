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

	"stockade/allocator"
	"stockade/internal/sleep"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
	"stockade/shard/storage/filewatch"
	"stockade/shard/storage/wal"
)

// A node whose data files are removed or replaced stops its replicas, because their writes are no longer durable. Unlike
// after other disk faults, the node does not exit, because its memory may hold the last copy of the data. A backup can
// read that copy (stopped_replica.go).

const (
	// fileCheckInterval is how often a node checks that its data files are in place.
	fileCheckInterval = time.Second
	// lossConfirmationDelay is how long a periodic check waits before it confirms a loss. A tool that rewrites a file can
	// leave it missing or empty for a moment.
	lossConfirmationDelay = 100 * time.Millisecond
)

// LostFilesAdvice explains how to save the data of a node that has lost data files.
const LostFilesAdvice = "Do not stop or restart any node, because memory may hold the last copy of acknowledged orders. " +
	"First save the data outside the data directory, which also works without a quorum: stockade backup FILE --ops-url URL_OF_THIS_NODE. " +
	"Shards that have a leader keep selling, so a restore needs a backup that you took after disconnecting your applications. " +
	"Follow docs/runbooks/StockadeDataFilesLost.md"

// fileMonitor checks the node's data files, and reacts to their loss.
type fileMonitor struct {
	watcher *filewatch.Watcher
	walDir  string
	log     *slog.Logger

	isRunning    atomic.Bool   // Before start, a loss fails the node's start like any other error.
	filesAreBack atomic.Bool   // All files are in place again after a loss, and the log is not marked.
	finished     chan struct{} // Closed when the goroutine of start has exited.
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
			m.watchAfterLoss(ctx)
		}
	}()
}

// waitForLoss reports whether a file is lost before ctx ends. It checks once more after that, so that a restart directly
// after a loss finds the mark.
func (m *fileMonitor) waitForLoss(ctx context.Context) bool {
	tick := time.NewTicker(fileCheckInterval)
	defer tick.Stop()
	for m.watcher.FirstLoss() == nil {
		if filewatch.IsLoss(m.watcher.Verify()) && sleep.For(ctx, lossConfirmationDelay) && m.checkForLoss() {
			return true
		}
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

// watchAfterLoss updates the mark and filesAreBack until ctx ends, because a copy or the original may be put in place long
// after the loss.
func (m *fileMonitor) watchAfterLoss(ctx context.Context) {
	var hasWarned, wasIntact bool
	for {
		isLast := ctx.Err() != nil
		isUnmarked, err := m.updateMark()
		if err != nil && !hasWarned {
			hasWarned = true
			m.log.Error("cannot record whether the write-ahead log is complete; "+
				"do not start a node from this data directory unless stockade doctor reports that its files are back", "error", err)
		}
		if isLast {
			return
		}
		// One check is not enough, because a recursive deletion may not have reached a watched file yet.
		isIntact := isUnmarked && m.watcher.Verify() == nil
		m.setFilesAreBack(wasIntact && isIntact)
		wasIntact = isIntact
		sleep.For(ctx, fileCheckInterval)
	}
}

// setFilesAreBack sets filesAreBack, and logs a change.
func (m *fileMonitor) setFilesAreBack(areBack bool) {
	switch wereBack := m.filesAreBack.Swap(areBack); {
	case areBack && !wereBack:
		m.log.Warn("all data files are back and intact, so a restart repairs this node. " +
			"Run stockade doctor first, because other nodes may still lack files")
	case wereBack && !areBack:
		m.log.Error("data files are lost again, or cannot be checked. " + LostFilesAdvice)
	}
}

// updateMark keeps the next start from trusting the write-ahead log that is now in the data directory. If all original
// files are back in place, they have everything that the node acknowledged, and updateMark removes the mark. In doubt, it
// changes nothing. It ignores node.json and cluster.json, which contain no acknowledged write.
func (m *fileMonitor) updateMark() (isUnmarked bool, err error) {
	switch problem := m.watcher.VerifyExceptDocuments(); {
	case filewatch.IsLoss(problem):
		return false, wal.MarkIncomplete(m.walDir, problem.Error())
	case problem != nil:
		return false, problem
	}
	err = wal.UnmarkIncomplete(m.walDir)
	return err == nil, err
}

// verifyFilesAreBack reports whether filesAreBack is set, and is still true now.
func (m *fileMonitor) verifyFilesAreBack() bool {
	return m.filesAreBack.Load() && m.watcher.Verify() == nil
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
// has lost data files. Otherwise, it waits until the files are back, or until each active shard that the node keeps in memory has a
// leader on another node. It calls whileWaiting about once per second.
func (n *Node) WaitUntilSafeToStop(ctx context.Context, whileWaiting func()) {
	if !n.files.checkForLoss() || n.files.verifyFilesAreBack() {
		return
	}
	// The other nodes may have lost their files at the same time, and lead until they notice.
	pause := 2 * fileCheckInterval
	for sleep.For(ctx, pause) && !n.files.verifyFilesAreBack() && !n.stoppedShardsHaveLeaders(ctx) {
		whileWaiting()
		pause = fileCheckInterval
	}
}

// stoppedShardsHaveLeaders reports whether other nodes lead all active shards of which this node has a stopped replica.
func (n *Node) stoppedShardsHaveLeaders(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	var needed []allocator.ShardID
	for _, r := range n.replicas.allStopped() {
		needed = append(needed, r.shard)
	}
	statuses := n.peers.fetchStatuses(ctx, n.peers.connectedIDs())
	return activeShardsHaveLeaders(needed, n.Cluster(), statuses)
}

// activeShardsHaveLeaders reports whether each of the shards has a leader among the statuses, or is inactive. A shard counts
// as inactive only if shard 0's leader has no newer configuration, because this node may have missed a split.
func activeShardsHaveLeaders(shards []allocator.ShardID, cluster *clusterconfig.Cluster, statuses []shardrpc.Status) bool {
	leaders := make(map[allocator.ShardID]*shardrpc.Status)
	for i := range statuses {
		for _, s := range statuses[i].Shards {
			if s.IsReadyLeader {
				leaders[s.Shard] = &statuses[i]
			}
		}
	}
	isConfigCurrent := leaders[0] != nil && leaders[0].ConfigRevision <= cluster.Revision
	return !slices.ContainsFunc(shards, func(shard allocator.ShardID) bool {
		isInactive := isConfigCurrent && int(shard) >= cluster.ActiveShards()
		return leaders[shard] == nil && !isInactive
	})
}
