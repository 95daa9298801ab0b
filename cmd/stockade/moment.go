package main

import (
	"errors"
	"time"

	"github.com/spf13/cobra"

	"stockade/router/api"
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
