package backupcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/cli"
	"stockade/cmd/stockade/reentry"
	"stockade/cmd/stockade/reentry/missing"
	"stockade/internal/sleep"
)

// reenterProgressInterval is how often "stockade reenter" prints its progress.
const reenterProgressInterval = 2 * time.Second

// reenterCommand has the state that the preview and the run of "stockade reenter" share.
type reenterCommand struct {
	idFile     string
	progress   reentry.Progress
	plan       *reentry.Plan // It is nil until prepare succeeds.
	earlierIDs []reentry.OrderIDs
}

// NewReenterCommand returns the "stockade reenter" command.
func NewReenterCommand() *cobra.Command {
	c := new(reenterCommand)
	cmd := cli.WithAPIFlags(&cobra.Command{
		Use:     "reenter BACKUP FILE...",
		Short:   "Re-enter the changes that a restored backup lacks",
		GroupID: "use",
		Long: `Re-enter the orders, shipments, returns, restocks, adjustments and erasures that a
restored backup lacks. Other changes of orders and SKUs are only listed, as are open
waitlist entries and offers. Other unpaid reservations are lost, and are not listed.

BACKUP is the file that you restored. Each FILE is the file of an event exporter, a
list from "stockade cluster recover", or your own list in the same format. Sales
must be stopped, and the backup must be newer than the return window.

An order keeps its ID if the backup has it, or has its reservation open and unchanged.
Other orders get new IDs. The ID file has the old and the new ID of each order.

Orders are entered regardless of the sale's policy, and count toward their buyers'
limits. If units are missing, the command cancels unpaid reservations of that SKU,
first those that the files show as ended.

The command lists each line that it cannot re-enter, and pauses the SKUs of that
line. It also pauses each SKU whose stock differs from the source, and reports any
gap in the files, even of one line. In these cases, the exit code is 1. A preview
with --dry-run lists the gaps too, but exits with code 0.

The command never resumes sales. "stockade cluster resume-sales" fails until a run
has found changes after the backup, and no gap. The command cannot notice that the
newest file is absent or shortened, so compare the end that it prints with your own
records. Your own list does not move that end, and closes no gap.

Stock changes get new idempotency keys. Do not let a feed or an import send them
again, because they would apply twice.

If the command is interrupted, run it again with the same files. It applies nothing
twice. On a terminal, it first shows a preview and asks for confirmation.`,
		Example: "  stockade reenter stockade.backup events.jsonl --dry-run\n" +
			"  stockade reenter recovered.backup recovered.backup.*.jsonl",
		Args: cobra.MinimumNArgs(2),
		RunE: c.run,
	})
	cmd.Flags().StringVar(&c.idFile, "ids", "", "write the old and new order IDs to this `FILE` (default BACKUP-ids.jsonl)")
	cmd.ValidArgsFunction = cli.CompleteFiles
	return cli.WithPreview(cmd, c.preview)
}

// prepare reads all files and checks the cluster, unless the preview has done so. It changes nothing.
func (c *reenterCommand) prepare(cmd *cobra.Command, args []string) error {
	if c.plan != nil {
		return nil
	}
	if err := cli.CheckBackupPath(cmd, args[0]); err != nil {
		return err
	}
	if c.idFile == "" {
		c.idFile = args[0] + "-ids.jsonl"
	}
	if err := cli.CheckReplaceable(c.idFile); err != nil {
		return err
	}
	client, err := cli.NewAdminClient(cmd)
	if err != nil {
		return err
	}
	// A wrong address or token is reported before the files are read, which can take minutes.
	if _, err := cli.FetchClusterSettings(cmd); err != nil {
		return err
	}
	stopProgress := c.showProgress(cmd)
	defer stopProgress()
	changes, err := missing.Read(cmd.Context(), args[0], args[1:], func(done, total int64) {
		c.progress.Set("Reading the files", done, total)
	})
	if err != nil {
		return fmt.Errorf("nothing was re-entered: %w", err)
	}
	now, err := cli.ServerTime(cmd)
	if err != nil {
		return err
	}
	plan, err := reentry.NewPlan(cmd.Context(), client, changes, now, &c.progress)
	if err != nil {
		return fmt.Errorf("nothing was re-entered: %w", err)
	}
	c.earlierIDs, err = reentry.ReadIDs(c.idFile, plan.ClusterID)
	if err != nil {
		return fmt.Errorf("nothing was re-entered: %w: move that file aside, or choose another with --ids", err)
	}
	c.plan = plan
	return nil
}

func (c *reenterCommand) preview(cmd *cobra.Command, w io.Writer, args []string) (cli.Preview, error) {
	if err := c.prepare(cmd, args); err != nil {
		return cli.Preview{}, err
	}
	preview := newReenterPreview(c.plan)
	preview.show(w)
	return cli.Preview{Phrase: "reenter", Document: preview}, nil
}

func (c *reenterCommand) run(cmd *cobra.Command, args []string) error {
	if err := c.prepare(cmd, args); err != nil {
		return err
	}
	if err := c.saveIDs(c.earlierIDs); err != nil { // This shows that the file is writable.
		return fmt.Errorf("nothing was re-entered: %w", err)
	}
	stopProgress := c.showProgress(cmd)
	report, ids, applyErr := c.plan.Apply(cmd.Context(), c.earlierIDs)
	stopProgress()
	saveErr := c.saveIDs(ids)
	if applyErr != nil {
		return applyErr
	}
	if saveErr != nil {
		return errors.New(saveErr.Error() + ", and run the command again, which applies nothing twice")
	}
	result := newReenterResult(report, c.plan.Changes, c.idFile)
	if err := cli.PrintDocument(cmd, result, showReenterResult); err != nil {
		return err
	}
	if !result.IsComplete {
		return cli.ErrAlreadyReported
	}
	return nil
}

func (c *reenterCommand) saveIDs(ids []reentry.OrderIDs) error {
	if err := cli.SaveFileAtomically(c.idFile, reentry.EncodeIDs(ids), nil); err != nil {
		return fmt.Errorf("cannot save %s: %w: choose another file with --ids", c.idFile, err)
	}
	return nil
}

// showProgress prints a line on standard error whenever the progress has changed, unless the user passed --json. Its
// goroutine runs until stop is called.
func (c *reenterCommand) showProgress(cmd *cobra.Command) (stop func()) {
	if cli.WantsJSON(cmd) {
		return func() {}
	}
	ctx, cancel := context.WithCancel(cmd.Context())
	var printing sync.WaitGroup
	printing.Go(func() {
		shown := ""
		for sleep.For(ctx, reenterProgressInterval) {
			step, percent := c.progress.Read()
			if line := fmt.Sprintf("%s: %d%%", step, percent); step != "" && line != shown {
				shown = line
				fmt.Fprintln(cmd.ErrOrStderr(), line)
			}
		}
	})
	return func() {
		cancel()
		printing.Wait()
	}
}
