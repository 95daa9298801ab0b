package api

// Objection is a reason why Stockade rejects a change that is valid, but probably harmful. To make the change anyway,
// repeat the request with the code in the query parameter "allow".
type Objection struct {
	// Code identifies the objection, such as [ObjectionStartInPast].
	Code string `json:"code"`
	// Detail says what the change would do, and what you can do instead. The text is for people, and can change.
	Detail string `json:"detail"`
	// Count is the number of SKUs that meet the objection.
	Count int `json:"count,omitzero"`
	// SKUs lists the first 10 of those SKUs.
	SKUs []string `json:"skus,omitempty"`
	// Hint lists all parameters that can answer the objection. It is nil if "allow" is the only one.
	Hint *Hint `json:"hint,omitempty"`
	// Conflicts lists the fields of a row that meets [ObjectionChangedSinceExport]. It is nil if the row's SKU no longer exists.
	Conflicts []FieldConflict `json:"conflicts,omitempty"`
}

// FieldConflict describes a field that an edited export and somebody else have changed to different values. Each value is
// encoded as JSON, and is empty if the field has no value.
type FieldConflict struct {
	// Field is a field of the policy, "name", or another part of the metadata.
	Field string `json:"field"`
	// Exported is the value at the time of the export.
	Exported string `json:"exported"`
	// Current is the value that the SKU has now.
	Current string `json:"current"`
	// Edited is the value in the file.
	Edited string `json:"edited"`
}

// These constants are the codes of an [Objection]. Later releases may add codes.
const (
	// ObjectionStartInPast means that a scheduled, paused or ended sale gets a start more than a minute ago.
	ObjectionStartInPast = "start-in-past"
	// ObjectionInterruptedDraw means that a sale resumes after turns of its draw have passed during the pause.
	ObjectionInterruptedDraw = "interrupted-draw"
	// ObjectionOldWaitlist means that a SKU gets a new draw, although its waitlist would be served first.
	ObjectionOldWaitlist = "old-waitlist"
	// ObjectionSoldUnits means that a deletion discards sold units that are not marked as shipped.
	ObjectionSoldUnits = "sold-units"
	// ObjectionSimilarLimitGroup means that a new limit group differs from another one only in case.
	ObjectionSimilarLimitGroup = "similar-limit-group"
	// ObjectionUnknownExclusion means that a bulk change excludes a name that no SKU has.
	ObjectionUnknownExclusion = "unknown-exclusion"
	// ObjectionMissingOrders means that sales resume after a restore, although no re-entry has been completed.
	ObjectionMissingOrders = "missing-orders"
	// ObjectionMayBeCounted means that the time of a delivery does not show whether the stock already includes it.
	ObjectionMayBeCounted = "may-be-counted"
	// ObjectionCountCreatesSKU means that an imported count names a SKU that does not exist.
	ObjectionCountCreatesSKU = "count-creates-sku"
	// ObjectionEmptiesCatalog means that an imported count omits most of the SKUs that are in stock, and would set them to 0.
	ObjectionEmptiesCatalog = "empties-catalog"
	// ObjectionSimilarSKU means that an imported new SKU differs from an existing one only in case or in leading zeros.
	ObjectionSimilarSKU = "similar-sku"
	// ObjectionChangedSinceExport means that a row of an export edits a field that has got another value since the export,
	// or that its SKU no longer exists.
	ObjectionChangedSinceExport = "changed-since-export"
	// ObjectionEmptiedStart means that an emptied cell of an export removes a start or a draw for which buyers are waiting.
	ObjectionEmptiedStart = "emptied-start"
	// ObjectionAllSKUs means that an API token loses its SKU prefix.
	ObjectionAllSKUs = "all-skus"
)

// AllowNone is the value of the parameter "allow" that overrides no objection.
const AllowNone = "none"

// ObjectionCodes returns the codes that the parameter "allow" accepts.
func ObjectionCodes() []string {
	return []string{
		ObjectionStartInPast,
		ObjectionInterruptedDraw,
		ObjectionOldWaitlist,
		ObjectionSoldUnits,
		ObjectionSimilarLimitGroup,
		ObjectionUnknownExclusion,
		ObjectionMissingOrders,
		ObjectionMayBeCounted,
		ObjectionCountCreatesSKU,
		ObjectionEmptiesCatalog,
		ObjectionSimilarSKU,
		ObjectionChangedSinceExport,
		ObjectionEmptiedStart,
		ObjectionAllSKUs,
	}
}
