package stockfile

import (
	"encoding/csv"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"stockade/router/api"
)

const (
	// hiddenLabel is the label of a row that is hidden in a workbook.
	hiddenLabel = "hidden"
	// maxSkipOptions limits the labels that File.Reading lists for the skip parameter.
	maxSkipOptions = 100
)

var (
	// unsellableWords matches locations and conditions whose units cannot be sold.
	unsellableWords = regexp.MustCompile(`(?i)(^|[^\pL])(unsellable|unfulfillable|damaged?|defective|defe[ck]t|broken|faulty|expired|quarant\pL+|blocked|(on|qc) hold|recalled|` +
		`rejected|writ(e|ten).off|scrap(ped)?|(customers|vendors|suppliers|returns|reserved|sold|lost)$|` +
		`partners|virtual locations|transit|gesperrt|sperrlager|ausschuss|schrott|beschädigt|retouren?|endommagée?)($|[^\pL])`)
	// negationPrefix matches the start of a label such as "not damaged".
	negationPrefix = regexp.MustCompile(`(?i)^(not?|nicht|non)[ _-]`)
	// notForSale matches labels that are unsellable although they contain a negation.
	notForSale = regexp.MustCompile(`(?i)not (sellable|for sale|sell\b)`)
	// skuLikeText matches text that looks like a SKU rather than like words.
	skuLikeText = regexp.MustCompile(`\d|\S[-_]\S`)
)

// skipReasonLabel is the SkipReason of a row that is skipped because of its skipLabel.
const skipReasonLabel = "marked"

// isUnsellable reports whether a location, a condition or a section title describes units that cannot be sold.
func isUnsellable(label string) bool {
	return (unsellableWords.MatchString(label) && !negationPrefix.MatchString(label)) || notForSale.MatchString(label)
}

// skipRowsByLabel skips the rows that have an unsellable location or condition, are below an unsellable section title,
// are hidden in a workbook, or have a label that the skip parameter lists. It adds that parameter to File.Reading. A
// withdrawn row is skipped only on request, and the value "none" turns off the default rules for all rows.
func (t *table) skipRowsByLabel() {
	if !t.isJSON {
		t.labelUnsellableSections()
	}
	requested := t.skipParameterValues()
	var labels []string // The distinct labels, in the order of the file.
	units := make(map[string]int64)
	skipReasons := make(map[string]string)
	for _, r := range t.Rows {
		for i, label := range r.labelsAndWithdrawals() {
			if _, seen := skipReasons[label]; !seen {
				labels = append(labels, label)
				hasDefaultRules := i < len(r.labels) && !slices.Contains(requested, "none")
				skipReasons[label] = skipReasonForLabel(label, requested, hasDefaultRules)
			}
			if r.InitialOrRestockUnits != nil {
				units[label] += *r.InitialOrRestockUnits
			}
			if skipReasons[label] != "" {
				r.SkipReason, r.skipLabel = skipReasons[label], label
			}
		}
	}
	if len(labels) == 0 {
		return
	}
	part := api.ImportPart{Parameter: "skip", Reason: "rows with unsellable locations or conditions are skipped"}
	var skipped []string
	for _, label := range labels[:min(len(labels), maxSkipOptions)] {
		part.Options = append(part.Options, api.ImportOption{Value: label, Result: fmt.Sprint(units[label], " in total")})
		if skipReasons[label] != "" {
			skipped = append(skipped, quoteCSV(label))
		}
	}
	part.Value = strings.Join(skipped, ",")
	if skipped == nil {
		part.Value, part.Reason = "none", "no row is skipped for its location or condition"
	}
	t.Reading.Parts = append(t.Reading.Parts, part)
}

// skipParameterValues returns the values of the skip parameter in lower case.
func (t *table) skipParameterValues() []string {
	values, _ := csv.NewReader(strings.NewReader(strings.ToLower(t.ExplicitParameters["skip"]))).Read()
	for i := range values {
		values[i] = trimSpace(values[i])
	}
	return values
}

// labelsAndWithdrawals returns the row's labels, followed by the other labels with which it is withdrawn.
func (r *Row) labelsAndWithdrawals() []string {
	labels := slices.Clip(r.labels)
	for _, w := range r.withdrawals {
		if !slices.Contains(labels, w.label) {
			labels = append(labels, w.label)
		}
	}
	return labels
}

// labelUnsellableSections adds a section title such as "Damaged" to the labels of all rows up to the next title. A
// title is a row with a single cell and no quantity.
func (t *table) labelUnsellableSections() {
	unsellableTitle := ""
	for _, r := range t.Rows {
		if r.filledCellCount == 1 && r.InitialOrRestockUnits == nil {
			unsellableTitle = ""
			if title := r.SKU + r.Name; isUnsellable(title) && !skuLikeText.MatchString(title) {
				unsellableTitle = title
			}
		}
		if unsellableTitle != "" {
			r.labels = append(r.labels, unsellableTitle)
		}
	}
}

// skipReasonForLabel returns why rows with the label are skipped, or an empty string if they are imported. requested
// contains the values of the skip parameter in lower case.
func skipReasonForLabel(label string, requested []string, hasDefaultRules bool) string {
	isTotal := slices.Contains(totalWords, normalizeForMatching(label))
	byDefault := hasDefaultRules && (label == hiddenLabel || isTotal || isUnsellable(label))
	byRequest := slices.Contains(requested, strings.ToLower(label))
	switch {
	case !byDefault && !byRequest:
		return ""
	case isTotal:
		return skipReasonTotal
	}
	return skipReasonLabel
}

// quoteCSV quotes a value of a comma-separated list if it contains a comma or a quotation mark.
func quoteCSV(value string) string {
	if !strings.ContainsAny(value, `,"`) {
		return value
	}
	return `"` + strings.ReplaceAll(value, `"`, `""`) + `"`
}
