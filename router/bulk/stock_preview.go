package bulk

import (
	"context"

	"stockade/router"
)

// PreviewStock adds to the result of a dry run what an action would do to the stock. A failed read becomes a warning,
// because the change itself works for the SKUs of the other shards.
func PreviewStock(ctx context.Context, r *router.Router, action Action, skus []string, progress *Progress) {
	if action.mayCauseShortfall() && previewShortfalls(ctx, r, skus, -action.Delta, progress) != nil {
		progress.Result.Warning = "Stockade could not check whether this change leaves a shortfall, because it could not read all SKUs."
	}
}
