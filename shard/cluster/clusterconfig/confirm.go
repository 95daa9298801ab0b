package clusterconfig

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"stockade/shard/shardrpc"
)

// The time between two attempts to ask a node that does not answer grows from the first to
// the second.
const (
	confirmRetryInterval    = 200 * time.Millisecond
	maxConfirmRetryInterval = 5 * time.Second
)

// errOtherCluster is why a node does not accept this one.
var errOtherCluster = errors.New("it belongs to another cluster")

// Confirm asks the other members of a cluster that formed before this start whether they
// accept this node. It returns when all have answered or ctx ends. The error says that more
// than half refuse: then this is the data directory of another cluster, or one that was
// replaced. A single one that refuses may itself be wrong.
//
// Nothing depends on the answer: nodes of different clusters refuse each other's connections
// anyway. But a node that nobody talks to should end and say why.
func (m *Formation) Confirm(ctx context.Context) error {
	if !m.wasFormed {
		return nil
	}
	cluster, _ := m.bootstrap.result()
	others := slices.DeleteFunc(cluster.Peers(m.cfg.Initial), func(p Peer) bool { return p.ID == m.cfg.NodeID })
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var mu sync.Mutex
	rejection := 0
	var requests sync.WaitGroup
	for _, p := range others {
		requests.Go(func() {
			err := m.confirmWithPeer(ctx, cluster.ID, p)
			if err == nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			if rejection++; 2*rejection > len(others) {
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

// confirmWithPeer asks one node until it answers or ctx ends. The error is its refusal.
func (m *Formation) confirmWithPeer(ctx context.Context, cluster string, p Peer) error {
	pause := confirmRetryInterval
	for {
		resp, err := m.sendHello(ctx, p)
		if err == nil {
			return checkSameCluster(cluster, p.ID, resp)
		}
		if rejection, ok := errors.AsType[*RefusedError](err); ok {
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

// checkSameCluster refuses the answer of a node that belongs to another cluster. One that has no
// cluster yet, or one that this version can't read, proves nothing.
func checkSameCluster(cluster string, id shardrpc.NodeID, resp *response) error {
	if c := resp.Cluster; c != nil && resp.ID == id && c.validate("its cluster configuration") == nil && c.ID != cluster {
		return fmt.Errorf("%w (%s)", errOtherCluster, c.ID)
	}
	return nil
}
