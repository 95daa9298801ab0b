// Generated from openapi.json. Do not edit. To update, run: go generate ./router/client

/** One action on one reservation. The value of `op` determines which other fields are allowed. */
export interface Action {
  /** The operation to perform. */
  op: 'confirm' | 'cancel' | 'extend' | 'change' | 'exchange' | 'return' | 'ship' | 'cancel_shipment'
  /** The ID of the reservation. */
  id: string
  /**
   * The lines for `confirm`, `change`, `exchange`, `return`, `ship` or `cancel_shipment`, as for the equivalent
   * endpoint. `any_of` and `at_least` are allowed only with `change` and `exchange`.
   */
  lines?: ActionLine[]
  /** For `exchange`, the unshipped units to remove from the order. */
  instead_of?: Line[]
  /** For `change`, the new buyer. For `return`, the reservation's buyer, which you can omit. */
  buyer_id?: string
  /** For `change`, the new reference. */
  reference?: string
  /** The new lifetime of the reservation, in seconds from now. Required for `extend`, and optional for `change`. */
  ttl_seconds?: number
  /**
   * For `confirm` and `change`, the revision that the reservation must have. It works like the `If-Match` header. A
   * reservation that was never changed has revision 1.
   */
  revision?: number
  /**
   * The idempotency key of this action. Required for `change`, `exchange` and `cancel_shipment`, and for `ship` and
   * `return` with `lines`. Other returns and shipments need a key only if they could repeat an earlier one. Not allowed
   * for `confirm`, `cancel` and `extend`, which are idempotent without a key.
   */
  idempotency_key?: string
  /** For `return`, whether the units had shipped. */
  from?: 'unshipped' | 'shipped'
  /** For `return`, whether the units can be sold again. The default is `resell`. */
  disposition?: 'resell' | 'write_off'
  /**
   * For `return` and `ship`, when the return or shipment took place. The default is now. Required for `return` with
   * `restock_sku`. Also required for `cancel_shipment`, where it is the time since when the units are in the warehouse.
   */
  happened_at?: string
  /**
   * For `exchange`, whether to allow the exchange without a purchase token and after the sale has ended, as for the
   * equivalent endpoint.
   */
  within_limit_group?: boolean
}

/**
 * One line of an action in a batch. Set either `sku` or `any_of`. The action's `op` determines which other fields are
 * allowed.
 */
export interface ActionLine {
  /** The name of the SKU. Cannot be combined with `any_of`. */
  sku?: string
  /**
   * Alternative SKUs in order of preference, such as the locations of one product. Stockade takes the first SKU that
   * has `quantity` units in stock. If there is none, it takes the first SKU that can backorder the units. SKUs that do
   * not exist, are paused or are outside their sale window are skipped. A SKU in this list must not appear in another
   * line, unless that line has the same `any_of`. A cart with `any_of` can use `wait_ms` only if it has at most 32
   * lines.
   */
  any_of?: string[]
  /** The number of units. A line with quantity 0 is ignored, but at least one line must have a positive quantity. */
  quantity: number
  /**
   * Whether to combine units from several `any_of` SKUs if no single SKU has all units in stock. The SKUs are used in
   * order, and the response has a line for each SKU used. Requires `any_of`, and cannot be combined with `wait_ms`.
   */
  split?: boolean
  /**
   * The minimum number of units to accept if fewer than `quantity` are available. Stockade then reserves as many units
   * as it can. Cannot be combined with `wait_ms`.
   */
  at_least?: number
  /**
   * The SKU that receives the returned units instead of `sku`, such as another location. It must exist, be tracked and
   * not be a bundle. Allowed only in a return. Requires `from: shipped`, `happened_at` and an idempotency key, and
   * cannot be combined with `disposition: write_off`.
   */
  restock_sku?: string
}

/** How many visitors a waiting room can admit for a SKU. */
export interface Admission {
  /** The name of the SKU. */
  sku: string
  /**
   * The number of available units, or 0 if the SKU is not on sale or its draw has not ended. Subtract the visitors who
   * are already in your shop but have not reserved yet.
   */
  admit: number
  /**
   * Whether other visitors should keep waiting. It is `true` before the sale opens. During the sale, it is `true` if
   * units are available, could be released, or are due back from a temporary allocation before the sale ends.
   */
  more_later: boolean
  /** When the data was read. */
  as_of: string
}

/** Whether a SKU is on sale and how many units can be reserved. */
export interface Availability {
  /** The name of the SKU. */
  sku: string
  /**
   * The state of the sale: `paused`, `not_open`, `ended`, `sold_out` or `on_sale`. If several states apply, the
   * earliest in this list is reported. The state is also `paused` while all sales are stopped. It is `ended` instead of
   * `not_open` if the sale ends before the buyer's turn in a draw.
   */
  status: 'paused' | 'not_open' | 'ended' | 'sold_out' | 'on_sale'
  /**
   * The number of units that can be reserved now. Unlike the `available` field of a SKU, it is 0 unless `status` is
   * `on_sale`.
   */
  available: number
  /** The part of `available` that is physically in stock. The remaining units would be backordered. */
  in_stock: number
  /**
   * `true` if no units are available in any shard or in transit between shards, regardless of `status`. With
   * `consistency=strong`, the wait queue must also be empty, so this field can be `false` while `available` is 0.
   */
  sold_out: boolean
  /**
   * `true` if the SKU is sold out, but units could become available again when open reservations are canceled or
   * expire.
   */
  may_return: boolean
  /** The number of entries on the SKU's waitlist. Absent if there are none. */
  waiting?: number
  /**
   * When the sale opens. If the SKU has a draw and the request has `buyer_id`, this is the buyer's turn. Present only
   * while that time is in the future.
   */
  opens_at?: string
  /**
   * The time of the last turn in the SKU's draw. Present only while the draw is scheduled or running, and the sale has
   * not ended. If the value changes, or disappears before that time, read the buyer's turn again. A bundle reports the
   * latest of its own draw and those of its components.
   */
  draw_ends_at?: string
  /** When the sale ends or ended. Absent if the sale has no end. */
  ends_at?: string
  /** When more stock is expected, according to the SKU's policy. Present only while that time is in the future. */
  expected_at?: string
  /** When the data was read. */
  as_of: string
  /**
   * The stock in each shard, from a consistent read that counts every unit exactly once. Present only with
   * `consistency=strong`, and absent for a bundle.
   */
  shards?: AvailabilityShard[]
  /**
   * `false` for an untracked SKU, and for a bundle that has only untracked components. `available` and `in_stock` are
   * then 1,000,000,000 while the SKU is on sale. Absent for all other SKUs.
   */
  tracked?: boolean
}

/** The availability of several SKUs. */
export interface AvailabilityList {
  /** The availability of each SKU that exists, in request order. */
  data: Availability[]
  /** The requested SKUs that do not exist. */
  unknown: string[]
  /** The sum over all entries in `data`. */
  total: AvailabilityTotal
}

/** One page of availability results. */
export interface AvailabilityPage {
  /** The availability of each SKU, sorted by name. */
  data: Availability[]
  /** The value to pass as `cursor` to get the next page, or `null` on the last page. */
  next_cursor: string | null
  /** The sum over all entries in `data`. Present only if the whole result fits on one page. */
  total?: AvailabilityTotal
}

/** The stock of a SKU in one shard. */
export interface AvailabilityShard {
  /** The number of the shard. */
  shard: number
  /** The number of commands that the shard had applied at the time of the read. */
  applied: number
  /** The number of available units in the shard. */
  available: number
  /** The number of units that the shard has sent to other shards and that have not arrived yet. */
  in_transit: number
  /** The number of requests in the shard's wait queue. */
  waiting: number
}

/**
 * The sum of the availability of several SKUs, such as all sizes of a product. If both a bundle and its components are
 * included, the same units are counted for each. Untracked SKUs are not counted.
 */
export interface AvailabilityTotal {
  /** The number of units that can be reserved now. */
  available: number
  /** The part of `available` that is physically in stock. */
  in_stock: number
}

/** A temporary allocation that a SKU has received from another SKU. Only earlier releases created such allocations. */
export interface Borrowed {
  /** The source SKU, to which the units return. */
  from: string
  /** The maximum number of units that return. Sold units do not return. */
  quantity: number
  /** When the units return. */
  back_at: string
}

/** The part of a SKU's stock that one shard owns. */
export interface Bucket {
  /** The number of the shard. */
  shard: number
  /** The number of available units in the shard. */
  available: number
  /** The number of units in the shard that are reserved and not yet confirmed. */
  reserved: number
  /** The number of units in the shard that are confirmed and not yet shipped. */
  committed: number
}

/** A group of SKUs for which a bulk change was rejected with the same error code. */
export interface BulkReason {
  /** The error code. */
  code: ProblemCode
  /** The first SKU in the group. */
  sku: string
  /** The error message for the first SKU. */
  detail: string
  /** The number of SKUs in the group. */
  count: number
}

/** A SKU for which a bulk change or an undo was rejected. */
export interface BulkRejection {
  /** The name of the SKU. */
  sku: string
  /** The error code. */
  code: ProblemCode
  /** Why the SKU was rejected, and what you can do about it. */
  detail: string
  /**
   * `true` if the deletion would not be rejected after a pause of the SKUs with this mark. Present only in the dry run
   * of a `delete`.
   */
  needs_pause?: boolean
  /**
   * The number of sold units that must be marked as shipped before the SKU can be deleted. Present only in the dry run
   * of a `delete`, if there are any.
   */
  unshipped_units?: number
}

/** The result or progress of a bulk change or an undo. */
export interface BulkResult {
  /** The ID with which you can undo the change. Absent if the change cannot be undone. */
  id?: string
  /** Whether the request has processed all selected SKUs. It is `false` only in progress lines. */
  done: boolean
  /** The number of selected SKUs. */
  total: number
  /** The number of SKUs that were changed. */
  changed: number
  /** The number of SKUs that needed no change. */
  same: number
  /** The number of SKUs for which the change was rejected. */
  refused: number
  /**
   * The number of SKUs in `refused` that failed with a temporary error. Send the same request with the same key to
   * continue with them. Absent if there are none.
   */
  retryable?: number
  /** The names of the first 10 selected SKUs. */
  skus: string[]
  /** The rejections, grouped by error code. */
  reasons: BulkReason[]
  /**
   * Up to 100,000 rejected SKUs, sorted by name. Present only in the final result of a request with `list_rejected`, if
   * any SKU was rejected.
   */
  rejected?: BulkRejection[]
  /**
   * The number of SKUs in `changed` that the undo of an import deletes, because the import created them. Absent if
   * there are none.
   */
  deleted?: number
  /**
   * The number of SKUs in `changed` that an undo would pause. Present only in the dry run of an undo, if there are any.
   */
  paused?: number
  /**
   * The number of SKUs in `refused` that an undo would still change, for example by pausing them. Present only in the
   * dry run of an undo, if there are any.
   */
  partly_reverted?: number
  /**
   * The number of reserved or sold units that are missing because a negative `delta` or an undo has removed them. It
   * excludes the units that the safety stock covers. A dry run predicts the number. Absent if there are none.
   */
  shortfall?: number
  /**
   * Up to 100 SKUs that are left with such a shortfall, and that have ready pre-orders. Those pre-orders stay ready,
   * although their units may be missing. List them with `GET /v1/reservations?preorders=ready`. If the pre-orders could
   * not be read, the list includes SKUs that have none.
   */
  ready_preorder_skus?: string[]
  /** What an undo would put on sale. Present only in the dry run of an undo. */
  goes_on_sale?: GoesOnSale
  /** The stock that `sold_before` would leave. Present only in a dry run, if any of the SKUs has committed units. */
  shipments?: ShipmentReport
  /**
   * The number of SKUs whose stock on hand does not change, because their last count or their initial stock includes
   * the movement. Absent in a retry.
   */
  included_in_count?: number
  /**
   * Describes an effect of the change or the undo that you should know about. For example, it admits waiting buyers.
   */
  warning?: string
  /** The objections that would reject the change or the undo. Present only in a dry run. */
  objections?: Objection[]
  /** `true` if a dry run could not check one of its effects, which `warning` then names. */
  unchecked?: boolean
  /** Says that the change or the undo makes the SKUs of a limit group differ, as `POST /v1/bulk/check` does. */
  divergence?: string
  /** The results that may not be intended. Present only in the dry run of a change. */
  side_effects?: SideEffects
  /** Says that a waitlist is served ahead of a new start. */
  old_waitlist?: string
  /** All SKUs to which `old_waitlist` applies. */
  old_waitlist_skus?: string[]
  /**
   * The SKUs that an undo would put back on sale after their draw has started. Present only in the dry run of an undo,
   * if there are any.
   */
  interrupted_draws?: string[]
  /** The number of waitlist entries that a restock serves first. Absent in a retry. */
  waitlist_entries?: number
  /**
   * The shards that did not acknowledge a policy change, pause or resume in time. The change is durable and reaches
   * them when they are reachable again. Present only in the response to such a change.
   */
  pending_shards?: number[]
  /** The latest count of the SKUs that a `delta` or a `sold_before` affects. Absent in a retry. */
  last_count?: LastCount
  /**
   * The number of sold units that `delete` discards, although they are not marked as shipped. Absent if there are none,
   * and in a retry.
   */
  unshipped_units?: number
}

/** A buyer's usage of a SKU's per-buyer limit. */
export interface Buyer {
  /** The name of the SKU. */
  sku: string
  /** The buyer's identifier. */
  buyer_id: string
  /**
   * The number of units that count toward the limit. These are the units that the buyer has reserved, is waiting for,
   * or has bought and not returned.
   */
  counted: number
  /** The SKU's per-buyer limit. 0 means that the SKU has no limit and does not count usage. */
  max_per_buyer: number
}

/** One line of a cart. Set either `sku` or `any_of`. */
export interface CartLine {
  /** The SKU to reserve. Cannot be combined with `any_of`. */
  sku?: string
  /**
   * Alternative SKUs in order of preference, such as the locations of one product. Stockade takes the first SKU that
   * has `quantity` units in stock. If there is none, it takes the first SKU that can backorder the units. SKUs that do
   * not exist, are paused or are outside their sale window are skipped. A SKU in this list must not appear in another
   * line, unless that line has the same `any_of`. A cart with `any_of` can use `wait_ms` only if it has at most 32
   * lines.
   */
  any_of?: string[]
  /**
   * The number of units to reserve. A line with quantity 0 is ignored, but at least one line must have a positive
   * quantity.
   */
  quantity: number
  /**
   * Whether to combine units from several `any_of` SKUs if no single SKU has all units in stock. The SKUs are used in
   * order, and the response has a line for each SKU used. Requires `any_of`, and cannot be combined with `wait_ms`.
   */
  split?: boolean
  /**
   * The minimum number of units to accept if fewer than `quantity` are available. Stockade then reserves as many units
   * as it can. Cannot be combined with `wait_ms`.
   */
  at_least?: number
}

/** The result of clearing a waitlist. */
export interface ClearedWaitlist {
  /** The name of the SKU. */
  sku: string
  /** The number of entries that were canceled. It can omit entries that an interrupted attempt had already canceled. */
  canceled: number
  /** The time by which all shards had canceled their entries. Absent if a shard is pending. */
  effective_at?: string
  /**
   * The shards that did not acknowledge the cancellations in time. They cancel their entries when they are reachable
   * again.
   */
  pending_shards?: number[]
  /** Describes an effect of the change that you should know about. */
  warning?: string
}

/** One component of a bundle. */
export interface Component {
  /** The name of the component SKU. It must exist and must not be a bundle. */
  sku: string
  /** The number of units of the component in one bundle. */
  quantity: number
}

/** One inventory count in a batch. Set either `counted_at` or `booked`. */
export interface CountItem {
  /** The SKU that was counted. */
  sku: string
  /** The idempotency key of this count. Keys are scoped to the SKU, so items for different SKUs can share a key. */
  idempotency_key?: string
  /** The number of units in the warehouse, including units that are reserved, or sold and not yet shipped. */
  counted: number
  /**
   * When the units were counted, accurate to the millisecond. A time without a fraction means the end of its second.
   * The time can be up to three days ago.
   */
  counted_at?: string
  /** The SKU's `booked` value, read at the time of the count. Use it instead of `counted_at`. */
  booked?: number
  /** A note on the count for events and the audit log, up to 255 bytes. */
  reason?: string
}

/** The stock of a SKU after an inventory count. */
export interface CountedSKU {
  /** The name of the SKU. */
  sku: string
  /** The version of the SKU's policy. Sales do not change it. */
  version: number
  /** The number of units in the warehouse, including reserved units, committed units and safety stock. */
  on_hand: number
  /**
   * The book inventory: the net total of the initial stock and all reported stock movements, such as restocks,
   * adjustments, moves and shipments. Inventory counts do not change it. In an inventory count, you can send this value
   * instead of `counted_at`.
   */
  booked: number
  /**
   * The shortfall: units that should be in stock but are missing. A shortfall arises when an inventory count finds too
   * few units, or when units ship before their restock is recorded. Incoming and released units cover the shortfall
   * first.
   */
  short: number
}

/** The result of erasing a buyer. */
export interface ErasedBuyer {
  /** The number of reservations and sales records from which the buyer was removed. */
  erased: number
  /**
   * The IDs of nodes that did not respond, whose audit logs may still contain the buyer. Repeat the request when these
   * nodes are reachable.
   */
  silent: string[]
}

/**
 * A change to a reservation, a SKU or a buyer, or a shipment by time. In the event stream, an object without a `type`
 * is a checkpoint, which only reports the stream's position.
 */
export interface Event {
  /**
   * The position in the stream after this event. Pass it as `after` to resume. Absent in webhooks. Server-sent events
   * carry the cursor on their `id:` line instead.
   */
  cursor?: string
  /**
   * The unique ID of the event. It is the same for every reader and on every node, and is never reused, even after a
   * restore from a backup. In a webhook, a `reservation.confirmed` event has one ID per order instead, which a restore
   * does not change.
   */
  id?: string
  /**
   * The type of the event. `reservation.present` and `sku.present` are not changes. They report the current state to
   * readers that start with `after=0`.
   */
  type?: 'reservation.reserved' | 'reservation.confirmed' | 'reservation.canceled' | 'reservation.expired' | 'reservation.extended' | 'reservation.changed' | 'reservation.returned' | 'reservation.returned_late' | 'reservation.shipped' | 'reservation.shipped_late' | 'reservation.shipment_canceled' | 'reservation.ready' | 'reservation.exchanged' | 'reservation.waiting' | 'reservation.offered' | 'reservation.unlisted' | 'reservation.present' | 'buyer.erased' | 'sku.created' | 'sku.changed' | 'sku.restocked' | 'sku.adjusted' | 'sku.shipped' | 'shipment.by_time' | 'sku.counted' | 'sku.deleted' | 'sku.low' | 'sku.sold_out' | 'sku.back' | 'sku.moved' | 'sku.present'
  /** When the change took place. */
  timestamp?: string
  /** The reservation, SKU or buyer that the event is about. */
  data?: EventData
  /**
   * `true` if the lists of lines in `data` were cut to the first 32 SKUs, to keep the event within 60 KiB. To receive
   * complete events, request the stream with `full=true`.
   */
  truncated?: boolean
  /** Present in a checkpoint if the stream is not up to date. Events from this time on may not have been sent yet. */
  behind_since?: string
  /**
   * `true` in a checkpoint if the stream cannot read a shard. That shard's unsent events can be older than
   * `behind_since`.
   */
  stalled?: boolean
}

/** The payload of an event. The event type determines which fields are present. */
export interface EventData {
  /**
   * The reservation after the change. In `reservation.returned_late`, this field is only a short form without
   * timestamps, so read `receipt` instead.
   */
  reservation?: Reservation | LateReturn
  /**
   * A summary of a confirmed order. Present for `reservation.ready`, `reservation.exchanged`,
   * `reservation.shipped_late`, `reservation.returned_late` and `reservation.shipment_canceled`. A shipment or return
   * emits a `_late` event once the retention period (15 minutes by default) has passed since the confirmation. This is
   * the normal case, and does not mean that anything is overdue.
   */
  receipt?: Record<string, unknown>
  /** The SKU after the change. Present for events whose type starts with `sku.`. */
  sku?: SKUSummary
  /** For `buyer.erased`, the buyer to erase from your own systems. One erasure can emit several events. */
  buyer_id?: string
  /**
   * The number of units that were added to the SKU's stock. It is negative if units were removed. Used by
   * `sku.restocked`, `sku.adjusted`, `sku.counted`, `sku.moved` and `sku.shipped`.
   */
  change?: number
  /**
   * The available units plus the reserved units. Used by `sku.low` (stock is low) and `sku.back` (a sold-out SKU has
   * units again).
   */
  left?: number
  /** The `reference` of a restock, the `reason` of an adjustment or inventory count, or the other SKU of a move. */
  reference?: string
  /**
   * For `shipment.by_time`, the SKU and the cutoff. Each shard emits its own event. Read the SKU's earlier orders again
   * to learn which of their units have shipped.
   */
  shipment?: ShipmentByTime
  /**
   * Marks a `reservation.present` event for an order that is past the retention period. Its `reservation` has no
   * `buyer_id` or `reference`, and its `expires_at` and `ended_at` are the approximate time of the sale. Only a stream
   * with the header `X-Include-Receipts: true` has such events.
   */
  from_receipt?: boolean
  /**
   * For the `reservation.confirmed` event of an order that was re-entered after a restore, the reservation ID under
   * which the order was first confirmed. In a webhook or an exporter's file, the order's `reservation.present` event
   * has this field too.
   */
  first_id?: string
  /**
   * Marks an event whose `reservation` is expired or canceled, and comes from a restored backup. The buyer may have
   * paid for that reservation after the backup, so do not cancel the order. Webhooks do not receive these events.
   */
  from_backup?: boolean
}

/**
 * A field that an edited export and somebody else have changed to different values. Each value is encoded as JSON, and
 * is empty if the field has no value.
 */
export interface FieldConflict {
  /** A field of the policy, `name`, or another part of the metadata. */
  field: string
  /** The value at the time of the export. */
  exported: string
  /** The value that the SKU has now. */
  current: string
  /** The value in the file. */
  edited: string
}

/** One invalid part of a request. Exactly one of `pointer`, `header` and `parameter` identifies the part. */
export interface FieldError {
  /** A JSON Pointer to the invalid field in the body. An empty string refers to the whole body. */
  pointer?: string
  /** For a stock file, the heading of the column that `pointer` corresponds to. */
  column?: string
  /** The name of the invalid request header. */
  header?: string
  /** The name of the invalid path or query parameter. */
  parameter?: string
  /** The reason why the value is invalid. */
  detail: string
  /** The request options that can resolve this error. The `hint` of the problem includes them. */
  hint?: Hint
}

/**
 * The units that buyers cannot reserve now, but can reserve immediately after an undo. The numbers ignore a stop of all
 * sales.
 */
export interface GoesOnSale {
  /** The number of SKUs that go on sale, or that are on sale and gain available units. */
  skus: number
  /** The number of units that go on sale. It excludes bundles and untracked SKUs, which have no stock of their own. */
  units: number
  /** Up to 10 of the SKUs, those with the most units first. */
  examples: UnitsOnSale[]
}

/** A quantity of one SKU in a reservation. */
export interface HeldLine {
  /** The name of the SKU. */
  sku: string
  /** The number of units. It is 0 for a line that was removed, released or fully returned. */
  quantity: number
}

/** The request options that a message refers to, so that a client can show its own flags or controls. */
export interface Hint {
  /** The options. An option is listed once for each suggested value. */
  options: HintOption[]
}

/** A query parameter or a body field, with a suggested value. */
export interface HintOption {
  /** The name of the parameter or field. */
  name: string
  /** The suggested value. It can contain a placeholder, such as `TIME` or `HEADING`. */
  value: string
}

/** A time series of a SKU's sales and stock levels. */
export interface History {
  /** The name of the SKU. */
  sku: string
  /** The start of the period. */
  since: string
  /** The end of the period. */
  until: string
  /** The length of each interval, in seconds. */
  step_seconds: number
  /**
   * An estimate of the units that buyers with a turn after the sellout missed. Present only if the SKU sold out during
   * a draw in the period.
   */
  estimated_missed_demand?: number
  /**
   * The first time in the period at which a reservation took the SKU's last available unit. Absent if the SKU did not
   * sell out.
   */
  sold_out_at?: string
  /**
   * `true` if the SKU has been deleted. Its stock levels are then unknown, and are 0 in all rows. Absent for all other
   * SKUs.
   */
  deleted?: boolean
  /** One row for each interval that had activity. */
  data: HistoryRow[]
  /**
   * One row for each interval in which only the stock levels changed, for example through a restock or a shipment.
   * Absent if there is no such interval. An export omits these rows.
   */
  stock_changes?: HistoryRow[]
  /**
   * The audit log entries of the period for this SKU and for the cluster. Only the newest 1,000 entries are included.
   */
  notes: Note[]
  /** The IDs of nodes that did not respond. Data that only these nodes have is missing from the result. */
  silent: string[]
  /** `false` for an untracked SKU, which never sells out. Absent for all other SKUs. */
  tracked?: boolean
  /**
   * The parts of the period whose history is incomplete, oldest first. Sales in these parts may be missing from the
   * result. The causes are the limits of age and size, low disk space, a restore, and nodes that were replaced or did
   * not respond.
   */
  gaps?: Period[]
}

/** The activity of a SKU during one interval, and its stock levels at the end of the interval. */
export interface HistoryRow {
  /** The start of the interval. */
  at: string
  /** The number of units that were newly reserved during the interval. */
  held: number
  /** The number of units that were confirmed or taken in an exchange during the interval. */
  sold: number
  /**
   * The number of reserved units that were released by a cancellation, an expiry, a cart change or a partial confirm
   * during the interval.
   */
  freed: number
  /** The number of sold units that were returned or given up in an exchange during the interval. */
  returned: number
  /** The number of reservation requests by result. Each key is an error code, or `ok` for successful requests. */
  answers: Record<string, unknown>
  /** The number of cart lines and purchase tokens that were rejected for insufficient stock during the interval. */
  missed_demand?: number
  /** The on-hand units at the end of the interval. */
  on_hand: number
  /** The available units at the end of the interval, including units in transit between shards. */
  available: number
  /** The reserved units at the end of the interval. */
  reserved: number
  /** The confirmed and unshipped units at the end of the interval. */
  committed: number
}

/** One column of a stock file. */
export interface ImportColumn {
  /** The column's heading. */
  heading: string
  /** The field that the column is mapped to. Absent if the column is ignored. */
  field?: string
  /** The first value in the column. */
  example?: string
}

/** One possible value of a parsing setting. */
export interface ImportOption {
  /** The value to pass in the query parameter. */
  value: string
  /** An example of how the file is read with this value. */
  result?: string
}

/** One parsing setting of an import, such as the separator or the date format. */
export interface ImportPart {
  /** The query parameter that overrides this setting. */
  parameter: string
  /** The value that was detected or set. */
  value: string
  /** Why this value was used, or why the setting is ambiguous. */
  reason: string
  /** Whether the setting is ambiguous. If so, the affected rows are rejected until you set the parameter. */
  asked?: boolean
  /**
   * Whether another reading is plausible and would change the stock of some SKUs. The import rejects the rows that
   * would put units on sale, so an interactive client should ask before it imports. To choose an option, set the
   * parameter to its value. If your request already has `columns`, append the value after a comma.
   */
  doubtful?: boolean
  /** The values that you can choose from. */
  options?: ImportOption[]
}

/** How Stockade interpreted a stock file. If the file was rejected, the information can be incomplete. */
export interface ImportReading {
  /** The parsing settings that are relevant to this file. */
  parts?: ImportPart[]
  /** All columns of the file, in order. */
  columns?: ImportColumn[]
}

/** The latest inventory count of the SKUs of a stock movement, whatever its age. It omits counts without a time. */
export interface LastCount {
  /** The SKU that was counted last. */
  sku: string
  /** The time of that count. */
  counted_at: string
}

/**
 * A short form of a confirmed reservation, without timestamps. It is the response to a shipment that you report after
 * the reservation has been purged. In a `reservation.returned_late` event, it is the value of `reservation`. For other
 * cases, see `docs/operations/upgrades.md`.
 */
export interface LateReturn {
  /** The ID of the reservation. */
  id: string
  /** Always `confirmed`. */
  status: 'confirmed'
  /** Empty if the reservation has been purged. In a `reservation.returned_late` event, the units of that return. */
  lines: HeldLine[]
  /** The units that have been shipped so far. */
  shipped?: HeldLine[]
  /** The units that have been returned so far, including units that an exchange replaced. */
  returned?: HeldLine[]
  /**
   * Says that a return or a shipment did less than you probably meant, and what to do. Present only in the response to
   * that action.
   */
  warning?: string
}

/** A quantity of one SKU. */
export interface Line {
  /** The name of the SKU. */
  sku: string
  /** The number of units. A line with quantity 0 is ignored. */
  quantity: number
}

/** One stock movement in a batch. The value of `op` determines which other fields are allowed. */
export interface Movement {
  /** The kind of the movement. */
  op: 'restock' | 'adjust' | 'move'
  /** The SKU whose stock has changed. For a move, it is the source SKU. */
  sku: string
  /**
   * The idempotency key of this movement, such as the number of its receipt. Keys are scoped to the SKU and the `op`.
   */
  idempotency_key?: string
  /** When the stock actually changed. */
  happened_at: string
  /** The number of units. Required for `restock` and `move`. */
  quantity?: number
  /** Your reference for a `restock`, up to 255 bytes. */
  reference?: string
  /** The number of units to add, or a negative number to remove units. Required for `adjust`. */
  delta?: number
  /** Why the stock is adjusted, up to 255 bytes. Required for `adjust`. */
  reason?: string
  /** The SKU that receives the units. Required for `move`. */
  to_sku?: string
}

/** The result of one stock movement in a batch. */
export interface MovementResult {
  /** The HTTP status that the item would have received as a single request. */
  status: number
  /** Whether the item had already been applied, so that this result is a replay. */
  replayed?: boolean
  /**
   * Says that the stock on hand has not changed, because it already included the movement. The text can change between
   * releases.
   */
  warning?: string
  /** The error. Present on failure. */
  problem?: Problem
}

/** An entry in the audit log. */
export interface Note {
  /** When the change was requested. */
  at: string
  /** The name of the operation, such as `pause` or `restock`. */
  operation: string
  /** The object that was changed: a `sku`, `buyer`, reservation (`id`), `token`, `node` or `shard`. */
  target: Record<string, unknown>
  /**
   * The caller that made the change: `token NAME` for an API token, or `certificate NAME` for a client certificate. The
   * value is `unknown` if the request had neither, which is possible while authentication is off.
   */
  who: string
  /** The `Request-Id` of the request. */
  request_id: string
  /**
   * The previous values of the fields that this request changed, where they are known. Absent if the object was
   * created. For a request that changed many SKUs, `before` and `after` are present only in a list for one SKU, and
   * contain that SKU's values where they are known.
   */
  before?: Record<string, unknown>
  /** The new values of the fields that this request changed, where they are known. Absent if the object was deleted. */
  after?: Record<string, unknown>
  /**
   * Additional information about the change, such as a quantity, a reference or a reason. `GET /v1/diary` describes the
   * details of a request for many SKUs.
   */
  detail?: Record<string, unknown>
  /**
   * `true` if the request timed out, so its outcome is unknown. In a list for one SKU, also `true` if only the change
   * of that SKU timed out. Repeated timeouts with the same idempotency key produce only one entry. A retry that
   * succeeds has its own entry.
   */
  unknown?: boolean
  /**
   * `true` if the change was already in effect, usually through an earlier attempt with the same idempotency key. In a
   * list for one SKU, also `true` if that holds only for this SKU. The replay is the change's only entry if the earlier
   * attempt was interrupted by a crash or a failover.
   */
  replayed?: boolean
  /**
   * `true` if the entry may not concern the SKU that you asked for. The request changed more than 100 SKUs, and their
   * complete list is not available. Entries from before format 6 have no list, and a node whose history file is full
   * can delete its oldest lists.
   */
  sku_uncertain?: boolean
}

/** One page of the audit log. */
export interface Notes {
  /** The entries, newest first. */
  data: Note[]
  /** The value to pass as `cursor` to get the next page, or `null` on the last page. */
  next_cursor: string | null
  /** The IDs of nodes that did not respond. Data that only these nodes have is missing from the result. */
  silent: string[]
}

/**
 * A reason why Stockade rejects a change that is valid, but probably harmful. To make the change anyway, send `code` in
 * the parameter `allow`, unless the objection has a `hint`.
 */
export interface Objection {
  /** The code of the objection. */
  code: ProblemCode
  /** What the change would do, and what you can do instead. The text can change between releases. */
  detail: string
  /** The number of SKUs that meet the objection. */
  count?: number
  /** The first 10 of those SKUs. */
  skus?: string[]
  /** All parameters that can answer the objection, such as `same_day`. Absent if `allow` is the only one. */
  hint?: Hint
  /** The fields of a row that meets `changed-since-export`. Absent if its SKU no longer exists. */
  conflicts?: FieldConflict[]
}

/** A time range. */
export interface Period {
  /** The start of the period. */
  since: string
  /** The end of the period. */
  until: string
}

/**
 * An error response in the problem details format of RFC 9457. The optional fields are present only if they apply to
 * the error.
 */
export interface Problem {
  /** A relative URL of the page that explains the error code. */
  type: string
  /** A short, human-readable summary of the error code. */
  title: string
  /** The HTTP status code. */
  status: number
  /**
   * The error, and any remedy that holds in every interface. Unlike `detail`, it names no routes, flags or headers, so
   * you can show it to staff. Only the admin port sets it.
   */
  summary?: string
  /** A human-readable explanation of this error and what to do about it. The text can change between releases. */
  detail: string
  /** The machine-readable error code. Use this field to handle errors in your code. */
  code: ProblemCode
  /**
   * Whether you should automatically retry the same request with the same idempotency key. It is `false` for a definite
   * rejection such as `insufficient-stock`, even though a later request can succeed.
   */
  retryable: boolean
  /** What the error means for the order. Only `rejected` is a decision about the order. */
  kind?: 'rejected' | 'temporary' | 'unknown' | 'invalid'
  /** The SKU that caused the error. */
  sku?: string
  /**
   * The requested number of units. For `buyer-limit-exceeded`, the total for the limit group. For `ttl-limit-exceeded`,
   * the requested number of seconds.
   */
  requested?: number
  /** The number of units that the request could have used. */
  available?: number
  /** The limit that was exceeded, in units. For `ttl-limit-exceeded`, the limit is in seconds. */
  limit?: number
  /** For `sale-not-open`, the buyer's turn in the SKU's draw. Present only if that turn has not come. */
  opens_at?: string
  /** The number of the shard that was unavailable or did not respond in time. */
  shard?: number
  /** When the shard became unavailable. */
  since?: string
  /**
   * The reservation that the error refers to. For `idempotency-key-reused`, this is the reservation that the key
   * originally created.
   */
  reservation?: Reservation
  /**
   * The invalid fields, headers and parameters. For `idempotency-key-reused`, the fields that differ from the original
   * reservation request.
   */
  errors?: FieldError[]
  /**
   * For `insufficient-stock`, every SKU in the cart that has too few units. For a line with `any_of`, all alternatives
   * are listed. The list has at most 2,000 entries.
   */
  shortages?: Shortage[]
  /** The readiness of each shard. Present only for `GET /readyz?verbose=1`. */
  shards?: ShardReadiness[]
  /** For a rejected stock file, how Stockade interpreted the file. */
  reading?: ImportReading
  /** The request options that can resolve the error. */
  hint?: Hint
  /** All objections to the request, if `code` is that of an objection. */
  objections?: Objection[]
  /**
   * For `events-compacted`, the cursor to pass as `after`. The stream then skips the gap, sends all events that are
   * still retained, and then sends a snapshot of the current state.
   */
  recovery_cursor?: string
}

/** A stable, machine-readable error code. `GET /problems/{code}` explains each code. */
export type ProblemCode =
  | 'idempotency-key-reused'
  | 'idempotency-key-expired'
  | 'sales-not-stopped'
  | 'reservation-not-found'
  | 'reservation-canceled'
  | 'reservation-confirmed'
  | 'reservation-waiting'
  | 'reservation-not-confirmed'
  | 'return-period-over'
  | 'lines-exceed-reservation'
  | 'idempotency-key-required'
  | 'from-required'
  | 'reservation-backordered'
  | 'reservation-shipped'
  | 'reservation-full'
  | 'reservation-expired'
  | 'sku-not-found'
  | 'precondition-failed'
  | 'sku-untracked'
  | 'booked-too-high'
  | 'count-too-old'
  | 'sku-exists'
  | 'sku-tracking-fixed'
  | 'sku-on-sale'
  | 'purchase-token-required'
  | 'buyer-required'
  | 'sku-paused'
  | 'sale-not-open'
  | 'quantity-limit-exceeded'
  | 'ttl-limit-exceeded'
  | 'buyer-limit-exceeded'
  | 'buyer-counted-elsewhere'
  | 'waitlist-full'
  | 'sku-has-components'
  | 'insufficient-stock'
  | 'below-reserved'
  | 'buyer-has-reservations'
  | 'start-in-past'
  | 'interrupted-draw'
  | 'old-waitlist'
  | 'sold-units'
  | 'similar-limit-group'
  | 'unknown-exclusion'
  | 'missing-orders'
  | 'may-be-counted'
  | 'count-creates-sku'
  | 'emptied-start'
  | 'empties-catalog'
  | 'similar-sku'
  | 'changed-since-export'
  | 'all-skus'
  | 'invalid-request'
  | 'path-not-found'
  | 'shipping-unknown'
  | 'sku-is-component'
  | 'sale-start-dropped'
  | 'rules-dropped'
  | 'events-compacted'
  | 'method-not-allowed'
  | 'cross-origin-refused'
  | 'unauthorized'
  | 'forbidden'
  | 'rate-limited'
  | 'token-not-found'
  | 'node-not-found'
  | 'cluster-change-refused'
  | 'backup-damaged'
  | 'backup-does-not-fit'
  | 'cluster-in-use'
  | 'backup-incomplete'
  | 'overloaded'
  | 'memory-full'
  | 'deadline-exceeded'
  | 'shard-unavailable'
  | 'stock-unreachable'
  | 'not-ready'
  | 'not-live'
  | 'outcome-unknown'
  | 'internal-error'

/** A purchase token, which is valid for one reservation. */
export interface PurchaseToken {
  /** The purchase token. Send it as the `Idempotency-Key` of the reservation request. */
  token: string
  /** When the token expires. Its lifetime is two thirds of the retention period. */
  expires_at: string
}

/** A delivery for a SKU that has a backorder limit. */
export interface ReopenedPreorders {
  /** The name of the SKU. */
  sku: string
  /** The SKU's backorder limit, which a delivery does not change. */
  backorder_limit: number
  /**
   * The delivered units that the limit has already offered for sale. To sell them only once, lower the limit by this
   * number before the restock.
   */
  units: number
}

/** Units that are set aside for a buyer, or sold to a buyer after confirmation. */
export interface Reservation {
  /** The ID of the reservation. */
  id: string
  /**
   * The state of the reservation. `reserved` means that the units are set aside until `expires_at`. `confirmed` means
   * that they are sold. `canceled` and `expired` mean that they were released. `waiting` is a waitlist entry that has
   * no units yet.
   */
  status: 'reserved' | 'confirmed' | 'canceled' | 'expired' | 'waiting'
  /**
   * The SKUs and quantities of the reservation, sorted by SKU. For a confirmed reservation, the quantities exclude
   * returned units. Shipments do not reduce them.
   */
  lines: HeldLine[]
  /**
   * The buyer's identifier. Absent if the reservation has no buyer, the buyer was erased, or the retention period has
   * passed since the confirmation.
   */
  buyer_id?: string
  /**
   * Your reference for the reservation. Absent if none was set, or if the retention period has passed since the
   * confirmation.
   */
  reference?: string
  /** When the reservation was created. */
  created_at: string
  /**
   * When an open reservation or waitlist entry expires. Ignore this field for a confirmed reservation, which never
   * expires. Once the retention period of a confirmed reservation has passed, this field equals `ended_at`.
   */
  expires_at: string
  /** When the reservation was confirmed, was canceled or expired. Absent while the reservation is open. */
  ended_at?: string
  /** The position on the waitlist, where 1 is next. Present only when you create or get a single waitlist entry. */
  place?: number
  /**
   * True for a waitlist entry that was canceled or expired without an offer, and so never had units. Present only when
   * you get or search for reservations, and only if it is true.
   */
  never_offered?: boolean
  /**
   * The revision of the reservation. It starts at 1, and each successful `/change` request increases it by one. Other
   * requests, such as an extension or an exchange, do not affect it. The field is absent while the revision is 1.
   */
  revision?: number
  /** The units that have been shipped so far, including units that were returned afterward. */
  shipped?: HeldLine[]
  /** The units that have been returned so far, including units that an exchange replaced. */
  returned?: HeldLine[]
  /**
   * The units of a confirmed reservation that are left to ship. For a packing list, subtract the `backordered` units
   * and omit the `untracked` SKUs. An empty list means that no units are left to ship. Absent if the reservation is not
   * confirmed, or if the units are unknown, as in events and replays from before format 9. Never treat an absent list
   * as empty. The replay of a reserve request also has the list once the reservation is confirmed.
   */
  unshipped?: HeldLine[]
  /**
   * The SKUs of a confirmed reservation that were untracked when they were reserved, such as postage. These lines are
   * not goods. Present only when you get or search for reservations, and only if the reservation has such lines.
   */
  untracked?: string[]
  /** The units that are not in stock yet. Absent if no units are backordered. */
  backordered?: HeldLine[]
  /**
   * When the last backordered unit arrived and the order became ready to ship. Present only for orders that were
   * confirmed with backordered units. Absent if all units were returned before any had shipped.
   */
  ready_at?: string
  /**
   * The current state of the reservation, present only in a replay of the request that created it. It is `canceled` for
   * a confirmed reservation of which all units were returned. In a replay, `status` is always `reserved` or `waiting`.
   */
  status_now?: 'reserved' | 'confirmed' | 'canceled' | 'expired' | 'waiting'
  /**
   * `true` if the lists of lines were cut to the first 32 SKUs. This happens only in the response to a batch, after
   * that response has reached 4 MiB. Get the reservation to read all of its lines.
   */
  truncated?: boolean
  /**
   * Says that a return or a shipment did less than you probably meant, and what to do. Present only in the response to
   * that action.
   */
  warning?: string
}

/** One page of reservations. */
export interface ReservationPage {
  /** The reservations, oldest first. */
  data: Reservation[]
  /** The value to pass as `cursor` to get the next page, or `null` on the last page. */
  next_cursor: string | null
  /**
   * Orders that were confirmed up to this time may be missing, because they were stored before the upgrade to format 6.
   * Search for them by `key` or by the exact `buyer`. The field is absent if no order can be missing.
   */
  incomplete_until?: string
}

/** One reservation in a batch. Set either `sku` and `quantity`, or `lines`. */
export interface ReserveBatchItem {
  /**
   * The idempotency key of this reservation. It follows the same rules as the `Idempotency-Key` header of a single
   * reservation.
   */
  idempotency_key?: string
  /** The SKU to reserve, for a reservation with one line. Requires `quantity`, and cannot be combined with `lines`. */
  sku?: string
  /** The number of units of `sku` to reserve. */
  quantity?: number
  /**
   * The minimum number of units to accept if fewer than `quantity` are available. Stockade then reserves as many units
   * as it can. Cannot be combined with `wait_ms`.
   */
  at_least?: number
  /**
   * The cart to reserve atomically, with 1 to 2,000 lines after lines with the same SKU are summed. Cannot be combined
   * with `sku` and `quantity`.
   */
  lines?: CartLine[]
  /**
   * The number of seconds until the reservation expires. The default is the smallest `default_ttl_seconds` of its SKUs.
   */
  ttl_seconds?: number
  /** Your identifier for the buyer, up to 128 bytes. Per-buyer limits and idempotency keys are scoped to it. */
  buyer_id?: string
  /** Your own reference, such as an order number, up to 255 bytes. Stockade returns it unchanged. */
  reference?: string
  /**
   * How long to wait for units if too few are available, in milliseconds. By default, the request fails immediately. If
   * you set an `X-Timeout-Ms` that is shorter than the wait, Stockade stops waiting up to 500 ms before the timeout. A
   * retry with the same idempotency key can use a different `wait_ms`.
   */
  wait_ms?: number
}

/** The result of resetting the limit usage of all buyers. */
export interface ResetBuyers {
  /** The name of the SKU. */
  sku: string
  /** The limit group whose SKUs the reset covers. Absent if the SKU is not in a group. */
  limit_group?: string
  /** The time by which the reset was in effect on all shards. Absent if a shard is pending. */
  effective_at?: string
  /**
   * The shards that did not confirm the SKU's current policy in time. They have stored the reset, so no further request
   * is needed.
   */
  pending_shards?: number[]
  /** Describes an effect of the change that you should know about. */
  warning?: string
}

/** A quantity of one SKU in a return. */
export interface ReturnLine {
  /** The name of the SKU. */
  sku: string
  /** The number of units. A line with quantity 0 is ignored. */
  quantity: number
  /**
   * The SKU that receives the returned units instead of `sku`, such as another location. It must exist, be tracked and
   * not be a bundle. Allowed only in a return. Requires `from: shipped`, `happened_at` and an idempotency key, and
   * cannot be combined with `disposition: write_off`.
   */
  restock_sku?: string
}

/** A SKU with its policy and stock levels. */
export interface SKU {
  /** The name of the SKU. */
  sku: string
  /** The version of the SKU's policy, also sent as the `ETag`. Sales do not change it. */
  version: number
  /** Whether the sale of this SKU is paused. */
  paused: boolean
  /**
   * When the current pause began. Edits and repeated pauses do not change it. Absent unless the SKU is paused, and for
   * a pause from before the cluster used format 13.
   */
  paused_at?: string
  /**
   * An opaque value that is the same for all SKUs that one bulk change, undo or resume of all sales has paused. Absent
   * for any other SKU.
   */
  pause_id?: string
  /**
   * The number of units in the warehouse. It equals `available + reserved + committed + in_transit + safety_stock -
   * max(backorder_limit, backordered + short)`. The last term removes units that do not physically exist, and is 0 for
   * most SKUs.
   */
  on_hand: number
  /**
   * The book inventory: the net total of the initial stock and all reported stock movements, such as restocks,
   * adjustments, moves and shipments. Inventory counts do not change it. In an inventory count, you can send this value
   * instead of `counted_at`.
   */
  booked: number
  /**
   * The shortfall: units that should be in stock but are missing. A shortfall arises when an inventory count finds too
   * few units, or when units ship before their restock is recorded. Incoming and released units cover the shortfall
   * first.
   */
  short: number
  /**
   * The number of units that are for sale, including units that can be backordered. A pause or the sale window does not
   * affect this number.
   */
  available: number
  /** The number of units that are reserved and not yet confirmed. */
  reserved: number
  /** The number of units that are confirmed and not yet shipped. */
  committed: number
  /** The number of units that are being transferred between shards. */
  in_transit: number
  /** The number of units that are withheld from sale. */
  safety_stock: number
  /**
   * The number of reserved or sold units that are not in stock yet. Incoming stock goes to confirmed orders first, in
   * the order of their sale.
   */
  backordered: number
  /** The number of entries on the waitlist. Absent if 0. */
  waiting?: number
  /** The temporary allocations that this SKU has received. Absent if there are none. */
  borrowed?: Borrowed[]
  /** The SKU's stock in each shard. */
  buckets: Bucket[]
  /** The maximum number of units that can be reserved or sold beyond the stock on hand. 0 disables backorders. */
  backorder_limit: number
  /** When more stock is expected. The time is informational and appears in the SKU's availability. */
  expected_at?: string
  /**
   * The low-stock threshold. Stockade emits `sku.low` when `available + reserved` drops to this number. 0 disables the
   * event.
   */
  low_at: number
  /** The maximum number of units of this SKU in one reservation. 0 means no limit. */
  max_per_reservation: number
  /**
   * The per-buyer limit, in units. A buyer's open reservations, waitlist entries and purchases all count toward it. 0
   * means no limit. With a limit, reservations require a `buyer_id`.
   */
  max_per_buyer: number
  /** The TTL of reservations that do not set `ttl_seconds`. */
  default_ttl_seconds: number
  /** The highest `ttl_seconds` that a request can set. */
  max_ttl_seconds: number
  /** The name of the group of SKUs that share this SKU's per-buyer limit. Absent if the SKU is not in a group. */
  limit_group?: string
  /** The maximum total lifetime of a reservation in seconds, including all extensions. Absent if there is no limit. */
  max_hold_seconds?: number
  /**
   * What happens when an expired reservation is confirmed. `retake` sells the units if they are still available.
   * `reject` always rejects the confirmation.
   */
  late_confirm: 'retake' | 'reject'
  /** When the sale opens. Absent if the sale has no start time. */
  sale_starts_at?: string
  /**
   * The length of the draw, in seconds. The sale opens for each buyer at a random turn within this time after
   * `sale_starts_at`. Absent if the sale has no draw.
   */
  draw_seconds?: number
  /** When the sale ends. Absent if the sale has no end. */
  sale_ends_at?: string
  /**
   * Whether the SKU has its own series in the `stockade_watched_units` metric. If more than 1,000 SKUs are watched,
   * some series are missing or incomplete.
   */
  watch: boolean
  /** Whether reservations require a purchase token from `POST /v1/tokens`. */
  require_token: boolean
  /** Whether reservations require a `buyer_id` even without `max_per_buyer`. */
  buyer_required: boolean
  /**
   * The SKUs and quantities that make up one bundle. Present only for a bundle, whose `available` is the number of
   * complete bundles that the components allow.
   */
  components?: Component[]
  /** Your own data for the SKU. */
  metadata?: Record<string, unknown>
  /** When the SKU was created. */
  created_at: string
  /** When the policy was last changed. */
  updated_at: string
  /**
   * The time of the last inventory count that had a time. That count includes every stock movement up to this time,
   * even one that is reported later. Absent if there is no such count.
   */
  last_counted_at?: string
  /** When the data was read. */
  as_of: string
  /**
   * The time by which all shards had applied a policy change, pause or resume. Present only in the response to such a
   * change, and only if no shard is pending.
   */
  effective_at?: string
  /**
   * The shards that did not acknowledge a policy change, pause or resume in time. The change is durable and reaches
   * them when they are reachable again. Present only in the response to such a change.
   */
  pending_shards?: number[]
  /**
   * `false` for an untracked SKU, which never sells out. Its `available` is 1,000,000,000, and its `on_hand` is 0.
   * Absent for all other SKUs.
   */
  tracked?: boolean
  /** Describes an effect of a change that you should know about. Present only in the response to that change. */
  warning?: string
}

/** A list of SKUs. */
export interface SKUList {
  /** The requested SKUs that exist, in request order. */
  data: SKU[]
}

/** One page of SKUs. */
export interface SKUPage {
  /** The SKUs, sorted by name. With `top=rate`, the busiest SKU comes first. */
  data: SKUSummary[]
  /** The value to pass as `cursor` to get the next page, or `null` on the last page. */
  next_cursor: string | null
  /** The number of matching SKUs on all pages. Present only with `with=total`. */
  total?: number
}

/** The sales totals of one SKU for a period. */
export interface SKUSale {
  /** The name of the SKU. */
  sku: string
  /** The product name, taken from `name` in the SKU's `metadata`. */
  name?: string
  /**
   * The number of units that were reserved during the period. This includes the units that a cart change, a waitlist
   * offer, a late confirm or an exchange took.
   */
  held: number
  /**
   * The number of units that were confirmed or taken in an exchange during the period, including units that have since
   * been shipped or returned.
   */
  sold: number
  /**
   * The number of reserved units that were released by a cancellation, an expiry, a cart change or a partial confirm.
   */
  freed: number
  /**
   * The number of sold units that were returned or given up in an exchange during the period. This includes units that
   * were written off, and units that were sold before the period.
   */
  returned: number
  /** The number of reservation requests that were rejected for insufficient stock. */
  refused_gone: number
  /** The number of reservation requests that failed for any other reason. */
  refused_other: number
  /**
   * The number of cart lines and purchase tokens that were rejected for insufficient stock. `refused_gone` counts a
   * cart for only one of its SKUs, and counts no tokens.
   */
  missed_demand?: number
  /**
   * An estimate of the units that buyers with a turn after the sellout missed. Present only if the SKU sold out during
   * a draw in the period.
   */
  estimated_missed_demand?: number
  /**
   * The first time in the period at which a reservation took the SKU's last available unit. Absent if the SKU did not
   * sell out.
   */
  sold_out_at?: string
  /** The number of units that are available now. Absent if the SKU was deleted. */
  available?: number
  /** `false` for an untracked SKU, which never sells out. Absent for all other SKUs. */
  tracked?: boolean
}

/** A SKU with its policy and basic stock levels, as it appears in lists and events. */
export interface SKUSummary {
  /** The name of the SKU. */
  sku: string
  /** The product name, taken from `name` in the SKU's `metadata`. */
  name?: string
  /** The version of the SKU's policy, also sent as the `ETag`. Sales do not change it. */
  version: number
  /** Whether the sale of this SKU is paused. */
  paused: boolean
  /** The number of units in the warehouse, including reserved units, committed units and safety stock. */
  on_hand: number
  /**
   * The book inventory: the net total of the initial stock and all reported stock movements, such as restocks,
   * adjustments, moves and shipments. Inventory counts do not change it. In an inventory count, you can send this value
   * instead of `counted_at`.
   */
  booked: number
  /**
   * The shortfall: units that should be in stock but are missing. A shortfall arises when an inventory count finds too
   * few units, or when units ship before their restock is recorded. Incoming and released units cover the shortfall
   * first.
   */
  short: number
  /**
   * The number of available units in all shards. Stockade queries the shards for each request. The number is stale by
   * at most a few milliseconds. Present only with `with=available` or `top=rate`.
   */
  available?: number
  /** The number of units requested per second. Present only with `top=rate`. */
  rate?: number
  /**
   * `true` if the SKU has a `low_at`, and its available and reserved units together are at or below that number. Absent
   * otherwise, and in events. The value follows the SKU's stock events, so it can be up to a minute late.
   */
  low_stock?: boolean
  /** The number of units that are withheld from sale. */
  safety_stock: number
  /** The maximum number of units that can be reserved or sold beyond the stock on hand. 0 disables backorders. */
  backorder_limit: number
  /** When more stock is expected. The time is informational and appears in the SKU's availability. */
  expected_at?: string
  /**
   * The low-stock threshold. Stockade emits `sku.low` when `available + reserved` drops to this number. 0 disables the
   * event.
   */
  low_at: number
  /** The maximum number of units of this SKU in one reservation. 0 means no limit. */
  max_per_reservation: number
  /**
   * The per-buyer limit, in units. A buyer's open reservations, waitlist entries and purchases all count toward it. 0
   * means no limit. With a limit, reservations require a `buyer_id`.
   */
  max_per_buyer: number
  /** The TTL of reservations that do not set `ttl_seconds`. */
  default_ttl_seconds: number
  /** The highest `ttl_seconds` that a request can set. */
  max_ttl_seconds: number
  /** The name of the group of SKUs that share this SKU's per-buyer limit. Absent if the SKU is not in a group. */
  limit_group?: string
  /** The maximum total lifetime of a reservation in seconds, including all extensions. Absent if there is no limit. */
  max_hold_seconds?: number
  /**
   * What happens when an expired reservation is confirmed. `retake` sells the units if they are still available.
   * `reject` always rejects the confirmation.
   */
  late_confirm: 'retake' | 'reject'
  /** When the sale opens. Absent if the sale has no start time. */
  sale_starts_at?: string
  /**
   * The length of the draw, in seconds. The sale opens for each buyer at a random turn within this time after
   * `sale_starts_at`. Absent if the sale has no draw.
   */
  draw_seconds?: number
  /** When the sale ends. Absent if the sale has no end. */
  sale_ends_at?: string
  /**
   * Whether the SKU has its own series in the `stockade_watched_units` metric. If more than 1,000 SKUs are watched,
   * some series are missing or incomplete.
   */
  watch: boolean
  /** Whether reservations require a purchase token from `POST /v1/tokens`. */
  require_token: boolean
  /** Whether reservations require a `buyer_id` even without `max_per_buyer`. */
  buyer_required: boolean
  /** When the SKU was created. */
  created_at: string
  /** When the policy was last changed. */
  updated_at: string
  /** `false` for an untracked SKU, which never sells out. Absent for all other SKUs. */
  tracked?: boolean
  /** `true` for a bundle, which has no stock of its own. Present only in lists. */
  bundle?: boolean
}

/**
 * The name and version of a SKU. Stockade returns this object if a change succeeded but the updated SKU could not be
 * read, for example because a shard is unreachable.
 */
export interface SKUVersion {
  /** The name of the SKU. */
  sku: string
  /** The version of the SKU's policy, also sent as the `ETag`. Sales do not change it. */
  version: number
  /**
   * The time by which all shards had applied a policy change, pause or resume. Present only in the response to such a
   * change, and only if no shard is pending.
   */
  effective_at?: string
  /**
   * The shards that did not acknowledge a policy change, pause or resume in time. The change is durable and reaches
   * them when they are reachable again. Present only in the response to such a change.
   */
  pending_shards?: number[]
  /** Describes an effect of a change that you should know about. Present only in the response to that change. */
  warning?: string
}

/** One page of sales totals. */
export interface SalesPage {
  /** The start of the period. */
  since: string
  /** The end of the period. */
  until: string
  /** The totals of each SKU, sorted by name. */
  data: SKUSale[]
  /** The value to pass as `cursor` to get the next page, or `null` on the last page. */
  next_cursor: string | null
  /** The IDs of nodes that did not respond. Data that only these nodes have is missing from the result. */
  silent: string[]
  /**
   * The parts of the period whose history is incomplete, oldest first. Sales in these parts may be missing from the
   * result. The causes are the limits of age and size, low disk space, a restore, and nodes that were replaced or did
   * not respond.
   */
  gaps?: Period[]
}

/** The readiness of one shard, as this process sees it. */
export interface ShardReadiness {
  /** The number of the shard. */
  shard: number
  /** Whether the shard is ready. */
  ready: boolean
  /** Why the shard is not ready. */
  missing?: string
  /** When the shard stopped being ready. */
  since?: string
}

/** A shipment by time that a shard has applied. */
export interface ShipmentByTime {
  /** The SKU that has shipped. */
  sku: string
  /** The cutoff. Units that were sold before this time count as shipped. */
  sold_before: string
}

/**
 * The stock after earlier sales have been marked as shipped. The report covers only the tracked SKUs that had committed
 * units.
 */
export interface ShipmentReport {
  /** The number of SKUs. */
  skus: number
  /** The sum over all SKUs. */
  total: StockAfterShipment
  /** Up to 10 of the SKUs, those that had the most committed units first. */
  examples: StockAfterShipment[]
}

/** A SKU that has too few units for a request. */
export interface Shortage {
  /** The name of the SKU. */
  sku: string
  /** The number of units requested. */
  requested: number
  /** The number of available units in all shards. */
  available: number
}

/** The results of a change that are often intended, and so meet no objection. The console asks about them. */
export interface SideEffects {
  /**
   * The SKUs that have sold out in a draw, and whose new units would be sold without another draw. After the draw, a
   * SKU counts as sold out if it has fewer units left than the delivery adds. That leaves out the units for a
   * shortfall, and one unit for each waitlist entry.
   */
  sold_out_draws?: string[]
  /**
   * The SKUs for which a delivery makes room for further pre-orders. The list omits a SKU that still has units in
   * stock.
   */
  reopened_preorders?: ReopenedPreorders[]
  /** The limit groups that SKUs join, and that already have SKUs outside the request. */
  shared_groups?: string[]
}

/**
 * The stock of a SKU after its earlier sales have been marked as shipped. In an import, the levels also include the
 * inventory count.
 */
export interface StockAfterShipment {
  /** The name of the SKU. Absent in a total. */
  sku?: string
  /** The units that are marked as shipped. */
  shipped: number
  /** The units that remain on hand. */
  on_hand: number
  /** The sold units that remain unshipped. */
  committed: number
  /** The available units. */
  available: number
}

/** The units of one SKU that an undo puts on sale. */
export interface UnitsOnSale {
  /** The name of the SKU. */
  sku: string
  /** The number of units. It is 0 for a bundle and for an untracked SKU. */
  units: number
}

export interface ReserveRequest {
  /** The SKU to reserve, for a reservation with one line. Requires `quantity`, and cannot be combined with `lines`. */
  sku?: string | undefined
  /** The number of units of `sku` to reserve. */
  quantity?: number | undefined
  /**
   * The cart to reserve atomically, with 1 to 2,000 lines after lines with the same SKU are summed. Cannot be combined
   * with `sku` and `quantity`.
   */
  lines?: CartLine[] | undefined
  /**
   * The number of seconds until the reservation expires. The default is the smallest `default_ttl_seconds` of its SKUs.
   */
  ttl_seconds?: number | undefined
  /** Your identifier for the buyer, up to 128 bytes. Per-buyer limits and idempotency keys are scoped to it. */
  buyer_id?: string | undefined
  /** Your own reference, such as an order number, up to 255 bytes. Stockade returns it unchanged. */
  reference?: string | undefined
  /**
   * How long to wait for units if too few are available, in milliseconds. By default, the request fails immediately. If
   * you set an `X-Timeout-Ms` that is shorter than the wait, Stockade stops waiting up to 500 ms before the timeout. A
   * retry with the same idempotency key can use a different `wait_ms`.
   */
  wait_ms?: number | undefined
  /**
   * The idempotency key. Repeat a call with the same key to retry it safely. If you omit the key, the client generates
   * one for its own retries.
   */
  key?: string | undefined
  /**
   * The minimum number of units to accept if fewer than `quantity` are available. Stockade then reserves as many units
   * as it can. Cannot be combined with `wait_ms`.
   */
  at_least?: number | undefined
}

export interface FindReservationsRequest {
  /**
   * Returns only the reservations of this `buyer_id`. When you search by `key`, set this to the `buyer_id` of the
   * original request.
   */
  buyer?: string | undefined
  /** Returns only reservations with this `reference`. */
  reference?: string | undefined
  /**
   * The page size. Values from 1 to 1,000 are accepted, but a page contains at most 249 reservations. The default is
   * 100.
   */
  limit?: number | undefined
  /** The `next_cursor` value from the previous page. Omit it for the first page. */
  cursor?: string | undefined
  /**
   * Returns only the reservation that was created with this idempotency key. If that request had a `buyer_id`, also set
   * `buyer`.
   */
  key?: string | undefined
  /**
   * Returns only orders that were confirmed with backordered units. `waiting` selects orders that still lack units.
   * `ready` selects orders that have received all units. Both select only orders that have units of a tracked SKU left
   * to ship.
   */
  preorders?: 'ready' | 'waiting' | undefined
  /**
   * Returns only reservations that contain units of this SKU. Returned and exchanged units do not count. Use `sku`
   * alone to list all orders of a SKU.
   */
  sku?: string | undefined
  /** Set to `1` to include reservations that expired or were canceled within the retention period. */
  ended?: '' | '0' | '1' | 'false' | 'true' | undefined
  /**
   * Relaxes how `buyer` and `reference` are matched. `any` ignores case, surrounding spaces and a leading `#`, so
   * `ab12` finds `#AB12`. `part` finds values that contain all the words of your search, ignoring case, accents and
   * punctuation. After the retention period of a confirmed reservation, `part` works like `any`.
   */
  spelling?: 'any' | 'part' | undefined
  /** Set to `1` to omit confirmed reservations. The other parameters are then optional. */
  open?: '' | '0' | '1' | 'false' | 'true' | undefined
}

export interface GetReservationRequest {
  /** The ID of the reservation. */
  id: string
}

export interface ExtendRequest {
  /** The ID of the reservation. */
  id: string
  /**
   * The new lifetime of the reservation, in seconds from now. It must not exceed the `max_ttl_seconds` of any SKU in
   * the reservation.
   */
  ttl_seconds: number
  /**
   * The idempotency key. Repeat a call with the same key to retry it safely. If you omit the key, the client generates
   * one for its own retries.
   */
  key?: string | undefined
}

export interface ChangeRequest {
  /** The ID of the reservation. */
  id: string
  /**
   * Applies the request only if the current version matches this `ETag` value. `*` matches any version. Operations that
   * do not list this header do not check it.
   */
  if_match?: string | undefined
  /** The complete new cart. Lines that are omitted or have quantity 0 are released. */
  lines?: CartLine[] | undefined
  /** The new buyer, for example after a guest logs in. Up to 128 bytes. */
  buyer_id?: string | undefined
  /** The new reference, up to 255 bytes. */
  reference?: string | undefined
  /** The new lifetime of the reservation, in seconds from now. It never shortens the reservation. */
  ttl_seconds?: number | undefined
  /**
   * The idempotency key. Repeat a call with the same key to retry it safely. If you omit the key, the client generates
   * one for its own retries.
   */
  key?: string | undefined
}

export interface ConfirmRequest {
  /** The ID of the reservation. */
  id: string
  /**
   * The units to sell, if the buyer takes only part of the reservation. All other units are released. By default, all
   * units are sold.
   */
  lines?: Line[] | undefined
  /**
   * The idempotency key. Repeat a call with the same key to retry it safely. If you omit the key, the client generates
   * one for its own retries.
   */
  key?: string | undefined
  /**
   * Applies the request only if the current version matches this `ETag` value. `*` matches any version. Operations that
   * do not list this header do not check it.
   */
  if_match?: string | undefined
}

export interface CancelRequest {
  /** The ID of the reservation. */
  id: string
  /**
   * The idempotency key. Repeat a call with the same key to retry it safely. If you omit the key, the client generates
   * one for its own retries.
   */
  key?: string | undefined
}

export interface CancelKeyRequest {
  /** The idempotency key of the request that created the reservation. */
  idempotency_key: string
  /** The `buyer_id` of the request that created the reservation. Omit it if that request had none. */
  buyer_id?: string | undefined
}

export interface ReserveBatchRequest {
  /** The reservations to create, from 1 to 1,000. Together, they can have up to 64,000 lines. */
  reservations: ReserveBatchItem[]
}

export interface ActionsBatchRequest {
  /** The actions to perform, from 1 to 1,000. Together, they can have up to 64,000 lines. */
  actions: Action[]
}

export interface ListReservationsRequest {
  /**
   * The name of the SKU, which is case-sensitive and up to 128 bytes long. You must encode a name that contains a
   * slash, starts with a tilde, or consists of one or two dots. Send `~` followed by the name in base64url, so that
   * `a/b` becomes `~YS9i`. The base64url padding is optional.
   */
  sku: string
  /** Returns only the reservations of this `buyer_id`. */
  buyer?: string | undefined
  /** Returns only reservations that were created at least this many seconds ago. */
  older_than?: number | undefined
  /**
   * The page size. Values from 1 to 1,000 are accepted, but a page contains at most 249 reservations. The default is
   * 100.
   */
  limit?: number | undefined
  /** The `next_cursor` value from the previous page. Omit it for the first page. */
  cursor?: string | undefined
  /**
   * Returns only the reservation that was created with this idempotency key. If that request had a `buyer_id`, also set
   * `buyer`.
   */
  key?: string | undefined
}

export interface ReleaseRequest {
  /**
   * The name of the SKU, which is case-sensitive and up to 128 bytes long. You must encode a name that contains a
   * slash, starts with a tilde, or consists of one or two dots. Send `~` followed by the name in base64url, so that
   * `a/b` becomes `~YS9i`. The base64url padding is optional.
   */
  sku: string
  /** The ID of the reservation. */
  id: string
  /** Why the reservation is released, up to 255 bytes. The reason is recorded in the audit log. */
  reason: string
  /**
   * The idempotency key. Repeat a call with the same key to retry it safely. If you omit the key, the client generates
   * one for its own retries.
   */
  key?: string | undefined
}

export interface ExchangeRequest {
  /** The ID of the reservation. */
  id: string
  /** The units to add to the order. */
  lines?: CartLine[] | undefined
  /** The unshipped units to remove from the order. They count as returned. For a bundle, list its components. */
  instead_of?: Line[] | undefined
  /**
   * The idempotency key. Repeat a call with the same key to retry it safely. If you omit the key, the client generates
   * one for its own retries.
   */
  key?: string | undefined
  /**
   * Whether to allow the exchange without a purchase token and after the sale has ended. All SKUs in `lines` and
   * `instead_of` must be in one limit group, and the exchange must not add more units than it removes.
   */
  within_limit_group?: boolean | undefined
}

export interface ShipRequest {
  /** The ID of the reservation. */
  id: string
  /** The units that were shipped. By default, all units that have not shipped yet. Requires an `Idempotency-Key`. */
  lines?: Line[] | undefined
  /**
   * The idempotency key. Repeat a call with the same key to retry it safely. If you omit the key, the client generates
   * one for its own retries.
   */
  key?: string | undefined
  /** When the units left the warehouse. The default is now. */
  happened_at?: string | undefined
}

export interface CancelShipmentRequest {
  /** The ID of the reservation. */
  id: string
  /**
   * Since when the units are in the warehouse. For a shipment that never left, use the time of the shipment. For a
   * shipment that came back, use the time of its arrival.
   */
  happened_at: string
  /** The units whose shipment is canceled. By default, all shipped units that have not been returned. */
  lines?: Line[] | undefined
  /**
   * The idempotency key. Repeat a call with the same key to retry it safely. If you omit the key, the client generates
   * one for its own retries.
   */
  key?: string | undefined
}

export interface ReturnRequest {
  /** The ID of the reservation. */
  id: string
  /**
   * The units to return. By default, all units that have not been returned yet. This field requires an
   * `Idempotency-Key`.
   */
  lines?: ReturnLine[] | undefined
  /**
   * The `buyer_id` of the reservation, up to 128 bytes. You can omit this field, because Stockade finds the buyer from
   * the reservation.
   */
  buyer_id?: string | undefined
  /**
   * Whether the returned units had shipped. `shipped` is for units that the buyer sent back. `unshipped` cancels units
   * that never left the warehouse. Required if the return could take a shipped unit.
   */
  from?: 'unshipped' | 'shipped' | undefined
  /**
   * What happens to the returned units. `resell` (the default) makes them available again. `write_off` removes them
   * from stock, for example because they are damaged.
   */
  disposition?: 'resell' | 'write_off' | undefined
  /**
   * The idempotency key. Repeat a call with the same key to retry it safely. If you omit the key, the client generates
   * one for its own retries.
   */
  key?: string | undefined
  /** When the units came back. The default is now. */
  happened_at?: string | undefined
}

export interface ShipSkuRequest {
  /**
   * The name of the SKU, which is case-sensitive and up to 128 bytes long. You must encode a name that contains a
   * slash, starts with a tilde, or consists of one or two dots. Send `~` followed by the name in base64url, so that
   * `a/b` becomes `~YS9i`. The base64url padding is optional.
   */
  sku: string
  /**
   * Units that were sold before this time are marked as shipped. Units that were sold at or after this time stay on
   * hand.
   */
  sold_before: string
  /** When the units left the warehouse. The default is now. */
  happened_at?: string | undefined
  /**
   * The idempotency key. Repeat a call with the same key to retry it safely. If you omit the key, the client generates
   * one for its own retries.
   */
  key?: string | undefined
}

export interface JoinWaitlistRequest {
  /** The SKU to wait for. */
  sku: string
  /** The number of units to wait for. They count toward the SKU's `max_per_buyer` while the buyer waits. */
  quantity: number
  /** Your identifier for the buyer, up to 128 bytes. */
  buyer_id: string
  /** Your own reference, such as an order number, up to 255 bytes. Stockade returns it unchanged. */
  reference?: string | undefined
  /**
   * How long the buyer has to confirm an offer, in seconds. The SKU's `max_ttl_seconds` and `max_hold_seconds` apply
   * only to an offer that is made within 10 seconds of joining. The default is 86,400.
   */
  ttl_seconds?: number | undefined
  /**
   * The idempotency key. Repeat a call with the same key to retry it safely. If you omit the key, the client generates
   * one for its own retries.
   */
  key?: string | undefined
}

export interface AvailabilityRequest {
  /**
   * The name of the SKU, which is case-sensitive and up to 128 bytes long. You must encode a name that contains a
   * slash, starts with a tilde, or consists of one or two dots. Send `~` followed by the name in base64url, so that
   * `a/b` becomes `~YS9i`. The base64url padding is optional.
   */
  sku: string
  /**
   * Set to `strong` to include every change that was acknowledged before the request. By default, the result can be
   * slightly stale.
   */
  consistency?: 'strong' | undefined
  /**
   * Describes the sale for this buyer. If a SKU has a draw, `opens_at` is the buyer's turn, and `status` is `not_open`
   * until then. Without this parameter, the SKU is on sale from `sale_starts_at`. Do not put the response into a cache
   * that other buyers use.
   */
  buyer_id?: string | undefined
}

export interface ListAvailabilityRequest {
  /** Returns only SKUs whose names start with this prefix. */
  prefix?: string | undefined
  /** The maximum number of SKUs per page. The default is 100. */
  limit?: number | undefined
  /** The `next_cursor` value from the previous page. Omit it for the first page. */
  cursor?: string | undefined
  /**
   * Describes the sale for this buyer. If a SKU has a draw, `opens_at` is the buyer's turn, and `status` is `not_open`
   * until then. Without this parameter, the SKU is on sale from `sale_starts_at`. Do not put the response into a cache
   * that other buyers use.
   */
  buyer_id?: string | undefined
}

export interface AvailabilitiesRequest {
  /** The names of the SKUs, from 1 to 1,000. */
  skus: string[]
  /**
   * Describes the sale for this buyer. If a SKU has a draw, `opens_at` is the buyer's turn, and `status` is `not_open`
   * until then. Without this parameter, the SKU is on sale from `sale_starts_at`. Do not put the response into a cache
   * that other buyers use.
   */
  buyer_id?: string | undefined
}

export interface AdmissionRequest {
  /**
   * The name of the SKU, which is case-sensitive and up to 128 bytes long. You must encode a name that contains a
   * slash, starts with a tilde, or consists of one or two dots. Send `~` followed by the name in base64url, so that
   * `a/b` becomes `~YS9i`. The base64url padding is optional.
   */
  sku: string
}

export interface CreatePurchaseTokenRequest {
  /** The SKU that the token can reserve. */
  sku?: string | undefined
  /**
   * The buyer who can use the token, up to 128 bytes. If omitted, the token is valid only for a reservation without
   * `buyer_id`.
   */
  buyer_id?: string | undefined
  /**
   * The limit group whose SKUs the token can reserve, such as all sizes of a product. Stockade does not check the
   * group's stock or sale window when it issues the token.
   */
  limit_group?: string | undefined
  /**
   * Whether to issue the token even if `sku` is sold out, so that the buyer can join its waitlist. You also need this
   * field if you issue tokens before you load the stock.
   */
  allow_sold_out?: boolean | undefined
}

export interface EventsRequest {
  /**
   * The cursor after which the stream starts. Use `0` to receive the current state first, as `reservation.present` and
   * `sku.present` events. Use `oldest` to start with the oldest retained event. By default, the stream starts with the
   * next change.
   */
  after?: string | undefined
  /** Sends only the events of this SKU and of reservations that contain it. */
  sku?: string | undefined
}

export interface ListSkusRequest {
  /** Returns only SKUs whose names start with this prefix. */
  prefix?: string | undefined
  /** The maximum number of SKUs per page. The default is 100. */
  limit?: number | undefined
  /** The `next_cursor` value from the previous page. Omit it for the first page. */
  cursor?: string | undefined
  /**
   * Adds optional fields to the response. `available` adds each SKU's available units, which requires a query to all
   * shards. `total` adds the total number of matching SKUs.
   */
  with?: 'available' | 'total' | 'available,total' | undefined
  /**
   * Set to `rate` to list the SKUs with the highest current demand, busiest first. The result is a single page, and
   * each SKU has a `rate`. Cannot be combined with `search` or `filter`.
   */
  top?: 'rate' | undefined
  /**
   * Selects SKUs that match all of these space-separated words, ignoring case. Each word must be a substring of the SKU
   * name or of the product name (`name` in the SKU's `metadata`). A word in ASCII also matches letters with accents, so
   * `cafe` finds `Café`.
   */
  search?: string | undefined
  /**
   * Selects SKUs that meet all of these comma-separated conditions. The conditions are `paused`, `sold_out`, `low` (the
   * SKU has `low_stock`, which can be up to a minute late), `shortfall` (`short` is above 0), `opens` (the sale opens
   * in the future), `ends` (the sale has an end time), `limited` (the SKU has a per-buyer or per-reservation limit) and
   * `tracked` (`tracked` is not `false`). Prefix a condition with `not_` to negate it.
   */
  filter?: string | undefined
  /** The IANA time zone of the times in an export, such as `Europe/Berlin`. The default is UTC. */
  time_zone?: string | undefined
}

export interface GetSkuRequest {
  /**
   * The name of the SKU, which is case-sensitive and up to 128 bytes long. You must encode a name that contains a
   * slash, starts with a tilde, or consists of one or two dots. Send `~` followed by the name in base64url, so that
   * `a/b` becomes `~YS9i`. The base64url padding is optional.
   */
  sku: string
  /**
   * Set to `strong` to include every change that was acknowledged before the request. By default, the result can be
   * slightly stale.
   */
  consistency?: 'strong' | undefined
}

export interface PutSkuRequest {
  /**
   * The name of the SKU, which is case-sensitive and up to 128 bytes long. You must encode a name that contains a
   * slash, starts with a tilde, or consists of one or two dots. Send `~` followed by the name in base64url, so that
   * `a/b` becomes `~YS9i`. The base64url padding is optional.
   */
  sku: string
  /**
   * Applies the request only if the current version matches this `ETag` value. `*` matches any version. Operations that
   * do not list this header do not check it.
   */
  if_match?: string | undefined
  /** Set to `*` to create the resource only if it does not exist. */
  if_none_match?: '*' | undefined
  /**
   * The initial stock of a new SKU. A negative number creates the SKU with a shortfall: `-3` reads back as `on_hand: 0`
   * and `short: 3`. Omit it to replace the policy of an existing SKU.
   */
  on_hand?: number | undefined
  /** The number of units that are withheld from sale. For a new SKU, it must not exceed `on_hand`. The default is 0. */
  safety_stock?: number | undefined
  /**
   * The maximum number of units that can be reserved or sold beyond the stock on hand. 0 disables backorders. The
   * default is 0.
   */
  backorder_limit?: number | undefined
  /**
   * The low-stock threshold. Stockade emits `sku.low` when `available + reserved` drops to this number. 0 disables the
   * event. The default is 0.
   */
  low_at?: number | undefined
  /** The maximum number of units of this SKU in one reservation. 0 means no limit. The default is 0. */
  max_per_reservation?: number | undefined
  /**
   * The per-buyer limit, in units. A buyer's open reservations, waitlist entries and purchases all count toward it. 0
   * means no limit. With a limit, reservations require a `buyer_id`. The default is 0.
   */
  max_per_buyer?: number | undefined
  /**
   * The TTL of reservations that do not set `ttl_seconds`. It must not exceed `max_ttl_seconds`. The default is 600, or
   * `max_ttl_seconds` if that is lower.
   */
  default_ttl_seconds?: number | undefined
  /**
   * The highest `ttl_seconds` that a request can set. It must not be less than `default_ttl_seconds`. The default is
   * 2,592,000 (30 days).
   */
  max_ttl_seconds?: number | undefined
  /**
   * What happens when an expired reservation is confirmed. `retake` sells the units if they are still available.
   * `reject` always rejects the confirmation. The default is `retake`.
   */
  late_confirm?: 'retake' | 'reject' | undefined
  /** When the sale opens. Earlier reservation requests are rejected. If not set, the sale is open immediately. */
  sale_starts_at?: string | undefined
  /**
   * When the sale ends. Reservation requests at or after this time are rejected. It must be later than
   * `sale_starts_at`. If not set, the sale never ends.
   */
  sale_ends_at?: string | undefined
  /**
   * Whether the SKU has its own series in the `stockade_watched_units` metric. If more than 1,000 SKUs are watched,
   * some series are missing or incomplete. The default is `false`.
   */
  watch?: boolean | undefined
  /** Whether reservations require a purchase token from `POST /v1/tokens`. The default is `false`. */
  require_token?: boolean | undefined
  /** Whether reservations require a `buyer_id` even without `max_per_buyer`. The default is `false`. */
  buyer_required?: boolean | undefined
  /**
   * Defines this SKU as a bundle, and lists the SKUs and quantities in one bundle. A bundle has no stock of its own,
   * and reserving it reserves its components. The components' per-buyer limits, TTLs and `late_confirm` policies apply.
   */
  components?: Component[] | undefined
  /**
   * A JSON object for your own data. The limit is 4,096 bytes, measured without insignificant whitespace. Its `name`
   * field is used as the product name.
   */
  metadata?: Record<string, unknown> | undefined
  /**
   * The idempotency key. Repeat a call with the same key to retry it safely. If you omit the key, the client generates
   * one for its own retries.
   */
  key?: string | undefined
  /** When more stock is expected. The time is informational and appears in the SKU's availability. */
  expected_at?: string | undefined
  /**
   * The name of a group of SKUs that share one per-buyer limit, such as the sizes of a product. Every SKU in the group
   * must have `max_per_buyer`. Up to 48 bytes.
   */
  limit_group?: string | undefined
  /**
   * The maximum total lifetime of a reservation in seconds, including all extensions. It counts from `created_at`, or
   * from the offer of a waitlist. 0 means no limit. The default is 0.
   */
  max_hold_seconds?: number | undefined
  /**
   * Whether Stockade tracks the stock of the SKU. Set it to `false` for a SKU that never sells out, such as postage or
   * a download. Limits and sale windows still apply. An untracked SKU cannot have stock, `safety_stock`,
   * `backorder_limit`, `low_at` or `components`. The value is fixed when the SKU is created. If you omit it, a new SKU
   * is tracked and an existing SKU keeps its value.
   */
  tracked?: boolean | undefined
  /**
   * Makes the opening a draw of this length, in seconds. The sale opens for each buyer at a random turn within this
   * time after `sale_starts_at`, which is required. A draw that has not started must end before `sale_ends_at`. A
   * request without `buyer_id` gets the last turn. SKUs with the same start and length share their turns, and a new
   * `sale_starts_at` is a new draw. 0 means no draw.
   */
  draw_seconds?: number | undefined
  /**
   * The codes of the objections to override, separated by commas. An unknown code gets 400. The parameter does not
   * count toward the idempotency of a request, so you can repeat a rejected request with the same key.
   */
  allow?: string | undefined
  /**
   * When the units of `on_hand` were counted, at any past time since the year 2000. The creation is then an inventory
   * count, which includes every stock movement up to that time. Requires `on_hand`, and is not allowed for a bundle or
   * an untracked SKU.
   */
  counted_at?: string | undefined
}

export interface PatchSkuRequest {
  /**
   * The name of the SKU, which is case-sensitive and up to 128 bytes long. You must encode a name that contains a
   * slash, starts with a tilde, or consists of one or two dots. Send `~` followed by the name in base64url, so that
   * `a/b` becomes `~YS9i`. The base64url padding is optional.
   */
  sku: string
  /**
   * Applies the request only if the current version matches this `ETag` value. `*` matches any version. Operations that
   * do not list this header do not check it.
   */
  if_match?: string | undefined
  /** The number of units that are withheld from sale. */
  safety_stock?: number | null | undefined
  /** The maximum number of units that can be reserved or sold beyond the stock on hand. 0 disables backorders. */
  backorder_limit?: number | null | undefined
  /**
   * The low-stock threshold. Stockade emits `sku.low` when `available + reserved` drops to this number. 0 disables the
   * event.
   */
  low_at?: number | null | undefined
  /** The maximum number of units of this SKU in one reservation. 0 means no limit. */
  max_per_reservation?: number | null | undefined
  /**
   * The per-buyer limit, in units. A buyer's open reservations, waitlist entries and purchases all count toward it. 0
   * means no limit. With a limit, reservations require a `buyer_id`.
   */
  max_per_buyer?: number | null | undefined
  /**
   * The TTL of reservations that do not set `ttl_seconds`. It must not exceed `max_ttl_seconds`. The default is 600, or
   * `max_ttl_seconds` if that is lower.
   */
  default_ttl_seconds?: number | null | undefined
  /**
   * The highest `ttl_seconds` that a request can set. It must not be less than `default_ttl_seconds`. The default is
   * 2,592,000 (30 days).
   */
  max_ttl_seconds?: number | null | undefined
  /**
   * What happens when an expired reservation is confirmed. `retake` sells the units if they are still available.
   * `reject` always rejects the confirmation.
   */
  late_confirm?: 'retake' | 'reject' | null | undefined
  /** When the sale opens. Earlier reservation requests are rejected. If not set, the sale is open immediately. */
  sale_starts_at?: string | null | undefined
  /**
   * When the sale ends. Reservation requests at or after this time are rejected. It must be later than
   * `sale_starts_at`. If not set, the sale never ends.
   */
  sale_ends_at?: string | null | undefined
  /**
   * Whether the SKU has its own series in the `stockade_watched_units` metric. If more than 1,000 SKUs are watched,
   * some series are missing or incomplete.
   */
  watch?: boolean | null | undefined
  /** Whether reservations require a purchase token from `POST /v1/tokens`. */
  require_token?: boolean | null | undefined
  /** Whether reservations require a `buyer_id` even without `max_per_buyer`. */
  buyer_required?: boolean | null | undefined
  /**
   * The new components of a bundle. Existing reservations do not change. You cannot turn a SKU with its own stock into
   * a bundle, or the reverse.
   */
  components?: Component[] | undefined
  /**
   * Changes to your own data, merged into the existing `metadata` object as a merge patch. The result can be up to
   * 4,096 bytes.
   */
  metadata?: Record<string, unknown> | null | undefined
  /** When more stock is expected. The time is informational and appears in the SKU's availability. */
  expected_at?: string | null | undefined
  /**
   * The name of a group of SKUs that share one per-buyer limit, such as the sizes of a product. Every SKU in the group
   * must have `max_per_buyer`. Up to 48 bytes.
   */
  limit_group?: string | null | undefined
  /**
   * The maximum total lifetime of a reservation in seconds, including all extensions. It counts from `created_at`, or
   * from the offer of a waitlist. 0 means no limit.
   */
  max_hold_seconds?: number | null | undefined
  /**
   * Whether Stockade tracks the stock of the SKU. The value is fixed when the SKU is created, so only the current value
   * is accepted. `null` keeps the value.
   */
  tracked?: boolean | null | undefined
  /**
   * Makes the opening a draw of this length, in seconds. The sale opens for each buyer at a random turn within this
   * time after `sale_starts_at`, which is required. A draw that has not started must end before `sale_ends_at`. A
   * request without `buyer_id` gets the last turn. SKUs with the same start and length share their turns, and a new
   * `sale_starts_at` is a new draw. 0 means no draw.
   */
  draw_seconds?: number | null | undefined
  /**
   * The idempotency key. Repeat a call with the same key to retry it safely. If you omit the key, the client generates
   * one for its own retries.
   */
  key?: string | undefined
  /**
   * The codes of the objections to override, separated by commas. An unknown code gets 400. The parameter does not
   * count toward the idempotency of a request, so you can repeat a rejected request with the same key.
   */
  allow?: string | undefined
}

export interface DeleteSkuRequest {
  /**
   * The name of the SKU, which is case-sensitive and up to 128 bytes long. You must encode a name that contains a
   * slash, starts with a tilde, or consists of one or two dots. Send `~` followed by the name in base64url, so that
   * `a/b` becomes `~YS9i`. The base64url padding is optional.
   */
  sku: string
  /**
   * Applies the request only if the current version matches this `ETag` value. `*` matches any version. Operations that
   * do not list this header do not check it.
   */
  if_match?: string | undefined
  /**
   * The codes of the objections to override, separated by commas. An unknown code gets 400. The parameter does not
   * count toward the idempotency of a request, so you can repeat a rejected request with the same key.
   */
  allow?: string | undefined
}

export interface GetSkusRequest {
  /** The names of the SKUs, from 1 to 1,000. */
  skus: string[]
  /**
   * Set to `strong` to include every change that was acknowledged before the request. By default, the result can be
   * slightly stale.
   */
  consistency?: 'strong' | undefined
}

export interface PauseRequest {
  /**
   * The name of the SKU, which is case-sensitive and up to 128 bytes long. You must encode a name that contains a
   * slash, starts with a tilde, or consists of one or two dots. Send `~` followed by the name in base64url, so that
   * `a/b` becomes `~YS9i`. The base64url padding is optional.
   */
  sku: string
  /**
   * The idempotency key. Repeat a call with the same key to retry it safely. If you omit the key, the client generates
   * one for its own retries.
   */
  key?: string | undefined
}

export interface ResumeRequest {
  /**
   * The name of the SKU, which is case-sensitive and up to 128 bytes long. You must encode a name that contains a
   * slash, starts with a tilde, or consists of one or two dots. Send `~` followed by the name in base64url, so that
   * `a/b` becomes `~YS9i`. The base64url padding is optional.
   */
  sku: string
  /**
   * The idempotency key. Repeat a call with the same key to retry it safely. If you omit the key, the client generates
   * one for its own retries.
   */
  key?: string | undefined
  /**
   * Applies the request only if the current version matches this `ETag` value. `*` matches any version. Operations that
   * do not list this header do not check it.
   */
  if_match?: string | undefined
  /**
   * The codes of the objections to override, separated by commas. An unknown code gets 400. The parameter does not
   * count toward the idempotency of a request, so you can repeat a rejected request with the same key.
   */
  allow?: string | undefined
}

export interface RestockRequest {
  /**
   * The name of the SKU, which is case-sensitive and up to 128 bytes long. You must encode a name that contains a
   * slash, starts with a tilde, or consists of one or two dots. Send `~` followed by the name in base64url, so that
   * `a/b` becomes `~YS9i`. The base64url padding is optional.
   */
  sku: string
  /** The number of units received. */
  quantity: number
  /** Your reference for the restock, such as a delivery number. Up to 255 bytes. */
  reference?: string | undefined
  /**
   * The idempotency key. Repeat a call with the same key to retry it safely. If you omit the key, the client generates
   * one for its own retries.
   */
  key?: string | undefined
  /** When the units were received. The default is now. */
  happened_at?: string | undefined
  /**
   * The codes of the objections to override, separated by commas. An unknown code gets 400. The parameter does not
   * count toward the idempotency of a request, so you can repeat a rejected request with the same key.
   */
  allow?: string | undefined
}

export interface AdjustRequest {
  /**
   * The name of the SKU, which is case-sensitive and up to 128 bytes long. You must encode a name that contains a
   * slash, starts with a tilde, or consists of one or two dots. Send `~` followed by the name in base64url, so that
   * `a/b` becomes `~YS9i`. The base64url padding is optional.
   */
  sku: string
  /** The number of units to add, or a negative number to remove units. It must not be 0. */
  delta: number
  /** Why the stock is adjusted, up to 255 bytes. The reason appears in events and the audit log. */
  reason: string
  /**
   * The idempotency key. Repeat a call with the same key to retry it safely. If you omit the key, the client generates
   * one for its own retries.
   */
  key?: string | undefined
  /** When the stock actually changed. The default is now. */
  happened_at?: string | undefined
  /**
   * Whether to accept a loss that exceeds the available stock. The excess becomes a shortfall (`short`), so the SKU
   * stops selling until incoming or released units cover it. It has no effect if `delta` is positive. The default is
   * `false`.
   */
  allow_negative?: boolean | undefined
}

export interface CountRequest {
  /**
   * The name of the SKU, which is case-sensitive and up to 128 bytes long. You must encode a name that contains a
   * slash, starts with a tilde, or consists of one or two dots. Send `~` followed by the name in base64url, so that
   * `a/b` becomes `~YS9i`. The base64url padding is optional.
   */
  sku: string
  /** The number of units in the warehouse, including units that are reserved, or sold and not yet shipped. */
  counted: number
  /** The SKU's `booked` value, read at the time of the count. Use it instead of `counted_at`. */
  booked?: number | undefined
  /** A note on the count for events and the audit log, up to 255 bytes. */
  reason?: string | undefined
  /**
   * The idempotency key. Repeat a call with the same key to retry it safely. If you omit the key, the client generates
   * one for its own retries.
   */
  key?: string | undefined
  /**
   * When the units were counted, accurate to the millisecond. A time without a fraction means the end of its second.
   * The time can be up to three days ago.
   */
  counted_at?: string | undefined
}

export interface CountsBatchRequest {
  /** The counts to record, from 1 to 1,000. */
  counts: CountItem[]
}

export interface MoveRequest {
  /**
   * The name of the SKU, which is case-sensitive and up to 128 bytes long. You must encode a name that contains a
   * slash, starts with a tilde, or consists of one or two dots. Send `~` followed by the name in base64url, so that
   * `a/b` becomes `~YS9i`. The base64url padding is optional.
   */
  sku: string
  /** The SKU that receives the units. It must exist and differ from the source SKU. */
  to_sku: string
  /** The number of units to move. */
  quantity: number
  /**
   * The idempotency key. Repeat a call with the same key to retry it safely. If you omit the key, the client generates
   * one for its own retries.
   */
  key?: string | undefined
  /**
   * When the units left the source SKU. A move with a time is recorded even if it causes a shortfall. Without a time,
   * the move happens now, and takes only available units.
   */
  happened_at?: string | undefined
}

export interface MovementsBatchRequest {
  /** The movements to record, from 1 to 1,000. */
  movements: Movement[]
}

export interface ChangeSkusRequest {
  /**
   * Set to `1` to see how many SKUs are selected, the objections, whether waiting buyers would be admitted, and the
   * effects on the stock, without changing anything. `reasons` reports the SKUs that would be rejected.
   */
  dry_run?: '0' | '1' | 'false' | 'true' | undefined
  /** Selects SKUs by name, up to 100,000. */
  skus?: string[] | undefined
  /** Selects SKUs whose names start with this prefix. */
  prefix?: string | undefined
  /**
   * Selects SKUs that match all of these space-separated words, ignoring case. Each word must be a substring of the SKU
   * name or of the product name (`name` in the SKU's `metadata`). A word in ASCII also matches letters with accents, so
   * `cafe` finds `Café`.
   */
  search?: string | undefined
  /**
   * Selects SKUs that meet all of these comma-separated conditions. The conditions are `paused`, `sold_out`, `low` (the
   * SKU has `low_stock`, which can be up to a minute late), `shortfall` (`short` is above 0), `opens` (the sale opens
   * in the future), `ends` (the sale has an end time), `limited` (the SKU has a per-buyer or per-reservation limit) and
   * `tracked` (`tracked` is not `false`). Prefix a condition with `not_` to negate it.
   */
  filter?: string | undefined
  /** Set to `true` to select all SKUs. */
  all?: boolean | undefined
  /** SKUs to exclude from the selection. */
  without?: string[] | undefined
  /**
   * The number of SKUs that you expect to be selected. If the actual number differs, the request fails with status 412
   * and changes nothing.
   */
  expect?: number | undefined
  /** Set to `true` to pause the SKUs, or to `false` to resume them. */
  paused?: boolean | undefined
  /**
   * A policy update for each SKU, as a JSON merge patch. It accepts the fields of `PATCH /v1/skus/{sku}` except
   * `components`, `metadata` and `tracked`.
   */
  rules?: Record<string, unknown> | undefined
  /** The number of units to add to each SKU, or a negative number to remove units. Requires an `Idempotency-Key`. */
  delta?: number | undefined
  /** Marks all units that were sold before this time as shipped. This action cannot be undone. */
  sold_before?: string | undefined
  /** The reason for the change or the delivery number, up to 255 bytes. */
  reference?: string | undefined
  /**
   * The idempotency key. Repeat a call with the same key to retry it safely. If you omit the key, the client generates
   * one for its own retries.
   */
  key?: string | undefined
  /** Set to `1` to get the rejected SKUs, each with its reason, in `rejected`. */
  list_rejected?: '0' | '1' | 'false' | 'true' | undefined
  /**
   * Whether to accept a negative `delta` that exceeds the available stock of a SKU. The excess becomes a shortfall.
   * Requires `delta`. The default is `false`.
   */
  allow_negative?: boolean | undefined
  /**
   * Set to `true` to delete the SKUs, under the conditions of `DELETE /v1/skus/{sku}`. Selected bundles are deleted
   * before their components. This action cannot be undone.
   */
  delete?: boolean | undefined
  /**
   * When the units of `delta` arrived or were lost, or when those of `sold_before` left the warehouse. The default is
   * now. If a SKU has a count with a later `counted_at`, its stock on hand does not change. A retry uses the time of
   * the first attempt.
   */
  happened_at?: string | undefined
  /**
   * The codes of the objections to override, separated by commas. An unknown code gets 400. The parameter does not
   * count toward the idempotency of a request, so you can repeat a rejected request with the same key.
   */
  allow?: string | undefined
}

export interface UndoChangeRequest {
  /** The ID of the bulk change or the import, from its response or from the audit log. */
  id: string
  /**
   * The idempotency key. Repeat a call with the same key to retry it safely. If you omit the key, the client generates
   * one for its own retries.
   */
  key?: string | undefined
  /**
   * Set to `1` to see what the undo would do, including the units that it would put on sale, without changing anything.
   */
  dry_run?: '0' | '1' | 'false' | 'true' | undefined
  /** Set to `1` to get the rejected SKUs, each with its reason, in `rejected`. */
  list_rejected?: '0' | '1' | 'false' | 'true' | undefined
  /**
   * The codes of the objections to override, separated by commas. An unknown code gets 400. The parameter does not
   * count toward the idempotency of a request, so you can repeat a rejected request with the same key.
   */
  allow?: string | undefined
}

export interface GetBuyerRequest {
  /**
   * The name of the SKU, which is case-sensitive and up to 128 bytes long. You must encode a name that contains a
   * slash, starts with a tilde, or consists of one or two dots. Send `~` followed by the name in base64url, so that
   * `a/b` becomes `~YS9i`. The base64url padding is optional.
   */
  sku: string
  /**
   * The buyer's `buyer_id`, as sent with reservations. Percent-encode special characters, for example a slash as `%2F`.
   */
  buyer: string
}

export interface ResetBuyerRequest {
  /**
   * The name of the SKU, which is case-sensitive and up to 128 bytes long. You must encode a name that contains a
   * slash, starts with a tilde, or consists of one or two dots. Send `~` followed by the name in base64url, so that
   * `a/b` becomes `~YS9i`. The base64url padding is optional.
   */
  sku: string
  /**
   * The buyer's `buyer_id`, as sent with reservations. Percent-encode special characters, for example a slash as `%2F`.
   */
  buyer: string
  /**
   * The idempotency key. Repeat a call with the same key to retry it safely. If you omit the key, the client generates
   * one for its own retries.
   */
  key?: string | undefined
}

export interface ResetBuyersRequest {
  /**
   * The name of the SKU, which is case-sensitive and up to 128 bytes long. You must encode a name that contains a
   * slash, starts with a tilde, or consists of one or two dots. Send `~` followed by the name in base64url, so that
   * `a/b` becomes `~YS9i`. The base64url padding is optional.
   */
  sku: string
  /**
   * The idempotency key. Repeat a call with the same key to retry it safely. If you omit the key, the client generates
   * one for its own retries.
   */
  key?: string | undefined
}

export interface ClearWaitlistRequest {
  /**
   * The name of the SKU, which is case-sensitive and up to 128 bytes long. You must encode a name that contains a
   * slash, starts with a tilde, or consists of one or two dots. Send `~` followed by the name in base64url, so that
   * `a/b` becomes `~YS9i`. The base64url padding is optional.
   */
  sku: string
  /**
   * The idempotency key. Repeat a call with the same key to retry it safely. If you omit the key, the client generates
   * one for its own retries.
   */
  key?: string | undefined
}

export interface EraseBuyerRequest {
  /** The `buyer_id` to erase, exactly as you sent it with reservations. */
  buyer_id: string
}

export interface ListSalesRequest {
  /** The start of the period. The default is 24 hours before `until`. */
  since?: string | undefined
  /** The end of the period. The default is now. */
  until?: string | undefined
  /** The maximum number of SKUs per page. The default is 100. */
  limit?: number | undefined
  /** The `next_cursor` value from the previous page. Omit it for the first page. */
  cursor?: string | undefined
  /** The IANA time zone of the times in an export, such as `Europe/Berlin`. The default is UTC. */
  time_zone?: string | undefined
  /**
   * Lists only the SKUs that are now in this limit group. A page can then be short or empty, although more pages
   * follow.
   */
  limit_group?: string | undefined
}

export interface GetHistoryRequest {
  /**
   * The name of the SKU, which is case-sensitive and up to 128 bytes long. You must encode a name that contains a
   * slash, starts with a tilde, or consists of one or two dots. Send `~` followed by the name in base64url, so that
   * `a/b` becomes `~YS9i`. The base64url padding is optional.
   */
  sku: string
  /** The start of the period. The default is 24 hours before `until`. */
  since?: string | undefined
  /** The end of the period. The default is now. */
  until?: string | undefined
  /**
   * The length of each interval, in seconds. The period can contain at most 100,000 intervals. By default, Stockade
   * chooses a length that suits the period.
   */
  step?: number | undefined
  /** The IANA time zone of the times in an export, such as `Europe/Berlin`. The default is UTC. */
  time_zone?: string | undefined
}

export interface ListNotesRequest {
  /** The start of the period. The default is 60 days before `until`. */
  since?: string | undefined
  /** The end of the period. The default is now. */
  until?: string | undefined
  /**
   * Returns only the changes to this SKU, including imports and bulk changes of any size. A request that rejected the
   * SKU or left it unchanged is omitted. An entry with `sku_uncertain` may not concern this SKU.
   */
  sku?: string | undefined
  /** The maximum number of entries per page. The default is 100. */
  limit?: number | undefined
  /** The `next_cursor` value from the previous page. Omit it for the first page. */
  cursor?: string | undefined
  /** The IANA time zone of the times in an export, such as `Europe/Berlin`. The default is UTC. */
  time_zone?: string | undefined
}

type EventType = NonNullable<Event['type']>
type OfReceipt = 'reservation.shipped_late' | 'reservation.shipment_canceled' | 'reservation.ready' | 'reservation.exchanged'
type Told<Type, Data> = { id: string; type: Type; timestamp: string; data: EventData & Data }

/** An event. Its type determines which fields its data has. */
export type TypedEvent =
  | Told<Exclude<Extract<EventType, `reservation.${string}`>, OfReceipt | 'reservation.returned_late'>, { reservation: Reservation }>
  | Told<'reservation.returned_late', { reservation: LateReturn }>
  | Told<OfReceipt, Required<Pick<EventData, 'receipt'>>>
  | Told<Extract<EventType, `sku.${string}`>, { sku: SKUSummary }>
  | Told<'shipment.by_time', { shipment: ShipmentByTime }>
  | Told<'buyer.erased', { buyer_id: string }>

/**
 * The outcome of one item of a batch. It has either the response to the item as its value, or the error that a single
 * call would have thrown.
 */
export type BatchOutcome<Value> = ({ value: Value; error?: undefined } | { value?: undefined; error: StockadeError }) & {
  /** The idempotency key that was sent. */
  key: string | undefined
  /** Whether an earlier call, or an earlier attempt of this call, had already applied the item. */
  replayed: boolean
}

/** The option of calls that can wait for units. */
export interface Abortable {
  /**
   * Ends the call and closes its connection, so that Stockade removes the request from the wait queue. The call then
   * fails with a StockadeError. A call with a signal gets a request of its own.
   */
  signal?: AbortSignal | undefined
}

export interface Options {
  /** The API token to send as a bearer token. */
  token?: string | undefined
  /**
   * The time limit of a call in milliseconds, including retries and time in the queue. The default is 10,000.
   * If a request has `wait_ms`, that time is added.
   */
  timeout?: number | undefined
  /**
   * Whether to combine concurrent calls into batch requests, and to let identical concurrent reads share a request.
   * The default is true. Set it to false if a proxy or a tracing library must see each call as its own request.
   */
  batch?: boolean | undefined
  /**
   * The interface that sends the calls. The default is 'fetch'. On Node.js, 'node:http' needs much less CPU time, but
   * bypasses the mocks, wrappers and dispatchers of fetch. Event streams always use fetch.
   */
  transport?: 'fetch' | 'node:http' | undefined
  /**
   * Whether to start at a random address instead of the first. The default is false. Set it to spread the processes of
   * an application over the nodes.
   */
  randomStart?: boolean | undefined
}

/**
 * A client for the Stockade API.
 *
 * Connect to the data port (8400) for reservations, availability and events. Connect to the admin port (8401) to
 * manage SKUs and stock. Calls are retried automatically, with the same idempotency key.
 *
 * Pass the headers Idempotency-Key, If-Match and If-None-Match as key, if_match and if_none_match.
 */
export class Stockade {
  /**
   * @param nodes The address of a node or load balancer, or the addresses of several nodes, such as
   *   `http://10.0.0.1:8400`. The default scheme is http.
   */
  constructor(nodes: string | string[], options?: Options)

  /**
   * Create a reservation.
   *
   * Sets units aside for a buyer until the reservation's TTL runs out. Confirm the reservation to sell the units. If
   * you cancel the reservation or it expires, the units become available again.
   *
   * Send `sku` and `quantity` for one SKU, or `lines` for a cart. The reservation can contain at most 2,000 SKUs,
   * counting each component of a bundle. A cart is reserved atomically: if one line is rejected, nothing is reserved.
   *
   * Read `lines` in the response to see what was reserved. It can differ from the request in these cases:
   *
   * - A line can list alternative SKUs in `any_of`. The response shows the SKU that Stockade chose. If the line also
   *   sets `split`, Stockade can choose several of the alternatives.
   * - A line can set a minimum quantity in `at_least`. The response can then show fewer units than `quantity`.
   * - A line can name a bundle, which is a SKU that consists of other SKUs. The response shows those component SKUs.
   *
   * If too few units are available, the request fails immediately with `insufficient-stock`. To wait for units instead,
   * set `wait_ms`.
   *
   * **Idempotency.** An `Idempotency-Key` is optional, but without one a retry creates a second reservation. Keys are
   * scoped to `buyer_id`, so send the same `buyer_id` in every attempt. Retrying a successful request returns 201
   * again. A replay repeats the original `"status": "reserved"`, even if the reservation has since expired or been
   * confirmed or canceled. Read `status_now` for the current state. If the request is rejected, you can try again with
   * the same key.
   *
   * For a SKU with `require_token`, send a purchase token as the `Idempotency-Key`. Do not start your own keys with
   * `pt_`, because that prefix marks a purchase token.
   *
   * **Replays.** A replay normally has the original response plus `status_now`. If the reservation has been changed
   * with `/change`, the replay has the current cart and buyer. If the reservation has been confirmed, the replay has
   * the current lines, after any partial confirmation, exchange or return.
   *
   * If the request fails with `idempotency-key-reused`, the error's `reservation` field is the reservation that the
   * first request created. The `errors` field lists the differences between the two requests, as long as Stockade has
   * the full record of the reservation.
   */
  reserve(request: ReserveRequest & Abortable): Promise<Reservation>

  /**
   * Search for reservations.
   *
   * Finds open and confirmed reservations, oldest first. Set at least one of `buyer`, `key`, `reference`, `sku`,
   * `preorders` and `open`.
   *
   * A search finds a confirmed reservation throughout the return window (60 days by default). After the retention
   * period (15 minutes by default), Stockade keeps only hashes of `buyer_id` and `reference`, so the response omits
   * these fields.
   *
   * A search also finds an overdue order, which has unshipped units of a tracked SKU after its return window. A search
   * by `buyer` finds it only if it counts toward a per-buyer limit or is a pre-order.
   *
   * An API token with a SKU prefix cannot use this operation.
   */
  findReservations(request?: FindReservationsRequest): Promise<ReservationPage>

  /**
   * Get a reservation.
   *
   * Returns a reservation. The read is strongly consistent: it reflects every change that was acknowledged before the
   * request.
   *
   * A confirmed reservation stays readable for the return window (60 days by default). The retention period (15 minutes
   * by default) also starts at the confirmation. When it ends, Stockade removes `buyer_id` and `reference` from the
   * reservation. Stockade keeps a hash of the buyer ID, so you can still search by buyer. It also rounds the time of
   * confirmation (`ended_at`) up by less than a second.
   *
   * After the return window, the reservation is purged, unless it has unshipped units of a tracked SKU. Each shard
   * keeps 250,000 such overdue orders, and then purges the oldest. The unshipped units of a purged order stay
   * committed, and you can still report their shipment.
   *
   * A canceled or expired reservation stays readable for at least the retention period, and is then purged.
   *
   * The `ETag` header contains the reservation's revision. Send it as `If-Match` when you confirm or change the
   * reservation.
   */
  getReservation(id: string, request?: Omit<GetReservationRequest, 'id'>): Promise<Reservation>
  /**
   * Get a reservation.
   *
   * Returns a reservation. The read is strongly consistent: it reflects every change that was acknowledged before the
   * request.
   *
   * A confirmed reservation stays readable for the return window (60 days by default). The retention period (15 minutes
   * by default) also starts at the confirmation. When it ends, Stockade removes `buyer_id` and `reference` from the
   * reservation. Stockade keeps a hash of the buyer ID, so you can still search by buyer. It also rounds the time of
   * confirmation (`ended_at`) up by less than a second.
   *
   * After the return window, the reservation is purged, unless it has unshipped units of a tracked SKU. Each shard
   * keeps 250,000 such overdue orders, and then purges the oldest. The unshipped units of a purged order stay
   * committed, and you can still report their shipment.
   *
   * A canceled or expired reservation stays readable for at least the retention period, and is then purged.
   *
   * The `ETag` header contains the reservation's revision. Send it as `If-Match` when you confirm or change the
   * reservation.
   */
  getReservation(request: GetReservationRequest): Promise<Reservation>

  /**
   * Extend a reservation.
   *
   * Sets the reservation to expire `ttl_seconds` from now. If the reservation already expires later than that, it does
   * not change.
   *
   * If a SKU has `max_hold_seconds`, the new expiration time is capped at that many seconds after `created_at`, or
   * after the offer if the reservation comes from a waitlist. The request still succeeds, so read `expires_at` in the
   * response.
   *
   * **Idempotency.** No key is needed. A retry is safe, and counts `ttl_seconds` from the time of the retry.
   */
  extend(id: string, request: Omit<ExtendRequest, 'id'>): Promise<Reservation>
  /**
   * Extend a reservation.
   *
   * Sets the reservation to expire `ttl_seconds` from now. If the reservation already expires later than that, it does
   * not change.
   *
   * If a SKU has `max_hold_seconds`, the new expiration time is capped at that many seconds after `created_at`, or
   * after the offer if the reservation comes from a waitlist. The request still succeeds, so read `expires_at` in the
   * response.
   *
   * **Idempotency.** No key is needed. A retry is safe, and counts `ttl_seconds` from the time of the retry.
   */
  extend(request: ExtendRequest): Promise<Reservation>

  /**
   * Change a reservation.
   *
   * Changes the cart, buyer, reference or TTL of a reservation in the `reserved` state. The reservation keeps its ID,
   * and its `revision` increases by one. The change is atomic: if any part is rejected, the reservation stays as it
   * was.
   *
   * `lines` is the complete new cart. To remove a line, omit it or set its quantity to 0. Units that stay in the cart
   * are never released, so no other buyer can take them. Only new lines and increased quantities need available stock
   * and are checked against the SKU's policy. You can therefore reduce a quantity even while the SKU is paused.
   *
   * If the change adds units of a SKU whose `max_ttl_seconds` or `max_hold_seconds` is less than the time left, the
   * reservation is shortened to that limit. Read `expires_at` in the response.
   *
   * Set `buyer_id` to give the reservation to another buyer, for example when a guest logs in. The units then count
   * toward the new buyer's per-buyer limits.
   *
   * In a cluster with several active shards, each buyer's limits are tracked in one shard, and a reservation cannot
   * move between shards. As a result, you may be unable to change the buyer of a cart that has a SKU with
   * `max_per_buyer`. The error is `buyer-counted-elsewhere`.
   *
   * To avoid overwriting a concurrent change, send the revision that you read as `If-Match`.
   *
   * **Idempotency.** An `Idempotency-Key` is required. Use a different key for each change to the reservation. Keys are
   * kept for the retention period (15 minutes by default). A later retry could overwrite a newer cart, unless you send
   * `If-Match`. A retry must have the same `If-Match` as the first attempt.
   *
   * After status 400, 404, 409, 410 or 412, fix the cause and use a **new** key. This operation saves a rejection under
   * its key, so the old key returns the same error even after you fix the cause. Validation errors and a few others are
   * not saved, but a new key works after those too. After status 401, 403, 429 or 5xx, or if you get no response, keep
   * the **same** key.
   *
   * **Replays.** A replay has the original response. If the reservation has more than 32 lines, a replay shows the
   * current reservation instead, and the retry returns 404 once that reservation has been purged.
   */
  change(id: string, request?: Omit<ChangeRequest, 'id'>): Promise<Reservation>
  /**
   * Change a reservation.
   *
   * Changes the cart, buyer, reference or TTL of a reservation in the `reserved` state. The reservation keeps its ID,
   * and its `revision` increases by one. The change is atomic: if any part is rejected, the reservation stays as it
   * was.
   *
   * `lines` is the complete new cart. To remove a line, omit it or set its quantity to 0. Units that stay in the cart
   * are never released, so no other buyer can take them. Only new lines and increased quantities need available stock
   * and are checked against the SKU's policy. You can therefore reduce a quantity even while the SKU is paused.
   *
   * If the change adds units of a SKU whose `max_ttl_seconds` or `max_hold_seconds` is less than the time left, the
   * reservation is shortened to that limit. Read `expires_at` in the response.
   *
   * Set `buyer_id` to give the reservation to another buyer, for example when a guest logs in. The units then count
   * toward the new buyer's per-buyer limits.
   *
   * In a cluster with several active shards, each buyer's limits are tracked in one shard, and a reservation cannot
   * move between shards. As a result, you may be unable to change the buyer of a cart that has a SKU with
   * `max_per_buyer`. The error is `buyer-counted-elsewhere`.
   *
   * To avoid overwriting a concurrent change, send the revision that you read as `If-Match`.
   *
   * **Idempotency.** An `Idempotency-Key` is required. Use a different key for each change to the reservation. Keys are
   * kept for the retention period (15 minutes by default). A later retry could overwrite a newer cart, unless you send
   * `If-Match`. A retry must have the same `If-Match` as the first attempt.
   *
   * After status 400, 404, 409, 410 or 412, fix the cause and use a **new** key. This operation saves a rejection under
   * its key, so the old key returns the same error even after you fix the cause. Validation errors and a few others are
   * not saved, but a new key works after those too. After status 401, 403, 429 or 5xx, or if you get no response, keep
   * the **same** key.
   *
   * **Replays.** A replay has the original response. If the reservation has more than 32 lines, a replay shows the
   * current reservation instead, and the retry returns 404 once that reservation has been purged.
   */
  change(request: ChangeRequest): Promise<Reservation>

  /**
   * Confirm a reservation.
   *
   * Sells the reserved units. The reservation becomes `confirmed` and no longer expires. Its units count as `committed`
   * until you report that they have shipped.
   *
   * Omit the body to confirm all units. Send `lines` to confirm only some units and release the rest. If the cart can
   * change while the buyer pays, send the revision that the buyer saw as `If-Match`.
   *
   * Confirming a reservation that has expired is called a late confirmation. The `late_confirm` policy of the
   * reservation's SKUs decides the result:
   *
   * - With `retake` (the default), Stockade sells the units if they are still available and the buyer is within the
   *   per-buyer limit. Otherwise it returns `reservation-expired`.
   * - With `reject` on any of the SKUs, Stockade returns `reservation-expired`.
   *
   * A late confirmation can succeed after the sale has ended. It is possible only during the retention period (15
   * minutes by default), because Stockade then purges the reservation. A waitlist entry that expired without an offer
   * can never be confirmed.
   *
   * **Idempotency.** No key is needed. Retry with the same `lines` and `If-Match`. Retrying a successful confirmation
   * returns 200 again, unless all units have since been returned. Once a confirmation has failed with
   * `reservation-expired`, all later attempts fail too, even if units become available. If a late confirmation fails
   * because the SKU is paused, you can retry when the sale resumes.
   */
  confirm(id: string, request?: Omit<ConfirmRequest, 'id'>): Promise<Reservation>
  /**
   * Confirm a reservation.
   *
   * Sells the reserved units. The reservation becomes `confirmed` and no longer expires. Its units count as `committed`
   * until you report that they have shipped.
   *
   * Omit the body to confirm all units. Send `lines` to confirm only some units and release the rest. If the cart can
   * change while the buyer pays, send the revision that the buyer saw as `If-Match`.
   *
   * Confirming a reservation that has expired is called a late confirmation. The `late_confirm` policy of the
   * reservation's SKUs decides the result:
   *
   * - With `retake` (the default), Stockade sells the units if they are still available and the buyer is within the
   *   per-buyer limit. Otherwise it returns `reservation-expired`.
   * - With `reject` on any of the SKUs, Stockade returns `reservation-expired`.
   *
   * A late confirmation can succeed after the sale has ended. It is possible only during the retention period (15
   * minutes by default), because Stockade then purges the reservation. A waitlist entry that expired without an offer
   * can never be confirmed.
   *
   * **Idempotency.** No key is needed. Retry with the same `lines` and `If-Match`. Retrying a successful confirmation
   * returns 200 again, unless all units have since been returned. Once a confirmation has failed with
   * `reservation-expired`, all later attempts fail too, even if units become available. If a late confirmation fails
   * because the SKU is paused, you can retry when the sale resumes.
   */
  confirm(request: ConfirmRequest): Promise<Reservation>

  /**
   * Cancel a reservation.
   *
   * Cancels a reservation and makes its units available again. Cancellation is final. Canceling a waitlist entry
   * removes the buyer from the waitlist.
   *
   * You can also cancel an expired reservation. This prevents a late confirmation from selling it. You cannot cancel a
   * confirmed reservation: return its units instead.
   *
   * **Idempotency.** No key is needed. Canceling a canceled reservation returns 200 again.
   */
  cancel(id: string, request?: Omit<CancelRequest, 'id'>): Promise<Reservation>
  /**
   * Cancel a reservation.
   *
   * Cancels a reservation and makes its units available again. Cancellation is final. Canceling a waitlist entry
   * removes the buyer from the waitlist.
   *
   * You can also cancel an expired reservation. This prevents a late confirmation from selling it. You cannot cancel a
   * confirmed reservation: return its units instead.
   *
   * **Idempotency.** No key is needed. Canceling a canceled reservation returns 200 again.
   */
  cancel(request: CancelRequest): Promise<Reservation>

  /**
   * Cancel a reservation by idempotency key.
   *
   * Cancels the reservation that was created with the given idempotency key. Use this operation when you never received
   * the reservation's ID, for example because the response was lost.
   *
   * Send the same `buyer_id` as the original request. Omit `buyer_id` if the original request had none.
   *
   * A 404 does not prove that the original request failed. That request may still be in progress and succeed afterward.
   * Cancel again later, or let the reservation expire. You can also retry the original request, and cancel the
   * reservation if the retry succeeds.
   *
   * **Idempotency.** Retries are safe. Canceling a canceled reservation returns 200 again.
   */
  cancelKey(request: CancelKeyRequest): Promise<Reservation>

  /**
   * Creates up to 1,000 independent reservations with one request. If items have `wait_ms`, the call returns when the
   * last item has finished waiting.
   *
   * Returns one outcome for each item, in the order of the items. Check the `error` of every outcome, because the
   * method reports all failures there, even if the whole request fails.
   *
   * Each item is retried like a single call. If an item needs an `idempotency_key` and has none, the client generates
   * one for its own retries.
   */
  reserveBatch(request: ReserveBatchRequest & Abortable): Promise<BatchOutcome<Reservation>[]>

  /**
   * Performs up to 1,000 actions on existing reservations with one request. Actions on the same reservation can take
   * effect in any order.
   *
   * Returns one outcome for each item, in the order of the items. Check the `error` of every outcome, because the
   * method reports all failures there, even if the whole request fails.
   *
   * Each item is retried like a single call. If an item needs an `idempotency_key` and has none, the client generates
   * one for its own retries.
   */
  actionsBatch(request: ActionsBatchRequest): Promise<BatchOutcome<Reservation | LateReturn>[]>

  /**
   * List the open reservations of a SKU.
   *
   * Lists the open reservations that contain the SKU, oldest first. A reservation is open if its state is `reserved` or
   * `waiting`, so the list includes waitlist entries. Use this operation to see which buyers have the SKU's units
   * reserved.
   *
   * The list omits confirmed reservations. You can search for those by buyer, key or reference with `GET
   * /v1/reservations`.
   */
  listReservations(sku: string, request?: Omit<ListReservationsRequest, 'sku'>): Promise<ReservationPage>
  /**
   * List the open reservations of a SKU.
   *
   * Lists the open reservations that contain the SKU, oldest first. A reservation is open if its state is `reserved` or
   * `waiting`, so the list includes waitlist entries. Use this operation to see which buyers have the SKU's units
   * reserved.
   *
   * The list omits confirmed reservations. You can search for those by buyer, key or reference with `GET
   * /v1/reservations`.
   */
  listReservations(request: ListReservationsRequest): Promise<ReservationPage>

  /**
   * Release a buyer's reservation.
   *
   * Cancels a reservation on behalf of an administrator and records the reason in the audit log. All lines of the
   * reservation are released, including the lines of other SKUs.
   *
   * **Idempotency.** No key is needed. Releasing a canceled or expired reservation returns 200.
   */
  release(sku: string, request: Omit<ReleaseRequest, 'sku'>): Promise<Reservation>
  /**
   * Release a buyer's reservation.
   *
   * Cancels a reservation on behalf of an administrator and records the reason in the audit log. All lines of the
   * reservation are released, including the lines of other SKUs.
   *
   * **Idempotency.** No key is needed. Releasing a canceled or expired reservation returns 200.
   */
  release(request: ReleaseRequest): Promise<Reservation>

  /**
   * Exchange units of a confirmed reservation.
   *
   * Replaces unshipped units of a confirmed reservation with other units, for example with another size. In one atomic
   * step, Stockade adds `lines` to the order and puts the `instead_of` units back in stock. If the exchange is
   * rejected, the reservation stays as it was.
   *
   * Send only `lines` to add units to the order, or only `instead_of` to remove units. An exchange is no longer
   * possible once all units have been shipped or returned.
   *
   * Exchanges are accepted during the return window (60 days by default), and afterward while the order has unshipped
   * units of a tracked SKU. The new units need available stock and are checked against their SKU's policy. The
   * reservation's `returned` field lists the replaced units.
   *
   * To exchange a size of a limited product, set `within_limit_group`. The exchange then needs no purchase token, and
   * is allowed after `sale_ends_at`. Stock, pauses and limits still apply.
   *
   * **Idempotency.** An `Idempotency-Key` is required. Use a different key for each exchange on the reservation.
   *
   * After status 400, 404, 409, 410 or 412, fix the cause and use a **new** key. This operation saves a rejection under
   * its key, so the old key returns the same error even after you fix the cause. Validation errors and a few others are
   * not saved, but a new key works after those too. After status 401, 403, 429 or 5xx, or if you get no response, keep
   * the **same** key.
   *
   * **Replays.** A replay has the original response for the retention period (15 minutes by default) after the request.
   * It shows the current reservation after that period, or if the reservation has more than 32 lines.
   */
  exchange(id: string, request?: Omit<ExchangeRequest, 'id'>): Promise<Reservation>
  /**
   * Exchange units of a confirmed reservation.
   *
   * Replaces unshipped units of a confirmed reservation with other units, for example with another size. In one atomic
   * step, Stockade adds `lines` to the order and puts the `instead_of` units back in stock. If the exchange is
   * rejected, the reservation stays as it was.
   *
   * Send only `lines` to add units to the order, or only `instead_of` to remove units. An exchange is no longer
   * possible once all units have been shipped or returned.
   *
   * Exchanges are accepted during the return window (60 days by default), and afterward while the order has unshipped
   * units of a tracked SKU. The new units need available stock and are checked against their SKU's policy. The
   * reservation's `returned` field lists the replaced units.
   *
   * To exchange a size of a limited product, set `within_limit_group`. The exchange then needs no purchase token, and
   * is allowed after `sale_ends_at`. Stock, pauses and limits still apply.
   *
   * **Idempotency.** An `Idempotency-Key` is required. Use a different key for each exchange on the reservation.
   *
   * After status 400, 404, 409, 410 or 412, fix the cause and use a **new** key. This operation saves a rejection under
   * its key, so the old key returns the same error even after you fix the cause. Validation errors and a few others are
   * not saved, but a new key works after those too. After status 401, 403, 429 or 5xx, or if you get no response, keep
   * the **same** key.
   *
   * **Replays.** A replay has the original response for the retention period (15 minutes by default) after the request.
   * It shows the current reservation after that period, or if the reservation has more than 32 lines.
   */
  exchange(request: ExchangeRequest): Promise<Reservation>

  /**
   * Record a shipment.
   *
   * Records that units of a confirmed reservation have left the warehouse. The units are subtracted from the SKU's
   * `committed` and `on_hand`.
   *
   * Omit `lines` to ship all units that have not shipped yet. Send `lines` for a partial shipment. If you record a
   * shipment some time after it left, set `happened_at`. Otherwise, if you counted the SKU in between, the units are
   * subtracted from `on_hand` twice: once by the count and once by the shipment.
   *
   * If the whole order was canceled before, the request fails with `reservation-canceled`.
   *
   * `lines` is required in two cases:
   *
   * - The reservation still has backordered units.
   * - Stockade has purged the reservation after its return window. It still accepts the shipment if you list its units.
   *
   * When backordered units arrive, record the restock before the shipment. If you record the shipment first, the SKU
   * shows a shortfall until you record the restock.
   *
   * **Idempotency.** An `Idempotency-Key` is required with `lines`. The shipment number is a good key. Without `lines`,
   * a key is required only after a canceled shipment of the order. After a rejection, you can fix the cause and retry
   * with the same key.
   *
   * **Replays.** A replay has the original response for the retention period (15 minutes by default) after the request.
   * It shows the current reservation after that period, or if the reservation has more than 32 lines.
   */
  ship(id: string, request?: Omit<ShipRequest, 'id'>): Promise<Reservation | LateReturn>
  /**
   * Record a shipment.
   *
   * Records that units of a confirmed reservation have left the warehouse. The units are subtracted from the SKU's
   * `committed` and `on_hand`.
   *
   * Omit `lines` to ship all units that have not shipped yet. Send `lines` for a partial shipment. If you record a
   * shipment some time after it left, set `happened_at`. Otherwise, if you counted the SKU in between, the units are
   * subtracted from `on_hand` twice: once by the count and once by the shipment.
   *
   * If the whole order was canceled before, the request fails with `reservation-canceled`.
   *
   * `lines` is required in two cases:
   *
   * - The reservation still has backordered units.
   * - Stockade has purged the reservation after its return window. It still accepts the shipment if you list its units.
   *
   * When backordered units arrive, record the restock before the shipment. If you record the shipment first, the SKU
   * shows a shortfall until you record the restock.
   *
   * **Idempotency.** An `Idempotency-Key` is required with `lines`. The shipment number is a good key. Without `lines`,
   * a key is required only after a canceled shipment of the order. After a rejection, you can fix the cause and retry
   * with the same key.
   *
   * **Replays.** A replay has the original response for the retention period (15 minutes by default) after the request.
   * It shows the current reservation after that period, or if the reservation has more than 32 lines.
   */
  ship(request: ShipRequest): Promise<Reservation | LateReturn>

  /**
   * Cancel a shipment.
   *
   * Takes back a shipment while the order stays sold, for example after you void a shipping label or the carrier brings
   * the goods back. The units count as unshipped again, and are added to the SKU's `committed` and `on_hand`. They do
   * not become available. To refund the buyer, record a return instead.
   *
   * Omit `lines` to cancel the shipment of all units that have shipped and have not been returned. If you have not
   * recorded any shipment of the order yet, the request gets 400, and you can retry it with the same key.
   *
   * `happened_at` is required, so that an inventory count since then does not include the units twice. For a shipment
   * that never left the warehouse, send the time of the shipment. For a shipment that came back, send the time of its
   * arrival.
   *
   * To ship the units again, use a new `Idempotency-Key`. The key of the canceled shipment only replays that shipment.
   *
   * **Idempotency.** An `Idempotency-Key` is required. After a rejection, you can fix the cause and retry with the same
   * key.
   *
   * **Replays.** A replay has the original response for the retention period (15 minutes by default) after the request.
   * It shows the current reservation after that period, or if the reservation has more than 32 lines.
   */
  cancelShipment(id: string, request: Omit<CancelShipmentRequest, 'id'>): Promise<Reservation | LateReturn>
  /**
   * Cancel a shipment.
   *
   * Takes back a shipment while the order stays sold, for example after you void a shipping label or the carrier brings
   * the goods back. The units count as unshipped again, and are added to the SKU's `committed` and `on_hand`. They do
   * not become available. To refund the buyer, record a return instead.
   *
   * Omit `lines` to cancel the shipment of all units that have shipped and have not been returned. If you have not
   * recorded any shipment of the order yet, the request gets 400, and you can retry it with the same key.
   *
   * `happened_at` is required, so that an inventory count since then does not include the units twice. For a shipment
   * that never left the warehouse, send the time of the shipment. For a shipment that came back, send the time of its
   * arrival.
   *
   * To ship the units again, use a new `Idempotency-Key`. The key of the canceled shipment only replays that shipment.
   *
   * **Idempotency.** An `Idempotency-Key` is required. After a rejection, you can fix the cause and retry with the same
   * key.
   *
   * **Replays.** A replay has the original response for the retention period (15 minutes by default) after the request.
   * It shows the current reservation after that period, or if the reservation has more than 32 lines.
   */
  cancelShipment(request: CancelShipmentRequest): Promise<Reservation | LateReturn>

  /**
   * Record a return.
   *
   * Takes back units of a confirmed reservation. The units become available again and no longer count toward the
   * buyer's per-buyer limit. Use this operation both for goods that the buyer sends back and to cancel a confirmed
   * order before it ships.
   *
   * Omit `lines` to return all units that have not been returned yet. Send `lines` for a partial return. Set `from` to
   * say whether the units had shipped. Set `disposition` to `write_off` for units that cannot be sold again.
   *
   * With `from` but without `lines`, the return takes only the units of that kind. If units stay sold, the response has
   * a `warning`, and a later attempt needs a new key. If the buyer keeps a shipped, tracked unit, such a return from
   * `unshipped` leaves the untracked lines sold, such as a coupon.
   *
   * A return from `shipped` that precedes the report of its shipment gets 400, and you can retry it with the same key.
   *
   * To put shipped units into another SKU, such as another location, set `restock_sku` on their line, and send
   * `happened_at`. Stockade records the return first, and then restocks that SKU. If the request fails with a temporary
   * error or an unknown outcome, retry it with the same key and `happened_at` to complete both steps.
   *
   * Returns are accepted during the return window (60 days by default). The window starts at the confirmation. For a
   * pre-order, it starts when the last backordered unit arrives. Each shipment that you report for the reservation
   * restarts the window. After the window ends, record returned goods as a restock instead.
   *
   * An order with unshipped units of a tracked SKU outlasts its window, up to a limit of 250,000 such overdue orders
   * per shard. You can still return its unshipped units, which restarts the window.
   *
   * **Idempotency.** An `Idempotency-Key` is required with `lines`. The refund number is a good key. After a rejection,
   * you can fix the cause and retry with the same key. Without `lines`, a key is required if the request could be the
   * retry of an earlier return:
   *
   * - The request would take shipped units, and the order has had a return of shipped units.
   * - The request would take unshipped units, and the order has had both a return of unshipped units and a canceled
   *   shipment.
   *
   * **Replays.** A replay has the original response for the retention period (15 minutes by default) after the request.
   * It shows the current reservation after that period, or if the reservation has more than 32 lines.
   */
  return(id: string, request?: Omit<ReturnRequest, 'id'>): Promise<Reservation | LateReturn>
  /**
   * Record a return.
   *
   * Takes back units of a confirmed reservation. The units become available again and no longer count toward the
   * buyer's per-buyer limit. Use this operation both for goods that the buyer sends back and to cancel a confirmed
   * order before it ships.
   *
   * Omit `lines` to return all units that have not been returned yet. Send `lines` for a partial return. Set `from` to
   * say whether the units had shipped. Set `disposition` to `write_off` for units that cannot be sold again.
   *
   * With `from` but without `lines`, the return takes only the units of that kind. If units stay sold, the response has
   * a `warning`, and a later attempt needs a new key. If the buyer keeps a shipped, tracked unit, such a return from
   * `unshipped` leaves the untracked lines sold, such as a coupon.
   *
   * A return from `shipped` that precedes the report of its shipment gets 400, and you can retry it with the same key.
   *
   * To put shipped units into another SKU, such as another location, set `restock_sku` on their line, and send
   * `happened_at`. Stockade records the return first, and then restocks that SKU. If the request fails with a temporary
   * error or an unknown outcome, retry it with the same key and `happened_at` to complete both steps.
   *
   * Returns are accepted during the return window (60 days by default). The window starts at the confirmation. For a
   * pre-order, it starts when the last backordered unit arrives. Each shipment that you report for the reservation
   * restarts the window. After the window ends, record returned goods as a restock instead.
   *
   * An order with unshipped units of a tracked SKU outlasts its window, up to a limit of 250,000 such overdue orders
   * per shard. You can still return its unshipped units, which restarts the window.
   *
   * **Idempotency.** An `Idempotency-Key` is required with `lines`. The refund number is a good key. After a rejection,
   * you can fix the cause and retry with the same key. Without `lines`, a key is required if the request could be the
   * retry of an earlier return:
   *
   * - The request would take shipped units, and the order has had a return of shipped units.
   * - The request would take unshipped units, and the order has had both a return of unshipped units and a canceled
   *   shipment.
   *
   * **Replays.** A replay has the original response for the retention period (15 minutes by default) after the request.
   * It shows the current reservation after that period, or if the reservation has more than 32 lines.
   */
  return(request: ReturnRequest): Promise<Reservation | LateReturn>

  /**
   * Mark earlier sales of a SKU as shipped.
   *
   * Marks all units of the SKU that were sold before `sold_before` as shipped. Use this operation if you do not report
   * individual shipments. For example, call it once a day with the time of the last carrier pickup.
   *
   * Backordered units cannot have shipped before they arrived. The operation therefore skips a pre-order, including its
   * in-stock lines, unless all of its backordered units of every SKU arrived before `sold_before`. The reservation's
   * `ready_at` is the time when the last unit arrived.
   *
   * The operation emits `sku.shipped` and `shipment.by_time` events, but no events for the individual reservations. To
   * undo it, cancel the shipment of each order.
   *
   * **Idempotency.** A retry with the same key and `sold_before` changes nothing. The same key with another
   * `sold_before` is a new request. No key is needed if `sold_before` is in the past.
   *
   * **Replays.** A replay shows the current state of the SKU.
   */
  shipSku(sku: string, request: Omit<ShipSkuRequest, 'sku'>): Promise<SKU | SKUVersion>
  /**
   * Mark earlier sales of a SKU as shipped.
   *
   * Marks all units of the SKU that were sold before `sold_before` as shipped. Use this operation if you do not report
   * individual shipments. For example, call it once a day with the time of the last carrier pickup.
   *
   * Backordered units cannot have shipped before they arrived. The operation therefore skips a pre-order, including its
   * in-stock lines, unless all of its backordered units of every SKU arrived before `sold_before`. The reservation's
   * `ready_at` is the time when the last unit arrived.
   *
   * The operation emits `sku.shipped` and `shipment.by_time` events, but no events for the individual reservations. To
   * undo it, cancel the shipment of each order.
   *
   * **Idempotency.** A retry with the same key and `sold_before` changes nothing. The same key with another
   * `sold_before` is a new request. No key is needed if `sold_before` is in the past.
   *
   * **Replays.** A replay shows the current state of the SKU.
   */
  shipSku(request: ShipSkuRequest): Promise<SKU | SKUVersion>

  /**
   * Join the waitlist of a SKU.
   *
   * Adds a buyer to the SKU's waitlist. The response is a reservation in the `waiting` state, which has no units yet.
   * If units are already available, Stockade reserves them immediately.
   *
   * When units become available, Stockade offers them to the entries in order:
   *
   * 1. The entry changes to `reserved` for `ttl_seconds` (one day by default).
   * 2. Stockade emits a `reservation.offered` event. Use it to notify the buyer.
   * 3. You confirm the reservation as usual. If the offer expires first, the units go to the next entry.
   *
   * If the first entry needs more units than have arrived, Stockade withholds those units from sale for up to an hour.
   * The entry keeps waiting during that time. For example, the entry needs 5 units and only 3 arrive. If 2 more arrive
   * within the hour, the entry gets all 5. Otherwise, Stockade offers the 3 units to later entries. Stockade does not
   * withhold units for an entry that needs more than 20. Such an entry gets an offer only when all of its units are
   * available at once.
   *
   * No offers are made while the sale is paused or after it has ended.
   *
   * A waitlist has room for 10,000 entries, and an entry waits for up to 30 days. To leave the waitlist, cancel the
   * reservation.
   *
   * **Idempotency.** An `Idempotency-Key` is required. Keys are scoped to `buyer_id`. In a replay, `status` is
   * `waiting` until the entry has received its offer, and `reserved` afterward. Read `status_now` for the current
   * state. If the request is rejected, you can try again with the same key.
   *
   * **Replays.** A replay shows the current entry.
   */
  joinWaitlist(request: JoinWaitlistRequest): Promise<Reservation>

  /**
   * Get the availability of a SKU.
   *
   * Returns whether the SKU is on sale and how many units can be reserved. For a bundle, the result is the number of
   * complete bundles that its components allow.
   *
   * By default, the result can be stale by up to 50 ms. With `consistency=strong`, it reflects every change that was
   * acknowledged before the request, and `shards` lists the stock of each shard.
   *
   * Another buyer can reserve the units right after you read them. Only a reservation guarantees units.
   */
  availability(sku: string, request?: Omit<AvailabilityRequest, 'sku'>): Promise<Availability>
  /**
   * Get the availability of a SKU.
   *
   * Returns whether the SKU is on sale and how many units can be reserved. For a bundle, the result is the number of
   * complete bundles that its components allow.
   *
   * By default, the result can be stale by up to 50 ms. With `consistency=strong`, it reflects every change that was
   * acknowledged before the request, and `shards` lists the stock of each shard.
   *
   * Another buyer can reserve the units right after you read them. Only a reservation guarantees units.
   */
  availability(request: AvailabilityRequest): Promise<Availability>

  /**
   * List availability by SKU prefix.
   *
   * Returns the availability of all SKUs whose names start with `prefix`, sorted by name. Use this operation to show
   * all sizes of a product, or the products of a store.
   *
   * If the whole result fits on one page, `total` contains the sum over all SKUs.
   */
  listAvailability(request?: ListAvailabilityRequest): Promise<AvailabilityPage>

  /**
   * Get the availability of several SKUs.
   *
   * Returns the availability of up to 1,000 SKUs, for example for a category page. SKUs that do not exist are listed in
   * `unknown` and do not cause an error.
   *
   * This operation uses `POST` only to carry the list of SKUs. It changes nothing, so retries are safe.
   */
  availabilities(request: AvailabilitiesRequest): Promise<AvailabilityList>

  /**
   * Get the number of visitors to admit.
   *
   * Returns how many visitors your waiting room can admit for a SKU, assuming one unit per visitor.
   *
   * The number is in the response field `admit`. It does not account for visitors who are already in your shop but have
   * not reserved yet, so subtract those visitors yourself.
   *
   * The response field `more_later` is `false` when the sale has ended or all units are sold. The remaining visitors
   * can then stop waiting.
   *
   * The result can be stale by up to 50 ms.
   */
  admission(sku: string, request?: Omit<AdmissionRequest, 'sku'>): Promise<Admission>
  /**
   * Get the number of visitors to admit.
   *
   * Returns how many visitors your waiting room can admit for a SKU, assuming one unit per visitor.
   *
   * The number is in the response field `admit`. It does not account for visitors who are already in your shop but have
   * not reserved yet, so subtract those visitors yourself.
   *
   * The response field `more_later` is `false` when the sale has ended or all units are sold. The remaining visitors
   * can then stop waiting.
   *
   * The result can be stale by up to 50 ms.
   */
  admission(request: AdmissionRequest): Promise<Admission>

  /**
   * Create a purchase token.
   *
   * Creates a purchase token for a visitor whom your waiting room has admitted. Send the token as the `Idempotency-Key`
   * when you create the visitor's reservation. A SKU with `require_token` can be reserved only with a purchase token.
   *
   * The token is valid for one reservation or waitlist entry. A token for a `sku` admits the buyer to that SKU. A token
   * for a `limit_group` admits the buyer to every SKU of the group, also in a later change of the reservation. With
   * either token, the cart can also contain SKUs that do not have `require_token`. An API token with a SKU prefix
   * cannot create tokens for a `limit_group`.
   *
   * The reservation must have the same `buyer_id` as the token. A token without `buyer_id` is valid only for a
   * reservation without `buyer_id`.
   *
   * The token expires after 10 minutes by default. This lifetime is two thirds of the cluster's retention period
   * (`--retention`). A token does not set units aside.
   *
   * Replace a token that gets `purchase-token-required` or `idempotency-key-expired`, whatever the kind of the error. A
   * token that has expired, comes from another cluster or predates a restore never becomes valid.
   *
   * **Idempotency.** This operation does not use an idempotency key. Every call creates a new token that is valid for
   * another reservation, so give each visitor only one token.
   */
  createPurchaseToken(request: CreatePurchaseTokenRequest): Promise<PurchaseToken>

  /**
   * Yields the same events as `watch`, and also checkpoints.
   *
   * A checkpoint has only a `cursor`. The stream starts with one, and has one about every 15 seconds while it is idle.
   */
  events(request?: EventsRequest): AsyncGenerator<Event>

  /**
   * List SKUs.
   *
   * Lists SKUs with their policies, sorted by name. Use `prefix`, `search` and `filter` to narrow the list. If you set
   * more than one, a SKU must match all of them. If your API token is restricted to a SKU prefix, you must always set
   * `prefix`, and its value must start with the token's prefix.
   *
   * `search`, `filter` and `with=total` may have to scan all SKUs. Listing by `prefix` reads only the requested page.
   *
   * To export all matching SKUs as a stock file, send `Accept: text/csv`. For a spreadsheet, request an Excel workbook
   * instead, with `Accept: application/vnd.openxmlformats-officedocument.spreadsheetml.sheet`. You can edit the file
   * and import it again. An export ignores `limit`, `cursor`, `with` and `top`.
   */
  listSkus(request?: ListSkusRequest): Promise<SKUPage>

  /**
   * Get a SKU.
   *
   * Returns the SKU's policy, its stock levels summed over all shards, and its stock in each shard.
   *
   * The `ETag` header contains the version of the policy. Send it as `If-Match` to update or delete the SKU only if its
   * policy has not changed. Sales do not change the version.
   */
  getSku(sku: string, request?: Omit<GetSkuRequest, 'sku'>): Promise<SKU>
  /**
   * Get a SKU.
   *
   * Returns the SKU's policy, its stock levels summed over all shards, and its stock in each shard.
   *
   * The `ETag` header contains the version of the policy. Send it as `If-Match` to update or delete the SKU only if its
   * policy has not changed. Sales do not change the version.
   */
  getSku(request: GetSkuRequest): Promise<SKU>

  /**
   * Create or replace a SKU.
   *
   * Creates a SKU, or replaces the whole policy of an existing SKU.
   *
   * - To create a SKU, send `on_hand` with its initial stock, and `counted_at` if you know when that stock was counted.
   *   To create a bundle, send `components` instead. Add `If-None-Match: *` to make sure that no existing SKU is
   *   replaced.
   * - To replace a policy, omit `on_hand`. Every policy field that you omit is reset to its default. Send `If-Match` to
   *   confirm that, with the SKU's ETag or `*`. A paused SKU stays paused. To change only some fields, use `PATCH`.
   *
   * If the SKU already has the policy, the request succeeds, keeps `version` and `updated_at`, and emits no event.
   *
   * Without `If-Match`, a request that would reset a field by omitting it fails with `rules-dropped`. The code is
   * `sale-start-dropped` if the request would remove a future `sale_starts_at`, or a draw that has not ended.
   *
   * Stockade waits for all shards to apply a policy change. The response field `effective_at` is the time from which
   * the change is in effect on every shard. If some shards do not respond before the timeout, the request still
   * succeeds. The response then lists those shards in `pending_shards`, and has no `effective_at`. Those shards apply
   * the change as soon as they are reachable.
   *
   * **Idempotency.** An `Idempotency-Key` is optional. Without one, retrying a successful creation fails with
   * `sku-exists`, or with `precondition-failed` if you sent `If-None-Match`.
   *
   * After status 400, 404, 409, 410 or 412, fix the cause and use a **new** key. This operation saves a rejection under
   * its key, so the old key returns the same error even after you fix the cause. Validation errors and a few others are
   * not saved, but a new key works after those too. After status 401, 403, 429 or 5xx, or if you get no response, keep
   * the **same** key.
   *
   * **Replays.** A replay shows the current state of the SKU. If the request created the SKU, a replay returns 201
   * during the retention period (15 minutes by default), and 200 afterward.
   */
  putSku(sku: string, request?: Omit<PutSkuRequest, 'sku'>): Promise<SKU | SKUVersion>
  /**
   * Create or replace a SKU.
   *
   * Creates a SKU, or replaces the whole policy of an existing SKU.
   *
   * - To create a SKU, send `on_hand` with its initial stock, and `counted_at` if you know when that stock was counted.
   *   To create a bundle, send `components` instead. Add `If-None-Match: *` to make sure that no existing SKU is
   *   replaced.
   * - To replace a policy, omit `on_hand`. Every policy field that you omit is reset to its default. Send `If-Match` to
   *   confirm that, with the SKU's ETag or `*`. A paused SKU stays paused. To change only some fields, use `PATCH`.
   *
   * If the SKU already has the policy, the request succeeds, keeps `version` and `updated_at`, and emits no event.
   *
   * Without `If-Match`, a request that would reset a field by omitting it fails with `rules-dropped`. The code is
   * `sale-start-dropped` if the request would remove a future `sale_starts_at`, or a draw that has not ended.
   *
   * Stockade waits for all shards to apply a policy change. The response field `effective_at` is the time from which
   * the change is in effect on every shard. If some shards do not respond before the timeout, the request still
   * succeeds. The response then lists those shards in `pending_shards`, and has no `effective_at`. Those shards apply
   * the change as soon as they are reachable.
   *
   * **Idempotency.** An `Idempotency-Key` is optional. Without one, retrying a successful creation fails with
   * `sku-exists`, or with `precondition-failed` if you sent `If-None-Match`.
   *
   * After status 400, 404, 409, 410 or 412, fix the cause and use a **new** key. This operation saves a rejection under
   * its key, so the old key returns the same error even after you fix the cause. Validation errors and a few others are
   * not saved, but a new key works after those too. After status 401, 403, 429 or 5xx, or if you get no response, keep
   * the **same** key.
   *
   * **Replays.** A replay shows the current state of the SKU. If the request created the SKU, a replay returns 201
   * during the retention period (15 minutes by default), and 200 afterward.
   */
  putSku(request: PutSkuRequest): Promise<SKU | SKUVersion>

  /**
   * Update a SKU's policy.
   *
   * Changes individual fields of a SKU's policy. The body is a JSON merge patch (RFC 7396). Omitted fields keep their
   * values, and `null` resets a field to its default.
   *
   * Stockade applies the patch to the latest version of the policy, so concurrent changes to other fields are not lost.
   * A patch that changes nothing succeeds, keeps `version` and `updated_at`, and emits no event.
   *
   * Stockade waits for all shards to apply a policy change. The response field `effective_at` is the time from which
   * the change is in effect on every shard. If some shards do not respond before the timeout, the request still
   * succeeds. The response then lists those shards in `pending_shards`, and has no `effective_at`. Those shards apply
   * the change as soon as they are reachable.
   *
   * **Idempotency.** An `Idempotency-Key` is optional. A retry with the same key changes nothing, and succeeds even if
   * `If-Match` no longer matches. Without a key, a retry sets the same values again, even if another client has changed
   * them in between. Keys are scoped to the SKU. Use a new key for each change, and after a 409 error.
   *
   * **Replays.** A replay shows the current state of the SKU.
   */
  patchSku(sku: string, request?: Omit<PatchSkuRequest, 'sku'>): Promise<SKU | SKUVersion>
  /**
   * Update a SKU's policy.
   *
   * Changes individual fields of a SKU's policy. The body is a JSON merge patch (RFC 7396). Omitted fields keep their
   * values, and `null` resets a field to its default.
   *
   * Stockade applies the patch to the latest version of the policy, so concurrent changes to other fields are not lost.
   * A patch that changes nothing succeeds, keeps `version` and `updated_at`, and emits no event.
   *
   * Stockade waits for all shards to apply a policy change. The response field `effective_at` is the time from which
   * the change is in effect on every shard. If some shards do not respond before the timeout, the request still
   * succeeds. The response then lists those shards in `pending_shards`, and has no `effective_at`. Those shards apply
   * the change as soon as they are reachable.
   *
   * **Idempotency.** An `Idempotency-Key` is optional. A retry with the same key changes nothing, and succeeds even if
   * `If-Match` no longer matches. Without a key, a retry sets the same values again, even if another client has changed
   * them in between. Keys are scoped to the SKU. Use a new key for each change, and after a 409 error.
   *
   * **Replays.** A replay shows the current state of the SKU.
   */
  patchSku(request: PatchSkuRequest): Promise<SKU | SKUVersion>

  /**
   * Delete a SKU.
   *
   * Deletes a SKU and discards its remaining stock. If the SKU has a temporary allocation in `borrowed`, the unsold
   * units go back to its source. A SKU that you later create with the same name is unrelated to the deleted one. You
   * cannot rename a SKU.
   *
   * All of these conditions must hold:
   *
   * - The SKU is paused, or its sale has ended.
   * - No units are reserved.
   * - All sold units have shipped. If you have never reported a shipment of the SKU, `allow=sold-units` overrides this
   *   condition.
   * - The SKU is not a component of a bundle.
   *
   * An ended sale still accepts late confirmations, so Stockade pauses such a SKU before it deletes it. If the deletion
   * then fails, Stockade resumes the SKU, unless its sale was reopened in the meantime. Both steps raise the SKU's
   * version.
   *
   * **Idempotency.** No key is needed. Retrying a successful deletion returns 404. The deletion discards the keys that
   * are scoped to the SKU, except those of shipments by time and of resets.
   */
  deleteSku(sku: string, request?: Omit<DeleteSkuRequest, 'sku'>): Promise<void>
  /**
   * Delete a SKU.
   *
   * Deletes a SKU and discards its remaining stock. If the SKU has a temporary allocation in `borrowed`, the unsold
   * units go back to its source. A SKU that you later create with the same name is unrelated to the deleted one. You
   * cannot rename a SKU.
   *
   * All of these conditions must hold:
   *
   * - The SKU is paused, or its sale has ended.
   * - No units are reserved.
   * - All sold units have shipped. If you have never reported a shipment of the SKU, `allow=sold-units` overrides this
   *   condition.
   * - The SKU is not a component of a bundle.
   *
   * An ended sale still accepts late confirmations, so Stockade pauses such a SKU before it deletes it. If the deletion
   * then fails, Stockade resumes the SKU, unless its sale was reopened in the meantime. Both steps raise the SKU's
   * version.
   *
   * **Idempotency.** No key is needed. Retrying a successful deletion returns 404. The deletion discards the keys that
   * are scoped to the SKU, except those of shipments by time and of resets.
   */
  deleteSku(request: DeleteSkuRequest): Promise<void>

  /**
   * Get several SKUs.
   *
   * Returns the policies and stock levels of up to 1,000 SKUs. SKUs that do not exist are omitted.
   *
   * The stock levels of each SKU count every unit once, but different SKUs can be read at different times. For a
   * linearizable read, set `consistency=strong`.
   *
   * This operation uses `POST` only to carry the list of SKUs. It changes nothing, so retries are safe.
   */
  getSkus(request: GetSkusRequest): Promise<SKUList>

  /**
   * Pause the sale of a SKU.
   *
   * Stops new reservations of the SKU, which then fail with `sku-paused`. Open reservations can still be confirmed,
   * extended and canceled. The waitlist makes no offers during the pause.
   *
   * Stockade waits for all shards to apply a policy change. The response field `effective_at` is the time from which
   * the change is in effect on every shard. If some shards do not respond before the timeout, the request still
   * succeeds. The response then lists those shards in `pending_shards`, and has no `effective_at`. Those shards apply
   * the change as soon as they are reachable.
   *
   * **Idempotency.** Pausing a paused SKU returns 200. This operation ignores an idempotency key and `If-Match`, so a
   * retry pauses the SKU again if another client has resumed it in between. To prevent that, use `POST /v1/bulk` with a
   * key.
   */
  pause(sku: string, request?: Omit<PauseRequest, 'sku'>): Promise<SKU | SKUVersion>
  /**
   * Pause the sale of a SKU.
   *
   * Stops new reservations of the SKU, which then fail with `sku-paused`. Open reservations can still be confirmed,
   * extended and canceled. The waitlist makes no offers during the pause.
   *
   * Stockade waits for all shards to apply a policy change. The response field `effective_at` is the time from which
   * the change is in effect on every shard. If some shards do not respond before the timeout, the request still
   * succeeds. The response then lists those shards in `pending_shards`, and has no `effective_at`. Those shards apply
   * the change as soon as they are reachable.
   *
   * **Idempotency.** Pausing a paused SKU returns 200. This operation ignores an idempotency key and `If-Match`, so a
   * retry pauses the SKU again if another client has resumed it in between. To prevent that, use `POST /v1/bulk` with a
   * key.
   */
  pause(request: PauseRequest): Promise<SKU | SKUVersion>

  /**
   * Resume the sale of a SKU.
   *
   * Allows new reservations of a paused SKU. The SKU's sale window still applies. This operation does not end a
   * cluster-wide stop of all sales.
   *
   * Stockade waits for all shards to apply a policy change. The response field `effective_at` is the time from which
   * the change is in effect on every shard. If some shards do not respond before the timeout, the request still
   * succeeds. The response then lists those shards in `pending_shards`, and has no `effective_at`. Those shards apply
   * the change as soon as they are reachable.
   *
   * **Idempotency.** Resuming a SKU that is not paused returns 200. An `Idempotency-Key` is optional. A retry with the
   * same key changes nothing, and succeeds even if `If-Match` no longer matches. Without a key or `If-Match`, a retry
   * resumes the SKU again if another client has paused it in between. Keys are scoped to the SKU.
   *
   * **Replays.** A replay shows the current state of the SKU, which can be paused again.
   */
  resume(sku: string, request?: Omit<ResumeRequest, 'sku'>): Promise<SKU | SKUVersion>
  /**
   * Resume the sale of a SKU.
   *
   * Allows new reservations of a paused SKU. The SKU's sale window still applies. This operation does not end a
   * cluster-wide stop of all sales.
   *
   * Stockade waits for all shards to apply a policy change. The response field `effective_at` is the time from which
   * the change is in effect on every shard. If some shards do not respond before the timeout, the request still
   * succeeds. The response then lists those shards in `pending_shards`, and has no `effective_at`. Those shards apply
   * the change as soon as they are reachable.
   *
   * **Idempotency.** Resuming a SKU that is not paused returns 200. An `Idempotency-Key` is optional. A retry with the
   * same key changes nothing, and succeeds even if `If-Match` no longer matches. Without a key or `If-Match`, a retry
   * resumes the SKU again if another client has paused it in between. Keys are scoped to the SKU.
   *
   * **Replays.** A replay shows the current state of the SKU, which can be paused again.
   */
  resume(request: ResumeRequest): Promise<SKU | SKUVersion>

  /**
   * Restock a SKU.
   *
   * Adds received units to the SKU's stock. The units first cover any shortfall and backorders, and are then offered to
   * the waitlist and the wait queue. The remaining units become available.
   *
   * If you record a restock some time after it arrived, set `happened_at` to the time of arrival. If you have counted
   * the SKU since then, Stockade assumes that the count already included the units, and does not add them to `on_hand`
   * again. In that case, only the book inventory (`booked`) increases. The book inventory is the running total of all
   * reported stock movements.
   *
   * This operation serves live feeds, so it meets the objection `may-be-counted` only if the request has the parameter
   * `allow`. To check a delivery that a person enters, send `allow=none`.
   *
   * **Idempotency.** An `Idempotency-Key` is required. The delivery number is a good key. Keys are scoped to the SKU,
   * and are kept for the return window (60 days by default). After a rejection, you can fix the cause and retry with
   * the same key.
   *
   * The key identifies the delivery, in any letter case. A restock in a batch with that key, and an import with that
   * `delivery`, are the same delivery. A request with the same `quantity` is a replay, whatever its other fields.
   *
   * **Replays.** A replay shows the current state of the SKU.
   */
  restock(sku: string, request: Omit<RestockRequest, 'sku'>): Promise<SKU | SKUVersion>
  /**
   * Restock a SKU.
   *
   * Adds received units to the SKU's stock. The units first cover any shortfall and backorders, and are then offered to
   * the waitlist and the wait queue. The remaining units become available.
   *
   * If you record a restock some time after it arrived, set `happened_at` to the time of arrival. If you have counted
   * the SKU since then, Stockade assumes that the count already included the units, and does not add them to `on_hand`
   * again. In that case, only the book inventory (`booked`) increases. The book inventory is the running total of all
   * reported stock movements.
   *
   * This operation serves live feeds, so it meets the objection `may-be-counted` only if the request has the parameter
   * `allow`. To check a delivery that a person enters, send `allow=none`.
   *
   * **Idempotency.** An `Idempotency-Key` is required. The delivery number is a good key. Keys are scoped to the SKU,
   * and are kept for the return window (60 days by default). After a rejection, you can fix the cause and retry with
   * the same key.
   *
   * The key identifies the delivery, in any letter case. A restock in a batch with that key, and an import with that
   * `delivery`, are the same delivery. A request with the same `quantity` is a replay, whatever its other fields.
   *
   * **Replays.** A replay shows the current state of the SKU.
   */
  restock(request: RestockRequest): Promise<SKU | SKUVersion>

  /**
   * Adjust the stock of a SKU.
   *
   * Adds or removes a known number of units, for example to write off damaged goods. By default, a negative `delta` can
   * remove only available units that are physically in the warehouse. It cannot remove reserved units, committed units
   * or safety stock.
   *
   * To record a loss that has already happened, set `allow_negative`. If the loss exceeds the available stock, the
   * excess becomes a shortfall (`short`). The SKU then stops selling until incoming or released units cover the
   * shortfall.
   *
   * Do not use an adjustment to record a shipment or the result of an inventory count. Use `POST
   * /v1/reservations/{id}/ship` or `POST /v1/skus/{sku}/count` instead. Those operations account for concurrent sales.
   *
   * If you record an adjustment after the fact, set `happened_at` to the time when the stock changed. If you have
   * counted the SKU since then, Stockade assumes that the count already included the difference. The adjustment then
   * changes only the book inventory (`booked`), and leaves `on_hand` as it is.
   *
   * **Idempotency.** An `Idempotency-Key` is required. Keys are scoped to the SKU, and are kept for the return window
   * (60 days by default). After a rejection, you can fix the cause and retry with the same key. The retry of a loss is
   * a replay, whatever its `allow_negative`.
   *
   * **Replays.** A replay shows the current state of the SKU.
   */
  adjust(sku: string, request: Omit<AdjustRequest, 'sku'>): Promise<SKU | SKUVersion>
  /**
   * Adjust the stock of a SKU.
   *
   * Adds or removes a known number of units, for example to write off damaged goods. By default, a negative `delta` can
   * remove only available units that are physically in the warehouse. It cannot remove reserved units, committed units
   * or safety stock.
   *
   * To record a loss that has already happened, set `allow_negative`. If the loss exceeds the available stock, the
   * excess becomes a shortfall (`short`). The SKU then stops selling until incoming or released units cover the
   * shortfall.
   *
   * Do not use an adjustment to record a shipment or the result of an inventory count. Use `POST
   * /v1/reservations/{id}/ship` or `POST /v1/skus/{sku}/count` instead. Those operations account for concurrent sales.
   *
   * If you record an adjustment after the fact, set `happened_at` to the time when the stock changed. If you have
   * counted the SKU since then, Stockade assumes that the count already included the difference. The adjustment then
   * changes only the book inventory (`booked`), and leaves `on_hand` as it is.
   *
   * **Idempotency.** An `Idempotency-Key` is required. Keys are scoped to the SKU, and are kept for the return window
   * (60 days by default). After a rejection, you can fix the cause and retry with the same key. The retry of a loss is
   * a replay, whatever its `allow_negative`.
   *
   * **Replays.** A replay shows the current state of the SKU.
   */
  adjust(request: AdjustRequest): Promise<SKU | SKUVersion>

  /**
   * Record an inventory count.
   *
   * Corrects the SKU's stock to match a physical count. Count all units in the warehouse, including units that are
   * reserved, or sold and not yet shipped.
   *
   * Sales and shipments can continue during the count. Stockade sets `on_hand` to `counted`, plus the units received
   * since the count, minus the units shipped since the count. Stockade must know which stock movements came after the
   * count, so send one of these fields:
   *
   * - `counted_at` is the time of the count, up to three days ago. If Stockade already has a more recent count of the
   *   SKU, the request changes nothing.
   * - `booked` is the SKU's book inventory at the time of the count. Just before you count, report all outstanding
   *   restocks and shipments. Then read `booked` from `GET /v1/skus/{sku}`.
   *
   * Stockade assumes that sold units are in the warehouse until you report their shipment, so report your past
   * shipments before the first count. Until the cluster's first shipment of a single order, a SKU with sold units needs
   * a shipment report before you can count it. If nothing has shipped yet, call `POST /v1/skus/{sku}/ship` with a
   * `sold_before` that is earlier than the first sale. That call ships nothing. It tells Stockade that all sold units
   * are still in the warehouse.
   *
   * Do not alternate between `counted_at` and `booked` for the same SKU. A count with `booked` has no timestamp, so
   * Stockade cannot determine whether it is older or newer than a count with `counted_at`.
   *
   * A count can find fewer units than `reserved + committed + safety_stock`. No units are then available, and `short`
   * reports how many are missing. Existing reservations are not canceled. Units from later restocks and cancellations
   * cover this shortfall before any become available.
   *
   * **Idempotency.** An `Idempotency-Key` is required. The date of the count is a good key. Keys are scoped to the SKU,
   * and are kept for the return window (60 days by default). After a rejection, you can fix the cause and retry with
   * the same key.
   *
   * **Replays.** A replay shows the current state of the SKU.
   */
  count(sku: string, request: Omit<CountRequest, 'sku'>): Promise<SKU | SKUVersion>
  /**
   * Record an inventory count.
   *
   * Corrects the SKU's stock to match a physical count. Count all units in the warehouse, including units that are
   * reserved, or sold and not yet shipped.
   *
   * Sales and shipments can continue during the count. Stockade sets `on_hand` to `counted`, plus the units received
   * since the count, minus the units shipped since the count. Stockade must know which stock movements came after the
   * count, so send one of these fields:
   *
   * - `counted_at` is the time of the count, up to three days ago. If Stockade already has a more recent count of the
   *   SKU, the request changes nothing.
   * - `booked` is the SKU's book inventory at the time of the count. Just before you count, report all outstanding
   *   restocks and shipments. Then read `booked` from `GET /v1/skus/{sku}`.
   *
   * Stockade assumes that sold units are in the warehouse until you report their shipment, so report your past
   * shipments before the first count. Until the cluster's first shipment of a single order, a SKU with sold units needs
   * a shipment report before you can count it. If nothing has shipped yet, call `POST /v1/skus/{sku}/ship` with a
   * `sold_before` that is earlier than the first sale. That call ships nothing. It tells Stockade that all sold units
   * are still in the warehouse.
   *
   * Do not alternate between `counted_at` and `booked` for the same SKU. A count with `booked` has no timestamp, so
   * Stockade cannot determine whether it is older or newer than a count with `counted_at`.
   *
   * A count can find fewer units than `reserved + committed + safety_stock`. No units are then available, and `short`
   * reports how many are missing. Existing reservations are not canceled. Units from later restocks and cancellations
   * cover this shortfall before any become available.
   *
   * **Idempotency.** An `Idempotency-Key` is required. The date of the count is a good key. Keys are scoped to the SKU,
   * and are kept for the return window (60 days by default). After a rejection, you can fix the cause and retry with
   * the same key.
   *
   * **Replays.** A replay shows the current state of the SKU.
   */
  count(request: CountRequest): Promise<SKU | SKUVersion>

  /**
   * Records up to 1,000 inventory counts with one request.
   *
   * Returns one outcome for each item, in the order of the items. Check the `error` of every outcome, because the
   * method reports all failures there, even if the whole request fails.
   *
   * Each item is retried like a single call. If an item needs an `idempotency_key` and has none, the client generates
   * one for its own retries.
   */
  countsBatch(request: CountsBatchRequest): Promise<BatchOutcome<CountedSKU>[]>

  /**
   * Move units to another SKU.
   *
   * Moves units from this SKU to `to_sku`, whose stock is counted separately, for example to another location. Both
   * SKUs must exist. An inventory count of the source SKU must not include the moved units.
   *
   * Without `happened_at`, only available units can move. To record a move that has already happened, set
   * `happened_at`. Stockade then records the move even if it causes a shortfall. Each of the two SKUs compares the time
   * with its own last count, and keeps its `on_hand` if that count includes the move. If the target SKU is deleted
   * before the units reach it, they are written off.
   *
   * To share one shelf between sales channels, or to set units aside for a presale, use a quota instead.
   * `docs/selling/quotas.md` describes quotas.
   *
   * **Idempotency.** An `Idempotency-Key` is required. Keys are scoped to the source SKU. With `happened_at`, you can
   * fix the cause of a rejection and retry with the same key.
   *
   * Without `happened_at`, fix the cause of status 400, 404, 409, 410 or 412, and use a **new** key. This operation
   * saves a rejection under its key, so the old key returns the same error even after you fix the cause. Validation
   * errors and a few others are not saved, but a new key works after those too. After status 401, 403, 429 or 5xx, or
   * if you get no response, keep the **same** key.
   *
   * **Replays.** A replay shows the current state of the source SKU.
   */
  move(sku: string, request: Omit<MoveRequest, 'sku'>): Promise<SKU | SKUVersion>
  /**
   * Move units to another SKU.
   *
   * Moves units from this SKU to `to_sku`, whose stock is counted separately, for example to another location. Both
   * SKUs must exist. An inventory count of the source SKU must not include the moved units.
   *
   * Without `happened_at`, only available units can move. To record a move that has already happened, set
   * `happened_at`. Stockade then records the move even if it causes a shortfall. Each of the two SKUs compares the time
   * with its own last count, and keeps its `on_hand` if that count includes the move. If the target SKU is deleted
   * before the units reach it, they are written off.
   *
   * To share one shelf between sales channels, or to set units aside for a presale, use a quota instead.
   * `docs/selling/quotas.md` describes quotas.
   *
   * **Idempotency.** An `Idempotency-Key` is required. Keys are scoped to the source SKU. With `happened_at`, you can
   * fix the cause of a rejection and retry with the same key.
   *
   * Without `happened_at`, fix the cause of status 400, 404, 409, 410 or 412, and use a **new** key. This operation
   * saves a rejection under its key, so the old key returns the same error even after you fix the cause. Validation
   * errors and a few others are not saved, but a new key works after those too. After status 401, 403, 429 or 5xx, or
   * if you get no response, keep the **same** key.
   *
   * **Replays.** A replay shows the current state of the source SKU.
   */
  move(request: MoveRequest): Promise<SKU | SKUVersion>

  /**
   * Records up to 1,000 restocks, adjustments and moves that have already happened, with one request. A removal is
   * recorded even if it causes a shortfall.
   *
   * Returns one outcome for each item, in the order of the items. Check the `error` of every outcome, because the
   * method reports all failures there, even if the whole request fails.
   *
   * Each item is retried like a single call. If an item needs an `idempotency_key` and has none, the client generates
   * one for its own retries.
   */
  movementsBatch(request: MovementsBatchRequest): Promise<BatchOutcome<MovementResult>[]>

  /**
   * Change SKUs in bulk.
   *
   * Applies one action to many SKUs. Select the SKUs in exactly one of these ways:
   *
   * - List their names in `skus`.
   * - Set any combination of `prefix`, `search` and `filter`.
   * - Set `all` to `true`.
   *
   * Then set exactly one action:
   *
   * - `paused` pauses or resumes each SKU. A pause whose `prefix` or `search` matches no SKU gets 400, unless `expect`
   *   is 0.
   * - `rules` updates the policy of each SKU.
   * - `delta` adds units to each SKU or removes units from it.
   * - `sold_before` marks earlier sales as shipped. It skips bundles, but rejects a bundle in `skus` whose components
   *   are not selected too.
   * - `delete` deletes each SKU, under the conditions of `DELETE /v1/skus/{sku}`.
   *
   * `paused`, `rules`, `delta` and `delete` require the `staff` role. Only `sold_before` is allowed with the `stock`
   * role.
   *
   * To check the selection first, send the request with `dry_run=1`. The response gives the number of selected SKUs in
   * `total`. Send that number in the `expect` field of the real request, so that the request fails if the number has
   * changed.
   *
   * An objection rejects the whole change with status 409, before any SKU is changed. If a selected SKU cannot be read,
   * the whole change gets 503, unless it is an emergency action. Otherwise, a bulk change is not a transaction. Each
   * SKU is changed or rejected separately, so check `refused` and `reasons` in the response. Concurrent edits never
   * defeat a pause, and a change of `sale_starts_at` or `sale_ends_at` retries against them for 30 seconds. The node
   * completes the change even if the client disconnects. The audit log records the change as one entry.
   *
   * To undo the change, send its `id` to `POST /v1/bulk/undo`. A change with `sold_before` or `delete` cannot be
   * undone.
   *
   * **Idempotency.** An `Idempotency-Key` is required with `delta` and optional otherwise. The key becomes the `id` of
   * the change, and is not shared with single restocks or imports. The cluster stores the selection and the progress of
   * the change. If the node fails, or if `retryable` is not zero, send the same request with the same key to any node.
   * The retry continues with the original selection and ignores `expect`. A retry of a finished change returns the
   * original counts and changes nothing. Use a new key for each new change. You also need a new key to apply a change
   * again after you have undone it.
   */
  changeSkus(request: ChangeSkusRequest): Promise<BulkResult>

  /**
   * Undo a bulk change or an import.
   *
   * Reverts a bulk change or an import from the last 60 days. Each SKU gets back its earlier policy, pause state or
   * stock. A change with `sold_before` or `delete` cannot be undone.
   *
   * An undo can put units on sale immediately. Send it with `dry_run=1` first, and check `goes_on_sale`.
   *
   * An undo does not overwrite later activity. It leaves a SKU unchanged in these cases:
   *
   * - The bulk change updated a policy field, and someone changed that field again afterward.
   * - The bulk change paused or resumed the SKU, and someone paused or resumed it again afterward.
   * - The bulk change added or removed units, the SKU has been counted since, and either the change or the count had no
   *   time.
   * - The SKU was deleted and created again.
   *
   * The undo of a movement with `happened_at` changes `on_hand` only if no count includes that movement.
   *
   * An undo removes added units even if buyers have taken some of them. Those units become a shortfall, which the
   * response reports in `shortfall`. Pre-orders that are ready stay ready, so check `ready_preorder_skus`.
   *
   * The undo of an import also deletes the SKUs that the import created. A SKU that has reservations, sales or later
   * stock changes is paused instead, and counts as rejected. The units of its delivery are still removed.
   *
   * You can also undo a change that was interrupted or is still running. The undo stops that change. The undo is
   * complete if `refused` is zero.
   *
   * **Idempotency.** No key is needed. A retry reverts only the SKUs that have not been reverted yet.
   */
  undoChange(request: UndoChangeRequest): Promise<BulkResult>

  /**
   * Get a buyer's limit usage.
   *
   * Returns how many units count toward the SKU's `max_per_buyer` for this buyer. These are the units that the buyer
   * has reserved, is waiting for on the waitlist, or has bought and not returned. If the SKU has a `limit_group`, the
   * number covers all SKUs in the group.
   *
   * The read is strongly consistent.
   */
  getBuyer(sku: string, request: Omit<GetBuyerRequest, 'sku'>): Promise<Buyer>
  /**
   * Get a buyer's limit usage.
   *
   * Returns how many units count toward the SKU's `max_per_buyer` for this buyer. These are the units that the buyer
   * has reserved, is waiting for on the waitlist, or has bought and not returned. If the SKU has a `limit_group`, the
   * number covers all SKUs in the group.
   *
   * The read is strongly consistent.
   */
  getBuyer(request: GetBuyerRequest): Promise<Buyer>

  /**
   * Reset a buyer's limit usage.
   *
   * Resets the buyer's usage of the SKU's `max_per_buyer` to zero. If the SKU has a `limit_group`, the reset covers all
   * SKUs in the group. The buyer's existing reservations and purchases stay valid, but no longer count toward the
   * limit. An existing waitlist entry counts again when it receives an offer. If the offer would exceed the limit,
   * Stockade cancels the entry instead. If the entry was created before a cluster split, Stockade can cancel it at its
   * turn even within the limit. The buyer can then join again.
   *
   * **Idempotency.** An `Idempotency-Key` is optional, but without one a retry also resets any usage since the first
   * request. Keys are scoped to the SKU and the buyer.
   */
  resetBuyer(sku: string, request: Omit<ResetBuyerRequest, 'sku'>): Promise<void>
  /**
   * Reset a buyer's limit usage.
   *
   * Resets the buyer's usage of the SKU's `max_per_buyer` to zero. If the SKU has a `limit_group`, the reset covers all
   * SKUs in the group. The buyer's existing reservations and purchases stay valid, but no longer count toward the
   * limit. An existing waitlist entry counts again when it receives an offer. If the offer would exceed the limit,
   * Stockade cancels the entry instead. If the entry was created before a cluster split, Stockade can cancel it at its
   * turn even within the limit. The buyer can then join again.
   *
   * **Idempotency.** An `Idempotency-Key` is optional, but without one a retry also resets any usage since the first
   * request. Keys are scoped to the SKU and the buyer.
   */
  resetBuyer(request: ResetBuyerRequest): Promise<void>

  /**
   * Reset the limit usage of all buyers.
   *
   * Resets every buyer's usage of the SKU's `max_per_buyer` to zero, for example before the next drop. If the SKU has a
   * `limit_group`, the reset covers all SKUs in the group, and needs an API token without a SKU prefix. Existing
   * reservations and purchases stay valid, but no longer count toward the limit. An existing waitlist entry counts
   * again when it receives an offer. If the offer would exceed the limit, Stockade cancels the entry instead.
   *
   * The response normally has `effective_at`. If a shard is still applying a new limit or another policy change when
   * the timeout ends, the response lists that shard in `pending_shards` instead.
   *
   * **Idempotency.** An `Idempotency-Key` is required. After a 504 error, some shards may not have applied the reset.
   * Retry with the same key to complete it.
   */
  resetBuyers(sku: string, request?: Omit<ResetBuyersRequest, 'sku'>): Promise<ResetBuyers>
  /**
   * Reset the limit usage of all buyers.
   *
   * Resets every buyer's usage of the SKU's `max_per_buyer` to zero, for example before the next drop. If the SKU has a
   * `limit_group`, the reset covers all SKUs in the group, and needs an API token without a SKU prefix. Existing
   * reservations and purchases stay valid, but no longer count toward the limit. An existing waitlist entry counts
   * again when it receives an offer. If the offer would exceed the limit, Stockade cancels the entry instead.
   *
   * The response normally has `effective_at`. If a shard is still applying a new limit or another policy change when
   * the timeout ends, the response lists that shard in `pending_shards` instead.
   *
   * **Idempotency.** An `Idempotency-Key` is required. After a 504 error, some shards may not have applied the reset.
   * Retry with the same key to complete it.
   */
  resetBuyers(request: ResetBuyersRequest): Promise<ResetBuyers>

  /**
   * Clear the waitlist of a SKU.
   *
   * Cancels all entries on the SKU's waitlist, for example before the next drop. Stockade emits a
   * `reservation.unlisted` event for each entry. Entries that have already received an offer keep their units. The
   * waitlists of other SKUs in the same `limit_group` do not change.
   *
   * The response normally has `effective_at`. If a shard has not acknowledged the cancellations when the timeout ends,
   * the response lists that shard in `pending_shards` instead. Its entries receive no offer, but have the status
   * `waiting` until the shard is reachable.
   *
   * **Idempotency.** An `Idempotency-Key` is required. After a 504 error, some entries may remain. Retry with the same
   * key to cancel them.
   */
  clearWaitlist(sku: string, request?: Omit<ClearWaitlistRequest, 'sku'>): Promise<ClearedWaitlist>
  /**
   * Clear the waitlist of a SKU.
   *
   * Cancels all entries on the SKU's waitlist, for example before the next drop. Stockade emits a
   * `reservation.unlisted` event for each entry. Entries that have already received an offer keep their units. The
   * waitlists of other SKUs in the same `limit_group` do not change.
   *
   * The response normally has `effective_at`. If a shard has not acknowledged the cancellations when the timeout ends,
   * the response lists that shard in `pending_shards` instead. Its entries receive no offer, but have the status
   * `waiting` until the shard is reachable.
   *
   * **Idempotency.** An `Idempotency-Key` is required. After a 504 error, some entries may remain. Retry with the same
   * key to cancel them.
   */
  clearWaitlist(request: ClearWaitlistRequest): Promise<ClearedWaitlist>

  /**
   * Erase a buyer's personal data.
   *
   * Removes a `buyer_id` from reservations, sales records, per-buyer limits, retained events and the audit log.
   * Stockade emits a `buyer.erased` event so that your own systems can erase the buyer too.
   *
   * The buyer must have no open reservations or waitlist entries. Confirmed orders stay confirmed and can still be
   * shipped and returned. The buyer's limit usage restarts at zero. The `reference` of a reservation is not erased.
   *
   * The ID remains in existing backups, in log files and in exported events. It also remains in the nodes' data
   * directories until the data there is compacted or overwritten.
   *
   * **Idempotency.** No key is needed, and retries are safe. Retry after a 503 or 504 error, because the erasure is not
   * complete. Unlike in other operations, a 503 error can mean that some shards have already erased the buyer. The
   * response field `silent` lists nodes that did not respond. If it lists any, retry when they are reachable again.
   */
  eraseBuyer(request: EraseBuyerRequest): Promise<ErasedBuyer>

  /**
   * List sales totals by SKU.
   *
   * Returns how many units of each SKU were reserved, sold, released and returned in a period. It also reports how many
   * requests were rejected. The result includes only SKUs with reservation activity or missed demand in the period. The
   * default period is the last 24 hours.
   *
   * A page can have fewer than `limit` entries even if more pages follow. Continue until `next_cursor` is `null`. The
   * report is complete if `gaps` is empty on every page, and `silent` names at most one node. Data older than a day has
   * a resolution of one minute, and a minute counts if it starts within the period.
   *
   * The totals include cart changes, partial confirms and exchanges. An exchange counts as a return of the old units,
   * and as a reservation and a sale of the new units. Returns do not reduce `sold`, so the net sales are `sold` minus
   * `returned`.
   *
   * To export the whole report as an Excel workbook, send `Accept:
   * application/vnd.openxmlformats-officedocument.spreadsheetml.sheet`. An export ignores `limit` and `cursor`, and can
   * take up to 16 times as long while a node reserves 100 or more units per second. If the report is incomplete, its
   * last row is a warning.
   */
  listSales(request?: ListSalesRequest): Promise<SalesPage>

  /**
   * Get the history of a SKU.
   *
   * Returns a time series of the SKU's sales and stock levels, together with the audit log entries of the same period.
   * The default period is the last 24 hours.
   *
   * Stockade keeps per-second data for one day and per-minute data for 60 days. The data lags by about 10 seconds.
   *
   * The totals include cart changes, partial confirms and exchanges. An exchange counts as a return of the old units,
   * and as a reservation and a sale of the new units. Returns do not reduce `sold`, so the net sales are `sold` minus
   * `returned`.
   *
   * The period is divided into intervals of `step` seconds. An interval that has only restocks, shipments or other
   * stock movements has its row in `stock_changes` instead of `data`. The stock levels are approximate, because each
   * shard reports them separately. For the exact current levels, use `GET /v1/skus/{sku}` with `consistency=strong`.
   *
   * To export the rows of `data` as an Excel workbook, send `Accept:
   * application/vnd.openxmlformats-officedocument.spreadsheetml.sheet`.
   */
  getHistory(sku: string, request?: Omit<GetHistoryRequest, 'sku'>): Promise<History>
  /**
   * Get the history of a SKU.
   *
   * Returns a time series of the SKU's sales and stock levels, together with the audit log entries of the same period.
   * The default period is the last 24 hours.
   *
   * Stockade keeps per-second data for one day and per-minute data for 60 days. The data lags by about 10 seconds.
   *
   * The totals include cart changes, partial confirms and exchanges. An exchange counts as a return of the old units,
   * and as a reservation and a sale of the new units. Returns do not reduce `sold`, so the net sales are `sold` minus
   * `returned`.
   *
   * The period is divided into intervals of `step` seconds. An interval that has only restocks, shipments or other
   * stock movements has its row in `stock_changes` instead of `data`. The stock levels are approximate, because each
   * shard reports them separately. For the exact current levels, use `GET /v1/skus/{sku}` with `consistency=strong`.
   *
   * To export the rows of `data` as an Excel workbook, send `Accept:
   * application/vnd.openxmlformats-officedocument.spreadsheetml.sheet`.
   */
  getHistory(request: GetHistoryRequest): Promise<History>

  /**
   * List audit log entries.
   *
   * Lists the administrative changes of the last 60 days, newest first. Each entry records who made the change and the
   * values before and after it. The audit log is not restored from backups.
   *
   * `before` and `after` never include another caller's change. A value is omitted if a concurrent change hides it,
   * which is common while several callers change the stock of one SKU. The `detail` still has the request's own
   * quantity. A PUT whose previous values are hidden has only the old `version` in `before`, and its whole policy in
   * `after`. A PUT or PATCH that timed out, and the replay of a PUT, have the request's body in `detail`.
   *
   * The audit log covers changes that require the `stock`, `staff` or `admin` role, and backup downloads. It does not
   * cover rejected requests or ordinary reservation requests. The operations `node_down` and `node_up` record that a
   * node has disconnected or connected, and have an empty `who`.
   *
   * In a list for one SKU, an import has the old and the new `on_hand`, and the settings that it applied. The old
   * `on_hand` is that of the start of the import. If those values do not show a delivery, for example because a count
   * includes it, `after` has its quantity as `received`. A batch of counts has only the new `on_hand`. An inventory
   * count that you send through the API is also listed if it confirms the stock.
   *
   * The `detail` of a request for many SKUs describes the whole request, such as its `delta`. It also has these fields:
   *
   * - `changed` is the number of changed SKUs, and `skus` names the first 100. An import also gives the number of
   *   created SKUs, and has `inventory_count` if it is a count.
   * - `refused` is the number of rejected SKUs. It omits the rows that `stockade sku import` rejected without sending
   *   them.
   * - `outcome_unknown` is the number of SKUs that timed out, and may or may not have been changed. They count in
   *   `refused`. In the list for such a SKU, the entry has `unknown`, and no `before` or `after`.
   * - `replayed_skus` is the number of changed SKUs that an earlier attempt had already changed.
   * - `id` is the ID for an undo. Entries with the same ID are attempts of one change, which was applied to each SKU
   *   only once.
   *
   * An API token with a SKU prefix cannot use this operation.
   *
   * To export all selected entries as an Excel workbook, send `Accept:
   * application/vnd.openxmlformats-officedocument.spreadsheetml.sheet`. An export ignores `limit` and `cursor`.
   */
  listNotes(request?: ListNotesRequest): Promise<Notes>

  /** Yields events as they happen, and resumes on another node if a node fails. Checkpoints are omitted. */
  watch(request?: EventsRequest): AsyncGenerator<TypedEvent & { cursor: string }>
}

/** What an error means for an order. */
export type ErrorKind = NonNullable<Problem['kind']>

/** The error of a failed call or webhook verification. */
export class StockadeError extends Error {
  /**
   * What the error means for an order. Only `rejected` may end the order. After `temporary` or `unknown`, repeat the call
   * later with the same key. After `invalid`, correct the request, token, address or cluster first.
   */
  kind: ErrorKind
  /** The machine-readable error code. It is undefined if Stockade sent no error response. */
  code?: ProblemCode
  /** The problem document of the last response, if Stockade sent one. */
  problem?: Problem
  /**
   * Whether the request may have taken effect. If so, repeat the call with the same key to learn the outcome.
   * Otherwise, this call changed nothing.
   */
  unknown: boolean
  /** The idempotency key that was sent. */
  key?: string
  /** The Request-Id of the last response. Use it to find the request in the node's log. */
  requestId?: string | undefined
}

/**
 * Returns a new idempotency key, which is a UUIDv7.
 *
 * Store the key before you send the request, so that you can retry after a crash. By default, Stockade retains
 * the key of a sale or stock movement for 60 days, and of a canceled or expired reservation for 15 minutes.
 */
export function newKey(): string

/**
 * Verifies a webhook request and returns its event.
 *
 * Throws a StockadeError if the secret is invalid, a header is missing, the signature is wrong, or the
 * timestamp differs from the local clock by more than five minutes.
 *
 * @param secret The webhook secret, which starts with `whsec_`.
 * @param headers The request headers.
 * @param body The raw request body, before any JSON parsing.
 */
export function webhookEvent(secret: string, headers: Headers | Record<string, string | string[] | undefined>, body: string | Uint8Array): Promise<Event & TypedEvent>

/** Generates a random webhook secret, for use with `stockade events --secrets` and webhookEvent. */
export function newWebhookSecret(): string

/** Returns the headers of a signed webhook request with the given body. Use it to test your webhook handler. */
export function signWebhook(secret: string, body: string): Promise<Record<string, string>>
