package api

import (
	"testing"

	"stockade/internal/testutil/fuzzing"
)

// FuzzTime checks that any timestamp that parses has the same value after it is formatted and parsed again.
func FuzzTime(f *testing.F) {
	for _, text := range []string{
		"2026-11-27T18:00:00.123Z", "2026-11-27T18:00:00+01:00", "1970-01-01T00:00:00Z", "0001-01-01T00:00:00Z",
		"9999-12-31T23:59:59.9999-23:59", "0000-01-01T00:00:00+23:59", "2026-11-27T8:00:00Z", "2026-11-27t18:00:00z", "",
	} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		var at Time
		var err error
		// An error quotes the input several times, with four-byte escapes. That was measured at 65 bytes per input
		// byte.
		fuzzing.CheckAllocationBound(t, text, 128, 32<<10, func() { err = at.UnmarshalText(text) })
		if err != nil {
			return
		}
		var again Time
		err = again.UnmarshalText([]byte(at.String()))
		// RFC 3339 cannot represent other years, and year 1 contains the zero time.Time, which means "not set".
		if year := at.Time().Year(); year > 1 && year < 10000 && (err != nil || again != at) {
			t.Errorf("%q was parsed as %d and formatted as %s, which was parsed as %d (error %v), want the same time", text, at, at, again, err)
		}
	})
}
