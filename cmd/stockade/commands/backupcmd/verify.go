package backupcmd

import (
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/cli"
	"stockade/cmd/stockade/inspect"
	"stockade/internal/wording"
	"stockade/raftfsm"
	"stockade/router/diagnose"
)

func newBackupVerifyCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "verify FILE|DIR",
		Short: "Verify a backup offline",
		Long: `Read a whole backup and run the same checks as a restore: that no data is corrupt or
missing, and that the stock balances across all shards. The command does not need a
running cluster. It needs as much memory as the largest shard.

Given a directory, the command verifies the newest backup of each cluster in it.
It warns if all of these backups are more than three hours old.

The exit code is 1 if a backup cannot be restored or if there is no backup, so you
can run the command as a scheduled check.`,
		Example: "  stockade backup verify /var/backups/stockade.backup\n  stockade backup verify /var/backups",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if info, err := os.Stat(args[0]); err != nil || !info.IsDir() {
				_, err := verifyFile(cmd, args[0])
				return err
			}
			return verifyDir(cmd, args[0])
		},
	}
	cmd.Flags().Bool("json", false, "print the backup's summary as JSON")
	cmd.ValidArgsFunction = cli.CompleteFiles
	return cmd
}

// verifyDir verifies the newest backup of each cluster in dir. It warns only if all of them are old, because the
// backups of a lost cluster stay in the directory.
func verifyDir(cmd *cobra.Command, dir string) error {
	paths, err := newestBackupPerCluster(dir)
	if err != nil {
		return err
	}
	var newest time.Time
	for _, path := range paths {
		takenAt, err := verifyFile(cmd, path)
		if err != nil {
			return err
		}
		if takenAt.After(newest) {
			newest = takenAt
		}
	}
	if time.Since(newest) > diagnose.MaxBackupAge {
		cli.Warn(cmd, "the newest backup in %s was taken at %s, more than %.0f hours ago. Check that the backup job runs and succeeds.",
			dir, newest.Format(time.RFC3339), diagnose.MaxBackupAge.Hours())
	}
	return nil
}

// verifyFile reads the whole backup at path, checks it and prints a summary.
func verifyFile(cmd *cobra.Command, path string) (takenAt time.Time, err error) {
	file, err := os.Open(path)
	if err != nil {
		return time.Time{}, err
	}
	defer func() { _ = file.Close() }()
	progressBar := cli.NewProgressReader(cmd, file)
	defer progressBar.Clear()
	header, totals, err := raftfsm.VerifyBackup(progressBar, nil)
	if err != nil {
		return time.Time{}, fmt.Errorf("%s: %w", path, err)
	}
	progressBar.Clear()
	summary := verifiedBackup{path, inspect.SummarizeBackup(&header, totals)}
	return header.TakenAt, cli.PrintDocument(cmd, summary, func(w io.Writer, v verifiedBackup) {
		fmt.Fprintf(w, "file\t%s\n", v.File)
		ShowSummary(w, v.Backup)
	})
}

// verifiedBackup is the summary of a backup file that passed verification.
type verifiedBackup struct {
	File string `json:"file"`
	*inspect.Backup
}

// ShowSummary prints the summary of a verified backup.
func ShowSummary(w io.Writer, backup *inspect.Backup) {
	fmt.Fprintf(w, "status\tintact and balanced\n")
	fmt.Fprintf(w, "taken at\t%s\n", backup.TakenAt.Format(time.RFC3339))
	fmt.Fprintf(w, "cluster\t%s, version %s\n", backup.ClusterID, backup.StockadeVersion)
	fmt.Fprintf(w, "SKUs\t%d, with %s\n", backup.SKUs, wording.Count(backup.OnHandUnits, "unit"))
	fmt.Fprintf(w, "open reservations\t%d\n", backup.OpenReservations)
	fmt.Fprintf(w, "restore requires\t--shards %d --retention %s\n", backup.Shards, backup.Retention)
}
