package backupcmd

import (
	"bytes"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/cli"
	"stockade/raftfsm"
)

// restoreConfirmationPhrase is what the user must type to restore although sales are not stopped.
const restoreConfirmationPhrase = "restore"

// peekHeader returns the header of a backup, and a reader for the whole backup. The file may be a pipe, so it is read only
// once. The header is nil if it is unreadable, which the cluster then reports.
func peekHeader(file io.Reader) (*raftfsm.BackupHeader, io.Reader) {
	var consumed bytes.Buffer
	backup, err := raftfsm.NewBackupReader(io.TeeReader(file, &consumed))
	whole := io.MultiReader(&consumed, file)
	if err != nil {
		return nil, whole
	}
	return &backup.Header, whole
}

// confirmIfSalesRun warns if a restore could lead to units being sold twice. It asks for confirmation on a terminal, unless
// sales stay stopped in the new cluster. header may be nil.
func confirmIfSalesRun(cmd *cobra.Command, header *raftfsm.BackupHeader) error {
	if cli.HasYesFlag(cmd) || header != nil && header.SalesStopped {
		return nil
	}
	asks := !cli.IsUnconfirmed(cmd)
	if cli.WantsJSON(cmd) && !asks {
		return nil // Scripts parse standard error as one problem document.
	}
	w := cmd.ErrOrStderr()
	if header != nil {
		fmt.Fprintf(w, "Warning: cluster %s was selling when this backup was taken at %s.\n"+
			"Make sure that it no longer sells, and re-enter any later orders before you reconnect your applications.\n",
			header.ClusterID, header.TakenAt.Format(time.RFC3339))
	}
	switch cluster, err := cli.FetchClusterSettings(cmd); {
	case err != nil:
		fmt.Fprintln(w, "Warning: cannot check whether sales are stopped in the new cluster.")
	case cluster.SalesStopped == nil:
		fmt.Fprintln(w, "Warning: sales are not stopped in the new cluster.")
	default:
		return nil
	}
	fmt.Fprintln(w, "A cluster that sells as soon as the restore completes can sell the units of missing orders a second time.\n"+
		"To prevent that, first run: stockade cluster stop-sales")
	if asks && !cli.PromptForPhrase(cmd, w, restoreConfirmationPhrase) {
		return fmt.Errorf("canceled: the input did not match %q", restoreConfirmationPhrase)
	}
	return nil
}
