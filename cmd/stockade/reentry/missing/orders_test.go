package missing

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"stockade/router/api"
)

func TestOriginalIsUnchangedOnlyIfOpenAndEqual(t *testing.T) {
	newFixture(t).expectResults(t, map[string]readCase{
		"another reference": {[]string{`{"id":"$open","reference":"o-1",` + twoTees + `}`}, `
a:1 order $open "" "o-1" was:reserved unchanged:false [{tee 2 0 0 0}]`},
		"another SKU": {[]string{`{"id":"$open","lines":[{"sku":"cap","quantity":2}]}`}, `
a:1 order $open "" "" was:reserved unchanged:false [{cap 2 0 0 0}]`},
		"a line without units": {[]string{`{"id":"$open","lines":[{"sku":"cap","quantity":0},{"sku":"tee","quantity":2}]}`}, `
a:1 order $open "" "" was:reserved unchanged:true [{tee 2 0 0 0}]`},
		"a canceled original": {[]string{`{"id":"$canceled","lines":[{"sku":"tee","quantity":1}]}`}, `
a:1 order $canceled "" "" was:canceled unchanged:false [{tee 1 0 0 0}]`},
	})
}

func TestUnitsOfListedOrder(t *testing.T) {
	const oneTee = `[{"sku":"tee","quantity":1}]`
	newFixture(t).expectResults(t, map[string]readCase{
		"a return takes shipped units first": {[]string{`{"id":"$new1","lines":` + oneTee + `,"shipped":` + oneTee + `,"returned":` + oneTee + `}`}, `
a:1 order $new1 "" "" was: unchanged:false [{tee 2 1 1 0}]`},
		"each SKU has one line": {
			[]string{`{"id":"$new1","lines":` + oneTee + `,"shipped":[{"sku":"cap","quantity":1}],` +
				`"returned":[{"sku":"cap","quantity":1},{"sku":"tee","quantity":1}]}`}, `
a:1 order $new1 "" "" was: unchanged:false [{cap 1 1 1 0} {tee 2 0 0 1}]`},
	})
}

func TestLaterStateOfBackedUpOrder(t *testing.T) {
	const oneTee, threeTees = `[{"sku":"tee","quantity":1}]`, `[{"sku":"tee","quantity":3}]`
	newFixture(t).expectResults(t, map[string]readCase{
		"a shipment after two returns": {[]string{`{"id":"$receipt",` + mugUnits(2, 3, 2, 0) + `}`}, `
a:1 order $receipt "" "" was:confirmed unchanged:false [{mug 4 1 0 0}]`},
		"a list that does not say which units were returned": {
			[]string{`{"id":"$receipt","lines":[{"sku":"mug","quantity":2}],"shipped":[{"sku":"mug","quantity":3}],` +
				`"returned":[{"sku":"mug","quantity":2}]}`}, `
a:1 order $receipt "" "" was:confirmed unchanged:false [{mug 4 1 0 0}]`},
		"fewer returns of shipped units": {[]string{`{"id":"$receipt",` + mugUnits(3, 2, 1, 1) + `}`}, `
a:1 listed unclear_order [mug]`},
		"fewer returns of unshipped units": {[]string{`{"id":"$receipt",` + mugUnits(2, 2, 2, 2) + `}`}, `
a:1 listed unclear_order [mug]`},
		"fewer sold units": {[]string{`{"id":"$sold",` + twoTees + `}`}, `
a:1 listed unclear_order [tee]`},
		"only shipped units": {[]string{`{"id":"$sold","lines":` + threeTees + `,"shipped":` + threeTees + `}`}, `
a:1 order $sold "" "" was:confirmed unchanged:false [{tee 3 2 0 0}]`},
		"more returned than shipped units": {
			[]string{`{"id":"$sold","lines":[],"shipped":` + oneTee + `,"returned":` + threeTees + `}`}, `
a:1 order $sold "" "" was:confirmed unchanged:false [{tee 3 0 1 2}]`},
		"only returned units": {[]string{`{"id":"$sold",` + twoTees + `,"returned":` + oneTee + `}`}, `
a:1 listed canceled_shipment [tee]`},
		"only unshipped units": {[]string{`{"id":"$sold","lines":` + threeTees + `,"unshipped":` + threeTees + `}`}, `
a:1 listed canceled_shipment [tee]`},
		"an erased buyer": {[]string{`{"id":"$sold","buyer_id":"ann",` + teeUnits(3, 2, 0, 1) + "}\n" + `{"erased_buyer_id":"ann"}`}, `
a:1 order $sold "" "" was:confirmed unchanged:false [{tee 3 1 0 0}]
a:2 erase ann`},
	})
}

func TestNewestStateOfOrderCounts(t *testing.T) {
	const order = `{"id":"$new1",` + twoTees + "}\n"
	newFixture(t).expectResults(t, map[string]readCase{
		"late shipments in the wrong order": {
			[]string{
				receiptEvent(12, "shipped_late", "$sold", teeUnits(1, 3, 0, 0)) + teeEvent(13, "shipped", -2, 97),
				receiptEvent(11, "shipped_late", "$sold", teeUnits(1, 2, 0, 1)),
			}, `
a:1 order $sold "" "" was:confirmed unchanged:false [{tee 3 2 0 0}]
a:2 total tee 97`},
		"a shipment after a canceled one": {
			[]string{receiptEvent(11, "shipment_canceled", "$sold", teeUnits(1, 0, 0, 3)) + orderEvent(12, "shipped", "$sold", teeUnits(3, 1, 0, 2))}, ``},
		"a truncated event and a complete list": {[]string{truncated(orderEvent(11, "confirmed", "$new1", twoTees)), order}, `
b:1 order $new1 "ann" "" was: unchanged:false [{tee 2 0 0 0}]
backup:0 total tee 99`},
		"a truncated shipment and a complete list": {
			[]string{
				truncated(receiptEvent(11, "shipped_late", "$sold", teeUnits(1, 2, 0, 1))) + teeEvent(12, "shipped", -1, 98),
				`{"id":"$sold",` + teeUnits(3, 2, 0, 1) + `}`,
			}, `
b:1 order $sold "" "" was:confirmed unchanged:false [{tee 3 1 0 0}]
a:2 total tee 98`},
		"a late return, which has a reservation and a receipt": {
			[]string{event(11, "reservation.returned_late",
				`"reservation":{"id":"$sold",`+twoTees+`},"receipt":{"id":"$sold",`+teeUnits(2, 1, 2, 0)+`}`)}, `
a:1 order $sold "" "" was:confirmed unchanged:false [{tee 3 0 0 2}]
backup:0 total tee 99`},
		"orders without times follow their newest lines": {
			[]string{
				order + `{"id":"$new2",` + twoTees + "}\n" + `{"id":"$open",` + twoTees + "}",
				`{"id":"$new2",` + teeUnits(2, 2, 0, 0) + "}\n" + `{"id":"$new1",` + teeUnits(2, 2, 0, 0) + "}",
			}, `
a:3 order $open "" "" was:reserved unchanged:true [{tee 2 0 0 0}]
b:1 order $new2 "" "" was: unchanged:false [{tee 2 2 0 0}]
b:2 order $new1 "" "" was: unchanged:false [{tee 2 2 0 0}]`},
		"a repeated item": {[]string{order + order}, `
a:1 order $new1 "" "" was: unchanged:false [{tee 2 0 0 0}]`},
		"a later line without the buyer and the time": {
			[]string{
				`{"id":"$new1","buyer_id":"ann","ended_at":"2027-01-01T00:00:02Z",` + twoTees + "}\n" +
					`{"id":"$new2","ended_at":"2027-01-01T00:00:01Z",` + twoTees + "}",
				order,
			}, `
a:2 order $new2 "" "" was: unchanged:false [{tee 2 0 0 0}]
a:1 order $new1 "ann" "" was: unchanged:false [{tee 2 0 0 0}]`},
	})
}

func TestUnclearOrdersAreOnlyListed(t *testing.T) {
	const listed = "backup:0 total tee 99\na:1 listed unclear_order [tee]"
	otherBuyer := event(12, "reservation.shipped", `"reservation":{"id":"$new1","status":"confirmed","buyer_id":"bob",`+twoTees+`}`)
	newFixture(t).expectResults(t, map[string]readCase{
		"a truncated shipment":              {[]string{truncated(receiptEvent(11, "shipped_late", "$sold", teeUnits(1, 2, 0, 1)))}, listed},
		"a shipment without a confirmation": {[]string{receiptEvent(11, "shipped_late", "$open", teeUnits(1, 1, 0, 1))}, listed},
		"a shipment of too many units": {
			[]string{receiptEvent(12, "shipped_late", "$new1", teeUnits(1, 4, 0, 0)), orderEvent(11, "confirmed", "$new1", twoTees)}, listed},
		"a return without a receipt": {[]string{orderEvent(11, "returned_late", "$purged", twoTees)}, listed},
		"a truncated item": {[]string{`{"id":"$new1","truncated":true,` + twoTees + `}`}, `
a:1 listed unclear_order [tee]`},
		"events with two buyers": {[]string{orderEvent(11, "confirmed", "$new1", twoTees) + otherBuyer}, `
backup:0 total tee 99
a:2 listed unclear_order [tee]`},
	})
}

func TestOnlyOrderAfterLastErasureIsListed(t *testing.T) {
	const order = `{"id":"$new1","buyer_id":"ann","ended_at":"2027-01-02T00:00:00Z",` + twoTees + "}\n"
	const entered = `a:1 order $new1 "" "" was: unchanged:false [{tee 2 0 0 0}]` + "\n"
	newFixture(t).expectResults(t, map[string]readCase{
		"an erasure without a time": {[]string{order + `{"erased_buyer_id":"ann"}`}, entered + "a:2 erase ann"},
		"an order between two erasures": {
			[]string{order + `{"erased_buyer_id":"ann","at":"2027-01-01T00:00:00Z"}` + "\n" + `{"erased_buyer_id":"ann","at":"2027-01-03T00:00:00Z"}`},
			entered + "a:3 erase ann"},
	})
}

func TestMovementsKeepTheirTime(t *testing.T) {
	timeOf := func(index int) string { return fmt.Sprintf("2027-01-01T00:00:%02d.000Z", 59-index) }
	confirmed := lastEventInBackup + orderEvent(11, "confirmed", "$new1", teeUnits(2, 0, 0, 2))
	const listedOrder = `"id":"$new1","ended_at":"2027-01-20T00:00:00Z",`
	const ends = `{"backup_id":"7","shard_ends":[{"shard":0,"ends_at":"2027-01-21T00:00:00Z","as_of":"present-${cluster}-0-20-0"}],"list_sizes":{}}`
	for name, c := range map[string]struct {
		files                     []string
		wantShipped, wantReturned string
	}{
		"events": {
			[]string{confirmed + orderEvent(12, "shipped", "$new1", teeUnits(2, 2, 0, 0)) + orderEvent(13, "returned", "$new1", teeUnits(1, 2, 1, 0))},
			timeOf(12), timeOf(13),
		},
		"the lists of a recovery": {
			[]string{`{"backup_id":"7",` + listedOrder + teeUnits(1, 2, 1, 0) + "}", ends}, "2027-01-21T00:00:00.000Z", "2027-01-21T00:00:00.000Z",
		},
		"a shop's list": {[]string{"{" + listedOrder + teeUnits(1, 2, 1, 0) + "}"}, api.Time(0).String(), api.Time(0).String()},
	} {
		t.Run(name, func(t *testing.T) {
			changes, err := newFixture(t).read(t, c.files...)
			check(t, err)
			if o := changes.Orders[0]; o.ShippedAt.String() != c.wantShipped || o.ReturnedAt.String() != c.wantReturned {
				t.Errorf("the order shipped at %s and came back at %s, want %s and %s", o.ShippedAt, o.ReturnedAt, c.wantShipped, c.wantReturned)
			}
		})
	}
}

func TestQuantityMustBePresent(t *testing.T) {
	for line, wantError := range map[string]bool{
		`"lines":[{"sku":"tee","quantity":1},{"sku":"cap","quantity":null}]`: true,
		`"lines":[{"sku":"tee","quantity":1},{"sku":"cap"}]`:                 true,
		`"lines":[{"sku":"tee","quantity":1}],"shipped":[{"sku":"tee"}]`:     true,
		`"lines":[{"sku":"tee","quantity":1},{"sku":"cap","quantity":0}]`:    false,
	} {
		_, err := newFixture(t).read(t, `{"id":"$new1",`+line+"}")
		if (err != nil) != wantError || wantError && !strings.Contains(err.Error(), "null or absent") {
			t.Errorf("Read returned %v for %s, want an error about the quantity: %t", err, line, wantError)
		}
	}
}

func TestLineWithTooManyTokensIsRejected(t *testing.T) {
	_, err := newFixture(t).read(t, `{"id":"$new1","lines":[`+strings.Repeat("{},", maxTokensPerLine)+"{}]}")
	if err == nil || !strings.Contains(err.Error(), "JSON tokens") {
		t.Errorf("Read returned %v, want an error about the number of tokens", err)
	}
}

func TestEndedReservationsAreFound(t *testing.T) {
	f := newFixture(t)
	changes, err := f.read(t, lastEventInBackup+unpaidEvent(11, "canceled", "$open", "canceled")+unpaidEvent(12, "expired", "$new1", "expired"))
	check(t, err)
	if want := map[string]bool{f.variables["open"]: true}; !maps.Equal(changes.EndedUnpaid, want) {
		t.Errorf("the ended reservations are %v, want %v", changes.EndedUnpaid, want)
	}
}
