package doctor

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestOverdueOrdersAreReported(t *testing.T) {
	const series = "# TYPE stockade_shard_overdue_orders gauge\nstockade_shard_overdue_orders %d\n"
	for _, c := range []struct {
		orders      int
		level, text string
	}{
		{0, levelOK, "no unshipped order is past its return window (the limit is 250,000 per shard)"},
		{199_999, levelOK, "199,999 of at most 250,000 in the fullest shard"},
		{200_000, levelWarning, "200,000 of at most 250,000 in the fullest shard"},
	} {
		o := healthyObservations(t)
		o.nodes[0].metrics = readMetrics(t, healthyMetrics+fmt.Sprintf(series, c.orders/2))
		o.nodes[1].metrics = readMetrics(t, healthyMetrics+fmt.Sprintf(series, c.orders))
		found := slices.DeleteFunc(o.runChecks(), func(f Finding) bool { return f.Check != "orders" })
		if len(found) != 1 || found[0].Level != c.level || !strings.Contains(found[0].Message, c.text) {
			t.Errorf("with %d overdue orders, the findings are %+v, want one with the level %s and %q", c.orders, found, c.level, c.text)
		}
	}
}
