package cli

import (
	"context"
	"errors"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"stockade/cmd/stockade/admin"
	"stockade/cmd/stockade/settings"
	"stockade/router/api"
)

const (
	// nowKeyword is the value of a time flag that stands for the server's current time.
	nowKeyword = "now"
	// timeAnnotation marks the flags in which resolveNow replaces nowKeyword.
	timeAnnotation = "stockade_time"
	// wallClockAnnotation marks the commands for which ServerTime reads the wall clock.
	wallClockAnnotation = "stockade_wall_clock"
)

// serverTimeKey is the key of the result of ServerTime in the context of a command.
type serverTimeKey struct{}

// UseWallClock marks a command, or a group of commands, whose times the nodes compare with admin.WallClock.
func UseWallClock(cmd *cobra.Command) {
	if cmd.Annotations == nil {
		cmd.Annotations = make(map[string]string)
	}
	cmd.Annotations[wallClockAnnotation] = "true"
}

// clockOf returns the clock that the times of a command refer to.
func clockOf(cmd *cobra.Command) admin.Clock {
	for ; cmd != nil; cmd = cmd.Parent() {
		if cmd.Annotations[wallClockAnnotation] != "" {
			return admin.WallClock
		}
	}
	return admin.ShardClock
}

// ServerTime returns the time by the cluster's clock, because the clock of the user's machine may be wrong. All calls
// for one command return the same time.
func ServerTime(cmd *cobra.Command) (time.Time, error) {
	if now, isKnown := cmd.Context().Value(serverTimeKey{}).(time.Time); isKnown {
		return now, nil
	}
	client, err := NewAdminClient(cmd)
	if targets, _ := cmd.Flags().GetStringSlice("target"); len(targets) > 0 { // The admin port may be unreachable.
		client, err = newDataPortClient(cmd, targets)
	}
	if err != nil {
		return time.Time{}, err
	}
	now, err := client.ServerTime(cmd.Context(), clockOf(cmd))
	if err == nil {
		cmd.SetContext(context.WithValue(cmd.Context(), serverTimeKey{}, now))
	}
	return now, err
}

// MarkTimeFlag makes a flag that takes a time in RFC 3339 format also accept the word now.
func MarkTimeFlag(flags *pflag.FlagSet, name string) {
	_ = flags.SetAnnotation(name, timeAnnotation, []string{"true"}) // This fails only for a missing flag.
}

// resolveNow replaces the word now in the time flags of cmd with the server's time.
func resolveNow(cmd *cobra.Command) error {
	var unresolved []*pflag.Flag
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if f.Annotations[timeAnnotation] != nil && f.Value.String() == nowKeyword {
			unresolved = append(unresolved, f)
		}
	})
	for _, f := range unresolved {
		now, err := ServerTime(cmd)
		if err != nil {
			return err
		}
		if err := f.Value.Set(api.TimeOf(now).String()); err != nil {
			return err
		}
	}
	return nil
}

// AddPeriodFlags gives a command --since and --until. It returns a function that builds their query parameters.
func AddPeriodFlags(cmd *cobra.Command, defaultSince string) func() (map[string]string, error) {
	const forms = "a `TIME` in RFC 3339 format, or a duration before now, such as 2h"
	cmd.Flags().String("since", defaultSince, "start of the period: "+forms)
	cmd.Flags().String("until", "", "end of the period: "+forms+" (default: now)")
	MarkTimeFlag(cmd.Flags(), "since")
	MarkTimeFlag(cmd.Flags(), "until")
	return func() (map[string]string, error) {
		query := make(map[string]string)
		agoByName := make(map[string]time.Duration)
		for _, name := range []string{"since", "until"} {
			text := cmd.Flag(name).Value.String()
			var ago settings.DurationFlag
			switch err := ago.Set(text); {
			case text == "":
			case err == nil:
				agoByName[name] = time.Duration(ago)
			case errors.Is(err, settings.ErrMonths):
				return nil, UsageErrorf(cmd, "invalid value %q for --%s: %v", text, name, err)
			case new(api.Time).UnmarshalText([]byte(text)) == nil:
				query[name] = text
			default:
				return nil, UsageErrorf(cmd, "invalid value %q for --%s: must be a time such as "+
					"2026-11-27T20:00:00+01:00, or a duration such as 2h", text, name)
			}
		}
		for name, ago := range agoByName {
			now, err := ServerTime(cmd)
			if err != nil {
				return nil, err
			}
			query[name] = api.TimeOf(now.Add(-ago)).String()
		}
		return query, nil
	}
}
