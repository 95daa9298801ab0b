// Package ledgertest creates the ledgers of tests.
//
// A ledger from ledger.New follows the rules of the oldest format until its log says otherwise. In a cluster, the
// leader's first entry does that. A test has no leader, so it gets its ledger here.
package ledgertest

import (
	"encoding/binary"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/raftfsm/format"
	"stockade/raftfsm/format/formattest"
)

// T is the part of testing.TB that this package needs. Property tests and simulations can provide it too.
type T interface {
	Helper()
	Fatalf(format string, args ...any)
}

// New returns an empty ledger as a new cluster has it, in the newest format. Its log time is still zero.
func New(t T, cfg ledger.Config) *ledger.State {
	t.Helper()
	return NewInFormat(t, cfg, format.Newest)
}

// NewInFormat is like New for a test that is about a particular format.
func NewInFormat(t T, cfg ledger.Config, v format.Version) *ledger.State {
	t.Helper()
	state, err := ledger.New(cfg)
	if err != nil {
		t.Fatalf("cannot create a ledger: %v", err)
	}
	Upgrade(t, state, v)
	return state
}

// Upgrade brings a ledger to a format, with the commands that a log of that format has.
func Upgrade(t T, state *ledger.State, to format.Version) {
	t.Helper()
	for _, command := range formattest.UpgradeCommands(to) {
		if _, err := state.Apply(command.AppendTo(nil), nil); err != nil {
			t.Fatalf("cannot upgrade the ledger to format %d: %v", to, err)
		}
	}
}

// KeyForShard modifies a key so that allocator.HomeShard maps it to home.
func KeyForShard(key allocator.Key, home allocator.ShardID, shards int) allocator.Key {
	n := binary.LittleEndian.Uint64(key[:]) >> 1 // The shift prevents an overflow in the next line.
	binary.LittleEndian.PutUint64(key[:], n-n%uint64(shards)+uint64(home))
	return key
}
