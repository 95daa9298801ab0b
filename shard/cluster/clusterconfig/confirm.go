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
	confirmPause    = 200 * time.Millisecond
	confirmMaxPause = 5 * time.Second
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
func (f *Formation) Confirm(ctx context.Context) error {
	if !f.formed {
		return nil
	}
	cluster, _ := f.agreement.result()
	others := slices.DeleteFunc(cluster.Peers(f.cfg.Initial), func(p Peer) bool { return p.ID == f.cfg.NodeID })
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var mu sync.Mutex
	refused := 0
	var talks sync.WaitGroup
	for _, p := range others {
		talks.Go(func() {
			err := f.ask(ctx, cluster.ID, p)
			if err == nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			if refused++; 2*refused > len(others) {
				cancel(fmt.Errorf("the other nodes rejected data directory %s, which belongs to cluster %s: node %s at %s: %w",
					f.cfg.DataDir, cluster.ID, p.ID, p.Addr, err))
			}
		})
	}
	talks.Wait()
	if err := context.Cause(ctx); !errors.Is(err, context.Canceled) {
		return err
	}
	return nil
}

// ask asks one node until it answers or ctx ends. The error is its refusal.
func (f *Formation) ask(ctx context.Context, cluster string, p Peer) error {
	pause := confirmPause
	for {
		reply, err := f.hello(ctx, p)
		if err == nil {
			return sameCluster(cluster, p.ID, reply)
		}
		if refused, ok := errors.AsType[*RefusedError](err); ok {
			return refused
		}
		timer := time.NewTimer(pause)
		select {
		case <-timer.C:
		case <-ctx.Done():
			timer.Stop()
			return nil
		}
		pause = min(2*pause, confirmMaxPause)
	}
}

// sameCluster refuses the answer of a node that belongs to another cluster. One that has no
// cluster yet, or one that this version can't read, proves nothing.
func sameCluster(cluster string, id shardrpc.NodeID, in *reply) error {
	if c := in.Cluster; c != nil && in.ID == id && c.check("its cluster configuration") == nil && c.ID != cluster {
		return fmt.Errorf("%w (%s)", errOtherCluster, c.ID)
	}
	return nil
}
