package ledger_test

// These tests apply one long random log repeatedly. They vary the batch boundaries within each timestamp, restart
// from snapshots at random points, and write views concurrently. Every run must produce byte-identical results,
// hashes and snapshots.

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"testing"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/internal/testutil/suite"
	"stockade/raftfsm/format"
	"stockade/raftfsm/format/formattest"
	"stockade/tests/harness/ledgertest"
)

// logEntry is one batch of commands, with the results of the first run.
type logEntry struct {
	timestamp allocator.Millis
	cmds      [][]byte
	results   [][]byte
	hash      uint64
	snapshot  []byte // The snapshot after the batch. Only some entries have one.
}

const replayShards = 3

var replayConfig = ledger.Config{Shard: 1, Shards: replayShards, Retention: 3000, ExpiryPerStamp: 40}

func replayLength() int {
	if !suite.Includes(suite.Full) {
		return 150
	}
	return 600
}

// logGenerator creates a random log by applying commands as it draws them.
type logGenerator struct {
	t              testing.TB
	rnd            *rand.Rand
	state          *ledger.State
	skus           []allocator.SKU
	ids            []allocator.ReservationID
	nextMessageSeq [replayShards]uint64 // The next message number of each simulated shard.
	reserves       []allocator.Reserve  // Kept for retries.
	keyedCommands  []allocator.Command  // The other commands with a key, kept for retries.
	keys           uint64
}

// newReplayState returns the state to which a generated log applies.
func newReplayState(t testing.TB) *ledger.State {
	return ledgertest.NewInFormat(t, replayConfig, format.OldestReleased)
}

// generateLog creates a log of n entries. Its first half passes through the older formats, and its second half has the
// newest format.
func generateLog(t testing.TB, seed uint64, n int) []logEntry {
	state := newReplayState(t)
	r := &logGenerator{t: t, rnd: rand.New(rand.NewPCG(seed, 1)), state: state, nextMessageSeq: [replayShards]uint64{1, 1, 1}}
	for i := range 40 {
		r.skus = append(r.skus, allocator.SKU("sku-"+string(rune('a'+i%26))+string(rune('0'+i/26))))
	}
	log := make([]logEntry, 0, n)
	stamp := allocator.Millis(5000)
	formats, current := formattest.Supported(), format.OldestReleased
	for i := range n {
		if r.rnd.IntN(4) > 0 {
			stamp += allocator.Millis(r.rnd.IntN(60))
		}
		cmds := make([]allocator.Command, r.rnd.IntN(30))
		if due := formats[min(i, n/2)*(len(formats)-1)/(n/2)]; due > current {
			current = due
			cmds = append(formattest.UpgradeCommands(due), r.drawReturnWindow())
		}
		log = append(log, r.applyEntry(stamp, cmds))
	}
	return log
}

// drawReturnWindow returns a command that sets a window so short that receipts are purged within the log.
func (r *logGenerator) drawReturnWindow() allocator.Command {
	return &allocator.SetReturnWindow{Window: allocator.Millis(3000 + r.rnd.IntN(20_000))}
}

// applyEntry applies the commands as one log entry. It replaces each nil command with a random one.
func (r *logGenerator) applyEntry(stamp allocator.Millis, cmds []allocator.Command) logEntry {
	b := logEntry{timestamp: stamp}
	begin(r.t, r.state, stamp)
	for _, cmd := range cmds {
		if cmd == nil {
			cmd = r.drawCommand()
		}
		wire := cmd.AppendTo(nil)
		answer, err := r.state.Apply(wire, nil)
		if err != nil {
			r.t.Fatalf("Apply(%T%+v) returned %v, want no error", cmd, cmd, err)
		}
		var res allocator.Result
		if err := allocator.DecodeResult(answer, &res); err != nil {
			r.t.Fatalf("DecodeResult of %T: %v", cmd, err)
		}
		if (cmd.Kind() == allocator.KindReserve || cmd.Kind() == allocator.KindJoinWaitlist) && res.Code == allocator.CodeOK {
			r.ids = append(r.ids, res.Reservation.ID)
		}
		b.cmds, b.results = append(b.cmds, wire), append(b.results, answer)
	}
	b.hash = r.state.Hash()
	if r.rnd.IntN(20) == 0 {
		b.snapshot = snapshotBytes(r.t, r.state.Freeze())
	}
	if err := checkOutputs(r.state); err != nil {
		r.t.Fatalf("the state at %d is invalid: %v", stamp, err)
	}
	return b
}

func begin(t testing.TB, s *ledger.State, stamp allocator.Millis) {
	t.Helper()
	if err := s.BeginBatch(stamp); err != nil {
		t.Fatalf("Begin(%d) returned %v, want no error", stamp, err)
	}
}

func snapshotBytes(t testing.TB, v *ledger.View) []byte {
	t.Helper()
	var b bytes.Buffer
	if n, err := v.WriteTo(&b); err != nil || n != int64(b.Len()) {
		t.Fatalf("WriteTo = %d, %v; wrote %d bytes", n, err, b.Len())
	}
	return b.Bytes()
}

func (r *logGenerator) drawSKU() allocator.SKU { return r.skus[r.rnd.IntN(len(r.skus))] }

// drawAnchoredSKU draws a SKU that this shard anchors.
func (r *logGenerator) drawAnchoredSKU() allocator.SKU {
	for {
		if s := r.drawSKU(); allocator.AnchorShard(s, replayShards) == replayConfig.Shard {
			return s
		}
	}
}

func (r *logGenerator) drawID() allocator.ReservationID {
	if len(r.ids) == 0 {
		return allocator.ReservationID{Shard: 1, Seq: 1}
	}
	return r.ids[len(r.ids)-1-r.rnd.IntN(min(len(r.ids), 300))]
}

func (r *logGenerator) nextKey() allocator.Key {
	r.keys++
	var k allocator.Key
	binary.LittleEndian.PutUint64(k[4:], r.keys*0x9e3779b97f4a7c15)
	return k
}

func (r *logGenerator) drawCommand() allocator.Command {
	switch n := r.rnd.IntN(100); {
	case n < 40:
		return r.drawReserve()
	case n < 50:
		c := &allocator.Confirm{ID: r.drawID()}
		if r.state.UsesFormat5() {
			c.IfMatch = uint64(r.rnd.IntN(20) / 18)
		}
		return c
	case n < 58:
		return &allocator.Cancel{ID: r.drawID()}
	case n < 60:
		return &allocator.Extend{ID: r.drawID(), TTL: allocator.Millis(1 + r.rnd.IntN(900))}
	case n < 62:
		return r.drawChange()
	case n < 63:
		return r.drawWait()
	case n < 64:
		return r.keepForRetry(&allocator.Return{Key: r.nextKey(), ID: r.drawID()})
	case n < 66 && len(r.ids) > 0:
		return r.drawCommandForOldSale()
	case n < 67 && len(r.keyedCommands) > 0:
		return r.keyedCommands[r.rnd.IntN(len(r.keyedCommands))]
	case n < 70 && len(r.reserves) > 0:
		again := r.reserves[len(r.reserves)-1-r.rnd.IntN(min(len(r.reserves), 500))]
		return &again
	case n < 88:
		return r.drawSKUCommand()
	}
	return r.drawTransfer()
}

// keepForRetry stores a command so that it can be retried later, and returns it.
func (r *logGenerator) keepForRetry(c allocator.Command) allocator.Command {
	r.keyedCommands = append(r.keyedCommands, c)
	return c
}

// drawEventTime draws the time of a physical event. Zero means now.
func (r *logGenerator) drawEventTime() allocator.Millis {
	if !r.state.UsesFormat5() || r.rnd.IntN(2) == 0 {
		return 0
	}
	return max(1, r.state.LogTime()-allocator.Millis(r.rnd.IntN(5000)-500))
}

// drawCommandForOldSale draws a command for sales whose records may be purged: a return, a shipment, an erasure, or
// a change of the return window.
func (r *logGenerator) drawCommandForOldSale() allocator.Command {
	if r.rnd.IntN(4) == 0 {
		return r.drawReturnWindow()
	}
	id := r.ids[r.rnd.IntN(len(r.ids))]
	switch r.rnd.IntN(5) {
	case 4:
		return &allocator.EraseBuyer{Buyer: allocator.BuyerHash{25, 1}, BuyerID: "rare", Parts: 1}
	case 0:
		return r.keepForRetry(&allocator.Ship{Key: r.nextKey(), ID: id, At: r.drawEventTime()})
	case 1:
		return &allocator.ShipSoldBefore{SKU: r.drawSKU(), Before: r.state.LogTime(), At: r.drawEventTime()}
	}
	return r.keepForRetry(&allocator.Return{Key: r.nextKey(), ID: id, AllowPurged: true, From: allocator.ReturnSource(r.rnd.IntN(3)), WriteOff: r.rnd.IntN(3) == 0, At: r.drawEventTime()})
}

// drawWait draws a waitlist entry, usually for more units than are available.
func (r *logGenerator) drawWait() allocator.Command {
	return &allocator.JoinWaitlist{
		Key: r.nextKey(), TTL: allocator.Millis(1 + r.rnd.IntN(800)), Buyer: allocator.BuyerHash{byte(r.rnd.IntN(25)), 1}, BuyerID: "buyer",
		Lines: []allocator.Line{{SKU: r.drawSKU(), Quantity: allocator.Quantity(1 + r.rnd.IntN(600)>>r.rnd.IntN(8))}},
	}
}

func (r *logGenerator) drawChange() allocator.Command {
	c := &allocator.Change{Key: r.nextKey(), ID: r.drawID(), Lines: r.drawLines(1 + r.rnd.IntN(4)), HasNewReference: r.rnd.IntN(2) == 0}
	if c.HasNewReference {
		c.NewReference = "changed"
	}
	return c
}

// drawLines draws a cart with at least one SKU.
func (r *logGenerator) drawLines(most int) (lines []allocator.Line) {
	picked := map[allocator.SKU]bool{}
	for range most {
		picked[r.drawSKU()] = true
	}
	for _, sku := range r.skus {
		if picked[sku] {
			lines = append(lines, allocator.Line{SKU: sku, Quantity: allocator.Quantity(1 + r.rnd.IntN(4))})
		}
	}
	sortLines(lines)
	return lines
}

func (r *logGenerator) drawReserve() allocator.Command {
	c := allocator.Reserve{Key: r.nextKey(), Fingerprint: 1, Lines: r.drawLines(1 + r.rnd.IntN(3)*r.rnd.IntN(2))}
	if r.rnd.IntN(2) == 0 {
		c.TTL = allocator.Millis(1 + r.rnd.IntN(800))
	}
	if who := r.rnd.IntN(40); who < 25 {
		c.Buyer, c.BuyerID = allocator.BuyerHash{byte(who), 1}, "buyer"
	} else if who == 25 && r.rnd.IntN(3) == 0 {
		c.Buyer, c.BuyerID = allocator.BuyerHash{25, 1}, "rare"
	}
	if r.rnd.IntN(5) == 0 {
		c.Reference = string(bytes.Repeat([]byte("r"), r.rnd.IntN(allocator.MaxReferenceLen)))
	}
	r.reserves = append(r.reserves, c)
	return &c
}

func (r *logGenerator) drawSKUCommand() allocator.Command {
	switch r.rnd.IntN(10) {
	case 9:
		return &allocator.DeleteSKU{SKU: r.drawAnchoredSKU()}
	case 8:
		return r.keepForRetry(&allocator.InventoryCount{Key: r.nextKey(), SKU: r.drawAnchoredSKU(), Counted: allocator.Quantity(r.rnd.IntN(300)), Booked: allocator.Quantity(r.rnd.IntN(300)), At: r.drawEventTime()})
	case 0, 1:
		return r.keepForRetry(&allocator.Restock{Key: r.nextKey(), SKU: r.drawAnchoredSKU(), Quantity: allocator.Quantity(1 + r.rnd.IntN(300)), At: r.drawEventTime()})
	case 2:
		return r.keepForRetry(&allocator.Adjust{Key: r.nextKey(), SKU: r.drawAnchoredSKU(), Delta: allocator.Quantity(r.rnd.IntN(20)*2 - 19), Reason: "counted", At: r.drawEventTime()})
	case 3:
		return &allocator.SetPaused{SKU: r.drawAnchoredSKU(), Paused: r.rnd.IntN(4) == 0}
	}
	c := &allocator.PutSKU{Key: r.nextKey(), SKU: r.drawAnchoredSKU(), HasOnHand: r.rnd.IntN(2) == 0}
	if c.HasOnHand {
		c.OnHand = allocator.Quantity(100 + r.rnd.IntN(400))
	}
	c.Policy = allocator.Policy{
		SafetyStock: allocator.Quantity(r.rnd.IntN(10)), MaxPerBuyer: allocator.Quantity(r.rnd.IntN(2) * 8),
		DefaultTTL: 500, MaxTTL: 1000, LateConfirm: allocator.LateConfirmMode(r.rnd.IntN(2)),
	}
	c.Metadata = bytes.Repeat([]byte("m"), r.rnd.IntN(40))
	return c
}

// drawTransfer draws a transfer command in either direction. The other shards are simulated.
func (r *logGenerator) drawTransfer() allocator.Command {
	peer := allocator.ShardID(2 * r.rnd.IntN(2))
	switch r.rnd.IntN(3) {
	case 0:
		return &allocator.TransferOut{SKU: r.drawSKU(), To: peer, Quantity: allocator.Quantity(1 + r.rnd.IntN(20)), OpenBucket: r.rnd.IntN(2) == 0}
	case 1:
		return &allocator.TransferAck{To: peer, ThroughSeq: r.state.TransferVector().LastAckedSeq[peer] + uint64(r.rnd.IntN(4))}
	}
	c := &allocator.TransferIn{From: peer, FirstSeq: r.nextMessageSeq[peer]}
	for range 1 + r.rnd.IntN(4) {
		if at := r.drawEventTime(); at != 0 && r.rnd.IntN(3) == 0 {
			c.Messages = append(c.Messages, allocator.Message{Kind: allocator.MessageShippedAt, SKU: r.drawAnchoredSKU(), Quantity: allocator.Quantity(r.rnd.IntN(9)*2 - 5), ReservationSeqOrTime: uint64(at)})
			continue
		}
		sku := r.drawSKU()
		p := allocator.Policy{Version: uint64(1 + r.rnd.IntN(9)), DefaultTTL: 300, MaxTTL: 1000, Incarnation: r.state.FullBucketReport(sku).Policy.Incarnation}
		c.Messages = append(c.Messages, allocator.Message{Kind: allocator.MessageUnits, SKU: sku, Quantity: allocator.Quantity(1 + r.rnd.IntN(50)), Policy: p})
	}
	if r.rnd.IntN(4) > 0 { // Otherwise, the next batch reuses the same numbers.
		r.nextMessageSeq[peer] += uint64(len(c.Messages))
	}
	return c
}

// replayLog applies a log to a new state and checks it against the first run. disturb runs after each command, and
// may replace the state.
func replayLog(t *testing.T, log []logEntry, disturb func(*ledger.State, allocator.Millis) *ledger.State) *ledger.State {
	t.Helper()
	s := newReplayState(t)
	for i, b := range log {
		begin(t, s, b.timestamp)
		for j, cmd := range b.cmds {
			answer, err := s.Apply(cmd, nil)
			if err != nil || !bytes.Equal(answer, b.results[j]) {
				t.Fatalf("batch %d, command %d: Apply returned %x, %v; want %x as in the first run", i, j, answer, err, b.results[j])
			}
			s = disturb(s, b.timestamp)
		}
		if s.Hash() != b.hash {
			t.Fatalf("batch %d: the hash is %x, want %x as in the first run", i, s.Hash(), b.hash)
		}
		if b.snapshot != nil && !bytes.Equal(b.snapshot, snapshotBytes(t, s.Freeze())) {
			t.Fatalf("batch %d: the snapshot differs from that of the first run, want equal bytes", i)
		}
	}
	return s
}

func TestReplay(t *testing.T) {
	t.Parallel()
	log := generateLog(t, 1, replayLength())
	rnd := rand.New(rand.NewPCG(7, 7))
	restart := func(s *ledger.State) *ledger.State {
		back, err := ledger.Restore(bytes.NewReader(snapshotBytes(t, s.Freeze())))
		if err != nil {
			t.Fatalf("Restore returned %v, want no error", err)
		}
		return back
	}
	for _, c := range []struct {
		name    string
		disturb func(*ledger.State, allocator.Millis) *ledger.State
	}{
		{"same boundaries", func(s *ledger.State, _ allocator.Millis) *ledger.State { return s }},
		{"every command alone", func(s *ledger.State, now allocator.Millis) *ledger.State {
			begin(t, s, now)
			return s
		}},
		{"older timestamps in between", func(s *ledger.State, now allocator.Millis) *ledger.State {
			begin(t, s, now-allocator.Millis(rnd.IntN(50)))
			return s
		}},
		{"views taken and dropped", func(s *ledger.State, _ allocator.Millis) *ledger.State {
			if rnd.IntN(10) == 0 {
				s.Freeze()
			}
			return s
		}},
		{"restarts and other boundaries", func(s *ledger.State, now allocator.Millis) *ledger.State {
			if rnd.IntN(5) == 0 {
				begin(t, s, now)
			}
			if rnd.IntN(100) == 0 {
				s = restart(s)
			}
			return s
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := replayLog(t, log, c.disturb)
			if err := s.CheckInvariants(); err != nil {
				t.Error(err)
			}
		})
	}
}

// TestReplayLogHasVariety checks that the random log contains enough different outcomes for the other tests.
func TestReplayLogHasVariety(t *testing.T) {
	log := generateLog(t, 1, replayLength())
	codes := map[allocator.Code]int{}
	replays := 0
	for _, b := range log {
		for _, a := range b.results {
			var r allocator.Result
			if err := allocator.DecodeResult(a, &r); err != nil {
				t.Fatal(err)
			}
			codes[r.Code]++
			if r.Replayed {
				replays++
			}
		}
	}
	s := replayLog(t, log, func(s *ledger.State, _ allocator.Millis) *ledger.State { return s })
	ended := s.Stats().EndedByStatus
	t.Logf("codes %v, replays %d, stats %+v", codes, replays, s.Stats())
	if len(codes) < 10 || replays < 10 || ended[allocator.StatusExpired] < 100 {
		t.Errorf("the log has the codes %v, %d replays and the ended reservations %v; "+
			"want at least 10 codes, 10 replays and 100 expiries", codes, replays, ended)
	}
}

// TestDifferentLogsHaveDifferentHashes rules out a constant hash, which would pass the tests above.
func TestDifferentLogsHaveDifferentHashes(t *testing.T) {
	a, b := newFixture(t), newFixture(t)
	if a.Hash() != b.Hash() {
		t.Fatalf("two empty states have the hashes %x and %x, want equal hashes", a.Hash(), b.Hash())
	}
	a.createSKU("a", 5, unrestrictedPolicy())
	b.createSKU("a", 6, unrestrictedPolicy())
	if a.Hash() == b.Hash() {
		t.Errorf("states with different stock both have the hash %x, want different hashes", a.Hash())
	}
	seen := map[uint64]bool{a.Hash(): true}
	for range 100 { // Repeated and rejected commands must change the hash too.
		a.apply(&allocator.Cancel{ID: allocator.ReservationID{Seq: 1}})
		if seen[a.Hash()] {
			t.Fatalf("the hash %x occurred twice, want a new hash after each command", a.Hash())
		}
		seen[a.Hash()] = true
	}
}

// TestHashCoversExpiriesAndTimestamps applies the same commands with a lower expiry limit or with other timestamps.
// The states differ, so the hashes must differ too.
func TestHashCoversExpiriesAndTimestamps(t *testing.T) {
	run := func(expiries int, later allocator.Millis) *shardFixture {
		s := newFixtureWithConfig(t, ledger.Config{Shards: 2, Retention: fixtureRetention, ExpiryPerStamp: expiries})
		a := s.createSKU("a", 5, unrestrictedPolicy())
		s.reserveUnits(a, 1, 0)
		s.reserveUnits(a, 1, 0)
		s.begin(10_100 + later)
		s.mustApply(&allocator.SetPaused{SKU: a}) // The result does not depend on the reservations.
		return s
	}
	first := run(2, 0)
	same := run(2, 0)
	fewerExpiries := run(1, 0)
	laterTimestamp := run(2, 1)
	if first.Hash() != same.Hash() {
		t.Error("two identical runs have different hashes, want equal hashes")
	}
	if first.Hash() == fewerExpiries.Hash() {
		t.Error("a run with one expiry less has the same hash, want a different hash")
	}
	if first.Hash() == laterTimestamp.Hash() {
		t.Error("a run with another timestamp in a result has the same hash, want a different hash")
	}
}

// TestAuditFindsADifference checks that the leader's hash at an earlier checkpoint is accepted, and that a
// different hash stops the replica.
func TestAuditFindsADifference(t *testing.T) {
	s := newFixture(t)
	a := s.createSKU("a", 5, unrestrictedPolicy())
	if _, _, ok := s.LatestHashCheckpoint(); ok {
		t.Error("there is a checkpoint after one command, want none")
	}
	idle := (&allocator.SetPaused{SKU: a}).AppendTo(nil)
	for range 10_000 {
		if _, err := s.Apply(idle, nil); err != nil {
			t.Fatal(err)
		}
	}
	applied, hash, ok := s.LatestHashCheckpoint()
	if !ok || applied == 0 || applied > s.AppliedCommands() {
		t.Fatalf("Checkpoint = %d, %x, %v after %d commands, want an earlier checkpoint", applied, hash, ok, s.AppliedCommands())
	}
	s.mustApply(&allocator.VerifyStateHash{AppliedCommands: applied, Hash: hash})
	s.mustApply(&allocator.VerifyStateHash{AppliedCommands: s.AppliedCommands() + 1_000_000, Hash: hash}) // This replica has no checkpoint for that count.
	wrong := &allocator.VerifyStateHash{AppliedCommands: applied, Hash: hash + 1}
	if _, err := s.Apply(wrong.AppendTo(nil), nil); err == nil {
		t.Error("Apply accepted a wrong hash, want an error")
	}
}

// TestViewsOutlivePurgedPages checks that a view stays unchanged while its pages are modified and purged, and their
// memory is reused.
func TestViewsOutlivePurgedPages(t *testing.T) {
	s := newFixture(t)
	a := s.createSKU("a", 10_000, unrestrictedPolicy())
	fill := func(text string) {
		for range 1500 {
			c := &allocator.Reserve{Key: s.nextKey(), BuyerID: text, Reference: text, Lines: []allocator.Line{{SKU: a, Quantity: 1}}}
			s.mustApply(c)
		}
	}
	fill("first")
	early := s.Freeze()
	before := snapshotBytes(t, early)
	fill("still the first page")
	s.advanceTime(2*fixtureRetention, 50) // All reservations expire and are purged.
	fill("other")
	s.Freeze()
	s.advanceTime(2*fixtureRetention, 50)
	fill("another")
	if !bytes.Equal(before, snapshotBytes(t, early)) {
		t.Error("the view's snapshot changed when its pages were reused, want it unchanged")
	}
}

// TestViewsWithConcurrentApply writes snapshots of several views from other goroutines while commands are applied.
// It is most useful with the race detector.
func TestViewsWithConcurrentApply(t *testing.T) {
	log := generateLog(t, 3, replayLength()/3)
	s := newReplayState(t)
	type written struct{ before, after []byte }
	var open []chan written
	for i, b := range log {
		begin(t, s, b.timestamp)
		for _, cmd := range b.cmds {
			if _, err := s.Apply(cmd, nil); err != nil {
				t.Fatal(err)
			}
		}
		if i%20 != 7 {
			continue
		}
		view, before := s.Freeze(), snapshotBytes(t, s.Freeze())
		done := make(chan written, 1)
		go func() {
			var b bytes.Buffer
			_, _ = view.WriteTo(&b) // An error makes the snapshot differ.
			done <- written{before, b.Bytes()}
		}()
		open = append(open, done)
	}
	for _, done := range slices.Backward(open) {
		if w := <-done; !bytes.Equal(w.before, w.after) {
			t.Error("a view's snapshot changed while commands were applied, want it unchanged")
		}
	}
}
