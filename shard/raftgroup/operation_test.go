package raftgroup

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"

	"stockade/internal/testutil/simtime"
	"stockade/raftfsm"
	"stockade/raftfsm/format"
	"stockade/shard/cluster/placement"
)

// TestEveryWaitEnds covers operations that Raft does not complete, as can happen when it shuts down.
func TestEveryWaitEnds(t *testing.T) {
	restore := func(g *Group) raftfsm.ShardRestore {
		return raftfsm.ShardRestore{Leader: g, Format: format.Newest, BackupID: 1}
	}
	for name, call := range map[string]func(context.Context, *Group) error{
		"CloseShard":       func(ctx context.Context, g *Group) error { return restore(g).CloseShard(ctx) },
		"Load":             func(ctx context.Context, g *Group) error { return restore(g).Load(ctx, strings.NewReader("part")) },
		"OpenShard":        func(ctx context.Context, g *Group) error { return restore(g).OpenShard(ctx) },
		"ChangeMembership": func(ctx context.Context, g *Group) error { return g.ChangeMembership(ctx, placement.AddNonvoter, "c") },
		"SetMetaRecord": func(ctx context.Context, g *Group) error {
			return raftfsm.SetMetaRecord(ctx, g, format.Newest, raftfsm.MetaRecord{Revision: 1})
		},
	} {
		t.Run(name, func(t *testing.T) {
			simtime.Test(t, func(t *testing.T) {
				leader, follower := waitForLeader(t, startReplicas(t, "a", "b"))
				defer stallDisk(follower)()
				results := make(chan error, 2)
				expect := func(want error) {
					t.Helper()
					synctest.Wait()
					if len(results) != 1 {
						t.Fatalf("%d calls have returned, want one with %v", len(results), want)
					}
					if err := <-results; !errors.Is(err, want) {
						t.Errorf("the call returned %v, want %v", err, want)
					}
				}
				ctx, cancel := context.WithCancel(t.Context())
				go func() { results <- call(ctx, leader.Group) }()
				go func() { results <- call(t.Context(), leader.Group) }()
				synctest.Wait()
				cancel()
				expect(context.Canceled)
				leader.PrepareShutdown(ctx)
				expect(raft.ErrRaftShutdown)
			})
		})
	}
}
