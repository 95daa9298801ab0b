package stockfile

import "testing"

func TestTimeOfRestock(t *testing.T) {
	const file = "sku,qty,happened_at\nA,5,2026-11-27T18:00:00Z\n"
	const want = "2026-11-27T18:00:00.999Z"
	for _, e := range []example{
		{"a whole second", file, "delivery=1", want},
		{"a fraction", "sku,qty,Happened at\nA,5,2026-11-27T18:00:00.000Z\n", "delivery=1", "2026-11-27T18:00:00.000Z"},
		{"a time zone", "sku,qty,happened_at\nA,5,27.11.2026 19:00\n", "delivery=1&time_zone=Europe/Berlin", want},
		{"a mapped column", "sku,qty,Date\nA,5,2026-11-27T18:00:00Z\n", "delivery=1&columns=happened_at=Date", want},
		{"merged rows", "sku,qty,happened_at\nA,0,\nA,5,2026-11-27T18:00:00Z\n", "delivery=1&rows=add", want},
		{"another heading", "sku,qty,Date\nA,5,2026-11-27T18:00:00Z\n", "delivery=1", ""},
		{"no restock", file, "", ""},
		{"a mapped column without a restock", file, "columns=happened_at=#3", ""},
	} {
		// The second pass reads the row as the command line sends it.
		for _, pass := range []string{"the file", "its JSON"} {
			f, err := readWithParameters(e.data, e.parameters)
			if err != nil || f.Rows[0].Errors != nil {
				t.Fatalf("%s: %s was read as %s, want a valid row", e.name, pass, summarize(e.data, e.parameters))
			}
			got := ""
			if at := f.Rows[0].HappenedAt; at != 0 {
				got = at.String()
			}
			if got != e.want {
				t.Errorf("%s: %s has the time %q, want %q", e.name, pass, got, e.want)
			}
			e.data = string(f.Rows[0].AppendJSON(nil, false))
			e.parameters = "delivery=1"
		}
	}
}

func TestDateOfRestockIsStartOfDay(t *testing.T) {
	for _, e := range []struct{ cell, zone, want string }{
		{"27.11.2026", "Europe/Berlin", "2026-11-26T23:00:00.000Z"},
		{"46353", "UTC", "2026-11-27T00:00:00.000Z"},                   // A spreadsheet's number of days.
		{"2026-09-06", "America/Santiago", "2026-09-06T04:00:00.000Z"}, // This day starts at 01:00.
	} {
		data := "sku,qty,happened_at\nA,5," + e.cell + "\n"
		for _, pass := range []string{"the file", "its JSON"} {
			f, err := readWithParameters(data, "delivery=1&time_zone="+e.zone)
			if err != nil || f.Rows[0].HappenedAt.String() != e.want || f.Rows[0].ArrivalDay.IsZero() {
				t.Fatalf("%s: %s was read as %+v (error %v), want the day that starts at %s", e.cell, pass, f.Rows[0], err, e.want)
			}
			data = string(f.Rows[0].AppendJSON(nil, false))
		}
	}
}

func TestInvalidMovementTimes(t *testing.T) {
	const restock = "sku,qty,happened_at\nA,5,"
	const oldCount = "sku,on_hand,counted_at\nA,5,1900-01-01T00:00:00Z\n"
	checkExamples(t, []example{
		{"the start of 1970", restock + "1970-01-01T00:00:00Z\n", "delivery=1", "A! …must be a time after 1970"},
		{"a count before 1970", oldCount, "existing=count", "A! …must be a time after 1970"},
		{"an unused count time", oldCount, "", "A=5"},
		{"a date without a time zone", restock + "2026-11-27\n", "delivery=1", "A! …needs a time zone…; time_zone? []"},
		{"the date of a count", "sku,on_hand,counted_at\nA,5,2026-11-27\n", "existing=count&time_zone=UTC", "A! …add the time of day"},
		{"a time and none", restock + "2026-11-27T18:00:00Z\nA,1,\n", "delivery=1&rows=add", "A! …arrived at different times…"},
		{
			"two times", restock + "2026-11-27T18:00:00Z\nA,1,2026-11-27T19:00:00Z\n", "delivery=1&rows=add",
			"A! …arrived at different times…",
		},
	})
}
