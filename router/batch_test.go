package router

import "context"

// collectOutcomes runs a batch, and returns its outcomes in the order of its items.
func collectOutcomes[I any](
	ctx context.Context, runBatch func(context.Context, []I, OutcomeReceiver) error, items []I,
) ([]BatchOutcome, error) {
	outcomes := make([]BatchOutcome, len(items))
	err := runBatch(ctx, items, func(i int, outcome BatchOutcome) { outcomes[i] = outcome })
	if err != nil {
		return nil, err
	}
	return outcomes, nil
}
