package main

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"stockade/cmd/stockade/settings"
)

const rootLong = `Stockade holds stock counts in memory, replicates them with Raft, and hands out
reservations at flash-sale rates without ever overselling.

To try it, run "stockade dev": three nodes in one process, with stock to sell,
and curl commands to paste. To run a real cluster, start "stockade node" on each
machine. To manage stock from the command line, use "stockade sku"; to see what a
cluster can do, "stockade bench".`

const settingsHelp = `
Settings come from flags, the environment (STOCKADE_DATA_DIR for --data-dir), a YAML
file (--config; its keys are the flags' names) and defaults, in this order of
precedence. "stockade config print --origins" shows where each one comes from.`

// completeFiles has the shell offer files. By itself it offers none.
var completeFiles = cobra.FixedCompletions(nil, cobra.ShellCompDirectiveDefault)

// withSettings gives a command the flags of a scope, and run what they and the other sources say.
func withSettings(cmd *cobra.Command, s settings.Scope, run func(*cobra.Command, settings.Values) error) *cobra.Command {
	settings.AddFlags(cmd, s)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		loaded, err := settings.Load(cmd.Flags(), s)
		if err != nil {
			return err
		}
		return run(cmd, loaded)
	}
	return cmd
}

// newRootCommand builds the whole command line.
func newRootCommand() *cobra.Command {
	root := &cobra.Command{
		Use:   "stockade",
		Short: "Reservations of stock that never oversell",
		Long:  rootLong,
		// run prints errors itself, in one line and without the whole help.
		SilenceErrors: true,
		SilenceUsage:  true,
		Version:       buildVersion(),
	}
	root.CompletionOptions.SetDefaultShellCompDirective(cobra.ShellCompDirectiveNoFileComp)
	root.SetVersionTemplate("stockade {{.Version}}\n")
	root.AddGroup(
		&cobra.Group{ID: "run", Title: "Run:"},
		&cobra.Group{ID: "use", Title: "Use:"},
		&cobra.Group{ID: "help", Title: "Look up:"},
	)
	root.AddCommand(
		newDevCommand(), newNodeCommand(), newRouterCommand(),
		newTopCommand(), newSKUCommand(), newBuyerCommand(), newTokenCommand(), newHealthCommand(), newDoctorCommand(), newInspectCommand(), newSupportCommand(), newClusterCommand(), newCertsCommand(), newBackupCommand(), newRestoreCommand(), newEventsCommand(), newBenchCommand(),
		newConfigCommand(), newExplainCommand(), newVersionCommand(),
	)
	root.SetHelpCommandGroupID("help")
	root.SetCompletionCommandGroupID("help")
	root.InitDefaultCompletionCmd()
	strictUsage(root)
	return root
}

// strictUsage makes every mistake on the command line a usageError, in a command
// and all below it. By itself cobra returns plain errors, and takes an unknown
// subcommand for an argument.
func strictUsage(cmd *cobra.Command) {
	fail := func(c *cobra.Command, reason string) error {
		return &usageError{command: c.CommandPath(), reason: reason}
	}
	takes := cmd.Args
	group := !cmd.Runnable()
	cmd.Flags().SetOutput(errOutput{cmd}) // by itself cobra prints what pflag says of old flags to standard output
	cmd.SetFlagErrorFunc(func(c *cobra.Command, err error) error {
		if args := c.Flags().Args(); group && len(args) > 0 { // the flags are of a command that does not exist
			return fail(c, unknownCommand(c, args[0]))
		}
		return fail(c, flagReason(c, err))
	})
	if group {
		cmd.RunE = func(c *cobra.Command, _ []string) error { return c.Help() }
	}
	cmd.Args = func(c *cobra.Command, args []string) error {
		if group && len(args) > 0 {
			return fail(c, unknownCommand(c, args[0]))
		}
		if takes == nil {
			takes = cobra.NoArgs
		}
		if err := takes(c, args); err != nil {
			return fail(c, argsReason(c, args))
		}
		return nil
	}
	for _, sub := range cmd.Commands() {
		strictUsage(sub)
	}
}

// errOutput is the standard error of a command when it runs.
type errOutput struct{ *cobra.Command }

// Write implements io.Writer.
func (o errOutput) Write(p []byte) (int, error) { return o.ErrOrStderr().Write(p) }

// unknownCommand suggests commands: those that begin with what was typed, else
// the one whose name or synonym has the fewest differences.
func unknownCommand(c *cobra.Command, typed string) string {
	near := c.SuggestionsFor(typed)
	if len(near) == 0 {
		var words []string
		command := make(map[string]string)
		for _, sub := range c.Commands() {
			for _, word := range append([]string{sub.Name()}, sub.SuggestFor...) {
				words, command[word] = append(words, word), sub.Name()
			}
		}
		near = []string{command[settings.Nearest(typed, words)]}
	}
	return fmt.Sprintf("unknown command %q of %s: did you mean %q?", typed, c.CommandPath(), near[0])
}

// argsReason says what a command takes.
func argsReason(c *cobra.Command, args []string) string {
	_, takes, _ := strings.Cut(c.Use, " ")
	return fmt.Sprintf("%s takes %s, and got %s", c.Name(), cmp.Or(takes, "nothing"), cmp.Or(strings.Join(args, " "), "nothing"))
}

// mustBe says what flags of a type take.
var mustBe = map[string]string{"int": "a whole number", "int64": "a whole number", "float64": "a number", "bool": "true or false", "duration": "a duration such as 30s or 15m"}

// flagReason says what is wrong with a flag, and suggests one for an unknown
// one.
func flagReason(c *cobra.Command, err error) string {
	if wrong, ok := errors.AsType[*pflag.InvalidValueError](err); ok {
		f, why := wrong.GetFlag(), wrong.Unwrap().Error()
		if known := mustBe[f.Value.Type()]; known != "" && !strings.HasPrefix(why, "must ") {
			why = "must be " + known
		}
		return fmt.Sprintf("--%s is %q: it %s", f.Name, wrong.GetValue(), why)
	}
	var unknown *pflag.NotExistError
	if !errors.As(err, &unknown) {
		return err.Error()
	}
	if n := unknown.GetSpecifiedShortnames(); n != "" && n[0] >= '0' && n[0] <= '9' {
		return fmt.Sprintf(`-%s is below 0: to take units away use "stockade sku adjust SKU --delta -%s --reason TEXT"`, n, n)
	}
	if len(unknown.GetSpecifiedName()) < 2 {
		return err.Error()
	}
	var names []string
	c.Flags().VisitAll(func(f *pflag.Flag) { names = append(names, f.Name) })
	return fmt.Sprintf("unknown flag --%s: did you mean --%s?", unknown.GetSpecifiedName(), settings.Nearest(unknown.GetSpecifiedName(), names))
}

// usagef reports a command line that parses but is invalid.
func usagef(c *cobra.Command, format string, args ...any) error {
	return &usageError{command: c.CommandPath(), reason: strings.TrimSpace(fmt.Sprintf(format, args...))}
}
