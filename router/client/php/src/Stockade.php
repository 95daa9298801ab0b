<?php

// Generated from openapi.json. Do not edit. To update, run: go generate ./router/client

declare(strict_types=1);

namespace Stockade;

/**
 * A client for the Stockade API.
 *
 * Connect to the data port (8400) for reservations, availability and events. Connect to the admin port (8401) to
 * manage SKUs and stock. Calls are retried automatically, with the same idempotency key.
 *
 * Pass the headers Idempotency-Key, If-Match and If-None-Match as key, if_match and if_none_match.
 *
 * Pass the fields of a request as named arguments: $stockade->reserve(sku: 'demo', quantity: 1)
 *
 * @phpstan-type Action array{op: 'confirm' | 'cancel' | 'extend' | 'change' | 'exchange' | 'return' | 'ship' | 'cancel_shipment', id: string, lines?: list<ActionLine>, instead_of?: list<Line>, buyer_id?: string, reference?: string, ttl_seconds?: int, revision?: int, idempotency_key?: string, from?: 'unshipped' | 'shipped', disposition?: 'resell' | 'write_off', happened_at?: string, within_limit_group?: bool}
 * @phpstan-type ActionLine array{sku?: string, any_of?: list<string>, quantity: int, split?: bool, at_least?: int, restock_sku?: string}
 * @phpstan-type Admission array{sku: string, admit: int, more_later: bool, as_of: string}
 * @phpstan-type Availability array{sku: string, status: 'paused' | 'not_open' | 'ended' | 'sold_out' | 'on_sale', available: int, in_stock: int, sold_out: bool, may_return: bool, waiting?: int, opens_at?: string, draw_ends_at?: string, ends_at?: string, expected_at?: string, as_of: string, shards?: list<AvailabilityShard>, tracked?: bool}
 * @phpstan-type AvailabilityList array{data: list<Availability>, unknown: list<string>, total: AvailabilityTotal}
 * @phpstan-type AvailabilityPage array{data: list<Availability>, next_cursor: string | null, total?: AvailabilityTotal}
 * @phpstan-type AvailabilityShard array{shard: int, applied: int, available: int, in_transit: int, waiting: int}
 * @phpstan-type AvailabilityTotal array{available: int, in_stock: int}
 * @phpstan-type Borrowed array{from: string, quantity: int, back_at: string}
 * @phpstan-type Bucket array{shard: int, available: int, reserved: int, committed: int}
 * @phpstan-type BulkReason array{code: ProblemCode, sku: string, detail: string, count: int}
 * @phpstan-type BulkRejection array{sku: string, code: ProblemCode, detail: string, needs_pause?: bool, unshipped_units?: int}
 * @phpstan-type BulkResult array{id?: string, done: bool, total: int, changed: int, same: int, refused: int, retryable?: int, skus: list<string>, reasons: list<BulkReason>, rejected?: list<BulkRejection>, deleted?: int, paused?: int, partly_reverted?: int, shortfall?: int, ready_preorder_skus?: list<string>, goes_on_sale?: GoesOnSale, shipments?: ShipmentReport, included_in_count?: int, warning?: string, objections?: list<Objection>, unchecked?: bool, divergence?: string, side_effects?: SideEffects, old_waitlist?: string, old_waitlist_skus?: list<string>, interrupted_draws?: list<string>, waitlist_entries?: int, pending_shards?: list<int>, last_count?: LastCount, unshipped_units?: int}
 * @phpstan-type Buyer array{sku: string, buyer_id: string, counted: int, max_per_buyer: int}
 * @phpstan-type CartLine array{sku?: string, any_of?: list<string>, quantity: int, split?: bool, at_least?: int}
 * @phpstan-type ClearedWaitlist array{sku: string, canceled: int, effective_at?: string, pending_shards?: list<int>, warning?: string}
 * @phpstan-type Component array{sku: string, quantity: int}
 * @phpstan-type CountItem array{sku: string, idempotency_key?: string, counted: int, counted_at?: string, booked?: int, reason?: string}
 * @phpstan-type CountedSKU array{sku: string, version: int, on_hand: int, booked: int, short: int}
 * @phpstan-type ErasedBuyer array{erased: int, silent: list<string>}
 * @phpstan-type Event array{cursor?: string, id?: string, type?: 'reservation.reserved' | 'reservation.confirmed' | 'reservation.canceled' | 'reservation.expired' | 'reservation.extended' | 'reservation.changed' | 'reservation.returned' | 'reservation.returned_late' | 'reservation.shipped' | 'reservation.shipped_late' | 'reservation.shipment_canceled' | 'reservation.ready' | 'reservation.exchanged' | 'reservation.waiting' | 'reservation.offered' | 'reservation.unlisted' | 'reservation.present' | 'buyer.erased' | 'sku.created' | 'sku.changed' | 'sku.restocked' | 'sku.adjusted' | 'sku.shipped' | 'shipment.by_time' | 'sku.counted' | 'sku.deleted' | 'sku.low' | 'sku.sold_out' | 'sku.back' | 'sku.moved' | 'sku.present', timestamp?: string, data?: EventData, truncated?: bool, behind_since?: string, stalled?: bool}
 * @phpstan-type EventData array{reservation?: Reservation | LateReturn, receipt?: array<string, mixed>, sku?: SKUSummary, buyer_id?: string, change?: int, left?: int, reference?: string, shipment?: ShipmentByTime, from_receipt?: bool, first_id?: string, from_backup?: bool}
 * @phpstan-type FieldConflict array{field: string, exported: string, current: string, edited: string}
 * @phpstan-type FieldError array{pointer?: string, column?: string, header?: string, parameter?: string, detail: string, hint?: Hint}
 * @phpstan-type GoesOnSale array{skus: int, units: int, examples: list<UnitsOnSale>}
 * @phpstan-type HeldLine array{sku: string, quantity: int}
 * @phpstan-type Hint array{options: list<HintOption>}
 * @phpstan-type HintOption array{name: string, value: string}
 * @phpstan-type History array{sku: string, since: string, until: string, step_seconds: int, estimated_missed_demand?: int, sold_out_at?: string, deleted?: bool, data: list<HistoryRow>, stock_changes?: list<HistoryRow>, notes: list<Note>, silent: list<string>, tracked?: bool, gaps?: list<Period>}
 * @phpstan-type HistoryRow array{at: string, held: int, sold: int, freed: int, returned: int, answers: array<string, mixed>, missed_demand?: int, on_hand: int, available: int, reserved: int, committed: int}
 * @phpstan-type ImportColumn array{heading: string, field?: string, example?: string}
 * @phpstan-type ImportOption array{value: string, result?: string}
 * @phpstan-type ImportPart array{parameter: string, value: string, reason: string, asked?: bool, doubtful?: bool, options?: list<ImportOption>}
 * @phpstan-type ImportReading array{parts?: list<ImportPart>, columns?: list<ImportColumn>}
 * @phpstan-type LastCount array{sku: string, counted_at: string}
 * @phpstan-type LateReturn array{id: string, status: 'confirmed', lines: list<HeldLine>, shipped?: list<HeldLine>, returned?: list<HeldLine>, warning?: string}
 * @phpstan-type Line array{sku: string, quantity: int}
 * @phpstan-type Movement array{op: 'restock' | 'adjust' | 'move', sku: string, idempotency_key?: string, happened_at: string, quantity?: int, reference?: string, delta?: int, reason?: string, to_sku?: string}
 * @phpstan-type MovementResult array{status: int, replayed?: bool, warning?: string, problem?: Problem}
 * @phpstan-type Note array{at: string, operation: string, target: array<string, mixed>, who: string, request_id: string, before?: array<string, mixed>, after?: array<string, mixed>, detail?: array<string, mixed>, unknown?: bool, replayed?: bool, sku_uncertain?: bool}
 * @phpstan-type Notes array{data: list<Note>, next_cursor: string | null, silent: list<string>}
 * @phpstan-type Objection array{code: ProblemCode, detail: string, count?: int, skus?: list<string>, hint?: Hint, conflicts?: list<FieldConflict>}
 * @phpstan-type Period array{since: string, until: string}
 * @phpstan-type Problem array{type: string, title: string, status: int, summary?: string, detail: string, code: ProblemCode, retryable: bool, kind?: 'rejected' | 'temporary' | 'unknown' | 'invalid', sku?: string, requested?: int, available?: int, limit?: int, opens_at?: string, shard?: int, since?: string, reservation?: Reservation, errors?: list<FieldError>, shortages?: list<Shortage>, shards?: list<ShardReadiness>, reading?: ImportReading, hint?: Hint, objections?: list<Objection>, recovery_cursor?: string}
 * @phpstan-type ProblemCode 'idempotency-key-reused'|'idempotency-key-expired'|'sales-not-stopped'|'reservation-not-found'|'reservation-canceled'|'reservation-confirmed'|'reservation-waiting'|'reservation-not-confirmed'|'return-period-over'|'lines-exceed-reservation'|'idempotency-key-required'|'from-required'|'reservation-backordered'|'reservation-shipped'|'reservation-full'|'reservation-expired'|'sku-not-found'|'precondition-failed'|'sku-untracked'|'booked-too-high'|'count-too-old'|'sku-exists'|'sku-tracking-fixed'|'sku-on-sale'|'purchase-token-required'|'buyer-required'|'sku-paused'|'sale-not-open'|'quantity-limit-exceeded'|'ttl-limit-exceeded'|'buyer-limit-exceeded'|'buyer-counted-elsewhere'|'waitlist-full'|'sku-has-components'|'insufficient-stock'|'below-reserved'|'buyer-has-reservations'|'start-in-past'|'interrupted-draw'|'old-waitlist'|'sold-units'|'similar-limit-group'|'unknown-exclusion'|'missing-orders'|'may-be-counted'|'count-creates-sku'|'emptied-start'|'empties-catalog'|'similar-sku'|'changed-since-export'|'all-skus'|'invalid-request'|'path-not-found'|'shipping-unknown'|'sku-is-component'|'sale-start-dropped'|'rules-dropped'|'events-compacted'|'method-not-allowed'|'cross-origin-refused'|'unauthorized'|'forbidden'|'rate-limited'|'token-not-found'|'node-not-found'|'cluster-change-refused'|'backup-damaged'|'backup-does-not-fit'|'cluster-in-use'|'backup-incomplete'|'overloaded'|'memory-full'|'deadline-exceeded'|'shard-unavailable'|'stock-unreachable'|'not-ready'|'not-live'|'outcome-unknown'|'internal-error'
 * @phpstan-type PurchaseToken array{token: string, expires_at: string}
 * @phpstan-type ReopenedPreorders array{sku: string, backorder_limit: int, units: int}
 * @phpstan-type Reservation array{id: string, status: 'reserved' | 'confirmed' | 'canceled' | 'expired' | 'waiting', lines: list<HeldLine>, buyer_id?: string, reference?: string, created_at: string, expires_at: string, ended_at?: string, place?: int, never_offered?: bool, revision?: int, shipped?: list<HeldLine>, returned?: list<HeldLine>, unshipped?: list<HeldLine>, untracked?: list<string>, backordered?: list<HeldLine>, ready_at?: string, status_now?: 'reserved' | 'confirmed' | 'canceled' | 'expired' | 'waiting', truncated?: bool, warning?: string}
 * @phpstan-type ReservationPage array{data: list<Reservation>, next_cursor: string | null, incomplete_until?: string}
 * @phpstan-type ReserveBatchItem array{idempotency_key?: string, sku?: string, quantity?: int, at_least?: int, lines?: list<CartLine>, ttl_seconds?: int, buyer_id?: string, reference?: string, wait_ms?: int}
 * @phpstan-type ResetBuyers array{sku: string, limit_group?: string, effective_at?: string, pending_shards?: list<int>, warning?: string}
 * @phpstan-type ReturnLine array{sku: string, quantity: int, restock_sku?: string}
 * @phpstan-type SKU array{sku: string, version: int, paused: bool, paused_at?: string, pause_id?: string, on_hand: int, booked: int, short: int, available: int, reserved: int, committed: int, in_transit: int, safety_stock: int, backordered: int, waiting?: int, borrowed?: list<Borrowed>, buckets: list<Bucket>, backorder_limit: int, expected_at?: string, low_at: int, max_per_reservation: int, max_per_buyer: int, default_ttl_seconds: int, max_ttl_seconds: int, limit_group?: string, max_hold_seconds?: int, late_confirm: 'retake' | 'reject', sale_starts_at?: string, draw_seconds?: int, sale_ends_at?: string, watch: bool, require_token: bool, buyer_required: bool, components?: list<Component>, metadata?: array<string, mixed>, created_at: string, updated_at: string, last_counted_at?: string, as_of: string, effective_at?: string, pending_shards?: list<int>, tracked?: bool, warning?: string}
 * @phpstan-type SKUList array{data: list<SKU>}
 * @phpstan-type SKUPage array{data: list<SKUSummary>, next_cursor: string | null, total?: int}
 * @phpstan-type SKUSale array{sku: string, name?: string, held: int, sold: int, freed: int, returned: int, refused_gone: int, refused_other: int, missed_demand?: int, estimated_missed_demand?: int, sold_out_at?: string, available?: int, tracked?: bool}
 * @phpstan-type SKUSummary array{sku: string, name?: string, version: int, paused: bool, on_hand: int, booked: int, short: int, available?: int, rate?: float, low_stock?: bool, safety_stock: int, backorder_limit: int, expected_at?: string, low_at: int, max_per_reservation: int, max_per_buyer: int, default_ttl_seconds: int, max_ttl_seconds: int, limit_group?: string, max_hold_seconds?: int, late_confirm: 'retake' | 'reject', sale_starts_at?: string, draw_seconds?: int, sale_ends_at?: string, watch: bool, require_token: bool, buyer_required: bool, created_at: string, updated_at: string, tracked?: bool, bundle?: bool}
 * @phpstan-type SKUVersion array{sku: string, version: int, effective_at?: string, pending_shards?: list<int>, warning?: string}
 * @phpstan-type SalesPage array{since: string, until: string, data: list<SKUSale>, next_cursor: string | null, silent: list<string>, gaps?: list<Period>}
 * @phpstan-type ShardReadiness array{shard: int, ready: bool, missing?: string, since?: string}
 * @phpstan-type ShipmentByTime array{sku: string, sold_before: string}
 * @phpstan-type ShipmentReport array{skus: int, total: StockAfterShipment, examples: list<StockAfterShipment>}
 * @phpstan-type Shortage array{sku: string, requested: int, available: int}
 * @phpstan-type SideEffects array{sold_out_draws?: list<string>, reopened_preorders?: list<ReopenedPreorders>, shared_groups?: list<string>}
 * @phpstan-type StockAfterShipment array{sku?: string, shipped: int, on_hand: int, committed: int, available: int}
 * @phpstan-type UnitsOnSale array{sku: string, units: int}
 */
class Stockade extends Client
{
    /** @internal */
    protected const READS = [
        'GET /v1/reservations' => true,
        'GET /v1/reservations/{id}' => true,
        'GET /v1/skus/{sku}/reservations' => true,
        'GET /v1/skus/{sku}/availability' => true,
        'GET /v1/availability' => true,
        'POST /v1/availability' => true,
        'GET /v1/skus/{sku}/admission' => true,
        'POST /v1/tokens' => true,
        'GET /v1/skus' => true,
        'GET /v1/skus/{sku}' => true,
        'POST /v1/stock' => true,
        'GET /v1/skus/{sku}/buyers/{buyer}' => true,
        'GET /v1/sales' => true,
        'GET /v1/skus/{sku}/history' => true,
        'GET /v1/diary' => true,
    ];
    /** @internal */
    protected const ACTIONS = [
        'POST /v1/reservations/{id}/extend' => true,
        'POST /v1/reservations/{id}/change' => true,
        'POST /v1/reservations/{id}/confirm' => true,
        'POST /v1/reservations/{id}/cancel' => true,
        'POST /v1/reservations/cancel' => true,
        'POST /v1/actions/batch' => true,
        'POST /v1/skus/{sku}/reservations/{id}/release' => true,
        'POST /v1/reservations/{id}/exchange' => true,
        'POST /v1/reservations/{id}/ship' => true,
        'POST /v1/reservations/{id}/cancel-shipment' => true,
        'POST /v1/reservations/{id}/return' => true,
        'POST /v1/skus/{sku}/ship' => true,
        'PUT /v1/skus/{sku}' => true,
        'PATCH /v1/skus/{sku}' => true,
        'DELETE /v1/skus/{sku}' => true,
        'POST /v1/skus/{sku}/pause' => true,
        'POST /v1/skus/{sku}/resume' => true,
        'POST /v1/skus/{sku}/restock' => true,
        'POST /v1/skus/{sku}/adjust' => true,
        'POST /v1/skus/{sku}/count' => true,
        'POST /v1/counts/batch' => true,
        'POST /v1/skus/{sku}/move' => true,
        'POST /v1/movements/batch' => true,
        'POST /v1/bulk' => true,
        'POST /v1/bulk/undo' => true,
        'DELETE /v1/skus/{sku}/buyers/{buyer}' => true,
        'DELETE /v1/skus/{sku}/buyers' => true,
        'DELETE /v1/skus/{sku}/waitlist' => true,
        'POST /v1/buyers/erase' => true,
    ];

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
     * If too few units are available, the request fails immediately with `insufficient-stock`. To wait for units
     * instead, set `wait_ms`.
     *
     * **Idempotency.** An `Idempotency-Key` is optional, but without one a retry creates a second reservation. Keys are
     * scoped to `buyer_id`, so send the same `buyer_id` in every attempt. Retrying a successful request returns 201
     * again. A replay repeats the original `"status": "reserved"`, even if the reservation has since expired or been
     * confirmed or canceled. Read `status_now` for the current state. If the request is rejected, you can try again
     * with the same key.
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
     *
     * @param string|null $sku The SKU to reserve, for a reservation with one line. Requires `quantity`, and cannot be
     *     combined with `lines`.
     * @param int|null $quantity The number of units of `sku` to reserve.
     * @param list<CartLine>|null $lines The cart to reserve atomically, with 1 to 2,000 lines after lines with the same
     *     SKU are summed. Cannot be combined with `sku` and `quantity`.
     * @param int|null $ttl_seconds The number of seconds until the reservation expires. The default is the smallest
     *     `default_ttl_seconds` of its SKUs.
     * @param string|null $buyer_id Your identifier for the buyer, up to 128 bytes. Per-buyer limits and idempotency
     *     keys are scoped to it.
     * @param string|null $reference Your own reference, such as an order number, up to 255 bytes. Stockade returns it
     *     unchanged.
     * @param int|null $wait_ms How long to wait for units if too few are available, in milliseconds. By default, the
     *     request fails immediately. If you set an `X-Timeout-Ms` that is shorter than the wait, Stockade stops waiting
     *     up to 500 ms before the timeout. A retry with the same idempotency key can use a different `wait_ms`.
     * @param string|null $key The idempotency key. Repeat a call with the same key to retry it safely. If you omit the
     *     key, the client generates one for its own retries.
     * @param int|null $at_least The minimum number of units to accept if fewer than `quantity` are available. Stockade
     *     then reserves as many units as it can. Cannot be combined with `wait_ms`.
     * @return Reservation
     */
    public function reserve(
        ?string $sku = null,
        ?int $quantity = null,
        ?array $lines = null,
        ?int $ttl_seconds = null,
        ?string $buyer_id = null,
        ?string $reference = null,
        ?int $wait_ms = null,
        ?string $key = null,
        ?int $at_least = null,
    ): array {
        $key = self::keyOrNewKey($key);
        return $this->send('POST', '/v1/reservations', \get_defined_vars(), responseFields: ['id', 'status']);
    }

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
     * A search also finds an overdue order, which has unshipped units of a tracked SKU after its return window. A
     * search by `buyer` finds it only if it counts toward a per-buyer limit or is a pre-order.
     *
     * An API token with a SKU prefix cannot use this operation.
     *
     * @param string|null $buyer Returns only the reservations of this `buyer_id`. When you search by `key`, set this to
     *     the `buyer_id` of the original request.
     * @param string|null $reference Returns only reservations with this `reference`.
     * @param int|null $limit The page size. Values from 1 to 1,000 are accepted, but a page contains at most 249
     *     reservations. The default is 100.
     * @param string|null $cursor The `next_cursor` value from the previous page. Omit it for the first page.
     * @param string|null $key Returns only the reservation that was created with this idempotency key. If that request
     *     had a `buyer_id`, also set `buyer`.
     * @param 'ready' | 'waiting'|null $preorders Returns only orders that were confirmed with backordered units.
     *     `waiting` selects orders that still lack units. `ready` selects orders that have received all units. Both
     *     select only orders that have units of a tracked SKU left to ship.
     * @param string|null $sku Returns only reservations that contain units of this SKU. Returned and exchanged units do
     *     not count. Use `sku` alone to list all orders of a SKU.
     * @param bool|'' | '0' | '1' | 'false' | 'true'|null $ended Set to `1` to include reservations that expired or were
     *     canceled within the retention period.
     * @param 'any' | 'part'|null $spelling Relaxes how `buyer` and `reference` are matched. `any` ignores case,
     *     surrounding spaces and a leading `#`, so `ab12` finds `#AB12`. `part` finds values that contain all the words
     *     of your search, ignoring case, accents and punctuation. After the retention period of a confirmed
     *     reservation, `part` works like `any`.
     * @param bool|'' | '0' | '1' | 'false' | 'true'|null $open Set to `1` to omit confirmed reservations. The other
     *     parameters are then optional.
     * @return ReservationPage
     */
    public function findReservations(
        ?string $buyer = null,
        ?string $reference = null,
        ?int $limit = null,
        ?string $cursor = null,
        ?string $key = null,
        ?string $preorders = null,
        ?string $sku = null,
        bool|string|null $ended = null,
        ?string $spelling = null,
        bool|string|null $open = null,
    ): array {
        return $this->send('GET', '/v1/reservations', \get_defined_vars(), responseFields: ['data', 'next_cursor']);
    }

    /**
     * Get a reservation.
     *
     * Returns a reservation. The read is strongly consistent: it reflects every change that was acknowledged before the
     * request.
     *
     * A confirmed reservation stays readable for the return window (60 days by default). The retention period (15
     * minutes by default) also starts at the confirmation. When it ends, Stockade removes `buyer_id` and `reference`
     * from the reservation. Stockade keeps a hash of the buyer ID, so you can still search by buyer. It also rounds the
     * time of confirmation (`ended_at`) up by less than a second.
     *
     * After the return window, the reservation is purged, unless it has unshipped units of a tracked SKU. Each shard
     * keeps 250,000 such overdue orders, and then purges the oldest. The unshipped units of a purged order stay
     * committed, and you can still report their shipment.
     *
     * A canceled or expired reservation stays readable for at least the retention period, and is then purged.
     *
     * The `ETag` header contains the reservation's revision. Send it as `If-Match` when you confirm or change the
     * reservation.
     *
     * @param string $id The ID of the reservation.
     * @return Reservation
     */
    public function getReservation(
        string $id,
    ): array {
        return $this->send('GET', '/v1/reservations/{id}', \get_defined_vars(), responseFields: ['id', 'status']);
    }

    /**
     * Extend a reservation.
     *
     * Sets the reservation to expire `ttl_seconds` from now. If the reservation already expires later than that, it
     * does not change.
     *
     * If a SKU has `max_hold_seconds`, the new expiration time is capped at that many seconds after `created_at`, or
     * after the offer if the reservation comes from a waitlist. The request still succeeds, so read `expires_at` in the
     * response.
     *
     * **Idempotency.** No key is needed. A retry is safe, and counts `ttl_seconds` from the time of the retry.
     *
     * @param string $id The ID of the reservation.
     * @param int $ttl_seconds The new lifetime of the reservation, in seconds from now. It must not exceed the
     *     `max_ttl_seconds` of any SKU in the reservation.
     * @param string|null $key The idempotency key. Repeat a call with the same key to retry it safely. If you omit the
     *     key, the client generates one for its own retries.
     * @return Reservation
     */
    public function extend(
        string $id,
        int $ttl_seconds,
        ?string $key = null,
    ): array {
        $key = self::keyOrNewKey($key);
        return $this->send('POST', '/v1/reservations/{id}/extend', \get_defined_vars(), responseFields: ['id', 'status']);
    }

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
     * **Idempotency.** An `Idempotency-Key` is required. Use a different key for each change to the reservation. Keys
     * are kept for the retention period (15 minutes by default). A later retry could overwrite a newer cart, unless you
     * send `If-Match`. A retry must have the same `If-Match` as the first attempt.
     *
     * After status 400, 404, 409, 410 or 412, fix the cause and use a **new** key. This operation saves a rejection
     * under its key, so the old key returns the same error even after you fix the cause. Validation errors and a few
     * others are not saved, but a new key works after those too. After status 401, 403, 429 or 5xx, or if you get no
     * response, keep the **same** key.
     *
     * **Replays.** A replay has the original response. If the reservation has more than 32 lines, a replay shows the
     * current reservation instead, and the retry returns 404 once that reservation has been purged.
     *
     * @param string $id The ID of the reservation.
     * @param string|null $if_match Applies the request only if the current version matches this `ETag` value. `*`
     *     matches any version. Operations that do not list this header do not check it.
     * @param list<CartLine>|null $lines The complete new cart. Lines that are omitted or have quantity 0 are released.
     * @param string|null $buyer_id The new buyer, for example after a guest logs in. Up to 128 bytes.
     * @param string|null $reference The new reference, up to 255 bytes.
     * @param int|null $ttl_seconds The new lifetime of the reservation, in seconds from now. It never shortens the
     *     reservation.
     * @param string|null $key The idempotency key. Repeat a call with the same key to retry it safely. If you omit the
     *     key, the client generates one for its own retries.
     * @return Reservation
     */
    public function change(
        string $id,
        ?string $if_match = null,
        ?array $lines = null,
        ?string $buyer_id = null,
        ?string $reference = null,
        ?int $ttl_seconds = null,
        ?string $key = null,
    ): array {
        $key = self::keyOrNewKey($key);
        return $this->send('POST', '/v1/reservations/{id}/change', \get_defined_vars(), responseFields: ['id', 'status']);
    }

    /**
     * Confirm a reservation.
     *
     * Sells the reserved units. The reservation becomes `confirmed` and no longer expires. Its units count as
     * `committed` until you report that they have shipped.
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
     *
     * @param string $id The ID of the reservation.
     * @param list<Line>|null $lines The units to sell, if the buyer takes only part of the reservation. All other units
     *     are released. By default, all units are sold.
     * @param string|null $key The idempotency key. Repeat a call with the same key to retry it safely. If you omit the
     *     key, the client generates one for its own retries.
     * @param string|null $if_match Applies the request only if the current version matches this `ETag` value. `*`
     *     matches any version. Operations that do not list this header do not check it.
     * @return Reservation
     */
    public function confirm(
        string $id,
        ?array $lines = null,
        ?string $key = null,
        ?string $if_match = null,
    ): array {
        $key = self::keyOrNewKey($key);
        return $this->send('POST', '/v1/reservations/{id}/confirm', \get_defined_vars(), responseFields: ['id', 'status']);
    }

    /**
     * Cancel a reservation.
     *
     * Cancels a reservation and makes its units available again. Cancellation is final. Canceling a waitlist entry
     * removes the buyer from the waitlist.
     *
     * You can also cancel an expired reservation. This prevents a late confirmation from selling it. You cannot cancel
     * a confirmed reservation: return its units instead.
     *
     * **Idempotency.** No key is needed. Canceling a canceled reservation returns 200 again.
     *
     * @param string $id The ID of the reservation.
     * @param string|null $key The idempotency key. Repeat a call with the same key to retry it safely. If you omit the
     *     key, the client generates one for its own retries.
     * @return Reservation
     */
    public function cancel(
        string $id,
        ?string $key = null,
    ): array {
        $key = self::keyOrNewKey($key);
        return $this->send('POST', '/v1/reservations/{id}/cancel', \get_defined_vars(), responseFields: ['id', 'status']);
    }

    /**
     * Cancel a reservation by idempotency key.
     *
     * Cancels the reservation that was created with the given idempotency key. Use this operation when you never
     * received the reservation's ID, for example because the response was lost.
     *
     * Send the same `buyer_id` as the original request. Omit `buyer_id` if the original request had none.
     *
     * A 404 does not prove that the original request failed. That request may still be in progress and succeed
     * afterward. Cancel again later, or let the reservation expire. You can also retry the original request, and cancel
     * the reservation if the retry succeeds.
     *
     * **Idempotency.** Retries are safe. Canceling a canceled reservation returns 200 again.
     *
     * @param string $idempotency_key The idempotency key of the request that created the reservation.
     * @param string|null $buyer_id The `buyer_id` of the request that created the reservation. Omit it if that request
     *     had none.
     * @return Reservation
     */
    public function cancelKey(
        string $idempotency_key,
        ?string $buyer_id = null,
    ): array {
        return $this->send('POST', '/v1/reservations/cancel', \get_defined_vars(), responseFields: ['id', 'status']);
    }

    /**
     * Creates up to 1,000 independent reservations with one request. If items have `wait_ms`, the call returns when the
     * last item has finished waiting.
     *
     * Returns one outcome for each item, in the order of the items. Check the `error` of every outcome, because the
     * method reports all failures there, even if the whole request fails.
     *
     * Each item is retried like a single call. If an item needs an `idempotency_key` and has none, the client generates
     * one for its own retries.
     *
     * @param list<ReserveBatchItem> $reservations The reservations to create, from 1 to 1,000. Together, they can have
     *     up to 64,000 lines.
     * @return list<BatchOutcome<Reservation>>
     */
    public function reserveBatch(
        array $reservations,
    ): array {
        $this->logKeyOfBatch(\func_get_args());
        return $this->sendBatch('/v1/reservations/batch', 'reservations', $reservations, 'reservation', ['id', 'status']);
    }

    /**
     * Performs up to 1,000 actions on existing reservations with one request. Actions on the same reservation can take
     * effect in any order.
     *
     * Returns one outcome for each item, in the order of the items. Check the `error` of every outcome, because the
     * method reports all failures there, even if the whole request fails.
     *
     * Each item is retried like a single call. If an item needs an `idempotency_key` and has none, the client generates
     * one for its own retries.
     *
     * @param list<Action> $actions The actions to perform, from 1 to 1,000. Together, they can have up to 64,000 lines.
     * @return list<BatchOutcome<Reservation | LateReturn>>
     */
    public function actionsBatch(
        array $actions,
    ): array {
        $this->logKeyOfBatch(\func_get_args());
        return $this->sendBatch('/v1/actions/batch', 'actions', $actions, 'reservation', ['id', 'status']);
    }

    /**
     * List the open reservations of a SKU.
     *
     * Lists the open reservations that contain the SKU, oldest first. A reservation is open if its state is `reserved`
     * or `waiting`, so the list includes waitlist entries. Use this operation to see which buyers have the SKU's units
     * reserved.
     *
     * The list omits confirmed reservations. You can search for those by buyer, key or reference with `GET
     * /v1/reservations`.
     *
     * @param string $sku The name of the SKU, which is case-sensitive and up to 128 bytes long. You must encode a name
     *     that contains a slash, starts with a tilde, or consists of one or two dots. Send `~` followed by the name in
     *     base64url, so that `a/b` becomes `~YS9i`. The base64url padding is optional.
     * @param string|null $buyer Returns only the reservations of this `buyer_id`.
     * @param int|null $older_than Returns only reservations that were created at least this many seconds ago.
     * @param int|null $limit The page size. Values from 1 to 1,000 are accepted, but a page contains at most 249
     *     reservations. The default is 100.
     * @param string|null $cursor The `next_cursor` value from the previous page. Omit it for the first page.
     * @param string|null $key Returns only the reservation that was created with this idempotency key. If that request
     *     had a `buyer_id`, also set `buyer`.
     * @return ReservationPage
     */
    public function listReservations(
        string $sku,
        ?string $buyer = null,
        ?int $older_than = null,
        ?int $limit = null,
        ?string $cursor = null,
        ?string $key = null,
    ): array {
        return $this->send('GET', '/v1/skus/{sku}/reservations', \get_defined_vars(), responseFields: ['data', 'next_cursor']);
    }

    /**
     * Release a buyer's reservation.
     *
     * Cancels a reservation on behalf of an administrator and records the reason in the audit log. All lines of the
     * reservation are released, including the lines of other SKUs.
     *
     * **Idempotency.** No key is needed. Releasing a canceled or expired reservation returns 200.
     *
     * @param string $sku The name of the SKU, which is case-sensitive and up to 128 bytes long. You must encode a name
     *     that contains a slash, starts with a tilde, or consists of one or two dots. Send `~` followed by the name in
     *     base64url, so that `a/b` becomes `~YS9i`. The base64url padding is optional.
     * @param string $id The ID of the reservation.
     * @param string $reason Why the reservation is released, up to 255 bytes. The reason is recorded in the audit log.
     * @param string|null $key The idempotency key. Repeat a call with the same key to retry it safely. If you omit the
     *     key, the client generates one for its own retries.
     * @return Reservation
     */
    public function release(
        string $sku,
        string $id,
        string $reason,
        ?string $key = null,
    ): array {
        $key = self::keyOrNewKey($key);
        return $this->send('POST', '/v1/skus/{sku}/reservations/{id}/release', \get_defined_vars(), responseFields: ['id', 'status']);
    }

    /**
     * Exchange units of a confirmed reservation.
     *
     * Replaces unshipped units of a confirmed reservation with other units, for example with another size. In one
     * atomic step, Stockade adds `lines` to the order and puts the `instead_of` units back in stock. If the exchange is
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
     * After status 400, 404, 409, 410 or 412, fix the cause and use a **new** key. This operation saves a rejection
     * under its key, so the old key returns the same error even after you fix the cause. Validation errors and a few
     * others are not saved, but a new key works after those too. After status 401, 403, 429 or 5xx, or if you get no
     * response, keep the **same** key.
     *
     * **Replays.** A replay has the original response for the retention period (15 minutes by default) after the
     * request. It shows the current reservation after that period, or if the reservation has more than 32 lines.
     *
     * @param string $id The ID of the reservation.
     * @param list<CartLine>|null $lines The units to add to the order.
     * @param list<Line>|null $instead_of The unshipped units to remove from the order. They count as returned. For a
     *     bundle, list its components.
     * @param string|null $key The idempotency key. Repeat a call with the same key to retry it safely. If you omit the
     *     key, the client generates one for its own retries.
     * @param bool|null $within_limit_group Whether to allow the exchange without a purchase token and after the sale
     *     has ended. All SKUs in `lines` and `instead_of` must be in one limit group, and the exchange must not add
     *     more units than it removes.
     * @return Reservation
     */
    public function exchange(
        string $id,
        ?array $lines = null,
        ?array $instead_of = null,
        ?string $key = null,
        ?bool $within_limit_group = null,
    ): array {
        $key = self::keyOrNewKey($key);
        return $this->send('POST', '/v1/reservations/{id}/exchange', \get_defined_vars(), responseFields: ['id', 'status']);
    }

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
     * - Stockade has purged the reservation after its return window. It still accepts the shipment if you list its
     *   units.
     *
     * When backordered units arrive, record the restock before the shipment. If you record the shipment first, the SKU
     * shows a shortfall until you record the restock.
     *
     * **Idempotency.** An `Idempotency-Key` is required with `lines`. The shipment number is a good key. Without
     * `lines`, a key is required only after a canceled shipment of the order. After a rejection, you can fix the cause
     * and retry with the same key.
     *
     * **Replays.** A replay has the original response for the retention period (15 minutes by default) after the
     * request. It shows the current reservation after that period, or if the reservation has more than 32 lines.
     *
     * @param string $id The ID of the reservation.
     * @param list<Line>|null $lines The units that were shipped. By default, all units that have not shipped yet.
     *     Requires an `Idempotency-Key`.
     * @param string|null $key The idempotency key. Repeat a call with the same key to retry it safely. If you omit the
     *     key, the client generates one for its own retries.
     * @param string|null $happened_at When the units left the warehouse. The default is now.
     * @return Reservation | LateReturn
     */
    public function ship(
        string $id,
        ?array $lines = null,
        ?string $key = null,
        ?string $happened_at = null,
    ): array {
        $key = self::keyOrNewKey($key);
        return $this->send('POST', '/v1/reservations/{id}/ship', \get_defined_vars(), responseFields: ['id', 'status']);
    }

    /**
     * Cancel a shipment.
     *
     * Takes back a shipment while the order stays sold, for example after you void a shipping label or the carrier
     * brings the goods back. The units count as unshipped again, and are added to the SKU's `committed` and `on_hand`.
     * They do not become available. To refund the buyer, record a return instead.
     *
     * Omit `lines` to cancel the shipment of all units that have shipped and have not been returned. If you have not
     * recorded any shipment of the order yet, the request gets 400, and you can retry it with the same key.
     *
     * `happened_at` is required, so that an inventory count since then does not include the units twice. For a shipment
     * that never left the warehouse, send the time of the shipment. For a shipment that came back, send the time of its
     * arrival.
     *
     * To ship the units again, use a new `Idempotency-Key`. The key of the canceled shipment only replays that
     * shipment.
     *
     * **Idempotency.** An `Idempotency-Key` is required. After a rejection, you can fix the cause and retry with the
     * same key.
     *
     * **Replays.** A replay has the original response for the retention period (15 minutes by default) after the
     * request. It shows the current reservation after that period, or if the reservation has more than 32 lines.
     *
     * @param string $id The ID of the reservation.
     * @param string $happened_at Since when the units are in the warehouse. For a shipment that never left, use the
     *     time of the shipment. For a shipment that came back, use the time of its arrival.
     * @param list<Line>|null $lines The units whose shipment is canceled. By default, all shipped units that have not
     *     been returned.
     * @param string|null $key The idempotency key. Repeat a call with the same key to retry it safely. If you omit the
     *     key, the client generates one for its own retries.
     * @return Reservation | LateReturn
     */
    public function cancelShipment(
        string $id,
        string $happened_at,
        ?array $lines = null,
        ?string $key = null,
    ): array {
        $key = self::keyOrNewKey($key);
        return $this->send('POST', '/v1/reservations/{id}/cancel-shipment', \get_defined_vars(), responseFields: ['id', 'status']);
    }

    /**
     * Record a return.
     *
     * Takes back units of a confirmed reservation. The units become available again and no longer count toward the
     * buyer's per-buyer limit. Use this operation both for goods that the buyer sends back and to cancel a confirmed
     * order before it ships.
     *
     * Omit `lines` to return all units that have not been returned yet. Send `lines` for a partial return. Set `from`
     * to say whether the units had shipped. Set `disposition` to `write_off` for units that cannot be sold again.
     *
     * With `from` but without `lines`, the return takes only the units of that kind. If units stay sold, the response
     * has a `warning`, and a later attempt needs a new key. If the buyer keeps a shipped, tracked unit, such a return
     * from `unshipped` leaves the untracked lines sold, such as a coupon.
     *
     * A return from `shipped` that precedes the report of its shipment gets 400, and you can retry it with the same
     * key.
     *
     * To put shipped units into another SKU, such as another location, set `restock_sku` on their line, and send
     * `happened_at`. Stockade records the return first, and then restocks that SKU. If the request fails with a
     * temporary error or an unknown outcome, retry it with the same key and `happened_at` to complete both steps.
     *
     * Returns are accepted during the return window (60 days by default). The window starts at the confirmation. For a
     * pre-order, it starts when the last backordered unit arrives. Each shipment that you report for the reservation
     * restarts the window. After the window ends, record returned goods as a restock instead.
     *
     * An order with unshipped units of a tracked SKU outlasts its window, up to a limit of 250,000 such overdue orders
     * per shard. You can still return its unshipped units, which restarts the window.
     *
     * **Idempotency.** An `Idempotency-Key` is required with `lines`. The refund number is a good key. After a
     * rejection, you can fix the cause and retry with the same key. Without `lines`, a key is required if the request
     * could be the retry of an earlier return:
     *
     * - The request would take shipped units, and the order has had a return of shipped units.
     * - The request would take unshipped units, and the order has had both a return of unshipped units and a canceled
     *   shipment.
     *
     * **Replays.** A replay has the original response for the retention period (15 minutes by default) after the
     * request. It shows the current reservation after that period, or if the reservation has more than 32 lines.
     *
     * @param string $id The ID of the reservation.
     * @param list<ReturnLine>|null $lines The units to return. By default, all units that have not been returned yet.
     *     This field requires an `Idempotency-Key`.
     * @param string|null $buyer_id The `buyer_id` of the reservation, up to 128 bytes. You can omit this field, because
     *     Stockade finds the buyer from the reservation.
     * @param 'unshipped' | 'shipped'|null $from Whether the returned units had shipped. `shipped` is for units that the
     *     buyer sent back. `unshipped` cancels units that never left the warehouse. Required if the return could take a
     *     shipped unit.
     * @param 'resell' | 'write_off'|null $disposition What happens to the returned units. `resell` (the default) makes
     *     them available again. `write_off` removes them from stock, for example because they are damaged.
     * @param string|null $key The idempotency key. Repeat a call with the same key to retry it safely. If you omit the
     *     key, the client generates one for its own retries.
     * @param string|null $happened_at When the units came back. The default is now.
     * @return Reservation | LateReturn
     */
    public function return(
        string $id,
        ?array $lines = null,
        ?string $buyer_id = null,
        ?string $from = null,
        ?string $disposition = null,
        ?string $key = null,
        ?string $happened_at = null,
    ): array {
        $key = self::keyOrNewKey($key);
        return $this->send('POST', '/v1/reservations/{id}/return', \get_defined_vars(), responseFields: ['id', 'status']);
    }

    /**
     * Mark earlier sales of a SKU as shipped.
     *
     * Marks all units of the SKU that were sold before `sold_before` as shipped. Use this operation if you do not
     * report individual shipments. For example, call it once a day with the time of the last carrier pickup.
     *
     * Backordered units cannot have shipped before they arrived. The operation therefore skips a pre-order, including
     * its in-stock lines, unless all of its backordered units of every SKU arrived before `sold_before`. The
     * reservation's `ready_at` is the time when the last unit arrived.
     *
     * The operation emits `sku.shipped` and `shipment.by_time` events, but no events for the individual reservations.
     * To undo it, cancel the shipment of each order.
     *
     * **Idempotency.** A retry with the same key and `sold_before` changes nothing. The same key with another
     * `sold_before` is a new request. No key is needed if `sold_before` is in the past.
     *
     * **Replays.** A replay shows the current state of the SKU.
     *
     * @param string $sku The name of the SKU, which is case-sensitive and up to 128 bytes long. You must encode a name
     *     that contains a slash, starts with a tilde, or consists of one or two dots. Send `~` followed by the name in
     *     base64url, so that `a/b` becomes `~YS9i`. The base64url padding is optional.
     * @param string $sold_before Units that were sold before this time are marked as shipped. Units that were sold at
     *     or after this time stay on hand.
     * @param string|null $happened_at When the units left the warehouse. The default is now.
     * @param string|null $key The idempotency key. Repeat a call with the same key to retry it safely. If you omit the
     *     key, the client generates one for its own retries.
     * @return SKU | SKUVersion
     */
    public function shipSku(
        string $sku,
        string $sold_before,
        ?string $happened_at = null,
        ?string $key = null,
    ): array {
        $key = self::keyOrNewKey($key);
        return $this->send('POST', '/v1/skus/{sku}/ship', \get_defined_vars(), responseFields: ['sku', 'version']);
    }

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
     * If the first entry needs more units than have arrived, Stockade withholds those units from sale for up to an
     * hour. The entry keeps waiting during that time. For example, the entry needs 5 units and only 3 arrive. If 2 more
     * arrive within the hour, the entry gets all 5. Otherwise, Stockade offers the 3 units to later entries. Stockade
     * does not withhold units for an entry that needs more than 20. Such an entry gets an offer only when all of its
     * units are available at once.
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
     *
     * @param string $sku The SKU to wait for.
     * @param int $quantity The number of units to wait for. They count toward the SKU's `max_per_buyer` while the buyer
     *     waits.
     * @param string $buyer_id Your identifier for the buyer, up to 128 bytes.
     * @param string|null $reference Your own reference, such as an order number, up to 255 bytes. Stockade returns it
     *     unchanged.
     * @param int|null $ttl_seconds How long the buyer has to confirm an offer, in seconds. The SKU's `max_ttl_seconds`
     *     and `max_hold_seconds` apply only to an offer that is made within 10 seconds of joining. The default is
     *     86,400.
     * @param string|null $key The idempotency key. Repeat a call with the same key to retry it safely. If you omit the
     *     key, the client generates one for its own retries.
     * @return Reservation
     */
    public function joinWaitlist(
        string $sku,
        int $quantity,
        string $buyer_id,
        ?string $reference = null,
        ?int $ttl_seconds = null,
        ?string $key = null,
    ): array {
        $key = self::keyOrNewKey($key);
        return $this->send('POST', '/v1/waitlist', \get_defined_vars(), responseFields: ['id', 'status']);
    }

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
     *
     * @param string $sku The name of the SKU, which is case-sensitive and up to 128 bytes long. You must encode a name
     *     that contains a slash, starts with a tilde, or consists of one or two dots. Send `~` followed by the name in
     *     base64url, so that `a/b` becomes `~YS9i`. The base64url padding is optional.
     * @param 'strong'|null $consistency Set to `strong` to include every change that was acknowledged before the
     *     request. By default, the result can be slightly stale.
     * @param string|null $buyer_id Describes the sale for this buyer. If a SKU has a draw, `opens_at` is the buyer's
     *     turn, and `status` is `not_open` until then. Without this parameter, the SKU is on sale from
     *     `sale_starts_at`. Do not put the response into a cache that other buyers use.
     * @return Availability
     */
    public function availability(
        string $sku,
        ?string $consistency = null,
        ?string $buyer_id = null,
    ): array {
        return $this->send('GET', '/v1/skus/{sku}/availability', \get_defined_vars(), responseFields: ['sku', 'status']);
    }

    /**
     * List availability by SKU prefix.
     *
     * Returns the availability of all SKUs whose names start with `prefix`, sorted by name. Use this operation to show
     * all sizes of a product, or the products of a store.
     *
     * If the whole result fits on one page, `total` contains the sum over all SKUs.
     *
     * @param string|null $prefix Returns only SKUs whose names start with this prefix.
     * @param int|null $limit The maximum number of SKUs per page. The default is 100.
     * @param string|null $cursor The `next_cursor` value from the previous page. Omit it for the first page.
     * @param string|null $buyer_id Describes the sale for this buyer. If a SKU has a draw, `opens_at` is the buyer's
     *     turn, and `status` is `not_open` until then. Without this parameter, the SKU is on sale from
     *     `sale_starts_at`. Do not put the response into a cache that other buyers use.
     * @return AvailabilityPage
     */
    public function listAvailability(
        ?string $prefix = null,
        ?int $limit = null,
        ?string $cursor = null,
        ?string $buyer_id = null,
    ): array {
        return $this->send('GET', '/v1/availability', \get_defined_vars(), responseFields: ['data', 'next_cursor']);
    }

    /**
     * Get the availability of several SKUs.
     *
     * Returns the availability of up to 1,000 SKUs, for example for a category page. SKUs that do not exist are listed
     * in `unknown` and do not cause an error.
     *
     * This operation uses `POST` only to carry the list of SKUs. It changes nothing, so retries are safe.
     *
     * @param list<string> $skus The names of the SKUs, from 1 to 1,000.
     * @param string|null $buyer_id Describes the sale for this buyer. If a SKU has a draw, `opens_at` is the buyer's
     *     turn, and `status` is `not_open` until then. Without this parameter, the SKU is on sale from
     *     `sale_starts_at`. Do not put the response into a cache that other buyers use.
     * @return AvailabilityList
     */
    public function availabilities(
        array $skus,
        ?string $buyer_id = null,
    ): array {
        return $this->send('POST', '/v1/availability', \get_defined_vars(), responseFields: ['data', 'unknown'], query: ['buyer_id']);
    }

    /**
     * Get the number of visitors to admit.
     *
     * Returns how many visitors your waiting room can admit for a SKU, assuming one unit per visitor.
     *
     * The number is in the response field `admit`. It does not account for visitors who are already in your shop but
     * have not reserved yet, so subtract those visitors yourself.
     *
     * The response field `more_later` is `false` when the sale has ended or all units are sold. The remaining visitors
     * can then stop waiting.
     *
     * The result can be stale by up to 50 ms.
     *
     * @param string $sku The name of the SKU, which is case-sensitive and up to 128 bytes long. You must encode a name
     *     that contains a slash, starts with a tilde, or consists of one or two dots. Send `~` followed by the name in
     *     base64url, so that `a/b` becomes `~YS9i`. The base64url padding is optional.
     * @return Admission
     */
    public function admission(
        string $sku,
    ): array {
        return $this->send('GET', '/v1/skus/{sku}/admission', \get_defined_vars(), responseFields: ['sku', 'admit']);
    }

    /**
     * Create a purchase token.
     *
     * Creates a purchase token for a visitor whom your waiting room has admitted. Send the token as the
     * `Idempotency-Key` when you create the visitor's reservation. A SKU with `require_token` can be reserved only with
     * a purchase token.
     *
     * The token is valid for one reservation or waitlist entry. A token for a `sku` admits the buyer to that SKU. A
     * token for a `limit_group` admits the buyer to every SKU of the group, also in a later change of the reservation.
     * With either token, the cart can also contain SKUs that do not have `require_token`. An API token with a SKU
     * prefix cannot create tokens for a `limit_group`.
     *
     * The reservation must have the same `buyer_id` as the token. A token without `buyer_id` is valid only for a
     * reservation without `buyer_id`.
     *
     * The token expires after 10 minutes by default. This lifetime is two thirds of the cluster's retention period
     * (`--retention`). A token does not set units aside.
     *
     * Replace a token that gets `purchase-token-required` or `idempotency-key-expired`, whatever the kind of the error.
     * A token that has expired, comes from another cluster or predates a restore never becomes valid.
     *
     * **Idempotency.** This operation does not use an idempotency key. Every call creates a new token that is valid for
     * another reservation, so give each visitor only one token.
     *
     * @param string|null $sku The SKU that the token can reserve.
     * @param string|null $buyer_id The buyer who can use the token, up to 128 bytes. If omitted, the token is valid
     *     only for a reservation without `buyer_id`.
     * @param string|null $limit_group The limit group whose SKUs the token can reserve, such as all sizes of a product.
     *     Stockade does not check the group's stock or sale window when it issues the token.
     * @param bool|null $allow_sold_out Whether to issue the token even if `sku` is sold out, so that the buyer can join
     *     its waitlist. You also need this field if you issue tokens before you load the stock.
     * @return PurchaseToken
     */
    public function createPurchaseToken(
        ?string $sku = null,
        ?string $buyer_id = null,
        ?string $limit_group = null,
        ?bool $allow_sold_out = null,
    ): array {
        return $this->send('POST', '/v1/tokens', \get_defined_vars(), responseFields: ['token', 'expires_at']);
    }

    /**
     * Yields the same events as `watch`, and also checkpoints.
     *
     * A checkpoint has only a `cursor`. The stream starts with one, and has one about every 15 seconds while it is
     * idle.
     *
     * @param string|null $after The cursor after which the stream starts. Use `0` to receive the current state first,
     *     as `reservation.present` and `sku.present` events. Use `oldest` to start with the oldest retained event. By
     *     default, the stream starts with the next change.
     * @param string|null $sku Sends only the events of this SKU and of reservations that contain it.
     * @return \Generator<int, Event>
     */
    public function events(
        ?string $after = null,
        ?string $sku = null,
    ): \Generator {
        return $this->follow('GET', '/v1/events', \get_defined_vars());
    }

    /**
     * List SKUs.
     *
     * Lists SKUs with their policies, sorted by name. Use `prefix`, `search` and `filter` to narrow the list. If you
     * set more than one, a SKU must match all of them. If your API token is restricted to a SKU prefix, you must always
     * set `prefix`, and its value must start with the token's prefix.
     *
     * `search`, `filter` and `with=total` may have to scan all SKUs. Listing by `prefix` reads only the requested page.
     *
     * To export all matching SKUs as a stock file, send `Accept: text/csv`. For a spreadsheet, request an Excel
     * workbook instead, with `Accept: application/vnd.openxmlformats-officedocument.spreadsheetml.sheet`. You can edit
     * the file and import it again. An export ignores `limit`, `cursor`, `with` and `top`.
     *
     * @param string|null $prefix Returns only SKUs whose names start with this prefix.
     * @param int|null $limit The maximum number of SKUs per page. The default is 100.
     * @param string|null $cursor The `next_cursor` value from the previous page. Omit it for the first page.
     * @param 'available' | 'total' | 'available,total'|null $with Adds optional fields to the response. `available`
     *     adds each SKU's available units, which requires a query to all shards. `total` adds the total number of
     *     matching SKUs.
     * @param 'rate'|null $top Set to `rate` to list the SKUs with the highest current demand, busiest first. The result
     *     is a single page, and each SKU has a `rate`. Cannot be combined with `search` or `filter`.
     * @param string|null $search Selects SKUs that match all of these space-separated words, ignoring case. Each word
     *     must be a substring of the SKU name or of the product name (`name` in the SKU's `metadata`). A word in ASCII
     *     also matches letters with accents, so `cafe` finds `Café`.
     * @param string|null $filter Selects SKUs that meet all of these comma-separated conditions. The conditions are
     *     `paused`, `sold_out`, `low` (the SKU has `low_stock`, which can be up to a minute late), `shortfall` (`short`
     *     is above 0), `opens` (the sale opens in the future), `ends` (the sale has an end time), `limited` (the SKU
     *     has a per-buyer or per-reservation limit) and `tracked` (`tracked` is not `false`). Prefix a condition with
     *     `not_` to negate it.
     * @param string|null $time_zone The IANA time zone of the times in an export, such as `Europe/Berlin`. The default
     *     is UTC.
     * @return SKUPage
     */
    public function listSkus(
        ?string $prefix = null,
        ?int $limit = null,
        ?string $cursor = null,
        ?string $with = null,
        ?string $top = null,
        ?string $search = null,
        ?string $filter = null,
        ?string $time_zone = null,
    ): array {
        return $this->send('GET', '/v1/skus', \get_defined_vars(), responseFields: ['data', 'next_cursor']);
    }

    /**
     * Get a SKU.
     *
     * Returns the SKU's policy, its stock levels summed over all shards, and its stock in each shard.
     *
     * The `ETag` header contains the version of the policy. Send it as `If-Match` to update or delete the SKU only if
     * its policy has not changed. Sales do not change the version.
     *
     * @param string $sku The name of the SKU, which is case-sensitive and up to 128 bytes long. You must encode a name
     *     that contains a slash, starts with a tilde, or consists of one or two dots. Send `~` followed by the name in
     *     base64url, so that `a/b` becomes `~YS9i`. The base64url padding is optional.
     * @param 'strong'|null $consistency Set to `strong` to include every change that was acknowledged before the
     *     request. By default, the result can be slightly stale.
     * @return SKU
     */
    public function getSku(
        string $sku,
        ?string $consistency = null,
    ): array {
        return $this->send('GET', '/v1/skus/{sku}', \get_defined_vars(), responseFields: ['sku', 'version']);
    }

    /**
     * Create or replace a SKU.
     *
     * Creates a SKU, or replaces the whole policy of an existing SKU.
     *
     * - To create a SKU, send `on_hand` with its initial stock, and `counted_at` if you know when that stock was
     *   counted. To create a bundle, send `components` instead. Add `If-None-Match: *` to make sure that no existing
     *   SKU is replaced.
     * - To replace a policy, omit `on_hand`. Every policy field that you omit is reset to its default. Send `If-Match`
     *   to confirm that, with the SKU's ETag or `*`. A paused SKU stays paused. To change only some fields, use
     *   `PATCH`.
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
     * After status 400, 404, 409, 410 or 412, fix the cause and use a **new** key. This operation saves a rejection
     * under its key, so the old key returns the same error even after you fix the cause. Validation errors and a few
     * others are not saved, but a new key works after those too. After status 401, 403, 429 or 5xx, or if you get no
     * response, keep the **same** key.
     *
     * **Replays.** A replay shows the current state of the SKU. If the request created the SKU, a replay returns 201
     * during the retention period (15 minutes by default), and 200 afterward.
     *
     * @param string $sku The name of the SKU, which is case-sensitive and up to 128 bytes long. You must encode a name
     *     that contains a slash, starts with a tilde, or consists of one or two dots. Send `~` followed by the name in
     *     base64url, so that `a/b` becomes `~YS9i`. The base64url padding is optional.
     * @param string|null $if_match Applies the request only if the current version matches this `ETag` value. `*`
     *     matches any version. Operations that do not list this header do not check it.
     * @param '*'|null $if_none_match Set to `*` to create the resource only if it does not exist.
     * @param int|null $on_hand The initial stock of a new SKU. A negative number creates the SKU with a shortfall: `-3`
     *     reads back as `on_hand: 0` and `short: 3`. Omit it to replace the policy of an existing SKU.
     * @param int|null $safety_stock The number of units that are withheld from sale. For a new SKU, it must not exceed
     *     `on_hand`. The default is 0.
     * @param int|null $backorder_limit The maximum number of units that can be reserved or sold beyond the stock on
     *     hand. 0 disables backorders. The default is 0.
     * @param int|null $low_at The low-stock threshold. Stockade emits `sku.low` when `available + reserved` drops to
     *     this number. 0 disables the event. The default is 0.
     * @param int|null $max_per_reservation The maximum number of units of this SKU in one reservation. 0 means no
     *     limit. The default is 0.
     * @param int|null $max_per_buyer The per-buyer limit, in units. A buyer's open reservations, waitlist entries and
     *     purchases all count toward it. 0 means no limit. With a limit, reservations require a `buyer_id`. The default
     *     is 0.
     * @param int|null $default_ttl_seconds The TTL of reservations that do not set `ttl_seconds`. It must not exceed
     *     `max_ttl_seconds`. The default is 600, or `max_ttl_seconds` if that is lower.
     * @param int|null $max_ttl_seconds The highest `ttl_seconds` that a request can set. It must not be less than
     *     `default_ttl_seconds`. The default is 2,592,000 (30 days).
     * @param 'retake' | 'reject'|null $late_confirm What happens when an expired reservation is confirmed. `retake`
     *     sells the units if they are still available. `reject` always rejects the confirmation. The default is
     *     `retake`.
     * @param string|null $sale_starts_at When the sale opens. Earlier reservation requests are rejected. If not set,
     *     the sale is open immediately.
     * @param string|null $sale_ends_at When the sale ends. Reservation requests at or after this time are rejected. It
     *     must be later than `sale_starts_at`. If not set, the sale never ends.
     * @param bool|null $watch Whether the SKU has its own series in the `stockade_watched_units` metric. If more than
     *     1,000 SKUs are watched, some series are missing or incomplete. The default is `false`.
     * @param bool|null $require_token Whether reservations require a purchase token from `POST /v1/tokens`. The default
     *     is `false`.
     * @param bool|null $buyer_required Whether reservations require a `buyer_id` even without `max_per_buyer`. The
     *     default is `false`.
     * @param list<Component>|null $components Defines this SKU as a bundle, and lists the SKUs and quantities in one
     *     bundle. A bundle has no stock of its own, and reserving it reserves its components. The components' per-buyer
     *     limits, TTLs and `late_confirm` policies apply.
     * @param array<string, mixed>|null $metadata A JSON object for your own data. The limit is 4,096 bytes, measured
     *     without insignificant whitespace. Its `name` field is used as the product name.
     * @param string|null $key The idempotency key. Repeat a call with the same key to retry it safely. If you omit the
     *     key, the client generates one for its own retries.
     * @param string|null $expected_at When more stock is expected. The time is informational and appears in the SKU's
     *     availability.
     * @param string|null $limit_group The name of a group of SKUs that share one per-buyer limit, such as the sizes of
     *     a product. Every SKU in the group must have `max_per_buyer`. Up to 48 bytes.
     * @param int|null $max_hold_seconds The maximum total lifetime of a reservation in seconds, including all
     *     extensions. It counts from `created_at`, or from the offer of a waitlist. 0 means no limit. The default is 0.
     * @param bool|null $tracked Whether Stockade tracks the stock of the SKU. Set it to `false` for a SKU that never
     *     sells out, such as postage or a download. Limits and sale windows still apply. An untracked SKU cannot have
     *     stock, `safety_stock`, `backorder_limit`, `low_at` or `components`. The value is fixed when the SKU is
     *     created. If you omit it, a new SKU is tracked and an existing SKU keeps its value.
     * @param int|null $draw_seconds Makes the opening a draw of this length, in seconds. The sale opens for each buyer
     *     at a random turn within this time after `sale_starts_at`, which is required. A draw that has not started must
     *     end before `sale_ends_at`. A request without `buyer_id` gets the last turn. SKUs with the same start and
     *     length share their turns, and a new `sale_starts_at` is a new draw. 0 means no draw.
     * @param string|null $allow The codes of the objections to override, separated by commas. An unknown code gets 400.
     *     The parameter does not count toward the idempotency of a request, so you can repeat a rejected request with
     *     the same key.
     * @param string|null $counted_at When the units of `on_hand` were counted, at any past time since the year 2000.
     *     The creation is then an inventory count, which includes every stock movement up to that time. Requires
     *     `on_hand`, and is not allowed for a bundle or an untracked SKU.
     * @return SKU | SKUVersion
     */
    public function putSku(
        string $sku,
        ?string $if_match = null,
        ?string $if_none_match = null,
        ?int $on_hand = null,
        ?int $safety_stock = null,
        ?int $backorder_limit = null,
        ?int $low_at = null,
        ?int $max_per_reservation = null,
        ?int $max_per_buyer = null,
        ?int $default_ttl_seconds = null,
        ?int $max_ttl_seconds = null,
        ?string $late_confirm = null,
        ?string $sale_starts_at = null,
        ?string $sale_ends_at = null,
        ?bool $watch = null,
        ?bool $require_token = null,
        ?bool $buyer_required = null,
        ?array $components = null,
        ?array $metadata = null,
        ?string $key = null,
        ?string $expected_at = null,
        ?string $limit_group = null,
        ?int $max_hold_seconds = null,
        ?bool $tracked = null,
        ?int $draw_seconds = null,
        ?string $allow = null,
        ?string $counted_at = null,
    ): array {
        $key = self::keyOrNewKey($key);
        return $this->send('PUT', '/v1/skus/{sku}', \get_defined_vars(), responseFields: ['sku', 'version'], query: ['allow']);
    }

    /**
     * Update a SKU's policy.
     *
     * Changes individual fields of a SKU's policy. The body is a JSON merge patch (RFC 7396). Omitted fields keep their
     * values, and `null` resets a field to its default.
     *
     * Stockade applies the patch to the latest version of the policy, so concurrent changes to other fields are not
     * lost. A patch that changes nothing succeeds, keeps `version` and `updated_at`, and emits no event.
     *
     * Stockade waits for all shards to apply a policy change. The response field `effective_at` is the time from which
     * the change is in effect on every shard. If some shards do not respond before the timeout, the request still
     * succeeds. The response then lists those shards in `pending_shards`, and has no `effective_at`. Those shards apply
     * the change as soon as they are reachable.
     *
     * **Idempotency.** An `Idempotency-Key` is optional. A retry with the same key changes nothing, and succeeds even
     * if `If-Match` no longer matches. Without a key, a retry sets the same values again, even if another client has
     * changed them in between. Keys are scoped to the SKU. Use a new key for each change, and after a 409 error.
     *
     * **Replays.** A replay shows the current state of the SKU.
     *
     * @param string $sku The name of the SKU, which is case-sensitive and up to 128 bytes long. You must encode a name
     *     that contains a slash, starts with a tilde, or consists of one or two dots. Send `~` followed by the name in
     *     base64url, so that `a/b` becomes `~YS9i`. The base64url padding is optional.
     * @param string|null $if_match Applies the request only if the current version matches this `ETag` value. `*`
     *     matches any version. Operations that do not list this header do not check it.
     * @param string|null $key The idempotency key. Repeat a call with the same key to retry it safely. If you omit the
     *     key, the client generates one for its own retries.
     * @param string|null $allow The codes of the objections to override, separated by commas. An unknown code gets 400.
     *     The parameter does not count toward the idempotency of a request, so you can repeat a rejected request with
     *     the same key.
     * @param mixed ...$changes The policy fields to change, named as in putSku. Null resets a field to its default.
     * @return SKU | SKUVersion
     */
    public function patchSku(
        string $sku,
        ?string $if_match = null,
        ?string $key = null,
        ?string $allow = null,
        mixed ...$changes,
    ): array {
        $key = self::keyOrNewKey($key);
        return $this->send('PATCH', '/v1/skus/{sku}', compact('sku', 'if_match', 'key', 'allow'), $changes, responseFields: ['sku', 'version'], query: ['allow']);
    }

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
     * - All sold units have shipped. If you have never reported a shipment of the SKU, `allow=sold-units` overrides
     *   this condition.
     * - The SKU is not a component of a bundle.
     *
     * An ended sale still accepts late confirmations, so Stockade pauses such a SKU before it deletes it. If the
     * deletion then fails, Stockade resumes the SKU, unless its sale was reopened in the meantime. Both steps raise the
     * SKU's version.
     *
     * **Idempotency.** No key is needed. Retrying a successful deletion returns 404. The deletion discards the keys
     * that are scoped to the SKU, except those of shipments by time and of resets.
     *
     * @param string $sku The name of the SKU, which is case-sensitive and up to 128 bytes long. You must encode a name
     *     that contains a slash, starts with a tilde, or consists of one or two dots. Send `~` followed by the name in
     *     base64url, so that `a/b` becomes `~YS9i`. The base64url padding is optional.
     * @param string|null $if_match Applies the request only if the current version matches this `ETag` value. `*`
     *     matches any version. Operations that do not list this header do not check it.
     * @param string|null $allow The codes of the objections to override, separated by commas. An unknown code gets 400.
     *     The parameter does not count toward the idempotency of a request, so you can repeat a rejected request with
     *     the same key.
     * @return void
     */
    public function deleteSku(
        string $sku,
        ?string $if_match = null,
        ?string $allow = null,
    ): void {
        $this->send('DELETE', '/v1/skus/{sku}', \get_defined_vars(), responseFields: null, query: ['allow']);
    }

    /**
     * Get several SKUs.
     *
     * Returns the policies and stock levels of up to 1,000 SKUs. SKUs that do not exist are omitted.
     *
     * The stock levels of each SKU count every unit once, but different SKUs can be read at different times. For a
     * linearizable read, set `consistency=strong`.
     *
     * This operation uses `POST` only to carry the list of SKUs. It changes nothing, so retries are safe.
     *
     * @param list<string> $skus The names of the SKUs, from 1 to 1,000.
     * @param 'strong'|null $consistency Set to `strong` to include every change that was acknowledged before the
     *     request. By default, the result can be slightly stale.
     * @return SKUList
     */
    public function getSkus(
        array $skus,
        ?string $consistency = null,
    ): array {
        return $this->send('POST', '/v1/stock', \get_defined_vars(), responseFields: ['data'], query: ['consistency']);
    }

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
     * retry pauses the SKU again if another client has resumed it in between. To prevent that, use `POST /v1/bulk` with
     * a key.
     *
     * @param string $sku The name of the SKU, which is case-sensitive and up to 128 bytes long. You must encode a name
     *     that contains a slash, starts with a tilde, or consists of one or two dots. Send `~` followed by the name in
     *     base64url, so that `a/b` becomes `~YS9i`. The base64url padding is optional.
     * @param string|null $key The idempotency key. Repeat a call with the same key to retry it safely. If you omit the
     *     key, the client generates one for its own retries.
     * @return SKU | SKUVersion
     */
    public function pause(
        string $sku,
        ?string $key = null,
    ): array {
        $key = self::keyOrNewKey($key);
        return $this->send('POST', '/v1/skus/{sku}/pause', \get_defined_vars(), responseFields: ['sku', 'version']);
    }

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
     * **Idempotency.** Resuming a SKU that is not paused returns 200. An `Idempotency-Key` is optional. A retry with
     * the same key changes nothing, and succeeds even if `If-Match` no longer matches. Without a key or `If-Match`, a
     * retry resumes the SKU again if another client has paused it in between. Keys are scoped to the SKU.
     *
     * **Replays.** A replay shows the current state of the SKU, which can be paused again.
     *
     * @param string $sku The name of the SKU, which is case-sensitive and up to 128 bytes long. You must encode a name
     *     that contains a slash, starts with a tilde, or consists of one or two dots. Send `~` followed by the name in
     *     base64url, so that `a/b` becomes `~YS9i`. The base64url padding is optional.
     * @param string|null $key The idempotency key. Repeat a call with the same key to retry it safely. If you omit the
     *     key, the client generates one for its own retries.
     * @param string|null $if_match Applies the request only if the current version matches this `ETag` value. `*`
     *     matches any version. Operations that do not list this header do not check it.
     * @param string|null $allow The codes of the objections to override, separated by commas. An unknown code gets 400.
     *     The parameter does not count toward the idempotency of a request, so you can repeat a rejected request with
     *     the same key.
     * @return SKU | SKUVersion
     */
    public function resume(
        string $sku,
        ?string $key = null,
        ?string $if_match = null,
        ?string $allow = null,
    ): array {
        $key = self::keyOrNewKey($key);
        return $this->send('POST', '/v1/skus/{sku}/resume', \get_defined_vars(), responseFields: ['sku', 'version'], query: ['allow']);
    }

    /**
     * Restock a SKU.
     *
     * Adds received units to the SKU's stock. The units first cover any shortfall and backorders, and are then offered
     * to the waitlist and the wait queue. The remaining units become available.
     *
     * If you record a restock some time after it arrived, set `happened_at` to the time of arrival. If you have counted
     * the SKU since then, Stockade assumes that the count already included the units, and does not add them to
     * `on_hand` again. In that case, only the book inventory (`booked`) increases. The book inventory is the running
     * total of all reported stock movements.
     *
     * This operation serves live feeds, so it meets the objection `may-be-counted` only if the request has the
     * parameter `allow`. To check a delivery that a person enters, send `allow=none`.
     *
     * **Idempotency.** An `Idempotency-Key` is required. The delivery number is a good key. Keys are scoped to the SKU,
     * and are kept for the return window (60 days by default). After a rejection, you can fix the cause and retry with
     * the same key.
     *
     * The key identifies the delivery, in any letter case. A restock in a batch with that key, and an import with that
     * `delivery`, are the same delivery. A request with the same `quantity` is a replay, whatever its other fields.
     *
     * **Replays.** A replay shows the current state of the SKU.
     *
     * @param string $sku The name of the SKU, which is case-sensitive and up to 128 bytes long. You must encode a name
     *     that contains a slash, starts with a tilde, or consists of one or two dots. Send `~` followed by the name in
     *     base64url, so that `a/b` becomes `~YS9i`. The base64url padding is optional.
     * @param int $quantity The number of units received.
     * @param string|null $reference Your reference for the restock, such as a delivery number. Up to 255 bytes.
     * @param string|null $key The idempotency key. Repeat a call with the same key to retry it safely. If you omit the
     *     key, the client generates one for its own retries.
     * @param string|null $happened_at When the units were received. The default is now.
     * @param string|null $allow The codes of the objections to override, separated by commas. An unknown code gets 400.
     *     The parameter does not count toward the idempotency of a request, so you can repeat a rejected request with
     *     the same key.
     * @return SKU | SKUVersion
     */
    public function restock(
        string $sku,
        int $quantity,
        ?string $reference = null,
        ?string $key = null,
        ?string $happened_at = null,
        ?string $allow = null,
    ): array {
        $key = self::keyOrNewKey($key);
        return $this->send('POST', '/v1/skus/{sku}/restock', \get_defined_vars(), responseFields: ['sku', 'version'], query: ['allow']);
    }

    /**
     * Adjust the stock of a SKU.
     *
     * Adds or removes a known number of units, for example to write off damaged goods. By default, a negative `delta`
     * can remove only available units that are physically in the warehouse. It cannot remove reserved units, committed
     * units or safety stock.
     *
     * To record a loss that has already happened, set `allow_negative`. If the loss exceeds the available stock, the
     * excess becomes a shortfall (`short`). The SKU then stops selling until incoming or released units cover the
     * shortfall.
     *
     * Do not use an adjustment to record a shipment or the result of an inventory count. Use `POST
     * /v1/reservations/{id}/ship` or `POST /v1/skus/{sku}/count` instead. Those operations account for concurrent
     * sales.
     *
     * If you record an adjustment after the fact, set `happened_at` to the time when the stock changed. If you have
     * counted the SKU since then, Stockade assumes that the count already included the difference. The adjustment then
     * changes only the book inventory (`booked`), and leaves `on_hand` as it is.
     *
     * **Idempotency.** An `Idempotency-Key` is required. Keys are scoped to the SKU, and are kept for the return window
     * (60 days by default). After a rejection, you can fix the cause and retry with the same key. The retry of a loss
     * is a replay, whatever its `allow_negative`.
     *
     * **Replays.** A replay shows the current state of the SKU.
     *
     * @param string $sku The name of the SKU, which is case-sensitive and up to 128 bytes long. You must encode a name
     *     that contains a slash, starts with a tilde, or consists of one or two dots. Send `~` followed by the name in
     *     base64url, so that `a/b` becomes `~YS9i`. The base64url padding is optional.
     * @param int $delta The number of units to add, or a negative number to remove units. It must not be 0.
     * @param string $reason Why the stock is adjusted, up to 255 bytes. The reason appears in events and the audit log.
     * @param string|null $key The idempotency key. Repeat a call with the same key to retry it safely. If you omit the
     *     key, the client generates one for its own retries.
     * @param string|null $happened_at When the stock actually changed. The default is now.
     * @param bool|null $allow_negative Whether to accept a loss that exceeds the available stock. The excess becomes a
     *     shortfall (`short`), so the SKU stops selling until incoming or released units cover it. It has no effect if
     *     `delta` is positive. The default is `false`.
     * @return SKU | SKUVersion
     */
    public function adjust(
        string $sku,
        int $delta,
        string $reason,
        ?string $key = null,
        ?string $happened_at = null,
        ?bool $allow_negative = null,
    ): array {
        $key = self::keyOrNewKey($key);
        return $this->send('POST', '/v1/skus/{sku}/adjust', \get_defined_vars(), responseFields: ['sku', 'version']);
    }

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
     * shipments before the first count. Until the cluster's first shipment of a single order, a SKU with sold units
     * needs a shipment report before you can count it. If nothing has shipped yet, call `POST /v1/skus/{sku}/ship` with
     * a `sold_before` that is earlier than the first sale. That call ships nothing. It tells Stockade that all sold
     * units are still in the warehouse.
     *
     * Do not alternate between `counted_at` and `booked` for the same SKU. A count with `booked` has no timestamp, so
     * Stockade cannot determine whether it is older or newer than a count with `counted_at`.
     *
     * A count can find fewer units than `reserved + committed + safety_stock`. No units are then available, and `short`
     * reports how many are missing. Existing reservations are not canceled. Units from later restocks and cancellations
     * cover this shortfall before any become available.
     *
     * **Idempotency.** An `Idempotency-Key` is required. The date of the count is a good key. Keys are scoped to the
     * SKU, and are kept for the return window (60 days by default). After a rejection, you can fix the cause and retry
     * with the same key.
     *
     * **Replays.** A replay shows the current state of the SKU.
     *
     * @param string $sku The name of the SKU, which is case-sensitive and up to 128 bytes long. You must encode a name
     *     that contains a slash, starts with a tilde, or consists of one or two dots. Send `~` followed by the name in
     *     base64url, so that `a/b` becomes `~YS9i`. The base64url padding is optional.
     * @param int $counted The number of units in the warehouse, including units that are reserved, or sold and not yet
     *     shipped.
     * @param int|null $booked The SKU's `booked` value, read at the time of the count. Use it instead of `counted_at`.
     * @param string|null $reason A note on the count for events and the audit log, up to 255 bytes.
     * @param string|null $key The idempotency key. Repeat a call with the same key to retry it safely. If you omit the
     *     key, the client generates one for its own retries.
     * @param string|null $counted_at When the units were counted, accurate to the millisecond. A time without a
     *     fraction means the end of its second. The time can be up to three days ago.
     * @return SKU | SKUVersion
     */
    public function count(
        string $sku,
        int $counted,
        ?int $booked = null,
        ?string $reason = null,
        ?string $key = null,
        ?string $counted_at = null,
    ): array {
        $key = self::keyOrNewKey($key);
        return $this->send('POST', '/v1/skus/{sku}/count', \get_defined_vars(), responseFields: ['sku', 'version']);
    }

    /**
     * Records up to 1,000 inventory counts with one request.
     *
     * Returns one outcome for each item, in the order of the items. Check the `error` of every outcome, because the
     * method reports all failures there, even if the whole request fails.
     *
     * Each item is retried like a single call. If an item needs an `idempotency_key` and has none, the client generates
     * one for its own retries.
     *
     * @param list<CountItem> $counts The counts to record, from 1 to 1,000.
     * @return list<BatchOutcome<CountedSKU>>
     */
    public function countsBatch(
        array $counts,
    ): array {
        $this->logKeyOfBatch(\func_get_args());
        return $this->sendBatch('/v1/counts/batch', 'counts', $counts, 'sku', ['sku', 'version']);
    }

    /**
     * Move units to another SKU.
     *
     * Moves units from this SKU to `to_sku`, whose stock is counted separately, for example to another location. Both
     * SKUs must exist. An inventory count of the source SKU must not include the moved units.
     *
     * Without `happened_at`, only available units can move. To record a move that has already happened, set
     * `happened_at`. Stockade then records the move even if it causes a shortfall. Each of the two SKUs compares the
     * time with its own last count, and keeps its `on_hand` if that count includes the move. If the target SKU is
     * deleted before the units reach it, they are written off.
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
     *
     * @param string $sku The name of the SKU, which is case-sensitive and up to 128 bytes long. You must encode a name
     *     that contains a slash, starts with a tilde, or consists of one or two dots. Send `~` followed by the name in
     *     base64url, so that `a/b` becomes `~YS9i`. The base64url padding is optional.
     * @param string $to_sku The SKU that receives the units. It must exist and differ from the source SKU.
     * @param int $quantity The number of units to move.
     * @param null $unused It keeps the position of the next argument.
     * @param string|null $key The idempotency key. Repeat a call with the same key to retry it safely. If you omit the
     *     key, the client generates one for its own retries.
     * @param string|null $happened_at When the units left the source SKU. A move with a time is recorded even if it
     *     causes a shortfall. Without a time, the move happens now, and takes only available units.
     * @return SKU | SKUVersion
     */
    public function move(
        string $sku,
        string $to_sku,
        int $quantity,
        mixed $unused = null,
        ?string $key = null,
        ?string $happened_at = null,
    ): array {
        if ($unused !== null) {
            throw new \InvalidArgumentException('invalid argument 4: units cannot move back at a set time, so pass null, and see docs/selling/quotas.md');
        }
        $key = self::keyOrNewKey($key);
        return $this->send('POST', '/v1/skus/{sku}/move', \get_defined_vars(), responseFields: ['sku', 'version']);
    }

    /**
     * Records up to 1,000 restocks, adjustments and moves that have already happened, with one request. A removal is
     * recorded even if it causes a shortfall.
     *
     * Returns one outcome for each item, in the order of the items. Check the `error` of every outcome, because the
     * method reports all failures there, even if the whole request fails.
     *
     * Each item is retried like a single call. If an item needs an `idempotency_key` and has none, the client generates
     * one for its own retries.
     *
     * @param list<Movement> $movements The movements to record, from 1 to 1,000.
     * @return list<BatchOutcome<MovementResult>>
     */
    public function movementsBatch(
        array $movements,
    ): array {
        $this->logKeyOfBatch(\func_get_args());
        return $this->sendBatch('/v1/movements/batch', 'movements', $movements, '', ['status']);
    }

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
     * - `paused` pauses or resumes each SKU. A pause whose `prefix` or `search` matches no SKU gets 400, unless
     *   `expect` is 0.
     * - `rules` updates the policy of each SKU.
     * - `delta` adds units to each SKU or removes units from it.
     * - `sold_before` marks earlier sales as shipped. It skips bundles, but rejects a bundle in `skus` whose components
     *   are not selected too.
     * - `delete` deletes each SKU, under the conditions of `DELETE /v1/skus/{sku}`.
     *
     * `paused`, `rules`, `delta` and `delete` require the `staff` role. Only `sold_before` is allowed with the `stock`
     * role.
     *
     * To check the selection first, send the request with `dry_run=1`. The response gives the number of selected SKUs
     * in `total`. Send that number in the `expect` field of the real request, so that the request fails if the number
     * has changed.
     *
     * An objection rejects the whole change with status 409, before any SKU is changed. If a selected SKU cannot be
     * read, the whole change gets 503, unless it is an emergency action. Otherwise, a bulk change is not a transaction.
     * Each SKU is changed or rejected separately, so check `refused` and `reasons` in the response. Concurrent edits
     * never defeat a pause, and a change of `sale_starts_at` or `sale_ends_at` retries against them for 30 seconds. The
     * node completes the change even if the client disconnects. The audit log records the change as one entry.
     *
     * To undo the change, send its `id` to `POST /v1/bulk/undo`. A change with `sold_before` or `delete` cannot be
     * undone.
     *
     * **Idempotency.** An `Idempotency-Key` is required with `delta` and optional otherwise. The key becomes the `id`
     * of the change, and is not shared with single restocks or imports. The cluster stores the selection and the
     * progress of the change. If the node fails, or if `retryable` is not zero, send the same request with the same key
     * to any node. The retry continues with the original selection and ignores `expect`. A retry of a finished change
     * returns the original counts and changes nothing. Use a new key for each new change. You also need a new key to
     * apply a change again after you have undone it.
     *
     * @param bool|'0' | '1' | 'false' | 'true'|null $dry_run Set to `1` to see how many SKUs are selected, the
     *     objections, whether waiting buyers would be admitted, and the effects on the stock, without changing
     *     anything. `reasons` reports the SKUs that would be rejected.
     * @param list<string>|null $skus Selects SKUs by name, up to 100,000.
     * @param string|null $prefix Selects SKUs whose names start with this prefix.
     * @param string|null $search Selects SKUs that match all of these space-separated words, ignoring case. Each word
     *     must be a substring of the SKU name or of the product name (`name` in the SKU's `metadata`). A word in ASCII
     *     also matches letters with accents, so `cafe` finds `Café`.
     * @param string|null $filter Selects SKUs that meet all of these comma-separated conditions. The conditions are
     *     `paused`, `sold_out`, `low` (the SKU has `low_stock`, which can be up to a minute late), `shortfall` (`short`
     *     is above 0), `opens` (the sale opens in the future), `ends` (the sale has an end time), `limited` (the SKU
     *     has a per-buyer or per-reservation limit) and `tracked` (`tracked` is not `false`). Prefix a condition with
     *     `not_` to negate it.
     * @param bool|null $all Set to `true` to select all SKUs.
     * @param list<string>|null $without SKUs to exclude from the selection.
     * @param int|null $expect The number of SKUs that you expect to be selected. If the actual number differs, the
     *     request fails with status 412 and changes nothing.
     * @param bool|null $paused Set to `true` to pause the SKUs, or to `false` to resume them.
     * @param array<string, mixed>|null $rules A policy update for each SKU, as a JSON merge patch. It accepts the
     *     fields of `PATCH /v1/skus/{sku}` except `components`, `metadata` and `tracked`.
     * @param int|null $delta The number of units to add to each SKU, or a negative number to remove units. Requires an
     *     `Idempotency-Key`.
     * @param string|null $sold_before Marks all units that were sold before this time as shipped. This action cannot be
     *     undone.
     * @param string|null $reference The reason for the change or the delivery number, up to 255 bytes.
     * @param string|null $key The idempotency key. Repeat a call with the same key to retry it safely. If you omit the
     *     key, the client generates one for its own retries.
     * @param bool|'0' | '1' | 'false' | 'true'|null $list_rejected Set to `1` to get the rejected SKUs, each with its
     *     reason, in `rejected`.
     * @param bool|null $allow_negative Whether to accept a negative `delta` that exceeds the available stock of a SKU.
     *     The excess becomes a shortfall. Requires `delta`. The default is `false`.
     * @param bool|null $delete Set to `true` to delete the SKUs, under the conditions of `DELETE /v1/skus/{sku}`.
     *     Selected bundles are deleted before their components. This action cannot be undone.
     * @param string|null $happened_at When the units of `delta` arrived or were lost, or when those of `sold_before`
     *     left the warehouse. The default is now. If a SKU has a count with a later `counted_at`, its stock on hand
     *     does not change. A retry uses the time of the first attempt.
     * @param string|null $allow The codes of the objections to override, separated by commas. An unknown code gets 400.
     *     The parameter does not count toward the idempotency of a request, so you can repeat a rejected request with
     *     the same key.
     * @return BulkResult
     */
    public function changeSkus(
        bool|string|null $dry_run = null,
        ?array $skus = null,
        ?string $prefix = null,
        ?string $search = null,
        ?string $filter = null,
        ?bool $all = null,
        ?array $without = null,
        ?int $expect = null,
        ?bool $paused = null,
        ?array $rules = null,
        ?int $delta = null,
        ?string $sold_before = null,
        ?string $reference = null,
        ?string $key = null,
        bool|string|null $list_rejected = null,
        ?bool $allow_negative = null,
        ?bool $delete = null,
        ?string $happened_at = null,
        ?string $allow = null,
    ): array {
        $key = self::keyOrNewKey($key);
        return $this->send('POST', '/v1/bulk', \get_defined_vars(), responseFields: ['done', 'total'], query: ['dry_run', 'list_rejected', 'allow']);
    }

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
     * - The bulk change added or removed units, the SKU has been counted since, and either the change or the count had
     *   no time.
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
     *
     * @param string $id The ID of the bulk change or the import, from its response or from the audit log.
     * @param string|null $key The idempotency key. Repeat a call with the same key to retry it safely. If you omit the
     *     key, the client generates one for its own retries.
     * @param bool|'0' | '1' | 'false' | 'true'|null $dry_run Set to `1` to see what the undo would do, including the
     *     units that it would put on sale, without changing anything.
     * @param bool|'0' | '1' | 'false' | 'true'|null $list_rejected Set to `1` to get the rejected SKUs, each with its
     *     reason, in `rejected`.
     * @param string|null $allow The codes of the objections to override, separated by commas. An unknown code gets 400.
     *     The parameter does not count toward the idempotency of a request, so you can repeat a rejected request with
     *     the same key.
     * @return BulkResult
     */
    public function undoChange(
        string $id,
        ?string $key = null,
        bool|string|null $dry_run = null,
        bool|string|null $list_rejected = null,
        ?string $allow = null,
    ): array {
        $key = self::keyOrNewKey($key);
        return $this->send('POST', '/v1/bulk/undo', \get_defined_vars(), responseFields: ['done', 'total'], query: ['dry_run', 'list_rejected', 'allow']);
    }

    /**
     * Get a buyer's limit usage.
     *
     * Returns how many units count toward the SKU's `max_per_buyer` for this buyer. These are the units that the buyer
     * has reserved, is waiting for on the waitlist, or has bought and not returned. If the SKU has a `limit_group`, the
     * number covers all SKUs in the group.
     *
     * The read is strongly consistent.
     *
     * @param string $sku The name of the SKU, which is case-sensitive and up to 128 bytes long. You must encode a name
     *     that contains a slash, starts with a tilde, or consists of one or two dots. Send `~` followed by the name in
     *     base64url, so that `a/b` becomes `~YS9i`. The base64url padding is optional.
     * @param string $buyer The buyer's `buyer_id`, as sent with reservations. Percent-encode special characters, for
     *     example a slash as `%2F`.
     * @return Buyer
     */
    public function getBuyer(
        string $sku,
        string $buyer,
    ): array {
        return $this->send('GET', '/v1/skus/{sku}/buyers/{buyer}', \get_defined_vars(), responseFields: ['sku', 'buyer_id']);
    }

    /**
     * Reset a buyer's limit usage.
     *
     * Resets the buyer's usage of the SKU's `max_per_buyer` to zero. If the SKU has a `limit_group`, the reset covers
     * all SKUs in the group. The buyer's existing reservations and purchases stay valid, but no longer count toward the
     * limit. An existing waitlist entry counts again when it receives an offer. If the offer would exceed the limit,
     * Stockade cancels the entry instead. If the entry was created before a cluster split, Stockade can cancel it at
     * its turn even within the limit. The buyer can then join again.
     *
     * **Idempotency.** An `Idempotency-Key` is optional, but without one a retry also resets any usage since the first
     * request. Keys are scoped to the SKU and the buyer.
     *
     * @param string $sku The name of the SKU, which is case-sensitive and up to 128 bytes long. You must encode a name
     *     that contains a slash, starts with a tilde, or consists of one or two dots. Send `~` followed by the name in
     *     base64url, so that `a/b` becomes `~YS9i`. The base64url padding is optional.
     * @param string $buyer The buyer's `buyer_id`, as sent with reservations. Percent-encode special characters, for
     *     example a slash as `%2F`.
     * @param string|null $key The idempotency key. Repeat a call with the same key to retry it safely. If you omit the
     *     key, the client generates one for its own retries.
     * @return void
     */
    public function resetBuyer(
        string $sku,
        string $buyer,
        ?string $key = null,
    ): void {
        $key = self::keyOrNewKey($key);
        $this->send('DELETE', '/v1/skus/{sku}/buyers/{buyer}', \get_defined_vars(), responseFields: null);
    }

    /**
     * Reset the limit usage of all buyers.
     *
     * Resets every buyer's usage of the SKU's `max_per_buyer` to zero, for example before the next drop. If the SKU has
     * a `limit_group`, the reset covers all SKUs in the group, and needs an API token without a SKU prefix. Existing
     * reservations and purchases stay valid, but no longer count toward the limit. An existing waitlist entry counts
     * again when it receives an offer. If the offer would exceed the limit, Stockade cancels the entry instead.
     *
     * The response normally has `effective_at`. If a shard is still applying a new limit or another policy change when
     * the timeout ends, the response lists that shard in `pending_shards` instead.
     *
     * **Idempotency.** An `Idempotency-Key` is required. After a 504 error, some shards may not have applied the reset.
     * Retry with the same key to complete it.
     *
     * @param string $sku The name of the SKU, which is case-sensitive and up to 128 bytes long. You must encode a name
     *     that contains a slash, starts with a tilde, or consists of one or two dots. Send `~` followed by the name in
     *     base64url, so that `a/b` becomes `~YS9i`. The base64url padding is optional.
     * @param string|null $key The idempotency key. Repeat a call with the same key to retry it safely. If you omit the
     *     key, the client generates one for its own retries.
     * @return ResetBuyers
     */
    public function resetBuyers(
        string $sku,
        ?string $key = null,
    ): array {
        $key = self::keyOrNewKey($key);
        return $this->send('DELETE', '/v1/skus/{sku}/buyers', \get_defined_vars(), responseFields: ['sku']);
    }

    /**
     * Clear the waitlist of a SKU.
     *
     * Cancels all entries on the SKU's waitlist, for example before the next drop. Stockade emits a
     * `reservation.unlisted` event for each entry. Entries that have already received an offer keep their units. The
     * waitlists of other SKUs in the same `limit_group` do not change.
     *
     * The response normally has `effective_at`. If a shard has not acknowledged the cancellations when the timeout
     * ends, the response lists that shard in `pending_shards` instead. Its entries receive no offer, but have the
     * status `waiting` until the shard is reachable.
     *
     * **Idempotency.** An `Idempotency-Key` is required. After a 504 error, some entries may remain. Retry with the
     * same key to cancel them.
     *
     * @param string $sku The name of the SKU, which is case-sensitive and up to 128 bytes long. You must encode a name
     *     that contains a slash, starts with a tilde, or consists of one or two dots. Send `~` followed by the name in
     *     base64url, so that `a/b` becomes `~YS9i`. The base64url padding is optional.
     * @param string|null $key The idempotency key. Repeat a call with the same key to retry it safely. If you omit the
     *     key, the client generates one for its own retries.
     * @return ClearedWaitlist
     */
    public function clearWaitlist(
        string $sku,
        ?string $key = null,
    ): array {
        $key = self::keyOrNewKey($key);
        return $this->send('DELETE', '/v1/skus/{sku}/waitlist', \get_defined_vars(), responseFields: ['sku', 'canceled']);
    }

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
     * **Idempotency.** No key is needed, and retries are safe. Retry after a 503 or 504 error, because the erasure is
     * not complete. Unlike in other operations, a 503 error can mean that some shards have already erased the buyer.
     * The response field `silent` lists nodes that did not respond. If it lists any, retry when they are reachable
     * again.
     *
     * @param string $buyer_id The `buyer_id` to erase, exactly as you sent it with reservations.
     * @return ErasedBuyer
     */
    public function eraseBuyer(
        string $buyer_id,
    ): array {
        return $this->send('POST', '/v1/buyers/erase', \get_defined_vars(), responseFields: ['erased', 'silent']);
    }

    /**
     * List sales totals by SKU.
     *
     * Returns how many units of each SKU were reserved, sold, released and returned in a period. It also reports how
     * many requests were rejected. The result includes only SKUs with reservation activity or missed demand in the
     * period. The default period is the last 24 hours.
     *
     * A page can have fewer than `limit` entries even if more pages follow. Continue until `next_cursor` is `null`. The
     * report is complete if `gaps` is empty on every page, and `silent` names at most one node. Data older than a day
     * has a resolution of one minute, and a minute counts if it starts within the period.
     *
     * The totals include cart changes, partial confirms and exchanges. An exchange counts as a return of the old units,
     * and as a reservation and a sale of the new units. Returns do not reduce `sold`, so the net sales are `sold` minus
     * `returned`.
     *
     * To export the whole report as an Excel workbook, send `Accept:
     * application/vnd.openxmlformats-officedocument.spreadsheetml.sheet`. An export ignores `limit` and `cursor`, and
     * can take up to 16 times as long while a node reserves 100 or more units per second. If the report is incomplete,
     * its last row is a warning.
     *
     * @param string|null $since The start of the period. The default is 24 hours before `until`.
     * @param string|null $until The end of the period. The default is now.
     * @param int|null $limit The maximum number of SKUs per page. The default is 100.
     * @param string|null $cursor The `next_cursor` value from the previous page. Omit it for the first page.
     * @param string|null $time_zone The IANA time zone of the times in an export, such as `Europe/Berlin`. The default
     *     is UTC.
     * @param string|null $limit_group Lists only the SKUs that are now in this limit group. A page can then be short or
     *     empty, although more pages follow.
     * @return SalesPage
     */
    public function listSales(
        ?string $since = null,
        ?string $until = null,
        ?int $limit = null,
        ?string $cursor = null,
        ?string $time_zone = null,
        ?string $limit_group = null,
    ): array {
        return $this->send('GET', '/v1/sales', \get_defined_vars(), responseFields: ['since', 'until']);
    }

    /**
     * Get the history of a SKU.
     *
     * Returns a time series of the SKU's sales and stock levels, together with the audit log entries of the same
     * period. The default period is the last 24 hours.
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
     *
     * @param string $sku The name of the SKU, which is case-sensitive and up to 128 bytes long. You must encode a name
     *     that contains a slash, starts with a tilde, or consists of one or two dots. Send `~` followed by the name in
     *     base64url, so that `a/b` becomes `~YS9i`. The base64url padding is optional.
     * @param string|null $since The start of the period. The default is 24 hours before `until`.
     * @param string|null $until The end of the period. The default is now.
     * @param int|null $step The length of each interval, in seconds. The period can contain at most 100,000 intervals.
     *     By default, Stockade chooses a length that suits the period.
     * @param string|null $time_zone The IANA time zone of the times in an export, such as `Europe/Berlin`. The default
     *     is UTC.
     * @return History
     */
    public function getHistory(
        string $sku,
        ?string $since = null,
        ?string $until = null,
        ?int $step = null,
        ?string $time_zone = null,
    ): array {
        return $this->send('GET', '/v1/skus/{sku}/history', \get_defined_vars(), responseFields: ['sku', 'since']);
    }

    /**
     * List audit log entries.
     *
     * Lists the administrative changes of the last 60 days, newest first. Each entry records who made the change and
     * the values before and after it. The audit log is not restored from backups.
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
     * The `detail` of a request for many SKUs describes the whole request, such as its `delta`. It also has these
     * fields:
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
     *
     * @param string|null $since The start of the period. The default is 60 days before `until`.
     * @param string|null $until The end of the period. The default is now.
     * @param string|null $sku Returns only the changes to this SKU, including imports and bulk changes of any size. A
     *     request that rejected the SKU or left it unchanged is omitted. An entry with `sku_uncertain` may not concern
     *     this SKU.
     * @param int|null $limit The maximum number of entries per page. The default is 100.
     * @param string|null $cursor The `next_cursor` value from the previous page. Omit it for the first page.
     * @param string|null $time_zone The IANA time zone of the times in an export, such as `Europe/Berlin`. The default
     *     is UTC.
     * @return Notes
     */
    public function listNotes(
        ?string $since = null,
        ?string $until = null,
        ?string $sku = null,
        ?int $limit = null,
        ?string $cursor = null,
        ?string $time_zone = null,
    ): array {
        return $this->send('GET', '/v1/diary', \get_defined_vars(), responseFields: ['data', 'next_cursor']);
    }

    /**
     * Yields events as they happen, and resumes on another node if a node fails. Checkpoints are omitted.
     *
     * @param string|null $after The cursor to resume after, '0' to start with a snapshot of the current state, or
     *     'oldest' to start with the oldest retained event. By default, the stream starts now.
     * @param string|null $sku Limits the stream to events of this SKU and of reservations that contain it.
     * @return \Generator<int, array{cursor: string, id: string, type: string, timestamp: string, data: EventData}>
     */
    public function watch(?string $after = null, ?string $sku = null): \Generator
    {
        foreach ($this->events($after, $sku) as $event) {
            if (isset($event['type'])) {
                yield $event;
            }
        }
    }
}
