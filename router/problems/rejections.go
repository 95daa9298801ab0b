package problems

import (
	"net/http"
	"strings"

	"stockade/allocator"
	"stockade/router"
	"stockade/router/api"
)

// purgedDetailPrefix begins the detail for a reservation that its shard does not have. The ID has this cluster's
// checksum, so the reservation once existed. unknownReservationIDProblem handles all other IDs.
const purgedDetailPrefix = "The reservation ID is valid, but the reservation no longer exists. " +
	"Either it was purged after the retention period, or the cluster was restored from a backup that does not contain it. "

// purgedDetail is the whole detail for operations that need no further action after the purge.
const purgedDetail = purgedDetailPrefix + "It no longer reserves any units. Create a new reservation if the buyer still wants them."

const lateConfirmAdvice = "If the buyer has already paid, void or refund the payment. Otherwise, create a new reservation if the buyer still wants the units."

// These texts are used by several definitions, or outside the definitions.
const (
	perReservationLimitDetail = "SKU {sku} has a limit of {limit} per reservation, but the request is for {requested}. Request fewer units."
	bundleConversionTemplate  = "Cannot convert SKU {sku} to or from a bundle, because its stock records would become invalid."
	bundleConversionRemedy    = "Create a SKU with a different name."
	useNewKeyAdvice           = "Use a new key for a new request. To retry the original request, send exactly the same body."
	reusedMovementKeyAdvice   = useNewKeyAdvice + " To correct the quantity of the original request, use /adjust for the difference."
	badTokenSignatureDetail   = "The purchase token is not valid for this request. It is damaged, or was issued for another buyer, for another SKU or by another cluster. Create a token with this request's buyer_id."
	rejectedPutKeyAdvice      = "If the request had an idempotency key, use a new key."
	skuChangedTemplate        = "SKU {sku} has changed since you read it."
	skuChangedRemedy          = "Reload the SKU, and repeat your change on the new version."
	skuExistsTemplate         = "SKU {sku} already exists and was not changed."
	unknownSKURemedy          = "Check the spelling (SKUs are case-sensitive), or create the SKU first."
	untrackedSKURemedy        = "Omit this SKU from stock changes. To track its stock, delete the SKU and create it again."
	oldCountRemedy            = "Count the units again, and submit the count within three days."
	openReservationsSummary   = "A buyer's personal data cannot be erased while the buyer has open reservations, including waitlist entries."
	rejectedRestockAdvice     = "Fix the cause, and retry with the same key and happened_at. Do not use a new key, and do not restock the units yourself."
	awaitTurnAdvice           = "Retry at that time, unless the buyer's availability says that the sale has ended. Calling earlier or more often does not change the turn. A request without buyer_id gets the last turn."
	awaitTurnWithNewKeyAdvice = "The reservation is unchanged. Retry at that time with a new Idempotency-Key, unless the buyer's availability says that the sale has ended."
	canceledOrderAdvice       = "Do not send the goods. If they have left the warehouse, recall them, or remove their units with /adjust on the admin port."
	restockInsteadAdvice      = "If the returned units can be sold again, add them with /restock on the admin port."
	lateReturnAdvice          = "If the units never left the warehouse and the order has been purged, they are still committed, so first report their shipment. " + restockInsteadAdvice
)

// noShipmentDetailByOp has the details for the requests that take all shipped units of an order without a shipment.
var noShipmentDetailByOp = map[string]string{
	"return": "Cannot return shipped units, because no shipment of this order has been reported. " +
		`Report the shipment, and then retry with the same Idempotency-Key. If the goods never left, set from to "unshipped".`,
	"cancel_shipment": "Cannot cancel a shipment, because no shipment of this order has been reported. " +
		"If the report is still to come, retry after it with the same Idempotency-Key.",
}

// rejectionDefinitions defines the error code for each of the ledger's result codes that can reach a client, except OK.
var rejectionDefinitions = []definition{
	{
		resultCode:     allocator.CodeKeyReused,
		detailTemplate: "This Idempotency-Key already created reservation {reservation} (status: {status}).",
		fallbackDetail: "This Idempotency-Key was already used for a different request.",
		adviceByOp: map[string]string{
			anyOp:     useNewKeyAdvice,
			"reserve": useNewKeyAdvice + " To modify the existing reservation, use /change.",
			"restock": reusedMovementKeyAdvice, "adjust": reusedMovementKeyAdvice,
		},
		summaryTemplateByOp: map[string]string{
			anyOp:         "The key of this request was already used for a different request.",
			"reenter":     "The key of this order already created reservation {reservation} (status: {status}).",
			"change_skus": "SKU {sku} has already received an older change with the same ID.",
		},
		remedyByOp: map[string]string{
			"reenter":     "Compare that reservation with the order. Another key would enter the order a second time.",
			"change_skus": "Start a new change.",
		},
		Explanation: api.Explanation{
			Status: http.StatusUnprocessableEntity,
			Title:  "Idempotency key reused",
			What:   "The Idempotency-Key was already used for a request with a different body. The key of a reservation is scoped to its buyer_id. If the original request created a reservation, the errors field lists the fields that differ.",
			Done:   "This request changed nothing. The original request remains in effect.",
			Do:     useNewKeyAdvice + " To modify a reservation, use /change. To correct a restock or an adjustment, use /adjust for the difference.",
		},
	},
	{
		resultCode:     allocator.CodeKeyExpired,
		fallbackDetail: "The timestamp in this Idempotency-Key (a UUIDv7 or ULID) is too old for Stockade to know whether the key was already used.",
		adviceByOp: map[string]string{
			anyOp:    "Check your own records for an earlier request with this key. If you still need to send this request, use a new key.",
			"change": "Keys of /change requests are kept for the retention period only. Read the reservation. If it still needs this change, use a new key.",
		},
		summaryTemplateByOp: map[string]string{anyOp: "The key of this request is too old for Stockade to know whether it was already used."},
		Explanation: api.Explanation{
			Status: http.StatusUnprocessableEntity,
			Title:  "Idempotency key expired",
			What:   "The key is a UUIDv7 or ULID, and its timestamp is too old for Stockade to know whether the key was already used. A /change request gets this error if its key is older than the retention period. After a restore from a backup, a key that was generated before the restore also gets this error. That check applies to reserve, waitlist, change, exchange, cancel-shipment and count requests, to shipments and returns that list their lines, and to resuming a SKU, resetting buyers or clearing a waitlist. Any of these requests, and also a restock, adjustment or move, gets this error if its key may have been purged before the cluster was upgraded to format version 5.",
			Done:   "This request changed nothing. An earlier request with the same key may have been applied.",
			Do:     "Look up the original request in your own records, by reservation ID or reference. If you still need to send this request, use a new key. GET /v1/cluster reports the retention period as retention_seconds.",
		},
	},
	{
		resultCode:     allocator.CodeSalesNotStopped,
		detailTemplate: "Cannot re-enter the order, because sales are not stopped.",
		Explanation: api.Explanation{
			Status: http.StatusConflict,
			Title:  "Sales not stopped",
			What:   "An order can be re-entered only while all sales in the cluster are stopped.",
			Do:     "Run stockade cluster stop-sales, and retry with the same idempotency key.",
		},
	},
	{
		resultCode: allocator.CodeReservationNotFound,
		kind:       api.KindRejected, // See unknownReservationIDProblem for the exception.
		detailTemplateByOp: map[string]string{
			"get_reservation": purgedDetail, "extend": purgedDetail, "change": purgedDetail, "cancel": purgedDetail, "exchange": purgedDetail,
			"confirm":         purgedDetailPrefix + "It no longer reserves any units. Create a new reservation, or refund the payment.",
			"ship":            purgedDetailPrefix + "If it was sold before the cluster was upgraded to format version 4, report the shipment with POST /v1/skus/SKU/ship on the admin port.",
			"return":          purgedDetailPrefix + "If it was sold before the cluster was upgraded to format version 4, retry with its lines, an Idempotency-Key, and its buyer_id if it had one.",
			"cancel_shipment": purgedDetailPrefix + restockInsteadAdvice,
			"cancel_key":      "No reservation matches this key and buyer_id, or the reservation was purged after the retention period or lost in a restore from a backup. If the reserve request is still in flight, its reservation will expire automatically.",
		},
		summaryTemplateByOp: map[string]string{anyOp: strings.TrimSpace(purgedDetailPrefix)},
		remedyByOp:          map[string]string{anyOp: "It no longer reserves any units."},
		Explanation: api.Explanation{
			Status: http.StatusNotFound,
			Title:  "Reservation not found",
			What:   "No reservation has this ID. If the kind field is invalid, the ID is mistyped or belongs to another cluster. If it is rejected, the reservation was canceled or expired and then purged after the retention period, or the cluster was restored from a backup that does not contain it. Confirmed reservations are kept for the return window.",
			Do:     "Check the ID. If the reservation was purged, create a new one. GET /v1/cluster reports the retention period as retention_seconds.",
		},
	},
	{
		resultCode:     allocator.CodeReservationCanceled,
		detailTemplate: "Reservation {reservation} was canceled at {ended}.",
		detailTemplateByOp: map[string]string{
			"confirm": "Cannot confirm reservation {reservation} (status: {status}): it was canceled, or all of its units were returned. Create a new reservation if the buyer still wants the units.",
			"ship":    "Cannot ship reservation {reservation}: the order was canceled, and its units went back on sale. " + canceledOrderAdvice,
		},
		Explanation: api.Explanation{
			Status: http.StatusConflict,
			Title:  "Reservation canceled",
			What:   "The reservation was canceled, or all of its units were returned. The shipment of an order gets this error if the whole order was canceled before it shipped.",
			Do:     "Create a new reservation if the buyer still wants the units. For a shipment, do not send the goods. If they have left, recall them, or remove their units with an adjustment.",
		},
	},
	{
		resultCode:     allocator.CodeReservationConfirmed,
		detailTemplate: "Reservation {reservation} was already confirmed at {ended}.",
		detailTemplateByOp: map[string]string{
			"confirm": "Reservation {reservation} was already confirmed with different lines. Compare the lines in the reservation field with what the buyer paid for, and use /exchange to add or remove units.",
		},
		Explanation: api.Explanation{
			Status: http.StatusConflict,
			Title:  "Reservation already confirmed",
			What:   "A confirmed reservation cannot be canceled, extended, changed, or confirmed again with different lines.",
			Do:     "Use /return to take units back, or /exchange to replace them with other units.",
		},
	},
	{
		resultCode:     allocator.CodeReservationWaiting,
		detailTemplate: "Reservation {reservation} is still on the waitlist and has no units yet.",
		Explanation: api.Explanation{
			Status: http.StatusConflict,
			Title:  "Reservation still on the waitlist",
			What:   "The reservation is a waitlist entry, and no units have been offered to it yet.",
			Do:     "Wait for the reservation.offered event, after which the units are reserved until expires_at. To leave the waitlist, use /cancel.",
		},
	},
	{
		resultCode:     allocator.CodeReservationNotConfirmed,
		detailTemplate: "Reservation {reservation} is {status}, and only a confirmed reservation can be shipped or returned.",
		detailTemplateByOp: map[string]string{
			"exchange":        "Reservation {reservation} is {status}, and only a confirmed reservation can be exchanged.",
			"cancel_shipment": "Reservation {reservation} is {status}, so it has no shipment to cancel.",
		},
		Explanation: api.Explanation{
			Status: http.StatusConflict,
			Title:  "Reservation not confirmed",
			What:   "Only a confirmed reservation can be shipped, returned, or exchanged.",
			Do:     "If the order was paid, confirm the reservation and retry the shipment or return with the same Idempotency-Key. Otherwise, cancel it. A canceled or expired reservation has already released its units.",
		},
	},
	{
		resultCode:     allocator.CodeReturnPeriodOver,
		detailTemplate: "Reservation {reservation} is past its return window.",
		fallbackDetail: "The reservation is past its return window.",
		detailTemplateByOp: map[string]string{
			"ship": "The reservation is past its return window, and its lines were purged. Retry with the shipped lines and an Idempotency-Key, or mark all older sales as shipped with POST /v1/skus/SKU/ship on the admin port.",
		},
		adviceByOp: map[string]string{
			anyOp:             "Look up the order in your own records.",
			"return":          lateReturnAdvice,
			"cancel_shipment": restockInsteadAdvice,
			"exchange":        "Create a new reservation for the replacement units.",
		},
		Explanation: api.Explanation{
			Status: http.StatusGone,
			Title:  "Return window ended",
			What:   "Shipped units can be returned only during the return window (--returns-for, 60 days by default). The window starts at the last shipment that was reported for the order, or else at confirmation. Unshipped units of a tracked SKU stay returnable, unless the shard has purged the order at its limit of overdue orders.",
			Do:     lateReturnAdvice,
		},
	},
	{
		resultCode:     allocator.CodeLinesExceedReservation,
		fieldPointer:   "/lines",
		detailTemplate: "The request lists {requested} of SKU {sku}, but the reservation has only {available}.",
		detailTemplateByOp: map[string]string{
			"exchange":        "instead_of lists {requested} of SKU {sku}, but the reservation has only {available} unshipped.",
			"ship":            "The request lists {requested} of SKU {sku}, but only {available} can still be shipped.",
			"return":          "The request lists {requested} of SKU {sku}, but only {available} can be returned.",
			"cancel_shipment": "The request lists {requested} of SKU {sku}, but only {available} have shipped and not been returned.",
		},
		Explanation: api.Explanation{
			Status: http.StatusBadRequest,
			Title:  "Lines exceed the reservation",
			What:   "A line in the request has more units than the reservation, or names a SKU that is not in the reservation. A return of shipped units or a canceled shipment also gets this error if the shipment has not been reported yet.",
			Do:     "Read the reservation and correct the lines. If you are returning shipped units or canceling a shipment, report the shipment first, and then retry with the same key.",
		},
	},
	{
		resultCode:     allocator.CodeReturnSourceRequired,
		fieldPointer:   "/from",
		detailTemplate: "Units of SKU {sku} have shipped, and the return does not say whether they came back.",
		Explanation: api.Explanation{
			Status: http.StatusBadRequest,
			Title:  "Return source required",
			What:   "The return has no from field, and could take units that have shipped. If it was meant to cancel the order, those units would go on sale while the buyer has them.",
			Do:     `Set the from field to "shipped" for goods that came back, or to "unshipped" to cancel units that never left. You can retry with the same key.`,
		},
	},
	{
		resultCode:          allocator.CodeKeyRequired,
		detailTemplate:      "This request has no idempotency key, and could be the retry of an earlier one, because the order has had a canceled shipment or a return.",
		summaryTemplateByOp: map[string]string{anyOp: "This request could be the retry of an earlier one, because the order has had a canceled shipment or a return."},
		Explanation: api.Explanation{
			Status: http.StatusBadRequest,
			Title:  "Idempotency key required",
			What:   "A shipment without a key follows a canceled shipment, or a return without a key follows a return of the same kind and would take further units. If the request is a retry, it would apply twice.",
			Do:     "If the request is new, send it with an idempotency key, such as the number of the shipment or the refund. If it is a retry, drop it.",
		},
	},
	{
		resultCode:     allocator.CodeReservationBackordered,
		detailTemplate: "Cannot ship all of reservation {reservation}: it still has {requested} of SKU {sku} on backorder.",
		Explanation: api.Explanation{
			Status: http.StatusConflict,
			Title:  "Reservation has backordered units",
			What:   "You called /ship without the lines field, which ships the whole reservation. Some of its units are still on backorder. The reservation's backordered field lists them.",
			Do:     "If the units have arrived, record them with /restock on the admin port and retry. To report a shipment anyway, list its units in the lines field and send an Idempotency-Key.",
		},
	},
	{
		resultCode:     allocator.CodeReservationShipped,
		detailTemplate: "Cannot exchange units of reservation {reservation}: all of them were shipped or returned.",
		Explanation: api.Explanation{
			Status: http.StatusConflict,
			Title:  "Reservation already shipped",
			What:   "An exchange requires unshipped units, but all units of this reservation were shipped or returned.",
			Do:     "When the shipped units have come back, use /cancel-shipment, and then repeat the exchange with a new Idempotency-Key. After the sale has ended, the SKUs must share a limit_group, and you must set within_limit_group. If the units were already returned with /return, create a new reservation while the SKU is on sale.",
		},
	},
	{
		resultCode:     allocator.CodeExchangeExceedsCartLimits,
		detailTemplate: "Reservation {reservation} would exceed its size limit with SKU {sku}.",
		Explanation: api.Explanation{
			Status: http.StatusConflict,
			Title:  "Reservation size limit reached",
			What:   "A reservation can have at most 2,000 SKUs, including SKUs that earlier exchanges removed, and at most 1,000,000,000 units of each. The current and the returned units of one SKU must not exceed 4,294,967,295 together.",
			Do:     "Create a new reservation for the additional units, and use /return for the units that the buyer no longer wants.",
		},
	},
	{
		resultCode:     allocator.CodeReservationExpired,
		detailTemplate: "Reservation {reservation} expired at {expires}.",
		fallbackDetail: "The reservation expired, and its units were released.",
		detailTemplateByOp: map[string]string{
			"confirm": "Reservation {reservation} expired at {expires}, and SKU {sku} no longer has enough stock: {requested} needed, {available} available. " + lateConfirmAdvice,
		},
		adviceByOp: map[string]string{
			anyOp:             "Create a new reservation if the buyer still wants the units.",
			"confirm":         lateConfirmAdvice,
			"return":          "Its units were already released, so there is nothing to return.",
			"ship":            "Only a confirmed reservation can be shipped.",
			"cancel_shipment": "It has no shipment to cancel.",
		},
		Explanation: api.Explanation{
			Status: http.StatusGone,
			Title:  "Reservation expired",
			What:   "The reservation expired, and its units were released. A confirm request gets this error if the SKU's late_confirm policy is \"reject\", or if Stockade cannot reserve the units again, for example because other buyers have taken them.",
			Do:     lateConfirmAdvice + " To avoid this error, extend reservations earlier or request a longer ttl_seconds.",
		},
	},
	{
		resultCode:     allocator.CodeSKUNotFound,
		detailTemplate: "SKU {sku} does not exist.",
		hintByOp: map[string]*api.Hint{"put_sku": {Options: []api.HintOption{
			{Name: "on_hand", Value: "UNITS"}, {Name: "components", Value: "COMPONENTS"}, {Name: "tracked", Value: "false"},
		}}},
		remedyByOp: map[string]string{
			anyOp:         unknownSKURemedy,
			"put_sku":     "To create it, specify its stock on hand or its components, or make it untracked.",
			"change_skus": "It may have been deleted.",
			"delete_sku":  "Check the spelling (SKUs are case-sensitive). The SKU may already have been deleted.",
		},
		Explanation: api.Explanation{
			Status: http.StatusNotFound,
			Title:  "SKU not found",
			What:   "The SKU was never created, or it was deleted.",
			Do:     unknownSKURemedy,
		},
	},
	{
		resultCode:     allocator.CodePreconditionFailed,
		detailTemplate: "SKU {sku} has changed since you read it, or already exists.",
		detailTemplateByOp: map[string]string{
			"change":  "Reservation {reservation} has changed since you read it. Read it again, and retry with the new ETag and a new Idempotency-Key.",
			"confirm": "Reservation {reservation} has changed since you read it, and was not confirmed. Read it again and compare it with what the buyer paid for. Use /change if they differ.",
		},
		summaryTemplateByOp: map[string]string{
			"put_sku": skuChangedTemplate, "patch_sku": skuChangedTemplate, "delete_sku": skuChangedTemplate,
			"import_skus": "SKU {sku} was changed by another request during the import.",
		},
		remedyByOp: map[string]string{
			"put_sku": skuChangedRemedy, "patch_sku": skuChangedRemedy, "delete_sku": skuChangedRemedy,
			"import_skus": "Import the file again.",
		},
		specialSummary: &specialSummary{
			appliesTo: func(_ *router.Rejection, o Origin) bool { return o.CreateOnly },
			template:  skuExistsTemplate,
			remedy:    "Choose another name, or edit the policy of the existing SKU.",
		},
		adviceByOp: map[string]string{"put_sku": rejectedPutKeyAdvice},
		Explanation: api.Explanation{
			Status: http.StatusPreconditionFailed,
			Title:  "Precondition failed",
			What:   "If-Match does not match the current version of the SKU, the reservation or the sales state, or If-None-Match is * and the SKU already exists. This code is also returned when an import no longer matches its plan parameter, or when a bulk change selects a different number of SKUs than its expect field states.",
			Do:     "Read the current version, reapply your change, and retry with the new ETag.",
		},
	},
	{
		resultCode:     allocator.CodeSKUUntracked,
		detailTemplate: "SKU {sku} is untracked and has no stock.",
		adviceByOp: map[string]string{
			"join_waitlist": "It never sells out, so reserve it instead.",
			"return":        "Set restock_sku to a tracked SKU, or omit it.",
		},
		remedyByOp: map[string]string{anyOp: untrackedSKURemedy},
		Explanation: api.Explanation{
			Status: http.StatusConflict,
			Title:  "SKU is untracked",
			What:   "The SKU was created with tracked set to false, so it has no stock and never sells out. You cannot restock, adjust or count it, move units from or to it, or join its waitlist.",
			Do:     untrackedSKURemedy,
		},
	},
	{
		resultCode:          allocator.CodeBookedTooHigh,
		fieldPointer:        "/booked",
		detailTemplate:      "booked is {requested}, but the book inventory of SKU {sku} never exceeded {limit}.",
		summaryTemplateByOp: map[string]string{anyOp: "The count assumes a book inventory of {requested}, but that of SKU {sku} never exceeded {limit}."},
		remedyByOp:          map[string]string{"import_skus": "Export the SKU, and count again."},
		Explanation: api.Explanation{
			Status: http.StatusBadRequest,
			Title:  "Book inventory too high",
			What:   "In an inventory count, the booked field must be the SKU's book inventory at the time of the count. The value that you sent is higher than any that this SKU has had, so it cannot have been read from this SKU.",
			Do:     "Read the SKU's current book inventory, and count again. Alternatively, send counted_at (the time of the count) instead of booked, unless the SKU has been counted again since.",
		},
	},
	{
		resultCode:     allocator.CodeCountTooOld,
		detailTemplate: "SKU {sku} was counted too long ago for the count to be applied.",
		remedyByOp:     map[string]string{anyOp: oldCountRemedy},
		Explanation: api.Explanation{
			Status: http.StatusConflict,
			Title:  "Inventory count too old",
			What:   "To apply a count, Stockade needs the times of all stock movements since counted_at. It keeps those times for three days, and counted_at is too long ago.",
			Do:     oldCountRemedy,
		},
	},
	{
		resultCode:          allocator.CodeSKUExists,
		detailTemplate:      "SKU {sku} already exists, and the stock on hand can be set only when a SKU is created.",
		summaryTemplateByOp: map[string]string{"import_skus": skuExistsTemplate},
		remedyByOp: map[string]string{
			"import_skus": "To change existing SKUs, import the file as an inventory count if it lists all units on hand, or choose to update their policies. " +
				"If it lists received units, first remove the rows of any SKUs that it has already created, or their units are added twice. Then import the remaining rows as a restock.",
			"put_sku": "To update the policy, omit the stock. To change the stock, record a restock or an inventory count.",
		},
		hintByOp: map[string]*api.Hint{"import_skus": {Options: []api.HintOption{
			{Name: "existing", Value: "policy"}, {Name: "existing", Value: "count"}, {Name: "existing", Value: "policy,count"},
			{Name: "delivery", Value: "REFERENCE"},
		}}},
		Explanation: api.Explanation{
			Status: http.StatusConflict,
			Title:  "SKU already exists",
			What:   "The SKU already exists, and on_hand can be set only when a SKU is created.",
			Do:     "Omit on_hand to update the policy. To add units, use /restock. To record an inventory count, use /count.",
		},
	},
	{
		resultCode:     allocator.CodeTrackingFixed,
		detailTemplate: "Cannot change whether SKU {sku} is tracked, because that is fixed when a SKU is created.",
		adviceByOp: map[string]string{
			"put_sku":   "To keep it, omit tracked. " + rejectedPutKeyAdvice,
			"patch_sku": "To keep it, omit tracked. " + rejectedPutKeyAdvice,
		},
		remedyByOp: map[string]string{
			anyOp:         "To change the value, delete the SKU and create it again.",
			"import_skus": "Leave that column empty to keep the current value. To change the value, delete the SKU and import it again.",
		},
		Explanation: api.Explanation{
			Status: http.StatusConflict,
			Title:  "Tracking cannot be changed",
			What:   "The request would change the tracked field of an existing SKU. The value is fixed when the SKU is created.",
			Do:     "Omit tracked to keep the current value. To change the value, delete the SKU and create it again.",
		},
	},
	{
		resultCode:     allocator.CodeSKUOnSale,
		detailTemplate: "Cannot delete SKU {sku} while it is on sale.",
		remedyByOp:     map[string]string{anyOp: "Pause it, wait until its open reservations have ended, and then delete it."},
		Explanation: api.Explanation{
			Status: http.StatusConflict,
			Title:  "SKU still on sale",
			What:   "A SKU can be deleted only while it is paused or after its sale window has ended.",
			Do:     "Pause the SKU with /pause, wait until its open reservations have ended, and then delete it.",
		},
	},
	{
		resultCode:          allocator.CodeTokenRequired,
		kind:                api.KindRejected, // A purchase token belongs to one order, unlike an API token.
		detailTemplate:      "The request has no valid purchase token for SKU {sku}. Send an unexpired token for this buyer as the Idempotency-Key. The token must be for this SKU or its limit_group.",
		summaryTemplateByOp: map[string]string{anyOp: "The request has no valid purchase token for SKU {sku}."},
		detailTemplateByOp: map[string]string{
			"change":   "SKU {sku} requires a purchase token, and this reservation was not created with a token for its limit_group. Create a separate reservation for it.",
			"exchange": "SKU {sku} requires a purchase token, so it cannot be added in an ordinary exchange. To exchange a unit for another of the same limit_group, set within_limit_group.",
		},
		Explanation: api.Explanation{
			Status: http.StatusForbidden,
			Title:  "Purchase token required",
			What:   "The SKU's policy sets require_token, and the Idempotency-Key is not a valid purchase token. The token may be missing, expired, forged, or issued for another SKU, limit group or buyer.",
			Do:     "Create a purchase token with POST /v1/tokens when you admit the visitor. Send it as the Idempotency-Key of the reservation, with the same buyer_id. For a product with several SKUs, create the token for its limit_group.",
		},
	},
	{
		resultCode:          allocator.CodeBuyerRequired,
		fieldPointer:        "/buyer_id",
		detailTemplate:      "SKU {sku} can be reserved only with a buyer_id.",
		summaryTemplateByOp: map[string]string{anyOp: "SKU {sku} can be reserved only with a buyer ID."},
		detailTemplateByOp: map[string]string{
			"exchange": "SKU {sku} requires a buyer_id, but this reservation has none. Without a buyer, an exchange cannot add a SKU with buyer_required, add more limited units than it removes, or exceed a per-buyer limit. Create a separate reservation for this SKU. To exchange a unit for another of the same limit_group, set within_limit_group and use a new Idempotency-Key.",
			"change":   "SKU {sku} requires a buyer_id, but this reservation has none. Create a separate reservation for it with a buyer_id, such as a guest's session ID.",
		},
		Explanation: api.Explanation{
			Status: http.StatusBadRequest,
			Title:  "Buyer ID required",
			What:   "The SKU's policy sets max_per_buyer or buyer_required, and the request has no buyer_id.",
			Do:     "Add buyer_id to the request. For a guest, send a session ID. Use the same buyer_id in every retry, because idempotency keys are scoped to the buyer.",
		},
	},
	{
		resultCode:     allocator.CodeSKUPaused,
		kind:           api.KindTemporary,
		detailTemplate: "Sales of SKU {sku} are paused.",
		detailTemplateByOp: map[string]string{
			"confirm":  "The reservation expired, and sales of SKU {sku} are paused. Retry the same request after sales resume. It will succeed if the units are still available.",
			"exchange": "Sales of SKU {sku} were paused. After they resume, retry with a new Idempotency-Key.",
			"change":   "Sales of SKU {sku} were paused. After they resume, retry with a new Idempotency-Key.",
		},
		Explanation: api.Explanation{
			Status: http.StatusConflict,
			Title:  "Sales paused",
			What:   "The SKU is paused, or all sales in the cluster are stopped.",
			Do:     "Retry after sales resume. An administrator can resume the SKU with /resume on the admin port, or all sales with stockade cluster resume-sales.",
		},
	},
	{
		resultCode:     allocator.CodeSaleNotOpen,
		detailTemplate: "The sale of SKU {sku} is not open.",
		Explanation: api.Explanation{
			Status: http.StatusConflict,
			Title:  "Sale not open",
			What:   "The request is outside the SKU's sale window: the sale has not started or has already ended. If the SKU has a draw, the sale starts for each buyer at that buyer's turn, which the opens_at field contains. A request without buyer_id gets the last turn.",
			Do:     "Check opens_at and ends_at in the SKU's availability. If the sale has not started, retry after it opens.",
		},
	},
	{
		resultCode:     allocator.CodeQuantityLimitExceeded,
		detailTemplate: "SKU {sku} can have at most {limit} units in total. It has room for {available} more, but the request adds {requested}.",
		detailTemplateByOp: map[string]string{
			"reserve": perReservationLimitDetail, "join_waitlist": perReservationLimitDetail, "change": perReservationLimitDetail, "exchange": perReservationLimitDetail,
		},
		adviceByOp: map[string]string{anyOp: "Use a smaller quantity."},
		remedyByOp: map[string]string{anyOp: "Use a smaller quantity."},
		Explanation: api.Explanation{
			Status: http.StatusConflict,
			Title:  "Quantity limit exceeded",
			What:   "The reservation would exceed the SKU's max_per_reservation, or added stock would bring the SKU above 1,000,000,000,000 units. A SKU also returns this error once it has reached its lifetime limit of units, until you delete it and create it again.",
			Do:     "Use a smaller quantity. The limit field contains the maximum for the reservation or the SKU.",
		},
	},
	{
		resultCode:          allocator.CodeTTLLimitExceeded,
		fieldPointer:        "/ttl_seconds",
		detailTemplate:      "SKU {sku} limits ttl_seconds to {limit}, but the request is for {requested}.",
		summaryTemplateByOp: map[string]string{anyOp: "SKU {sku} limits reservations to {limit} seconds, but the request is for {requested}."},
		detailTemplateByOp: map[string]string{
			"change": "SKU {sku} limits ttl_seconds to {limit}, but the reservation would last another {requested} seconds. Request a shorter TTL, or create a separate reservation for this SKU.",
		},
		Explanation: api.Explanation{
			Status: http.StatusBadRequest,
			Title:  "TTL limit exceeded",
			What:   "ttl_seconds exceeds the SKU's max_ttl_seconds or max_hold_seconds. The error gives the requested TTL and the limit in seconds.",
			Do:     "Request a shorter TTL. You can extend the reservation later, but not beyond the SKU's max_hold_seconds.",
		},
	},
	{
		resultCode:     allocator.CodeBuyerLimitExceeded,
		detailTemplate: "SKU {sku} has a per-buyer limit of {limit}, shared with any SKUs in its limit_group. This buyer can reserve {available} more, but the request is for {requested} in total.",
		detailTemplateByOp: map[string]string{
			"exchange": "SKU {sku} has a per-buyer limit of {limit}, shared with any SKUs in its limit_group. The exchange needs {requested} more, but the limit allows {available}. The reservation is unchanged.",
			"change":   "SKU {sku} has a per-buyer limit of {limit}, shared with any SKUs in its limit_group. The change needs {requested} more, but the limit allows {available}. The reservation is unchanged. Keep the cart within the limit or cancel the buyer's other reservations, and retry with a new Idempotency-Key.",
			"confirm":  "The reservation expired, and confirming it now would exceed the per-buyer limit of {limit} for SKU {sku}. It needs {requested}, but this buyer can get only {available} more.",
		},
		summaryTemplateByOp:  map[string]string{anyOp: "SKU {sku} has a per-buyer limit of {limit}, shared with any SKUs in its limit group. This buyer can reserve {available} more, but the request is for {requested}."},
		adviceIfNoneLeftByOp: map[string]string{anyOp: "If the buyer has an open reservation or waitlist entry, use or cancel it."},
		Explanation: api.Explanation{
			Status: http.StatusConflict,
			Title:  "Per-buyer limit exceeded",
			What:   "The buyer's reserved and purchased units would exceed the SKU's max_per_buyer. Units of other SKUs in the same limit_group count toward the limit. The requested field contains the units that the request adds to the whole group, and the available field contains the units that the buyer can still reserve. For a change or an exchange, available includes the units that the request gives up.",
			Do:     "Request fewer units, or cancel the buyer's open reservations first.",
		},
	},
	{
		resultCode:          allocator.CodeBuyerCountedElsewhere,
		detailTemplate:      "SKU {sku} has max_per_buyer. The buyer's units are counted in another shard than the one that stores this reservation, because its buyer_id changes or was changed, or because more shards were activated after it was created. Create a separate reservation for this SKU.",
		summaryTemplateByOp: map[string]string{anyOp: "The buyer's units of SKU {sku} are counted in another shard than the one that stores this reservation."},
		Explanation: api.Explanation{
			Status: http.StatusConflict,
			Title:  "Per-buyer limit tracked in another shard",
			What:   "In a cluster with several active shards, each buyer's units are counted in that buyer's home shard. A reservation cannot move to another shard. You therefore cannot change the buyer of a reservation that contains a SKU with max_per_buyer, or add such a SKU after changing the buyer. A split of the cluster can also give a buyer another home shard. You then cannot add such a SKU to that buyer's older reservations and orders.",
			Do:     "Create a separate reservation for this SKU with the current buyer_id, or have buyers log in before they reserve it.",
		},
	},
	{
		resultCode:     allocator.CodeWaitlistFull,
		detailTemplate: "The waitlist of SKU {sku} is full.",
		Explanation: api.Explanation{
			Status: http.StatusConflict,
			Title:  "Waitlist full",
			What:   "A SKU's waitlist has room for 10,000 entries. With several active shards, each shard has an equal share of that room, so the waitlist can fill slightly earlier.",
			Do:     "Retry later. Room becomes available when an entry receives an offer or leaves the waitlist.",
		},
	},
	{
		resultCode:          allocator.CodeSKUHasComponents,
		detailTemplate:      "SKU {sku} is a bundle and has no stock of its own.",
		summaryTemplateByOp: map[string]string{"put_sku": bundleConversionTemplate, "patch_sku": bundleConversionTemplate},
		remedyByOp: map[string]string{
			anyOp:     "Change the stock of its components instead.",
			"put_sku": bundleConversionRemedy, "patch_sku": bundleConversionRemedy,
			"import_skus": "Change the stock of its components instead. An import cannot convert an existing SKU to or from a bundle.",
		},
		Explanation: api.Explanation{
			Status: http.StatusConflict,
			Title:  "SKU is a bundle",
			What:   "The SKU is a bundle of other SKUs (its components) and has no stock of its own. An existing SKU also cannot be converted to or from a bundle.",
			Do:     "Use the bundle's components instead. GET /v1/skus/SKU on the admin port lists them.",
		},
	},
	{
		resultCode:     allocator.CodeInsufficientStock,
		detailTemplate: "Not enough stock of SKU {sku}: {requested} requested, {available} available.",
		detailTemplateByOp: map[string]string{
			"exchange": "Not enough stock of SKU {sku} for the exchange: {requested} needed, {available} available. The reservation is unchanged. To try again later, use a new Idempotency-Key.",
			"change":   "Not enough stock of SKU {sku} for the change: {requested} more needed, {available} available. The reservation is unchanged. To try again later, use a new Idempotency-Key.",
		},
		// A shard rejects without counting the open reservations, so the advice cannot promise that units will return.
		adviceByOp:           map[string]string{anyOp: "Request fewer units."},
		adviceIfNoneLeftByOp: map[string]string{anyOp: "Check may_return in the SKU's availability."},
		remedyByOp:           map[string]string{"reenter": "Repeat the missing restocks and returns, and then retry with the same key."},
		Explanation: api.Explanation{
			Status: http.StatusConflict,
			Title:  "Insufficient stock",
			What:   "The SKU is sold out, or has fewer available units than requested across all shards.",
			Retry:  "Not immediately. A later retry can succeed only if an open reservation expires or is canceled, or if stock is added.",
			Do:     "Request fewer units if some are available. Otherwise, check may_return in the SKU's availability, which shows whether open reservations can still release units.",
		},
	},
	{
		resultCode:     allocator.CodeTooFewAvailableToRemove,
		detailTemplate: "Not enough available units of SKU {sku}: {requested} needed, {available} available. Reserved and committed units cannot be taken.",
		summaryTemplateByOp: map[string]string{
			"delete_sku":  "Cannot delete SKU {sku}: it still has reserved or committed units ({requested}).",
			"change_skus": "SKU {sku} has too few available units: {requested} needed, {available} available.",
		},
		remedyByOp: map[string]string{
			"delete_sku":  "Release the open reservations or wait until they end, restock or return any pre-orders, and report all shipments.",
			"change_skus": "Use a smaller quantity. If you are recording lost units, select only this SKU, and choose to remove them even if too few are available.",
		},
		specialSummary: &specialSummary{
			appliesTo: func(r *router.Rejection, _ Origin) bool { return r.IsForSafetyStock },
			template:  "SKU {sku} has too few available units for this safety stock: {requested} more needed, {available} available.",
			remedy:    "Set a lower safety stock. To hold back units of a delivery, pause the SKU, restock it, set the safety stock, and resume it.",
		},
		adviceByOp: map[string]string{
			anyOp:        "Use a smaller quantity, or pause the SKU and wait until its open reservations end.",
			"adjust":     "If the units are really gone, allow negative stock, which records the excess as a shortfall. Otherwise, remove fewer units, or pause the SKU and wait until its open reservations end. You can retry with the same idempotency key.",
			"delete_sku": "To report all shipments at once, use POST /v1/skus/SKU/ship on the admin port.",
			"move":       "If the units have already moved, add happened_at. Otherwise, move fewer units, or wait until more are available and retry with a new Idempotency-Key.",
			"put_sku":    rejectedPutKeyAdvice,
			"patch_sku":  rejectedPutKeyAdvice,
		},
		adviceIfNoneLeftByOp: map[string]string{
			"adjust": "If the units are really gone, allow negative stock, which records them as a shortfall. Otherwise, pause the SKU and wait until its open reservations end. You can retry with the same idempotency key.",
			"move":   "If the units have already moved, add happened_at. Otherwise, wait until units are available, and retry with a new Idempotency-Key.",
		},
		hintByOp: map[string]*api.Hint{"adjust": api.NewHint("allow_negative", "true"), "move": api.NewHint("happened_at", "TIME")},
		Explanation: api.Explanation{
			Status: http.StatusConflict,
			Title:  "Units are reserved or committed",
			What:   "The SKU has too few available units for this adjustment, move or safety stock increase. Deleting a SKU returns this code while the SKU has reserved or backordered units. If you report shipments, committed units also prevent the deletion.",
			Do:     "Use a smaller quantity, or pause the SKU and wait until its open reservations end. To record a loss that has already happened, set allow_negative on the adjustment or bulk change. A rejected adjustment does not use up its Idempotency-Key, so you can send that key again. For a move, a PUT or a PATCH, use a new key.",
		},
	},
	{
		resultCode:          allocator.CodeBuyerHasOpenReservations,
		summaryTemplateByOp: map[string]string{anyOp: openReservationsSummary},
		Explanation: api.Explanation{
			Status: http.StatusConflict,
			Title:  "Buyer has open reservations",
			What:   openReservationsSummary,
			Do:     "List them with GET /v1/reservations?buyer=BUYER_ID on the admin port. Confirm or cancel them, or wait until they expire.",
		},
	},
}
