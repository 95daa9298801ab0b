package settings

import (
	"github.com/spf13/cobra"
)

// flagValue keeps a flag as text, so that the same rules check all sources.
type flagValue struct {
	text        string
	placeholder string
	isList      bool
	isSet       bool
}

// Set implements pflag.Value.
func (v *flagValue) Set(text string) error {
	if v.isList && v.isSet {
		text = v.text + "," + text
	}
	v.text, v.isSet = text, true
	return nil
}

// String implements pflag.Value.
func (v *flagValue) String() string { return v.text }

// Type implements pflag.Value; help shows it as the placeholder, but for "bool".
func (v *flagValue) Type() string {
	if v.placeholder == "" {
		return "bool"
	}
	return v.placeholder
}

// AddFlags gives a command one flag per setting in scope, and --config. The shell completes
// those that have few values, or name a file or a directory.
func AddFlags(cmd *cobra.Command, s Scope) {
	for _, setting := range settingsInScope(s) {
		v := &flagValue{text: setting.defaultFor(s), placeholder: setting.Kind.Arg, isList: setting.isList}
		f := cmd.Flags().VarPF(v, setting.Name, "", setting.Help)
		if setting.Kind.Arg == "" {
			f.NoOptDefVal = "true" // --insecure alone means true
		}
		if setting.Unset != "" && s != ForDev {
			f.DefValue = setting.Unset // for the help text
		}
		// These can't fail: the flag exists.
		switch {
		case len(setting.Kind.allowedValues) > 0:
			_ = cmd.RegisterFlagCompletionFunc(setting.Name, cobra.FixedCompletions(setting.Kind.allowedValues, cobra.ShellCompDirectiveNoFileComp))
		case setting.Kind.Arg == "DIR":
			_ = cmd.MarkFlagDirname(setting.Name)
		case setting.Kind.Arg == "FILE":
			_ = cmd.RegisterFlagCompletionFunc(setting.Name, cobra.FixedCompletions(nil, cobra.ShellCompDirectiveDefault))
		}
	}
	for _, old := range deprecatedSettings {
		if old.Scope&s != 0 {
			cmd.Flags().String(old.Name, "", old.Help)
			_ = cmd.Flags().MarkDeprecated(old.Name, old.Help) // it exists
		}
	}
	cmd.Flags().String(configKey, "", "read settings from a YAML `FILE` whose keys are the flag names")
	_ = cmd.MarkFlagFilename(configKey, "yaml", "yml")
}
