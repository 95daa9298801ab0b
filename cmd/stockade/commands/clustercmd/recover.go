package clustercmd

import (
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/cli"
	"stockade/cmd/stockade/commands/backupcmd"
	"stockade/cmd/stockade/inspect"
	"stockade/internal/wording"
	"stockade/raftfsm"
	"stockade/router/api"
	"stockade/shard/recovery"
)

// dataLossConfirmationPhrase is what the user must type to accept the data loss, unless --give-up is passed.
const dataLossConfirmationPhrase = "give up"

type recoverOptions struct {
	to           string
	lastBackup   string
	lossAccepted bool
}

func newRecoverCommand() *cobra.Command {
	var options recoverOptions
	cmd := &cobra.Command{
		Use:   "recover DATA_DIR...",
		Short: "Create a backup from surviving disks after quorum is lost",
		Long: `Create a backup from the surviving data directories. Use this command when an
active shard has permanently lost a quorum of its disks. If you can still start a
quorum of nodes for every active shard, start them instead, and no data is lost.

  1. Turn off checkout, because the other shards keep selling.
  2. Stop all surviving nodes, including those of healthy shards.
  3. Copy their data directories to one machine.
  4. Run this command with all of the directories, and with your newest backup.
     The command does not modify them.
  5. Restore the new backup into a new cluster with "stockade restore".
  6. Re-enter what the backup lacks with "stockade reenter".

Pass damaged directories too. The command uses every readable snapshot, log
entry and event, and reports the rest as damage.

The backup has the newest state on which all shards agree. If there is no such
state, or if it is older than --last-backup, the backup is a copy of that file.
The command writes these files beside the backup, with one JSON object per line:

  FILE.orders.jsonl         the surviving orders that the backup lacks
  FILE.stock-changes.jsonl  recent stock changes, and which the backup has
  FILE.on-hand.jsonl        the last surviving stock of each SKU
  FILE.erasures.jsonl       the erasures of buyers that the backup lacks
  FILE.ends.jsonl           where each shard ends, and the size of each list

The command replaces only empty files. It keeps an existing FILE and its lists
under names that start with "kept-", and prints a warning. It fails if FILE
belongs to a node.

Writes that were stored only on the lost disks cannot be recovered. The command
shows the time from which data may be missing, and asks for confirmation.`,
		Example: "  stockade cluster recover /mnt/a /mnt/b --to recovered.backup \\\n    --last-backup hourly.backup",
		Args:    cobra.MinimumNArgs(1),
		RunE:    options.run,
	}
	cmd.Flags().StringVar(&options.to, "to", "", "`FILE` to write the backup to")
	cmd.Flags().StringVar(&options.lastBackup, "last-backup", "", "the cluster's newest backup `FILE`, which is used if the directories provide no newer one")
	cmd.Flags().BoolVar(&options.lossAccepted, "give-up", false, "accept the data loss without a confirmation prompt")
	cli.MarkFlagsDestructive(cli.MarkDestructive(cmd), "give-up")
	_ = cmd.MarkFlagRequired("to")
	cmd.ValidArgsFunction = cobra.FixedCompletions(nil, cobra.ShellCompDirectiveFilterDirs)
	return cmd
}

func (o *recoverOptions) run(cmd *cobra.Command, dirs []string) error {
	if err := cli.CheckBackupPath(cmd, o.lastBackup); err != nil {
		return err
	}
	if isSameFile(o.to, o.lastBackup) {
		return cli.UsageErrorf(cmd, "--to would replace the last backup: choose a new file")
	}
	if err := backupcmd.CheckDestination(o.to); err != nil {
		return err
	}
	stopProgress := cli.ShowElapsed(cmd, "Replaying the logs")
	found, err := recovery.Recover(dirs, o.lastBackup)
	if err != nil {
		stopProgress()
		return err
	}
	lists := newRecoveryLists(found, o.to)
	stopProgress()
	if err := cli.PrintDocument(cmd, found, showSurvivingData); err != nil {
		return err
	}
	if found.Header == nil {
		if err := lists.saveOrders(func(string) error { return keepEarlierRecovery(cmd, o.to) }); err != nil {
			return err
		}
		return fmt.Errorf("no backup was written, because %w. %s lists all surviving orders (%d). "+
			"Add the data directories of more nodes, or pass your newest backup with --last-backup to list only the orders that it lacks",
			found.CutProblem, o.to+ordersSuffix, len(lists.orders))
	}
	showDataLoss(cmd.OutOrStdout(), found, lists)
	if !o.lossAccepted && !cli.PromptForPhrase(cmd, cmd.OutOrStdout(), dataLossConfirmationPhrase) {
		return fmt.Errorf("canceled: no backup was written; to accept the data loss, type %q or pass --give-up", dataLossConfirmationPhrase)
	}
	return saveRecovery(cmd, found, lists, o.to)
}

func isSameFile(a, b string) bool {
	first, firstErr := os.Stat(a)
	second, secondErr := os.Stat(b)
	return firstErr == nil && secondErr == nil && os.SameFile(first, second)
}

// showSurvivingData prints the newest surviving state of each active shard.
func showSurvivingData(w io.Writer, r *recovery.Recovery) {
	fmt.Fprintln(w, "SHARD\tREPLICAS\tSOURCE NODE\tLAST ENTRY\tENTRY TIME\tDISCARDED ENTRIES")
	for i, s := range r.ActiveShards() {
		fmt.Fprintf(w, "%d\t%d of %d\t", i, s.ReplicasFound, len(r.Cluster.Hosts[i]))
		if s.SourceNode == "" {
			fmt.Fprintln(w, "none\t-\t-\t-")
			continue
		}
		entryTime := cli.FormatLocalTime(api.Time(s.Newest.LogTime))
		fmt.Fprintf(w, "%s\t%d\t%s\t%d\n", s.SourceNode, s.Newest.Index, entryTime, s.OmittedEntries())
	}
	if len(r.Damage) > 0 {
		fmt.Fprintln(w, "\nDAMAGE: the recovery uses the readable data. The rest may have had newer writes.")
	}
	for _, damage := range r.Damage {
		fmt.Fprintf(w, "  %v\n", damage)
	}
	if r.HasQuorum() {
		fmt.Fprintln(w, "\nRECOVERY IS NOT NEEDED if the nodes of these directories can still start. They\nform a quorum for every active shard. Start them instead, and no data is lost.")
	}
}

// showDataLoss prints which writes the backup lacks.
func showDataLoss(w io.Writer, r *recovery.Recovery, lists *recoveryLists) {
	if r.CutProblem != nil {
		fmt.Fprintf(w, "\nThe backup will be a copy of the last backup, because %v.\n", r.CutProblem)
	}
	fmt.Fprintf(w, `
DATA LOSS: writes that were stored only in lost or damaged files cannot be recovered.
%s
Of the data on these disks, the backup lacks %s and %s.
After you restore this backup, never start a node of cluster
%s again. It could sell the same units a second time.
`, backupcmd.DescribeMissingChanges(r.Header), wording.Count(len(lists.orders), "order"),
		wording.Count(lists.countMissingStockChanges(), "stock change"), r.Cluster.ID)
}

// saveRecovery writes the backup, which it verifies as a restore would. It writes the lists only for a valid backup,
// because they would lack orders if the operator had to restore an older one.
func saveRecovery(cmd *cobra.Command, r *recovery.Recovery, lists *recoveryLists, path string) error {
	var summary *inspect.Backup
	stopProgress := cli.ShowElapsed(cmd, "Writing the backup")
	err := saveOutput(path, func(w io.Writer) error { return r.WriteBackup(w, cmd.Root().Version) }, func(file string) (err error) {
		if summary, err = verifyBackupFile(file); err != nil {
			return fmt.Errorf("the recovered data is inconsistent (add the directories of more nodes, or restore the latest backup): %w", err)
		}
		stopProgress()
		return keepEarlierRecovery(cmd, path)
	})
	stopProgress()
	if err != nil {
		return fmt.Errorf("the backup was not saved: %w", err)
	}
	if err := lists.saveAll(); err != nil {
		return fmt.Errorf("the backup was saved without its lists, so run the command again before you restore it: %w", err)
	}
	return cli.PrintDocument(cmd, summary, func(w io.Writer, summary *inspect.Backup) {
		fmt.Fprintf(w, "\nfile\t%s\n", path)
		backupcmd.ShowSummary(w, summary)
		fmt.Fprintf(w, "orders\tat least %d to re-enter, listed in %s\n", len(lists.orders), path+ordersSuffix)
		fmt.Fprintf(w, "stock changes\tat least %d to re-enter, marked in %s\n", lists.countMissingStockChanges(), path+stockChangesSuffix)
		fmt.Fprintf(w, "erasures\tat least %d to re-enter, listed in %s\n", len(lists.erasures), path+erasuresSuffix)
		fmt.Fprintf(w, "stock on hand\t%s, listed in %s\n", wording.Count(len(lists.totals), "SKU"), path+totalsSuffix)
		fmt.Fprintf(w, `
The lists lack the writes that were only on the lost disks. Take those from an
event exporter's file, or from your own records.

Next, start a new cluster (docs/operations/restore.md), and run:
  stockade restore %[1]s
  stockade reenter %[1]s %[1]s.*.jsonl
`, wording.ShellWord(path))
	})
}

func verifyBackupFile(path string) (*inspect.Backup, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }()
	header, totals, err := raftfsm.VerifyBackup(file, nil)
	return inspect.SummarizeBackup(&header, totals), err
}

// saveOutput saves the output of write with cli.SaveFileAtomically.
func saveOutput(path string, write func(io.Writer) error, check func(file string) error) error {
	reader, writer := io.Pipe()
	// Closing the reader ends this goroutine if the save fails early.
	go func() { _ = writer.CloseWithError(write(writer)) }()
	defer func() { _ = reader.Close() }()
	return cli.SaveFileAtomically(path, reader, check)
}
