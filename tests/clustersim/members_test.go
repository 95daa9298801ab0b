package clustersim

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
)

// TestNodesComeAndGo sells while a cluster grows from three nodes to five and shrinks to three others,
// with something going wrong in the middle of each change. Then a node loses its disk and is replaced,
// once for each step that this takes, and after that step the leader who made it is killed. In the end
// all nodes are restarted, each after it was drained. Leaders are evenly spread after each change.
func TestNodesComeAndGo(t *testing.T) {
	long(t)
	seed := number(t, seedEnv, rand.Uint64())
	t.Logf("again: %s=%d go test -count=1 -run '^TestNodesComeAndGo$' ./tests/clustersim", seedEnv, seed)
	simulate(t, seed, func(r *run) {
		for i := range 2 {
			h := newHost(r.cluster, hosts+i)
			h.leaves(true)
			r.hosts = append(r.hosts, h)
		}
	}, func(r *run, d *rand.Rand) {
		for _, h := range r.hosts[hosts:] {
			r.note("%s joins", h.name)
			h.leaves(false)
			r.disturbed(d, r.revive)
		}
		for _, h := range r.hosts[1:3] {
			r.note("%s is removed", h.name)
			h.leaves(true)
			r.disturbed(d, func() { r.change(clusterconfig.Remove, h) })
		}
		for steps := 1; steps <= 3; steps++ { // it learns, it votes, the old one is out
			r.replaced(steps)
		}
		r.restarted()
	})
}

// replaced takes the disk of a node and has it replaced. The leader of shard 0 is killed when it has
// changed its group a number of times.
func (r *run) replaced(changes int) {
	leader := r.leads(0)
	members := r.members()
	h := members[(slices.Index(members, leader)+1)%len(members)]
	r.note("%s loses its disk", h.name)
	if err := h.kill(); err != nil {
		r.t.Error(err)
	}
	h.lives, h.disk = h.lives+1, r.newDisk()
	r.change(clusterconfig.Replace, h)
	r.revive()
	type group struct{ servers, voters int }
	seen := group{hosts, hosts}
	r.eventually("the group of shard 0 changes", startLimit, func() error {
		leader = r.leads(0)
		s, err := leader.status()
		if err != nil {
			return err
		}
		if now := (group{len(s.Shards[0].Servers), len(s.Shards[0].Voters)}); now.servers > 0 && now != seen {
			seen = now
			changes--
		}
		if changes > 0 {
			return fmt.Errorf("it has %+v", seen)
		}
		return nil
	})
	r.note("%s, which leads a group of %+v, is killed", leader.name, seen)
	if err := leader.kill(); err != nil {
		r.t.Error(err)
	}
	r.revive()
	r.placed()
	r.progress()
}

// restarted stops and starts all nodes, one after the other.
func (r *run) restarted() {
	for _, h := range r.members() {
		r.note("%s is drained and restarted", h.name)
		r.change(clusterconfig.Drain, h)
		r.eventually(h.name+" leads nothing", startLimit, func() error {
			if led := r.led()[h.name]; led > 0 {
				return fmt.Errorf("it leads %d shards", led)
			}
			return nil
		})
		h.stop(r.t)
		r.revive()
		r.change(clusterconfig.Undrain, h)
		r.placed()
	}
}

// led counts the shards that each node leads.
func (r *run) led() map[string]int {
	led := make(map[string]int)
	for shard := range shards {
		led[r.leads(shard).name]++
	}
	return led
}

// change changes what the cluster wants of a host.
func (r *run) change(op clusterconfig.Op, about *host) {
	r.decide(clusterconfig.Change{Op: op, Node: shardrpc.NodeID(about.name)})
}

// decide has the cluster changed through any node but the one that it is about, whatever goes wrong meanwhile.
func (r *run) decide(by clusterconfig.Change) {
	r.eventually(fmt.Sprintf("%s %s is decided", by.Op, by.Node), 5*time.Minute, func() error {
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
		defer cancel()
		err := errors.New("no node runs")
		for _, h := range r.members() {
			if n := h.running(); n != nil && h.name != string(by.Node) {
				if _, err = n.Change(ctx, by); err == nil {
					return nil
				}
			}
		}
		return err
	})
}

// disturbed makes a change of the cluster, has something go wrong meanwhile, and waits until all is where
// it shall be.
func (r *run) disturbed(d *rand.Rand, change func()) {
	change()
	<-time.After(time.Duration(d.Int64N(int64(4 * time.Second))))
	leader := r.leads(0)
	mend := nothing
	switch d.IntN(4) {
	case 0:
		r.note("%s, which leads, is killed", leader.name)
		if err := leader.kill(); err != nil {
			r.t.Error(err)
		}
	case 1:
		r.note("%s, which leads, is cut off", leader.name)
		r.net.Isolate(leader.name, true)
		mend = func() error { r.net.Isolate(leader.name, false); return nil }
	case 2:
		r.note("%s, which leads, is stopped", leader.name)
		leader.stop(r.t)
	case 3:
		mend, _ = breakStreams(r, d)
	}
	<-time.After(time.Duration(d.Int64N(int64(4 * time.Second))))
	if err := mend(); err != nil {
		r.t.Error(err)
	}
	r.revive()
	r.placed()
	r.progress()
}

// placed waits until each shard has its voters where the cluster wants them, nothing is left of who was
// removed, and no node leads two shards more than another.
func (r *run) placed() {
	r.eventually("all replicas are where they shall be", 2*time.Minute, func() error {
		members := r.members()
		for _, h := range members {
			n := h.running()
			if n == nil {
				return fmt.Errorf("%s does not run", h.name)
			}
			c := n.Cluster()
			if len(c.Members) != len(members) {
				return fmt.Errorf("%s knows %d members", h.name, len(c.Members))
			}
			status, err := h.status()
			if err != nil {
				return err
			}
			for _, s := range status.Shards {
				want := slices.Sorted(slices.Values(c.Hosts[s.Shard]))
				var have []string
				for _, v := range s.Voters {
					have = append(have, string(v))
				}
				slices.Sort(have)
				if !slices.Equal(want, have) || !slices.Contains(want, h.name) || s.Rebuilding {
					return fmt.Errorf("shard %d has %v on %s, and shall have %v", s.Shard, have, h.name, want)
				}
			}
		}
		led := r.led()
		for _, h := range members {
			if led[h.name] < shards/len(members) {
				return fmt.Errorf("nodes lead %v", led)
			}
		}
		return nil
	})
}
