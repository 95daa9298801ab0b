// Package commands assembles the commands of its subpackages, and runs a command line. deploy/manpages documents them.
package commands

import (
	"github.com/spf13/cobra"

	"stockade/cmd/stockade/cli"
	"stockade/cmd/stockade/commands/backupcmd"
	"stockade/cmd/stockade/commands/benchcmd"
	"stockade/cmd/stockade/commands/clustercmd"
	"stockade/cmd/stockade/commands/diagnosecmd"
	"stockade/cmd/stockade/commands/eventscmd"
	"stockade/cmd/stockade/commands/lookupcmd"
	"stockade/cmd/stockade/commands/ordercmd"
	"stockade/cmd/stockade/commands/reportcmd"
	"stockade/cmd/stockade/commands/securitycmd"
	"stockade/cmd/stockade/commands/servercmd"
	"stockade/cmd/stockade/commands/skucmd"
)

const rootHelp = `Stockade is an inventory reservation service for flash sales. It keeps stock
levels in memory, replicates them with Raft, and never oversells.

To get started:

  stockade dev     Try a local three-node cluster
  stockade node    Run one node of a production cluster
  stockade sku     Manage SKUs and their stock
  stockade bench   Run a load test`

// NewRoot builds the "stockade" command with all of its subcommands.
func NewRoot(build cli.VersionInfo) *cobra.Command {
	root := &cobra.Command{
		Use:   "stockade",
		Short: "Inventory reservation service that never oversells",
		Long:  rootHelp,
		// Run prints errors itself, in one line and without the whole help.
		SilenceErrors:     true,
		SilenceUsage:      true,
		Version:           build.Version,
		PersistentPreRunE: cli.PrepareCommand,
	}
	root.CompletionOptions.SetDefaultShellCompDirective(cobra.ShellCompDirectiveNoFileComp)
	root.SetHelpFunc(cli.PrintHelp)
	root.SetVersionTemplate("stockade {{.Version}}\n")
	root.AddGroup(
		&cobra.Group{ID: "run", Title: "Run:"},
		&cobra.Group{ID: "use", Title: "Use:"},
		&cobra.Group{ID: "help", Title: "Look up:"},
	)
	root.AddCommand(
		servercmd.NewDevCommand(),
		servercmd.NewNodeCommand(),
		servercmd.NewRouterCommand(),
		diagnosecmd.NewTopCommand(),
		skucmd.NewCommand(),
		ordercmd.NewReservationCommand(),
		ordercmd.NewBuyerCommand(),
		reportcmd.NewCommand(),
		securitycmd.NewTokenCommand(),
		diagnosecmd.NewHealthCommand(),
		diagnosecmd.NewDoctorCommand(),
		diagnosecmd.NewInspectCommand(),
		diagnosecmd.NewSupportCommand(build),
		clustercmd.NewCommand(),
		securitycmd.NewCertsCommand(),
		backupcmd.NewBackupCommand(),
		backupcmd.NewRestoreCommand(),
		backupcmd.NewReenterCommand(),
		eventscmd.NewCommand(),
		benchcmd.NewCommand(),
		lookupcmd.NewConfigCommand(),
		lookupcmd.NewExplainCommand(),
		lookupcmd.NewVersionCommand(build),
	)
	root.SetHelpCommandGroupID("help")
	root.SetCompletionCommandGroupID("help")
	root.InitDefaultCompletionCmd()
	root.InitDefaultHelpCmd()
	if help, _, err := root.Find([]string{"help"}); err == nil {
		help.Args = cli.ValidateHelpTopic
	}
	cli.AcceptYesFlag(root)
	cli.UseDecimalIntegers(root)
	cli.KeepEmptyItems(root)
	cli.InstallUsageErrors(root)
	return root
}
