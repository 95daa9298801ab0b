package clustercmd

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/admin"
	"stockade/cmd/stockade/cli"
	"stockade/internal/wording"
	"stockade/router/api"
)

func newStopAndResumeSalesCommands() []*cobra.Command {
	all := []*cobra.Command{cli.MarkDestructive(&cobra.Command{
		Use: "stop-sales", Short: "Stop sales of all SKUs",
		Long: `Stop sales of all SKUs until you run "stockade cluster resume-sales". The cluster
rejects all new reservations, including those for SKUs that are created later.
Open reservations can still be confirmed, canceled and extended.

Sales have stopped when the command succeeds, except on any shard that it names.
Such a shard may keep selling until its leader has received the change.

If the command fails, sales may continue. For example, it fails while shard 0 has no
leader, but other active shards keep selling. Turn off checkout in your application,
or block the data port of every node and router. Leave the nodes running.`,
		RunE: func(cmd *cobra.Command, _ []string) error { return cli.WarnIfStopFailed(runStopOrResumeSales(cmd)) },
	}), {
		Use: "resume-sales", Short: "Resume sales after stop-sales",
		Long: `Resume sales after "stockade cluster stop-sales". SKUs that were paused individually
stay paused.

After a restore, the command fails until "stockade reenter" has found the later
changes without a gap. If no source has them, an administrator passes
--allow missing-orders.

If the stop has interrupted a draw, the command pauses the SKUs of that draw and
names them, because all buyers whose turns have passed would be admitted together.
Give them a future start with "stockade sku bulk", and then resume them. After a
restore, the stop counts from the time of the backup.

If the draws cannot be checked or paused, the command fails, and sales stay stopped.
Repeat it, or pass --allow interrupted-draw to skip the check.`,
		RunE: func(cmd *cobra.Command, _ []string) error { return runStopOrResumeSales(cmd) },
	}}
	for _, cmd := range all {
		cmd.Args = cobra.NoArgs
		cli.WithAPIFlags(cmd)
	}
	cli.AddAllowFlag(all[1], api.ObjectionInterruptedDraw, api.ObjectionMissingOrders)
	return all
}

// salesChangeTimeoutMs is longer than the default timeout, because sales are often stopped while the cluster is overloaded.
const salesChangeTimeoutMs = "10000"

// runStopOrResumeSales runs stop-sales or resume-sales. It makes the request conditional on the current sales state. If
// the request times out and reaches the cluster later, it then cannot override a newer request.
func runStopOrResumeSales(cmd *cobra.Command) error {
	stop := cmd.Name() == "stop-sales"
	version, err := fetchSalesStateVersion(cmd)
	// An error response from an overloaded node must not prevent a stop. But a node that did not respond must not
	// get an unconditional stop, which it could apply at any later time.
	_, responded := errors.AsType[*admin.Problem](err)
	if err != nil && (!stop || !responded) {
		return err
	}
	if !stop {
		return sendStopOrResumeRequest(cmd, version)
	}
	err = sendStopOrResumeRequest(cmd, version)
	problem, isProblem := errors.AsType[*admin.Problem](err)
	if isProblem && problem.Status == http.StatusPreconditionFailed {
		// A stop is urgent whatever happened before it. A resume must not end a stop that its user has not seen.
		return sendStopOrResumeRequest(cmd, 0)
	}
	return err
}

// fetchSalesStateVersion returns the version of the sales state. It returns 0 if the version is not known.
func fetchSalesStateVersion(cmd *cobra.Command) (uint64, error) {
	cluster, err := cli.FetchClusterSettings(cmd)
	if err != nil {
		return 0, err
	}
	return cluster.SalesVersion, nil
}

// sendStopOrResumeRequest stops or resumes sales if the sales state has the given version. Version 0 matches any state.
func sendStopOrResumeRequest(cmd *cobra.Command, version uint64) error {
	header := map[string]string{"X-Timeout-Ms": salesChangeTimeoutMs}
	if version != 0 {
		header["If-Match"] = fmt.Sprintf(`"%d"`, version)
	}
	request := admin.Request{Method: http.MethodPost, Path: "/v1/cluster/" + cmd.Name(), Header: header}
	request.Query = map[string]string{"allow": cli.Allowed(cmd)}
	return cli.FetchAndPrint(cmd, request, func(w io.Writer, sales *api.Sales) {
		cli.ShowSalesState(w, sales)
		showInterruptedDraws(w, sales.PausedSKUs)
	})
}

// showInterruptedDraws prints the SKUs that resume-sales has paused, as the commands that give them a new draw.
func showInterruptedDraws(w io.Writer, skus []string) {
	if len(skus) == 0 {
		return
	}
	operands := make([]string, len(skus))
	for i, sku := range skus {
		operands[i] = wording.ShellWord(sku)
	}
	names := strings.Join(operands, " ")
	fmt.Fprintf(w, "\nPaused %s, because the stop has interrupted a draw. For a new draw, set a start in the future, and then resume:\n",
		wording.Count(len(skus), "SKU"))
	fmt.Fprintf(w, "  stockade sku bulk --sale-starts-at TIME -- %s\n", names)
	fmt.Fprintf(w, "  stockade sku bulk --resume -- %s\n", names)
}
