package ledger_test

// One long random log, applied repeatedly: with other batch boundaries at the
// same stamps, with restarts from snapshots at random points, and with views
// written meanwhile. Every replay must give the same answers, hash and snapshot,
// byte for byte.

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"testing"

	"stockade/allocator"
	"stockade/allocator/ledger"
)

// batch is one log entry with the answers of the first run.
type batch struct {
	stamp   allocator.Millis
	cmds    [][]byte
	answers [][]byte
	hash    uint64
	image   []byte // the snapshot after the batch, of some batches only
}

const replayShards = 3

var replayConfig = ledger.Config{Shard: 1, Shards: replayShards, Retention: 3000, ExpiryPerStamp: 40}

func replayLength() int {
	if testing.Short() {
		return 150
	}
	return 600
}

// recorder creates a log by running it.
type recorder struct {
	t     testing.TB
	rnd   *rand.Rand
	state *ledger.State
	skus  []allocator.SKU
	ids   []allocator.ReservationID
	first [replayShards]uint64 // next message of each other shard
	sent  []allocator.Reserve  // for repeats
	told  []allocator.Command  // what else had a key
	keys  uint64
}

// Record makes a log of n batches. The rules of format 5 begin in the middle, and the newest rules in the last quarter.
func Record(t testing.TB, seed uint64, n int) []batch {
	state, err := ledger.New(replayConfig)
	if err != nil {
		t.Fatal(err)
	}
	r := &recorder{t: t, rnd: rand.New(rand.NewPCG(seed, 1)), state: state, first: [replayShards]uint64{1, 1, 1}}
	for i := range 40 {
		r.skus = append(r.skus, allocator.SKU("sku-"+string(rune('a'+i%26))+string(rune('0'+i/26))))
	}
	log := make([]batch, 0, n)
	stamp := allocator.Millis(5000)
	for i := range n {
		if r.rnd.IntN(4) > 0 {
			stamp += allocator.Millis(r.rnd.IntN(60))
		}
		cmds := make([]allocator.Command, r.rnd.IntN(30))
		if i == n/2 {
			cmds = []allocator.Command{&allocator.BeginFacts{}}
		}
		if i == 3*n/4 {
			cmds = []allocator.Command{&allocator.RaiseRules{To: allocator.NewestRules}}
		}
		log = append(log, r.batch(stamp, cmds))
	}
	return log
}

// batch applies commands; it draws those that are nil.
func (r *recorder) batch(stamp allocator.Millis, cmds []allocator.Command) batch {
	b := batch{stamp: stamp}
	begin(r.t, r.state, stamp)
	for _, cmd := range cmds {
		if cmd == nil {
			cmd = r.command()
		}
		wire := cmd.AppendTo(nil)
		answer, err := r.state.Apply(wire, nil)
		if err != nil {
			r.t.Fatalf("Apply(%T%+v): %v", cmd, cmd, err)
		}
		var res allocator.Result
		if err := allocator.DecodeResult(answer, &res); err != nil {
			r.t.Fatalf("DecodeResult of %T: %v", cmd, err)
		}
		if (cmd.Kind() == allocator.KindReserve || cmd.Kind() == allocator.KindWait) && res.Code == allocator.CodeOK {
			r.ids = append(r.ids, res.Reservation.ID)
		}
		b.cmds, b.answers = append(b.cmds, wire), append(b.answers, answer)
	}
	b.hash = r.state.Hash()
	if r.rnd.IntN(20) == 0 {
		b.image = image(r.t, r.state.Freeze())
	}
	if err := r.state.CheckInvariants(); err != nil {
		r.t.Fatalf("invariants at %d: %v", stamp, err)
	}
	return b
}

func begin(t testing.TB, s *ledger.State, stamp allocator.Millis) {
	t.Helper()
	if err := s.Begin(stamp); err != nil {
		t.Fatalf("Begin(%d): %v", stamp, err)
	}
}

func image(t testing.TB, v *ledger.View) []byte {
	t.Helper()
	var b bytes.Buffer
	if n, err := v.WriteTo(&b); err != nil || n != int64(b.Len()) {
		t.Fatalf("WriteTo = %d, %v; wrote %d bytes", n, err, b.Len())
	}
	return b.Bytes()
}

func (r *recorder) sku() allocator.SKU { return r.skus[r.rnd.IntN(len(r.skus))] }

// ours is a SKU that this shard anchors.
func (r *recorder) ours() allocator.SKU {
	for {
		if s := r.sku(); allocator.Anchor(s, replayShards) == replayConfig.Shard {
			return s
		}
	}
}

func (r *recorder) id() allocator.ReservationID {
	if len(r.ids) == 0 {
		return allocator.ReservationID{Shard: 1, Seq: 1}
	}
	return r.ids[len(r.ids)-1-r.rnd.IntN(min(len(r.ids), 300))]
}

func (r *recorder) key() allocator.Key {
	r.keys++
	var k allocator.Key
	binary.LittleEndian.PutUint64(k[4:], r.keys*0x9e3779b97f4a7c15)
	return k
}

func (r *recorder) command() allocator.Command {
	switch n := r.rnd.IntN(100); {
	case n < 40:
		return r.reserve()
	case n < 50:
		c := &allocator.Confirm{ID: r.id()}
		if r.state.Facts() {
			c.IfMatch = uint64(r.rnd.IntN(20) / 18)
		}
		return c
	case n < 58:
		return &allocator.Cancel{ID: r.id()}
	case n < 60:
		return &allocator.Extend{ID: r.id(), TTL: allocator.Millis(1 + r.rnd.IntN(900))}
	case n < 62:
		return r.change()
	case n < 63:
		return r.wait()
	case n < 64:
		return r.tell(&allocator.Return{Key: r.key(), ID: r.id()})
	case n < 66 && len(r.ids) > 0:
		return r.late()
	case n < 67 && len(r.told) > 0:
		return r.told[r.rnd.IntN(len(r.told))]
	case n < 70 && len(r.sent) > 0:
		again := r.sent[len(r.sent)-1-r.rnd.IntN(min(len(r.sent), 500))]
		return &again
	case n < 88:
		return r.admin()
	}
	return r.transfer()
}

// tell notes a command that may come again.
func (r *recorder) tell(c allocator.Command) allocator.Command {
	r.told = append(r.told, c)
	return c
}

// at is when something has happened; 0: now.
func (r *recorder) at() allocator.Millis {
	if !r.state.Facts() || r.rnd.IntN(2) == 0 {
		return 0
	}
	return max(1, r.state.Now()-allocator.Millis(r.rnd.IntN(5000)-500))
}

// late returns a sale whose record may be dropped, or changes how long that is possible.
func (r *recorder) late() allocator.Command {
	if r.rnd.IntN(4) == 0 {
		return &allocator.KeepReceipts{For: allocator.Millis(3000 + r.rnd.IntN(20_000))}
	}
	id := r.ids[r.rnd.IntN(len(r.ids))]
	switch r.rnd.IntN(5) {
	case 4:
		return &allocator.EraseBuyer{Buyer: allocator.Buyer{25, 1}, BuyerID: "rare", Parts: 1}
	case 0:
		return r.tell(&allocator.Ship{Key: r.key(), ID: id, At: r.at()})
	case 1:
		return &allocator.ShipSold{SKU: r.sku(), Before: r.state.Now(), At: r.at()}
	}
	return r.tell(&allocator.Return{Key: r.key(), ID: id, Late: true, From: allocator.ReturnFrom(r.rnd.IntN(3)), WriteOff: r.rnd.IntN(3) == 0, At: r.at()})
}

// wait waits for more units than are mostly there.
func (r *recorder) wait() allocator.Command {
	return &allocator.Wait{
		Key: r.key(), TTL: allocator.Millis(1 + r.rnd.IntN(800)), Buyer: allocator.Buyer{byte(r.rnd.IntN(25)), 1}, BuyerID: "buyer",
		Lines: []allocator.Line{{SKU: r.sku(), Quantity: allocator.Quantity(1 + r.rnd.IntN(600))}},
	}
}

func (r *recorder) change() allocator.Command {
	c := &allocator.Change{Key: r.key(), ID: r.id(), Lines: r.lines(1 + r.rnd.IntN(4)), HasReference: r.rnd.IntN(2) == 0}
	if c.HasReference {
		c.Reference = "changed"
	}
	return c
}

// lines draws a cart with a SKU or more.
func (r *recorder) lines(most int) (lines []allocator.Line) {
	picked := map[allocator.SKU]bool{}
	for range most {
		picked[r.sku()] = true
	}
	for _, sku := range r.skus {
		if picked[sku] {
			lines = append(lines, allocator.Line{SKU: sku, Quantity: allocator.Quantity(1 + r.rnd.IntN(4))})
		}
	}
	sortLines(lines)
	return lines
}

func (r *recorder) reserve() allocator.Command {
	c := allocator.Reserve{Key: r.key(), Body: 1, Lines: r.lines(1 + r.rnd.IntN(3)*r.rnd.IntN(2))}
	if r.rnd.IntN(2) == 0 {
		c.TTL = allocator.Millis(1 + r.rnd.IntN(800))
	}
	if who := r.rnd.IntN(40); who < 25 {
		c.Buyer, c.BuyerID = allocator.Buyer{byte(who), 1}, "buyer"
	} else if who == 25 && r.rnd.IntN(3) == 0 {
		c.Buyer, c.BuyerID = allocator.Buyer{25, 1}, "rare"
	}
	if r.rnd.IntN(5) == 0 {
		c.Reference = string(bytes.Repeat([]byte("r"), r.rnd.IntN(allocator.MaxReferenceLen)))
	}
	r.sent = append(r.sent, c)
	return &c
}

func (r *recorder) admin() allocator.Command {
	switch r.rnd.IntN(10) {
	case 9:
		return &allocator.DeleteSKU{SKU: r.ours()}
	case 8:
		return r.tell(&allocator.Count{Key: r.key(), SKU: r.ours(), Counted: allocator.Quantity(r.rnd.IntN(300)), Booked: allocator.Quantity(r.rnd.IntN(300)), At: r.at()})
	case 0, 1:
		return r.tell(&allocator.Restock{Key: r.key(), SKU: r.ours(), Quantity: allocator.Quantity(1 + r.rnd.IntN(300)), At: r.at()})
	case 2:
		return r.tell(&allocator.Adjust{Key: r.key(), SKU: r.ours(), Delta: allocator.Quantity(r.rnd.IntN(20)*2 - 19), Reason: "counted", At: r.at()})
	case 3:
		return &allocator.SetPaused{SKU: r.ours(), Paused: r.rnd.IntN(4) == 0}
	}
	c := &allocator.PutSKU{Key: r.key(), SKU: r.ours(), HasOnHand: r.rnd.IntN(2) == 0}
	if c.HasOnHand {
		c.OnHand = allocator.Quantity(100 + r.rnd.IntN(400))
	}
	c.Policy = allocator.Policy{
		SafetyStock: allocator.Quantity(r.rnd.IntN(10)), MaxPerBuyer: allocator.Quantity(r.rnd.IntN(2) * 8),
		DefaultTTL: 500, MaxTTL: 1000, LateConfirm: allocator.LateConfirm(r.rnd.IntN(2)),
	}
	c.Metadata = bytes.Repeat([]byte("m"), r.rnd.IntN(40))
	return c
}

// transfer makes commands of both directions; the other shards are simulated.
func (r *recorder) transfer() allocator.Command {
	peer := allocator.ShardID(2 * r.rnd.IntN(2))
	switch r.rnd.IntN(3) {
	case 0:
		return &allocator.TransferOut{SKU: r.sku(), To: peer, Quantity: allocator.Quantity(1 + r.rnd.IntN(20)), Open: r.rnd.IntN(2) == 0}
	case 1:
		return &allocator.TransferAck{To: peer, Through: r.state.Vector().Acked[peer] + uint64(r.rnd.IntN(4))}
	}
	c := &allocator.TransferIn{From: peer, First: r.first[peer]}
	for range 1 + r.rnd.IntN(4) {
		if at := r.at(); at != 0 && r.rnd.IntN(3) == 0 {
			c.Messages = append(c.Messages, allocator.Message{Kind: allocator.MessageLeft, SKU: r.ours(), Quantity: allocator.Quantity(r.rnd.IntN(9)*2 - 5), Ticket: uint64(at)})
			continue
		}
		sku := r.sku()
		p := allocator.Policy{Version: uint64(1 + r.rnd.IntN(9)), DefaultTTL: 300, MaxTTL: 1000, Born: r.state.Bucket(sku).Policy.Born}
		c.Messages = append(c.Messages, allocator.Message{Kind: allocator.MessageUnits, SKU: sku, Quantity: allocator.Quantity(1 + r.rnd.IntN(50)), Policy: p})
	}
	if r.rnd.IntN(4) > 0 { // else the same numbers are repeated
		r.first[peer] += uint64(len(c.Messages))
	}
	return c
}

// replayed applies a log; a hook may replace the state between commands.
func replayed(t *testing.T, log []batch, disturb func(*ledger.State, allocator.Millis) *ledger.State) *ledger.State {
	t.Helper()
	s, err := ledger.New(replayConfig)
	if err != nil {
		t.Fatal(err)
	}
	for i, b := range log {
		begin(t, s, b.stamp)
		for j, cmd := range b.cmds {
			answer, err := s.Apply(cmd, nil)
			if err != nil || !bytes.Equal(answer, b.answers[j]) {
				t.Fatalf("batch %d, command %d: %x, %v; the first run said %x", i, j, answer, err, b.answers[j])
			}
			s = disturb(s, b.stamp)
		}
		if s.Hash() != b.hash {
			t.Fatalf("batch %d: hash %x, the first run had %x", i, s.Hash(), b.hash)
		}
		if b.image != nil && !bytes.Equal(b.image, image(t, s.Freeze())) {
			t.Fatalf("batch %d: another snapshot than in the first run", i)
		}
	}
	return s
}

func TestReplay(t *testing.T) {
	t.Parallel()
	log := Record(t, 1, replayLength())
	rnd := rand.New(rand.NewPCG(7, 7))
	restart := func(s *ledger.State) *ledger.State {
		back, err := ledger.Restore(bytes.NewReader(image(t, s.Freeze())))
		if err != nil {
			t.Fatalf("Restore: %v", err)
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
		{"late stamps in between", func(s *ledger.State, now allocator.Millis) *ledger.State {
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
			s := replayed(t, log, c.disturb)
			if err := s.CheckInvariants(); err != nil {
				t.Error(err)
			}
		})
	}
}

// TestReplayIsMeaningful checks that the log covers what the tests need.
func TestReplayIsMeaningful(t *testing.T) {
	log := Record(t, 1, replayLength())
	codes := map[allocator.Code]int{}
	replays := 0
	for _, b := range log {
		for _, a := range b.answers {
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
	s := replayed(t, log, func(s *ledger.State, _ allocator.Millis) *ledger.State { return s })
	ended := s.Stats().EndedBy
	t.Logf("codes %v, replays %d, stats %+v", codes, replays, s.Stats())
	if len(codes) < 10 || replays < 10 || ended[allocator.StatusExpired] < 100 {
		t.Errorf("a dull log: codes %v, %d replays, ended %v", codes, replays, ended)
	}
}

// TestOtherLogsDiffer: a constant hash would pass the tests above.
func TestOtherLogsDiffer(t *testing.T) {
	a, b := newShop(t), newShop(t)
	if a.Hash() != b.Hash() {
		t.Fatalf("two empty states: hashes %x and %x", a.Hash(), b.Hash())
	}
	a.stock("a", 5, openPolicy())
	b.stock("a", 6, openPolicy())
	if a.Hash() == b.Hash() {
		t.Errorf("another deposit, the same hash %x", a.Hash())
	}
	seen := map[uint64]bool{a.Hash(): true}
	for range 100 { // also for repeated and refused commands
		a.do(&allocator.Cancel{ID: allocator.ReservationID{Seq: 1}})
		if seen[a.Hash()] {
			t.Fatalf("hash %x came twice", a.Hash())
		}
		seen[a.Hash()] = true
	}
}

// TestHashSeesWhatHappened applies the same commands with a lower expiry limit
// or other stamps. The states differ, so the hashes must.
func TestHashSeesWhatHappened(t *testing.T) {
	run := func(expiries int, later allocator.Millis) *shop {
		state, err := ledger.New(ledger.Config{Shards: 2, Retention: shopRetention, ExpiryPerStamp: expiries})
		if err != nil {
			t.Fatal(err)
		}
		s := &shop{TB: t, State: state}
		s.begin(10_000)
		a := s.stock("a", 5, openPolicy())
		s.held(a, 1, 0)
		s.held(a, 1, 0)
		s.begin(10_100 + later)
		s.ok(&allocator.SetPaused{SKU: a}) // does not depend on the reservations
		return s
	}
	first, same, slow, backordered := run(2, 0), run(2, 0), run(1, 0), run(2, 1)
	if first.Hash() != same.Hash() {
		t.Error("the same history, another hash")
	}
	if first.Hash() == slow.Hash() {
		t.Error("one reservation expired less, the same hash")
	}
	if first.Hash() == backordered.Hash() {
		t.Error("another stamp in an answer, the same hash")
	}
}

// TestAuditFindsADifference: the leader's hash at a checkpoint passes, even
// late; another hash stops the replica.
func TestAuditFindsADifference(t *testing.T) {
	s := newShop(t)
	a := s.stock("a", 5, openPolicy())
	if _, _, ok := s.Checkpoint(); ok {
		t.Error("a checkpoint after one command")
	}
	idle := (&allocator.SetPaused{SKU: a}).AppendTo(nil)
	for range 10_000 {
		if _, err := s.Apply(idle, nil); err != nil {
			t.Fatal(err)
		}
	}
	applied, hash, ok := s.Checkpoint()
	if !ok || applied == 0 || applied > s.Applied() {
		t.Fatalf("Checkpoint = %d, %x, %v after %d commands", applied, hash, ok, s.Applied())
	}
	s.ok(&allocator.Audit{Applied: applied, Hash: hash})
	s.ok(&allocator.Audit{Applied: s.Applied() + 1_000_000, Hash: hash}) // a moment that is no checkpoint here
	wrong := &allocator.Audit{Applied: applied, Hash: hash + 1}
	if _, err := s.Apply(wrong.AppendTo(nil), nil); err == nil {
		t.Error("a wrong hash was accepted")
	}
}

// TestViewsOutliveDroppedPages: pages in a view are changed and dropped, and
// their memory may be reused.
func TestViewsOutliveDroppedPages(t *testing.T) {
	s := newShop(t)
	a := s.stock("a", 10_000, openPolicy())
	fill := func(text string) {
		for range 1500 {
			c := &allocator.Reserve{Key: s.key(), BuyerID: text, Reference: text, Lines: []allocator.Line{{SKU: a, Quantity: 1}}}
			s.ok(c)
		}
	}
	fill("first")
	early := s.Freeze()
	before := image(t, early)
	fill("still the first page")
	s.pass(2*shopRetention, 50) // all expire and are dropped
	fill("other")
	s.Freeze()
	s.pass(2*shopRetention, 50)
	fill("another")
	if !bytes.Equal(before, image(t, early)) {
		t.Error("the view changed when its pages were used again")
	}
}

// TestViewsWhileTheStateMovesOn writes several views from other goroutines while
// commands are applied, for the race detector.
func TestViewsWhileTheStateMovesOn(t *testing.T) {
	log := Record(t, 3, replayLength()/3)
	s, err := ledger.New(replayConfig)
	if err != nil {
		t.Fatal(err)
	}
	type written struct{ before, after []byte }
	var open []chan written
	for i, b := range log {
		begin(t, s, b.stamp)
		for _, cmd := range b.cmds {
			if _, err := s.Apply(cmd, nil); err != nil {
				t.Fatal(err)
			}
		}
		if i%20 != 7 {
			continue
		}
		view, before := s.Freeze(), image(t, s.Freeze())
		done := make(chan written, 1)
		go func() {
			var b bytes.Buffer
			_, _ = view.WriteTo(&b) // an error makes the image differ
			done <- written{before, b.Bytes()}
		}()
		open = append(open, done)
	}
	for _, done := range slices.Backward(open) {
		if w := <-done; !bytes.Equal(w.before, w.after) {
			t.Error("a view changed while the state moved on")
		}
	}
}
