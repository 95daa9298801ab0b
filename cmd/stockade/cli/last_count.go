package cli

import (
	"fmt"
	"time"

	"stockade/router/api"
	"stockade/router/warnings"
)

// DescribeLastCount returns the line that relates a stock movement to the latest count of its SKUs, which may be nil. It
// returns "" if the movement has a later time. A movement without a time gets a plain line, because it is usually right.
func DescribeLastCount(last *api.LastCount, happenedAt api.Time) string {
	if last == nil {
		return ""
	}
	if happenedAt == 0 {
		return fmt.Sprintf("The last count was at %s (%s). A movement from before that time needs --happened-at.",
			warnings.FormatTime(last.CountedAt, time.Local), last.SKU)
	}
	if warning := warnings.IncludedInCount(happenedAt, last.CountedAt, time.Local); warning != "" {
		return fmt.Sprintf("Warning: %s: %s", last.SKU, warning)
	}
	return ""
}
