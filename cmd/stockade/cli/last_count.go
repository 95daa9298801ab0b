package cli

import (
	"fmt"

	"stockade/router/api"
)

// DescribeLastCount returns the line that names the latest count for a stock movement without a time. It is not a warning,
// because such a movement is usually right.
func DescribeLastCount(last *api.LastCount) string {
	return fmt.Sprintf("The last count was at %s (%s). A movement from before that time needs --happened-at.",
		FormatLocalTime(last.CountedAt), last.SKU)
}
