package diagnosecmd

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/cli"
	"stockade/cmd/stockade/commands/backupcmd"
	"stockade/cmd/stockade/inspect"
	"stockade/internal/wording"
)

// NewInspectCommand returns the "stockade inspect" command.
func NewInspectCommand() *cobra.Command {
	var entries, skus bool
	cmd := &cobra.Command{
		Use:     "inspect PATH",
		Short:   "Inspect a data directory or backup and check its integrity",
		GroupID: "use",
		Long: `Show the contents of a node's data directory or of a backup, and check their
integrity. The command does not modify any files.

PATH is one of these:

  - A data directory. The command shows the node's identity, write-ahead log and
    snapshots.
  - A segment of the write-ahead log: DATA_DIR/journal/*.log
  - A snapshot: DATA_DIR/shards/*/snapshots/*/state.bin
  - A backup file.

If data is corrupt, the command names the file, explains what to do and exits with
code 1. It does not read the write-ahead log of a running node, because that log is
still changing.`,
		Example: `  stockade inspect /var/lib/stockade
  stockade inspect /var/lib/stockade/journal/000001.log --entries
  stockade inspect /var/backups/stockade.backup --skus`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: cli.CompleteFiles,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := cli.CheckBackupPath(cmd, args[0]); err != nil {
				return err
			}
			x, err := inspect.Read(args[0], entries, skus)
			if err != nil {
				return err
			}
			err = cli.PrintDocument(cmd, x, showInspection)
			if err == nil && len(x.Damage) > 0 {
				err = cli.ErrAlreadyReported
			}
			return err
		},
	}
	cmd.Flags().BoolVar(&entries, "entries", false, "list every entry of a log segment, including entries that were later overwritten or discarded")
	cmd.Flags().BoolVar(&skus, "skus", false, "list the stock levels of each SKU in a snapshot or backup")
	cmd.Flags().Bool("json", false, "print the result as JSON")
	return cmd
}

// showInspection prints the result of "stockade inspect", with one table for each kind of content.
func showInspection(w io.Writer, x *inspect.Contents) {
	if x.Node != nil {
		showInspectedNode(w, x.Node)
	}
	if x.Backup != nil {
		backupcmd.ShowSummary(w, x.Backup)
	}
	cli.ShowTable(w, "SHARD\tTERM\tVOTE\tENTRIES\tENTRY TERMS", x.Shards, func(s *inspect.Shard) string {
		vote := "none"
		if s.VotedFor != "" {
			vote = fmt.Sprintf("%s in term %d", s.VotedFor, s.VotedTerm)
		}
		if s.MovedAway {
			vote = "not voting: the replica has moved to another node"
		} else if s.VotesWithheld {
			vote = "not voting: the replica is being rebuilt"
		}
		return fmt.Sprintf("%d\t%d\t%s\t%d to %d\t%d to %d", s.Shard, s.Term, vote, s.FirstIndex, s.LastIndex, s.FirstTerm, s.LastTerm)
	})
	cli.ShowTable(w, "SHARD\tSNAPSHOT UP TO\tWRITTEN\tBYTES\tFILE", x.Snapshots, func(s *inspect.Snapshot) string {
		return fmt.Sprintf("%d\t%d (term %d)\t%v ago\t%d\t%s", s.Shard, s.LastLogIndex, s.Term, time.Since(s.Written).Round(time.Second), s.Size, s.Path)
	})
	cli.ShowTable(w, "SEGMENT\tBYTES\tUSED\tFRAMES\tENTRIES", x.Segments, func(s *inspect.Segment) string {
		spare := ""
		if s.Unused {
			spare = " (spare)"
		}
		return fmt.Sprintf("%s%s\t%d\t%d\t%d\t%d", s.Path, spare, s.Size, s.UsedBytes, s.Frames, s.SegmentStats.Entries)
	})
	cli.ShowTable(w, "SHARD\tENTRY\tTERM\tTYPE\tCOMMANDS", x.LogEntries, func(e *inspect.Entry) string {
		var words []string
		for _, kind := range slices.Sorted(maps.Keys(e.CommandCountsByKind)) {
			words = append(words, fmt.Sprintf("%d %s", e.CommandCountsByKind[kind], kind))
		}
		return fmt.Sprintf("%d\t%d\t%d\t%s\t%s", e.Shard, e.Index, e.Term, e.Type, strings.Join(words, ", "))
	})
	cli.ShowTable(w, "SKU\tAVAILABLE\tRESERVED\tCOMMITTED\tIN TRANSIT\tSAFETY STOCK", x.SKUs, func(s *inspect.SKU) string {
		available := cli.FormatStock(s.Available, s.Tracked)
		return fmt.Sprintf("%s\t%s\t%d\t%d\t%d\t%d", s.SKU, available, s.Reserved, s.Committed, s.InTransit, s.SafetyStock)
	})
	for _, damage := range x.Damage {
		fmt.Fprintf(w, "\n%s\n", damage)
	}
}

func showInspectedNode(w io.Writer, n *inspect.Node) {
	fmt.Fprintf(w, "node\t%s (%s), created %s\n", n.ID, n.Incarnation, n.Created)
	if n.RemovalReason != "" {
		fmt.Fprintf(w, "removed\t%s\n", n.RemovalReason)
	}
	if n.LockHolderPID != "" {
		fmt.Fprintf(w, "running\tas process %s; the write-ahead log was not read\n", n.LockHolderPID)
	}
	if c := n.Cluster; c != nil {
		fmt.Fprintf(w, "cluster\t%s, formed %s\n", c.ID, cli.FormatLocalTime(c.FormedAt))
		fmt.Fprintf(w, "format version\t%d\n", c.Format)
		fmt.Fprintf(w, "shards\t%d with %s each\n", c.Shards, wording.Count(c.ReplicasPerShard, "replica"))
		fmt.Fprintf(w, "retention period\t%v\n", time.Duration(c.RetentionSeconds)*time.Second)
		fmt.Fprintf(w, "members\t%s\n", strings.Join(c.Members, ", "))
	} else {
		fmt.Fprintf(w, "cluster\tnot formed yet\n")
	}
}
