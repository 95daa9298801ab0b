package diagnose

import (
	"fmt"
	"strings"
	"time"
)

// FormatLatency formats the duration of an fsync or a round trip, such as "0.4 ms", "25 ms" or "1.5 s".
func FormatLatency(d time.Duration) string {
	milliseconds := float64(d) / float64(time.Millisecond)
	switch {
	case d >= time.Second:
		return fmt.Sprintf("%.1f s", d.Seconds())
	case d >= 10*time.Millisecond:
		return fmt.Sprintf("%.0f ms", milliseconds)
	}
	return fmt.Sprintf("%.2g ms", milliseconds)
}

// JoinWithAnd joins a list that is not empty, such as "a, b and c".
func JoinWithAnd(items []string) string {
	last := len(items) - 1
	if last == 0 {
		return items[0]
	}
	return strings.Join(items[:last], ", ") + " and " + items[last]
}

// Capitalize starts a phrase of this package with a capital letter.
func Capitalize(phrase string) string { return strings.ToUpper(phrase[:1]) + phrase[1:] }
