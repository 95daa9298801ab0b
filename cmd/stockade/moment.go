package main

import (
	"errors"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"stockade/router/api"
	"stockade/router/httpapi/input"
)

// addMomentFlag adds a flag with a time.
func addMomentFlag(cmd *cobra.Command, at *api.Time, name, usage string) {
	cmd.Flags().Var(&momentFlag{at}, name, usage)
}

type momentFlag struct{ at *api.Time }

func (m *momentFlag) Type() string { return "TIME" }

func (m *momentFlag) String() string {
	if m.at == nil || *m.at == 0 {
		return ""
	}
	return m.at.String()
}

// Set reads a time as in RFC 3339, or the word now.
func (m *momentFlag) Set(text string) error {
	if text == "now" {
		*m.at = api.TimeOf(time.Now())
		return nil
	}
	at, err := time.Parse(time.RFC3339, text)
	if err != nil {
		return errors.New(`must be a time such as 2026-11-27T18:00:00+01:00, or "now"`)
	}
	*m.at = api.TimeOf(at)
	return nil
}

// addMovementTimeFlag adds a flag for the time of an inventory count or stock movement.
func addMovementTimeFlag(cmd *cobra.Command, at *api.Time, name, usage string) *movementTimeFlag {
	flag := &movementTimeFlag{momentFlag: momentFlag{at}}
	cmd.Flags().Var(flag, name, usage)
	return flag
}

// movementTimeFlag is a momentFlag in which a time without a fraction means the end of its second, as in the API.
type movementTimeFlag struct {
	momentFlag
	wholeSecond bool
}

// Set parses an RFC 3339 time, or the word now.
func (m *movementTimeFlag) Set(text string) error {
	if err := m.momentFlag.Set(text); err != nil {
		return err
	}
	parsed := *m.at
	if text != "now" {
		*m.at = input.MovementTime(parsed, strings.Replace(text, ",", ".", 1)) // Go also accepts a decimal comma.
	}
	m.wholeSecond = *m.at != parsed
	return nil
}

// String returns the time for a request. A time that was given without a fraction is written without one.
func (m *movementTimeFlag) String() string {
	if m.wholeSecond {
		return m.at.Time().Format(time.RFC3339)
	}
	return m.momentFlag.String()
}

// howLongAgo says how long ago something was.
func howLongAgo(at api.Time) string {
	since := max(time.Second, time.Since(at.Time()))
	for _, unit := range []time.Duration{24 * time.Hour, time.Hour, time.Minute, time.Second} {
		if since >= 2*unit || unit == time.Second {
			since = since.Truncate(unit)
			break
		}
	}
	return inWords(int64(since/time.Second)) + " ago"
}
