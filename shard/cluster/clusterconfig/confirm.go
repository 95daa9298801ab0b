package clusterconfig

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"stockade/shard/shardrpc"
)

// ConfirmMembership retries an unresponsive node with an exponential backoff between these limits.
const (
	confirmRetryInterval    = 200 * time.Millisecond
	maxConfirmRetryInterval = 5 * time.Second
)

// errOtherCluster means that a peer belongs to a different cluster than this node.
var errOtherCluster = errors.New("it belongs to another cluster")

// ConfirmMembership asks the other members whether they accept this node. It does nothing on the first start. It
// returns when all members have responded or ctx ends.
//
// It returns an error if more than half of the other members reject the node. The data directory then belongs to
// another cluster or to a replaced node, or its format was raised while the others kept an old one. A rejection by a
// minority is ignored, because those members may be the misconfigured ones.
//
// Safety does not depend on this check, because nodes of different clusters reject each other's connections anyway.
// Its purpose is that an isolated node exits with a clear error.
func (m *Manager) ConfirmMembership(ctx context.Context) error {
	if !m.wasFormedAtStart {
		return nil
	}
	cluster, _ := m.formation.result()
	others := m.otherMembers(cluster)
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var mu sync.Mutex
	rejections := 0
	var requests sync.WaitGroup
	for _, p := range others {
		requests.Go(func() {
			err := m.confirmWithPeer(ctx, cluster.ID, p)
			if err == nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			rejections++
			if 2*rejections > len(others) {
				cancel(fmt.Errorf("the other nodes rejected data directory %s, which belongs to cluster %s: node %s at %s: %w",
					m.cfg.DataDir, cluster.ID, p.ID, p.Addr, err))
			}
		})
	}
	requests.Wait()
	if err := context.Cause(ctx); !errors.Is(err, context.Canceled) {
		return err
	}
	return nil
}

// confirmWithPeer sends hello messages to p until p responds or ctx ends. It returns an error only if p rejects
// this node, belongs to another cluster, or uses a format that this release only reads.
func (m *Manager) confirmWithPeer(ctx context.Context, cluster string, p Peer) error {
	pause := confirmRetryInterval
	for {
		resp, err := m.sendHello(ctx, p)
		if err == nil {
			return checkPeerCluster(cluster, p.ID, resp)
		}
		if rejection, ok := errors.AsType[*RejectedError](err); ok {
			return rejection
		}
		timer := time.NewTimer(pause)
		select {
		case <-timer.C:
		case <-ctx.Done():
			timer.Stop()
			return nil
		}
		pause = min(2*pause, maxConfirmRetryInterval)
	}
}

// checkPeerCluster returns an error if resp shows that the node id belongs to another cluster, or uses a format that this
// release only reads. A missing or invalid configuration proves nothing, and causes no error.
func checkPeerCluster(cluster string, id shardrpc.NodeID, resp *response) error {
	c := resp.Cluster
	isValid := c != nil && resp.ID == id && c.validate("its cluster configuration") == nil
	if !isValid {
		return nil
	}
	if c.ID != cluster {
		return fmt.Errorf("%w (%s)", errOtherCluster, c.ID)
	}
	return resp.checkFormatServed()
}
