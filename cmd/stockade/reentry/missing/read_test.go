package missing

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/base64"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"stockade/internal/testutil/fuzzing"
)

const twoTees = `"lines":[{"sku":"tee","quantity":2}]`

// readCases also seeds FuzzFile.
var readCases = map[string]readCase{
	"a backup that lacks nothing": {[]string{lastEventInBackup, ""}, ``},
	"overlapping files in the wrong order": {
		[]string{
			teeEvent(12, "adjusted", -2, 102) + orderEvent(14, "shipped", "$new1", teeUnits(2, 2, 0, 0)) + teeEvent(15, "shipped", -2, 100),
			lastEventInBackup + teeEvent(11, "restocked", 5, 104) + teeEvent(12, "adjusted", -2, 102) + orderEvent(13, "confirmed", "$new1", twoTees),
		}, `
a:2 order $new1 "ann" "" was: unchanged:false [{tee 2 2 0 0}]
a:1 adjust $cluster-0-12-0 tee -2
b:2 restock $cluster-0-11-0 tee 5
a:3 total tee 100`},
	"open reservations of the backup": {
		[]string{orderEvent(11, "confirmed", "$open", twoTees) + orderEvent(12, "confirmed", "$canceled", twoTees)}, `
a:1 order $open "ann" "" was:reserved unchanged:true [{tee 2 0 0 0}]
a:2 order $canceled "ann" "" was:canceled unchanged:false [{tee 2 0 0 0}]
backup:0 total tee 99`},
	"a partial confirmation": {[]string{`{"id":"$open","lines":[{"sku":"tee","quantity":1}]}`}, `
a:1 order $open "" "" was:reserved unchanged:false [{tee 1 0 0 0}]`},
	"a changed buyer": {[]string{`{"id":"$open","buyer_id":"bob",` + twoTees + `}`}, `
a:1 order $open "bob" "" was:reserved unchanged:false [{tee 2 0 0 0}]`},
	"returned units were sold too": {[]string{`{"id":"$new1",` + teeUnits(2, 2, 3, 1) + `}`}, `
a:1 order $new1 "" "" was: unchanged:false [{tee 5 2 1 2}]`},
	"later progress of a backed-up order": {
		[]string{receiptEvent(11, "shipped_late", "$sold", teeUnits(1, 2, 0, 1)) + receiptEvent(12, "returned_late", "$sold", teeUnits(1, 2, 1, 1))}, `
a:2 order $sold "" "" was:confirmed unchanged:false [{tee 3 1 1 0}]
backup:0 total tee 99`},
	"a write-off without a SKU event": {[]string{orderEvent(11, "returned", "$sold", teeUnits(2, 1, 1, 2))}, `
a:1 order $sold "ann" "" was:confirmed unchanged:false [{tee 3 0 1 0}]
backup:0 total tee 99
backup:0 listed unexplained_loss [tee]`},
	"a shipment by time": {[]string{teeEvent(11, "shipped", -2, 97)}, `
a:1 total tee 97
a:1 listed unexplained_loss [tee]`},
	"an exchange and a canceled shipment of a missing order": {
		[]string{orderEvent(11, "confirmed", "$new1", twoTees) +
			receiptEvent(12, "exchanged", "$new1", `"lines":[{"sku":"cap","quantity":1},{"sku":"tee","quantity":1}],"returned":[{"sku":"tee","quantity":1}]`) +
			receiptEvent(13, "shipment_canceled", "$new1", `"lines":[{"sku":"cap","quantity":1}],"returned":[{"sku":"tee","quantity":1}]`)}, `
a:3 order $new1 "ann" "" was: unchanged:false [{cap 1 0 0 0} {tee 2 0 0 1}]
backup:0 total cap 100
backup:0 total tee 99`},
	"an exchange of a backed-up order": {[]string{receiptEvent(11, "exchanged", "$sold", teeUnits(4, 1, 0, 3))}, `
backup:0 total tee 99
a:1 listed exchange [tee]`},
	"a canceled shipment of the backup": {[]string{receiptEvent(11, "shipment_canceled", "$sold", teeUnits(1, 0, 0, 3))}, `
backup:0 total tee 99
a:1 listed canceled_shipment [tee]`},
	"changes that are only listed": {
		[]string{teeEvent(11, "counted", -9, 90) + teeEvent(12, "changed", 0, 90) + teeEvent(13, "moved", 1, 91) +
			event(14, "sku.moved", `"sku":{"sku":"tee","on_hand":90},"change":-1,"reference":"cap"`) + teeEvent(15, "deleted", 0, 0)}, `
backup:0 total cap 100
a:1 listed count [tee]
a:2 listed update [tee]
a:4 listed move [tee cap]
a:5 listed delete [tee]`},
	"an erased buyer": {
		[]string{orderEvent(11, "confirmed", "$open", twoTees) + strings.Repeat(event(12, "buyer.erased", `"buyer_id":"ann"`), 2) +
			orderEvent(13, "confirmed", "$new1", twoTees+`,"ended_at":"2027-01-02T00:00:00Z"`)}, `
a:1 order $open "" "" was:reserved unchanged:true [{tee 2 0 0 0}]
a:4 order $new1 "" "" was: unchanged:false [{tee 2 0 0 0}]
a:2 erase ann
backup:0 total tee 99
a:4 listed erased_buyer []`},
	"a later waitlist entry and a later offer, in the wrong order": {
		[]string{
			unpaidEvent(14, "extended", "$new1", "reserved"),
			unpaidEvent(11, "waiting", "$new1", "waiting") + unpaidEvent(12, "waiting", "$new2", "waiting") +
				unpaidEvent(13, "offered", "$new1", "reserved"),
		}, `
a:1 lost $new1 "ann" offer:true
b:2 lost $new2 "ann" offer:false`},
	"a changed offer": {[]string{unpaidEvent(11, "offered", "$new1", "reserved") + unpaidEvent(12, "changed", "$new1", "reserved")}, `
a:2 lost $new1 "ann" offer:true`},
	"an offer of the backup": {[]string{unpaidEvent(11, "offered", "$open", "reserved")}, ``},
	"an offer for a waitlist entry of the backup": {[]string{unpaidEvent(11, "offered", "$waiting", "reserved")}, `
a:1 lost $waiting "ann" offer:true`},
	"waitlist entries that have ended": {
		[]string{
			unpaidEvent(15, "expired", "$new1", "expired") + unpaidEvent(16, "unlisted", "$new2", "canceled") +
				unpaidEvent(17, "canceled", "$waiting", "canceled"),
			unpaidEvent(11, "offered", "$new1", "reserved") + unpaidEvent(12, "waiting", "$new2", "waiting") +
				unpaidEvent(13, "offered", "$waiting", "reserved"),
		}, ``},
	"an offer that only the shop knows to be paid": {
		[]string{unpaidEvent(11, "offered", "$new1", "reserved"), `{"id":"$new1",` + twoTees + `}`}, `
b:1 order $new1 "" "" was: unchanged:false [{tee 2 0 0 0}]
backup:0 total tee 99`},
	"abandoned reservations": {
		[]string{unpaidEvent(11, "reserved", "$new1", "reserved") + unpaidEvent(12, "extended", "$new1", "reserved") +
			unpaidEvent(13, "extended", "$open", "reserved")}, ``},
	"a waitlist in a snapshot": {
		[]string{lastEventInBackup + unpaidEvent(20, "present", "$waiting", "waiting") + unpaidEvent(20, "present", "$new1", "waiting")}, `
a:2 listed gap []
a:3 lost $new1 "ann" offer:false`},
	"a waitlist entry of an erased buyer": {
		[]string{event(11, "buyer.erased", `"buyer_id":"ann"`) + unpaidEvent(12, "waiting", "$new1", "waiting")}, `
a:1 erase ann
a:2 lost $new1 "" offer:false`},
	"a snapshot in the backup": {[]string{teeEvent(backupIndex, "present", 0, 99)}, ``},
	"a later snapshot": {
		[]string{lastEventInBackup + orderEvent(20, "present", "$sold", teeUnits(3, 1, 0, 2)) + orderEvent(20, "present", "$new1", twoTees)}, `
a:3 order $new1 "ann" "" was: unchanged:false [{tee 2 0 0 0}]
backup:0 total tee 99
a:2 listed gap []`},
	"a file that ends between a gap and its snapshot": {
		[]string{lastEventInBackup + strings.Replace(teeEvent(20, "restocked", 5, 104), `"x"`, `"`+cursorAfterGap+`"`, 1)}, `
a:2 restock $cluster-0-20-0 tee 5
a:2 total tee 104
a:2 listed gap []`},
	"a file that ends with an ordinary cursor": {
		[]string{lastEventInBackup + strings.Replace(teeEvent(20, "restocked", 5, 104), `"x"`, `"`+ordinaryCursor+`"`, 1)}, `
a:2 restock $cluster-0-20-0 tee 5
a:2 total tee 104`},
	"a file that starts too late": {[]string{receiptEvent(12, "shipped_late", "$new1", teeUnits(1, 1, 0, 1))}, `
backup:0 total tee 99
a:1 listed gap []
a:1 listed unclear_order [tee]`},
	"a truncated event": {[]string{truncated(orderEvent(11, "confirmed", "$new1", twoTees))}, `
backup:0 total tee 99
a:1 listed unclear_order [tee]`},
	"events of earlier and later clusters": {
		[]string{foreignEvent + lastEventInBackup + foreignEvent + foreignEvent}, `
a:3 listed other_cluster []`},
	"a torn last line": {[]string{lastEventInBackup + `{"cursor":"x","id":"`, `{"cursor":"x`}, `
a:2 torn
b:1 torn`},
	"a shop's list from Windows": {
		[]string{byteOrderMark + `{"id":"$sold","lines":[{"sku":"tee","quantity":3}],"buyer_id":null}` + "\r\n\r\n" +
			`{"id":"d-1","change":"restock","sku":"cap","units":5}` + "\r\n" + `{"sku":"cap","on_hand":105}` + "\r\n" + `{"erased_buyer_id":"bob"}`}, `
a:3 restock d-1 cap 5
a:5 erase bob
a:4 total cap 105`},
	"an order that the backup has purged": {[]string{`{"id":"$purged",` + twoTees + `}`}, `
a:1 listed unclear_order [tee]`},
	"a list and events": {
		[]string{
			`{"id":"$new1","reference":"o-1",` + teeUnits(2, 2, 0, 0) + "}\n" + `{"id":"${cluster}-0-12-0","change":"restock","sku":"tee","units":5}` + "\n" +
				`{"id":"${cluster}-0-10-0","change":"restock","sku":"tee","units":5}` + "\n" + `{"sku":"tee","on_hand":102,"as_of":"present-${cluster}-0-12-0"}`,
			orderEvent(11, "confirmed", "$new1", twoTees) + teeEvent(12, "restocked", 5, 104),
		}, `
a:1 order $new1 "ann" "o-1" was: unchanged:false [{tee 2 2 0 0}]
a:2 restock $cluster-0-12-0 tee 5
a:4 total tee 102`},
	"sources that contradict each other": {
		[]string{
			`{"id":"$new1","buyer_id":"ann",` + twoTees + "}\n" + `{"id":"$new2",` + twoTees + "}",
			`{"id":"$new1","buyer_id":"bob",` + twoTees + "}\n" + `{"id":"$new2","lines":[{"sku":"cap","quantity":1}]}`,
		}, `
a:2 listed unclear_order [cap tee]
b:1 listed unclear_order [tee]`},
	"the lists of release 041913fe": {
		[]string{
			`{"id":"$new1","status":"confirmed",` + twoTees + `,"created_at":"2027-01-01T00:00:00.000Z","expires_at":"2027-01-01T00:10:00.000Z",` +
				`"ended_at":"2027-01-01T00:01:00.000Z","unshipped":[{"sku":"tee","quantity":2}],"status_in_backup":"missing"}`,
			`{"at":"2027-01-01T00:00:00.000Z","change":"restock","sku":"tee","units":5,"in_backup":true}` + "\n" +
				`{"at":"2027-01-01T00:00:00.000Z","change":"count","sku":"tee","units":-1,"in_backup":false}`,
		}, `
a:1 order $new1 "" "" was: unchanged:false [{tee 2 0 0 0}]
b:2 listed count [tee]`},
}

// cursorAfterGap is at entry 20 of one shard, and awaits the snapshot that follows a gap.
var cursorAfterGap = base64.RawURLEncoding.EncodeToString([]byte{2, 0, 0, 0, 0, 20, 1, 2})

// ordinaryCursor is at the same entry, and awaits nothing.
var ordinaryCursor = base64.RawURLEncoding.EncodeToString([]byte{1, 0, 0, 0, 0, 20, 1})

var foreignEvent = strings.Replace(teeEvent(11, "restocked", 5, 5), "${cluster}", "0000abcd", 1)

func TestRead(t *testing.T) { newFixture(t).expectResults(t, readCases) }

func TestOnlyShopTotalCoversShopReturn(t *testing.T) {
	f := newFixture(t)
	returned := `{"id":"$new1",` + teeUnits(1, 2, 1, 0) + "}\n"
	for list, want := range map[string]bool{
		returned:                                true,
		returned + `{"sku":"tee","on_hand":98}`: false,
		`{"backup_id":"7","id":"$new1",` + teeUnits(1, 2, 1, 0) + "}": false,
		`{"id":"$new1",` + teeUnits(2, 2, 0, 0) + "}":                 false,
	} {
		changes, err := f.read(t, lastEventInBackup, list)
		check(t, err)
		if len(changes.Totals) != 1 || changes.Totals[0].MayLackReturns != want {
			t.Errorf("the totals for %s are %+v, want one with MayLackReturns=%t", list, changes.Totals, want)
		}
	}
}

func TestMalformedFiles(t *testing.T) {
	f := newFixture(t)
	const order = `{"id":"$new1",` + twoTees + "}\n"
	const restock = `{"id":"d-1","change":"restock","sku":"tee","units":5}` + "\n"
	tooLong := strings.Repeat("x", 300)
	for _, c := range []struct{ content, want string }{
		{lastEventInBackup + `{"cursor":"x","id` + "\n" + lastEventInBackup, "a:2: invalid JSON"},
		{order + `{"id":"$new2","li`, "a:2: invalid JSON"}, // Only an exporter may leave a torn line.
		{"id,sku,quantity\n", "a:1: invalid JSON"},
		{"[" + strings.TrimSpace(order) + "]", "a:1: the line is not a JSON object"},
		{`{"old_id":"x"}`, "a:1: the line is neither an event nor an item"},
		{foreignEvent, "a:1: no event in this file is from cluster test-cluster"},
		{`{"cursor":"x","id":"7","type":"sku.low"}`, `a:1: "7" is not the ID of an event`},
		{event(11, "sku.restocked", ""), `a:1: the event has no "data.sku"`},
		{event(11, "reservation.confirmed", ""), `a:1: the event has no "data.reservation"`},
		{`{"id":"r-0000000000000000",` + twoTees + `}`, "is not the ID of a reservation of cluster test-cluster"},
		{`{"id":"order-9",` + twoTees + `}`, `list the order's units as a negative "adjust"`},
		{`{"id":"$new1","buyer":"ann",` + twoTees + `}`, `a:1: the field "buyer" is unknown`},
		{`{"id":"$new1","lines":[{"sku":"tee","quantity":"2"}]}`, `the field "lines/0/quantity" must be an integer`},
		{`{"id":"$new1","ended_at":"2027-01-01 10:00",` + twoTees + `}`, `the field "ended_at" must be a time with a zone`},
		{`{"id":"$new1","status":"canceled",` + twoTees + `}`, "list only confirmed orders"},
		{`{"id":"$new1","lines":[]}`, "has no units"},
		{`{"id":"$new1","lines":[{"sku":"tee","quantity":-1}]}`, "negative"},
		{`{"id":"$new1","lines":[{"sku":"\u001b[2J","quantity":1}]}`, `"\x1b[2J" is not a valid SKU`},
		{`{"id":"$new1",` + teeUnits(1, 2, 0, 0) + `}`, `"shipped" has more units`},
		{`{"id":"$new1",` + teeUnits(2, 1, 0, 2) + `}`, `"unshipped" units of tee do not match`},
		{order + `{"id":"$new1","lines":[{"sku":"cap","quantity":1}]}`, "a:2: line 1 has the same order with other units"},
		{`{"backup_id":"8","id":"$new1",` + twoTees + `}`, "does not belong to the backup"},
		{`{"change":"restock","sku":"tee","units":5,"in_backup":false}`, `has no "id"`},
		{strings.Replace(restock, "d-1", "d 1", 1), "without spaces"},
		{strings.Replace(restock, "5", "-5", 1), `use "adjust" for a loss`},
		{strings.Replace(restock, "restock", "ship", 1), `"change" is "ship"`},
		{restock + strings.Replace(restock, "tee", "cap", 1), "a:2: the ID \"d-1\" already belongs to another stock change, at a:1"},
		{`{"sku":"tee","on_hand":null}`, `"on_hand" must be an integer`},
		{`{"sku":"tee","on_hand":1}` + "\n" + `{"sku":"tee","on_hand":2}`, "a:2: tee has another stock on hand at a:1"},
		{`{"erased_buyer_id":""}`, "is empty"},
		{`{"erased_buyer_id":"` + tooLong + `"}`, `"erased_buyer_id" is longer than`},
		{`{"id":"$new1","buyer_id":"` + tooLong + `",` + twoTees + `}`, `"buyer_id" is longer than`},
		{`{"id":"$new1","reference":"` + tooLong + `",` + twoTees + `}`, `"reference" is longer than`},
		{`{"id":"$new1","reference":7,` + twoTees + `}`, `the field "reference" must be a string`},
		{`{"id":"$new1","lines":"tee"}`, `the field "lines" must be an array`},
		{`{"id":"$new1","lines":[{"sku":"tee","quantity":9000000000000000000}]}`, "too large"},
		{`{"id":"$new1",` + teeUnits(2, 1, 2, 0) + `}`, `"unshipped" units of tee do not match`},
		{`{"id":"$new1",` + teeUnits(1, 1, 2, 2) + `}`, `"unshipped" units of tee do not match`},
		{`{"id":"$foreign",` + twoTees + `}`, "is not the ID of a reservation"},
		{`{"change":"count","sku":"tee","in_backup":"no"}`, `the field "in_backup" must be true or false`},
		{`{"change":"count","sku":""}`, "is not a valid SKU"},
		{`{"change":"count","sku":"tee","reference":"` + tooLong + `"}`, `"reference" is longer than`},
		{strings.Replace(restock, "d-1", tooLong, 1), "at most 120 ASCII characters"},
		{strings.Replace(restock, "d-1", "é", 1), "at most 120 ASCII characters"},
		{strings.Replace(restock, "5", "9000000000000000000", 1), `the "units" of a restock`},
		{`{"id":"d-1","change":"adjust","sku":"tee","units":0}`, `the "units" of an adjustment`},
		{`{"id":"d-1","change":"adjust","sku":"tee","units":9000000000000000000}`, `the "units" of an adjustment`},
		{`{"id":"d-1","change":"adjust","sku":"tee","units":-9000000000000000000}`, `the "units" of an adjustment`},
		{restock + strings.Replace(restock, "5", "6", 1), "already belongs to another stock change"},
		{restock + strings.Replace(restock, "restock", "adjust", 1), "already belongs to another stock change"},
		{`{"sku":"","on_hand":1}`, "is not a valid SKU"},
		{`{"sku":"tee","on_hand":9000000000000000000}`, `"on_hand" must be from 0`},
		{`{"sku":"tee","on_hand":1,"as_of":"today"}`, `"as_of" is not the ID of an event`},
		{`{"backup_id":"8","change":"count","sku":"tee"}`, "does not belong to the backup"},
		{`{"backup_id":"8","sku":"tee","on_hand":1}`, "does not belong to the backup"},
		{`{"backup_id":"8","erased_buyer_id":"ann"}`, "does not belong to the backup"},
		{`{"cursor":""}`, `"" is not the ID of an event`},
		{`{"cursor":"x","type":"sku.low"}`, `"" is not the ID of an event`},
		{`{"cursor":"x","id":"${cluster}-0-11-0"}`, `the event has no "type"`},
		{onShard1(teeEvent(11, "restocked", 5, 104)), "no event in this file is from cluster"},
		{teeEvent(11, "restocked", 5, -1), `"on_hand" must be from 0`},
		{teeEvent(11, "restocked", 0, 99), `the "units" of a restock`},
		{event(11, "reservation.exchanged", ""), `the event has no "data.receipt"`},
		{event(11, "reservation.waiting", ""), `the event has no "data.reservation"`},
		{orderEvent(11, "confirmed", "$foreign", twoTees), "is not the ID of a reservation"},
		{receiptEvent(11, "exchanged", "$foreign", twoTees), "is not the ID of a reservation"},
		{unpaidEvent(11, "waiting", "$foreign", "waiting"), "is not the ID of a reservation"},
		{orderEvent(11, "confirmed", "$new1", `"lines":[]`), "has no units"},
		{gzipMagic + "x", "cannot read a"},
		{"STKDBACK", "a is a backup"},
		{strings.Repeat("x", maxLineBytes+1), "a:1: the line is longer than 32 MiB"},
	} {
		if _, err := f.read(t, c.content); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("reading %.200q returned the error %v, want %q", c.content, err, c.want)
		}
	}
}

func TestWrongArguments(t *testing.T) {
	f := newFixture(t)
	t.Chdir(t.TempDir())
	check(t, os.WriteFile("events.jsonl", []byte(f.expand(lastEventInBackup)), 0o600))
	check(t, os.WriteFile("empty.jsonl", nil, 0o600))
	backup, err := os.ReadFile(f.path)
	check(t, err)
	check(t, os.WriteFile("half.backup", backup[:len(backup)/2], 0o600))
	check(t, os.WriteFile("cut.backup", backup[:len(backup)-1], 0o600))
	for _, c := range []struct{ backup, source, want string }{
		{"half.backup", "events.jsonl", "cannot read the backup half.backup"},
		{"cut.backup", "events.jsonl", "cannot read the backup cut.backup"},
		{f.path, ".", ". is a directory: pass the files in it"},
		{f.path, "events.jsonl/old", "not a directory"},
		{"events.jsonl", f.path, "the first argument, events.jsonl, is not a backup"},
		{"empty.jsonl", f.path, "the first argument, empty.jsonl, is not a backup"},
		{"recovered.backup", "events.jsonl", "the backup recovered.backup does not exist: pass the file that you restored"},
		{f.path, "events.jsonl*.gz", "no file matches events.jsonl*.gz: correct or omit that argument"},
	} {
		if _, err := Read(t.Context(), c.backup, []string{c.source}, nil); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("reading %s and %s returned the error %v, want %q", c.backup, c.source, err, c.want)
		}
	}
}

func TestCompressedFile(t *testing.T) {
	f := newFixture(t)
	var compressed bytes.Buffer
	w := gzip.NewWriter(&compressed)
	_, err := w.Write([]byte(f.expand(teeEvent(11, "restocked", 5, 104))))
	check(t, errors.Join(err, w.Close()))
	path := filepath.Join(t.TempDir(), "events.jsonl.2.gz")
	check(t, os.WriteFile(path, compressed.Bytes(), 0o600))

	var done, total int64
	changes, err := Read(t.Context(), f.path, []string{path}, func(d, all int64) { done, total = d, all })
	check(t, err)
	if len(changes.StockChanges) != 1 || done != total || total == 0 {
		t.Errorf("Read returned %v after %d of %d bytes, want one restock after all bytes", changes.StockChanges, done, total)
	}

	check(t, os.WriteFile(path, compressed.Bytes()[:compressed.Len()/2], 0o600))
	if _, err := Read(t.Context(), f.path, []string{path}, nil); err == nil {
		t.Error("Read accepted half of a compressed file, want an error")
	}
}

func TestCanceledRead(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := Read(ctx, newFixture(t).path, nil, nil); !errors.Is(err, context.Canceled) {
		t.Errorf("Read returned %v, want %v", err, context.Canceled)
	}
}

// FuzzFile reads arbitrary content. An error must name the file, and a result must be fit for a re-entry.
func FuzzFile(f *testing.F) {
	fixture := newFixture(f)
	content, err := os.ReadFile(fixture.path)
	check(f, err)
	saved, err := readBackup(fixture.path, bytes.NewReader(content))
	check(f, err)
	for _, c := range readCases {
		f.Add([]byte(fixture.expand(strings.Join(c.files, "\n"))))
	}
	f.Fuzz(func(t *testing.T, content []byte) {
		if bytes.HasPrefix(content, []byte(gzipMagic)) {
			t.Skip("the memory is not proportional to a compressed file")
		}
		c := newCollector(saved)
		var err error
		fuzzing.CheckAllocationBound(t, content, 256, 4<<20, func() { err = c.addFile("source", bytes.NewReader(content)) })
		if err != nil {
			if !strings.HasPrefix(err.Error(), "source") {
				t.Errorf("the error is %q, want it to name the file", err)
			}
			return
		}
		for _, order := range c.finish().Orders {
			for _, l := range order.Lines {
				if min(l.Sold-1, l.Shipped, l.ReturnedShipped, l.ReturnedUnshipped) < 0 || l.Shipped+l.ReturnedUnshipped > l.Sold {
					t.Errorf("order %s has the impossible line %+v", order.ID, l)
				}
			}
		}
	})
}
