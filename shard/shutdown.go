package shard

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"stockade/shard/shardrpc"
)

// How a node ends: because it is asked to, or because it can't go on.

// failedCloseTimeout bounds the closing of a node that can't go on, whose replicas
// may never end.
const failedCloseTimeout = time.Second

// shutdownState is what a node knows of its end.
type shutdownState struct {
	closing   atomic.Bool // it was asked to end
	failed    atomic.Bool // it can't go on
	fatalOnce sync.Once
	fault     atomic.Pointer[shardrpc.Fault]
	fatalErr  chan error // why it can't; capacity 1
}

// Fatal gives the reason when the node can't go on, at most one. The program should log it and
// exit. While the node is being closed it may not be read any more, so then the node logs it.
func (n *Node) Fatal() <-chan error { return n.shutdown.fatalErr }

// fatal cuts the node off and tells why. It does not wait for anything: the
// caller may hold up what would have to be waited for.
func (n *Node) fatal(err error) {
	n.shutdown.fatalOnce.Do(func() {
		n.shutdown.failed.Store(true)
		if n.shutdown.closing.Load() {
			n.log.Error("error during shutdown: " + err.Error())
		}
		go n.port.Close()
		n.saveFault(err) // before anybody ends the process
		n.shutdown.fatalErr <- err
	})
}

// joinFatalError is why the node could not be opened: err, after the reason why the node can't go on
// if that is another one.
func (s *shutdownState) joinFatalError(err error) error {
	select {
	case first := <-s.fatalErr:
		if !errors.Is(err, first) {
			return errors.Join(first, err)
		}
	default:
	}
	return err
}

// Close stops the node: it refuses new work, finishes what is in flight, hands
// its leaderships over, and closes everything. When ctx ends it hurries; what
// was acknowledged is on disk in any case. A node that can't go on has nothing to
// finish, and is not waited for: goroutines of its replicas may never end.
func (n *Node) Close(ctx context.Context) error {
	limit := n.cfg.Timing.Close
	n.shutdown.closing.Store(true)
	failed := n.shutdown.failed.Load()
	if failed {
		limit = failedCloseTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if !failed {
		n.replicas.drain(ctx, n.log)
	}
	return n.closeResources(ctx)
}

// closeResources closes what is open, in the reverse order of open.
func (n *Node) closeResources(ctx context.Context) error {
	n.shutdown.closing.Store(true)
	n.sendFaultReport()
	n.tasks.stop()
	n.levels.Close()
	if n.dispatcher != nil {
		n.dispatcher.Close()
		n.dispatcher.Directory().Close()
	}
	if n.server != nil {
		_ = n.server.Close() // handlers that still run find out
	}
	if n.clusterManager != nil {
		n.clusterManager.waitUntilStopped(ctx)
	}
	errs := []error{n.replicas.close(ctx)}
	if n.peers != nil {
		n.peers.Close()
	}
	if n.port != nil {
		n.port.Close()
	}
	n.tasks.running.Wait()
	if n.wal != nil {
		errs = append(errs, n.closeWAL(ctx))
	}
	if n.clusterConfig != nil {
		errs = append(errs, n.clusterConfig.Close())
	}
	return errors.Join(errs...)
}

// closeWAL closes the journal when no replica may write any more. When ctx ends it waits no
// longer: a write may hang.
func (n *Node) closeWAL(ctx context.Context) error {
	closed := make(chan error, 1)
	go func() {
		for _, r := range n.replicas.opened {
			<-r.stopped
		}
		closed <- n.wal.Close()
	}()
	select {
	case err := <-closed:
		return err
	case <-ctx.Done():
		return nil // a replica has said why
	}
}
