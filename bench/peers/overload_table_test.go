package peers

import (
	"fmt"
	"slices"
	"strings"
)

// dropTable collects the runs of the overload benchmark for its tables.
type dropTable map[dropRow]dropRounds

type dropRow struct {
	build
	dropCase
}

// dropRounds contains the result of one case in each round.
type dropRounds []*dropResult

// dropColumns is one table of the results. Every row starts with its case.
type dropColumns struct {
	headings []string
	cells    func(dropRounds, dropRow) []string
}

var (
	// summaryColumns is the table of docs/evaluating/performance.md.
	summaryColumns = dropColumns{
		[]string{"Useful responses ÷ capacity", "Reservations decided", "Failed confirmations", "Recovery"},
		dropRounds.summaryCells,
	}
	// detailColumns is the table of bench/RESULTS.md.
	detailColumns = dropColumns{
		[]string{
			"Capacity, calls/s", "Useful responses ÷ capacity in the first 5 s", "Turns or tokens served, p95",
			"Shoppers' failed confirmations, p95", "Winners' failed confirmations, p95", "Elections", "`stop-sales`",
			"Exits and failed probes",
		},
		dropRounds.detailCells,
	}
)

var setupLabels = map[dropSetup]string{
	directToNodes:  "Direct",
	behindHAProxy:  "HAProxy",
	behindRouter:   "One router",
	leaderKilled:   "Leader killed",
	followerKilled: "Follower killed",
}

var saleLabels = map[dropSale]string{withDraw: "Draw", withTokens: "Tokens"}

func (c dropCrowd) label() string {
	if c == goClients {
		return "Go clients"
	}
	return fmt.Sprintf("%d workers", c.workers())
}

func (t dropTable) add(binary build, d dropCase, r *dropResult) {
	row := dropRow{binary, d}
	t[row] = append(t[row], r)
}

// print prints both Markdown tables with the cases that have run.
func (t dropTable) print(cases []dropCase, builds []build) {
	for _, columns := range []dropColumns{summaryColumns, detailColumns} {
		headings := append([]string{"Setup", "Crowd", "Sale"}, columns.headings...)
		fmt.Printf("\n| %s |\n%s|\n", strings.Join(headings, " | "), strings.Repeat("|---", len(headings)))
		for _, d := range cases {
			for _, binary := range builds {
				row := dropRow{binary, d}
				if runs := t[row]; len(runs) > 0 {
					fmt.Printf("| %s |\n", strings.Join(append(runs.caseCells(row), columns.cells(runs, row)...), " | "))
				}
			}
		}
	}
	fmt.Print("\n† The load generator did not keep up in at least one round.\n\n")
}

func (runs dropRounds) caseCells(row dropRow) []string {
	crowd := row.crowd.label()
	if slices.ContainsFunc(runs, func(r *dropResult) bool { return r.Driver.Limit != "" }) {
		crowd += " †"
	}
	return []string{row.label + setupLabels[row.setup], crowd, saleLabels[row.sale]}
}

func (runs dropRounds) summaryCells(dropRow) []string {
	shoppersUseful, shoppersCalls := runs.count("shopper_confirm")
	winnersUseful, winnersCalls := runs.count("confirm")
	calls := shoppersCalls + winnersCalls
	return []string{
		runs.column(func(r *dropResult) float64 { return r.Crowd.UsefulRate / r.capacity }).String(),
		runs.usefulShare("reserve"),
		fmt.Sprintf("%d of %s", calls-shoppersUseful-winnersUseful, formatToPlace(float64(calls), 0)),
		runs.worstRecovery(),
	}
}

func (runs dropRounds) detailCells(row dropRow) []string {
	return []string{
		runs.column(func(r *dropResult) float64 { return r.capacity }).String(),
		runs.column(func(r *dropResult) float64 { return r.Crowd.OpeningUsefulRate / r.capacity }).String(),
		runs.usefulShare(row.sale.operation()) + ", " + runs.worstP95(row.sale.operation()),
		runs.describeConfirmations("shopper_confirm"),
		runs.describeConfirmations("confirm"),
		runs.worstCount(func(r *dropResult) float64 { return r.activeShardElections }),
		runs.worstStopSales().String(),
		runs.worstCount(func(r *dropResult) float64 { return float64(r.exitedProcesses + r.failedProbes) }),
	}
}

func (runs dropRounds) worstCount(count func(*dropResult) float64) string {
	return formatToPlace(slices.Max(runs.column(count)), 0)
}

func (runs dropRounds) column(figure func(*dropResult) float64) (values samples) {
	for _, r := range runs {
		values = append(values, figure(r))
	}
	return values
}

// count returns how many calls of an operation got a useful response, and how many were due. Calls that were never sent
// are among the latter.
func (runs dropRounds) count(operation string) (useful, calls int) {
	for _, r := range runs {
		g := r.group(operation)
		useful += g.Useful
		calls += g.Calls
	}
	return useful, calls
}

// usefulShare describes how many calls of an operation got a useful response. It rounds down, so that no failure is hidden.
func (runs dropRounds) usefulShare(operation string) string {
	useful, calls := runs.count(operation)
	switch {
	case calls == 0:
		return "No calls"
	case useful == calls:
		return "All"
	}
	perMille := 1000 * useful / calls
	return fmt.Sprintf("%.1f%%", float64(perMille)/10)
}

// describeConfirmations counts every confirmation that did not succeed as failed, including one with an unknown outcome.
func (runs dropRounds) describeConfirmations(operation string) string {
	useful, calls := runs.count(operation)
	return fmt.Sprintf("%d of %d, %s", calls-useful, calls, runs.worstP95(operation))
}

func (runs dropRounds) worstP95(operation string) string {
	p95 := runs.column(func(r *dropResult) float64 { return r.group(operation).P95 / 1000 })
	return fmt.Sprintf("%.1f s", slices.Max(p95))
}

func (runs dropRounds) worstStopSales() (worst commandResult) {
	for _, r := range runs {
		if r.stopSales.failed {
			return r.stopSales
		}
		worst.took = max(worst.took, r.stopSales.took)
	}
	return worst
}

func (runs dropRounds) worstRecovery() string {
	var worst float64
	for _, r := range runs {
		if r.Crowd.RecoverySeconds == nil {
			return "Not within the run"
		}
		worst = max(worst, *r.Crowd.RecoverySeconds)
	}
	return fmt.Sprintf("%.0f s", worst)
}
