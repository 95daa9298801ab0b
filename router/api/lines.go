package api

import "strconv"

// MaxBatchLines is the maximum number of lines in all items of one batch, before equal SKUs are summed. It allows
// 1,000 exchanges that each add 32 lines and remove 32.
const MaxBatchLines = 64_000

// validateBatchLines returns an error for the list at pointer if its items have too many lines in total.
func validateBatchLines(pointer string, lines int) []FieldError {
	if lines <= MaxBatchLines {
		return nil
	}
	detail := "must have at most " + strconv.Itoa(MaxBatchLines) + " lines in total, but has " + strconv.Itoa(lines) +
		": send several smaller batches"
	return []FieldError{FieldAt(pointer, detail)}
}

// firstRestockSKU returns the JSON Pointer of the first RestockSKU in the list of lines at pointer. It returns "" if
// no line has one.
func firstRestockSKU(pointer string, lines []Line) string {
	for i := range lines {
		if lines[i].RestockSKU != "" {
			return pointer + "/" + strconv.Itoa(i) + "/restock_sku"
		}
	}
	return ""
}

// rejectRestockSKU returns an error if a line of the list at pointer has a RestockSKU.
func rejectRestockSKU(pointer string, lines []Line) []FieldError {
	if field := firstRestockSKU(pointer, lines); field != "" {
		return []FieldError{FieldAt(field, "is allowed only in a return")}
	}
	return nil
}

// HasRestockSKU reports whether any line of the return puts its units into another SKU.
func (r *ReturnRequest) HasRestockSKU() bool { return firstRestockSKU("", r.Lines) != "" }

// Validate checks that a return with a RestockSKU has a time, and is for shipped units that can be sold again.
func (r *ReturnRequest) Validate() (errs []FieldError) {
	if !r.HasRestockSKU() {
		return nil
	}
	if r.From != FromShipped {
		errs = append(errs, FieldAt("/from", "must be shipped if a line has restock_sku"))
	}
	if r.HappenedAt == 0 {
		errs = append(errs, FieldAt("/happened_at", "is required with restock_sku, so that a retry restocks the units as of the same time"))
	}
	if r.Disposition == DispositionWriteOff {
		errs = append(errs, FieldAt("/disposition", "must not be write_off if a line has restock_sku"))
	}
	return errs
}

// Validate checks that no line has a RestockSKU.
func (r *ConfirmRequest) Validate() []FieldError { return rejectRestockSKU("/lines", r.Lines) }

// Validate checks that no line has a RestockSKU.
func (r *ShipRequest) Validate() []FieldError { return rejectRestockSKU("/lines", r.Lines) }

// Validate checks that no line has a RestockSKU.
func (r *CancelShipmentRequest) Validate() []FieldError { return rejectRestockSKU("/lines", r.Lines) }

// Validate checks that the reservations have at most [MaxBatchLines] lines in total.
func (r *ReserveBatchRequest) Validate() []FieldError {
	lines := 0
	for i := range r.Reservations {
		lines += len(r.Reservations[i].Lines)
	}
	return validateBatchLines("/reservations", lines)
}

// Validate checks that the actions have at most [MaxBatchLines] lines in total.
func (r *ActionsRequest) Validate() []FieldError {
	lines := 0
	for i := range r.Actions {
		lines += len(r.Actions[i].Lines) + len(r.Actions[i].InsteadOf)
	}
	return validateBatchLines("/actions", lines)
}
