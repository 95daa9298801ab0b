package settings

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"unicode"

	"github.com/dustin/go-humanize"
)

var errInvalidSize = errors.New("must be a size such as 500MiB or 4GiB")

// sizeKind returns a Kind that accepts sizes from low to high bytes.
func sizeKind(low, high int64) Kind {
	return Kind{Placeholder: "SIZE", validate: func(text string) error {
		size, err := parseSize(text)
		if err != nil || size < low || size > high {
			return fmt.Errorf("must be a size from %s to %s, such as 4GiB", formatSize(low), formatSize(high))
		}
		return nil
	}}
}

// optionalSizeKind returns a Kind that accepts 0, and sizes from low to high bytes.
func optionalSizeKind(low, high int64) Kind {
	return Kind{Placeholder: "SIZE", validate: func(text string) error {
		size, err := parseSize(text)
		if err != nil || size != 0 && (size < low || size > high) {
			return fmt.Errorf("must be 0 or a size from %s to %s, such as 4GiB", formatSize(low), formatSize(high))
		}
		return nil
	}}
}

// parseSize returns the number of bytes in a size such as "4GiB" or "1.5 GB". Only 0 needs no unit. It rejects a comma,
// because humanize would read "1,5GB" as 15 GB.
func parseSize(text string) (int64, error) {
	lacksUnit := text != "0" && !strings.ContainsFunc(text, unicode.IsLetter)
	if lacksUnit || strings.Contains(text, ",") {
		return 0, errInvalidSize
	}
	size, err := humanize.ParseBytes(text)
	return int64(min(size, math.MaxInt64)), err
}

// formatSize formats a whole number of MiB, such as "16MiB" or "4GiB". Unlike humanize, it never rounds.
func formatSize(bytes int64) string {
	if bytes%humanize.GiByte == 0 {
		return fmt.Sprintf("%dGiB", bytes/humanize.GiByte)
	}
	return fmt.Sprintf("%dMiB", bytes/humanize.MiByte)
}
