package exporter

import (
	"fmt"
	"strings"
	"testing"

	"stockade/router/api"
)

func TestStockMovementsHaveTheChangeOfTheirEvent(t *testing.T) {
	for name, c := range map[string]struct {
		event                 api.EventType
		before, change, after int64
		want                  string
	}{
		"a delivery":                           {"sku.restocked", 5, 60, 65, "restocked 60 PO-1"},
		"a delivery during a shortfall":        {"sku.restocked", 0, 60, 10, "restocked 60 PO-1, present -50"},
		"a delivery that a shortfall uses up":  {"sku.restocked", 0, 50, 0, "restocked 50 PO-1, present -50"},
		"a shipment before its delivery":       {"sku.shipped", 0, -50, 0, "shipped -50 PO-1, present 50"},
		"a delivery after missed events":       {"sku.restocked", 5, 60, 62, "restocked 60 PO-1, present -3"},
		"a policy change after missed events":  {"sku.changed", 5, 0, 2, "present -3"},
		"a policy change without missed event": {"sku.changed", 5, 0, 5, ""},
		"a snapshot":                           {"sku.present", 0, 0, 7, "present 7"},
		"a deletion":                           {"sku.deleted", 7, 0, 0, "deleted -7 PO-1"},
	} {
		data := api.EventData{SKU: &api.SKUSummary{SKU: "lamp", OnHand: c.after}, Change: c.change, Reference: "PO-1"}
		var movements movementList
		movements.addStockChange(&api.Event{ID: "1", Type: c.event, Data: data}, c.before)
		var rows []string
		for _, m := range movements {
			row := fmt.Sprint(m.kind, " ", m.quantity)
			if m.reference != nil {
				row += " " + *m.reference
			}
			rows = append(rows, row)
		}
		if got := strings.Join(rows, ", "); got != c.want {
			t.Errorf("%s: the rows are %q, want %q", name, got, c.want)
		}
	}
}
