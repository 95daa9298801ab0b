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

var testSecret = [16]byte{1}

// fixture is a backup of one shard. It has 100 caps, 100 tees, and these reservations of the buyer "ann":
//
//	$open      2 tees, reserved
//	$sold      3 tees, confirmed, of which 1 has shipped
//	$canceled  1 tee
//	$waiting   a waitlist entry for 200 caps
//	$purged    an ID that is no longer retained
//
// Lines can use these variables. $new1 and $new2 are later reservations, and $cluster starts the ID of an event.
type fixture struct {
	path      string
	variables map[string]string
}

func newFixture(t testing.TB) *fixture {
	cluster := clusterconfig.Cluster{Shards: 1}
	state := ledgertest.New(t, cluster.LedgerConfig(0))
	check(t, state.BeginBatch(backupTime))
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
		return apply(&allocator.Reserve{Key: nextKey(), Lines: tees(n), BuyerID: "ann", Buyer: allocator.BuyerHash{1}})
	}
	state.SkipPossiblyIssuedIDs()
	apply(&allocator.SetReturnWindow{Window: allocator.MaxTTL})
	for _, sku := range []allocator.SKU{"cap", "tee"} {
		policy := allocator.Policy{DefaultTTL: allocator.DefaultTTL, MaxTTL: allocator.MaxTTL}
		apply(&allocator.PutSKU{Key: nextKey(), SKU: sku, Policy: policy, HasOnHand: true, OnHand: 100})
	}
	open, sold, canceled := reserve(2), reserve(3), reserve(1)
	apply(&allocator.Confirm{ID: sold})
	apply(&allocator.Ship{Key: nextKey(), ID: sold, Lines: tees(1)})
	apply(&allocator.Cancel{ID: canceled})
	caps := []allocator.Line{{SKU: "cap", Quantity: 200}}
	waiting := apply(&allocator.JoinWaitlist{Key: nextKey(), Lines: caps, TTL: allocator.MaxTTL, BuyerID: "ann", Buyer: allocator.BuyerHash{1}})

	f := &fixture{path: filepath.Join(t.TempDir(), "backup"), variables: make(map[string]string)}
	f.variables["cluster"] = fmt.Sprintf("%08x", router.ClusterChecksumOf(testCluster))
	for name, id := range map[string]allocator.ReservationID{
		"open": open, "sold": sold, "canceled": canceled, "waiting": waiting,
		"purged": {Seq: 1}, "new1": {Seq: open.Seq + 1000}, "new2": {Seq: open.Seq + 1001},
	} {
		f.variables[name] = router.IDSaltOf(testSecret).Format(id)
	}
	writeBackup(t, f.path, state)
	return f
}

func writeBackup(t testing.TB, path string, state *ledger.State) {
	var file, snapshot bytes.Buffer
	backup, err := raftfsm.NewBackupWriter(&file, raftfsm.BackupHeader{
		Format: format.Newest, BackupID: 7, ClusterID: testCluster, HashSecret: testSecret[:],
		Shards: []raftfsm.ShardBackupInfo{{LogTime: state.LogTime(), Vector: state.TransferVector()}},
	})
	check(t, err)
	header := raftfsm.SnapshotHeader{Format: format.Newest, ClusterID: testCluster, Index: backupIndex, Term: 1, Stamp: state.LogTime()}
	check(t, raftfsm.WriteCompressedSnapshot(&snapshot, header, state.Freeze()))
	check(t, backup.WriteShard(&snapshot))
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

// teeUnits returns the four lists of an order of tees.
func teeUnits(kept, shipped, returned, unshipped int) string {
	const list = `[{"sku":"tee","quantity":%d}]`
	return fmt.Sprintf(`"lines":`+list+`,"shipped":`+list+`,"returned":`+list+`,"unshipped":`+list, kept, shipped, returned, unshipped)
}

// lastEventInBackup proves that a file starts early enough.
var lastEventInBackup = teeEvent(backupIndex, "restocked", 5, 99)
