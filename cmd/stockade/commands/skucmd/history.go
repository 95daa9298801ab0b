package skucmd

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/admin"
	"stockade/cmd/stockade/cli"
	"stockade/cmd/stockade/settings"
	"stockade/router/api"
	"stockade/router/history"
)

func newSKUHistoryCommand() *cobra.Command {
	cmd := cli.WithAPIFlags(&cobra.Command{
		Use:   "history SKU",
		Short: "Show a SKU's sales history",
		Long: `Show a SKU's sales history. Each row covers one interval. It shows the units that
were reserved, sold and released (canceled or expired), the units that were
available at the end, and the number of rejected requests. MISSED is the missed
demand: the cart lines and purchase tokens that were rejected for lack of stock.
If the SKU sold out in a draw, an estimate of the missed demand follows.

Per-second data is retained for one day, and per-minute data for 60 days. The last
ten seconds are not available yet. If a node is killed, the rejections from its
last ten seconds are lost.`,
		Example: `  stockade sku history sneaker --since 2h --step 1m
  stockade sku history sneaker --since 2026-11-27T20:00:00+01:00 --step 1s`,
		Args: cobra.ExactArgs(1),
	})
	period := cli.AddPeriodFlags(cmd, "24h")
	var step settings.DurationFlag
	cmd.Flags().Var(&step, "step", "interval that each row covers, such as 1m (default: chosen to fit the period)")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		query, err := period()
		if err != nil {
			return err
		}
		if step != 0 {
			query["step"] = fmt.Sprint(int64(time.Duration(step) / time.Second))
		}
		request := admin.Request{Method: http.MethodGet, Path: cli.SKUPath(args[0], "/history"), Query: query}
		return cli.FetchAndPrint(cmd, request, func(w io.Writer, h *api.History) {
			showHistory(w, h, fetchComponentNames(cmd, args[0]))
		})
	}
	return cmd
}

// fetchComponentNames returns the components of a bundle. It returns nil for any other SKU, and for a SKU that cannot
// be read, because a deleted SKU still has a history.
func fetchComponentNames(cmd *cobra.Command, name string) (names []string) {
	sku, err := cli.FetchJSON[api.SKU](cmd, admin.Request{Method: http.MethodGet, Path: cli.SKUPath(name, "")})
	if err != nil {
		return nil
	}
	for _, component := range sku.Components {
		names = append(names, component.SKU)
	}
	return names
}

// showHistory prints a SKU's sales history with local times. components is empty unless the SKU is a bundle.
func showHistory(w io.Writer, h *api.History, components []string) {
	if len(components) > 0 {
		fmt.Fprintf(w, "The SKU is a bundle, so its reservations and sales are in the history of its components: %s\n",
			strings.Join(components, ", "))
	}
	switch {
	case len(h.Data) > 0:
		showHistoryRows(w, h)
	case len(components) > 0:
	case len(h.Gaps) > 0:
		fmt.Fprintln(w, "No reservations, sales or rejections are recorded for this period.")
	default:
		fmt.Fprintln(w, "No reservations, sales or rejections in this period. The last ten seconds are not available yet. To see the full history, use --since 60d.")
	}
	if warning := history.Warning(h.Gaps, h.Silent, time.Local); warning != "" {
		fmt.Fprintln(w, "\nWarning:", warning)
	}
}

func showHistoryRows(w io.Writer, h *api.History) {
	codes := make(map[string]int64)
	fmt.Fprintln(w, "TIME\tRESERVED\tSOLD\tRELEASED\tAVAILABLE\tREJECTED\tRETURNED\tMISSED")
	for i := range h.Data {
		r := &h.Data[i]
		rejected := int64(0)
		for code, n := range r.Answers {
			codes[code] += n
			if code != "ok" {
				rejected += n
			}
		}
		at := r.At.Time().Local().Format(time.DateTime)
		available := cli.FormatStock(r.Available, h.Tracked)
		if h.Deleted {
			available = cli.NoValue
		}
		fmt.Fprintf(w, "%s\t%d\t%d\t%d\t%s\t%d\t%d\t%d\n", at, r.Held, r.Sold, r.Freed, available, rejected, r.Returned, r.MissedDemand)
	}
	if h.SoldOutAt != 0 {
		fmt.Fprintf(w, "\nSold out at %s\n", h.SoldOutAt.Time().Local().Format(time.DateTime))
		fmt.Fprintln(w, "MISSED counts only rejections. It omits buyers who saw the sellout and sent no request.")
	}
	if h.EstimatedMissedDemand > 0 {
		fmt.Fprintf(w, "Missed demand in the draw, in units: about %d (estimated from the time of the sellout)\n", h.EstimatedMissedDemand)
	}
	if len(codes) == 0 { // Response counts are recorded a few seconds later than unit counts.
		return
	}
	all := make([]string, 0, len(codes))
	for code, n := range codes {
		all = append(all, fmt.Sprintf("%s %d", code, n))
	}
	slices.Sort(all)
	fmt.Fprintf(w, "\nResponses by code: %s\n", strings.Join(all, ", "))
}
