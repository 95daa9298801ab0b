package e2e

import (
	"fmt"
	"testing"
	"time"

	"stockade/internal/testutil/await"
	"stockade/router/api"
)

// shrinkCluster returns a grown cluster to three nodes, and checks that the reports of the first drop stay the same.
// The reports of the second drop may still be catching up, so only checkSalesReport covers them.
func (s *wholeSale) shrinkCluster(t *testing.T, endOfFirstDrop time.Time) {
	t.Helper()
	before := s.readReports(t, "the grown cluster", endOfFirstDrop)
	s.cluster.shrink(t)
	after := s.readReports(t, "the remaining nodes", endOfFirstDrop)
	if err := before.compare("rows of the reports", after); err != nil {
		t.Error(err)
	}
}

// readReports returns the sales report and the audit log up to a time, as soon as every node responds.
func (s *wholeSale) readReports(t *testing.T, source string, until time.Time) saleRecords {
	t.Helper()
	query := "?limit=1000&until=" + until.UTC().Format(time.RFC3339)
	var sales api.SalesPage
	var auditLog api.Notes
	await.Eventually(t, "every node contributes to the reports", func() error {
		sales, auditLog = api.SalesPage{}, api.Notes{}
		s.cluster.mustGet(t, adminPort, "/v1/sales"+query, &sales)
		s.cluster.mustGet(t, adminPort, "/v1/diary"+query, &auditLog)
		if len(sales.Silent)+len(auditLog.Silent) > 0 {
			return fmt.Errorf("the sales report lacks the nodes %v, and the audit log %v", sales.Silent, auditLog.Silent)
		}
		return nil
	})
	if len(sales.Data) == 0 || len(auditLog.Data) == 0 {
		t.Fatalf("got %d SKUs and %d audit log entries from %s, want some of each", len(sales.Data), len(auditLog.Data), source)
	}
	reports := newSaleRecords(source)
	reports.entries["gaps"] = fmt.Sprint(sales.Gaps)
	for _, row := range sales.Data {
		row.Available, row.Tracked = nil, nil // These fields describe the present.
		reports.entries[row.SKU] = fmt.Sprintf("%+v", row)
	}
	for _, note := range auditLog.Data {
		reports.entries[note.RequestID] += fmt.Sprintf("[%v %s %s %v %s]", note.At, note.Who, note.Operation, note.Target, note.Detail)
	}
	return reports
}

// checkSalesReport waits until the sales report explains the reserved and committed units of every SKU.
func (s *wholeSale) checkSalesReport(t *testing.T, stock map[string]api.Sums) {
	t.Helper()
	const description = "%d reserved, %d committed"
	levels := newSaleRecords("the stock levels")
	for sku, sums := range stock {
		levels.entries[sku] = fmt.Sprintf(description, sums.Reserved, sums.Committed)
	}
	await.Eventually(t, "the sales report matches the stock", func() error {
		var sales api.SalesPage
		s.cluster.mustGet(t, adminPort, "/v1/sales", &sales)
		if len(sales.Gaps) > 0 {
			return fmt.Errorf("the report has the gaps %v", sales.Gaps)
		}
		report := newSaleRecords("the sales report")
		for _, row := range sales.Data {
			report.entries[row.SKU] = fmt.Sprintf(description, row.Held-row.Sold-row.Freed, row.Sold-row.Returned)
		}
		return levels.compare("SKUs", report)
	})
}
