package stockfile

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"stockade/internal/testutil/suite"
)

func TestSubtotalsAboveNamedItems(t *testing.T) {
	const (
		heading = "SKU,Qty\n"
		tools   = "Garden tools,23\nLeaf rake,14\nOld hoe,0\nHand trowel,9\n"
		pots    = "Clay pots,11\nTall pot,5\nWide pot,6\n"
		seeds   = "Loose seeds,8\nLawn mix,6.5\nRed clover,1.5\n"
		skipped = "(Garden tools); …=14; …=0; …=9; "
	)
	checkExamples(t, []example{
		{"a question", heading + tools + pots, "", "Garden tools=23; …; …; …; Clay pots=11; …; …; doubt goods | skip"},
		{"products", heading + tools + pots, "sums=goods", "Garden tools=23; …; …; …; Clay pots=11; …; …=6"},
		{"fractions", heading + tools + seeds, "sums=skip", skipped + "(Loose seeds); …whole number; …whole number"},
		{"a grand total", heading + tools + pots + "Total,34\n", "sums=skip", skipped + "(Clay pots); …=5; …=6; (Total)"},
		{"nested", heading + "Outdoor range,34\n" + tools + pots + "Indoor range,3\nDesk lamp,3\n", "sums=skip",
			"(Outdoor range); " + skipped + "(Clay pots); …=5; …=6; (Indoor range); Desk lamp=3"},
		{"one sum", heading + pots, "", "…=11; …=5; …=6"},
		{"separate sums", heading + tools + "Desk lamp,3\n" + pots, "", "…=23; …; …; …; …; …=11; …; …=6"},
		{"codes", heading + "A1,5\nA2,2\nA3,3\nA4,7\nA5,6\nA6,1\n", "", "A1=5; …; …; A4=7; …; A6=1"},
	})
}

// TestSubtotalsAreToldFromCoincidences generates lists with and without subtotals. The first and the last row belong to
// no group. The seed is fixed, because the heuristic may be wrong about one list in a hundred.
func TestSubtotalsAreToldFromCoincidences(t *testing.T) {
	suite.Require(t, suite.Slow)
	const lists = 30
	random := rand.New(rand.NewPCG(1, 1))
	for distribution, quantity := range []func() int{
		func() int { return random.IntN(4) },
		func() int { return random.IntN(100) },
		func() int { return 10 << random.IntN(4) },
		func() int { return 200 / (1 + random.IntN(200)) },
	} {
		warned := make(map[bool]int)
		for i := range 2 * lists {
			hasSubtotals := i < lists
			file := "SKU,Qty\nFirst item 0,7777\n"
			for group := range 15 {
				var items strings.Builder
				sum := 0
				for item := range 2 + random.IntN(8) {
					units := quantity()
					sum += units
					fmt.Fprintf(&items, "Item %d-%d,%d\n", group, item, units)
				}
				if hasSubtotals {
					file += fmt.Sprintf("Group %d,%d\n", group, sum)
				}
				file += items.String()
			}
			if strings.HasSuffix(summarize(file+"Last item 0,9999\n", ""), "doubt goods | skip") {
				warned[hasSubtotals]++
			}
		}
		if warned[true] < lists-1 || warned[false] > 1 {
			t.Errorf("distribution %d: %d of %d reports and %d plain lists got a warning, want at most one mistake in each",
				distribution, warned[true], lists, warned[false])
		}
	}
}

// TestTotalsBesideDeductions has an item with more deducted units than stock, whose quantity stops at 0.
func TestTotalsBesideDeductions(t *testing.T) {
	const report = "sku,on_hand,reserved\nPumps,31,9\nP-1,4,6\nP-2,27,3\nValves,18,2\nV-1,11,2\nV-2,7,0\n"
	checkExamples(t, []example{
		{"subtotals", report, "sums=skip", "(Pumps); P-1=0; P-2=24; (Valves); V-1=9; V-2=7"},
		{"a last row", "sku,on_hand,damaged\nA-1,4,6\nB-2,27,3\nC-3,5,0\nAll items,36,9\n", "sums=skip", "A-1=0; B-2=24; C-3=5; (All items)"},
	})
}
