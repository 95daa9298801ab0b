package wording

import "testing"

func TestFormats(t *testing.T) {
	for _, row := range []struct{ got, want string }{
		{Count(0, "unit"), "0 units"},
		{Count(1, "unit"), "1 unit"},
		{Thousands(999), "999"},
		{Thousands(-123), "-123"},
		{Thousands(-123456), "-123,456"},
		{Thousands(1234567), "1,234,567"},
		{Size(int64(999)), "999 B"},
		{Size(int64(999_000)), "999 kB"},
		{Size(int64(64e6)), "64.0 MB"},
		{Size(uint64(4e9)), "4.00 GB"},
	} {
		if row.got != row.want {
			t.Errorf("got %q, want %q", row.got, row.want)
		}
	}
}
