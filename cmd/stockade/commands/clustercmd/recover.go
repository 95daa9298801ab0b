package clustercmd

import (
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/cli"
	"stockade/cmd/stockade/commands/backupcmd"
	"stockade/shard/backup"
)

// dataLossConfirmationPhrase is what the user must type to accept the data loss, unless --give-up is passed.
const dataLossConfirmationPhrase = "give up"

func newRecoverCommand() *cobra.Command {
	var to string
	var lossAccepted bool
	cmd := &cobra.Command{
		Use:   "recover DATA_DIR...",
		Short: "Create a backup from surviving disks after quorum is lost",
		Long: `Create a backup from the surviving data directories. Use this command when a
majority of the nodes have permanently lost their disks, so that shards can no
longer elect a leader. If you can still start a quorum of nodes for every shard,
start them instead, and no data is lost.

  1. Stop all surviving nodes.
  2. Copy their data directories to one machine.
  3. Run this command with all of the directories, because each may contain data
     that the others lack. The command does not modify them.
  4. Restore the backup into a new cluster with "stockade restore".

Writes that were stored only on the lost disks cannot be recovered. The newest log
entries of other shards are also discarded if they depend on those writes. The
command shows the time from which data is missing and asks for confirmation.`,
		Example: "  stockade cluster recover /var/lib/stockade /mnt/b --to recovered.backup",
		Args:    cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, dirs []string) error {
			recovery, err := backup.Recover(dirs)
			if err != nil {
				return err
			}
			if err := cli.PrintDocument(cmd, recovery, showRecovery); err != nil {
				return err
			}
			if !lossAccepted && !cli.PromptForPhrase(cmd, cmd.OutOrStdout(), dataLossConfirmationPhrase) {
				return fmt.Errorf("canceled: no backup was written; to accept the data loss, type %q or pass --give-up", dataLossConfirmationPhrase)
			}
			return saveRecovery(cmd, recovery, to)
		},
	}
	cmd.Flags().StringVar(&to, "to", "", "`FILE` to write the backup to")
	cmd.Flags().BoolVar(&lossAccepted, "give-up", false, "accept the data loss without a confirmation prompt")
	cli.MarkFlagsDestructive(cli.MarkDestructive(cmd), "give-up")
	_ = cmd.MarkFlagRequired("to")
	cmd.ValidArgsFunction = cobra.FixedCompletions(nil, cobra.ShellCompDirectiveFilterDirs)
	return cmd
}

// showRecovery prints the surviving data of each shard, and which writes a recovery would lose.
func showRecovery(w io.Writer, r *backup.Recovery) {
	fmt.Fprintln(w, "SHARD\tREPLICAS\tSOURCE NODE\tLAST ENTRY\tENTRY TIME\tDISCARDED ENTRIES")
	for i, s := range r.Shards {
		fmt.Fprintf(w, "%d\t%d of %d\t%s\t%d\t%s\t%d\n", i, s.ReplicasFound, len(r.Cluster.Hosts[i]), s.SourceNode, s.LastIncludedIndex, s.LastEntryTime.Format(time.RFC3339), s.OmittedEntries)
	}
	if r.HasQuorum() {
		fmt.Fprintln(w, "\nRECOVERY IS NOT NEEDED if the nodes of these directories can still start. They\nform a quorum for every shard. Start them instead, and no data is lost.")
	}
	fmt.Fprintf(w, `
DATA LOSS: reservations, confirmations and stock changes that were stored only
on the lost nodes cannot be recovered. All writes since %s
are missing, and some from just before that time may be missing too.
Never start a node of cluster %s again.
It could sell the same units a second time.
`, r.CompleteUntil.Format(time.RFC3339), r.Cluster.ID)
}

// saveRecovery writes the recovered data to a backup file, and verifies the file as a restore would.
func saveRecovery(cmd *cobra.Command, recovery *backup.Recovery, path string) error {
	reader, writer := io.Pipe()
	// Closing the reader ends this goroutine if the save fails early.
	go func() { _ = writer.CloseWithError(recovery.WriteBackup(writer, cmd.Root().Version)) }()
	err := cli.SaveFileAtomically(path, reader, func(file string) error {
		if err := backupcmd.Verify(cmd, file, path); err != nil {
			return fmt.Errorf("the data in these directories is inconsistent (add the directories of more nodes, or restore the latest backup): %w", err)
		}
		return nil
	})
	_ = reader.Close() // Closing a pipe cannot fail.
	if err != nil {
		return fmt.Errorf("the backup was not saved: %w", err)
	}
	return nil
}
