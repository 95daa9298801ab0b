package main

import (
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/admin"
	"stockade/router/api"
)

func newSalesCommands() []*cobra.Command {
	all := []*cobra.Command{destructive(&cobra.Command{
		Use: "stop-sales", Short: "Stop sales of all SKUs",
		Long: `Stop sales of all SKUs until you run "stockade cluster resume-sales". The cluster
rejects all new reservations, including those for SKUs that are created later.
Open reservations can still be confirmed, canceled and extended.

Sales have stopped when the command returns. If a shard does not respond, the
command names that shard. The shard stops selling as soon as it has a leader that
has received the change.`,
	}), {
		Use: "resume-sales", Short: "Resume sales after stop-sales",
		Long: `Resume sales after "stockade cluster stop-sales". SKUs that were paused individually
stay paused.`,
	}}
	for _, cmd := range all {
		cmd.Args, cmd.RunE = cobra.NoArgs, func(cmd *cobra.Command, _ []string) error {
			return runSalesCommand(cmd)
		}
		withAPI(cmd)
	}
	return all
}

const (
	// maxStopAttempts limits how often stop-sales is sent when other requests change the sales state concurrently.
	maxStopAttempts = 3
	// salesVersionTimeoutMs keeps an unresponsive node from delaying a stop. The cluster status includes the sales
	// version even if some nodes do not respond in time.
	salesVersionTimeoutMs = "250"
)

// runSalesCommand runs stop-sales or resume-sales. Only a stop is retried after a concurrent change, because a resume
// must not end a stop that its user has not seen.
func runSalesCommand(cmd *cobra.Command) error {
	for attempt := 1; ; attempt++ {
		err := sendSalesRequest(cmd)
		problem, isProblem := errors.AsType[*admin.Problem](err)
		outdated := isProblem && problem.Status == http.StatusPreconditionFailed
		if !outdated || cmd.Name() != "stop-sales" || attempt == maxStopAttempts {
			return err
		}
	}
}

// sendSalesRequest makes the request conditional on the current sales state. If the request times out and reaches the
// cluster later, it then cannot override a newer request.
func sendSalesRequest(cmd *cobra.Command) error {
	cluster, err := answerTo[api.Cluster](cmd, admin.Request{
		Method: http.MethodGet,
		Path:   "/v1/cluster",
		Header: map[string]string{"X-Timeout-Ms": salesVersionTimeoutMs},
	})
	if err != nil {
		return err
	}
	request := admin.Request{Method: http.MethodPost, Path: "/v1/cluster/" + cmd.Name()}
	if cluster.SalesVersion != 0 {
		request.Header = map[string]string{"If-Match": fmt.Sprintf(`"%d"`, cluster.SalesVersion)}
	}
	return ask(cmd, request, showSales)
}

// showSales says whether the cluster sells.
func showSales(w io.Writer, s *api.Sales) {
	switch {
	case s.BySKU != nil:
		fmt.Fprintln(w, `The cluster upgrade is not finalized, so each SKU was paused individually. SKUs that you create later will be on sale.`)
		showBulk(w, s.BySKU)
	case s.Stopped && s.By != "unknown":
		fmt.Fprintf(w, "ALL SALES ARE STOPPED (since %s, by %s). To resume, run: stockade cluster resume-sales\n", s.Since, s.By)
	case s.Stopped:
		fmt.Fprintf(w, "ALL SALES ARE STOPPED (since %s). To resume, run: stockade cluster resume-sales\n", s.Since)
	default:
		fmt.Fprintln(w, `Sales are running, except for SKUs that were paused individually. To list those, run: stockade sku list --filter paused`)
	}
	if s.PendingShards != nil {
		fmt.Fprintf(w, "No response from %s. Run the command again to check.\n", api.ShardList(s.PendingShards))
	}
}
