package settings

import (
	"github.com/spf13/cobra"
)

// flagValue keeps a flag as text, so that the same rules check all sources.
type flagValue struct {
	text  string
	arg   string
	list  bool
	given bool
}

// Set implements pflag.Value.
func (v *flagValue) Set(text string) error {
	if v.list && v.given {
		text = v.text + "," + text
	}
	v.text, v.given = text, true
	return nil
}

// String implements pflag.Value.
func (v *flagValue) String() string { return v.text }

// Type implements pflag.Value; help shows it as the placeholder, but for "bool".
func (v *flagValue) Type() string {
	if v.arg == "" {
		return "bool"
	}
	return v.arg
}

// AddFlags gives a command one flag per setting in scope, and --config. The shell completes
// those that have few values, or name a file or a directory.
func AddFlags(cmd *cobra.Command, s Scope) {
	for _, known := range inScope(s) {
		v := &flagValue{text: known.defaultFor(s), arg: known.Kind.Arg, list: known.list}
		f := cmd.Flags().VarPF(v, known.Name, "", known.Help)
		if known.Kind.Arg == "" {
			f.NoOptDefVal = "true" // --insecure alone means true
		}
		if known.Unset != "" && s != ForDev {
			f.DefValue = known.Unset // for the help text
		}
		// These can't fail: the flag exists.
		switch {
		case len(known.Kind.values) > 0:
			_ = cmd.RegisterFlagCompletionFunc(known.Name, cobra.FixedCompletions(known.Kind.values, cobra.ShellCompDirectiveNoFileComp))
		case known.Kind.Arg == "DIR":
			_ = cmd.MarkFlagDirname(known.Name)
		case known.Kind.Arg == "FILE":
			_ = cmd.RegisterFlagCompletionFunc(known.Name, cobra.FixedCompletions(nil, cobra.ShellCompDirectiveDefault))
		}
	}
	for _, old := range gone {
		if old.Scope&s != 0 {
			cmd.Flags().String(old.Name, "", old.Help)
			_ = cmd.Flags().MarkDeprecated(old.Name, old.Help) // it exists
		}
	}
	cmd.Flags().String(configKey, "", "read settings from a YAML `FILE` whose keys are the flag names")
	_ = cmd.MarkFlagFilename(configKey, "yaml", "yml")
}
