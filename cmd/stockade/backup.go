package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/admin"
	"stockade/cmd/stockade/inspect"
	"stockade/cmd/stockade/settings"
	"stockade/raftfsm"
	"stockade/router/api"
)

const (
	// progressEvery is how often a terminal shows how far it is.
	progressEvery = 200 * time.Millisecond
	// minEvery keeps a schedule from being one backup after the other.
	minEvery = time.Second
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

  - A file. The file appears only when the backup is complete.
  - A directory. The command creates a file whose name contains the time and the
    cluster ID.
  - "-" for standard output.

With --every, the command takes backups on a schedule until you stop it. With
--keep, it deletes this cluster's oldest backups from the directory. It leaves
backups of other clusters and unrelated files alone.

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
	cmd.Flags().StringVar(&b.to, "to", ".", "`PLACE` to write the backup to: a file, a directory, or - for standard output")
	cmd.Flags().Var((*settings.Span)(&b.every), "every", "take a backup at this `INTERVAL`, such as 5m")
	cmd.Flags().IntVar(&b.keep, "keep", 0, "`NUMBER` of backups to keep in the directory (default: all)")
	cmd.Flags().Bool("json", false, "print the result as JSON")
	destructiveFlags(cmd, "keep")
	settings.AddFlags(cmd, settings.ForCommands)
	_ = cmd.RegisterFlagCompletionFunc("to", completeFiles)
	cmd.AddCommand(newVerifyCommand())
	return cmd
}

// backupCommand saves backups.
type backupCommand struct {
	to    string
	every time.Duration
	keep  int
	dir   bool // to is a directory
}

func (b *backupCommand) run(cmd *cobra.Command, args []string) error {
	if len(args) > 0 {
		if cmd.Flags().Changed("to") {
			return usagef(cmd, "two destinations given (%s and --to %s): pass only one", args[0], b.to)
		}
		b.to = args[0]
	}
	info, err := os.Stat(b.to)
	b.dir = err == nil && info.IsDir()
	switch {
	case b.every != 0 && b.every < minEvery:
		return usagef(cmd, "--every %v is too short: the minimum is %v", b.every, minEvery)
	case b.keep < 0:
		return usagef(cmd, "invalid value %d for --keep: must be a positive number", b.keep)
	case !b.dir && (b.every != 0 || b.keep != 0):
		return usagef(cmd, "--every and --keep require an existing directory as the destination, and %s is not one", b.to)
	case b.to == "-" && wantsJSON(cmd):
		return usagef(cmd, "--json cannot be used when the backup is written to standard output")
	}
	if b.every == 0 {
		return b.saveOnce(cmd)
	}
	if _, err := clientFor(cmd); err != nil { // it would fail each time
		return err
	}
	tick := time.NewTicker(b.every)
	defer tick.Stop()
	for {
		if err := b.saveOnce(cmd); err != nil && cmd.Context().Err() == nil {
			fmt.Fprintf(cmd.ErrOrStderr(), "stockade: backup failed at %s: %v\n", time.Now().Format(time.RFC3339), err)
		}
		select {
		case <-tick.C:
		case <-cmd.Context().Done():
			return nil
		}
	}
}

// saved says where a backup is.
type saved struct {
	File      string `json:"file"`
	Bytes     int64  `json:"bytes"`
	ClusterID string `json:"cluster_id"`
}

// saveOnce takes a backup from the first node that gives all of it, and removes old ones.
func (b *backupCommand) saveOnce(cmd *cobra.Command) error {
	client, err := clientFor(cmd) // each time: its token and certificate may have been renewed
	if err != nil {
		return err
	}
	done, err := b.saveFromAny(cmd, client.Each())
	if err != nil || b.to == "-" {
		return err
	}
	if err := output(cmd, done, func(w io.Writer, s saved) { fmt.Fprintf(w, "Saved %s to %s\n", size(s.Bytes), s.File) }); err != nil {
		return err
	}
	if b.keep == 0 {
		return nil
	}
	if err := removeOldBackups(done.File, done.ClusterID, b.keep); err != nil {
		return fmt.Errorf("the backup was saved, but older backups could not be deleted: %w", err)
	}
	return nil
}

func (b *backupCommand) saveFromAny(cmd *cobra.Command, nodes []*admin.Client) (saved, error) {
	var failed error
	for _, node := range nodes {
		done, err := b.save(cmd, node)
		var other *nodeError
		if !errors.As(err, &other) || cmd.Context().Err() != nil {
			return done, err
		}
		err = translate(cmd, "", other.reason)
		switch {
		case failed == nil:
			failed = err
		case failed.Error() != err.Error(): // all may miss the same shard
			failed = fmt.Errorf("%w; %w", failed, err) // in one line
		}
	}
	return saved{}, failed
}

// save takes one backup from a node. A *nodeError says that another one may do better.
func (b *backupCommand) save(cmd *cobra.Command, node *admin.Client) (saved, error) {
	sent, err := askForBackup(cmd.Context(), node)
	if err != nil {
		return saved{}, err
	}
	defer sent.close()
	shown := newProgress(cmd, sent)
	defer shown.clear()
	if b.to == "-" {
		if _, err := io.Copy(cmd.OutOrStdout(), shown); err != nil { // no other node can go on in the middle
			return saved{}, fmt.Errorf("the backup is incomplete and cannot be restored: %w", err)
		}
		return saved{}, nil
	}
	path := b.to
	if b.dir {
		path = filepath.Join(b.to, backupName(time.Now(), sent.clusterID))
	}
	if err := saveFile(path, shown, nil); err != nil {
		return saved{}, cmp.Or(sent.failed, fmt.Errorf("the backup was not saved: %w", err))
	}
	return saved{path, shown.n, sent.clusterID}, nil
}

func newVerifyCommand() *cobra.Command {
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
				return verify(cmd, args[0], args[0])
			}
			newest, err := newestBackups(args[0])
			if err != nil {
				return err
			}
			for _, name := range newest {
				if err := verify(cmd, name, name); err != nil {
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

// verify reads a backup to its end, and shows what is in it. name is what the file is called, or will be.
func verify(cmd *cobra.Command, path, name string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }()
	shown := newProgress(cmd, file)
	defer shown.clear()
	h, all, err := raftfsm.VerifyBackup(shown, nil)
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	shown.clear()
	return output(cmd, verified{name, inspect.BackupOf(&h, all)}, func(w io.Writer, v verified) {
		fmt.Fprintf(w, "file\t%s\n", v.File)
		showBackup(w, v.Backup)
	})
}

// verified is a backup that can be restored.
type verified struct {
	File string `json:"file"`
	*inspect.Backup
}

// showBackup prints what a backup says of itself.
func showBackup(w io.Writer, c *inspect.Backup) {
	fmt.Fprintf(w, "status\tintact and balanced\n")
	fmt.Fprintf(w, "taken at\t%s\n", c.TakenAt.Format(time.RFC3339))
	fmt.Fprintf(w, "cluster\t%s, version %s\n", c.ClusterID, c.Version)
	fmt.Fprintf(w, "SKUs\t%d, with %d units\n", c.SKUs, c.Units)
	fmt.Fprintf(w, "open reservations\t%d\n", c.Reservations)
	fmt.Fprintf(w, "restore requires\t--shards %d --retention %s\n", c.Shards, c.Retention)
}

func newRestoreCommand() *cobra.Command {
	cmd := withAPI(&cobra.Command{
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

Sales resume as soon as the restore completes, even if they were stopped when the
backup was taken. To prevent that, first run "stockade cluster stop-sales" on the
new cluster.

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
		client, err := clientFor(cmd)
		if err != nil {
			return err
		}
		shown := newProgress(cmd, file)
		defer shown.clear()
		body, err := client.Do(cmd.Context(), admin.Request{Method: http.MethodPost, Path: "/v1/cluster/restore", Body: shown})
		if err != nil {
			return translate(cmd, "", err)
		}
		shown.clear()
		return printAnswer(cmd, body, func(w io.Writer, r *api.Restored) {
			showRestored(w, r)
			showSalesAfterRestore(cmd, w, r)
		})
	}
	return destructive(cmd)
}

func showRestored(w io.Writer, r *api.Restored) {
	fmt.Fprintf(w, "Restored %s with %s and %s.\nMISSING: all changes since %s.\n"+
		"Backups do not contain API tokens. Create them again with \"stockade token create\", including the token for Prometheus.\n"+
		"Update the Prometheus targets with the addresses of the new nodes.\n",
		plural(r.SKUs, "SKU"), plural(r.OnHand, "unit"), plural(r.Reservations, "open reservation"), r.TakenAt)
}

// showSalesAfterRestore reports whether the restored cluster is selling. The response to a restore does not say whether
// all sales are stopped, so this takes another request.
func showSalesAfterRestore(cmd *cobra.Command, w io.Writer, r *api.Restored) {
	cluster, err := answerTo[api.Cluster](cmd, admin.Request{Method: http.MethodGet, Path: "/v1/cluster"})
	switch {
	case err != nil: // the restore itself has succeeded
		fmt.Fprintln(w, "To check whether sales are running, run: stockade cluster status")
	case cluster.SalesStopped != nil:
		showSales(w, cluster.SalesStopped)
	default:
		fmt.Fprintf(w, "Sales resumed at %s.\n", r.RestoredAt)
	}
}

// progress shows on a terminal how much was read.
type progress struct {
	io.Reader
	terminal io.Writer // nil: there is none
	n        int64
	next     time.Time
}

func newProgress(cmd *cobra.Command, r io.Reader) *progress {
	p := &progress{Reader: r}
	if isTerminal(cmd.ErrOrStderr()) {
		p.terminal = cmd.ErrOrStderr()
	}
	return p
}

// Read implements io.Reader.
func (p *progress) Read(b []byte) (int, error) {
	n, err := p.Reader.Read(b)
	p.n += int64(n)
	if now := time.Now(); p.terminal != nil && now.After(p.next) {
		p.next = now.Add(progressEvery)
		fmt.Fprintf(p.terminal, "\r\x1b[K%s", size(p.n))
	}
	return n, err
}

// clear removes what was shown.
func (p *progress) clear() {
	if p.terminal != nil {
		fmt.Fprint(p.terminal, "\r\x1b[K")
		p.terminal = nil
	}
}

// size writes a number of bytes for people.
func size(n int64) string {
	switch {
	case n < 1e6:
		return fmt.Sprintf("%.1f kB", float64(n)/1e3)
	case n < 1e9:
		return fmt.Sprintf("%.1f MB", float64(n)/1e6)
	}
	return fmt.Sprintf("%.1f GB", float64(n)/1e9)
}
