package httpapi

// commonRejections are the client errors that every storefront operation can return.
var commonRejections = []string{
	"cross-origin-refused", "forbidden", "invalid-request", "rate-limited", "unauthorized",
}

// rejectionsByOperation has the other client errors of each storefront operation. A test compares them with the OpenAPI
// document. Combining every operation with every error code would need three times as many series in the metrics.
var rejectionsByOperation = map[string][]string{
	"admission": {
		"sku-not-found",
	},
	opAvailability: {
		"sku-not-found",
	},
	opCancel: {
		"reservation-confirmed", "reservation-not-found",
	},
	"cancel_key": {
		"reservation-confirmed", "reservation-not-found",
	},
	"cancel_shipment": {
		"idempotency-key-expired", "idempotency-key-reused", "lines-exceed-reservation", "reservation-not-confirmed",
		"reservation-not-found", "return-period-over",
	},
	opChangeReservation: {
		"buyer-counted-elsewhere", "buyer-limit-exceeded", "buyer-required", "idempotency-key-expired",
		"idempotency-key-reused", "insufficient-stock", "precondition-failed", "purchase-token-required",
		"quantity-limit-exceeded", "reservation-canceled", "reservation-confirmed", "reservation-expired",
		"reservation-not-found", "reservation-waiting", "sale-not-open", "sku-not-found", "sku-paused",
		"ttl-limit-exceeded",
	},
	opConfirm: {
		"lines-exceed-reservation", "precondition-failed", "reservation-canceled", "reservation-confirmed",
		"reservation-expired", "reservation-not-found", "reservation-waiting", "sku-paused",
	},
	opCreatePurchaseToken: {
		"insufficient-stock", "sale-not-open", "sku-not-found",
	},
	"events": {
		"events-compacted",
	},
	opExchange: {
		"buyer-counted-elsewhere", "buyer-limit-exceeded", "buyer-required", "idempotency-key-expired",
		"idempotency-key-reused", "insufficient-stock", "lines-exceed-reservation", "purchase-token-required",
		"quantity-limit-exceeded", "reservation-full", "reservation-not-confirmed", "reservation-not-found",
		"reservation-shipped", "return-period-over", "sale-not-open", "sku-not-found", "sku-paused",
	},
	"extend": {
		"reservation-canceled", "reservation-confirmed", "reservation-expired", "reservation-not-found",
		"reservation-waiting", "ttl-limit-exceeded",
	},
	opGetReservation: {
		"reservation-not-found",
	},
	opJoinWaitlist: {
		"buyer-limit-exceeded", "idempotency-key-expired", "idempotency-key-reused", "purchase-token-required",
		"quantity-limit-exceeded", "sale-not-open", "sku-has-components", "sku-not-found", "sku-paused",
		"sku-untracked", "waitlist-full",
	},
	opReserve: {
		"buyer-limit-exceeded", "buyer-required", "idempotency-key-expired", "idempotency-key-reused",
		"insufficient-stock", "purchase-token-required", "quantity-limit-exceeded", "sale-not-open", "sku-not-found",
		"sku-paused", "ttl-limit-exceeded",
	},
	opReturn: {
		"from-required", "idempotency-key-expired", "idempotency-key-required", "idempotency-key-reused", "lines-exceed-reservation",
		"reservation-not-confirmed", "reservation-not-found", "return-period-over", "sku-has-components",
		"sku-not-found", "sku-untracked",
	},
	opShip: {
		"idempotency-key-expired", "idempotency-key-required", "idempotency-key-reused", "lines-exceed-reservation", "reservation-backordered",
		"reservation-canceled", "reservation-not-confirmed", "reservation-not-found", "return-period-over",
	},
}
