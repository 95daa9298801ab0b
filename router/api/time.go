package api

import (
	"errors"
	"fmt"
	"strings"
	"time"
)

// TimeLayout is the format of timestamps in responses: RFC 3339 in UTC, with millisecond precision.
const TimeLayout = "2006-01-02T15:04:05.000Z"

// Time is a timestamp in milliseconds since the Unix epoch. It is encoded in JSON as a string in
// [TimeLayout]. The zero value means that the time is not set, and optional fields omit it.
type Time int64

// RFC 3339 has only the years 0000 to 9999. A time outside this range is written as the nearer of these two.
const (
	earliestWrittenTime Time = -62_167_219_200_000
	latestWrittenTime   Time = 253_402_300_799_999
)

// TimeOf converts t to a [Time], truncated to milliseconds. It returns 0 for the zero [time.Time].
func TimeOf(t time.Time) Time {
	if t.IsZero() {
		return 0
	}
	return Time(t.UnixMilli())
}

// Time converts t to a [time.Time] in UTC. It returns the zero time.Time if t is 0.
func (t Time) Time() time.Time {
	if t == 0 {
		return time.Time{}
	}
	return time.UnixMilli(int64(t)).UTC()
}

// String returns t formatted with [TimeLayout].
func (t Time) String() string {
	b, _ := t.AppendText(nil)
	return string(b)
}

// AppendText appends t, formatted with [TimeLayout], to b. A time after the year 9999 is written as the last
// millisecond of that year, and likewise before the year 0. It never returns an error.
func (t Time) AppendText(b []byte) ([]byte, error) {
	t = min(max(t, earliestWrittenTime), latestWrittenTime)
	// Every reservation response has two timestamps, and AppendFormat is several times slower than this code.
	year, month, day := time.UnixMilli(int64(t)).UTC().Date()
	millisecondOfDay := uint32(uint64(t-earliestWrittenTime) % millisecondsPerDay) // The earliest time is at midnight.

	// The layout supplies the separators, and its digits are overwritten.
	b = append(b, TimeLayout...)
	text := b[len(b)-len(TimeLayout):]
	putTwoDigits(text[0:2], uint32(year)/100)
	putTwoDigits(text[2:4], uint32(year)%100)
	putTwoDigits(text[5:7], uint32(month))
	putTwoDigits(text[8:10], uint32(day))
	putTwoDigits(text[11:13], millisecondOfDay/3_600_000)
	putTwoDigits(text[14:16], millisecondOfDay/60_000%60)
	putTwoDigits(text[17:19], millisecondOfDay/1000%60)
	putTwoDigits(text[20:22], millisecondOfDay/10%100)
	text[22] = byte('0' + millisecondOfDay%10)
	return b, nil
}

const millisecondsPerDay = 24 * 60 * 60 * 1000

// putTwoDigits writes n, which must be below 100, with a leading zero. A loop for any number of digits would divide
// by a variable, which is much slower.
func putTwoDigits(text []byte, n uint32) {
	text[0] = byte('0' + n/10)
	text[1] = byte('0' + n%10)
}

// MarshalText returns t formatted with [TimeLayout]. It never returns an error.
func (t Time) MarshalText() ([]byte, error) {
	return t.AppendText(make([]byte, 0, len(TimeLayout)))
}

// errInvalidTime is the error for text that is not an RFC 3339 timestamp.
var errInvalidTime = errors.New("invalid RFC 3339 timestamp")

// UnmarshalText parses an RFC 3339 timestamp and truncates it to milliseconds. It returns an error for any
// other format.
func (t *Time) UnmarshalText(text []byte) error {
	var parsed time.Time
	if err := parsed.UnmarshalText(text); err != nil {
		return fmt.Errorf("%w: %w", errInvalidTime, err)
	}
	if !isStrictRFC3339(string(text)) {
		return errInvalidTime
	}
	*t = TimeOf(parsed)
	return nil
}

// isStrictRFC3339 reports whether a timestamp that package time has accepted is valid RFC 3339. Package time also
// accepts a one-digit hour, a comma before the fraction, and a UTC offset that is out of range.
func isStrictRFC3339(parsed string) bool {
	offset := parsed[len(parsed)-5:]
	return parsed[13] == ':' && !strings.Contains(parsed, ",") &&
		(strings.HasSuffix(offset, "Z") || offset[:2] < "24" && offset[3:] < "60")
}
