package plan

import (
	"stockade/internal/wording"
	"stockade/router/api"
)

// Row describes the row of a stock file from which a change comes.
type Row struct {
	IsCount bool // The file is an inventory count.
	// SimilarSKU is an existing SKU that the file does not name, and that differs from the row's only in case or in leading
	// zeros. It is empty if there is none.
	SimilarSKU string
	// MayUseSimilarSKU reports that the user has not yet asked to apply such rows to the existing SKUs.
	MayUseSimilarSKU bool
	Conflicts        []api.FieldConflict
	ConflictsInWords string
	// IsGoneSinceExport reports that the import applies the edits of an export, which had the row's SKU although it does not exist now.
	IsGoneSinceExport bool
	// EmptiesSchedule reports that the row removes a start or a draw, because someone has emptied its cell in an export.
	EmptiesSchedule bool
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

// objectToRow objects to a row that probably means an existing SKU, comes from an incomplete count, or would overwrite a later change.
func (p *Plan) objectToRow(row *Row) {
	sku := p.Change.SKU
	if p.Before == nil && row.SimilarSKU != "" {
		p.Object(api.ObjectionSimilarSKU, "The new SKU %s differs from the existing SKU %s only in case or in leading zeros, "+
			"and would put a second stock on sale. Spell it like the existing SKU.", sku, row.SimilarSKU)
		if row.MayUseSimilarSKU && p.HasObjection(api.ObjectionSimilarSKU) {
			p.Objections[len(p.Objections)-1].Hint = &api.Hint{Options: []api.HintOption{
				{Name: "similar", Value: "existing"}, {Name: "allow", Value: api.ObjectionSimilarSKU},
			}}
		}
	}
	if p.Before == nil && row.IsCount {
		p.Object(api.ObjectionCountCreatesSKU, "SKU %s does not exist, so the count would create it and put its units on sale. "+
			"If its name is mistyped, correct it.", sku)
	}
	if row.IsGoneSinceExport && !row.IsCount {
		p.Object(api.ObjectionChangedSinceExport, "SKU %s is in the export but does not exist now, so the row would create it and "+
			"put its units on sale. If someone has deleted the SKU, delete the row.", sku)
	}
	if z := row.Zeros; z != nil && z.Omitted > maxUnquestionedZeros && 2*z.Omitted > z.Stocked {
		p.Object(api.ObjectionEmptiesCatalog, "The file omits %s of the %s SKUs that have available units, and would set them to 0. "+
			"If it is incomplete, import the whole file. If it covers only one store, give that store's prefix.",
			wording.Thousands(z.Omitted), wording.Thousands(z.Stocked))
	}
	if len(row.Conflicts) > 0 {
		p.Object(api.ObjectionChangedSinceExport, "SKU %s has changed since the export: %s. "+
			"To keep a current value, enter it in the file.", sku, row.ConflictsInWords)
		if p.HasObjection(api.ObjectionChangedSinceExport) {
			p.Objections[len(p.Objections)-1].Conflicts = row.Conflicts
		}
	}
}

// objectToEmptiedStart objects if an emptied cell admits waiting buyers. A cell is easily cleared by accident.
func (p *Plan) objectToEmptiedStart() {
	if row := p.Change.Row; row == nil || !row.EmptiesSchedule {
		return
	}
	switch p.Opening {
	case OpensEarly:
		p.Object(api.ObjectionEmptiedStart, "The start or the draw of SKU %s was emptied in the file, so its waiting buyers "+
			"would be admitted at once. To keep the schedule, restore the cell.", p.Change.SKU)
	case RemovesDraw:
		p.Object(api.ObjectionEmptiedStart, "The draw of SKU %s was emptied in the file, so the fastest buyers would win at %s. "+
			"To keep the draw, restore the cell.", p.Change.SKU, p.After.Settings.SaleStartsAt)
	default:
	}
}
