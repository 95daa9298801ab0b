package shard

import (
	"log/slog"
	"slices"
	"time"

	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
)

// maxHandoverPause is how long a removal waits for a handover that is not running. It allows for a restart of the node.
const maxHandoverPause = time.Minute

// handoverWait delays the end of a removal while the node hands over its sales history and audit records. Only
// clusterManager.run uses it.
type handoverWait struct {
	server    string    // The server ID of the leaving node.
	checkedAt time.Time // The last call of isOver.
	deadline  time.Time // It is zero if the node was unreachable from the start.
}

// isOver reports whether a node that has left all Raft groups can be deleted from the configuration.
func (w *handoverWait) isOver(leaving clusterconfig.Member, statuses []shardrpc.Status, isReachable bool, log *slog.Logger) bool {
	now := time.Now()
	// After a long pause, another node has led shard 0, and the deadline says nothing about the handover.
	isFirstCheck := w.server != leaving.ServerID() || now.Sub(w.checkedAt) > maxHandoverPause
	if isFirstCheck {
		*w = handoverWait{server: leaving.ServerID()}
	}
	w.checkedAt = now
	state := shardrpc.HandoverNotStarted
	if i := slices.IndexFunc(statuses, func(s shardrpc.Status) bool { return s.Node == leaving.ID }); i >= 0 {
		state = statuses[i].HistoryHandover
	}
	if state == shardrpc.HandoverDone {
		return true
	}
	if state == shardrpc.HandoverRunning || isFirstCheck && isReachable {
		w.deadline = now.Add(maxHandoverPause)
	}
	if now.Before(w.deadline) {
		return false
	}
	log.Warn("removing a node that has not handed over all its sales history and audit records; data that no other node has is lost",
		"of", string(leaving.ID))
	return true
}
