package console

import (
	"fmt"

	"stockade/internal/wording"
	"stockade/router/api"
	"stockade/router/diagnose"
)

// failureWindowSeconds is the period over which failed requests are counted.
const failureWindowSeconds = 5

// findProblems returns the problems in the cluster's status and in the samples, the most severe first.
func findProblems(m *api.Moment) []api.Trouble {
	all := []api.Trouble{}
	for i := range m.Busy {
		all = append(all, oversoldOrStrandedProblems(&m.Busy[i])...)
	}
	if diagnose.OutageFinding(&m.Cluster) == nil { // During an outage, failed requests are only a symptom.
		all = append(all, failedRequestProblems(m.Seconds)...)
	}
	all = append(all, diagnose.Findings(&m.Cluster)...)
	diagnose.SortBySeverity(all)
	return all
}

// oversoldOrStrandedProblems reports oversold and stranded units of a SKU.
func oversoldOrStrandedProblems(s *api.BusySKU) (all []api.Trouble) {
	audit := "stockade sku audit " + wording.ShellOperand(s.SKU)
	if s.Oversold > 0 {
		all = append(all, api.Trouble{
			Severe: true, Command: audit, Runbook: "StockadeInvariantViolated",
			What: fmt.Sprintf("SKU %s may be oversold: its stock levels exceed the stock received by %s.", s.SKU, wording.Count(s.Oversold, "unit")),
			Do:   "This is a bug in Stockade. Pause the SKU and save the output of the stock reconciliation.",
		})
	}
	if s.Stranded > 0 {
		all = append(all, api.Trouble{
			Command: audit, Runbook: "StockadeStockStranded",
			What: fmt.Sprintf("SKU %s has %s stranded in a transfer between shards for more than %.0f s.", s.SKU, wording.Count(s.Stranded, "unit"), strandedTransferAge.Seconds()),
			Do:   "Stranded stock is not lost. It can be sold again once the receiving shard has a leader.",
		})
	}
	return all
}

// failedRequestProblems reports reservation requests that have failed in the last seconds.
func failedRequestProblems(seconds []api.Second) []api.Trouble {
	var failed, all uint64
	for i := max(0, len(seconds)-failureWindowSeconds); i < len(seconds); i++ {
		r := &seconds[i]
		failed += r.Failed
		all += r.Reserved + r.SoldOut + r.Refused + r.Failed
	}
	if failed == 0 {
		return nil
	}
	return []api.Trouble{{
		Command: "stockade doctor", Runbook: "StockadeErrorsNow",
		What: fmt.Sprintf("%d of %s failed or timed out in the last %d s.", failed, wording.Count(all, "reservation request"), failureWindowSeconds),
		Do:   "Clients can safely retry with the same key.",
	}}
}
