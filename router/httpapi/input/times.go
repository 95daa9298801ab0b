package input

import (
	"strings"

	"stockade/router/api"
)

// MovementTime returns the time of an inventory count or stock movement, given its parsed value and its RFC 3339 text.
// A time that is written without a fraction means the end of its second.
func MovementTime(parsed api.Time, text string) api.Time {
	const lastMillisecond = 999
	if parsed == 0 || strings.Contains(text, ".") {
		return parsed
	}
	return parsed + lastMillisecond
}

// isMovementTime reports whether a field contains the time of an inventory count or stock movement.
func isMovementTime(field string) bool { return field == "counted_at" || field == "happened_at" }

// adjustMovementTime applies MovementTime to a field, and remembers the time as it was written.
func (d *Decoder) adjustMovementTime(parsed api.Time, text string) api.Time {
	at := MovementTime(parsed, text)
	if at == parsed {
		return at
	}
	if d.writtenTimes == nil {
		d.writtenTimes = make(map[int]api.Time)
	}
	d.writtenTimes[d.itemIndex] = parsed
	return at
}

// WrittenTime returns the count or movement time of a batch item as the client wrote it, if MovementTime has changed
// that time. Otherwise it returns zero. A body that is not a batch is item 0.
func (d *Decoder) WrittenTime(item int) api.Time { return d.writtenTimes[item] }
