package raftfsm

import (
	"context"
	"encoding/binary"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/internal/testutil/simtime"
	"stockade/raftfsm/format"
	"stockade/tests/harness/ledgertest"
)

const (
	testCluster = "6f1c2d3e-0000-4000-8000-000000000001"
	testSKU     = allocator.SKU("tee-black-m")
	testStock   = 1_000_000
)

// testConfig describes a cluster of one shard, which anchors every SKU.
var testConfig = ledger.Config{Shard: 0, Shards: 1}

// testReturnWindow is the return window of the proposers in tests.
const testReturnWindow allocator.Millis = 3_600_000

// newestFormat is the FSMConfig.Format function of most tests.
func newestFormat() format.Version { return format.Newest }

// testKey returns the idempotency key with the number n.
func testKey(n int) (k allocator.Key) {
	binary.LittleEndian.PutUint64(k[:], uint64(n)+1)
	return k
}

// putSKUCommand returns an encoded command that creates testSKU.
func putSKUCommand() []byte {
	return (&allocator.PutSKU{
		Key: allocator.Key{15: 1}, Fingerprint: 1, SKU: testSKU, HasOnHand: true, OnHand: testStock,
		Policy: allocator.Policy{DefaultTTL: allocator.DefaultTTL, MaxTTL: allocator.MaxTTL},
	}).AppendTo(nil)
}

// reserveCommand returns an encoded command that reserves one unit of testSKU with the key number n.
func reserveCommand(n int) []byte { return reserveCommandWithTTL(n, allocator.DefaultTTL) }

// reserveCommandWithTTL is reserveCommand with the given TTL.
func reserveCommandWithTTL(n int, ttl allocator.Millis) []byte {
	return (&allocator.Reserve{
		Key: testKey(n), Fingerprint: 1, TTL: ttl,
		Lines: []allocator.Line{{SKU: testSKU, Quantity: 1}},
	}).AppendTo(nil)
}

// decodeResult decodes a result, and fails the test if that is not possible.
func decodeResult(t *testing.T, b []byte) (r allocator.Result) {
	t.Helper()
	if err := allocator.DecodeResult(b, &r); err != nil {
		t.Fatalf("cannot decode result %x: %v", b, err)
	}
	return r
}

// testFSM is an FSM under test that records the calls of its callbacks.
type testFSM struct {
	*FSM
	clock    *LogClock
	registry *prometheus.Registry

	mu      sync.Mutex
	fatals  []error
	applied []uint64 // The indexes that OnApplied was called with.
}

// newTestFSM returns an FSM for testConfig whose ledger already has the cluster's format. If change is not nil, it can
// modify the configuration.
func newTestFSM(t *testing.T, change func(*FSMConfig)) *testFSM {
	t.Helper()
	m := newUnusedFSM(t, change)
	ledgertest.Upgrade(t, m.state, m.cfg.Format())
	return m
}

// newUnusedFSM is like newTestFSM, but the ledger has applied no command. It is for tests whose log sets the format,
// as that of a proposer does.
func newUnusedFSM(t *testing.T, change func(*FSMConfig)) *testFSM {
	t.Helper()
	m := &testFSM{registry: prometheus.NewRegistry()}
	cfg := FSMConfig{
		ClusterID:    testCluster,
		Ledger:       testConfig,
		ActiveShards: oneActiveShard,
		Format:       newestFormat,
		NewestFormat: format.Newest,
		Clock:        NewLogClock(simtime.Clock{}),
		Metrics:      NewMetrics(m.registry, testConfig.Shard),
		OnApplied: func(index uint64) {
			m.mu.Lock()
			defer m.mu.Unlock()
			m.applied = append(m.applied, index)
		},
		Fatal: func(err error) {
			m.mu.Lock()
			defer m.mu.Unlock()
			m.fatals = append(m.fatals, err)
		},
	}
	if change != nil {
		change(&cfg)
	}
	fsm, err := NewFSM(cfg)
	if err != nil {
		t.Fatal(err)
	}
	m.FSM, m.clock = fsm, cfg.Clock
	return m
}

// failures returns the errors that Fatal was called with.
func (m *testFSM) failures() []error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return append([]error(nil), m.fatals...)
}

// requireHealthy fails the test if the FSM has failed.
func (m *testFSM) requireHealthy(t *testing.T) {
	t.Helper()
	if failed := m.failures(); len(failed) > 0 {
		t.Fatalf("the state machine failed: %v", failed)
	}
}

// hash returns the state hash and the number of applied commands.
func (m *testFSM) hash() (hash, applied uint64) {
	m.Read(func(s *ledger.State) { hash, applied = s.Hash(), s.AppliedCommands() })
	return hash, applied
}

// checkInvariants fails the test if the state violates an invariant.
func (m *testFSM) checkInvariants(t *testing.T) {
	t.Helper()
	m.Read(func(s *ledger.State) {
		if err := s.CheckInvariants(); err != nil {
			t.Error(err)
		}
	})
}

// commandLog returns a Raft log entry with the given commands.
func commandLog(index, term uint64, stamp allocator.Millis, commands ...[]byte) *raft.Log {
	return &raft.Log{Index: index, Term: term, Type: raft.LogCommand, Data: encodeEntry(stamp, commands...)}
}

// configurationLog returns a Raft log entry that changes the group's membership.
func configurationLog(index, term uint64) *raft.Log {
	return &raft.Log{Index: index, Term: term, Type: raft.LogConfiguration, Data: []byte("not for the state machine")}
}

// fakeRaft is a single-replica Raft in which the test decides when each entry is committed or fails.
type fakeRaft struct {
	fsm  *FSM
	term uint64

	mu           sync.Mutex
	index        uint64
	rejectWith   error         // If it is not nil, the future from Apply fails with it immediately.
	autoCommit   bool          // Apply commits each entry immediately.
	block        chan struct{} // If it is not nil, Apply waits until it is closed.
	waiting      []*fakeFuture
	entryArrived chan struct{} // Receives a value when an entry starts to wait, unless it is full.
	entries      [][]byte      // All entries that Apply accepted.
}

// fakeFuture is the future of an entry in a fakeRaft.
type fakeFuture struct {
	data     []byte
	done     chan struct{}
	err      error
	response any
	index    uint64
}

func (f *fakeFuture) Error() error {
	<-f.done
	return f.err
}

func (f *fakeFuture) Response() any { return f.response }
func (f *fakeFuture) Index() uint64 { return f.index }

// complete finishes the future with err, which may be nil.
func (f *fakeFuture) complete(err error) {
	f.err = err
	close(f.done)
}

// Append implements Appender.
func (r *fakeRaft) Append(entry []byte) PendingEntry {
	future := r.Apply(entry, time.Second)
	return func(context.Context) (any, error) {
		if err := future.Error(); err != nil {
			return nil, err
		}
		return future.Response(), nil
	}
}

// Apply implements Applier.
func (r *fakeRaft) Apply(data []byte, timeout time.Duration) raft.ApplyFuture {
	f := &fakeFuture{data: data, done: make(chan struct{})}
	if !r.enqueue(timeout) {
		f.complete(raft.ErrEnqueueTimeout)
		return f
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.rejectWith != nil {
		f.complete(r.rejectWith)
		return f
	}
	r.entries = append(r.entries, data)
	r.waiting = append(r.waiting, f)
	select {
	case r.entryArrived <- struct{}{}:
	default:
	}
	if r.autoCommit {
		r.commitLocked(len(r.waiting))
	}
	return f
}

// enqueue simulates a blocked Raft main loop. It returns false if the timeout passes first.
func (r *fakeRaft) enqueue(timeout time.Duration) bool {
	r.mu.Lock()
	block := r.block
	r.mu.Unlock()
	if block == nil {
		return true
	}
	select {
	case <-block:
		return true
	case <-time.After(timeout):
		return false
	}
}

// set calls change under the fake's lock.
func (r *fakeRaft) set(change func(*fakeRaft)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change(r)
}

// commit commits and applies the first n waiting entries as one batch.
func (r *fakeRaft) commit(n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.commitLocked(n)
}

func (r *fakeRaft) commitLocked(n int) {
	logs := make([]*raft.Log, n)
	for i, f := range r.waiting[:n] {
		r.index++
		f.index = r.index
		logs[i] = &raft.Log{Index: r.index, Term: r.term, Type: raft.LogCommand, Data: f.data}
	}
	responses := r.fsm.ApplyBatch(logs)
	for i, f := range r.waiting[:n] {
		f.response = responses[i]
		f.complete(nil)
	}
	r.waiting = r.waiting[n:]
}

// failEntries fails the first n waiting entries with err.
func (r *fakeRaft) failEntries(n int, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, f := range r.waiting[:n] {
		f.complete(err)
	}
	r.waiting = r.waiting[n:]
}

// inFlight returns the number of waiting entries.
func (r *fakeRaft) inFlight() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.waiting)
}

// commandCounts returns the number of commands in each accepted entry.
func (r *fakeRaft) commandCounts(t *testing.T) (counts []int) {
	t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, data := range r.entries {
		e, err := DecodeEntry(data)
		if err != nil {
			t.Fatal(err)
		}
		counts = append(counts, e.CommandCount)
	}
	return counts
}

func oneActiveShard(MetaRecord) int { return 1 }
