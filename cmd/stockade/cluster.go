package main

import (
	"bytes"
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
	"stockade/router/api"
	"stockade/router/findings"
	"stockade/router/httpapi/problems"
)

func newClusterCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:        "cluster",
		SuggestFor: []string{"status", "nodes"},
		Short:      "Show and change the nodes of a cluster",
		GroupID:    "use",
		Long: `Show and change the nodes of a running cluster, through the administration API
of any of them (--ops-url or STOCKADE_OPS_URL). A new node needs no command: start
it with "stockade node", a new --id, and the --initial-cluster of the others or
the gossip address of any member in --join.`,
		Example: `  stockade cluster status
  stockade cluster drain b --wait
  stockade cluster remove b --wait
  stockade cluster replace c`,
	}
	cmd.AddCommand(newMembersCommands()...)
	cmd.AddCommand(newSalesCommands()...)
	cmd.AddCommand(newSetCommand(), newSplitCommand(), newUpgradeCommand(), newKeysCommand(), newRecoverCommand())
	return cmd
}

// newMembersCommands are the commands of `stockade cluster` that ask a running node.
func newMembersCommands() []*cobra.Command {
	onNode := func(use, short, long, method, action string) *cobra.Command {
		return changing(&cobra.Command{Use: use + " NODE", Short: short, Long: long}, func(node string) admin.Request {
			return admin.Request{Method: method, Path: "/v1/cluster/nodes/" + url.PathEscape(node) + action}
		})
	}
	handoff := &cobra.Command{Use: "handoff SHARD", Short: "Have another node lead a shard"}
	to := handoff.Flags().String("to", "", "the `NODE` that shall lead: one that hosts the shard (default: the next one)")
	return []*cobra.Command{
		newStatusCommand(),
		onNode("drain", "Have a node lead no shards, before a restart", `Have a node lead no shards, so that its restart is not noticed. It keeps its
replicas.`, http.MethodPost, "/drain"),
		onNode("undrain", "Have a node lead shards again", `Have a node lead shards again. Also takes back a replace that no new node has
come for.`, http.MethodPost, "/undrain"),
		afterQuestion(onNode("remove", "Take a node out of the cluster", `Take a node out of the cluster: its replicas go to other nodes, and then it ends.
It need not be running. A node that lost its disk is replaced instead, unless
there are enough others.

This can't be taken back. On a terminal the command shows what will move, and
asks.`, http.MethodDelete, ""), tellRemoval),
		onNode("replace", "Let an empty node take the place of one that lost its data", `Let an empty node take the place of one that lost its data. Then start the new
one as the old one was started: with the same --id, and an empty data directory.`, http.MethodPost, "/replace"),
		changing(handoff, func(shard string) admin.Request {
			return admin.Request{Method: http.MethodPost, Path: "/v1/cluster/shards/" + url.PathEscape(shard) + "/handoff", Query: map[string]string{"to": *to}}
		}),
		{Use: "add", Short: "Tell how to add a node", Hidden: true, Args: cobra.ArbitraryArgs, RunE: func(cmd *cobra.Command, _ []string) error {
			return usagef(cmd.Parent(), "a new node needs no command: start it with stockade node --id NEW --join ADDR, and the gossip address of any member")
		}},
	}
}

// tellRemoval is the harm of cluster remove.
func tellRemoval(cmd *cobra.Command, w io.Writer, args []string) (words string, err error) {
	body, err := fetch(cmd, admin.Request{Method: http.MethodGet, Path: "/v1/cluster/nodes/" + url.PathEscape(args[0]) + "/removal"})
	if old, _ := errors.AsType[*admin.Problem](err); old != nil && old.Code == problems.NoPath {
		return "", fmt.Errorf("nothing was done: the node that was asked has an older version, which can't tell what would move; --yes removes %s without", args[0])
	}
	if err != nil {
		return "", err
	}
	if dry, _ := cmd.Flags().GetBool("dry-run"); dry { // it may be wanted as JSON
		return "", printAnswer(cmd, body, showRemoval(args[0]))
	}
	var left api.Operations
	if err = decode(body, &left); err == nil {
		showRemoval(args[0])(w, &left)
	}
	return "remove " + args[0], err
}

// showRemoval prints what the removal of a node does.
func showRemoval(node string) func(io.Writer, *api.Operations) {
	return func(w io.Writer, left *api.Operations) {
		gets := make(map[string][]int)
		for _, o := range left.Operations {
			if o.Kind == "fills" && o.Shard != nil {
				gets[o.Node] = append(gets[o.Node], *o.Shard)
			}
		}
		fmt.Fprintf(w, "Removing node %s for good:\n", node)
		for _, other := range slices.Sorted(maps.Keys(gets)) {
			fmt.Fprintf(w, "- node %s gets a replica of %s\n", other, api.ShardList(gets[other]))
		}
		if left.FailureTolerance != nil {
			fmt.Fprintf(w, "- nodes that may fail after that without stopping a shard: %d\n", *left.FailureTolerance)
		}
	}
}

// changing has a command send the request for its argument, and show what the cluster has to do then.
func changing(cmd *cobra.Command, request func(arg string) admin.Request) *cobra.Command {
	wait := withAPI(cmd).Flags().Bool("wait", false, "wait until the cluster is done, and show how far it is")
	cmd.Args = cobra.ExactArgs(1)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		body, err := fetch(cmd, request(args[0]))
		switch {
		case err != nil:
			return err
		case *wait:
			return watch(cmd, body)
		}
		return printAnswer(cmd, body, showOperations)
	}
	return cmd
}

// watchEvery is how often a command that waits asks how far the cluster is.
const watchEvery = time.Second

// watch shows what the cluster has to do, and then what is new, until it is done.
func watch(cmd *cobra.Command, body []byte) error {
	tick := time.NewTicker(watchEvery)
	defer tick.Stop()
	var shown []byte
	var progress clusterProgress
	for {
		var left api.Operations
		if err := decode(body, &left); err != nil {
			return err
		}
		if len(left.Operations) == 0 {
			return printAnswer(cmd, body, showOperations)
		}
		if !bytes.Equal(shown, body) {
			if err := printAnswer(cmd, body, func(w io.Writer, left *api.Operations) { progress.show(w, left.Operations, time.Now()) }); err != nil {
				return err
			}
			shown = body
		}
		select {
		case <-tick.C:
		case <-cmd.Context().Done():
			return context.Cause(cmd.Context())
		}
		next, err := fetch(cmd, admin.Request{Method: http.MethodGet, Path: "/v1/cluster/operations"})
		var refused *admin.Problem
		if errors.As(err, &refused) && refused.Retryable {
			continue
		}
		if err != nil {
			return err
		}
		body = next
	}
}

// showOperations prints what the cluster is not done with.
func showOperations(w io.Writer, left *api.Operations) {
	if len(left.Operations) == 0 {
		fmt.Fprintln(w, "done: everything is where it shall be")
	}
	new(clusterProgress).show(w, left.Operations, time.Now())
}

// clusterProgress is what a command that waits has shown.
type clusterProgress struct {
	lines []string  // that were there the last time
	most  int       // that was left to do, in percent of one operation
	since time.Time // when it was so much
}

// show prints the lines that were not there the last time, and how long the rest may take.
func (p *clusterProgress) show(w io.Writer, left []api.Operation, now time.Time) {
	lines, work := blocked(left), 0
	for _, o := range left {
		if o.Kind == "awaited" {
			continue
		}
		lines = append(lines, operation(o))
		work += 100
		if o.Percent != nil {
			work -= *o.Percent
		}
	}
	for _, line := range lines {
		if !slices.Contains(p.lines, line) {
			fmt.Fprintln(w, "- "+line)
		}
	}
	if work >= p.most || work == 0 { // nothing goes on
		p.most, p.since = work, now
	} else if !slices.Equal(lines, p.lines) {
		rest := now.Sub(p.since) * time.Duration(work) / time.Duration(p.most-work)
		fmt.Fprintf(w, "%d left, about %v\n", len(left), rest.Round(time.Second))
	}
	p.lines = lines
}

// blocked says which shards have no majority, and which nodes they wait for.
func blocked(left []api.Operation) (lines []string) {
	silent := make(map[int][]string) // by shard
	for _, o := range left {
		if o.Kind == "awaited" && o.Shard != nil {
			silent[*o.Shard] = append(silent[*o.Shard], o.Node)
		}
	}
	shards := make(map[string][]int) // by those nodes
	for shard, nodes := range silent {
		slices.Sort(nodes)
		names := strings.Join(nodes, ", ")
		shards[names] = append(shards[names], shard)
	}
	for _, names := range slices.Sorted(maps.Keys(shards)) {
		lines = append(lines, fmt.Sprintf("no majority of %s: no answer from %s", api.ShardList(shards[names]), names))
	}
	return lines
}

// operation says in a line what something waits for.
func operation(o api.Operation) string {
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
		return fmt.Sprintf("node %s gets a replica of shard %d: %d %%", o.Node, shard, percent)
	case "drops":
		return fmt.Sprintf("shard %d gives up its old replica on node %s", shard, o.Node)
	case "leads":
		return fmt.Sprintf("node %s is to lead shard %d", o.Node, shard)
	case "leaves":
		return fmt.Sprintf("node %s is being removed", o.Node)
	case "missing":
		return fmt.Sprintf("node %s has lost its data: start it with an empty data directory", o.Node)
	}
	return fmt.Sprintf("node %s: %s", o.Node, o.Kind)
}

func newStatusCommand() *cobra.Command {
	cmd := withAPI(&cobra.Command{Use: "status", Short: "Show the nodes, the shards, and what is not done yet"})
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return ask(cmd, admin.Request{Method: http.MethodGet, Path: "/v1/cluster"}, showCluster)
	}
	return cmd
}

// showCluster prints the nodes and the shards for people.
func showCluster(w io.Writer, c *api.Cluster) {
	if c.SalesStopped != nil {
		showSales(w, c.SalesStopped)
		fmt.Fprintln(w)
	}
	votes, leads := make(map[string]int), make(map[string]int)
	for _, s := range c.Shards {
		for _, v := range s.Voters {
			votes[v]++
		}
		if s.Leader != nil && !s.Idle {
			leads[*s.Leader]++
		}
	}
	fmt.Fprintln(w, "NODE\tSTATE\tANSWERS\tREPLICAS\tLEADS\tMEMORY\tZONE\tVERSION\tADMINISTRATION")
	for _, n := range c.Nodes {
		answers := "yes"
		if !n.Alive {
			answers = "NO"
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%d\t%d\t%.0f %%\t%s\t%s\t%s\n", n.ID, n.State, answers, votes[n.ID], leads[n.ID], 100*n.MemoryUsed, n.Zone, n.Version, n.Ops)
	}
	fmt.Fprintln(w, "\nSHARD\tLEADER\tVOTERS\tLAG")
	for _, s := range c.Shards {
		leader := "NONE"
		if s.Leader != nil {
			leader = *s.Leader
		}
		lag := "-" // a replica hears of the last entries with the next ones
		if s.Lag > 10 {
			lag = fmt.Sprint(s.Lag)
		}
		use := ""
		if s.Idle {
			use = " (not in use)"
		}
		fmt.Fprintf(w, "%d%s\t%s\t%s\t%s\n", s.Shard, use, leader, strings.Join(s.Voters, " "), lag)
	}
	fmt.Fprintf(w, "\nNodes that may fail now without stopping a shard: %d\n", c.FailureTolerance)
	fmt.Fprintf(w, "The nodes write format %d\n", c.Format)
	if c.ReturnsForSeconds > 0 {
		fmt.Fprintf(w, "Units can be returned for %s\n", inWords(c.ReturnsForSeconds))
	}
	if len(c.Operations) > 0 || findings.Outage(c) == nil {
		showOperations(w, &api.Operations{Operations: c.Operations})
	}
	for _, t := range findings.Of(c) {
		fmt.Fprintf(w, "\n%s%s\n  %s%s\n", t.What, since(t.Since), t.Do, helps(t.Command, t.Nodes, t.Runbook))
	}
}

// helps says which command helps against a finding and on which machines, and which page has more.
func helps(command string, nodes []string, runbook string) (text string) {
	if command != "" && len(nodes) > 0 {
		text = " On " + strings.Join(nodes, " and ") + ": " + command
	} else if command != "" {
		text = " Run: " + command
	}
	if runbook != "" {
		text += " (docs/runbooks/" + runbook + ".md)"
	}
	return text
}

// since says since when, if that is known, in the time of whoever looks.
func since(at api.Time) string {
	if at == 0 {
		return ""
	}
	layout := "15:04:05"
	if time.Since(at.Time()) > 12*time.Hour {
		layout = "2 Jan, " + layout
	}
	return " Since " + at.Time().Local().Format(layout) + "."
}
