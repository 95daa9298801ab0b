package backupcmd

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/admin"
	"stockade/cmd/stockade/cli"
	"stockade/internal/wording"
	"stockade/raftfsm"
	"stockade/router/api"
)

// NewRestoreCommand returns the "stockade restore" command.
func NewRestoreCommand() *cobra.Command {
	cmd := cli.WithAPIFlags(&cobra.Command{
		Use:     "restore FILE",
		Short:   "Restore a backup into a new cluster",
		GroupID: "use",
		Long: `Restore a backup into a new cluster. The cluster can have any number of nodes,
but it must meet these conditions:

  - It has no SKUs and no reservations.
  - All of its nodes are running.
  - It has the same number of shards and the same retention period as the backup.
    "stockade backup verify" shows both values.

Changes made after the backup was taken are lost, and the command prints that time.
Reservations whose TTL has passed in the meantime expire immediately. Backups do
not contain API tokens, so you must create those again.

Sales stay stopped if they were stopped when the backup was taken, or if you first
run "stockade cluster stop-sales" on the new cluster. Otherwise, the cluster sells
as soon as the restore completes, and can sell units a second time. The command
warns about that before it starts, and asks for confirmation on a terminal. --yes
skips both.

The command has no time limit. It prints its progress, unless you pass --json.
If --ops-url is a standalone router, it sends the backup to the admin port of a node.

If a restore fails partway, the cluster sells nothing until you repeat the restore
successfully.`,
		Example: "  stockade restore stockade.backup --ops-url http://10.0.0.1:8401",
		Args:    cobra.ExactArgs(1),
	})
	cmd.ValidArgsFunction = cli.CompleteFiles
	cmd.RunE = runRestore
	cli.AddYesFlag(cli.MarkDestructive(cmd))
	return cmd
}

func runRestore(cmd *cobra.Command, args []string) error {
	file, err := os.Open(args[0])
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }()
	client, err := cli.NewAdminClient(cmd)
	if err != nil {
		return err
	}
	client, err = client.AvoidRouters(cmd.Context())
	if err != nil {
		return cli.TranslateError(cmd, "", err)
	}
	progressBar := cli.NewProgressReader(cmd, file)
	defer progressBar.Clear()
	header, content := peekHeader(progressBar)
	progressBar.Clear()
	if err := confirmIfSalesRun(cmd, header); err != nil {
		return err
	}
	stopProgress := func() {}
	if !cli.WantsJSON(cmd) {
		stopProgress = showRestoreProgress(cmd.Context(), cmd.OutOrStdout(), client)
	}
	body, err := client.Do(cmd.Context(), admin.Request{Method: http.MethodPost, Path: "/v1/cluster/restore", Body: content})
	stopProgress()
	if err != nil {
		return cli.TranslateError(cmd, "", err)
	}
	cli.RecordIrreversibleChange(cmd)
	progressBar.Clear()
	return cli.PrintResponse(cmd, body, func(w io.Writer, r *api.Restored) {
		showRestoreResult(w, r, header)
		showSalesAfterRestore(cmd.Context(), w, client, r)
	})
}

// showRestoreResult prints what was restored and what is missing. header is nil if only the cluster could read it.
func showRestoreResult(w io.Writer, r *api.Restored, header *raftfsm.BackupHeader) {
	missing := fmt.Sprintf("MISSING: all changes since %s.", r.TakenAt)
	if header != nil {
		missing = DescribeMissingChanges(header)
	}
	fmt.Fprintf(w, "Restored %s with %s and %s.\n%s\n"+
		"Backups do not contain API tokens. Create them again with \"stockade token create\", including the token for Prometheus.\n"+
		"Update the Prometheus targets with the addresses of the new nodes.\n",
		wording.Count(r.SKUs, "SKU"), wording.Count(r.OnHand, "unit"), wording.Count(r.Reservations, "open reservation"), missing)
}

// showSalesAfterRestore prints whether the restored cluster is selling. The response to a restore does not say
// whether all sales are stopped, so this takes another request.
func showSalesAfterRestore(ctx context.Context, w io.Writer, node *admin.Client, r *api.Restored) {
	cluster, err := node.FetchCluster(ctx)
	switch {
	case err != nil: // The restore itself has succeeded.
		fmt.Fprintln(w, "To check whether sales are running, run: stockade cluster status")
	case cluster.SalesStopped != nil:
		cli.ShowSalesState(w, cluster.SalesStopped)
	default:
		fmt.Fprintf(w, "Sales resumed at %s.\n", r.RestoredAt)
	}
}
