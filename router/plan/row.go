package plan

import (
	"cmp"
	"time"

	"stockade/internal/wording"
	"stockade/router/api"
	"stockade/router/policy"
	"stockade/router/warnings"
)

// Row describes the row of a stock file from which a change comes.
type Row struct {
	IsCount bool // The file is an inventory count.
	// SimilarSKU is an existing SKU that the file does not name, and that differs from the row's only in case or in leading
	// zeros. It is empty if there is none.
	SimilarSKU string
	ExportedAt api.Time       // It is zero unless the row is from an export.
	Zone       *time.Location // The time zone of the file.
	// IsExportTimeUnknown reports that the row's time is unreadable. ExportedAt then precedes every update.
	IsExportTimeUnknown bool
	// SetsBackorderLimit reports that the import applies the row's backorder limit, even if the SKU already has that limit.
	SetsBackorderLimit bool
	// Zeros is nil unless the import has added the row for a SKU that its count omits.
	Zeros *Zeros
}

// Zeros describes the SKUs that a count covers, as far as they have available units.
type Zeros struct {
	Stocked int64
	Omitted int64 // The part of Stocked that the count would set to 0.
}

// maxUnquestionedZeros is the number of SKUs that may sell out between two counts of any catalog.
const maxUnquestionedZeros = 100

// IsOutdated reports whether a SKU was updated after its row was exported. A difference between the two may then be that
// update, instead of an edit of the row.
func (r *Row) IsOutdated(sku *State) bool { return r.ExportedAt != 0 && sku.UpdatedAt > r.ExportedAt }

// maxQuotedPatchBytes limits the part of a policy change that an objection quotes, because metadata can be large.
const maxQuotedPatchBytes = 200

// objectToRow objects to a row that probably means an existing SKU, comes from an incomplete count, or could revert a later update.
func (p *Plan) objectToRow(row *Row) {
	sku := p.Change.SKU
	if p.Before == nil && row.SimilarSKU != "" {
		p.Object(api.ObjectionSimilarSKU, "The new SKU %s differs from the existing SKU %s only in case or in leading zeros, "+
			"and would put a second stock on sale. Spell it like the existing SKU.", sku, row.SimilarSKU)
	}
	if p.Before == nil && row.IsCount {
		p.Object(api.ObjectionCountCreatesSKU, "SKU %s does not exist, so the count would create it and put its units on sale. "+
			"If its name is mistyped, correct it.", sku)
	}
	if z := row.Zeros; z != nil && z.Omitted > maxUnquestionedZeros && 2*z.Omitted > z.Stocked {
		p.Object(api.ObjectionEmptiesCatalog, "The file omits %s of the %s SKUs that have available units, and would set them to 0. "+
			"If it is incomplete, import the whole file. If it covers only one store, give that store's prefix.",
			wording.Thousands(z.Omitted), wording.Thousands(z.Stocked))
	}
	if p.Before != nil && p.Change.Policy != nil && row.IsOutdated(p.Before) {
		order := "after its row was exported"
		if row.IsExportTimeUnknown {
			order = "possibly after its row was exported (exported_at is unreadable)"
		}
		p.Object(api.ObjectionChangedSinceExport, "SKU %s was updated at %s, %s, and the row could "+
			"revert that update with %.*s. Delete the row if you have not edited it. Otherwise, export the SKU again.",
			sku, p.formatTime(p.Before.UpdatedAt), order, maxQuotedPatchBytes, policy.Diff(&p.Before.Settings, p.Change.Policy))
	}
}

// formatTime formats a time for an objection, in the zone of the change's file or else in UTC.
func (p *Plan) formatTime(at api.Time) string {
	var zone *time.Location
	if p.Change.Row != nil {
		zone = p.Change.Row.Zone
	}
	return warnings.FormatTime(at, cmp.Or(zone, time.UTC))
}
