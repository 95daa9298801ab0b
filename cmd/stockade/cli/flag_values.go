package cli

import (
	"regexp"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"stockade/cmd/stockade/settings"
)

// This file handles the values of flags that are valid, but that the user probably did not mean.

const (
	// emptyResetsAnnotation marks a flag whose empty value is a documented reset.
	emptyResetsAnnotation = "stockade_empty_resets"
	// selectorAnnotation lists the flags with which a flag must not be empty.
	selectorAnnotation = "stockade_selector"
)

// MarkEmptyAsReset declares that an empty value of each flag in flags is a documented reset, and needs no warning.
func MarkEmptyAsReset(flags *pflag.FlagSet) {
	flags.VisitAll(func(f *pflag.Flag) {
		_ = flags.SetAnnotation(f.Name, emptyResetsAnnotation, []string{"true"}) // The flag exists.
	})
}

// MarkSelectors declares flags that narrow a selection, so that an empty value selects more. An empty value then fails
// in combination with any of the irreversible flags.
func MarkSelectors(cmd *cobra.Command, selectors []string, irreversible ...string) {
	for _, name := range selectors {
		_ = cmd.Flags().SetAnnotation(name, selectorAnnotation, irreversible) // This fails only for a missing flag.
	}
}

// checkFlagValues checks each flag as it was written. It parses the command line again, because a parsed value no
// longer shows the spelling of a duration, or an empty item of a list.
func checkFlagValues(cmd *cobra.Command, commandLine []string) error {
	if cmd.DisableFlagParsing { // Shell completion passes an incomplete command line.
		return nil
	}
	flags := pflag.NewFlagSet(cmd.Name(), pflag.ContinueOnError)
	flags.AddFlagSet(cmd.Flags())
	var rejection error
	// The command line has already been parsed without an error.
	_ = flags.ParseAll(commandLine, func(f *pflag.Flag, text string) error {
		rejection = checkFlagValue(cmd, f, text)
		return rejection
	})
	return rejection
}

func checkFlagValue(cmd *cobra.Command, f *pflag.Flag, text string) error {
	for _, name := range f.Annotations[selectorAnnotation] {
		if other := cmd.Flag(name); other.Value.String() != other.DefValue && strings.TrimSpace(text) == "" {
			return UsageErrorf(cmd, "nothing was changed, because --%s is empty and --%s cannot be undone: "+
				"set a value, or remove --%[1]s", f.Name, name)
		}
	}
	if text == "" && f.Annotations[emptyResetsAnnotation] == nil {
		Warn(cmd, "--%s is empty. If its value comes from a shell variable, check that the variable is set.", f.Name)
	}
	if _, isDuration := f.Value.(*settings.DurationFlag); isDuration {
		WarnIfMinutes(cmd, "--"+f.Name, text)
	}
	return nil
}

// WarnIfMinutes warns if a duration such as 1M looks like a number of months. name is the flag or argument. A
// settings.DurationFlag that is registered as a flag needs no call.
func WarnIfMinutes(cmd *cobra.Command, name, duration string) {
	if warning := settings.MinutesWarning(name, duration); warning != "" {
		Warn(cmd, "%s", warning)
	}
}

// UseDecimalIntegers makes the integer flags of cmd and of all its subcommands read 010 as ten. By default, pflag reads
// it as an octal number.
func UseDecimalIntegers(cmd *cobra.Command) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if integerTypePattern.MatchString(f.Value.Type()) {
			f.Value = decimalValue{f.Value}
		}
	})
	for _, sub := range cmd.Commands() {
		UseDecimalIntegers(sub)
	}
}

var (
	integerTypePattern = regexp.MustCompile(`^u?int\d*$`)
	// leadingZerosPattern captures the sign and the remaining digits. It does not match a number such as 0x10.
	leadingZerosPattern = regexp.MustCompile(`^([+-]?)0[0_]*(\d[\d_]*)$`)
)

// decimalValue is an integer flag that ignores leading zeros.
type decimalValue struct{ pflag.Value }

// Set implements pflag.Value.
func (v decimalValue) Set(text string) error {
	return v.Value.Set(leadingZerosPattern.ReplaceAllString(text, "$1$2"))
}
