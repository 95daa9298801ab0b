package client

import (
	"context"
	"errors"

	"stockade/router/api"
)

const movementsBatchPath = "/v1/movements/batch"

// errMovementTimeMissing rejects a movement in the client, because its zero time would be sent as the year 1970.
var errMovementTimeMissing = errors.New("the time of the movement is missing: set HappenedAt")

// MovementResult is the result of one item of [Stock.RecordMovements].
type MovementResult struct {
	// Key is the idempotency key of the movement.
	Key string
	// Replayed reports whether an earlier call, or an earlier attempt of this call, had already recorded the movement.
	Replayed bool
	// Warning says that the stock on hand has not changed, because it already included the movement. It is usually empty.
	Warning string
	// Err is an [*Error], if the item failed.
	Err error
}

// RecordMovements records up to 1,000 restocks, adjustments and moves that have already happened, with one request.
// Each movement needs HappenedAt. A removal is recorded even if it causes a shortfall.
//
// The movements succeed or fail independently, and the results are in their order. Check the Err of every result, which
// also reports a failure of the whole request. RecordMovements retries only the movements that need it. If a movement has
// no IdempotencyKey, RecordMovements generates one for its own retries.
func (s *Stock) RecordMovements(ctx context.Context, movements []api.Movement) []MovementResult {
	const op = "record movements"
	results := make([]MovementResult, len(movements))
	var batch movementBatch
	for i, movement := range movements {
		if movement.IdempotencyKey == "" {
			movement.IdempotencyKey = NewKey()
		}
		results[i].Key = movement.IdempotencyKey
		if movement.HappenedAt == 0 {
			results[i].Err = s.c.newCall(ctx, classAction, op, movement.IdempotencyKey).rejectArgument(errMovementTimeMissing)
			continue
		}
		batch.pending = append(batch.pending, &pendingMovement{movement: movement, result: &results[i]})
	}
	if len(batch.pending) == 0 {
		return results
	}
	k := s.c.newCall(ctx, classAction, op, "")
	defer k.recycle()
	err := k.runWithRetries(batch.attempt)
	for _, m := range batch.pending {
		m.fail(k, errors.Unwrap(err))
	}
	return results
}

// movementBatch holds the movements of a call that have no final result yet.
type movementBatch struct {
	pending []*pendingMovement
}

// pendingMovement holds the retry state of one movement.
type pendingMovement struct {
	movement           api.Movement
	result             *MovementResult
	mayHaveTakenEffect bool
	ownFailure         *attemptResult // It is nil if the last request failed as a whole.
}

// attempt sends the pending movements. It returns the failure that decides about the next attempt, or a success if no
// movement is left.
func (b *movementBatch) attempt(k *call) attemptResult {
	whole, items := b.send(k)
	if whole.outcome != outcomeSucceeded {
		for _, m := range b.pending {
			m.mayHaveTakenEffect = whole.leavesCallOutcomeUnknown(m.mayHaveTakenEffect)
			if !whole.ranOutOfTimeUnsent() { // The last response says more than an attempt that never left.
				m.ownFailure = nil
			}
		}
		return whole
	}
	var remaining []*pendingMovement
	for i, m := range b.pending {
		if needsRetry := m.record(k, whole, &items[i]); needsRetry {
			remaining = append(remaining, m)
		}
	}
	b.pending = remaining
	if len(remaining) == 0 {
		return whole
	}
	return *remaining[0].ownFailure
}

// send sends one request. If its outcome is a success, send also returns a result for each pending movement.
func (b *movementBatch) send(k *call) (attemptResult, []api.MovementResult) {
	var document api.MovementsRequest
	for _, m := range b.pending {
		document.Movements = append(document.Movements, m.movement)
	}
	req, err := newPost(movementsBatchPath, "", &document)
	if err != nil {
		return attemptResult{outcome: outcomeUnencodable, err: err}, nil
	}
	whole, body := k.sendWithoutBatch(req, len(req.body) > maxBatchedBytes)
	if whole.outcome != outcomeSucceeded {
		return whole, nil
	}
	response := decodeResponse[api.MovementsAnswer](&whole, body)
	if response == nil {
		return whole, nil
	}
	whole.checkResultCount(len(response.Results), len(b.pending))
	return whole, response.Results
}

// record stores the movement's entry in the response to a batch, and reports whether the movement needs a retry.
func (m *pendingMovement) record(k *call, whole attemptResult, item *api.MovementResult) (needsRetry bool) {
	if item.Status/100 == 2 {
		m.result.Replayed, m.result.Warning = item.Replayed, item.Warning
		return false
	}
	failure := whole
	failure.setItemFailure(item.Status, item.Problem)
	m.ownFailure = &failure
	m.mayHaveTakenEffect = failure.leavesCallOutcomeUnknown(m.mayHaveTakenEffect)
	if failure.outcome != outcomeRejected {
		return true
	}
	rejected := *k
	rejected.attempts++ // The call counts an attempt only after it has ended.
	m.fail(&rejected, nil)
	return false
}

// fail sets the error that a call for this movement alone would return.
func (m *pendingMovement) fail(k *call, cause error) {
	single := *k
	single.idempotencyKey = m.movement.IdempotencyKey
	single.mayHaveTakenEffect = m.mayHaveTakenEffect
	if m.ownFailure != nil {
		single.lastResult = *m.ownFailure
	}
	m.result.Err = single.newError(cause)
}
