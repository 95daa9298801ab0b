package raftfsm

import (
	"bytes"
	"slices"
	"testing"

	"stockade/allocator/ledger"
	"stockade/raftfsm/events"
	"stockade/raftfsm/format"
	"stockade/tests/harness/ledgertest"
)

// TestSnapshotCarriesErasures writes and reads lists that need no frame, one frame and several frames.
func TestSnapshotCarriesErasures(t *testing.T) {
	state := ledgertest.New(t, ledger.Config{Shards: 1})
	many := make([]events.Erasure, 2*maxErasuresPerFrame+1)
	for i := range many {
		many[i] = events.Erasure{Buyer: events.BuyerDigest{byte(i), 15: 1}, Index: uint64(10 + i), At: 7}
	}
	for _, want := range []events.ErasureList{{}, {ForgottenThrough: 9}, {Pending: many[:1]}, {Pending: many, ForgottenThrough: 9}} {
		var snapshot bytes.Buffer
		header := SnapshotHeader{Format: format.Version7, ClusterID: "c", Erasures: want}
		if _, err := WriteSnapshot(&snapshot, header, state.Freeze()); err != nil {
			t.Fatal(err)
		}
		header, _, err := ReadSnapshot(&snapshot)
		got := header.Erasures
		if err != nil || got.ForgottenThrough != want.ForgottenThrough || !slices.Equal(got.Pending, want.Pending) {
			t.Errorf("read %d erasures after index %d with error %v, want the %d written ones after index %d",
				len(got.Pending), got.ForgottenThrough, err, len(want.Pending), want.ForgottenThrough)
		}
	}
}
