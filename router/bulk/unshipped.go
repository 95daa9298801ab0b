package bulk

import (
	"context"

	"stockade/router"
	"stockade/router/warnings"
)

// CheckUnshippedUnits adds to the result of a deletion the sold units that it discards. A dry run includes the SKUs that
// are still on sale or reserved, because the caller may be about to pause them. After a failed read, the result has the
// units that were found so far.
func CheckUnshippedUnits(ctx context.Context, r *router.Router, skus []string, isDryRun bool, progress *Progress) error {
	var affected []string
	err := r.ForEachStock(ctx, asSKUNames(skus), func(stock *router.Stock) {
		committed := stock.TotalLevels().Committed
		mayBeDeleted := !stock.ProtectsSoldUnits() && (isDryRun || stock.CheckDeletable() == nil)
		if committed > 0 && mayBeDeleted && !stock.Anchor.Policy.Untracked {
			progress.Result.UnshippedUnits += committed
			affected = append(affected, string(stock.Anchor.SKU))
		}
	})
	progress.AddWarning(warnings.UnshippedUnitsOfDeleted(progress.Result.UnshippedUnits, affected))
	return err
}
