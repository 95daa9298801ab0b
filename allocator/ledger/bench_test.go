package ledger

// These benchmarks measure the cost of commands with ten million open reservations. They share one state, and
// refill it when they have used it up. TEST_SUITE=quick makes the state smaller. The reservations have no buyer and no
// reference, which would need more memory.
//
//	go test -bench . -run '^$' ./allocator/ledger

import (
	"bytes"
	"encoding/binary"
	"os"
	"runtime"
	"runtime/debug"
	"strconv"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/allocator/internal/container"
	"stockade/allocator/internal/records"
	"stockade/internal/testutil/suite"
)

const (
	benchOpenReservations      = 10_000_000
	benchOpenReservationsShort = 100_000
	// benchTTL is long, so that little expires while the state is filled.
	benchTTL = 3600 * 1000
	// benchRetention is short, so that finished records don't pile up.
	benchRetention = 50
	// reservesPerTimestamp is the number of reservations per millisecond, which makes a million per second.
	reservesPerTimestamp = 1024
)

// benchState is a state full of open reservations, together with the commands to use it.
type benchState struct {
	s        *State
	want     int                          // The target number of open reservations.
	keys     uint64                       // The number of keys generated so far.
	drawn    uint64                       // The position in the sequence that picks reservations.
	resident float64                      // The resident memory per open reservation, in bytes.
	cmds     [reservesPerTimestamp][]byte // Encoded reserve commands.
	out      []byte
}

// sharedState is created by the first benchmark that needs it.
var sharedState *benchState

func filledBenchState(b *testing.B) *benchState {
	b.Helper()
	if sharedState == nil {
		sharedState = newBenchState(b)
	}
	sharedState.fill(b)
	b.ReportAllocs()
	b.ResetTimer()
	return sharedState
}

func newBenchState(b *testing.B) *benchState {
	b.Helper()
	f := &benchState{want: benchOpenReservations}
	if !suite.Includes(suite.Full) {
		f.want = benchOpenReservationsShort
	}
	f.s = newTestState(b, Config{Shards: 16, Shard: allocator.AnchorShard("demo", 16), Retention: benchRetention})
	f.begin(b, 1_700_000_000_000)
	f.mustApply(b, (&allocator.PutSKU{SKU: "demo", HasOnHand: true, OnHand: allocator.MaxQuantity}).AppendTo(nil))
	for i := range f.cmds {
		f.cmds[i] = (&allocator.Reserve{Key: allocator.Key{1}, TTL: benchTTL, Lines: []allocator.Line{{SKU: "demo", Quantity: 1}}}).AppendTo(nil)
	}
	before := residentBytes(b)
	f.fill(b)
	f.resident = (residentBytes(b) - before) / float64(f.want)
	return f
}

// residentBytes returns the resident memory of the process.
func residentBytes(b *testing.B) float64 {
	b.Helper()
	runtime.GC()
	debug.FreeOSMemory()
	text, err := os.ReadFile("/proc/self/statm")
	if err != nil {
		b.Skip("no /proc/self/statm to read the resident memory from")
	}
	pages, err := strconv.ParseFloat(string(bytes.Fields(text)[1]), 64)
	if err != nil {
		b.Fatal(err)
	}
	return pages * float64(os.Getpagesize())
}

// fill creates reservations until the target number is open.
func (f *benchState) fill(b *testing.B) {
	b.Helper()
	for f.s.Stats().OpenReservations < f.want {
		f.begin(b, f.s.LogTime()+1)
		f.reserveBatch(b, min(reservesPerTimestamp, f.want-f.s.Stats().OpenReservations))
	}
}

func (f *benchState) reserveBatch(b *testing.B, n int) {
	f.assignNewKeys(n)
	f.applyInBatches(b, n)
}

// assignNewKeys gives new keys to the first n commands. n must not exceed reservesPerTimestamp.
func (f *benchState) assignNewKeys(n int) {
	for _, cmd := range f.cmds[:n] {
		f.keys++
		setKey(cmd, f.keys)
	}
}

// applyInBatches applies the first n commands as the replicated log does. It prefetches each batch, and then
// applies the commands one by one.
func (f *benchState) applyInBatches(b *testing.B, n int) {
	for cmds := f.cmds[:n]; len(cmds) > 0; {
		batch := cmds[:min(len(cmds), records.PrefetchBatchSize)]
		cmds = cmds[len(batch):]
		f.s.Prefetch(batch)
		for _, cmd := range batch {
			f.mustApply(b, cmd)
		}
	}
}

// setKey writes the n-th key into an encoded command. The keys are distributed as evenly as those from a keyed
// hash.
func setKey(cmd []byte, n uint64) []byte {
	binary.LittleEndian.PutUint64(cmd[1:], container.MultiplyFold(n*container.HashSeed, container.HashConstant1))
	binary.LittleEndian.PutUint64(cmd[9:], container.MultiplyFold(n*container.HashSeed, container.HashConstant2))
	return cmd
}

func (f *benchState) begin(b *testing.B, stamp allocator.Millis) {
	if err := f.s.BeginBatch(stamp); err != nil {
		b.Fatal(err)
	}
}

func (f *benchState) mustApply(b *testing.B, cmd []byte) {
	var err error
	if f.out, err = f.s.Apply(cmd, f.out[:0]); err != nil {
		b.Fatal(err)
	}
	if code := allocator.ResultCode(f.out); code != allocator.CodeOK {
		b.Fatalf("Apply returned %v, want %v", code, allocator.CodeOK)
	}
}

// BenchmarkReserve and BenchmarkExpire run the same steady load. At each timestamp, as many reservations are
// created as expire, so memory is reused.
func BenchmarkReserve(b *testing.B) {
	f := filledBenchState(b)
	reserve, _ := f.runSteadyState(b)
	b.ReportMetric(reserve, "ns/op")
	b.ReportMetric(f.resident, "B/reservation")
}

func BenchmarkExpire(b *testing.B) {
	f := filledBenchState(b)
	_, expire := f.runSteadyState(b)
	b.ReportMetric(expire, "ns/op")
}

// runSteadyState creates b.N reservations while as many expire. It returns the nanoseconds per reservation and per
// expiry.
func (f *benchState) runSteadyState(b *testing.B) (reserve, expire float64) {
	var selling, expiring time.Duration
	if due, _ := f.s.NextDueTime(); due > f.s.LogTime()+1 {
		f.begin(b, due-1)
	}
	sold, expired := 0, f.s.records.EndedByStatus[allocator.StatusExpired]
	b.ResetTimer()
	for ; sold < b.N; sold += reservesPerTimestamp {
		f.assignNewKeys(reservesPerTimestamp)
		start := time.Now()
		f.begin(b, f.s.LogTime()+1)
		middle := time.Now()
		f.applyInBatches(b, reservesPerTimestamp)
		selling += time.Since(middle)
		expiring += middle.Sub(start)
	}
	expired = f.s.records.EndedByStatus[allocator.StatusExpired] - expired
	return float64(selling) / float64(sold), float64(expiring) / float64(max(expired, 1))
}

// BenchmarkReserveGrowing uses only new memory.
func BenchmarkReserveGrowing(b *testing.B) {
	f := filledBenchState(b)
	for n := 0; b.Loop(); n++ {
		if n%records.PrefetchBatchSize == 0 {
			f.reserveBatch(b, records.PrefetchBatchSize)
		}
	}
}

// BenchmarkReserveAlone applies commands one by one, without prefetching.
func BenchmarkReserveAlone(b *testing.B) {
	f := filledBenchState(b)
	for b.Loop() {
		f.keys++
		f.mustApply(b, setKey(f.cmds[0], f.keys))
	}
}

// BenchmarkReplay repeats recent keys in random order.
func BenchmarkReplay(b *testing.B) {
	f := filledBenchState(b)
	for n := uint64(0); b.Loop(); n++ {
		f.mustApply(b, setKey(f.cmds[0], f.keys-n*7919%(uint64(f.want)/2)))
	}
}

func BenchmarkRefuse(b *testing.B) {
	f := filledBenchState(b)
	cmd := (&allocator.Reserve{Key: allocator.Key{9}, Lines: []allocator.Line{{SKU: "demo", Quantity: allocator.MaxQuantity}}}).AppendTo(nil)
	for b.Loop() {
		f.out, _ = f.s.Apply(cmd, f.out[:0])
	}
	if allocator.ResultCode(f.out) != allocator.CodeInsufficientStock {
		b.Fatalf("Apply returned %v, want %v", allocator.ResultCode(f.out), allocator.CodeInsufficientStock)
	}
}

func BenchmarkConfirm(b *testing.B) {
	benchmarkEndReservations(b, func(b []byte, id allocator.ReservationID) []byte { return (&allocator.Confirm{ID: id}).AppendTo(b) })
}

func BenchmarkCancel(b *testing.B) {
	benchmarkEndReservations(b, func(b []byte, id allocator.ReservationID) []byte { return (&allocator.Cancel{ID: id}).AppendTo(b) })
}

// benchmarkEndReservations ends reservations in random order, in batches.
func benchmarkEndReservations(b *testing.B, command func(b []byte, id allocator.ReservationID) []byte) {
	f := filledBenchState(b)
	ids := f.sampleOpenReservations()
	cmds := make([][]byte, records.PrefetchBatchSize)
	b.ResetTimer()
	for n := 0; b.Loop(); n++ {
		if n%records.PrefetchBatchSize != 0 {
			continue
		}
		if len(ids) < records.PrefetchBatchSize {
			b.StopTimer()
			f.fill(b)
			ids = f.sampleOpenReservations()
			b.StartTimer()
		}
		for i := range cmds {
			cmds[i] = command(cmds[i][:0], ids[i])
		}
		ids = ids[records.PrefetchBatchSize:]
		f.begin(b, f.s.LogTime()) // Each batch is one log entry.
		f.s.Prefetch(cmds)
		for _, cmd := range cmds {
			f.mustApply(b, cmd)
		}
	}
}

// sampleOpenReservations picks a tenth of the open reservations in random order.
func (f *benchState) sampleOpenReservations() []allocator.ReservationID {
	picked := make([]bool, f.s.records.LastSeq()+1)
	ids := make([]allocator.ReservationID, 0, f.want/10)
	for len(ids) < cap(ids) {
		f.drawn++
		seq := f.s.records.LastSeq() - container.MultiplyFold(f.drawn*container.HashSeed, container.HashConstant2)%uint64(f.want)
		h, ok := f.s.records.FindBySeq(seq)
		if !ok || picked[seq] {
			continue
		}
		picked[seq] = true
		if _, r := f.s.records.At(h); r.Status == allocator.StatusReserved {
			ids = append(ids, allocator.ReservationID{Shard: f.s.cfg.Shard, Seq: seq})
		}
	}
	return ids
}

func BenchmarkFreeze(b *testing.B) {
	f := filledBenchState(b)
	var longest time.Duration
	for b.Loop() {
		start := time.Now()
		f.s.Freeze()
		longest = max(longest, time.Since(start))
	}
	b.ReportMetric(float64(longest.Microseconds()), "longest-µs")
}

// BenchmarkReserveAfterFreeze reserves while snapshots are taken: pages and
// buckets are copied before they are written.
func BenchmarkReserveAfterFreeze(b *testing.B) {
	f := filledBenchState(b)
	for n := 0; b.Loop(); n++ {
		if n%(1024*records.PrefetchBatchSize) == 0 {
			b.StopTimer()
			f.s.Freeze()
			b.StartTimer()
		}
		if n%records.PrefetchBatchSize == 0 {
			f.reserveBatch(b, records.PrefetchBatchSize)
		}
	}
}

func BenchmarkSnapshotWrite(b *testing.B) {
	f := filledBenchState(b)
	for b.Loop() {
		n, err := f.s.Freeze().WriteTo(discard{})
		if err != nil {
			b.Fatal(err)
		}
		b.SetBytes(n)
	}
}

// BenchmarkReceipts creates ten million receipts. A third of them are for carts with three SKUs, and each sale has
// a shipment with an idempotency key. It measures the memory per receipt, the pause for a snapshot, and the time to
// restore the snapshot. Run it with -benchtime 1x.
func BenchmarkReceipts(b *testing.B) {
	want := benchOpenReservations
	if !suite.Includes(suite.Full) {
		want = benchOpenReservationsShort
	}
	f := &benchState{}
	f.s = newTestState(b, Config{Shards: 1, Retention: benchRetention})
	f.begin(b, 1_700_000_000_000)
	lines := []allocator.Line{{SKU: "a", Quantity: 1}, {SKU: "b", Quantity: 1}, {SKU: "c", Quantity: 1}}
	for _, l := range lines {
		f.mustApply(b, (&allocator.PutSKU{SKU: l.SKU, HasOnHand: true, OnHand: allocator.MaxQuantity}).AppendTo(nil))
	}
	before := residentBytes(b)
	for n := uint64(0); f.s.Stats().Receipts < want; n++ {
		if n%reservesPerTimestamp == 0 {
			f.begin(b, f.s.LogTime()+1)
		}
		c := allocator.Reserve{Buyer: allocator.BuyerHash(setKey(make([]byte, 17), n)[1:]), BuyerID: "b", Lines: lines[:1+n%3/2*2]}
		c.Reference = "order-" + strconv.FormatUint(n, 10)
		f.mustApply(b, setKey(c.AppendTo(nil), 2*n+1))
		id := allocator.ReservationID{Shard: 0, Seq: f.s.records.LastSeq()}
		f.mustApply(b, (&allocator.Confirm{ID: id}).AppendTo(nil))
		f.mustApply(b, (&allocator.Ship{ID: id, Key: allocator.Key(setKey(make([]byte, 17), 2*n+2)[1:])}).AppendTo(nil))
	}
	resident := (residentBytes(b) - before) / float64(want)
	var image bytes.Buffer
	b.ResetTimer()
	for b.Loop() {
		start := time.Now()
		view := f.s.Freeze()
		b.ReportMetric(float64(time.Since(start).Microseconds()), "freeze-µs")
		start = time.Now()
		filter := allocator.ReservationFilter{Reference: "order-7", IncludeSold: true}
		if found, _ := view.SearchReservations(filter, 10, b.Context().Err); len(found) != 1 {
			b.Fatalf("the search found %d orders, want 1", len(found))
		}
		b.ReportMetric(time.Since(start).Seconds()*1000, "search-ms")
		image.Reset()
		if _, err := view.WriteTo(&image); err != nil {
			b.Fatal(err)
		}
		start = time.Now()
		if _, err := Restore(&image); err != nil {
			b.Fatal(err)
		}
		b.ReportMetric(time.Since(start).Seconds(), "restore-s")
	}
	b.ReportMetric(resident, "B/receipt")
}

type discard struct{}

func (discard) Write(p []byte) (int, error) { return len(p), nil }
