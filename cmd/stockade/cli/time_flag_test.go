package cli

import (
	"testing"

	"github.com/spf13/cobra"

	"stockade/router/api"
)

func TestMovementTimeFlag(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct{ given, wantTime, wantText string }{
		{"2026-11-27T20:00:00+01:00", "2026-11-27T19:00:00.999Z", "2026-11-27T19:00:00Z"},
		{"2026-11-27T19:00:00.000Z", "2026-11-27T19:00:00.000Z", "2026-11-27T19:00:00.000Z"},
		{"2026-11-27T19:00:00,25Z", "2026-11-27T19:00:00.250Z", "2026-11-27T19:00:00.250Z"},
	} {
		var at api.Time
		flag := AddMovementTimeFlag(new(cobra.Command), &at, "counted-at", "")
		if err := flag.Set(tc.given); err != nil {
			t.Fatal(err)
		}
		if at.String() != tc.wantTime || flag.String() != tc.wantText {
			t.Errorf("%s: got %v, sent as %v; want %s, sent as %s", tc.given, at, flag, tc.wantTime, tc.wantText)
		}
	}
}
