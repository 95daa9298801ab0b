package cli

import (
	"errors"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"stockade/router/api"
	"stockade/router/input"
)

// AddTimeFlag adds a flag that parses a timestamp into at.
func AddTimeFlag(cmd *cobra.Command, at *api.Time, name, usage string) {
	cmd.Flags().Var(&timeFlag{at: at}, name, usage)
	MarkTimeFlag(cmd.Flags(), name)
}

// timeFlag is a pflag.Value for a timestamp.
type timeFlag struct {
	at    *api.Time
	isNow bool // The value is the word now, which resolveNow has yet to replace.
}

func (f *timeFlag) Type() string { return "TIME" }

func (f *timeFlag) String() string {
	if f.isNow {
		return nowKeyword
	}
	if f.at == nil || *f.at == 0 {
		return ""
	}
	return f.at.String()
}

// Set parses an RFC 3339 time, or the word now.
func (f *timeFlag) Set(text string) error {
	f.isNow = text == nowKeyword
	if f.isNow {
		return nil
	}
	at, err := time.Parse(time.RFC3339, text)
	if err != nil {
		return errors.New(`must be a time such as 2026-11-27T18:00:00+01:00, or "now"`)
	}
	*f.at = api.TimeOf(at)
	if *f.at == 0 { // Zero would mean that the flag was omitted.
		return errors.New("must be a time after the start of 1970")
	}
	return nil
}

// AddMovementTimeFlag adds a flag for the time of an inventory count or stock movement.
func AddMovementTimeFlag(cmd *cobra.Command, at *api.Time, name, usage string) *MovementTimeFlag {
	flag := &MovementTimeFlag{timeFlag: timeFlag{at: at}}
	cmd.Flags().Var(flag, name, usage)
	MarkTimeFlag(cmd.Flags(), name)
	return flag
}

// MovementTimeFlag is a timeFlag in which a time without a fraction means the end of its second, as in the API.
type MovementTimeFlag struct {
	timeFlag
	wholeSecond bool
}

// Set parses an RFC 3339 time, or the word now.
func (f *MovementTimeFlag) Set(text string) error {
	if err := f.timeFlag.Set(text); err != nil {
		return err
	}
	parsed := *f.at
	if !f.isNow {
		*f.at = input.RoundUpMovementTime(parsed, strings.Replace(text, ",", ".", 1)) // Go also accepts a decimal comma.
	}
	f.wholeSecond = *f.at != parsed
	return nil
}

// String returns the time for a request. A time that was given without a fraction is written without one.
func (f *MovementTimeFlag) String() string {
	if f.wholeSecond {
		return f.at.Time().Format(time.RFC3339)
	}
	return f.timeFlag.String()
}
