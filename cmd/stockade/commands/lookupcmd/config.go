package lookupcmd

import (
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/cli"
	"stockade/cmd/stockade/settings"
)

// NewConfigCommand returns the "stockade config" command with its subcommands.
func NewConfigCommand() *cobra.Command {
	group := &cobra.Command{
		Use:     "config",
		Short:   "Show the configuration",
		GroupID: "help",
	}
	group.AddCommand(newConfigPrintCommand())
	return group
}

func newConfigPrintCommand() *cobra.Command {
	var origins bool
	cmd := &cobra.Command{
		Use:   "print",
		Short: "Print all settings and their sources",
		Long: `Print all settings as a YAML file that you can pass to --config. With --origins,
each line also shows the source of its value.

A value that may contain credentials is printed as "(not shown)". Replace it before
you use the file.

The command accepts the setting flags of all other commands, so that you can
preview their effect.
` + cli.SettingsHelp,
		Example: "  STOCKADE_SHARDS=8 stockade config print --origins --log-level debug",
	}
	cmd.Flags().BoolVar(&origins, "origins", false, "show the source of each value")
	return cli.WithSettings(cmd, settings.ForAll, func(cmd *cobra.Command, s settings.Values) error {
		return printSettings(cmd, s, origins)
	})
}

func printSettings(cmd *cobra.Command, loaded settings.Values, origins bool) error {
	for _, known := range settings.All {
		v := loaded[known.Name]
		line := known.Name + ": " + yamlScalar(settings.HideIfSecret(known.Name, v.Text))
		if origins {
			line = fmt.Sprintf("%-44s # %s", line, v.Origin)
			if v.Text == "" && known.DefaultDescription != "" {
				line += ": " + known.DefaultDescription
			}
		}
		if _, err := fmt.Fprintln(cmd.OutOrStdout(), line); err != nil {
			return err
		}
	}
	return nil
}

// yamlScalar formats text so that a YAML parser reads the same text back. It quotes everything except integers and
// booleans.
func yamlScalar(text string) string {
	if n, err := strconv.Atoi(text); err == nil && strconv.Itoa(n) == text || text == "true" || text == "false" {
		return text
	}
	return strconv.Quote(text)
}
