package stockfile

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"stockade/internal/wording"
	"stockade/router/api"
)

// An item is withdrawn if its file says that it is not for sale now, for example because it is a draft or has expired.
// Its units may still belong in Stockade, so the row stays valid and the file gets a doubt.

const (
	// maxStatusColumns limits the columns that can withdraw an item.
	maxStatusColumns = 16
	// maxWithdrawingLabels limits the labels that one question names.
	maxWithdrawingLabels = 20
	// keepPrefix starts a value of the skip parameter that confirms that the rows with a label are imported.
	keepPrefix = "keep:"

	withdrawnWordsPattern = `draft|archived|inactive|disabled|unpublished|discontinued|deleted|retired|suspended|paused|` +
		`entwurf|archiviert|inaktiv|brouillon|borrador|` + soldOutWordsPattern
)

// These patterns match normalized text.
var (
	// withdrawnStatus matches the cells of a status column that withdraw an item.
	withdrawnStatus = regexp.MustCompile(`^(` + withdrawnWordsPattern + `|not(active|published)|private|pending|trash)$`)
	// forSaleHeading and withdrawnHeading match the headings of yes/no columns in which "no" withdraws an item, or in
	// which "yes" does.
	forSaleHeading = saleFlagPattern(`status|published|active|enabled|visible|online|sellable|sale?able|purchasable|` +
		`canbesold|saleok|forsale|available|availableforsale.*|instock|aktiv|veroffentlicht|actif|publie|activo|publicado`)
	withdrawnHeading = saleFlagPattern(withdrawnWordsPattern + `|hidden|expired|recalled|blocked|notforsale|donotsell|` +
		`abgelaufen|gesperrt`)
)

// saleFlagPattern compiles a pattern for a heading that has one of the words, as in "Is active" and "Active (0/1)".
func saleFlagPattern(words string) *regexp.Regexp {
	return regexp.MustCompile(`^(product|variant|item)?(is)?(` + words + `)(01|yn|yesno)?$`)
}

// isProductStatusHeading reports whether a heading describes a whole product, as opposed to the units in one row.
func isProductStatusHeading(heading string) bool {
	name := normalizeForMatching(heading)
	field, _ := matchHeading(heading)
	isFlag := forSaleHeading.MatchString(name) || withdrawnHeading.MatchString(name)
	return (field == "" && isFlag) || (field == "condition" && strings.HasSuffix(name, "status"))
}

// findStatusColumns finds the columns that could withdraw an item, and has their cells stored.
func (t *table) findStatusColumns() {
	candidates := filter(t.columns, func(c *column) bool {
		name := normalizeForMatching(c.Heading)
		isFlag := forSaleHeading.MatchString(name) || withdrawnHeading.MatchString(name) || c.Field == "unsellable"
		return c.Field == "condition" || (isFlag && c.headingMatchRank != rankUserMapped)
	})
	for _, c := range candidates[:min(len(candidates), maxStatusColumns)] {
		c.mayWithdrawItem = true
		c.givesContext = true
	}
}

// isFlagCell reports whether a cell could be a flag. WooCommerce writes -1 for a draft, and Magento writes 2 for a
// disabled product.
func isFlagCell(cell string) bool { return isBoolean(cell) || cell == "-1" || cell == "2" }

// withdrawingLabel returns a function that returns the label with which a cell of the column withdraws its item, or an
// empty string. The label of a flag includes its heading, as in "Expired: yes".
func (c *column) withdrawingLabel() func(cell string) string {
	name := normalizeForMatching(c.Heading)
	hasOnlyFlags := !c.isQuantity() && !c.anyCell(func(cell string) bool { return !isFlagCell(cell) })
	hasOnlyBooleans := !c.anyCell(func(cell string) bool { return !isBoolean(cell) })
	noWithdraws := hasOnlyFlags && forSaleHeading.MatchString(name)
	// A column such as "Damaged" is unmapped if it has words instead of numbers.
	yesWithdraws := hasOnlyBooleans && (withdrawnHeading.MatchString(name) || (!c.isMapped() && isUnsellable(c.Heading)))
	return func(cell string) string {
		switch {
		case noWithdraws && cell != "" && isFlagCell(cell) && !isTrue(cell), yesWithdraws && isTrue(cell):
			return c.Heading + ": " + cell
		case withdrawnStatus.MatchString(normalizeForMatching(cell)):
			return cell
		}
		return ""
	}
}

// labelWithdrawnRows records the labels with which the status columns withdraw each row. A withdrawn parent
// withdraws its variants too, whatever their own cells say.
func (t *table) labelWithdrawnRows() {
	for _, c := range filter(t.columns, func(c *column) bool { return c.mayWithdrawItem }) {
		labelOf := c.withdrawingLabel()
		for i, r := range t.Rows {
			labels := []string{labelOf(c.cells[i])}
			if r.parent != nil {
				labels = append(labels, labelOf(r.parent.statusCells[c]))
			}
			for _, label := range slices.Compact(labels) {
				if label != "" {
					r.withdrawals = append(r.withdrawals, withdrawal{label: label, column: c})
				}
			}
		}
	}
}

// withdrawal is a cell that says that the item of its row is not for sale.
type withdrawal struct {
	label  string
	column *column
}

// mayBeSold reports whether a valid row could put any units on sale.
func (r *Row) mayBeSold() bool {
	isValid := r.SKU != "" && r.SkipReason == "" && r.Errors == nil
	isPositive := func(units *int64) bool { return units != nil && *units > 0 }
	isMarkedUntracked := r.trackingMarks&markedUntracked != 0
	return isValid && (isPositive(r.InitialOrRestockUnits) || isPositive(r.Counted) || isMarkedUntracked || r.SellsWithoutStock())
}

// SellsWithoutStock reports whether a SKU that is created from the row can be sold with no units on hand.
func (r *Row) SellsWithoutStock() bool {
	backorderLimit, _ := r.Policy["backorder_limit"].(int64)
	return r.Untracked || r.SetsTracked(false) || backorderLimit > 0
}

// doubtWithdrawnRows raises one doubt about all withdrawn rows that would go on sale. The skip parameter settles it.
func (t *table) doubtWithdrawnRows() {
	requested := t.skipParameterValues()
	isUndecided := func(w withdrawal) bool { return !slices.Contains(requested, keepPrefix+strings.ToLower(w.label)) }
	var affected []*Row
	var labels []string
	var firstColumn *column
	for _, r := range t.Rows {
		undecided := filter(r.withdrawals, isUndecided)
		if len(undecided) == 0 || !r.mayBeSold() {
			continue
		}
		if affected == nil {
			firstColumn = undecided[0].column
		}
		affected = append(affected, r)
		for _, w := range undecided {
			isListed := slices.ContainsFunc(labels, func(label string) bool { return strings.EqualFold(label, w.label) })
			if !isListed && len(labels) < maxWithdrawingLabels {
				labels = append(labels, w.label)
			}
		}
	}
	if affected == nil {
		return
	}
	var names, toKeep, toSkip []string
	for _, label := range labels {
		names = append(names, quoteCell(label))
		toKeep = append(toKeep, quoteCSV(keepPrefix+label))
		toSkip = append(toSkip, quoteCSV(label))
	}
	example := abbreviate(affected[0].SKU, maxHeadingBytes)
	options := []api.ImportOption{
		{Value: strings.Join(toKeep, ","), Result: "Import these rows: " + example + " can be sold"},
		{Value: strings.Join(toSkip, ","), Result: "Skip these rows: " + example + " is not imported"},
	}
	reason := fmt.Sprintf("Rows that are marked as %s may not be for sale (%d of %s).",
		strings.Join(names, ", "), len(affected), wording.Count(len(t.Rows), "row"))
	advice := " Choose whether to import or skip them."
	warning := newWarning(api.ImportWarningPossiblyNotForSale, firstColumn, reason+advice)
	warning.Hint = t.skipHint(options)
	t.Doubts = append(t.Doubts, newDoubt("skip", reason, options, warning))
	for _, r := range affected {
		r.AddedUnitsWarnings = append(r.AddedUnitsWarnings, warning)
	}
}

// skipHint returns a hint that suggests adding one of the options to the skip parameter.
func (t *table) skipHint(options []api.ImportOption) *api.Hint {
	var values []string
	for _, option := range options {
		values = append(values, strings.TrimPrefix(t.ExplicitParameters["skip"]+","+option.Value, ","))
	}
	return api.NewHint("skip", values...)
}
