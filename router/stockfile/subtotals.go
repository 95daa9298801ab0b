package stockfile

import (
	"math"
	"slices"
	"strconv"
)

// This file finds the subtotals that stand above their items and are named like them, as in a report without SKU codes.
// Only their quantities reveal them. One row often equals the sum of the next rows by chance, so the evidence is a run
// of such groups, in which each group starts where the previous one ends.

const (
	// maxSubgroups limits the groups that are added up to match the row above them.
	maxSubgroups = 200
	// amountsPerUnit is the precision of the sums. A subtotal includes fractional quantities, such as liters of oil.
	amountsPerUnit = 1000
)

// reportRow is a row with a quantity other than zero. It heads a group if it equals the sum of the next rows.
type reportRow struct {
	*Row
	amount       int64
	groupEnd     int // The index after the last row of the group, or 0 if the row heads no group.
	hasSubgroups bool
	evidence     groupEvidence
}

// groupEvidence says how strongly some groups suggest a report. A group with a single item is no evidence.
type groupEvidence struct {
	groups    int     // The number of groups with several items.
	logChance float64 // The logarithm of the probability that those groups are a coincidence.
}

func (e *groupEvidence) add(other groupEvidence) {
	e.groups += other.groups
	e.logChance += other.logChance
}

// findSubtotalsAboveItems returns the rows that head the groups of a run, if the run covers the whole file or is too
// long to be a coincidence.
func (t *table) findSubtotalsAboveItems() (subtotals []*Row) {
	rows := t.reportRows()
	findGroupsOfItems(rows)
	findGroupsOfGroups(rows)

	type run struct {
		groupEvidence
		rows int
	}
	runs := make([]run, len(rows)+1) // The run that starts at each row.
	for i, r := range slices.Backward(rows) {
		if r.groupEnd != 0 {
			runs[i] = runs[r.groupEnd]
			runs[i].add(r.evidence)
			runs[i].rows += r.groupEnd - i
		}
	}
	maxLogChance := math.Log(maxChance / float64(len(rows))) // A run can start at any row.
	for i := 0; i < len(rows); {
		isConvincing := runs[i].groups > 1 && (runs[i].rows == len(rows) || runs[i].logChance <= maxLogChance)
		if !isConvincing {
			i++
			continue
		}
		for end := i + runs[i].rows; i < end; {
			subtotals = append(subtotals, rows[i].Row)
			if rows[i].hasSubgroups {
				i++
			} else {
				i = rows[i].groupEnd
			}
		}
	}
	return subtotals
}

// reportRows returns the rows that have a quantity other than zero, except for the known and the labeled totals.
func (t *table) reportRows() (rows []reportRow) {
	quantityIndex := t.quantityColumnIndex()
	for i, r := range t.Rows {
		var amount int64
		if r.InitialOrRestockUnits != nil {
			amount = r.statedUnits * amountsPerUnit
		} else if r.hasInvalidQuantity && quantityIndex >= 0 {
			digits, _ := t.parseInNotation(decimalNotation, t.columns[quantityIndex].cells[i])
			units, _ := strconv.ParseFloat(digits, 64) // A cell that is not a number counts as 0.
			amount = int64(math.Round(units * amountsPerUnit))
		}
		isTotal := r.SkipReason == skipReasonTotal || (r.SKU != "" && isSummaryName(r.SKU))
		if amount != 0 && !isTotal {
			rows = append(rows, reportRow{Row: r, amount: amount})
		}
	}
	return rows
}

// findGroupsOfItems finds the rows that equal the sum of the next rows. Coincidences are common among small or round
// quantities, so the file itself supplies their probability: the share of its rows that head a group of several items.
func findGroupsOfItems(rows []reportRow) {
	var sumBelow int64
	var heads []int
	indexBySum := make(map[int64]int) // The nearest index from which the remaining rows have each sum.
	for i, r := range slices.Backward(rows) {
		indexBySum[sumBelow] = i + 1
		if isCaptionLike(r.SKU) {
			rows[i].groupEnd = indexBySum[sumBelow-r.amount]
		}
		if items := rows[i].groupEnd - i - 1; items > 1 {
			heads = append(heads, i)
		}
		sumBelow += r.amount
	}
	for _, i := range heads {
		rows[i].evidence = groupEvidence{groups: 1, logChance: math.Log(float64(len(heads)) / float64(len(rows)))}
	}
}

// findGroupsOfGroups finds the rows that equal the sum of the next groups, at any level of a nested report.
func findGroupsOfGroups(rows []reportRow) {
	for i, r := range slices.Backward(rows) {
		var sum int64
		var evidence groupEvidence
		next := i + 1
		for range maxSubgroups {
			if sum == r.amount || next == len(rows) || rows[next].groupEnd == 0 {
				break
			}
			sum += rows[next].amount
			evidence.add(rows[next].evidence)
			next = rows[next].groupEnd
		}
		if sum == r.amount && evidence.groups > 0 && isCaptionLike(r.SKU) {
			rows[i].groupEnd = next
			rows[i].hasSubgroups = true
			rows[i].evidence = evidence
		}
	}
}
