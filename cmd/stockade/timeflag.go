package main

import (
	"errors"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"stockade/router/api"
	"stockade/router/httpapi/input"
)

// addTimeFlag adds a flag that parses a timestamp into at.
func addTimeFlag(cmd *cobra.Command, at *api.Time, name, usage string) {
	cmd.Flags().Var(&timeFlag{at}, name, usage)
}

// timeFlag is a pflag.Value for a timestamp.
type timeFlag struct{ at *api.Time }

func (f *timeFlag) Type() string { return "TIME" }

func (f *timeFlag) String() string {
	if f.at == nil || *f.at == 0 {
		return ""
	}
	return f.at.String()
}

// Set parses an RFC 3339 time, or the word now.
func (f *timeFlag) Set(text string) error {
	if text == "now" {
		*f.at = api.TimeOf(time.Now())
		return nil
	}
	at, err := time.Parse(time.RFC3339, text)
	if err != nil {
		return errors.New(`must be a time such as 2026-11-27T18:00:00+01:00, or "now"`)
	}
	*f.at = api.TimeOf(at)
	return nil
}

// addMovementTimeFlag adds a flag for the time of an inventory count or stock movement.
func addMovementTimeFlag(cmd *cobra.Command, at *api.Time, name, usage string) *movementTimeFlag {
	flag := &movementTimeFlag{timeFlag: timeFlag{at}}
	cmd.Flags().Var(flag, name, usage)
	return flag
}

// movementTimeFlag is a timeFlag in which a time without a fraction means the end of its second, as in the API.
type movementTimeFlag struct {
	timeFlag
	wholeSecond bool
}

// Set parses an RFC 3339 time, or the word now.
func (f *movementTimeFlag) Set(text string) error {
	if err := f.timeFlag.Set(text); err != nil {
		return err
	}
	parsed := *f.at
	if text != "now" {
		*f.at = input.RoundUpMovementTime(parsed, strings.Replace(text, ",", ".", 1)) // Go also accepts a decimal comma.
	}
	f.wholeSecond = *f.at != parsed
	return nil
}

// String returns the time for a request. A time that was given without a fraction is written without one.
func (f *movementTimeFlag) String() string {
	if f.wholeSecond {
		return f.at.Time().Format(time.RFC3339)
	}
	return f.timeFlag.String()
}

// formatTimeAgo formats the time since at in whole units, such as "3 hours ago".
func formatTimeAgo(at api.Time) string {
	since := max(time.Second, time.Since(at.Time()))
	for _, unit := range []time.Duration{24 * time.Hour, time.Hour, time.Minute, time.Second} {
		if since >= 2*unit || unit == time.Second {
			since = since.Truncate(unit)
			break
		}
	}
	return formatSecondsInLargestUnit(int64(since/time.Second)) + " ago"
}
