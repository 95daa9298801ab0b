package input

import (
	"strings"
	"time"

	"stockade/router/api"
)

const (
	invalidTimeDetail       = "must be an RFC 3339 timestamp, such as 2026-11-27T20:00:00Z"
	invalidStoredTimeDetail = "must be an RFC 3339 timestamp after 1970, such as 2026-11-27T18:00:00.000Z"
)

// These are the constraints of the parameters whose times become part of a command.
var (
	storedTimeConstraint = constraint{isValid: isStoredTime, errorDetail: invalidStoredTimeDetail}
	arrivalConstraint    = constraint{
		isValid:     isArrival,
		errorDetail: "must be now, a date such as 2026-11-27, or an RFC 3339 timestamp after 1970, such as 2026-11-27T18:00:00.000Z",
	}
	shipmentCutoffConstraint = constraint{
		isValid:     isShipmentCutoff,
		errorDetail: "must be none, all, or a time after 1970, such as 2026-11-27T14:00:00+01:00",
	}
)

// isTime reports whether s is a valid time for a query, which can have any year.
func isTime(s string) bool { return new(api.Time).UnmarshalText([]byte(s)) == nil }

// parseStoredTime parses a time that becomes part of a command, which has no negative times and uses zero for "not set".
func parseStoredTime(text []byte) (at api.Time, ok bool) {
	err := at.UnmarshalText(text)
	return at, err == nil && at > 0
}

func isStoredTime(s string) bool {
	_, ok := parseStoredTime([]byte(s))
	return ok
}

func isArrival(s string) bool {
	day, err := time.Parse(time.DateOnly, s)
	return isNow(s) || err == nil && day.Year() > 1970 || isStoredTime(s)
}

func isShipmentCutoff(s string) bool { return s == "none" || s == "all" || isStoredTime(s) }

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
