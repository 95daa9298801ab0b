package cli

import (
	"cmp"
	"regexp"
	"strings"
	"time"

	"stockade/router/api"
)

const localTimeLayout = "2006-01-02 15:04:05 MST"

// FormatLocalTime formats a time in the user's zone.
func FormatLocalTime(at api.Time) string { return at.Time().Local().Format(localTimeLayout) }

// FormatExactLocalTime is like FormatLocalTime with milliseconds, for a time that decides which changes a user must repeat.
func FormatExactLocalTime(at api.Time) string {
	return at.Time().Local().Format("2006-01-02 15:04:05.000 MST")
}

// wordOfMessage matches the next word of a message. A quoted value is one word. So is a SKU's name or a flag's value, together
// with the word that introduces it.
var wordOfMessage = regexp.MustCompile(`\(?"(?:[^"\\]|\\.)*"|(?:SKU |(?:--[a-z-]+ )+)?\S+`)

// WithLocalTimes converts the times in a message of the server from the API's format to local time.
func WithLocalTimes(message string) string { return WithTimesIn(message, nil) }

// WithTimesIn is like WithLocalTimes for a zone that the user has named. A nil zone means the local one.
func WithTimesIn(message string, zone *time.Location) string {
	return wordOfMessage.ReplaceAllStringFunc(message, func(word string) string {
		timestamp := strings.TrimRight(strings.TrimPrefix(word, "("), ".,;:)")
		at, err := time.Parse(api.TimeLayout, timestamp)
		if err != nil {
			return word
		}
		return strings.Replace(word, timestamp, at.In(cmp.Or(zone, time.Local)).Format(localTimeLayout), 1)
	})
}
