package main

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"github.com/shirou/gopsutil/v4/disk"
	"github.com/spf13/cobra"

	"stockade/cmd/stockade/admin"
	"stockade/cmd/stockade/inspect"
	"stockade/cmd/stockade/settings"
	"stockade/internal/wording"
	"stockade/raftfsm"
	"stockade/router/api"
)

const (
	// progressRedrawInterval is the minimum time between two updates of the progress display.
	progressRedrawInterval = 200 * time.Millisecond
	// minBackupInterval is the smallest value of --every. It prevents a schedule from taking backups continuously.
	minBackupInterval = time.Second
)

func newBackupCommand() *cobra.Command {
	b := new(backupCommand)
	cmd := &cobra.Command{
		Use:     "backup [PLACE]",
		Short:   "Back up a running cluster",
		GroupID: "use",
		Long: `Take a consistent backup of the whole cluster while it keeps selling. The backup
includes every write that was acknowledged before it started. To restore it into a
new cluster, use "stockade restore".

PLACE, or the value of --to, is one of these destinations:

  - A file.
  - A directory. The command creates a file whose name contains the time and the
    cluster ID.
  - "-" for standard output.

The command verifies the backup's checksums and its end during the download. Only
then does the file appear, and only then are older backups deleted.

With --every, the command takes backups on a schedule until you stop it. With
--keep, it deletes this cluster's oldest backups from the directory. It leaves
backups of other clusters and unrelated files alone. It warns if the disk is too
small for the number of backups to keep.

Any node can serve a backup, but a standalone router cannot. If you list several
nodes in --ops-url, the command tries them in order until one sends a complete
backup.

A backup contains the secret that is used to hash idempotency keys. Protect backups
as you protect the data directories.`,
		Example: `  stockade backup /var/backups/stockade.backup
  stockade backup --to /var/backups --keep 100 \
    --ops-url http://a:8401,http://b:8401
  stockade backup --to - | ssh elsewhere 'cat > stockade.backup'
  stockade backup verify /var/backups/stockade.backup`,
		Args: cobra.MaximumNArgs(1),
		RunE: b.run,
	}
	cmd.Flags().StringVar(&b.destination, "to", ".", "`PLACE` to write the backup to: a file, a directory, or - for standard output")
	cmd.Flags().Var((*settings.DurationFlag)(&b.interval), "every", "take a backup at this `INTERVAL`, such as 5m")
	cmd.Flags().IntVar(&b.keepCount, "keep", 0, "`NUMBER` of backups to keep in the directory (default: all)")
	cmd.Flags().Bool("json", false, "print the result as JSON")
	markFlagsDestructive(cmd, "keep")
	settings.AddFlags(cmd, settings.ForClientCommands)
	_ = cmd.RegisterFlagCompletionFunc("to", completeFiles)
	cmd.AddCommand(newBackupVerifyCommand())
	return cmd
}

// backupCommand holds the flags of "stockade backup".
type backupCommand struct {
	destination      string
	interval         time.Duration
	keepCount        int
	destinationIsDir bool
}

func (b *backupCommand) run(cmd *cobra.Command, args []string) error {
	if len(args) > 0 {
		if cmd.Flags().Changed("to") {
			return usageErrorf(cmd, "two destinations given (%s and --to %s): pass only one", args[0], b.destination)
		}
		b.destination = args[0]
	}
	info, err := os.Stat(b.destination)
	b.destinationIsDir = err == nil && info.IsDir()
	switch {
	case b.interval != 0 && b.interval < minBackupInterval:
		return usageErrorf(cmd, "--every %v is too short: the minimum is %v", b.interval, minBackupInterval)
	case b.keepCount < 0:
		return usageErrorf(cmd, "invalid value %d for --keep: must be a positive number", b.keepCount)
	case !b.destinationIsDir && (b.interval != 0 || b.keepCount != 0):
		return usageErrorf(cmd, "--every and --keep require an existing directory as the destination, and %s is not one", b.destination)
	case b.destination == "-" && wantsJSON(cmd):
		return usageErrorf(cmd, "--json cannot be used when the backup is written to standard output")
	}
	if b.interval == 0 {
		return b.saveAndPrune(cmd)
	}
	// Invalid settings would make every scheduled backup fail, so report them now.
	if _, err := newAdminClient(cmd); err != nil {
		return err
	}
	tick := time.NewTicker(b.interval)
	defer tick.Stop()
	for {
		if err := b.saveAndPrune(cmd); err != nil && cmd.Context().Err() == nil {
			fmt.Fprintf(cmd.ErrOrStderr(), "stockade: backup failed at %s: %v\n", time.Now().Format(time.RFC3339), err)
		}
		select {
		case <-tick.C:
		case <-cmd.Context().Done():
			return nil
		}
	}
}

// savedBackup describes a backup file that was written. It is the output of "stockade backup --json".
type savedBackup struct {
	File      string `json:"file"`
	Bytes     int64  `json:"bytes"`
	ClusterID string `json:"cluster_id"`
}

// saveAndPrune saves one backup from the first node that sends a complete one. With --keep, it then deletes the
// oldest backups.
func (b *backupCommand) saveAndPrune(cmd *cobra.Command) error {
	// The client is created for each backup, because the token or the certificate may have been renewed.
	client, err := newAdminClient(cmd)
	if err != nil {
		return err
	}
	backup, err := b.saveFromAnyNode(cmd, client.SplitByURL())
	if err != nil || b.destination == "-" {
		return err
	}
	show := func(w io.Writer, s savedBackup) { fmt.Fprintf(w, "Saved %s to %s\n", wording.Size(s.Bytes), s.File) }
	if err := printDocument(cmd, backup, show); err != nil {
		return err
	}
	if b.keepCount == 0 {
		return nil
	}
	kept, err := removeOldBackups(backup.File, backup.ClusterID, b.keepCount)
	if err != nil {
		return fmt.Errorf("the backup was saved, but older backups could not be deleted: %w", err)
	}
	b.warnIfDiskWillFill(cmd.ErrOrStderr(), kept, backup.Bytes)
	return nil
}

// warnIfDiskWillFill prints a warning if the disk will be full before --keep deletes a backup. Every later backup
// would then fail.
func (b *backupCommand) warnIfDiskWillFill(w io.Writer, kept int, backupBytes int64) {
	space, err := disk.Usage(b.destination)
	if err != nil {
		return // The backup has succeeded, and the warning is optional.
	}
	// The oldest backup is deleted only after the next one has been written.
	if fitting := int64(kept) + int64(space.Free)/backupBytes; fitting <= int64(b.keepCount) {
		fmt.Fprintf(w, "Warning: backups will fail when %s is full. It has space for %s of this size, "+
			"but needs space for one more than --keep %d. Enlarge the disk or lower --keep.\n",
			b.destination, wording.Count(fitting, "backup"), b.keepCount)
	}
}

// saveFromAnyNode tries the nodes in order until one sends a complete backup. If all nodes fail, the returned error
// combines their errors.
func (b *backupCommand) saveFromAnyNode(cmd *cobra.Command, nodes []*admin.Client) (savedBackup, error) {
	var allErrs error
	for _, node := range nodes {
		backup, err := b.saveFromNode(cmd, node)
		var nodeErr *downloadError
		if !errors.As(err, &nodeErr) || cmd.Context().Err() != nil {
			return backup, err
		}
		err = translateError(cmd, "", nodeErr.cause)
		switch {
		case allErrs == nil:
			allErrs = err
		case allErrs.Error() != err.Error(): // Nodes often fail for the same reason.
			allErrs = fmt.Errorf("%w; %w", allErrs, err) // errors.Join would produce several lines.
		}
	}
	return savedBackup{}, allErrs
}

// saveFromNode downloads one backup from a node and writes it to the destination. It returns a *downloadError if
// the node was at fault, so that the caller can try another node.
func (b *backupCommand) saveFromNode(cmd *cobra.Command, node *admin.Client) (savedBackup, error) {
	download, err := startBackupDownload(cmd.Context(), node)
	if err != nil {
		return savedBackup{}, err
	}
	defer download.close()
	progressBar := newProgressReader(cmd, download)
	defer progressBar.clear()
	if b.destination == "-" {
		// This failure is not a downloadError, because another node cannot continue a partly written stream.
		if _, err := io.Copy(cmd.OutOrStdout(), progressBar); err != nil {
			return savedBackup{}, errors.New("the backup is incomplete and cannot be restored: " + err.Error())
		}
		return savedBackup{}, nil
	}
	path := b.destination
	if b.destinationIsDir {
		path = filepath.Join(b.destination, backupFileName(time.Now(), download.backup.ClusterID))
	}
	if err := saveFileAtomically(path, progressBar, nil); err != nil {
		return savedBackup{}, fmt.Errorf("the backup was not saved: %w", err)
	}
	return savedBackup{path, progressBar.bytesRead, download.backup.ClusterID}, nil
}

func newBackupVerifyCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "verify FILE|DIR",
		Short: "Verify a backup offline",
		Long: `Read a whole backup and run the same checks as a restore: that no data is corrupt or
missing, and that the stock balances across all shards. The command does not need a
running cluster. It needs as much memory as the largest shard.

Given a directory, the command verifies the newest backup of each cluster in it.

The exit code is 1 if a backup cannot be restored or if there is no backup, so you
can run the command as a scheduled check.`,
		Example: "  stockade backup verify /var/backups/stockade.backup\n  stockade backup verify /var/backups",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if info, err := os.Stat(args[0]); err != nil || !info.IsDir() {
				return verifyBackup(cmd, args[0], args[0])
			}
			newest, err := newestBackupPerCluster(args[0])
			if err != nil {
				return err
			}
			for _, name := range newest {
				if err := verifyBackup(cmd, name, name); err != nil {
					return err
				}
			}
			return nil
		},
	}
	cmd.Flags().Bool("json", false, "print the backup's summary as JSON")
	cmd.ValidArgsFunction = completeFiles
	return cmd
}

// verifyBackup reads the whole backup at path, checks it and prints a summary. The summary and errors call the file
// displayName, which differs from path for a temporary file.
func verifyBackup(cmd *cobra.Command, path, displayName string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }()
	progressBar := newProgressReader(cmd, file)
	defer progressBar.clear()
	header, totals, err := raftfsm.VerifyBackup(progressBar, nil)
	if err != nil {
		return fmt.Errorf("%s: %w", displayName, err)
	}
	progressBar.clear()
	summary := verifiedBackup{displayName, inspect.SummarizeBackup(&header, totals)}
	return printDocument(cmd, summary, func(w io.Writer, v verifiedBackup) {
		fmt.Fprintf(w, "file\t%s\n", v.File)
		showVerifiedBackup(w, v.Backup)
	})
}

// verifiedBackup is the summary of a backup file that passed verification.
type verifiedBackup struct {
	File string `json:"file"`
	*inspect.Backup
}

// showVerifiedBackup prints the summary of a verified backup.
func showVerifiedBackup(w io.Writer, backup *inspect.Backup) {
	fmt.Fprintf(w, "status\tintact and balanced\n")
	fmt.Fprintf(w, "taken at\t%s\n", backup.TakenAt.Format(time.RFC3339))
	fmt.Fprintf(w, "cluster\t%s, version %s\n", backup.ClusterID, backup.StockadeVersion)
	fmt.Fprintf(w, "SKUs\t%d, with %d units\n", backup.SKUs, backup.OnHandUnits)
	fmt.Fprintf(w, "open reservations\t%d\n", backup.OpenReservations)
	fmt.Fprintf(w, "restore requires\t--shards %d --retention %s\n", backup.Shards, backup.Retention)
}

func newRestoreCommand() *cobra.Command {
	cmd := withAPIFlags(&cobra.Command{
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
as soon as the restore completes.

The command has no time limit. It prints its progress, unless you pass --json.

If a restore fails partway, the cluster sells nothing until you repeat the restore
successfully.`,
		Example: "  stockade restore stockade.backup --ops-url http://10.0.0.1:8401",
		Args:    cobra.ExactArgs(1),
	})
	cmd.ValidArgsFunction = completeFiles
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		file, err := os.Open(args[0])
		if err != nil {
			return err
		}
		defer func() { _ = file.Close() }()
		client, err := newAdminClient(cmd)
		if err != nil {
			return err
		}
		progressBar := newProgressReader(cmd, file)
		defer progressBar.clear()
		stopProgress := func() {}
		if !wantsJSON(cmd) {
			stopProgress = showRestoreProgress(cmd.Context(), cmd.OutOrStdout(), client)
		}
		body, err := client.Do(cmd.Context(), admin.Request{Method: http.MethodPost, Path: "/v1/cluster/restore", Body: progressBar})
		stopProgress()
		if err != nil {
			return translateError(cmd, "", err)
		}
		progressBar.clear()
		return printResponse(cmd, body, func(w io.Writer, r *api.Restored) {
			showRestoreResult(w, r)
			showSalesAfterRestore(cmd, w, r)
		})
	}
	return markDestructive(cmd)
}

func showRestoreResult(w io.Writer, r *api.Restored) {
	fmt.Fprintf(w, "Restored %s with %s and %s.\nMISSING: all changes since %s.\n"+
		"Backups do not contain API tokens. Create them again with \"stockade token create\", including the token for Prometheus.\n"+
		"Update the Prometheus targets with the addresses of the new nodes.\n",
		wording.Count(r.SKUs, "SKU"), wording.Count(r.OnHand, "unit"), wording.Count(r.Reservations, "open reservation"), r.TakenAt)
}

// showSalesAfterRestore prints whether the restored cluster is selling. The response to a restore does not say
// whether all sales are stopped, so this takes another request.
func showSalesAfterRestore(cmd *cobra.Command, w io.Writer, r *api.Restored) {
	cluster, err := fetchJSON[api.Cluster](cmd, admin.Request{Method: http.MethodGet, Path: "/v1/cluster"})
	switch {
	case err != nil: // The restore itself has succeeded.
		fmt.Fprintln(w, "To check whether sales are running, run: stockade cluster status")
	case cluster.SalesStopped != nil:
		showSalesState(w, cluster.SalesStopped)
	default:
		fmt.Fprintf(w, "Sales resumed at %s.\n", r.RestoredAt)
	}
}

// progressReader is an io.Reader that shows on a terminal how many bytes have been read.
type progressReader struct {
	io.Reader
	terminal   io.Writer // Nil if standard error is not a terminal.
	bytesRead  int64
	nextUpdate time.Time
}

func newProgressReader(cmd *cobra.Command, r io.Reader) *progressReader {
	p := &progressReader{Reader: r}
	if isTerminal(cmd.ErrOrStderr()) {
		p.terminal = unprotected(cmd.ErrOrStderr())
	}
	return p
}

// Read implements io.Reader.
func (p *progressReader) Read(b []byte) (int, error) {
	n, err := p.Reader.Read(b)
	p.bytesRead += int64(n)
	if now := time.Now(); p.terminal != nil && now.After(p.nextUpdate) {
		p.nextUpdate = now.Add(progressRedrawInterval)
		fmt.Fprintf(p.terminal, "\r\x1b[K%s", wording.Size(p.bytesRead))
	}
	if err != nil {
		p.clear()
	}
	return n, err
}

// clear erases the progress display and disables further updates.
func (p *progressReader) clear() {
	if p.terminal != nil {
		fmt.Fprint(p.terminal, "\r\x1b[K")
		p.terminal = nil
	}
}
