package skucmd

import (
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/spf13/cobra"

	"stockade/allocator"
	"stockade/cmd/stockade/cli"
	"stockade/internal/wording"
	"stockade/router/api"
	"stockade/router/policy"
)

// formatAvailable formats the available units of a SKU. A bundle of untracked SKUs is not marked as untracked, but
// only such a bundle has their nominal availability without any stock or backorder limit.
func formatAvailable(available, onHand int64, p *api.Policy, tracked *bool) string {
	if available == allocator.UntrackedAvailable && onHand == 0 && p.BackorderLimit == 0 {
		return cli.NotTracked
	}
	return cli.FormatStock(available, tracked)
}

// formatProductName replaces the control characters in a name, which would break a table, with spaces.
func formatProductName(name string) string {
	return strings.Join(strings.FieldsFunc(name, unicode.IsControl), " ")
}

// clusterSales says whether all sales are stopped, which the document of a SKU does not show.
type clusterSales struct {
	stop      *api.Sales // It is nil unless sales are known to be stopped.
	isUnknown bool       // The cluster's status could not be read, for example with a token that has a SKU prefix.
}

// withClusterSales returns a function for cli.FetchAndPrint that prints a SKU with show, followed by a notice if all
// sales are stopped.
func withClusterSales(cmd *cobra.Command, show func(io.Writer, *api.SKU, clusterSales)) func(io.Writer, *api.SKU) {
	return func(w io.Writer, sku *api.SKU) {
		cluster, err := cli.FetchClusterSettings(cmd)
		sales := clusterSales{stop: cluster.SalesStopped, isUnknown: err != nil}
		show(w, sku, sales)
		if sales.stop != nil {
			fmt.Fprintln(w)
			cli.ShowSalesState(w, sales.stop)
		}
	}
}

// showSKU prints a SKU's stock levels and policy.
func showSKU(w io.Writer, sku *api.SKU, sales clusterSales) {
	if sku.AsOf == 0 { // The change was applied, but reading the SKU back failed.
		fmt.Fprintf(w, "The change was applied, and SKU %s is at version %d. Its stock levels are temporarily unavailable.\n%s", sku.SKU, sku.Version, formatShardPropagation(sku.Effect))
		return
	}
	fmt.Fprintf(w, "sku\t%s\n", sku.SKU)
	if name := api.NameIn(sku.Metadata); name != "" {
		fmt.Fprintf(w, "name\t%s\n", formatProductName(name))
	}
	switch {
	case len(sku.Components) > 0:
		fmt.Fprintf(w, "available\t%s\n", formatAvailable(sku.Available, sku.OnHand, &sku.Policy, sku.Tracked))
		for _, c := range sku.Components {
			fmt.Fprintf(w, "  component\t%d %s\n", c.Quantity, c.SKU)
		}
	case !api.IsTracked(sku.Tracked):
		fmt.Fprintf(w, "stock\t%s (never sells out)\n", cli.NotTracked)
		fmt.Fprintf(w, "  reserved\t%d\n", sku.Reserved)
		fmt.Fprintf(w, "  committed\t%d\n", sku.Committed)
	default:
		showStockLevels(w, sku)
	}
	showPolicy(w, sku)
	fmt.Fprintf(w, "sale\t%s\n", formatSaleWindow(sku, sales))
	if sku.DrawSeconds != 0 {
		fmt.Fprintf(w, "draw\t%s\n", formatDraw(sku))
	}
	fmt.Fprintf(w, "version\t%d\n", sku.Version)
	if len(sku.Buckets) > 0 && len(sku.Components) == 0 && api.IsTracked(sku.Tracked) {
		fmt.Fprintf(w, "\nSHARD\tAVAILABLE\tRESERVED\tCOMMITTED\n")
		for _, b := range sku.Buckets {
			fmt.Fprintf(w, "%d\t%d\t%d\t%d\n", b.Shard, b.Available, b.Reserved, b.Committed)
		}
	}
	if words := formatShardPropagation(sku.Effect); words != "" {
		fmt.Fprintf(w, "\n%s", words)
	}
}

// showPolicy prints the limits of a SKU and all other policy fields that have a value, named like their flags.
func showPolicy(w io.Writer, sku *api.SKU) {
	// The safety stock, the backorder limit, the sale window and the draw are left out, because showSKU has rows for them.
	settings := api.PatchSKURequest{PolicyRequest: api.PolicyRequest(sku.Policy)}
	settings.BackorderLimit = 0
	settings.SaleStartsAt, settings.SaleEndsAt = 0, 0
	settings.DrawSeconds = 0
	for _, f := range policy.Fields {
		name, value := strings.ReplaceAll(f.Name, "_", " "), f.In(&settings)
		if f.Kind == policy.Limit {
			fmt.Fprintf(w, "%s\t%s\n", name, cli.FormatLimit(value.Int()))
		} else if !value.IsZero() {
			fmt.Fprintf(w, "%s\t%v\n", name, value)
		}
	}
}

// showSavedSKU prints the short result of "stockade sku put". verb starts its first sentence.
func showSavedSKU(w io.Writer, verb string, sku *api.SKU, sales clusterSales) {
	if sku.AsOf == 0 {
		showSKU(w, sku, sales)
		return
	}
	fmt.Fprintf(w, "%s SKU %s %s.\nSale: %s\n", verb, sku.SKU, formatStockInBrief(sku), formatSaleWindow(sku, sales))
	if sku.DrawSeconds != 0 {
		fmt.Fprintf(w, "Draw: %s\n", formatDraw(sku))
	}
	if len(sku.PendingShards) > 0 {
		fmt.Fprintf(w, "\n%s", formatShardPropagation(sku.Effect))
	}
}

// formatStockInBrief continues a sentence that names a SKU.
func formatStockInBrief(sku *api.SKU) string {
	switch {
	case len(sku.Components) > 0:
		lines := make([]api.Line, len(sku.Components))
		for i, component := range sku.Components {
			lines[i] = api.Line{SKU: component.SKU, Quantity: component.Quantity}
		}
		return "as a bundle of " + cli.FormatCartLines(lines)
	case !api.IsTracked(sku.Tracked):
		return "without stock tracking, so it never sells out"
	case sku.Short > 0:
		return "with " + wording.Count(sku.OnHand, "unit") + " on hand and a shortfall of " + wording.Count(sku.Short, "unit")
	}
	return "with " + wording.Count(sku.OnHand, "unit") + " on hand"
}

// showStockLevels prints a SKU's on-hand stock and its breakdown.
func showStockLevels(w io.Writer, sku *api.SKU) {
	fmt.Fprintf(w, "on hand\t%d\n", sku.OnHand)
	fmt.Fprintf(w, "  available\t%d%s\n", sku.Available, backorderNote(sku))
	fmt.Fprintf(w, "  reserved\t%d\n", sku.Reserved)
	fmt.Fprintf(w, "  committed\t%d\n", sku.Committed)
	fmt.Fprintf(w, "  in transit\t%d%s\n", sku.InTransit, inTransitNote(sku.InTransit))
	fmt.Fprintf(w, "  safety stock\t%d\n", sku.SafetyStock)
	if sku.Short != 0 {
		fmt.Fprintf(w, "  shortfall\t%d (lost, missing in a count, or shipped before the restock was reported; "+
			"incoming stock covers this first)\n", sku.Short)
	}
	if sku.BackorderLimit != 0 || sku.Backordered != 0 {
		fmt.Fprintf(w, "  backordered\t%d (reserved or sold, and not yet in stock; limit %d)\n", sku.Backordered, sku.BackorderLimit)
	}
	for _, b := range sku.Borrowed {
		fmt.Fprintf(w, "  allocated\t%d (temporarily, from %s; unsold units return at %s)\n", b.Quantity, b.From, cli.FormatLocalTime(b.BackAt))
	}
	fmt.Fprintf(w, "book inventory\t%d\n", sku.Booked)
	if sku.LastCountedAt != 0 {
		fmt.Fprintf(w, "last counted\t%s (an earlier movement needs --happened-at)\n", cli.FormatLocalTime(sku.LastCountedAt))
	}
}

// backorderNote returns the explanation that follows the available units if some of them are not on hand, or "".
func backorderNote(sku *api.SKU) string {
	inStock := max(0, sku.OnHand-sku.Reserved-sku.Committed-sku.SafetyStock)
	if sku.BackorderLimit == 0 || inStock >= sku.Available {
		return ""
	}
	return fmt.Sprintf(" (%d on hand, and %d that can be backordered)", inStock, sku.Available-inStock)
}

// inTransitNote returns the explanation that follows a nonzero number of in-transit units, or "" for zero units.
func inTransitNote(units int64) string {
	if units == 0 {
		return ""
	}
	return " (moving between shards; available again shortly)"
}

// formatShardPropagation returns a line that says whether a policy change has reached all shards. It returns "" if the
// response does not describe a change.
func formatShardPropagation(e api.Effect) string {
	switch {
	case len(e.PendingShards) > 0:
		return fmt.Sprintf("NOT YET IN EFFECT on %s: no acknowledgment arrived in time. The change is stored, and each shard applies it as soon as it is reachable. Run the command again to check.\n", api.ShardList(e.PendingShards))
	case e.EffectiveAt != 0:
		return fmt.Sprintf("In effect on all shards since %s\n", cli.FormatLocalTime(e.EffectiveAt))
	}
	return ""
}

// showSKUs prints a line for each SKU. The table has a column for draws only if a SKU has one.
func showSKUs(w io.Writer, all []api.SKUSummary) {
	policyHeadings := []string{"OPENS", "ENDS", "PER BUYER"}
	if slices.ContainsFunc(all, func(sku api.SKUSummary) bool { return sku.DrawSeconds != 0 }) {
		policyHeadings = append(policyHeadings, "DRAW ENDS")
	}
	fmt.Fprintf(w, "SKU\tAVAILABLE\tON HAND\tVERSION\tPAUSED\t%s\tSHORTFALL\tNAME\n", strings.Join(policyHeadings, "\t"))
	for _, sku := range all {
		available := "?" // The SKU was deleted a moment ago.
		if sku.Available != nil {
			available = formatAvailable(*sku.Available, sku.OnHand, &sku.Policy, sku.Tracked)
		}
		policy := slices.Repeat([]string{"-"}, len(policyHeadings))
		for i, at := range []api.Time{sku.SaleStartsAt, sku.SaleEndsAt} {
			if at != 0 {
				policy[i] = cli.FormatLocalTime(at)
			}
		}
		if sku.MaxPerBuyer != 0 {
			policy[2] = strconv.FormatInt(sku.MaxPerBuyer, 10)
		}
		if sku.DrawSeconds != 0 {
			policy[3] = cli.FormatLocalTime(drawEnd(&sku.Policy))
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%d\t%t\t%s\t%d\t%s\n", sku.SKU, available, cli.FormatStock(sku.OnHand, sku.Tracked),
			sku.Version, sku.Paused, strings.Join(policy, "\t"), sku.Short, formatProductName(sku.Name))
	}
}

// showShipments prints the stock after earlier sales have been marked as shipped. The report may be nil.
func showShipments(w io.Writer, report *api.ShipmentReport) {
	if report == nil {
		return
	}
	rows := report.Examples
	if report.SKUs > 1 {
		total := report.Total
		total.SKU = "All " + wording.Count(report.SKUs, "SKU")
		rows = append(slices.Clone(rows), total)
	}
	fmt.Fprintln(w, "\nSKU\tMARKED AS SHIPPED\tON HAND\tCOMMITTED\tAVAILABLE")
	for _, row := range rows {
		fmt.Fprintf(w, "%s\t%d\t%d\t%d\t%d\n", row.SKU, row.Shipped, row.OnHand, row.Committed, row.Available)
	}
}

// showBuyerLimitUsage prints how much of a buyer's limit is used.
func showBuyerLimitUsage(w io.Writer, b *api.Buyer) {
	fmt.Fprintf(w, "%s: buyer %s has %s counted toward the per-buyer limit (max per buyer: %s)\n", b.SKU, b.BuyerID, wording.Count(b.Counted, "unit"), cli.FormatLimit(b.MaxPerBuyer))
}

// showAvailability prints the availability of a SKU. buyer is empty unless the read named a buyer.
func showAvailability(w io.Writer, a *api.Availability, buyer string) {
	facts := []string{formatSaleStatus(a, buyer)}
	if a.Waiting > 0 {
		facts = append(facts, formatWaitlistEntries(a.Waiting)+" on the waitlist")
	}
	if a.ExpectedAt != 0 {
		facts = append(facts, "restock expected at "+cli.FormatLocalTime(a.ExpectedAt))
	}
	fmt.Fprintf(w, "%s: %s, as of %s\n", a.SKU, strings.Join(facts, ", "), cli.FormatLocalTime(a.AsOf))
	if !api.IsTracked(a.Tracked) {
		return
	}
	if len(a.Shards) > 0 {
		fmt.Fprintf(w, "\nSHARD\tAPPLIED\tAVAILABLE\tIN TRANSIT\tWAITING\n")
	}
	for _, s := range a.Shards {
		fmt.Fprintf(w, "%d\t%d\t%d\t%d\t%d\n", s.Shard, s.Applied, s.Available, s.InTransit, s.Waiting)
	}
}

// formatSaleStatus describes how many units of a SKU are available, or why the SKU cannot be bought.
func formatSaleStatus(a *api.Availability, buyer string) string {
	switch {
	case a.Status == api.SalePaused:
		return "the sale is paused"
	case a.Status == api.SaleNotOpen && buyer != "":
		return "the turn of buyer " + buyer + " is at " + cli.FormatLocalTime(a.OpensAt)
	case a.Status == api.SaleNotOpen:
		return "the sale opens at " + cli.FormatLocalTime(a.OpensAt)
	case a.Status == api.SaleEnded && a.DrawEndsAt != 0:
		return "the sale ends at " + cli.FormatLocalTime(a.EndsAt) + ", before the buyer's turn"
	case a.Status == api.SaleEnded:
		return "the sale ended at " + cli.FormatLocalTime(a.EndsAt)
	case a.Status == api.SaleSoldOut && a.MayReturn:
		return "all units are reserved or sold; reserved units may become available again"
	case a.Status == api.SaleSoldOut:
		return "sold out"
	case !api.IsTracked(a.Tracked):
		return "on sale (" + cli.NotTracked + ")"
	case a.InStock < a.Available:
		return fmt.Sprintf("%d available (%d in stock, the rest on backorder)", a.Available, a.InStock)
	}
	return fmt.Sprintf("%d available", a.Available)
}

// formatSaleWindow describes a SKU's sale window and whether its sale is stopped or paused.
func formatSaleWindow(sku *api.SKU, sales clusterSales) string {
	var words []string
	if sales.stop != nil {
		words = append(words, "stopped")
	}
	if sku.Paused {
		words = append(words, "paused")
	}
	if sku.SaleStartsAt != 0 {
		words = append(words, "from "+cli.FormatLocalTime(sku.SaleStartsAt))
	}
	if sku.SaleEndsAt != 0 {
		words = append(words, "until "+cli.FormatLocalTime(sku.SaleEndsAt))
	}
	if len(words) == 0 {
		words = append(words, "open")
	}
	if sales.isUnknown && !sku.Paused {
		words = append(words, "unless all sales are stopped")
	}
	return strings.Join(words, ", ")
}

// drawEnd returns the time of the last turn in a draw, or the end of the sale if that is earlier.
func drawEnd(p *api.Policy) api.Time {
	lastTurn := api.TimeOf(p.SaleStartsAt.Time().Add(time.Duration(p.DrawSeconds) * time.Second))
	if p.SaleEndsAt != 0 {
		return min(lastTurn, p.SaleEndsAt)
	}
	return lastTurn
}

// formatDraw describes the draw of a SKU by the cluster's clock.
func formatDraw(sku *api.SKU) string {
	end := drawEnd(&sku.Policy)
	state := "ended at"
	switch {
	case sku.AsOf < sku.SaleStartsAt:
		state = "scheduled to end at"
	case sku.AsOf < end:
		state = "running until"
	}
	return fmt.Sprintf("%s, %s %s (a new start time is a new draw)", wording.Count(sku.DrawSeconds, "second"), state, cli.FormatLocalTime(end))
}

// isAuditOfUntrackedSKU reports whether a reconciliation has the nominal availability of an untracked SKU. The
// available units of a tracked SKU are always on its shards, even if they are backorders.
func isAuditOfUntrackedSKU(audit *api.Audit) bool {
	var onShards int64
	for _, s := range audit.Shards {
		onShards += s.Available
	}
	return audit.Available == allocator.UntrackedAvailable && onShards < audit.Available
}

func showReconciliation(w io.Writer, audit *api.Audit) {
	fmt.Fprintf(w, "SHARD\tIN\tOUT\tUNSOLD\tCOMMITTED\tAVAILABLE\tRESERVED\tSAFETY STOCK\tWAITING\n")
	for _, s := range audit.Shards {
		fmt.Fprintf(w, "%d\t%d\t%d\t%d\t%d\t%d\t%d\t%d\t%d\n", s.Shard, s.In, s.Out, s.Held, s.Sold, s.Available, s.Reserved, s.SafetyStock, s.Waiting)
	}
	fmt.Fprintln(w, "\nUNSOLD = available + reserved + safety stock")
	verdict := "balanced"
	if !audit.Balanced {
		verdict = "NOT BALANCED"
	}
	if audit.SoldOut {
		verdict += ", sold out"
	}
	if isAuditOfUntrackedSKU(audit) {
		fmt.Fprintf(w, "\n%s: stock %s, %d reserved, %d committed\n", verdict, cli.NotTracked, audit.Reserved, audit.Committed)
		return
	}
	fmt.Fprintf(w, "\n%s: %d on hand = %d available + %d reserved + %d committed + %d in transit + %d safety stock", verdict,
		audit.OnHand, audit.Available, audit.Reserved, audit.Committed, audit.InTransit, audit.SafetyStock)
	accountedFor := audit.Available + audit.Reserved + audit.Committed + audit.InTransit + audit.SafetyStock
	if missing := accountedFor - audit.OnHand; missing > 0 {
		fmt.Fprintf(w, " - %d backordered or short", missing)
	}
	fmt.Fprintln(w)
	if audit.Short > 0 {
		fmt.Fprintf(w, "shortfall: %s (incoming stock covers this first)\n", wording.Count(audit.Short, "unit"))
	}
}
