package imports

import (
	"context"
	"errors"
	"strings"

	"golang.org/x/text/unicode/norm"

	"stockade/allocator"
	"stockade/router"
	"stockade/router/api"
)

// maxSKUsComparedByCase is the number of existing SKUs that an import reads to find names that differ from those in the
// file only in case. In a larger catalog, it also looks up each new SKU in upper and in lower case.
const maxSKUsComparedByCase = 20_000

// errEnoughSKUsCompared stops the listing of SKUs at maxSKUsComparedByCase.
var errEnoughSKUsCompared = errors.New("enough SKUs were compared")

// forEachComparedSKU visits the first SKUs of the catalog. It returns errEnoughSKUsCompared if there may be more.
func (im *Import) forEachComparedSKU(ctx context.Context, visit func(*allocator.SKUSummary)) error {
	compared := 0
	return im.Router.ForEachSKUPage(ctx, router.SKUSelection{}, func(page []allocator.SKUSummary) error {
		for i := range page {
			visit(&page[i])
		}
		compared += len(page)
		if compared >= maxSKUsComparedByCase {
			return errEnoughSKUsCompared
		}
		return nil
	})
}

// findExistingSKUsInOtherCase returns the existing SKUs that resemble the new ones, by their folded names. The result
// only supplies warnings, so a failed read is not an error and leaves it incomplete.
func (im *Import) findExistingSKUsInOtherCase(ctx context.Context) map[string]string {
	similar := make(map[string]string)
	var otherSpellings []allocator.SKU
	for i := range im.steps {
		if s := &im.steps[i]; s.err != nil || s.Outcome != api.ImportCreated {
			continue
		}
		sku := im.File.Rows[i].SKU
		for _, spelling := range []string{strings.ToUpper(sku), strings.ToLower(sku)} {
			if spelling != sku && allocator.ValidSKU(allocator.SKU(spelling)) {
				similar[foldCase(sku)] = ""
				otherSpellings = append(otherSpellings, allocator.SKU(spelling))
			}
		}
	}
	if otherSpellings == nil {
		return nil
	}
	compare := func(existing allocator.SKU) {
		folded := foldCase(string(existing))
		if _, isWanted := similar[folded]; isWanted {
			similar[folded] = string(existing)
		}
	}
	err := im.forEachComparedSKU(ctx, func(existing *allocator.SKUSummary) { compare(existing.SKU) })
	if errors.Is(err, errEnoughSKUsCompared) {
		_ = im.Router.ForEachStock(ctx, otherSpellings, func(s *router.Stock) { compare(s.Anchor.SKU) })
	}
	return similar
}

// foldCase returns a text that is equal for names that differ only in case or Unicode form.
func foldCase(name string) string { return strings.ToLower(norm.NFKC.String(name)) }
