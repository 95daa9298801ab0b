package backupcmd

import (
	"bytes"
	"fmt"
	"io"
	"time"

	"stockade/cmd/stockade/cli"
	"stockade/raftfsm"
)

// These are the answers to the prompt that appears if sales are not stopped.
const (
	stopSalesPhrase  = "stop"    // It has the effect of --stop-sales.
	sellAtOncePhrase = "restore" // The cluster sells as soon as the restore completes.
)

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

// confirmIfSalesRun warns if a restore could lead to units being sold twice. On a terminal, it then offers --stop-sales,
// unless sales stay stopped anyway.
func (r *restore) confirmIfSalesRun() error {
	cmd := r.cmd
	if cli.HasYesFlag(cmd) || r.header != nil && r.header.SalesStopped {
		return nil
	}
	asks := !cli.IsUnconfirmed(cmd)
	if cli.WantsJSON(cmd) && !asks {
		return nil // Scripts parse standard error as one problem document.
	}
	w := cmd.ErrOrStderr()
	if r.header != nil {
		fmt.Fprintf(w, "Warning: cluster %s was selling when this backup was taken at %s.\n"+
			"Make sure that it no longer sells, and re-enter any later orders before you reconnect your applications.\n",
			r.header.ClusterID, r.header.TakenAt.Format(time.RFC3339))
	}
	if r.stopsSales {
		return nil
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
		"To prevent that, restore with --stop-sales.")
	if !asks {
		return nil
	}
	question := fmt.Sprintf("Type %q to restore with --stop-sales (recommended), or %q to sell at once: ", stopSalesPhrase, sellAtOncePhrase)
	answer := cli.Prompt(cmd, w, question)
	if answer != stopSalesPhrase && answer != sellAtOncePhrase {
		return fmt.Errorf("canceled: the input did not match %q or %q", stopSalesPhrase, sellAtOncePhrase)
	}
	r.stopsSales = answer == stopSalesPhrase
	return nil
}
