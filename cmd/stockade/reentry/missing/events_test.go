package missing

import (
	"encoding/base64"
	"strings"
	"testing"
)

func onShard1(event string) string {
	return strings.Replace(event, "${cluster}-0-", "${cluster}-1-", 1)
}

func TestOtherFormsOfEventLines(t *testing.T) {
	newFixture(t).expectResults(t, map[string]readCase{
		"checkpoints": {[]string{`{"cursor":"x"}` + "\n" + `{"cursor": "x"}`}, ""},
		"an event without a cursor": {[]string{strings.Replace(teeEvent(11, "restocked", 5, 104), `"cursor":"x",`, "", 1)}, `
a:1 restock $cluster-0-11-0 tee 5
a:1 total tee 104`},
	})
}

// TestStartOfQuietShard checks that the first cursor of a file shows whether the file starts too late for another shard.
func TestStartOfQuietShard(t *testing.T) {
	// firstEvent is the last event of shard 0 in the backup. Its cursor has the given position for shard 1.
	firstEvent := func(indexOfShard1 byte) string {
		cursor := base64.RawURLEncoding.EncodeToString([]byte{1, 0, 0, 0, 0, backupIndex, 0, indexOfShard1, 0})
		return strings.Replace(lastEventInBackup, `"x"`, `"`+cursor+`"`, 1)
	}
	laterEvent := onShard1(event(20, "buyer.erased", `"buyer_id":"ann"`))
	newEmptyFixture(t, 2).expectResults(t, map[string]readCase{
		"in time":  {[]string{firstEvent(backupIndex) + laterEvent}, "a:2 erase ann"},
		"too late": {[]string{firstEvent(20)}, "a:1 listed gap []"},
	})
	newEmptyFixture(t, 1).expectResults(t, map[string]readCase{"a spare shard": {[]string{firstEvent(20)}, ""}})
}

// TestOrderKeepsItsFirstID re-enters an order for the second time.
func TestOrderKeepsItsFirstID(t *testing.T) {
	f := newFixture(t)
	reentered := event(11, "reservation.confirmed", `"first_id":"r-first","reservation":{"id":"$new1","status":"confirmed",`+twoTees+`}`)
	changes, err := f.read(t, lastEventInBackup+reentered+orderEvent(12, "confirmed", "$new2", twoTees))
	check(t, err)
	if orders := changes.Orders; len(orders) != 2 || orders[0].FirstID != "r-first" || orders[1].FirstID != orders[1].ID {
		t.Errorf("got the orders %+v, want the first ID of the event, and otherwise the order's own ID", orders)
	}
}
