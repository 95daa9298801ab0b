package imports

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"strings"

	"golang.org/x/text/unicode/norm"

	"stockade/allocator"
	"stockade/internal/skuname"
	"stockade/router"
	"stockade/router/api"
	"stockade/router/stockfile"
	"stockade/shard/shardrpc"
)

// Two rules compare a file with the SKUs that it does not name. A new SKU may be another spelling of one of them, and a count
// may be meant to cover them. Each rule lists only its own candidates, so that the count of one store does not read the
// other stores.

// similarNames describes the existing SKUs that resemble a new one, and that no row of the file names.
type similarNames struct {
	bySpelling  map[string]string // The keys are results of skuname.Fold.
	isAmbiguous map[string]bool   // The keys of bySpelling that several SKUs have.
}

// compareWithCatalog returns the existing SKUs that resemble new ones, by the result of skuname.Fold. It also adds the rows for the
// parameter missing.
func (im *Import) compareWithCatalog(ctx context.Context, existing map[string]*currentSKU) (map[string]string, error) {
	isNewSpelling := make(map[string]bool)
	for i, row := range im.File.Rows {
		if s := &im.steps[i]; s.err == nil && s.Outcome == api.ImportCreated && !im.Allowed.Has(api.ObjectionSimilarSKU) {
			isNewSpelling[skuname.Fold(row.SKU)] = true
		}
	}
	if im.RecordsInventoryCounts && im.ReportsOmitted && !im.ZeroesMissing {
		im.omittedCount = im.countOmittedSKUs(ctx, existing)
	}
	similar, err := im.searchForSpellings(ctx, isNewSpelling)
	if err == nil && im.ZeroesMissing {
		err = im.planMissingSKUs(ctx, existing)
	}
	return similar.bySpelling, err
}

// planMissingSKUs adds the rows for the parameter missing. existing contains the existing SKUs of the file.
func (im *Import) planMissingSKUs(ctx context.Context, existing map[string]*currentSKU) error {
	omitted, isPrefixUsed, err := im.listOmittedSKUs(ctx)
	if err != nil {
		return err
	}
	hasPrefix := func(row *stockfile.Row) bool { return strings.HasPrefix(row.SKU, im.CountedPrefix) }
	if !isPrefixUsed && !slices.ContainsFunc(im.File.Rows, hasPrefix) {
		return &router.Invalid{Errors: []api.FieldError{{
			Parameter: "prefix",
			Detail:    "matches no SKU and no row of the file, so no missing SKU would be set to 0. Correct the prefix, which is case-sensitive",
		}}}
	}
	for sku, current := range existing {
		if current.levels.Available > 0 && im.ShouldCount(sku, current.HasOwnStock(), current.knownSince()) {
			im.zeros.Stocked++
		}
	}
	return im.addRowsForMissingSKUs(ctx, omitted)
}

// useSimilarSKUs gives each row with an unknown SKU the name of the existing SKU that it resembles, and adds that SKU to existing.
// It leaves a row as it is if several SKUs or several rows have that spelling.
func (im *Import) useSimilarSKUs(ctx context.Context, existing map[string]*currentSKU) error {
	hasSimilarRow := im.RowsWithSimilarSKUs()
	isNewSpelling := make(map[string]bool)
	for i, row := range im.File.Rows {
		if existing[row.SKU] == nil && !hasSimilarRow[i] {
			isNewSpelling[skuname.Fold(row.SKU)] = true
		}
	}
	similar, err := im.searchForSpellings(ctx, isNewSpelling)
	if err != nil || len(similar.bySpelling) == 0 {
		return err
	}
	var skus []string
	for _, row := range im.File.Rows {
		if spelling := skuname.Fold(row.SKU); similar.bySpelling[spelling] != "" && !similar.isAmbiguous[spelling] {
			row.SKU = similar.bySpelling[spelling]
			skus = append(skus, row.SKU)
		}
	}
	return router.Retry(ctx, func() error {
		found, err := im.readExistingSKUs(ctx, skus)
		maps.Copy(existing, found)
		return err
	})
}

// countOmittedSKUs returns the number of SKUs that a count omits, or nil if the shards cannot count them. The shards return
// no SKU, so a short file costs little in a large catalog. named contains the existing SKUs of the file.
func (im *Import) countOmittedSKUs(ctx context.Context, named map[string]*currentSKU) *int {
	selection := router.SKUSelection{Prefix: im.CountedPrefix}
	selection.StockedAt = cmp.Or(allocator.Millis(im.DefaultCountedAt), math.MaxInt64)
	var omitted int
	err := router.Retry(ctx, func() (err error) {
		omitted, err = im.Router.CountSKUs(ctx, selection)
		return err
	})
	if err != nil {
		return nil
	}
	for sku, current := range named {
		if im.ShouldCount(sku, current.HasOwnStock(), current.CreatedAt) {
			omitted--
		}
	}
	return new(max(0, omitted)) // A named SKU may have been deleted since it was read.
}

// searchForSpellings searches the catalog for other spellings of the new SKUs. isNewSpelling contains their results of skuname.Fold.
func (im *Import) searchForSpellings(ctx context.Context, isNewSpelling map[string]bool) (similar similarNames, err error) {
	if len(isNewSpelling) == 0 {
		return similar, nil
	}
	isNamed := im.NamedSKUs()
	var selection router.SKUSelection
	selection.SpellingSet = shardrpc.NewSpellingSet(isNewSpelling)
	err = router.Retry(ctx, func() error {
		similar = similarNames{bySpelling: make(map[string]string), isAmbiguous: make(map[string]bool)}
		return im.Router.ForEachSKUPage(ctx, selection, func(page []allocator.SKUSummary) error {
			for i := range page {
				sku := string(page[i].SKU)
				if spelling := skuname.Fold(sku); isNewSpelling[spelling] && !isNamed[sku] {
					similar.isAmbiguous[spelling] = similar.bySpelling[spelling] != ""
					similar.bySpelling[spelling] = sku
				}
			}
			return nil
		})
	})
	return similar, err
}

// listOmittedSKUs returns the SKUs that a complete count would have named, unless they are newer. It also reports whether any
// SKU starts with the parameter prefix.
func (im *Import) listOmittedSKUs(ctx context.Context) (omitted []string, isPrefixUsed bool, err error) {
	isNamed := im.NamedSKUs()
	err = router.Retry(ctx, func() error {
		omitted = nil
		return im.Router.ForEachSKUPage(ctx, router.SKUSelection{Prefix: im.CountedPrefix}, func(page []allocator.SKUSummary) error {
			for i := range page {
				isPrefixUsed = true
				sku := string(page[i].SKU)
				hasOwnStock := !page[i].Policy.Untracked && !page[i].Policy.IsBundle
				if !isNamed[sku] && im.ShouldCount(sku, hasOwnStock, 0) { // The list lacks the time of the last count.
					omitted = append(omitted, sku)
				}
			}
			return nil
		})
	})
	return omitted, isPrefixUsed, err
}

// NamedSKUs returns the set of the SKUs in all rows, including skipped and invalid ones.
func (im *Import) NamedSKUs() map[string]bool {
	isNamed := make(map[string]bool, len(im.File.Rows))
	for _, row := range im.File.Rows {
		isNamed[row.SKU] = true
	}
	return isNamed
}

// ShouldCount reports whether a complete count would have a row for a SKU. A count knows nothing of a SKU that was created
// after it, or of a quota.
func (im *Import) ShouldCount(sku string, hasOwnStock bool, createdAt api.Time) bool {
	isNewer := im.DefaultCountedAt != 0 && createdAt > im.DefaultCountedAt
	return hasOwnStock && !isNewer && strings.HasPrefix(sku, im.CountedPrefix) && !shardrpc.IsQuota(sku, im.CountedPrefix)
}

// knownSince returns the earliest time at which the SKU is known to have existed. A late file can create it with an older count.
func (c *currentSKU) knownSince() api.Time {
	return min(c.CreatedAt, cmp.Or(api.Time(c.Counts.TimedAt), c.CreatedAt))
}

// foldCase returns a text that is equal for names that differ only in case or Unicode form.
func foldCase(name string) string { return strings.ToLower(norm.NFKC.String(name)) }

// RowsWithSimilarSKUs returns the set of the rows whose SKU resembles that of another row. The CLI sends them together,
// because a request that names both spellings meets no objection.
func (im *Import) RowsWithSimilarSKUs() map[int]bool {
	similar := make(map[int]bool)
	firstRows := make(map[string]int, len(im.File.Rows))
	for i, row := range im.File.Rows {
		if first, seen := firstRows[skuname.Fold(row.SKU)]; seen {
			similar[first], similar[i] = true, true
		} else {
			firstRows[skuname.Fold(row.SKU)] = i
		}
	}
	return similar
}

// addRowsForMissingSKUs adds a count of 0 for each omitted SKU. It spares a SKU that holds the units of a temporary
// allocation, because those are on the shelf of their source.
func (im *Import) addRowsForMissingSKUs(ctx context.Context, omitted []string) error {
	var existing map[string]*currentSKU
	err := router.Retry(ctx, func() (err error) {
		existing, err = im.readExistingSKUs(ctx, omitted)
		return err
	})
	if err != nil {
		return err
	}
	im.omittedCount = new(0)
	for _, sku := range omitted {
		current := existing[sku]
		if current == nil || !im.ShouldCount(sku, current.HasOwnStock(), current.knownSince()) {
			continue
		}
		*im.omittedCount++
		if current.hasAllocations {
			continue
		}
		if current.levels.Available > 0 {
			im.zeros.Stocked++
			im.zeros.Omitted++
		}
		row, err := im.File.AddZeroCount(sku)
		if err != nil {
			return err
		}
		im.steps = append(im.steps, step{})
		im.planStep(&im.steps[len(im.steps)-1], row, current)
	}
	return nil
}
