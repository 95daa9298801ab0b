package warnings

import (
	"fmt"
	"time"

	"stockade/router"
	"stockade/router/api"
)

// maxTimeZoneOffset is the largest offset of a time zone from UTC. A cutoff that is further ahead means "all orders".
const maxTimeZoneOffset = 14 * time.Hour

// CutoffInFuture returns the warning for the cutoff of a shipment that is probably a local time with the wrong offset.
func CutoffInFuture(cutoff, now api.Time) string {
	ahead := cutoff.Time().Sub(now.Time())
	if ahead <= router.MaxClientClockSkew || ahead > maxTimeZoneOffset {
		return ""
	}
	return fmt.Sprintf("The cutoff %v is later than the server time %v, so it covers all orders up to now. Check its time zone. "+
		"If an order that is still in the warehouse was marked as shipped, cancel its shipment before the next inventory count.", cutoff, now)
}
