package backupcmd

import (
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/cli"
	"stockade/cmd/stockade/inspect"
	"stockade/cmd/stockade/settings"
	"stockade/internal/wording"
	"stockade/raftfsm"
	"stockade/router/api"
	"stockade/router/diagnose"
)

func newBackupVerifyCommand() *cobra.Command {
	maxAge := settings.DurationFlag(diagnose.MaxBackupAge)
	cmd := &cobra.Command{
		Use:   "verify FILE|DIR",
		Short: "Verify a backup offline",
		Long: `Read a whole backup and run the same checks as a restore: that no data is corrupt or
missing, and that the stock balances across all shards. The command does not need a
running cluster. It needs as much memory as the largest shard.

Given a directory, the command verifies the newest backup of each cluster in it.
It fails if all of these backups are older than --max-age. A single file can have
any age, unless you pass that flag.

The exit code is 1 if a backup cannot be restored or if there is no recent backup,
so you can run the command as a scheduled check.`,
		Example: "  stockade backup verify /var/backups/stockade.backup\n  stockade backup verify /var/backups --max-age 26h",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if maxAge <= 0 {
				return cli.UsageErrorf(cmd, "--max-age must be positive")
			}
			if err := cli.CheckBackupPath(cmd, args[0]); err != nil {
				return err
			}
			verify, checksAge := verifyFile, cmd.Flags().Changed("max-age")
			if info, err := os.Stat(args[0]); err == nil && info.IsDir() {
				verify, checksAge = verifyDir, true
			}
			takenAt, err := verify(cmd, args[0])
			if err == nil && checksAge && time.Since(takenAt) > time.Duration(maxAge) {
				return fmt.Errorf("the newest backup in %s is intact, but was taken at %s, more than %s ago: "+
					"repair the backup job, or raise --max-age if the job runs less often", args[0], cli.FormatLocalTime(api.TimeOf(takenAt)), &maxAge)
			}
			return err
		},
	}
	cmd.Flags().Var(&maxAge, "max-age", "fail if the newest backup is older than this `DURATION`")
	cmd.Flags().Bool("json", false, "print the backup's summary as JSON")
	cmd.ValidArgsFunction = cli.CompleteFiles
	return cmd
}

// verifyDir verifies the newest backup of each cluster in dir. It returns only the time of the newest one, because the
// backups of a lost cluster stay in the directory.
func verifyDir(cmd *cobra.Command, dir string) (newest time.Time, err error) {
	paths, err := newestBackupPerCluster(dir)
	if err != nil {
		return newest, err
	}
	for _, path := range paths {
		takenAt, err := verifyFile(cmd, path)
		if err != nil {
			return newest, err
		}
		if takenAt.After(newest) {
			newest = takenAt
		}
	}
	return newest, nil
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
	if errors.Is(err, raftfsm.ErrBackupDamaged) {
		return time.Time{}, fmt.Errorf("%s: %w; use another copy of this backup, or an older backup", path, err)
	}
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
	fmt.Fprintf(w, "taken at\t%s\n", cli.FormatLocalTime(api.TimeOf(backup.TakenAt)))
	fmt.Fprintf(w, "cluster\t%s, version %s\n", backup.ClusterID, backup.StockadeVersion)
	fmt.Fprintf(w, "SKUs\t%d, with %s\n", backup.SKUs, wording.Count(backup.OnHandUnits, "unit"))
	fmt.Fprintf(w, "open reservations\t%d\n", backup.OpenReservations)
	fmt.Fprintf(w, "restore requires\t--shards %d --retention %s\n", backup.Shards, backup.Retention)
}
