package backupcmd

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
	"stockade/cmd/stockade/cli"
	"stockade/cmd/stockade/settings"
	"stockade/internal/wording"
	"stockade/router/api"
)

// minBackupInterval is the smallest value of --every. It prevents a schedule from taking backups continuously.
const minBackupInterval = time.Second

// NewBackupCommand returns the "stockade backup" command with its subcommands.
func NewBackupCommand() *cobra.Command {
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
then does the file appear. The backup then counts for monitoring, and older backups
are deleted.

The command replaces only an empty file or a backup of the same cluster. It keeps
any other file under a name that starts with "kept-", and prints a warning. It
fails if the file belongs to a node.

With --every, the command takes backups on a schedule until you stop it. With
--keep, it deletes this cluster's oldest backups from the directory. It leaves
backups of other clusters and unrelated files alone. It warns if the disk is too
small for the number of backups to keep.

Any node can serve a backup. If you list several nodes in --ops-url, the command
tries them in order until one sends a complete backup. Given a standalone router,
it tries the admin ports of the nodes that the router lists.

If a shard has no leader because the data files of running nodes were removed or
replaced, the command saves the data that the nodes have in memory. It fails if too
few of those nodes remain to prove that no acknowledged write is missing. Pass
--allow-incomplete to save the remaining data anyway.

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
	cmd.Flags().BoolVar(&b.allowsIncomplete, "allow-incomplete", false, "save a backup that may lack acknowledged writes")
	cmd.Flags().Bool("json", false, "print the result as JSON")
	cli.MarkFlagsDestructive(cmd, "keep")
	settings.AddFlags(cmd, settings.ForClientCommands)
	_ = cmd.RegisterFlagCompletionFunc("to", cli.CompleteFiles)
	cmd.AddCommand(newBackupVerifyCommand())
	return cmd
}

// backupCommand holds the flags of "stockade backup".
type backupCommand struct {
	destination      string
	interval         time.Duration
	keepCount        int
	allowsIncomplete bool
	destinationIsDir bool
}

func (b *backupCommand) run(cmd *cobra.Command, args []string) error {
	if len(args) > 0 {
		if cmd.Flags().Changed("to") {
			return cli.UsageErrorf(cmd, "two destinations given (%s and --to %s): pass only one", args[0], b.destination)
		}
		b.destination = args[0]
	}
	info, err := os.Stat(b.destination)
	b.destinationIsDir = err == nil && info.IsDir()
	switch {
	case b.destination == "":
		return cli.UsageErrorf(cmd, "the destination is empty: name a file or a directory")
	case b.interval != 0 && b.interval < minBackupInterval:
		return cli.UsageErrorf(cmd, "--every %v is too short: the minimum is %v", b.interval, minBackupInterval)
	case b.keepCount < 0:
		return cli.UsageErrorf(cmd, "invalid value %d for --keep: must be a positive number", b.keepCount)
	case !b.destinationIsDir && (b.interval != 0 || b.keepCount != 0):
		return cli.UsageErrorf(cmd, "--every and --keep require an existing directory as the destination, and %s is not one", b.destination)
	case b.allowsIncomplete && (b.interval != 0 || b.keepCount != 0):
		return cli.UsageErrorf(cmd, "--allow-incomplete cannot be used with --every or --keep, because incomplete backups would replace complete ones")
	case b.destination == "-" && cli.WantsJSON(cmd):
		return cli.UsageErrorf(cmd, "--json cannot be used when the backup is written to standard output")
	}
	if b.interval == 0 {
		return b.saveAndPrune(cmd)
	}
	// Invalid settings would make every scheduled backup fail, so report them now.
	if _, err := cli.NewAdminClient(cmd); err != nil {
		return err
	}
	tick := time.NewTicker(b.interval)
	defer tick.Stop()
	for {
		// The command does not end by itself, so no warning can wait for its end.
		if err := cli.FlushWarnings(cmd, b.saveAndPrune(cmd)); err != nil && cmd.Context().Err() == nil {
			fmt.Fprintf(cmd.ErrOrStderr(), "stockade: backup failed at %s: %v\n", cli.FormatLocalTime(api.TimeOf(time.Now())), err)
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
	client, err := cli.NewAdminClient(cmd)
	if err != nil {
		return err
	}
	// A job that can store nothing should not make the cluster take a backup.
	if b.destination != "-" {
		if err := CheckDestination(b.pathFor("")); err != nil {
			return fmt.Errorf("the backup was not saved: %w", err)
		}
	}
	backup, err := saveFromAny(cmd, client, b.saveFromNodeOrRouter)
	if err != nil || b.destination == "-" {
		return err
	}
	show := func(w io.Writer, s savedBackup) { fmt.Fprintf(w, "Saved %s to %s\n", wording.Size(s.Bytes), s.File) }
	if err := cli.PrintDocument(cmd, backup, show); err != nil {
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

// saveFunc saves a backup from one admin port. It returns a *downloadError if another port is worth trying.
type saveFunc func(*cobra.Command, *admin.Client) (savedBackup, error)

// saveFromAny tries a client's URLs in order until one yields a complete backup. If all fail, the returned *downloadError
// combines their errors.
func saveFromAny(cmd *cobra.Command, client *admin.Client, save saveFunc) (savedBackup, error) {
	var allErrs error
	for _, node := range client.SplitByURL() {
		backup, err := save(cmd, node)
		nodeErr, ok := errors.AsType[*downloadError](err)
		if !ok || cmd.Context().Err() != nil {
			return backup, err
		}
		err = cli.TranslateError(cmd, "", nodeErr.cause)
		switch {
		case allErrs == nil:
			allErrs = err
		case allErrs.Error() != err.Error(): // Nodes often fail for the same reason.
			allErrs = fmt.Errorf("%w; %w", allErrs, err) // errors.Join would produce several lines.
		}
	}
	return savedBackup{}, &downloadError{allErrs}
}

// saveFromNodeOrRouter is like saveFromNode, but turns to the cluster's nodes if the process is a standalone router.
func (b *backupCommand) saveFromNodeOrRouter(cmd *cobra.Command, process *admin.Client) (savedBackup, error) {
	backup, err := b.saveFromNode(cmd, process)
	if !admin.IsPathNotFound(err) {
		return backup, err
	}
	nodes, err := process.FindNodes(cmd.Context())
	if err != nil {
		return savedBackup{}, &downloadError{err}
	}
	return saveFromAny(cmd, nodes, b.saveFromNode)
}

// saveFromNode downloads one backup from a node and writes it to the destination. It returns a *downloadError if
// the node was at fault, so that the caller can try another node.
func (b *backupCommand) saveFromNode(cmd *cobra.Command, node *admin.Client) (savedBackup, error) {
	download, err := startBackupDownload(cmd.Context(), node, b.newRequest())
	if err != nil {
		return savedBackup{}, err
	}
	defer download.close()
	if download.backup.MayBeIncomplete {
		takenAt := cli.FormatLocalTime(api.TimeOf(download.backup.TakenAt))
		fmt.Fprintf(cmd.ErrOrStderr(), "Warning: the backup from %s may lack writes since %s.\n", node, takenAt)
	}
	progressBar := cli.NewProgressReader(cmd, download)
	defer progressBar.Clear()
	if b.destination == "-" {
		if err := cli.MakeOutputPrivate(cmd.OutOrStdout()); err != nil {
			return savedBackup{}, fmt.Errorf("the backup was not saved, because %w", err)
		}
		// This failure is not a downloadError, because another node cannot continue a partly written stream.
		if _, err := io.Copy(cmd.OutOrStdout(), progressBar); err != nil {
			return savedBackup{}, errors.New("the backup is incomplete and cannot be restored: " + err.Error())
		}
		return savedBackup{}, nil
	}
	clusterID := download.backup.ClusterID
	path := b.pathFor(clusterID)
	whenComplete := func(string) error { return keepUnlessBackupOf(cmd, path, clusterID) }
	if err := cli.SaveFileAtomically(path, progressBar, whenComplete); err != nil {
		return savedBackup{}, fmt.Errorf("the backup was not saved: %w", err)
	}
	if err := download.acknowledge(cmd.Context()); err != nil {
		cli.Warn(cmd, "the backup was saved, but monitoring will not count it, because %s has not received the acknowledgment: %v", node, err)
	}
	return savedBackup{path, progressBar.BytesRead, clusterID}, nil
}

// newRequest returns the request for a backup. The command cannot know whether its standard output is stored, so such a
// backup counts when it is sent.
func (b *backupCommand) newRequest() admin.Request {
	request := admin.Request{Method: http.MethodGet, Path: "/v1/cluster/backup"}
	if b.allowsIncomplete {
		request.Query = map[string]string{"allow_incomplete": "1"}
	}
	if b.destination != "-" {
		request.Header = map[string]string{api.HeaderWillAcknowledge: "true"}
	}
	return request
}

// pathFor returns the file for a backup of a cluster that is taken now.
func (b *backupCommand) pathFor(clusterID string) string {
	if b.destinationIsDir {
		return filepath.Join(b.destination, backupFileName(time.Now(), clusterID))
	}
	return b.destination
}

// keepUnlessBackupOf moves the file at path out of the way, unless it is empty or a backup of the given cluster.
func keepUnlessBackupOf(cmd *cobra.Command, path, clusterID string) error {
	header := ReadHeader(path)
	if !HasContent(path) || header != nil && header.ClusterID == clusterID {
		return nil
	}
	label, content, advice := "", "not a readable backup", "The next such file replaces the kept one."
	if header != nil {
		label = shortClusterID(header.ClusterID)
		content = "a backup of another cluster, " + header.ClusterID
		advice = "To verify or restore that backup, use the kept file."
	}
	kept, err := Keep(path, label)
	if kept != "" {
		cli.Warn(cmd, "%s was %s, and is kept as %s. %s", path, content, kept, advice)
	}
	return err
}
