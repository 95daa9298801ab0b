package cli

import (
	"strconv"
	"strings"

	"github.com/spf13/cobra"
)

// ParseSKUAndUnits splits a text such as "lamp=2". The SKU may contain equals signs.
func ParseSKUAndUnits(text string) (sku string, units int64, ok bool) {
	at := strings.LastIndexByte(text, '=')
	units, err := strconv.ParseInt(text[at+1:], 10, 64)
	if at < 1 || err != nil {
		return "", 0, false
	}
	return text[:at], units, true
}

// AddIdempotencyKeyFlag gives a command --idempotency-key, whose value is stored in key.
func AddIdempotencyKeyFlag(cmd *cobra.Command, key *string) {
	cmd.Flags().StringVar(key, "idempotency-key", "", "idempotency `KEY`; pass the same key to retry safely (default: a new key)")
}

// AddTimeZoneFlag gives a command that writes a file --time-zone.
func AddTimeZoneFlag(cmd *cobra.Command) *string {
	return cmd.Flags().String("time-zone", "", "time `ZONE` of the times in the file, such as Europe/Berlin (default: UTC)")
}
