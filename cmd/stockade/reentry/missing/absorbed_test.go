package missing

import (
	"fmt"
	"strings"
	"testing"
)

// listedChange returns a stock change as "cluster recover" and the query for PostgreSQL list it. position is the end of its event's ID.
func listedChange(position, change, sku string, units int, reference string) string {
	return fmt.Sprintf(`{"id":"${cluster}-0-%s","at":"2027-02-01T10:00:00Z","change":%q,"sku":%q,"units":%d,"reference":%q}`+"\n",
		position, change, sku, units, reference)
}

func TestAbsorbedMovementIsNotRepeated(t *testing.T) {
	restock := listedChange("11-0", "restock", "tee", 5, "")
	reversal := strings.Replace(teeEvent(11, "counted", -5, 99), "-11-0", "-11-1", 1)
	newFixture(t).expectResults(t, map[string]readCase{
		"a restock in an exporter's file": {[]string{lastEventInBackup + teeEvent(11, "restocked", 5, 104) + reversal}, ""},
		"a loss":                          {[]string{listedChange("11-0", "adjust", "tee", -5, "lost") + listedChange("11-1", "count", "tee", 5, "")}, ""},
		"one of two equal restocks": {[]string{listedChange("11-2", "count", "tee", -5, ""), listedChange("11-1", "restock", "tee", 5, "") + restock}, `
b:2 restock $cluster-0-11-0 tee 5`},
		"a count in a later entry": {[]string{restock + listedChange("12-0", "count", "tee", -5, "")}, `
a:1 restock $cluster-0-11-0 tee 5
a:2 listed count [tee]`},
		"a count of other units": {[]string{restock + listedChange("11-1", "count", "tee", -4, "")}, `
a:1 restock $cluster-0-11-0 tee 5
a:2 listed count [tee]`},
		"a count of another SKU": {[]string{restock + listedChange("11-1", "count", "cap", -5, "")}, `
a:1 restock $cluster-0-11-0 tee 5
a:2 listed count [cap]`},
		"a count with a reason": {[]string{restock + listedChange("11-1", "count", "tee", -5, "audit")}, `
a:1 restock $cluster-0-11-0 tee 5
a:2 listed count [tee]`},
	})
}

func TestMoveIsListedWithTheHalvesThatChangedStock(t *testing.T) {
	const (
		moved = "2 units moved from tee to cap"
		at    = " --happened-at 2027-02-01T10:00:00.000Z"
		whole = "[tee cap] " + moved + ": repeat the move with" + at
	)
	departure, arrival := listedChange("11-0", "move", "tee", -2, "cap"), listedChange("12-0", "move", "cap", 2, "tee")
	atSource, atTarget := listedChange("11-1", "count", "tee", 2, ""), listedChange("12-1", "count", "cap", -2, "")
	f := newFixture(t)
	for name, c := range map[string]struct{ list, want string }{
		"both halves": {departure + arrival, whole},
		"only the first": {departure + arrival + atTarget, "[tee] " + moved +
			", but the stock of cap already reflected that: only adjust tee with --delta -2 --allow-negative" + at},
		"only the second":  {departure + atSource, "[cap] " + moved + ", but the stock of tee already reflected that: only adjust cap with --delta 2" + at},
		"neither half":     {departure + atSource + atTarget, ""},
		"one of two moves": {departure + atSource + atTarget + listedChange("13-0", "move", "tee", -2, "cap"), whole},
		"a much later count": {departure + strings.Replace(atTarget, "T10:", "T11:", 1),
			whole + "; [cap] an inventory count changed the stock of cap by -2"},
	} {
		changes, err := f.read(t, c.list)
		check(t, err)
		var lines []string
		for _, l := range changes.Listed {
			lines = append(lines, fmt.Sprint(l.SKUs, " ", l.Description))
		}
		if got := strings.Join(lines, "; "); got != c.want {
			t.Errorf("%s: Read listed %q, want %q", name, got, c.want)
		}
	}
}
