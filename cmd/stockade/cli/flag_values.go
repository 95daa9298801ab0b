package cli

import (
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"stockade/cmd/stockade/settings"
)

// This file handles the values of flags that are valid, but that the user probably did not mean.

// mayBeEmptyAnnotation marks a flag whose empty value is meant.
const mayBeEmptyAnnotation = "stockade_may_be_empty"

// MarkEmptyAsReset declares that an empty value of each flag in flags is a documented reset.
func MarkEmptyAsReset(flags *pflag.FlagSet) {
	flags.VisitAll(func(f *pflag.Flag) {
		_ = flags.SetAnnotation(f.Name, mayBeEmptyAnnotation, []string{"true"}) // The flag exists.
	})
}

// AcceptEmpty declares flags that may be empty, such as free text.
func AcceptEmpty(cmd *cobra.Command, names ...string) {
	for _, name := range names {
		_ = cmd.Flags().SetAnnotation(name, mayBeEmptyAnnotation, []string{"true"}) // The flag exists.
	}
}

// findEmptyFlags returns a usage error for each flag that is empty or has an empty item, as after an unset shell variable.
func findEmptyFlags(cmd *cobra.Command) (slips []error) {
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if f.Annotations[mayBeEmptyAnnotation] != nil || settings.MayBeEmpty(f.Name) {
			return
		}
		items := []string{f.Value.String()}
		if list, isList := f.Value.(interface{ GetSlice() []string }); isList {
			items = list.GetSlice()
		}
		if slices.Contains(items, "") {
			slips = append(slips, UsageErrorf(cmd, "--%s is empty, perhaps because a shell variable is not set: pass a value, or omit the flag", f.Name))
		}
	})
	return slips
}

// KeepEmptyItems makes the list flags of cmd and of all its subcommands keep an empty value for findEmptyFlags. By default,
// pflag discards it.
func KeepEmptyItems(cmd *cobra.Command) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if list, isList := f.Value.(pflag.SliceValue); isList {
			f.Value = listValue{f.Value, list}
			f.DefValue = strings.TrimPrefix(f.DefValue, "[]") // The help hides an empty list only for pflag's own types.
		}
	})
	for _, sub := range cmd.Commands() {
		KeepEmptyItems(sub)
	}
}

// listValue is a list flag that keeps an empty value as an item.
type listValue struct {
	pflag.Value
	pflag.SliceValue
}

// Set implements pflag.Value.
func (v listValue) Set(text string) error {
	if err := v.Value.Set(text); err != nil || text != "" {
		return err
	}
	return v.Append("")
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
