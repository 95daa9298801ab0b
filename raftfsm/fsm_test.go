package raftfsm

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/hashicorp/raft"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/internal/testutil/simtime"
	"stockade/raftfsm/format"
)

func TestFSMReturnsResultsInOrder(t *testing.T) {
	m := newTestFSM(t, nil)
	m.awaitedEntries.Add(1)
	stamp := millis(testEpoch)
	responses := m.ApplyBatch([]*raft.Log{
		commandLog(1, 1, stamp, putSKUCommand()),
		configurationLog(2, 1),
		commandLog(3, 1, stamp+1, reserveCommand(1), reserveCommand(2), reserveCommand(1)),
		commandLog(4, 1, stamp+2),
	})
	m.requireHealthy(t)
	if len(responses) != 4 || responses[1] != nil {
		t.Fatalf("responses are %v, want 4 with nil for the configuration entry", responses)
	}
	sales := responses[2].(*AppliedEntry)
	if sales.Index != 3 || sales.Stamp != stamp+1 || sales.Len() != 3 {
		t.Fatalf("entry 3 gave %+v, want index 3, its stamp and 3 results", sales)
	}
	first := decodeResult(t, sales.Result(0))
	second := decodeResult(t, sales.Result(1))
	replay := decodeResult(t, sales.Result(2))
	if first.Code != allocator.CodeOK || second.Code != allocator.CodeOK || first.Reservation.ID == second.Reservation.ID {
		t.Errorf("got %v with ID %v and %v with ID %v, want two successes with different IDs",
			first.Code, first.Reservation.ID, second.Code, second.Reservation.ID)
	}
	if !replay.Replayed || replay.Reservation.ID != first.Reservation.ID {
		t.Errorf("a retry returned %+v, want a replay of the first reservation", replay)
	}
	if tick := responses[3].(*AppliedEntry); tick.Len() != 0 || tick.Stamp != stamp+2 {
		t.Errorf("an entry without commands gave %+v, want its stamp and no results", tick)
	}
	if !slices.Equal(m.applied, []uint64{4}) {
		t.Errorf("OnApplied got %v, want [4]", m.applied)
	}
}

func TestFSMTracksEveryKindOfEntry(t *testing.T) {
	m := newTestFSM(t, nil)
	m.ApplyBatch([]*raft.Log{commandLog(3, 1, 1), configurationLog(7, 2)})
	if m.Progress().Index != 7 || m.Progress().Term != 2 {
		t.Errorf("applied up to %d of term %d, want 7 of term 2", m.Progress().Index, m.Progress().Term)
	}
	m.Apply(configurationLog(9, 4))
	if m.Progress().Index != 9 || m.Progress().Term != 4 {
		t.Errorf("applied up to %d of term %d, want 9 of term 4", m.Progress().Index, m.Progress().Term)
	}
	m.requireHealthy(t)
}

func TestFSMKeepsResultsOnlyWhenAwaited(t *testing.T) {
	m := newTestFSM(t, nil)
	if got := m.Apply(commandLog(1, 1, 1, putSKUCommand())); got != nil {
		t.Errorf("the response is %v, want nil because no caller waits", got)
	}
	m.awaitedEntries.Add(1)
	first := m.Apply(commandLog(2, 1, 1, reserveCommand(1))).(*AppliedEntry)
	saved := bytes.Clone(first.Result(0))
	m.awaitedEntries.Add(-1)
	m.Apply(commandLog(3, 1, 1, reserveCommand(2), reserveCommand(3)))
	if !bytes.Equal(first.Result(0), saved) {
		t.Error("a result changed after it was returned")
	}
	m.requireHealthy(t)
}

func TestFSMSkipsEntriesInTheSnapshot(t *testing.T) {
	m := fsmWithReservations(t, 4)
	snapshot := snapshotOf(t, m)
	again := newTestFSM(t, nil)
	if err := again.Restore(io.NopCloser(bytes.NewReader(snapshot))); err != nil {
		t.Fatal(err)
	}
	if again.Progress().Index != 5 || again.Progress().Term != 2 {
		t.Fatalf("restored up to %d of term %d, want 5 of term 2", again.Progress().Index, again.Progress().Term)
	}
	want, count := m.hash()
	again.ApplyBatch([]*raft.Log{commandLog(1, 1, 1, putSKUCommand()), commandLog(5, 2, 1, reserveCommand(99))})
	if got, n := again.hash(); got != want || n != count {
		t.Errorf("old entries were applied: %d commands with hash %x, want %d with %x", n, got, count, want)
	}
	again.Apply(commandLog(6, 2, 1, reserveCommand(5)))
	if _, n := again.hash(); n != count+1 {
		t.Errorf("%d commands applied after a new entry, want %d", n, count+1)
	}
	again.requireHealthy(t)
}

func TestFSMStopsPermanentlyAfterAnError(t *testing.T) {
	damaged := commandLog(2, 1, 1, reserveCommand(1))
	damaged.Data[len(damaged.Data)-1] ^= 1
	newer := commandLog(2, 1, 1, reserveCommand(1))
	newer.Data = resealEntry(newer.Data, func(b []byte) { b[1]++ })
	_, applied := fsmWithReservations(t, 0).hash()
	audit := (&allocator.VerifyStateHash{AppliedCommands: applied, Hash: 42}).AppendTo(nil)
	for name, test := range map[string]struct {
		log  *raft.Log
		want error
	}{
		"a damaged entry":         {damaged, ErrEntryDamaged},
		"a newer format":          {newer, format.ErrUnknown},
		"an unknown command":      {commandLog(2, 1, 1, []byte{0xff}), allocator.ErrMalformedCommand},
		"an entry of an old term": {commandLog(2, 0, 1, reserveCommand(1)), errLogDiverged},
		"a diverged log":          {commandLog(1, 2, 1, reserveCommand(1)), errLogDiverged},
		"a state hash mismatch":   {commandLog(2, 1, 1, audit), ledger.ErrHashMismatch},
	} {
		t.Run(name, func(t *testing.T) {
			m := newTestFSM(t, nil)
			m.awaitedEntries.Add(1)
			m.Apply(commandLog(1, 1, 1, putSKUCommand()))
			responses := m.ApplyBatch([]*raft.Log{test.log, commandLog(3, 2, 1, reserveCommand(2))})
			if len(responses) != 2 || responses[0] != nil || responses[1] != nil {
				t.Errorf("responses are %v, want two nil responses", responses)
			}
			if failed := m.failures(); len(failed) != 1 || !errors.Is(failed[0], test.want) ||
				!strings.Contains(failed[0].Error(), "log entry") {
				t.Fatalf("reported %v, want %v", failed, test.want)
			}
			checkStopped(t, m)
		})
	}
}

// checkStopped checks that a failed FSM applies no entries, and neither takes nor restores snapshots.
func checkStopped(t *testing.T, m *testFSM) {
	t.Helper()
	hash, count := m.hash()
	if got := m.Apply(commandLog(4, 2, 1, reserveCommand(3))); got != nil {
		t.Errorf("a failed FSM responded with %v, want nil", got)
	}
	if h, n := m.hash(); h != hash || n != count {
		t.Error("a failed FSM applied an entry")
	}
	if _, err := m.Snapshot(); !errors.Is(err, ErrFSMFailed) {
		t.Errorf("Snapshot of a failed FSM returned %v, want ErrFSMFailed", err)
	}
	good := snapshotOf(t, fsmWithReservations(t, 1))
	if err := m.Restore(io.NopCloser(bytes.NewReader(good))); !errors.Is(err, ErrFSMFailed) {
		t.Errorf("Restore of a failed FSM returned %v, want ErrFSMFailed", err)
	}
	if n := len(m.failures()); n != 1 {
		t.Errorf("Fatal was called %d times, want once", n)
	}
}

func TestFSMRejectsForeignSnapshots(t *testing.T) {
	snapshot := snapshotOf(t, fsmWithReservations(t, 1))
	for name, change := range map[string]func(*FSMConfig){
		"another cluster":   func(c *FSMConfig) { c.ClusterID = "elsewhere" },
		"another shard":     func(c *FSMConfig) { c.Ledger = ledger.Config{Shard: 1, Shards: 2} },
		"other settings":    func(c *FSMConfig) { c.Ledger.Retention = 1000 },
		"more shards":       func(c *FSMConfig) { c.Ledger.Shards = 2 },
		"another expiry":    func(c *FSMConfig) { c.Ledger.ExpiryPerStamp = 1 },
		"none of the above": nil,
	} {
		m := newTestFSM(t, change)
		err := m.Restore(io.NopCloser(bytes.NewReader(snapshot)))
		if change == nil {
			if err != nil {
				t.Errorf("%s: Restore returned %v, want no error", name, err)
			}
			continue
		}
		if !errors.Is(err, ErrSnapshotForeign) {
			t.Errorf("%s: Restore returned %v, want ErrSnapshotForeign", name, err)
		}
		if m.Progress().Index != 0 {
			t.Errorf("%s: the state was replaced", name)
		}
	}
}

func TestFSMStopsWhenARestoreFails(t *testing.T) {
	m := fsmWithReservations(t, 2)
	snapshot := snapshotOf(t, m)
	snapshot[len(snapshot)/2] ^= 1
	if err := m.Restore(io.NopCloser(bytes.NewReader(snapshot))); !errors.Is(err, ErrSnapshotDamaged) {
		t.Fatalf("Restore returned %v, want ErrSnapshotDamaged", err)
	}
	before := m.Progress()
	m.Apply(commandLog(before.Index+1, 2, 1, reserveCommand(9)))
	if after := m.Progress(); after != before {
		t.Errorf("the progress is %+v after a failed Restore, want it to stay %+v", after, before)
	}
	if _, err := m.Snapshot(); !errors.Is(err, ErrFSMFailed) {
		t.Errorf("Snapshot returned %v after a failed Restore, want ErrFSMFailed", err)
	}
}

func TestFSMRestoresAnOlderSnapshot(t *testing.T) {
	m := fsmWithReservations(t, 2)
	snapshot := snapshotOf(t, m)
	later := commandLog(4, 3, millis(testEpoch)+5000, reserveCommand(7))
	m.Apply(later)
	want, _ := m.hash()
	// Raft may install an older snapshot, and then the entries after it again.
	if err := m.Restore(io.NopCloser(bytes.NewReader(snapshot))); err != nil {
		t.Fatal(err)
	}
	if m.Progress().Index != 3 {
		t.Fatalf("applied up to %d, want 3", m.Progress().Index)
	}
	m.Apply(later)
	if got, _ := m.hash(); got != want {
		t.Errorf("hash is %x, want %x", got, want)
	}
	m.requireHealthy(t)
}

func TestFSMPersistCancelsOnWriteError(t *testing.T) {
	full := errors.New("no space left on device")
	for name, sink := range map[string]*memorySink{
		"write": {failWrite: full},
		"close": {failClose: full},
	} {
		s, err := fsmWithReservations(t, 1).Snapshot()
		if err != nil {
			t.Fatal(err)
		}
		if err := s.Persist(sink); !errors.Is(err, full) {
			t.Errorf("%s: Persist returned %v, want %v", name, err, full)
		}
		if canceled := name == "write"; sink.canceled != canceled {
			t.Errorf("%s: sink.canceled is %v, want %v", name, sink.canceled, canceled)
		}
		s.Release()
	}
}

// TestFSMSnapshotExcludesLaterEntries checks that a snapshot contains the state from the time when it was taken,
// however late it is written.
func TestFSMSnapshotExcludesLaterEntries(t *testing.T) {
	m := fsmWithReservations(t, 100)
	want, count := m.hash()
	s, err := m.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	for i := range 100 {
		m.Apply(commandLog(uint64(200+i), 2, millis(testEpoch)+allocator.Millis(i), reserveCommand(1000+i)))
	}
	sink := &memorySink{}
	if err := s.Persist(sink); err != nil {
		t.Fatal(err)
	}
	_, state, err := ReadSnapshot(&sink.Buffer)
	if err != nil {
		t.Fatal(err)
	}
	if state.Hash() != want || state.AppliedCommands() != count {
		t.Errorf("the snapshot has %d commands and hash %x, want %d and %x", state.AppliedCommands(), state.Hash(), count, want)
	}
}

// TestFSMObservesStamps checks that an applied stamp raises log time but does not rule out a cold start. A stamp is
// no evidence of a live leader, because an entry may be applied long after it was proposed.
func TestFSMObservesStamps(t *testing.T) {
	m := newTestFSM(t, nil)
	stamp := millis(testEpoch)
	m.Apply(commandLog(1, 1, stamp, putSKUCommand()))
	m.Apply(commandLog(2, 2, stamp+60_000))
	if now, warm := m.clock.Reading(); now < stamp+60_000 || warm {
		t.Errorf("after entries: reading %d, warm %v, want at least the last stamp and not warm", now, warm)
	}
	restored := newTestFSM(t, nil)
	if err := restored.Restore(io.NopCloser(bytes.NewReader(snapshotOf(t, m)))); err != nil {
		t.Fatal(err)
	}
	if now, warm := restored.clock.Reading(); now < stamp+60_000 || warm {
		t.Errorf("after a snapshot: reading %d, warm %v, want at least the last stamp and not warm", now, warm)
	}
}

func TestFSMReadsConcurrentlyWithApply(t *testing.T) {
	m := fsmWithReservations(t, 0)
	stop := make(chan struct{})
	var readers sync.WaitGroup
	for range 4 {
		readers.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
				}
				m.Read(func(s *ledger.State) {
					b := s.FullBucketReport(testSKU)
					if b.Available+b.Reserved != testStock {
						t.Errorf("available %d and reserved %d, want a sum of %d", b.Available, b.Reserved, testStock)
					}
				})
				m.Progress()
				_, _, _ = m.Freeze(t.Context())
			}
		})
	}
	for i := range 500 {
		m.Apply(commandLog(uint64(i)+2, 2, millis(testEpoch)+allocator.Millis(i), reserveCommand(i), reserveCommand(i)))
	}
	close(stop)
	readers.Wait()
	m.requireHealthy(t)
	m.checkInvariants(t)
}

// TestFSMReplay checks that the same entries produce the same state, regardless of batching and of restarts from
// snapshots.
func TestFSMReplay(t *testing.T) {
	logs := randomLog(1500)
	straight := newTestFSM(t, nil)
	straight.ApplyBatch(logs)
	straight.requireHealthy(t)
	straight.checkInvariants(t)
	want, count := straight.hash()
	for seed := range uint64(5) {
		random := rand.New(rand.NewPCG(seed, 1))
		m := newTestFSM(t, nil)
		for rest := logs; len(rest) > 0; {
			n := min(1+random.IntN(60), len(rest))
			m.ApplyBatch(rest[:n])
			rest = rest[n:]
			if random.IntN(6) == 0 {
				next := newTestFSM(t, nil)
				if err := next.Restore(io.NopCloser(bytes.NewReader(snapshotOf(t, m)))); err != nil {
					t.Fatal(err)
				}
				m = next
				if overlap := random.IntN(20); overlap < len(logs)-len(rest) {
					rest = logs[len(logs)-len(rest)-overlap:]
				}
			}
		}
		m.requireHealthy(t)
		m.checkInvariants(t)
		if got, n := m.hash(); got != want || n != count {
			t.Fatalf("seed %d: %d commands with hash %x, want %d with %x", seed, n, got, count, want)
		}
	}
}

// randomLog returns a log of n entries with reservations that expire, retries and configuration changes.
func randomLog(n int) []*raft.Log {
	random := rand.New(rand.NewPCG(3, 4))
	stamp, term := millis(testEpoch), uint64(1)
	logs := []*raft.Log{commandLog(1, term, stamp, putSKUCommand())}
	for i := 2; i <= n; i++ {
		stamp += allocator.Millis(random.IntN(300))
		if random.IntN(100) == 0 {
			term++
			logs = append(logs, configurationLog(uint64(i), term))
			continue
		}
		var commands [][]byte
		for range random.IntN(8) {
			k := random.IntN(4000) // The small range makes some keys repeat.
			commands = append(commands, reserveCommandWithTTL(k, allocator.Millis(1000+k)))
		}
		logs = append(logs, commandLog(uint64(i), term, stamp, commands...))
	}
	return logs
}

func TestNewFSMChecksItsConfiguration(t *testing.T) {
	good := FSMConfig{
		ActiveShards: oneActiveShard,
		ClusterID:    testCluster, Ledger: testConfig, Clock: NewLogClock(simtime.Clock{}),
		Format: newestFormat, NewestFormat: format.Newest, Metrics: NewMetrics(nil, 0), Fatal: func(error) {},
	}
	for name, change := range map[string]func(*FSMConfig){
		"no format":        func(c *FSMConfig) { c.Format = nil },
		"no active shards": func(c *FSMConfig) { c.ActiveShards = nil },
		"no clock":         func(c *FSMConfig) { c.Clock = nil },
		"no metrics":       func(c *FSMConfig) { c.Metrics = nil },
		"no fatal":         func(c *FSMConfig) { c.Fatal = nil },
		"no cluster":       func(c *FSMConfig) { c.ClusterID = "" },
		"a long id":        func(c *FSMConfig) { c.ClusterID = strings.Repeat("x", MaxClusterIDLen+1) },
		"no such shard":    func(c *FSMConfig) { c.Ledger.Shard = 1 },
	} {
		cfg := good
		change(&cfg)
		if _, err := NewFSM(cfg); err == nil {
			t.Errorf("%s: NewFSM succeeded, want an error", name)
		}
	}
	if _, err := NewFSM(good); err != nil {
		t.Error(err)
	}
}
