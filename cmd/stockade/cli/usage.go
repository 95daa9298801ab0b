package cli

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"stockade/cmd/stockade/settings"
)

// ValidateHelpTopic checks the arguments of "stockade help". For an unknown command, cobra would print the help of
// its parent.
func ValidateHelpTopic(help *cobra.Command, args []string) error {
	cmd, rest, _ := help.Root().Find(args) // Find cannot fail, because every command has Args.
	if len(rest) > 0 && cmd.HasSubCommands() && cmd.Args(cmd, rest) != nil {
		return UsageErrorf(cmd, "%s", unknownCommandMessage(cmd, rest[0]))
	}
	return nil
}

// InstallUsageErrors makes cmd and all of its subcommands return a UsageError for an invalid command line. By
// default, cobra returns plain errors and treats an unknown subcommand as an argument.
func InstallUsageErrors(cmd *cobra.Command) {
	fail := func(c *cobra.Command, reason string) error {
		return &UsageError{Command: c.CommandPath(), reason: reason}
	}
	cmd.DisableSuggestions = true // cobra would suggest destructive commands. See unknownCommandMessage.
	validateArgs := cmd.Args
	isGroup := !cmd.Runnable()
	cmd.SetFlagErrorFunc(func(c *cobra.Command, err error) error {
		// If the subcommand does not exist, report that instead of its unknown flags.
		if args := c.Flags().Args(); isGroup && len(args) > 0 {
			return fail(c, unknownCommandMessage(c, args[0]))
		}
		return fail(c, flagErrorMessage(c, err))
	})
	if isGroup {
		cmd.RunE = func(c *cobra.Command, _ []string) error { return c.Help() }
	}
	cmd.Args = func(c *cobra.Command, args []string) error {
		if isGroup && len(args) > 0 {
			return fail(c, unknownCommandMessage(c, args[0]))
		}
		if validateArgs == nil {
			validateArgs = cobra.NoArgs
		}
		err := validateArgs(c, args)
		if _, explained := errors.AsType[*UsageError](err); err == nil || explained {
			return err
		}
		return fail(c, WrongArgsMessage(c, args))
	}
	for _, sub := range cmd.Commands() {
		InstallUsageErrors(sub)
	}
}

// WrongArgsMessage returns the error message for a wrong number of arguments.
func WrongArgsMessage(c *cobra.Command, args []string) string {
	_, expected, _ := strings.Cut(c.Use, " ")
	return fmt.Sprintf("wrong number of arguments for %q: expected %s, got %s", c.Name(), cmp.Or(expected, "none"), cmp.Or(strings.Join(args, " "), "none"))
}

// flagTypeDescriptions maps pflag's type names to descriptions of their valid values, for error messages.
var flagTypeDescriptions = map[string]string{
	"int":      "a whole number",
	"int64":    "a whole number",
	"float64":  "a number",
	"bool":     "true or false",
	"duration": "a duration such as 30s or 15m",
}

// flagErrorMessage returns the error message for a flag that cannot be parsed. For an unknown flag, the message
// suggests a similar one.
func flagErrorMessage(c *cobra.Command, err error) string {
	if invalid, ok := errors.AsType[*pflag.InvalidValueError](err); ok {
		f, reason := invalid.GetFlag(), invalid.Unwrap().Error()
		_, hasOwnMessage := f.Value.(*settings.DurationFlag)
		if expected := flagTypeDescriptions[f.Value.Type()]; expected != "" && !hasOwnMessage {
			reason = "must be " + expected
		}
		return fmt.Sprintf("invalid value %q for --%s: %s", invalid.GetValue(), f.Name, reason)
	}
	unknown, ok := errors.AsType[*pflag.NotExistError](err)
	if !ok {
		return err.Error()
	}
	if n := unknown.GetSpecifiedShortnames(); n != "" && n[0] >= '0' && n[0] <= '9' {
		return negativeArgumentMessage(c, "-"+n)
	} else if n != "" { // This may be a long flag with only one dash.
		name, _, _ := strings.Cut(n, "=")
		return err.Error() + suggestFlag(c, name)
	}
	if len(unknown.GetSpecifiedName()) < 2 {
		return err.Error()
	}
	return "unknown flag --" + unknown.GetSpecifiedName() + suggestFlag(c, unknown.GetSpecifiedName())
}

// negativeArgumentMessage returns the error message for a negative number, which pflag has taken for a flag.
func negativeArgumentMessage(c *cobra.Command, number string) string {
	switch {
	case c.Flags().Lookup("delta") != nil:
		return fmt.Sprintf("invalid argument %[1]s: to remove units, pass --delta %[1]s", number)
	case c.Flags().Lookup("on-hand") != nil:
		return fmt.Sprintf("invalid argument %[1]s: to create the SKU with a shortfall, pass --on-hand %[1]s", number)
	case c.Name() == "restock":
		return fmt.Sprintf(`invalid argument %[1]s: must not be negative; to remove units, run "stockade sku adjust SKU --delta %[1]s --reason TEXT"`, number)
	default:
		return fmt.Sprintf("invalid argument %s: must not be negative", number)
	}
}

// UsageErrorf returns a UsageError for a command line that can be parsed but is invalid.
func UsageErrorf(c *cobra.Command, format string, args ...any) error {
	return &UsageError{Command: c.CommandPath(), reason: strings.TrimSpace(fmt.Sprintf(format, args...))}
}

// ErrAlreadyReported makes a command fail without an error message, because its output already shows the problem.
var ErrAlreadyReported = errors.New("reported")

// UsageError reports an invalid command line. It leads to exit code 2.
type UsageError struct {
	Command string // The command whose --help the message recommends.
	reason  string
}

// Error implements error.
func (e *UsageError) Error() string { return e.reason }
