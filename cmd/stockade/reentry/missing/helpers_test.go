package missing

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/raftfsm"
	"stockade/raftfsm/format"
	"stockade/router"
	"stockade/shard/cluster/clusterconfig"
	"stockade/tests/harness/ledgertest"
)

const (
	testCluster = "test-cluster"
	// backupIndex is the last log entry in the test backup.
	backupIndex = 10
	backupTime  = allocator.Millis(1_800_000_000_000)
)

var (
	testSecret    = [16]byte{1}
	clusterPrefix = fmt.Sprintf("%08x", router.ClusterChecksumOf(testCluster))
)

// fixture is a backup of one shard. It started with 100 caps, mugs and tees, and has these reservations of the buyer "ann":
//
//	$receipt   4 mugs, of which 2 have shipped, and 1 shipped and 1 unshipped were returned; only the receipt is retained
//	$open      2 tees, reserved, with the reference "cart"
//	$sold      3 tees, confirmed, of which 1 has shipped
//	$canceled  1 tee
//	$waiting   a waitlist entry for 200 caps
//	$purged    an ID that is no longer retained
//
// Lines can use these variables. $new1 and $new2 are later reservations, $foreign is one of a shard that the backup lacks,
// and $cluster starts the ID of an event.
type fixture struct {
	path      string
	variables map[string]string
}

func newFixture(t testing.TB) *fixture {
	cluster := clusterconfig.Cluster{Shards: 1}
	state := ledgertest.New(t, cluster.LedgerConfig(0))
	check(t, state.BeginBatch(backupTime-allocator.MaxTTL/2))
	var lastKey byte
	nextKey := func() allocator.Key {
		lastKey++
		return allocator.Key{lastKey}
	}
	apply := func(command allocator.Command) allocator.ReservationID {
		encoded, err := state.Apply(command.AppendTo(nil), nil)
		check(t, err)
		var result allocator.Result
		check(t, allocator.DecodeResult(encoded, &result))
		if result.Code != allocator.CodeOK {
			t.Fatalf("the ledger rejected %#v with %v", command, result.Code)
		}
		return result.Reservation.ID
	}
	tees := func(n allocator.Quantity) []allocator.Line { return []allocator.Line{{SKU: "tee", Quantity: n}} }
	reserve := func(n allocator.Quantity) allocator.ReservationID {
		return apply(&allocator.Reserve{Key: nextKey(), Lines: tees(n), BuyerID: "ann", Buyer: allocator.BuyerHash{1}, Reference: "cart"})
	}
	state.SkipPossiblyIssuedIDs()
	apply(&allocator.SetReturnWindow{Window: allocator.MaxTTL})
	for _, sku := range []allocator.SKU{"cap", "mug", "tee"} {
		policy := allocator.Policy{DefaultTTL: allocator.DefaultTTL, MaxTTL: allocator.MaxTTL}
		apply(&allocator.PutSKU{Key: nextKey(), SKU: sku, Policy: policy, HasOnHand: true, OnHand: 100})
	}
	mugs := func(n allocator.Quantity) []allocator.Line { return []allocator.Line{{SKU: "mug", Quantity: n}} }
	receipt := apply(&allocator.Reserve{Key: nextKey(), Lines: mugs(4), BuyerID: "ann", Buyer: allocator.BuyerHash{1}})
	apply(&allocator.Confirm{ID: receipt})
	apply(&allocator.Ship{Key: nextKey(), ID: receipt, Lines: mugs(2)})
	for _, from := range []allocator.ReturnSource{allocator.FromShipped, allocator.FromUnshipped} {
		apply(&allocator.Return{Key: nextKey(), ID: receipt, Lines: mugs(1), AllowPurged: true, From: from})
	}
	check(t, state.BeginBatch(backupTime-allocator.MaxTTL/4))
	check(t, state.BeginBatch(backupTime))
	if !state.WasPurged(receipt) {
		t.Fatal("the ledger has retained the record of the oldest order, want only its receipt")
	}
	open, sold, canceled := reserve(2), reserve(3), reserve(1)
	apply(&allocator.Confirm{ID: sold})
	apply(&allocator.Ship{Key: nextKey(), ID: sold, Lines: tees(1)})
	apply(&allocator.Cancel{ID: canceled})
	caps := []allocator.Line{{SKU: "cap", Quantity: 200}}
	waiting := apply(&allocator.JoinWaitlist{Key: nextKey(), Lines: caps, TTL: allocator.MaxTTL, BuyerID: "ann", Buyer: allocator.BuyerHash{1}})

	f := &fixture{path: filepath.Join(t.TempDir(), "backup"), variables: map[string]string{"cluster": clusterPrefix}}
	for name, id := range map[string]allocator.ReservationID{
		"open": open, "sold": sold, "canceled": canceled, "waiting": waiting, "receipt": receipt, "foreign": {Shard: 1, Seq: 1},
		"purged": {Seq: 1}, "new1": {Seq: open.Seq + 1000}, "new2": {Seq: open.Seq + 1001},
	} {
		f.variables[name] = router.IDSaltOf(testSecret).Format(id)
	}
	writeBackup(t, f.path, state)
	return f
}

// newEmptyFixture returns a backup of two shards without stock. It has only the variable $cluster.
func newEmptyFixture(t testing.TB, activeShards int) *fixture {
	f := &fixture{path: filepath.Join(t.TempDir(), "backup"), variables: map[string]string{"cluster": clusterPrefix}}
	var states []*ledger.State
	for shard := range allocator.ShardID(2) {
		state := ledgertest.New(t, ledger.Config{Shard: shard, Shards: 2, InUse: activeShards})
		check(t, state.BeginBatch(backupTime))
		states = append(states, state)
	}
	writeBackup(t, f.path, states...)
	return f
}

func writeBackup(t testing.TB, path string, states ...*ledger.State) {
	backupHeader := raftfsm.BackupHeader{Format: format.Newest, BackupID: 7, ClusterID: testCluster, HashSecret: testSecret[:]}
	for _, state := range states {
		backupHeader.Shards = append(backupHeader.Shards, raftfsm.ShardBackupInfo{LogTime: state.LogTime(), Vector: state.TransferVector()})
	}
	var file bytes.Buffer
	backup, err := raftfsm.NewBackupWriter(&file, backupHeader)
	check(t, err)
	for _, state := range states {
		var snapshot bytes.Buffer
		header := raftfsm.SnapshotHeader{Format: format.Newest, ClusterID: testCluster, Index: backupIndex, Term: 1, Stamp: state.LogTime()}
		check(t, raftfsm.WriteCompressedSnapshot(&snapshot, header, state.Freeze()))
		check(t, backup.WriteShard(&snapshot))
	}
	check(t, backup.Close())
	check(t, os.WriteFile(path, file.Bytes(), 0o600))
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (f *fixture) expand(text string) string {
	return os.Expand(text, func(name string) string { return f.variables[name] })
}

// read passes files with the given contents to Read. Their names are "a", "b" and so on.
func (f *fixture) read(t *testing.T, contents ...string) (*Changes, error) {
	t.Chdir(t.TempDir())
	var paths []string
	for i, content := range contents {
		paths = append(paths, string(rune('a'+i)))
		check(t, os.WriteFile(paths[i], []byte(f.expand(content)), 0o600))
	}
	return Read(t.Context(), f.path, paths, nil)
}

// describe returns one line for each part of a result, with the variables in place of their values.
func (f *fixture) describe(c *Changes) string {
	var b strings.Builder
	for _, o := range c.Orders {
		fmt.Fprintf(&b, "%s order %s %q %q was:%s unchanged:%t %v\n", o.Origin, o.ID, o.BuyerID, o.Reference, o.StatusInBackup, o.IsUnchanged, o.Lines)
	}
	for _, s := range c.StockChanges {
		fmt.Fprintf(&b, "%s %s %s %s %d\n", s.Origin, s.Kind, s.ID, s.SKU, s.Units)
	}
	for _, e := range c.Erasures {
		fmt.Fprintf(&b, "%s erase %s\n", e.Origin, e.BuyerID)
	}
	for _, total := range c.Totals {
		fmt.Fprintf(&b, "%s total %s %d\n", total.Origin, total.SKU, total.OnHand)
	}
	for _, l := range c.Listed {
		fmt.Fprintf(&b, "%s listed %s %v\n", l.Origin, l.Kind, l.SKUs)
	}
	for _, e := range c.LostWaitlist {
		fmt.Fprintf(&b, "%s lost %s %q offer:%t\n", e.Origin, e.ID, e.BuyerID, e.HasOffer)
	}
	for _, origin := range c.TornLines {
		fmt.Fprintf(&b, "%s torn\n", origin)
	}
	text := strings.ReplaceAll(b.String(), f.path, "backup")
	for name, value := range f.variables {
		text = strings.ReplaceAll(text, value, "$"+name)
	}
	return text
}

// readCase has the contents of some files, and the description of their result. An order's lines are {SKU, sold, shipped,
// returned after shipment, returned unshipped}.
type readCase struct {
	files []string
	want  string
}

func (f *fixture) expectResults(t *testing.T, cases map[string]readCase) {
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			changes, err := f.read(t, c.files...)
			check(t, err)
			if got, want := strings.TrimSpace(f.describe(changes)), strings.TrimSpace(c.want); got != want {
				t.Errorf("Read returned\n%s\nwant\n%s", got, want)
			}
		})
	}
}

// event returns the line of an event. Times run backward, so that a comparison of times would fail the tests.
func event(index int, eventType, data string) string {
	prefix := ""
	if strings.HasSuffix(eventType, ".present") {
		prefix = snapshotIDPrefix
	}
	return fmt.Sprintf(`{"cursor":"x","id":"%s${cluster}-0-%d-0","type":%q,"timestamp":"2027-01-01T00:00:%02dZ","data":{%s}}`+"\n",
		prefix, index, eventType, 59-index, data)
}

// orderEvent returns an event about a confirmed reservation of "ann".
func orderEvent(index int, eventType, id, fields string) string {
	return event(index, "reservation."+eventType, fmt.Sprintf(`"reservation":{"id":%q,"status":"confirmed","buyer_id":"ann",%s}`, id, fields))
}

// unpaidEvent returns an event about a reservation of "ann" that is not confirmed.
func unpaidEvent(index int, eventType, id, status string) string {
	data := fmt.Sprintf(`"reservation":{"id":%q,"status":%q,"buyer_id":"ann",%s}`, id, status, twoTees)
	return event(index, "reservation."+eventType, data)
}

func receiptEvent(index int, eventType, id, fields string) string {
	return event(index, "reservation."+eventType, fmt.Sprintf(`"receipt":{"id":%q,%s}`, id, fields))
}

func teeEvent(index int, eventType string, change, onHand int) string {
	return event(index, "sku."+eventType, fmt.Sprintf(`"sku":{"sku":"tee","on_hand":%d},"change":%d`, onHand, change))
}

// truncated marks an event that has only the first lines of its order.
func truncated(event string) string {
	return strings.Replace(event, `"data"`, `"truncated":true,"data"`, 1)
}

// mugUnits is like teeUnits for an order of mugs.
func mugUnits(kept, shipped, returned, unshipped int) string {
	return strings.ReplaceAll(teeUnits(kept, shipped, returned, unshipped), "tee", "mug")
}

// teeUnits returns the four lists of an order of tees.
func teeUnits(kept, shipped, returned, unshipped int) string {
	const list = `[{"sku":"tee","quantity":%d}]`
	return fmt.Sprintf(`"lines":`+list+`,"shipped":`+list+`,"returned":`+list+`,"unshipped":`+list, kept, shipped, returned, unshipped)
}

// lastEventInBackup proves that a file starts early enough.
var lastEventInBackup = teeEvent(backupIndex, "restocked", 5, 99)
