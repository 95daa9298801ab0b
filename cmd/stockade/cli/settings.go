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
}

// serverAnnotation marks a command that runs a node or a router, whose slips ServerSettingsLoader handles.
const serverAnnotation = "stockade_server"

// ServerSettingsLoader gives a node or a router its flags, and returns the function that loads its settings. If mustStart
// returns true, that function logs each slip instead of failing. Otherwise, a restart after an upgrade could keep a whole
// cluster down.
func ServerSettingsLoader(cmd *cobra.Command, s settings.Scope, mustStart func(settings.Values) bool) func() (settings.Values, error) {
	AddSettingFlags(cmd, s)
	if cmd.Annotations == nil {
		cmd.Annotations = make(map[string]string)
	}
	cmd.Annotations[serverAnnotation] = "true"
	return func() (settings.Values, error) {
		loaded, slips, err := settings.LoadWithoutSlips(cmd.Flags(), s)
		if err != nil {
			return nil, err
		}
		for _, slip := range append(findEmptyFlags(cmd), slips...) {
			if !mustStart(loaded) {
				return nil, slip
			}
			Warn(cmd, "ignoring a setting: %v", slip)
		}
		return loaded, nil
	}
}

// WithSettings adds the setting flags of a scope to cmd. When the command runs, it loads the settings from all
// sources and passes them to run.
func WithSettings(cmd *cobra.Command, s settings.Scope, run func(*cobra.Command, settings.Values) error) *cobra.Command {
	AddSettingFlags(cmd, s)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		loaded, err := settings.Load(cmd.Flags(), s)
		if err != nil {
			return err
		}
		return run(cmd, loaded)
	}
	return cmd
}
