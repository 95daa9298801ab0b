package input

import (
	"strings"
	"testing"
)

// TestTimeZonesWithoutSummerTime checks that the names that would shift a summer sale by an hour are rejected.
func TestTimeZonesWithoutSummerTime(t *testing.T) {
	for _, zone := range []string{"EST", "MST", "posix/EST", "PST"} {
		if detail := CheckParameter("time_zone", zone); !strings.Contains(detail, "America/New_York") {
			t.Errorf("the zone %s got the error %q, want one that suggests a city", zone, detail)
		}
	}
	for _, zone := range []string{"UTC", "CET", "EST5EDT", "America/Phoenix"} {
		if detail := CheckParameter("time_zone", zone); detail != "" {
			t.Errorf("the zone %s got the error %q, want none", zone, detail)
		}
	}
}
