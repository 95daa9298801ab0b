package cli

import (
	"github.com/spf13/cobra"

	"stockade/cmd/stockade/settings"
)

// SettingsHelp ends the description of a command that reads settings.
const SettingsHelp = `
Settings are read from these sources, in order of precedence:

  1. Flags.
  2. Environment variables, such as STOCKADE_DATA_DIR for --data-dir.
  3. The YAML file given with --config. Its keys are the flag names.
  4. Defaults.

Run "stockade config print --origins" to see the source of each setting.`

// AddSettingFlags gives a command one flag for each setting in a scope.
func AddSettingFlags(cmd *cobra.Command, s settings.Scope) {
	settings.AddFlags(cmd, s)
	MarkFlagsDestructive(cmd, "insecure", "accept-plain")
	// An empty zone removes a node's stored zone. The error means that the scope has no such setting.
	_ = cmd.Flags().SetAnnotation("zone", emptyResetsAnnotation, []string{"true"})
}

// LoadSettings loads the settings of a scope from all sources, and warns of values that are probably not meant.
func LoadSettings(cmd *cobra.Command, s settings.Scope) (settings.Values, error) {
	loaded, err := settings.Load(cmd.Flags(), s)
	for _, warning := range loaded.Warnings() {
		Warn(cmd, "%s", warning)
	}
	return loaded, err
}

// WithSettings adds the setting flags of a scope to cmd. When the command runs, it loads the settings from all
// sources and passes them to run.
func WithSettings(cmd *cobra.Command, s settings.Scope, run func(*cobra.Command, settings.Values) error) *cobra.Command {
	AddSettingFlags(cmd, s)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		loaded, err := LoadSettings(cmd, s)
		if err != nil {
			return err
		}
		return run(cmd, loaded)
	}
	return cmd
}
