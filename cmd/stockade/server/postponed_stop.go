package server

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"stockade/shard"
)

// stopTimeoutExtension is how much longer systemd is asked to wait for a postponed stop. The request is renewed every second.
const stopTimeoutExtension = time.Minute

// postponeStop returns a context that ends after ctx, as soon as stopping a node destroys no data. Only a node that has lost
// data files delays that. started is nil until the node runs. The caller must call release, which ends the waiting.
func (p *Process) postponeStop(ctx context.Context, started *atomic.Pointer[shard.Node]) (_ context.Context, release func()) {
	postponed, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stopWatching := context.AfterFunc(ctx, func() {
		defer cancel()
		if node := started.Load(); node != nil {
			p.waitUntilSafeToStop(postponed, node)
		}
	})
	return postponed, func() {
		stopWatching()
		cancel()
	}
}

// waitUntilSafeToStop waits while the node's memory may hold the last copy of some data, and keeps systemd from killing the
// process meanwhile.
func (p *Process) waitUntilSafeToStop(ctx context.Context, node *shard.Node) {
	hasLogged := false
	node.WaitUntilSafeToStop(ctx, func() {
		if !hasLogged {
			hasLogged = true
			p.Log.Error("postponing the stop, because this node has lost data files and some shards have no leader. " +
				shard.LostFilesAdvice + ". When the runbook says to stop the node, send the signal again")
		}
		p.notifySystemd(fmt.Sprintf("EXTEND_TIMEOUT_USEC=%d", stopTimeoutExtension.Microseconds()))
	})
}
