package clustercmd

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/admin"
	"stockade/cmd/stockade/cli"
	"stockade/internal/wording"
	"stockade/router/api"
	"stockade/router/diagnose"
)

// NewCommand returns the "stockade cluster" command with its subcommands.
func NewCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:        "cluster",
		SuggestFor: []string{"status", "nodes"},
		Short:      "Show cluster status and manage nodes",
		GroupID:    "use",
		Long: `Show the status of a running cluster and manage its nodes. Most of these commands
call the admin API of any node. Set its address with --ops-url or STOCKADE_OPS_URL.

There is no command for adding a node. Start the new node with "stockade node" and
a new --id. Pass either --join with the gossip address of any member, or the same
--initial-cluster as on the other nodes.`,
		Example: `  stockade cluster status
  stockade cluster drain b --wait
  stockade cluster remove b --wait
  stockade cluster replace c`,
	}
	cmd.AddCommand(newNodeAdminCommands()...)
	cmd.AddCommand(newStopAndResumeSalesCommands()...)
	cmd.AddCommand(newSetReturnWindowCommand(), newSplitCommand(), newUpgradeCommand(), newPostponeUpgradeCommand())
	cmd.AddCommand(newAdvanceTimeCommand(), newGossipKeysCommand(), newRecoverCommand())
	return cmd
}

// newNodeAdminCommands returns the "stockade cluster" subcommands that show or change nodes and shard leadership.
func newNodeAdminCommands() []*cobra.Command {
	return []*cobra.Command{
		newClusterStatusCommand(),
		newDrainCommand(),
		newNodeOperationCommand("undrain", "Allow a drained node to lead shards again", `Allow a drained node to lead shards again.

This command also cancels "stockade cluster replace" if the replacement node has
not joined yet.`, http.MethodPost, "/undrain"),
		withRemovalPreview(newNodeOperationCommand("remove", "Remove a node from the cluster permanently", `Remove a node from the cluster permanently. Its replicas move to other nodes. The
node then hands over its sales history and audit records, and exits. Delete its
data directory afterward, because it still contains buyer IDs.

You can also remove a node that is not running. Reports and the audit log then lose
the data that no other node has.

The remaining nodes must be able to hold all replicas. If they cannot, and the node
has lost its disk, use "stockade cluster replace" instead.

This cannot be undone. On a terminal, the command shows which replicas will move,
how much memory their new nodes will use, and whether the cluster will survive the
loss of a zone. It then asks for confirmation. A script gets only the warnings.`, http.MethodDelete, "")),
		newReplaceCommand(),
		newHandoffCommand(),
		{Use: "add", Short: "Explain how to add a node", Hidden: true, Args: cobra.ArbitraryArgs, RunE: func(cmd *cobra.Command, _ []string) error {
			return cli.UsageErrorf(cmd.Parent(), `there is no command for adding a node: start the new node with "stockade node --id NEW --join ADDR", where ADDR is the gossip address of any member`)
		}},
	}
}

// newReplaceCommand returns "stockade cluster replace". It names the cluster but does not prompt, because scripts that run
// it on a terminal pass no --yes.
func newReplaceCommand() *cobra.Command {
	cmd := newNodeOperationCommand("replace", "Replace a node that has lost its data", `Allow an empty node to take the place of a node that has lost its data.

After you run this command, start the replacement with the same --id and settings
as the old node, and with an empty data directory.`, http.MethodPost, "/replace")
	cmd.PreRun = func(cmd *cobra.Command, _ []string) {
		if !cli.WantsJSON(cmd) {
			cli.ShowTargetCluster(cmd, cmd.OutOrStdout())
		}
	}
	return cli.MarkDestructive(cmd)
}

// newNodeOperationCommand returns a command that sends a request about the node that its argument names.
func newNodeOperationCommand(use, short, long, method, action string) *cobra.Command {
	return asClusterOperation(&cobra.Command{Use: use + " NODE", Short: short, Long: long}, func(node string) admin.Request {
		return admin.Request{Method: method, Path: "/v1/cluster/nodes/" + url.PathEscape(node) + action}
	}, nil)
}

// showNewWarnings prints the warnings that are not among the previous ones.
func showNewWarnings(w io.Writer, warnings, previous []string) {
	for _, warning := range warnings {
		if !slices.Contains(previous, warning) {
			fmt.Fprintln(w, "Warning: "+warning)
		}
	}
}

// asClusterOperation makes cmd send the request that is built from its single argument, and print the cluster's
// pending operations. With --wait, the command runs until those operations are complete, or until isDone returns true.
// isDone may be nil.
func asClusterOperation(
	cmd *cobra.Command, request func(arg string) admin.Request, isDone func(cmd *cobra.Command, arg string) bool,
) *cobra.Command {
	wait := cli.WithAPIFlags(cmd).Flags().Bool("wait", false, "wait until the operation is complete, and show its progress")
	cmd.Args = cobra.ExactArgs(1)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		body, err := cli.CallAPI(cmd, request(args[0]))
		if err != nil {
			return err
		}
		if *wait {
			return waitForOperations(cmd, body, func() bool { return isDone != nil && isDone(cmd, args[0]) })
		}
		return cli.PrintResponse(cmd, body, showOperations)
	}
	return cmd
}

// operationsPollInterval is how often a command with --wait polls the cluster's pending operations.
const operationsPollInterval = time.Second

// waitForOperations polls the cluster until it has no pending operations or isDone returns true, and prints each change.
// body is the response that lists the operations at the start.
func waitForOperations(cmd *cobra.Command, body []byte, isDone func() bool) error {
	tick := time.NewTicker(operationsPollInterval)
	defer tick.Stop()
	var lastShown []byte
	var lastWarnings []string
	var progress operationsProgress
	for {
		var pending api.Operations
		if err := cli.DecodeResponse(body, &pending); err != nil {
			return err
		}
		if len(pending.Operations) == 0 || isDone() {
			return cli.PrintResponse(cmd, body, showOperations)
		}
		if !bytes.Equal(lastShown, body) {
			showProgress := func(w io.Writer, pending *api.Operations) {
				showNewWarnings(w, pending.Warnings, lastWarnings)
				progress.show(w, pending.Operations, time.Now())
			}
			if err := cli.PrintResponse(cmd, body, showProgress); err != nil {
				return err
			}
			lastShown = body
			lastWarnings = pending.Warnings
		}
		select {
		case <-tick.C:
		case <-cmd.Context().Done():
			return context.Cause(cmd.Context())
		}
		next, err := cli.CallAPI(cmd, admin.Request{Method: http.MethodGet, Path: "/v1/cluster/operations"})
		if problem, ok := errors.AsType[*admin.Problem](err); ok && problem.Retryable {
			continue
		}
		if err != nil {
			return err
		}
		body = next
	}
}

// showOperations prints the cluster's pending operations.
func showOperations(w io.Writer, pending *api.Operations) {
	showNewWarnings(w, pending.Warnings, nil)
	if len(pending.Operations) == 0 {
		fmt.Fprintln(w, "No pending operations")
		return
	}
	fmt.Fprintln(w, "Pending operations:")
	new(operationsProgress).show(w, pending.Operations, time.Now())
}

// operationsProgress prints the progress of pending cluster operations across several polls. It measures the
// remaining work in percent of one operation, so an operation that has not started counts as 100.
type operationsProgress struct {
	lastLines             []string  // The lines that described the previous poll.
	baselineRemainingWork int       // The remaining work from which progress is measured.
	baselineAt            time.Time // When baselineRemainingWork was recorded.
}

// show prints the lines that are new since the previous call, and an estimate of the remaining time.
func (p *operationsProgress) show(w io.Writer, pending []api.Operation, now time.Time) {
	lines, work := describeLostQuorums(pending), 0
	for _, o := range pending {
		if o.Kind == "awaited" {
			continue
		}
		lines = append(lines, describeOperation(o))
		work += 100
		if o.Percent != nil {
			work -= *o.Percent
		}
	}
	for _, line := range lines {
		if !slices.Contains(p.lastLines, line) {
			fmt.Fprintln(w, "- "+line)
		}
	}
	if work >= p.baselineRemainingWork || work == 0 { // There is no progress to base an estimate on.
		p.baselineRemainingWork = work
		p.baselineAt = now
	} else if !slices.Equal(lines, p.lastLines) {
		remaining := now.Sub(p.baselineAt) * time.Duration(work) / time.Duration(p.baselineRemainingWork-work)
		fmt.Fprintf(w, "%s pending, about %v remaining\n", wording.Count(len(pending), "operation"), remaining.Round(time.Second))
	}
	p.lastLines = lines
}

// describeLostQuorums returns lines that name the shards without a quorum and the nodes that they are waiting for.
func describeLostQuorums(pending []api.Operation) (lines []string) {
	unresponsive := make(map[int][]string) // Node IDs by shard.
	for _, o := range pending {
		if o.Kind == "awaited" && o.Shard != nil {
			unresponsive[*o.Shard] = append(unresponsive[*o.Shard], o.Node)
		}
	}
	shards := make(map[string][]int) // Shards by the joined IDs of their unresponsive nodes.
	for shard, nodes := range unresponsive {
		slices.Sort(nodes)
		names := strings.Join(nodes, ", ")
		shards[names] = append(shards[names], shard)
	}
	for _, names := range slices.Sorted(maps.Keys(shards)) {
		lines = append(lines, fmt.Sprintf("no quorum for %s: no response from %s", api.ShardList(shards[names]), names))
	}
	return lines
}

// describeOperation describes a pending cluster operation in one line.
func describeOperation(o api.Operation) string {
	shard := 0
	if o.Shard != nil {
		shard = *o.Shard
	}
	switch o.Kind {
	case "fills":
		percent := 0
		if o.Percent != nil {
			percent = *o.Percent
		}
		if o.EventHistory {
			return fmt.Sprintf("node %s is receiving the event history of shard %d: %d%%", o.Node, shard, percent)
		}
		return fmt.Sprintf("node %s is receiving a replica of shard %d: %d%%", o.Node, shard, percent)
	case "drops":
		return fmt.Sprintf("shard %d is removing its old replica from node %s", shard, o.Node)
	case "leads":
		return fmt.Sprintf("node %s is taking over leadership of shard %d", o.Node, shard)
	case "leaves":
		return fmt.Sprintf("node %s is being removed", o.Node)
	case "missing":
		return fmt.Sprintf("node %s has lost its data: start it with an empty data directory", o.Node)
	}
	return fmt.Sprintf("node %s: %s", o.Node, o.Kind)
}

func newClusterStatusCommand() *cobra.Command {
	cmd := cli.WithAPIFlags(&cobra.Command{
		Use:   "status",
		Short: "Show nodes, routers, shards and pending operations",
		Long: `Show nodes, routers, shards and pending operations.

REPLICAS counts all shards, but ACTIVE SHARDS LED omits the inactive ones. MEMORY
is the used share of the memory that is available for the node's data. A dash
means that the value is unknown, for example because the node is down.`,
	})
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return cli.FetchAndPrint(cmd, admin.Request{Method: http.MethodGet, Path: "/v1/cluster"}, showCluster)
	}
	return cmd
}

// showCluster prints the output of "stockade cluster status": nodes, routers, shards, pending operations and
// problems. If the node that responded cannot see the other nodes, it prints only the cluster's ID and the problems.
func showCluster(w io.Writer, c *api.Cluster) {
	if diagnose.UnknownStateFinding(c) != nil {
		fmt.Fprintf(w, "Cluster ID: %s\n", c.ClusterID)
		showProblems(w, c)
		return
	}
	if c.SalesStopped != nil {
		cli.ShowSalesState(w, c.SalesStopped)
		fmt.Fprintln(w)
	}
	showNodeTable(w, c)
	showRouterTable(w, c.Routers)
	showShardTable(w, c)
	fmt.Fprintf(w, "\nEffect on buyers: %s\n", diagnose.EffectOnSales(c).Phrase())
	fmt.Fprintf(w, "Node failures that the cluster can tolerate: %d\n", c.FailureTolerance)
	fmt.Fprintf(w, "Survives the loss of a zone: %s\n", diagnose.CurrentPlacement(c).ZoneTolerance().Survives)
	fmt.Fprintf(w, "Cluster ID: %s\n", c.ClusterID)
	fmt.Fprintf(w, "Format version: %d\n", c.Format)
	if c.ReturnsForSeconds > 0 {
		fmt.Fprintf(w, "Return window: %s\n", cli.FormatSecondsInLargestUnit(c.ReturnsForSeconds))
	}
	if len(c.Operations) > 0 || diagnose.OutageFinding(c) == nil {
		showOperations(w, &api.Operations{Operations: c.Operations})
	}
	showProblems(w, c)
}

func showProblems(w io.Writer, c *api.Cluster) {
	for _, t := range diagnose.Findings(c) {
		fmt.Fprintf(w, "\n%s%s\n  %s%s\n", cli.WithLocalTimes(t.What), cli.FormatSinceSentence(t.Since),
			cli.WithLocalTimes(t.Do), cli.FormatRemedy(t.Command, t.Nodes, t.Runbook))
	}
}

func showNodeTable(w io.Writer, c *api.Cluster) {
	votes, leads := make(map[string]int), make(map[string]int)
	for _, s := range c.Shards {
		for _, v := range s.Voters {
			votes[v]++
		}
		if s.Leader != nil && !s.Idle {
			leads[*s.Leader]++
		}
	}
	fmt.Fprintln(w, "NODE\tSTATE\tREACHABLE\tREPLICAS\tACTIVE SHARDS LED\tMEMORY\tDISK USED\tFSYNC\tZONE\tVERSION\tADMIN ADDRESS")
	for _, n := range c.Nodes {
		state, replicas := n.State, votes[n.ID]
		if n.LostFiles != "" { // The node is still a voter, but has stopped its replicas.
			state, replicas = "FILES LOST", 0
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%d\t%d\t%s\t%s\t%s\t%s\t%s\t%s\n", n.ID, state, formatReachable(n.Alive), replicas, leads[n.ID],
			formatMemoryUsage(&n), formatDiskUsage(&n), formatFsyncLatency(&n), n.Zone, n.Version, n.Ops)
	}
}

// showRouterTable prints the standalone routers, if there are any.
func showRouterTable(w io.Writer, routers []api.Router) {
	if len(routers) == 0 {
		return
	}
	fmt.Fprintln(w, "\nROUTER\tREACHABLE\tVERSION\tADMIN ADDRESS")
	for _, r := range routers {
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", r.ID, formatReachable(r.Alive), cmp.Or(r.Version, "-"), cmp.Or(r.Ops, "-"))
	}
}

func formatReachable(alive bool) string {
	if alive {
		return "yes"
	}
	return "NO"
}

// formatMemoryUsage returns the used percentage of a node's memory budget, or "-" if it is unknown.
func formatMemoryUsage(n *api.Node) string {
	if n.MemoryUsed == 0 {
		return "-"
	}
	return fmt.Sprintf("%.0f%%", 100*n.MemoryUsed)
}

// formatDiskUsage returns the used percentage of a node's disk, or "-" if it is unknown.
func formatDiskUsage(n *api.Node) string {
	switch {
	case n.Fault != nil && n.Fault.DiskFull:
		return "FULL"
	case n.DiskError != "":
		return "FAILED"
	case n.DiskTotalBytes == 0:
		return "-"
	}
	return fmt.Sprintf("%.0f%%", 100-100*float64(n.DiskFreeBytes)/float64(n.DiskTotalBytes))
}

// formatFsyncLatency returns the recent duration of a node's fsyncs, or "-" if it is unknown.
func formatFsyncLatency(n *api.Node) string {
	switch latency := diagnose.FsyncLatency(n); {
	case latency == 0:
		return "-"
	case latency > diagnose.SlowFsync:
		return diagnose.FormatLatency(latency) + " (SLOW)"
	default:
		return diagnose.FormatLatency(latency)
	}
}

func showShardTable(w io.Writer, c *api.Cluster) {
	fmt.Fprintln(w, "\nSHARD\tLEADER\tVOTERS\tLAG")
	for _, s := range c.Shards {
		leader := "NONE"
		if s.Leader != nil {
			leader = *s.Leader
		}
		if s.PinnedLeader == leader {
			leader += " (pinned)"
		} else if s.PinnedLeader != "" {
			leader += " (pinned to " + s.PinnedLeader + ")"
		}
		// A small lag is normal, because a follower learns that entries are committed only with the next entries.
		lag := "-"
		if s.Lag > 10 {
			lag = fmt.Sprint(s.Lag)
		}
		inactiveNote := ""
		if s.Idle {
			inactiveNote = " (inactive)"
		}
		fmt.Fprintf(w, "%d%s\t%s\t%s\t%s\n", s.Shard, inactiveNote, leader, strings.Join(s.Voters, " "), lag)
	}
}
