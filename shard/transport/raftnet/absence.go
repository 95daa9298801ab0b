package raftnet

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"stockade/internal/sleep"
)

// While a follower is absent, a request with entries or a snapshot waits for up to returnTimeout before it fails, and
// checks for the follower every returnPollInterval.
const (
	returnTimeout      = time.Minute
	returnPollInterval = 50 * time.Millisecond
)

// FailSlowlyIfAbsent returns nil at once if a follower is present. Otherwise, it returns an error when the follower has
// returned or returnTimeout has passed.
//
// Raft doubles its pause after each failure, up to ten seconds, so without the delay a replica that has returned would
// receive nothing for that long. The call fails even after a return, because the request may be outdated by then and
// Raft must build a new one.
func (t *Transport) FailSlowlyIfAbsent(id raft.ServerID, term uint64) error {
	err := t.checkPresent(id, term)
	if err == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(t.ctx, returnTimeout)
	defer cancel()
	for sleep.For(ctx, returnPollInterval) {
		if t.checkPresent(id, term) == nil {
			break
		}
	}
	return err
}

// checkPresent returns an error if a follower is disconnected, or if its replica is not open. A node that starts is
// connected long before it has loaded its replicas.
func (t *Transport) checkPresent(id raft.ServerID, term uint64) error {
	if closedInTerm, ok := t.closedReplicas.Load(id); ok && closedInTerm == term {
		return errNoReplica
	}
	_, err := t.net.endpoint.Peer(string(id)).Conn(t.ctx)
	return err
}

// recordHeartbeatResult records whether a follower's replica is open. A rejection arrives only as text.
func (t *Transport) recordHeartbeatResult(id raft.ServerID, term uint64, err error) {
	if err != nil && err.Error() == errNoReplica.Error() {
		t.closedReplicas.Store(id, term)
	} else {
		t.closedReplicas.Delete(id)
	}
}
