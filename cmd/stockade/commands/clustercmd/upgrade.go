package clustercmd

import (
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/admin"
	"stockade/cmd/stockade/cli"
	"stockade/router/api"
	"stockade/router/diagnose"
)

func newUpgradeCommand() *cobra.Command {
	cmd := cli.WithAPIFlags(&cobra.Command{
		Use:   "upgrade",
		Short: "Finalize an upgrade (irreversible)",
		Long: `Finalize an upgrade by switching the cluster to the newest format version. All nodes
must already run the new release. Some features of a new release work only after
this step. Sales continue during the switch.

Until the upgrade is finalized, you can roll any node back to the previous release.
Afterward, the previous release no longer starts. The only way to roll back is then
to restore an earlier backup into a new cluster.

If you do not run this command, the cluster finalizes the upgrade automatically 24
hours after the last node started with the new release. To choose a later time, run
"stockade cluster postpone-upgrade".

On a terminal, the command shows what will change and asks for confirmation.`,
		Args: cobra.NoArgs,
	})
	yes := cli.AddYesFlag(cli.MarkDestructive(cmd))
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		statusRequest := admin.Request{Method: http.MethodGet, Path: "/v1/cluster"}
		body, err := cli.CallAPI(cmd, statusRequest)
		if err != nil {
			return err
		}
		var c api.Cluster
		if err := cli.DecodeResponse(body, &c); err != nil {
			return err
		}
		newest := diagnose.NewestFormat(&c)
		if blocker := diagnose.DescribeUpgradeBlockers(&c); blocker != "" {
			return errors.New("cannot finalize the upgrade: " + blocker)
		}
		if newest > c.Format && !*yes && cli.IsTerminal(cmd.InOrStdin()) {
			prompt := cmd.ErrOrStderr()
			fmt.Fprintf(prompt, "The cluster will switch permanently from format version %[2]d to %[1]d. Releases whose newest format version is %[2]d will no longer start.\n"+
				"\"stockade version\" shows the format versions that a release serves. To roll back, you would have to restore an earlier backup into a new cluster.\n", newest, c.Format)
			if !cli.PromptForPhrase(cmd, prompt, "upgrade") {
				return fmt.Errorf("canceled: the cluster still uses format version %d", c.Format)
			}
		}
		if _, err := cli.CallAPI(cmd, admin.Request{Method: http.MethodPost, Path: "/v1/cluster/upgrade"}); err != nil {
			return err
		}
		return cli.FetchAndPrint(cmd, statusRequest, showFormatVersion)
	}
	return cmd
}

// showFormatVersion prints the format version that the cluster uses.
func showFormatVersion(w io.Writer, c *api.Cluster) {
	fmt.Fprintf(w, "The cluster uses format version %d, the newest that its nodes support\n", c.Format)
}
