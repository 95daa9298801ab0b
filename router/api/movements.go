package api

// MovementsRequest records 1 to 1,000 independent stock movements that have already happened. Each one succeeds or fails
// separately.
type MovementsRequest struct {
	// Movements lists the movements, from 1 to 1,000. Two movements of the same kind and SKU must have different keys.
	Movements []Movement `json:"movements"`
}

// MovementOp is the kind of a [Movement].
type MovementOp string

// These constants are the kinds of a [Movement].
const (
	// MovementRestock adds delivered units. It needs Quantity.
	MovementRestock MovementOp = "restock"
	// MovementAdjust records a till sale, a loss or found units. It needs Delta and Reason.
	MovementAdjust MovementOp = "adjust"
	// MovementMove moves units to another SKU. It needs Quantity and ToSKU.
	MovementMove MovementOp = "move"
)

// Movement is one stock movement in a batch. A removal is always recorded, even if it causes a shortfall.
type Movement struct {
	// Op is the kind of the movement.
	Op MovementOp `json:"op"`
	// SKU is the SKU whose stock has changed. For a move, it is the source.
	SKU string `json:"sku"`
	// IdempotencyKey identifies the movement, for example by the number of its receipt. Keys are scoped to the SKU and the
	// kind, and are shared with the routes for single movements.
	IdempotencyKey string `json:"idempotency_key"`
	// HappenedAt is the time when the stock actually changed.
	HappenedAt Time `json:"happened_at"`
	// Quantity is the number of units of a restock or a move.
	Quantity int64 `json:"quantity,omitzero"`
	// Reference is your reference for a restock, up to 255 bytes.
	Reference string `json:"reference,omitempty"`
	// Delta is the number of units that an adjustment adds, or a negative number to remove units.
	Delta int64 `json:"delta,omitzero"`
	// Reason describes an adjustment, up to 255 bytes.
	Reason string `json:"reason,omitempty"`
	// ToSKU is the SKU that receives the units of a move.
	ToSKU string `json:"to_sku,omitempty"`
}

// Validate checks that the movement has exactly the fields of its kind.
func (m *Movement) Validate() (errs []FieldError) {
	check := func(pointer string, isSet, isRequired, isAllowed bool) {
		switch {
		case isRequired && !isSet:
			errs = append(errs, FieldAt(pointer, "is required for the op "+string(m.Op)))
		case isSet && !isAllowed:
			errs = append(errs, FieldAt(pointer, "cannot be used with the op "+string(m.Op)))
		}
	}
	isAdjustment, isMove := m.Op == MovementAdjust, m.Op == MovementMove
	check("/quantity", m.Quantity != 0, !isAdjustment, !isAdjustment)
	check("/reference", m.Reference != "", false, m.Op == MovementRestock)
	check("/delta", m.Delta != 0, isAdjustment, isAdjustment)
	check("/reason", m.Reason != "", isAdjustment, isAdjustment)
	check("/to_sku", m.ToSKU != "", isMove, isMove)
	return errs
}

// MovementsAnswer is the response to a [MovementsRequest].
type MovementsAnswer struct {
	// Results contains one result for each movement, in request order.
	Results []MovementResult `json:"results"`
}

// MovementResult is the result of one stock movement in a batch.
type MovementResult struct {
	// Status is the HTTP status that the item would have received as a single request.
	Status int `json:"status"`
	// Replayed reports whether the item had already been applied, so that this result is a replay.
	Replayed bool `json:"replayed,omitzero"`
	// Warning says that the stock on hand has not changed, because it already included the movement. The text is for
	// people, and can change.
	Warning string `json:"warning,omitempty"`
	// Problem is the error. It is set on failure.
	Problem *Problem `json:"problem,omitempty"`
}
