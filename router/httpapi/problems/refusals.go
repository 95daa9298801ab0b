package problems

import (
	"net/http"

	"stockade/allocator"
	"stockade/router/api"
)

// forgotten begins the detail about a reservation that no shard has. Its id has the cluster's
// check characters (see unknownID for others), so there was one.
const forgotten = "The id is valid, but the reservation ended longer ago than the retention and was not sold, or it was sold before the cluster used format 4. "

// freed ends it where nothing is left to do.
const freed = forgotten + "It holds no units any more: make a new one if they are still wanted."

const overQuantity = "A reservation can have at most {limit} units of SKU {sku}, but {requested} were requested. Request fewer."

const kindStays = "SKU {sku} can't get components, or lose all that it has: what is known of its stock would no longer be right. Make a SKU of another name."

// refusals are the outcomes of commands that may leave the cluster, except OK.
var refusals = []problem{
	{outcome: allocator.CodeKeyReused, detail: "This Idempotency-Key was used before, and made reservation {reservation}, which is {status}.", Explanation: api.Explanation{
		Status: http.StatusUnprocessableEntity,
		Title:  "The idempotency key was used for another request",
		What:   "This Idempotency-Key was used before, by the same buyer if there is one, for a request with a different body. If that made a reservation, errors names the fields that were different.",
		Done:   "This request changed nothing. What the first one did stands.",
		Do:     "Use a new key for a new request. To repeat the first one, send exactly the same body. To change what a reservation holds, use /change. To correct what was told of a SKU, use /adjust for the difference.",
	}},
	{outcome: allocator.CodeKeyExpired, Explanation: api.Explanation{
		Status: http.StatusUnprocessableEntity,
		Title:  "The idempotency key is too old",
		What:   "The key contains the time when it was made (UUIDv7, ULID), which is before a restore from a backup, or before the cluster used format 5; or it is that of a change of a cart, and older than the retention. Whether it was used before is no longer known.",
		Done:   "This request changed nothing. An earlier one with the same key may have been done.",
		Do:     "Look up the first request in your own records, by its reservation id or reference. If you still want to send this one, use a new key. retention_seconds in GET /v1/cluster says how long changes are remembered.",
	}},
	{outcome: allocator.CodeReservationNotFound, on: map[string]string{
		"get_reservation": freed, "extend": freed, "change": freed, "release": freed, "cancel": freed,
		"confirm":    forgotten + "Its units are back on sale: make a new reservation, or refund the payment.",
		"ship":       forgotten + "Tell of such old sales with /v1/skus/SKU/ship on the ops port.",
		"return":     forgotten + "For such an old sale, send lines, an Idempotency-Key, and buyer_id if it had one.",
		"cancel_key": "Nothing was reserved with this key and buyer_id, or it ended longer ago than the retention. If the request is still under way, what it holds ends by itself.",
	}, Explanation: api.Explanation{
		Status: http.StatusNotFound,
		Title:  "There is no such reservation",
		What:   "No reservation with this id is stored. Either the id is mistyped or belongs to another cluster, or the reservation ended longer ago than the retention and was not sold; detail says which. What was sold is known for as long as it can be returned.",
		Do:     "If the id is wrong, correct it. If the retention is over, make a new reservation. retention_seconds in GET /v1/cluster says how long finished reservations are kept.",
	}},
	{outcome: allocator.CodeReservationCanceled, detail: "Reservation {reservation} was canceled at {ended}.", on: map[string]string{
		"confirm": "Reservation {reservation} is {status}, and sells nothing any more: it was canceled, or all that it sold has come back.",
	}, Explanation: api.Explanation{
		Status: http.StatusConflict,
		Title:  "The reservation was canceled",
		What:   "The reservation was canceled earlier, or all that it sold was returned.",
		Do:     "Make a new reservation if the units are still wanted.",
	}},
	{outcome: allocator.CodeReservationConfirmed, detail: "Reservation {reservation} was confirmed at {ended}.", on: map[string]string{
		"confirm": "Reservation {reservation} was confirmed before, with other lines than these. Compare the lines of reservation with what was paid: /exchange sells more or fewer.",
	}, Explanation: api.Explanation{
		Status: http.StatusConflict,
		Title:  "The reservation was confirmed",
		What:   "The reservation was confirmed earlier: what it sold then is sold, so it can't be canceled, extended or changed, nor confirmed with other lines.",
		Do:     "To take units back, use /return, and for others /exchange.",
	}},
	{outcome: allocator.CodeReservationWaiting, detail: "Reservation {reservation} is on the waiting list: no units have come for it yet.", Explanation: api.Explanation{
		Status: http.StatusConflict,
		Title:  "The reservation holds nothing yet",
		What:   "The reservation stands on the waiting list of its SKU, and no units have come for it.",
		Do:     "Wait for the event reservation.offered: from then on it holds the units until expires_at. /cancel leaves the list.",
	}},
	{outcome: allocator.CodeReservationNotConfirmed, detail: "Reservation {reservation} is {status}, and only a confirmed one can be shipped or returned.", on: map[string]string{
		"exchange": "Reservation {reservation} is {status}, and only a confirmed one can be exchanged. An open one takes /change.",
	}, Explanation: api.Explanation{
		Status: http.StatusConflict,
		Title:  "The reservation was not confirmed",
		What:   "Only units of a confirmed reservation can be shipped, returned or exchanged.",
		Do:     "Confirm the reservation if it is sold, and send this again with the same Idempotency-Key. Else cancel it. One that was canceled or has expired holds no units.",
	}},
	{outcome: allocator.CodeReturnPeriodOver, detail: "Reservation {reservation} was sold too long ago to be returned.", on: map[string]string{
		"ship": "The reservation was sold so long ago that its lines are not known any more. Send the lines that have left, with an Idempotency-Key, or tell with /v1/skus/SKU/ship on the ops port that all older sales have.",
	}, Explanation: api.Explanation{
		Status: http.StatusGone,
		Title:  "The time for returns is over",
		What:   "Sold units can be returned for a time that the nodes' setting returns-for says, 60 days by default. It counts from the last shipment or, without one, from the confirm; for a pre-order from when its last unit came.",
		Do:     "If the units have come back and can be sold again, add them with /restock on the ops port.",
	}},
	{outcome: allocator.CodeLinesExceedReservation, field: "/lines", detail: "lines has {requested} units of SKU {sku}, but only {available} can be confirmed or returned.", on: map[string]string{
		"exchange": "instead_of has {requested} units of SKU {sku}, but the order has only {available} that have not left. Name units as its lines do, with a new Idempotency-Key.",
		"ship":     "lines has {requested} units of SKU {sku}, but only {available} can still be shipped.",
		"return":   "lines has {requested} units of SKU {sku}, but only {available} can be returned. If their parcel was not told yet, tell that first, and then send this again.",
	}, Explanation: api.Explanation{
		Status: http.StatusBadRequest,
		Title:  "The reservation does not have that many units",
		What:   "A line has more units than the reservation has of the SKU, or a SKU that is not in the reservation.",
		Do:     "Read the reservation and send lines that fit, or leave lines out for all of it.",
	}},
	{outcome: allocator.CodeFromRequired, field: "/from", detail: "Of SKU {sku} some units were shipped and some were not.", Explanation: api.Explanation{
		Status: http.StatusBadRequest,
		Title:  "It is not clear which units come back",
		What:   "The reservation was shipped in part. The units that are returned may be some that never left, so that a part of the order is canceled, or some that were with the buyer.",
		Do:     "Send from with unshipped or shipped.",
	}},
	{outcome: allocator.CodeReservationBackordered, detail: "Reservation {reservation} still lacks {requested} of SKU {sku}, so not all of it can have left.", Explanation: api.Explanation{
		Status: http.StatusConflict,
		Title:  "Some units have not come yet",
		What:   "A shipment without lines says that everything has left, and the reservation was sold ahead and still lacks units: see its backordered.",
		Do:     "If they have come, tell the delivery with /restock on the ops port, and send this again. For a parcel with a part of the order, or one that has left before its turn, send lines and an Idempotency-Key.",
	}},
	{outcome: allocator.CodeReservationShipped, detail: "Nothing of reservation {reservation} is in the house any more.", Explanation: api.Explanation{
		Status: http.StatusConflict,
		Title:  "The order has left",
		What:   "An order can be exchanged until it leaves the house, and all units of this one were shipped or returned.",
		Do:     "Make a new reservation for the other units. Those that were shipped take a /return when they are back.",
	}},
	{outcome: allocator.CodeReservationFull, detail: "Reservation {reservation} has no room for SKU {sku}.", Explanation: api.Explanation{
		Status: http.StatusConflict,
		Title:  "The order has too many lines",
		What:   "An order has at most 32 SKUs, with those that it has given up, and 1,000,000,000 units of each.",
		Do:     "Make a new reservation for the other units, and /return those that are not wanted.",
	}},
	{outcome: allocator.CodeReservationExpired, detail: "Reservation {reservation} expired at {expires}.", on: map[string]string{
		"confirm": "Reservation {reservation} expired at {expires}, and SKU {sku} has {available} units left, not the {requested} that it held. Make a new one if the units are still wanted.",
	}, Explanation: api.Explanation{
		Status: http.StatusGone,
		Title:  "The reservation has expired",
		What:   "The reservation expired, and its units are back on sale. If this was a confirm, the SKU's policy rejects late confirms, or the units are no longer available.",
		Do:     "Make a new reservation if the units are still wanted. Extend reservations earlier, or request a longer ttl_seconds.",
	}},
	{outcome: allocator.CodeSKUNotFound, detail: "There is no SKU {sku}.", on: map[string]string{
		"put_sku": "There is no SKU {sku}. Set on_hand, or components, to create it.",
	}, Explanation: api.Explanation{
		Status: http.StatusNotFound,
		Title:  "There is no such SKU",
		What:   "This SKU was never created.",
		Do:     "Check the spelling, where upper and lower case differ, or create the SKU first.",
	}},
	{outcome: allocator.CodePreconditionFailed, detail: "SKU {sku} has changed since you read it, or already exists.", on: map[string]string{
		"change":  "Reservation {reservation} has changed since you read it. Read it again, and send the change with the new ETag.",
		"confirm": "Reservation {reservation} has changed since the buyer saw it, and nothing was sold. Read it again: either it holds what was paid for, or change it to that.",
	}, Explanation: api.Explanation{
		Status: http.StatusPreconditionFailed,
		Title:  "It has changed, or exists",
		What:   "If-Match has another version than the SKU or the reservation, or If-None-Match is * and the SKU exists.",
		Do:     "Read it again, apply your change to it, and send it with the new ETag.",
	}},
	{outcome: allocator.CodeBookedTooHigh, field: "/booked", detail: "booked is {requested}, but SKU {sku} never had more than {limit}.", Explanation: api.Explanation{
		Status: http.StatusBadRequest,
		Title:  "The SKU never had that many units booked",
		What:   "A count is compared with what the SKU had as booked when it was counted, and it never had so many: perhaps it is the number of another column or another SKU.",
		Do:     "Send counted_at, the time of the count, instead of booked. Or read booked again, and count again.",
	}},
	{outcome: allocator.CodeCountTooOld, detail: "SKU {sku} was counted too long ago.", Explanation: api.Explanation{
		Status: http.StatusConflict,
		Title:  "The count is too old",
		What:   "counted_at is longer ago than three days, or before the cluster used format 5. What has come and gone since is no longer known to the second.",
		Do:     "Count again.",
	}},
	{outcome: allocator.CodeSKUExists, detail: "SKU {sku} exists, and on_hand is only for new ones.", on: map[string]string{
		"import_skus": "SKU {sku} exists, and stays as it is. Import with existing=policy to change its policy, with existing=count for a new count, with existing=policy,count for both.",
	}, Explanation: api.Explanation{
		Status: http.StatusConflict,
		Title:  "The SKU exists",
		What:   "on_hand is only for creating a SKU, and this one exists.",
		Do:     "Leave on_hand out to change the policy. To add units use /restock, after a count use /count.",
	}},
	{outcome: allocator.CodeSKUOnSale, detail: "SKU {sku} is on sale.", Explanation: api.Explanation{
		Status: http.StatusConflict,
		Title:  "The SKU is on sale",
		What:   "A SKU can only be deleted when its sale is paused or over.",
		Do:     "Pause the sale with /pause, wait until nobody holds any units, and delete it then.",
	}},
	{outcome: allocator.CodeTokenRequired, detail: "The Idempotency-Key must be a purchase token that has not expired, for SKU {sku} alone and for this buyer.", on: map[string]string{
		"change":   "SKU {sku} is reserved only with a purchase token, so it can't be added to a reservation. Reserve it on its own.",
		"exchange": "SKU {sku} is reserved only with a purchase token, so it can't be added to an order. Reserve it on its own.",
	}, Explanation: api.Explanation{
		Status: http.StatusForbidden,
		Title:  "A valid purchase token is required",
		What:   "The SKU's policy has require_token, and the Idempotency-Key is no purchase token; or it is one that has expired, is forged, or is for another SKU or buyer.",
		Do:     "Get a token from POST /v1/tokens when the visitor is let in, and send it as the Idempotency-Key of the reservation, with the same sku and buyer_id.",
	}},
	{outcome: allocator.CodeBuyerRequired, field: "/buyer_id", detail: "SKU {sku} is reserved only with a buyer_id.", on: map[string]string{
		"exchange": "SKU {sku} is sold only to a buyer_id, and this order has none. Reserve it on its own.",
	}, Explanation: api.Explanation{
		Status: http.StatusBadRequest,
		Title:  "A buyer_id is required",
		What:   "The SKU's policy has buyer_required, and the request has no buyer_id.",
		Do:     "Send the buyer_id of whoever buys: the same in each attempt, since it belongs to the Idempotency-Key.",
	}},
	{outcome: allocator.CodeSKUPaused, detail: "The sale of SKU {sku} is paused.", on: map[string]string{
		"confirm":  "The hold was over, and the sale of SKU {sku} is paused. Send the same again when it is resumed: it sells then, if there are units.",
		"exchange": "The sale of SKU {sku} was paused. When it is resumed, try again with a new Idempotency-Key.",
		"change":   "The sale of SKU {sku} was paused. When it is resumed, try again with a new Idempotency-Key.",
	}, Explanation: api.Explanation{
		Status: http.StatusConflict,
		Title:  "The sale is paused",
		What:   "The sale of this SKU was paused, or all sales were stopped.",
		Do:     "Wait until it is resumed, with /resume on the ops port; if all sales were stopped, with stockade cluster resume-sales.",
	}},
	{outcome: allocator.CodeSaleNotOpen, detail: "The sale of SKU {sku} has not started yet, or has ended: its availability says which.", Explanation: api.Explanation{
		Status: http.StatusConflict,
		Title:  "The sale is not open",
		What:   "The sale of this SKU has not started yet, or has ended: see opens_at and ends_at in its availability.",
		Do:     "If it has not started, retry when it opens.",
	}},
	{outcome: allocator.CodeQuantityLimitExceeded, detail: "SKU {sku} can have {limit} units in all; there is room for {available} more, but {requested} were to be added.", on: map[string]string{
		"reserve": overQuantity, "change": overQuantity, "exchange": overQuantity,
	}, Explanation: api.Explanation{
		Status: http.StatusConflict,
		Title:  "The quantity is over the limit",
		What:   "The quantity is more than the SKU's max_per_reservation or, for a deposit, would bring the SKU to more than 1,000,000,000,000 units.",
		Do:     "Request fewer: limit says how many one reservation, or the SKU, can have.",
	}},
	{outcome: allocator.CodeTTLLimitExceeded, field: "/ttl_seconds", detail: "SKU {sku} can be held for at most {limit} seconds, but {requested} were requested.", on: map[string]string{
		"change": "SKU {sku} can be held for at most {limit} seconds, but the reservation would last {requested} more. Reserve it on its own.",
	}, Explanation: api.Explanation{
		Status: http.StatusBadRequest,
		Title:  "ttl_seconds is over the limit",
		What:   "ttl_seconds is more than the SKU's max_ttl_seconds, or its max_hold_seconds. requested and limit are in seconds.",
		Do:     "Request no more than that, and extend the reservation while the buyer is still there.",
	}},
	{outcome: allocator.CodeBuyerLimitExceeded, detail: "A buyer can have at most {limit} units of SKU {sku}, with any that share its limit_group. This buyer can reserve {available} more, but {requested} were requested.", on: map[string]string{
		"exchange": "A buyer can have at most {limit} units of SKU {sku}, with any that share its limit_group: this order can get {available} more, not {requested}. It is as it was.",
		"change":   "A buyer can have at most {limit} units of SKU {sku}, with any that share its limit_group, and this reservation can get {available} more, not {requested}. It is as it was. Change it to fewer, or let the buyer cancel others, and try again with a new Idempotency-Key.",
		"confirm":  "The hold was over, and a buyer can have at most {limit} units of SKU {sku}: this one can get {available} more, not {requested}.",
	}, Explanation: api.Explanation{
		Status: http.StatusConflict,
		Title:  "The buyer's limit is exceeded",
		What:   "With this request the buyer would have reserved and bought more units than the SKU's max_per_buyer, with those of other SKUs of its limit_group. available says how many more the buyer can reserve.",
		Do:     "Request fewer, or cancel the buyer's open reservations first.",
	}},
	{outcome: allocator.CodeBuyerElsewhere, detail: "SKU {sku} has a limit for buyers, which counts in the shard of the buyer who reserved, and this reservation goes or went to another buyer.", Explanation: api.Explanation{
		Status: http.StatusConflict,
		Title:  "The buyer's limit is counted elsewhere",
		What:   "In a cluster with several selling shards the units of a buyer are counted in one of them. A reservation that was given to another buyer stays where it was made, so that it can't have SKUs with max_per_buyer.",
		Do:     "Reserve the SKU by itself for the new buyer_id, beside this reservation. Or let buyers log in before they reserve such a SKU.",
	}},
	{outcome: allocator.CodeWaitlistFull, detail: "The waiting list of SKU {sku} is full.", Explanation: api.Explanation{
		Status: http.StatusConflict,
		Title:  "The waiting list is full",
		What:   "10,000 buyers wait for the SKU already, or nearly.",
		Do:     "Try again later: there is room when somebody gets units or leaves the list.",
	}},
	{outcome: allocator.CodeSKUComposed, detail: "SKU {sku} has components and no stock of its own.", on: map[string]string{
		"put_sku": kindStays, "patch_sku": kindStays,
	}, Explanation: api.Explanation{
		Status: http.StatusConflict,
		Title:  "The SKU has components",
		What:   "The SKU consists of others, and has no stock of its own.",
		Do:     "Send this for its components, which GET /v1/skus/SKU on the ops port lists.",
	}},
	{outcome: allocator.CodeInsufficientStock, detail: "SKU {sku} has {available} units for sale, but {requested} were requested.", on: map[string]string{
		"exchange": "SKU {sku} has {available} units for sale, but the exchange needs {requested}. The order is as it was. To try again later, use a new Idempotency-Key.",
		"change":   "SKU {sku} has {available} more units for sale, but the change needs {requested}. The reservation is as it was. To try again later, use a new Idempotency-Key.",
	}, Explanation: api.Explanation{
		Status: http.StatusConflict,
		Title:  "There is not enough stock",
		What:   "The SKU is sold out, or nearly: all shards together have fewer units for sale than were requested.",
		Retry:  "Not immediately, but a later retry may succeed: units come back when reservations expire or are canceled.",
		Do:     "Request fewer, or retry later: units come back when reservations end.",
	}},
	{outcome: allocator.CodeBelowReserved, detail: "SKU {sku} has {available} available units, but {requested} would have to be taken; the others are reserved or sold.", on: map[string]string{
		"delete_sku": "{requested} units of SKU {sku} are held, or sold and not shipped. Wait until these reservations have ended or release them, and tell which parcels have left (/v1/skus/{sku}/ship on the ops port does that for all at once).",
	}, Explanation: api.Explanation{
		Status: http.StatusConflict,
		Title:  "The units are reserved or sold",
		What:   "The adjustment or the higher safety stock needs units that are reserved or sold. Only available units can be taken.",
		Do:     "Take fewer. Or pause the sale, wait until reservations end, and send it again: an adjustment with its Idempotency-Key, anything else with a new one.",
	}},
	{outcome: allocator.CodeBuyerHolds, Explanation: api.Explanation{
		Status: http.StatusConflict,
		Title:  "The buyer has open reservations",
		What:   "A buyer can be erased when he holds nothing and is on no waiting list.",
		Do:     "GET /v1/reservations?buyer= on the ops port lists them. Confirm or cancel them, or wait until they have expired.",
	}},
}
