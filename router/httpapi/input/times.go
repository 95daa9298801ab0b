package input

import (
	"strings"

	"stockade/router/api"
)

// RoundUpMovementTime returns the time of an inventory count or stock movement, given its parsed value and its RFC 3339
// text. A time that is written without a fraction means the end of its second.
func RoundUpMovementTime(parsed api.Time, text string) api.Time {
	const lastMillisecond = 999
	if parsed == 0 || strings.Contains(text, ".") {
		return parsed
	}
	return parsed + lastMillisecond
}

// isMovementTimeField reports whether a field contains the time of an inventory count or stock movement.
func isMovementTimeField(field string) bool { return field == "counted_at" || field == "happened_at" }

// roundUpMovementTime applies RoundUpMovementTime to a field, and remembers the time as it was written.
func (d *Decoder) roundUpMovementTime(parsed api.Time, text string) api.Time {
	at := RoundUpMovementTime(parsed, text)
	if at == parsed {
		return at
	}
	if d.unroundedMovementTimes == nil {
		d.unroundedMovementTimes = make(map[int]api.Time)
	}
	d.unroundedMovementTimes[d.itemIndex] = parsed
	return at
}

// UnroundedMovementTime returns the count or movement time of a batch item as the client wrote it, if
// RoundUpMovementTime has changed that time. Otherwise it returns zero. A body that is not a batch is item 0.
func (d *Decoder) UnroundedMovementTime(item int) api.Time { return d.unroundedMovementTimes[item] }
