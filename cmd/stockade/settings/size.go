package settings

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// sizePattern matches a number and its unit, such as "4GiB" or "1.5 GB".
var sizePattern = regexp.MustCompile(`^(\d{1,6}(?:\.\d{1,3})?) ?([a-z]+)$`)

// sizeUnits maps the units of a size to bytes. It includes the spelling that Kubernetes uses.
var sizeUnits = map[string]float64{
	"mb": 1e6, "mib": 1 << 20, "mi": 1 << 20,
	"gb": 1e9, "gib": 1 << 30, "gi": 1 << 30,
}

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

// parseSize returns the number of bytes in a size. Only 0 needs no unit.
func parseSize(text string) (int64, error) {
	if text == "0" {
		return 0, nil
	}
	parts := sizePattern.FindStringSubmatch(strings.ToLower(text))
	if parts == nil || sizeUnits[parts[2]] == 0 {
		return 0, errInvalidSize
	}
	n, err := strconv.ParseFloat(parts[1], 64)
	return int64(n * sizeUnits[parts[2]]), err
}

// formatSize formats a whole number of MiB, such as "16MiB" or "4GiB".
func formatSize(bytes int64) string {
	if bytes%(1<<30) == 0 {
		return fmt.Sprintf("%dGiB", bytes>>30)
	}
	return fmt.Sprintf("%dMiB", bytes>>20)
}
