package raftfsm

import (
	"sync"
	"testing"

	"stockade/allocator"
	"stockade/raftfsm/format"
	"stockade/tests/harness/ledgertest"
)

// benchBatchSize is the number of commands per entry in the benchmarks.
const benchBatchSize = 1024

// BenchmarkFSMApply measures applying entries of 1,024 reserve commands, including the checksum, decoding and
// results. One operation is one command.
func BenchmarkFSMApply(b *testing.B) {
	m := newBenchFSM(b)
	m.awaitedEntries.Add(1)
	b.ReportAllocs()
	for done := 0; done < b.N; done += benchBatchSize {
		b.StopTimer()
		commands := make([][]byte, benchBatchSize)
		for i := range commands {
			commands[i] = reserveCommand(done + i)
		}
		log := commandLog(uint64(2+done), 1, millis(testEpoch), commands...)
		b.StartTimer()
		m.Apply(log)
	}
}

// BenchmarkProposer measures the CPU time per command in the proposer and the state machine, without disk or
// network, with 256 commands in flight.
func BenchmarkProposer(b *testing.B) {
	m := newBenchFSM(b)
	m.cfg.Clock.JumpForwardOnColdStart(testEpoch)
	idle := &fakeRaft{fsm: m, term: 1, index: 1, autoCommit: true}
	p, err := NewProposer(ProposerConfig{Raft: idle, FSM: m, Limits: DefaultLimits(), ReturnWindow: testReturnWindow})
	if err != nil {
		b.Fatal(err)
	}
	defer p.Close()
	if err := p.StartLeading(1); err != nil {
		b.Fatal(err)
	}
	commands := make([][]byte, b.N)
	for i := range commands {
		commands[i] = reserveCommand(i)
	}
	b.ReportAllocs()
	b.ResetTimer()
	slots := make(chan struct{}, 256)
	var open sync.WaitGroup
	open.Add(b.N)
	for i := range commands {
		slots <- struct{}{}
		p.Submit(&Item{Command: commands[i], Done: func(Completion) {
			<-slots
			open.Done()
		}})
	}
	open.Wait()
}

// newBenchFSM returns a state machine that has one SKU in stock.
func newBenchFSM(b *testing.B) *FSM {
	b.Helper()
	clock := NewLogClock(NewSystemClock())
	f, err := NewFSM(FSMConfig{
		ActiveShards: oneActiveShard,
		ClusterID:    testCluster, Ledger: testConfig, Clock: clock, Format: newestFormat, NewestFormat: format.Newest,
		Metrics: NewMetrics(nil, 0), Fatal: func(err error) { b.Fatal(err) },
	})
	if err != nil {
		b.Fatal(err)
	}
	ledgertest.Upgrade(b, f.state, format.Newest)
	f.Apply(commandLog(1, 1, millis(testEpoch), putSKUCommand()))
	return f
}

// BenchmarkEntryEncode measures building entries of 1,024 commands. One operation is one command.
func BenchmarkEntryEncode(b *testing.B) {
	var e EntryEncoder
	c := reserveCommand(1)
	b.SetBytes(int64(len(c)))
	for done := 0; done < b.N; done += benchBatchSize {
		e.Begin(format.Newest, allocator.Millis(done))
		for range benchBatchSize {
			e.Add(c)
		}
		e.Finish()
	}
}
