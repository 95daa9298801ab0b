package raftnet

import (
	"context"
	"errors"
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

// ErrJustReturned means that a request was not sent, because it had to wait for the follower and may be outdated.
var ErrJustReturned = errors.New("the follower was absent and has just returned")

// FailSlowlyIfAbsent returns nil at once if a follower is present. Otherwise, it returns ErrJustReturned when the
// follower has returned, or another error when returnTimeout has passed.
//
// Raft doubles its pause after each failure, up to ten seconds, so without the delay a replica that has returned would
// receive nothing for that long.
func (t *Transport) FailSlowlyIfAbsent(id raft.ServerID, term uint64) error {
	err := t.checkPresent(id, term)
	if err == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(t.ctx, returnTimeout)
	defer cancel()
	for sleep.For(ctx, returnPollInterval) {
		if t.checkPresent(id, term) == nil {
			return ErrJustReturned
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
