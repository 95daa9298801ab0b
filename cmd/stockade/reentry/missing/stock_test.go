package missing

import (
	"slices"
	"strings"
	"testing"

	"stockade/router/api"
)

func TestEachStockChangeCountsOnce(t *testing.T) {
	restock := func(id string) string { return `{"id":"` + id + `","change":"restock","sku":"tee","units":5}` + "\n" }
	newFixture(t).expectResults(t, map[string]readCase{
		"two spellings of an event's ID": {[]string{restock("${cluster}-0-11-0") + restock("${cluster}-0-011-0")}, `
a:1 restock $cluster-0-11-0 tee 5`},
		"a shop's ID that resembles that of an event": {[]string{restock("20270101-0-1-0")}, `
a:1 restock 20270101-0-1-0 tee 5`},
		"listed changes without IDs": {
			[]string{`{"change":"count","sku":"tee","units":1}` + "\n" + `{"change":"create","sku":"hat","units":1}`}, `
a:1 listed count [tee]
a:2 listed create [hat]`},
	})
}

func TestNewestTotalCounts(t *testing.T) {
	total := func(asOf string) string { return `{"sku":"tee","on_hand":200,"as_of":"` + asOf + `"}` }
	first := teeEvent(11, "shipped", 1, 100)
	second := strings.Replace(teeEvent(11, "shipped", 1, 101), "-11-0", "-11-1", 1)
	newFixture(t).expectResults(t, map[string]readCase{
		"two events of one log entry":    {[]string{first + second}, "a:2 total tee 101"},
		"a list that includes the entry": {[]string{first + second, total("present-${cluster}-0-11-0")}, "b:1 total tee 200"},
		"a list from before the entry":   {[]string{first, total("present-${cluster}-0-10-0")}, "a:1 total tee 100"},
		"a list of another cluster":      {[]string{first, total("present-0000abcd-0-10-0")}, "b:1 total tee 200"},
		"the same total twice":           {[]string{total(""), total("")}, "a:1 total tee 200"},
		"the total of the backup":        {[]string{`{"sku":"tee","on_hand":99}`}, ""},
		"a new SKU without units":        {[]string{`{"sku":"hat","on_hand":0}`}, "a:1 total hat 0"},
		"a new SKU without a total":      {[]string{lastEventInBackup, `{"change":"create","sku":"hat","units":1}`}, "b:1 listed create [hat]"},
		"an untracked SKU":               {[]string{event(11, "sku.shipped", `"sku":{"sku":"tee","tracked":false}`)}, ""},
	})
}

func TestOnlyUnexplainedLossIsListed(t *testing.T) {
	newFixture(t).expectResults(t, map[string]readCase{
		"a loss after a restock and a change of the policy": {[]string{teeEvent(11, "restocked", 5, 104) + teeEvent(12, "changed", 0, 103)}, `
a:1 restock $cluster-0-11-0 tee 5
a:2 total tee 103
a:2 listed unexplained_loss [tee]
a:2 listed update [tee]`},
		"a count before a change of the policy": {[]string{`{"change":"count","sku":"tee","units":-9}` + "\n" +
			`{"id":"${cluster}-0-12-0","change":"update","sku":"tee"}` + "\n" + `{"sku":"tee","on_hand":90}`}, `
a:3 total tee 90
a:1 listed count [tee]
a:2 listed update [tee]`},
		"a SKU that the backup lacks": {[]string{`{"id":"d-1","change":"restock","sku":"hat","units":5}`, `{"sku":"hat","on_hand":1}`}, `
a:1 restock d-1 hat 5
b:1 total hat 1`},
	})
}

func TestShipmentByTimeIsListedOnlyAsItsLoss(t *testing.T) {
	byTime := event(12, "shipment.by_time", `"shipment":{"sku":"tee","sold_before":"2027-01-01T00:00:00.000Z"}`)
	newFixture(t).expectResults(t, map[string]readCase{
		"without units": {[]string{lastEventInBackup + byTime}, ""},
		"with units": {[]string{teeEvent(11, "shipped", -2, 97) + byTime}, `
a:1 total tee 97
a:1 listed unexplained_loss [tee]`},
	})
}

func TestListedChangeNamesItsSKUsAndUnits(t *testing.T) {
	f := newFixture(t)
	for _, c := range []struct {
		fields, want string
		wantSKUs     []string
	}{
		{`"change":"count","units":-2,"reference":"cap"`, "an inventory count changed the stock of tee by -2", []string{"tee"}},
		{`"change":"move","units":-2,"reference":"cap"`, "2 units moved from tee to cap: repeat the move with --happened-at now", []string{"tee", "cap"}},
		{`"change":"move","units":-2`, "2 units moved from tee to another SKU: repeat the move with --happened-at now", []string{"tee"}},
		{`"change":"create","units":2,"at":"2027-02-01T10:00:00Z"`,
			"tee was created with 2 units: create it with --on-hand 2 --counted-at 2027-02-01T09:59:59.999Z", []string{"tee"}},
		{`"change":"create","units":2`, "tee was created with 2 units: create it with --on-hand 2 --counted-at " +
			api.Time(backupTime-1).String(), []string{"tee"}},
		{`"change":"create"`, "tee was created with 0 units: create it with --on-hand 0", []string{"tee"}},
		{`"change":"delete"`, "tee was deleted", []string{"tee"}},
	} {
		changes, err := f.read(t, `{"sku":"tee",`+c.fields+`}`)
		check(t, err)
		if got := changes.Listed; len(got) != 1 || got[0].Description != c.want || !slices.Equal(got[0].SKUs, c.wantSKUs) {
			t.Errorf("Read listed %+v for %s, want %q with the SKUs %v", got, c.fields, c.want, c.wantSKUs)
		}
	}
}

func TestListedEventFromBeforeAnEarlierRestoreIsSkipped(t *testing.T) {
	const item = `{"id":"0badc0de-0-5-0","change":"restock","sku":"tee","units":5,"at":`
	newFixture(t).expectResults(t, map[string]readCase{
		"before the backup": {[]string{item + `"2026-01-01T00:00:00Z"}`}, ""},
		"after the backup":  {[]string{item + `"2028-01-01T00:00:00Z"}`}, "a:1 restock 0badc0de-0-5-0 tee 5"},
	})
}
