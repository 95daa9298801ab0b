<?php

// Made from the API's description: go test ./cmd/stockade -run TestOpenAPIClients -update

declare(strict_types=1);

namespace Stockade;

/**
 * The API. Requests about reservations go to the data port, most others about SKUs to the ops port.
 * Give what a request has as named arguments: $stockade->reserve(sku: 'demo', quantity: 1)
 *
 * @phpstan-type Admission array{sku: string, admit: int, more_later: bool, as_of: string}
 * @phpstan-type Availability array{sku: string, status: 'paused' | 'not_open' | 'ended' | 'sold_out' | 'on_sale', available: int, in_stock: int, sold_out: bool, may_return: bool, opens_at?: string, ends_at?: string, expected_at?: string, as_of: string, shards?: list<AvailabilityShard>}
 * @phpstan-type AvailabilityList array{data: list<Availability>, unknown: list<string>, total: AvailabilityTotal}
 * @phpstan-type AvailabilityPage array{data: list<Availability>, next_cursor: string | null, total?: AvailabilityTotal}
 * @phpstan-type AvailabilityShard array{shard: int, applied: int, available: int, in_transit: int, waiting: int}
 * @phpstan-type AvailabilityTotal array{available: int, in_stock: int}
 * @phpstan-type Borrowed array{from: string, quantity: int, back_at: string}
 * @phpstan-type Bucket array{shard: int, available: int, reserved: int, committed: int}
 * @phpstan-type BulkReason array{code: ProblemCode, sku: string, detail: string, count: int}
 * @phpstan-type BulkResult array{id?: string, done: bool, total: int, changed: int, same: int, refused: int, skus: list<string>, reasons: list<BulkReason>, pending_shards?: list<int>}
 * @phpstan-type Buyer array{sku: string, buyer_id: string, counted: int, max_per_buyer: int}
 * @phpstan-type CartLine array{sku?: string, any_of?: list<string>, quantity: int, split?: bool, at_least?: int}
 * @phpstan-type Component array{sku: string, quantity: int}
 * @phpstan-type ErasedBuyer array{erased: int, silent: list<string>}
 * @phpstan-type Event array{cursor?: string, id?: string, type?: 'reservation.reserved' | 'reservation.confirmed' | 'reservation.canceled' | 'reservation.expired' | 'reservation.extended' | 'reservation.changed' | 'reservation.returned' | 'reservation.returned_late' | 'reservation.shipped' | 'reservation.shipped_late' | 'reservation.ready' | 'reservation.exchanged' | 'reservation.waiting' | 'reservation.offered' | 'reservation.unlisted' | 'reservation.present' | 'buyer.erased' | 'sku.created' | 'sku.changed' | 'sku.restocked' | 'sku.adjusted' | 'sku.shipped' | 'sku.counted' | 'sku.deleted' | 'sku.low' | 'sku.sold_out' | 'sku.back' | 'sku.moved' | 'sku.present', timestamp?: string, data?: EventData}
 * @phpstan-type EventData array{reservation?: Reservation | LateReturn, receipt?: array<string, mixed>, sku?: SKUSummary, buyer_id?: string, change?: int, left?: int, reference?: string}
 * @phpstan-type FieldError array{pointer?: string, column?: string, header?: string, parameter?: string, detail: string}
 * @phpstan-type HeldLine array{sku: string, quantity: int}
 * @phpstan-type History array{sku: string, since: string, until: string, step_seconds: int, sold_out_at?: string, data: list<HistoryRow>, notes: list<Note>, silent: list<string>}
 * @phpstan-type HistoryRow array{at: string, held: int, sold: int, freed: int, answers: array<string, mixed>, on_hand: int, available: int, reserved: int, committed: int}
 * @phpstan-type ImportColumn array{heading: string, field?: string, example?: string}
 * @phpstan-type ImportOption array{value: string, result?: string}
 * @phpstan-type ImportPart array{parameter: string, value: string, reason: string, asked?: bool, options?: list<ImportOption>}
 * @phpstan-type ImportReading array{parts?: list<ImportPart>, columns?: list<ImportColumn>}
 * @phpstan-type LateReturn array{id: string, status: 'confirmed', lines: list<HeldLine>, shipped?: list<HeldLine>, returned?: list<HeldLine>}
 * @phpstan-type Line array{sku: string, quantity: int}
 * @phpstan-type Note array{at: string, operation: string, target: array<string, mixed>, who: string, request_id: string, before?: array<string, mixed>, after?: array<string, mixed>, detail?: array<string, mixed>, unknown?: bool}
 * @phpstan-type Notes array{data: list<Note>, next_cursor: string | null, silent: list<string>}
 * @phpstan-type Problem array{type: string, title: string, status: int, detail: string, code: ProblemCode, retryable: bool, sku?: string, requested?: int, available?: int, limit?: int, shard?: int, since?: string, reservation?: Reservation, errors?: list<FieldError>, shortages?: list<Shortage>, shards?: list<ShardReadiness>, reading?: ImportReading}
 * @phpstan-type ProblemCode 'idempotency-key-reused'|'idempotency-key-expired'|'reservation-not-found'|'reservation-canceled'|'reservation-confirmed'|'reservation-waiting'|'reservation-not-confirmed'|'return-period-over'|'lines-exceed-reservation'|'from-required'|'reservation-backordered'|'reservation-shipped'|'reservation-full'|'reservation-expired'|'sku-not-found'|'precondition-failed'|'booked-too-high'|'count-too-old'|'sku-exists'|'sku-on-sale'|'purchase-token-required'|'buyer-required'|'sku-paused'|'sale-not-open'|'quantity-limit-exceeded'|'ttl-limit-exceeded'|'buyer-limit-exceeded'|'buyer-counted-elsewhere'|'waitlist-full'|'sku-has-components'|'insufficient-stock'|'below-reserved'|'buyer-has-reservations'|'invalid-request'|'path-not-found'|'shipping-unknown'|'sku-is-component'|'sale-start-dropped'|'events-compacted'|'method-not-allowed'|'cross-origin-refused'|'unauthorized'|'forbidden'|'rate-limited'|'token-not-found'|'node-not-found'|'cluster-change-refused'|'backup-damaged'|'backup-does-not-fit'|'cluster-in-use'|'backup-incomplete'|'overloaded'|'memory-full'|'deadline-exceeded'|'shard-unavailable'|'stock-unreachable'|'not-ready'|'not-live'|'outcome-unknown'|'internal-error'
 * @phpstan-type PurchaseToken array{token: string, expires_at: string}
 * @phpstan-type Reservation array{id: string, status: 'reserved' | 'confirmed' | 'canceled' | 'expired' | 'waiting', lines: list<HeldLine>, buyer_id?: string, reference?: string, created_at: string, expires_at: string, ended_at?: string, place?: int, revision?: int, shipped?: list<HeldLine>, returned?: list<HeldLine>, backordered?: list<HeldLine>, ready_at?: string, status_now?: 'reserved' | 'confirmed' | 'canceled' | 'expired' | 'waiting'}
 * @phpstan-type ReservationPage array{data: list<Reservation>, next_cursor: string | null}
 * @phpstan-type SKU array{sku: string, version: int, paused: bool, on_hand: int, booked: int, short: int, available: int, reserved: int, committed: int, in_transit: int, safety_stock: int, backordered: int, waiting?: int, borrowed?: list<Borrowed>, buckets: list<Bucket>, backorder_limit: int, expected_at?: string, low_at: int, max_per_reservation: int, max_per_buyer: int, default_ttl_seconds: int, max_ttl_seconds: int, limit_group?: string, max_hold_seconds?: int, late_confirm: 'retake' | 'reject', sale_starts_at?: string, sale_ends_at?: string, watch: bool, require_token: bool, buyer_required: bool, components?: list<Component>, metadata?: array<string, mixed>, created_at: string, updated_at: string, as_of: string, effective_at?: string, pending_shards?: list<int>}
 * @phpstan-type SKUList array{data: list<SKU>}
 * @phpstan-type SKUPage array{data: list<SKUSummary>, next_cursor: string | null, total?: int}
 * @phpstan-type SKUSale array{sku: string, name?: string, held: int, sold: int, freed: int, refused_gone: int, refused_other: int, sold_out_at?: string, available?: int}
 * @phpstan-type SKUSummary array{sku: string, name?: string, version: int, paused: bool, on_hand: int, booked: int, short: int, available?: int, rate?: float, safety_stock: int, backorder_limit: int, expected_at?: string, low_at: int, max_per_reservation: int, max_per_buyer: int, default_ttl_seconds: int, max_ttl_seconds: int, limit_group?: string, max_hold_seconds?: int, late_confirm: 'retake' | 'reject', sale_starts_at?: string, sale_ends_at?: string, watch: bool, require_token: bool, buyer_required: bool, created_at: string, updated_at: string}
 * @phpstan-type SKUVersion array{sku: string, version: int, effective_at?: string, pending_shards?: list<int>}
 * @phpstan-type SalesPage array{since: string, until: string, data: list<SKUSale>, next_cursor: string | null, silent: list<string>}
 * @phpstan-type ShardReadiness array{shard: int, ready: bool, missing?: string, since?: string}
 * @phpstan-type Shortage array{sku: string, requested: int, available: int}
 */
class Stockade extends Client
{
    /**
     * Find what somebody holds and has bought, or what was sold ahead.
     *
     * @param string|null $buyer Only those of this buyer.
     * @param string|null $reference Only those with this reference.
     * @param int|null $limit Reservations on the page, at most 249.
     * @param string|null $cursor next_cursor of the page before.
     * @param string|null $key Only the one that was made with this Idempotency-Key.
     * @param 'ready' | 'waiting'|null $preorders Only those that were sold before their units had come.
     * @param string|null $sku Only those with this SKU.
     * @param '' | '0' | '1' | 'false' | 'true'|null $ended 1: also those that expired or were canceled, within the retention.
     * @param 'any' | 'part'|null $spelling any: buyer and reference in any case, with # or without; part: also as a part of the text.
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
        ?string $ended = null,
        ?string $spelling = null,
    ): array {
        return $this->send('GET', '/v1/reservations', get_defined_vars());
    }

    /**
     * Reserve units.
     *
     * @param string|null $sku With quantity: the short form of one line.
     * @param int|null $quantity
     * @param list<CartLine>|null $lines
     * @param int|null $ttl_seconds How long the units are held.
     * @param string|null $buyer_id Who buys.
     * @param string|null $reference Anything of yours, such as an order number; it is returned unchanged.
     * @param int|null $wait_ms When there are no units: wait in line so long for some to come back, instead of being refused at once.
     * @param string|null $key Names the request, so that it can be repeated; without one the client makes it.
     * @param int|null $at_least With quantity: take as many as there are, from this number up to quantity.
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
        $key ??= self::newKey();
        return $this->send('POST', '/v1/reservations', get_defined_vars());
    }

    /**
     * Forget who a buyer is.
     *
     * @param string $buyer_id As in reservations.
     * @return ErasedBuyer
     */
    public function eraseBuyer(
        string $buyer_id,
    ): array {
        return $this->send('POST', '/v1/buyers/erase', get_defined_vars());
    }

    /**
     * Wait for units of a SKU.
     *
     * @param string $sku
     * @param int $quantity
     * @param string $buyer_id Who waits.
     * @param string|null $reference Anything of yours; it is returned unchanged.
     * @param int|null $ttl_seconds How long the units are held once they have come, whatever the SKU's max_ttl_seconds.
     * @param string|null $key Names the request, so that it can be repeated; without one the client makes it.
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
        $key ??= self::newKey();
        return $this->send('POST', '/v1/waitlist', get_defined_vars());
    }

    /**
     * Read a reservation.
     *
     * @param string $id The reservation's id.
     * @return Reservation
     */
    public function getReservation(
        string $id,
    ): array {
        return $this->send('GET', '/v1/reservations/{id}', get_defined_vars());
    }

    /**
     * Confirm a reservation: its units are sold.
     *
     * @param string $id The reservation's id.
     * @param list<Line>|null $lines
     * @param string|null $key Names the request, so that it can be repeated; without one the client makes it.
     * @param string|null $if_match Change only this version, as the ETag gave it; * is any.
     * @return Reservation
     */
    public function confirm(
        string $id,
        ?array $lines = null,
        ?string $key = null,
        ?string $if_match = null,
    ): array {
        $key ??= self::newKey();
        return $this->send('POST', '/v1/reservations/{id}/confirm', get_defined_vars());
    }

    /**
     * Cancel the reservation that was made with a key.
     *
     * @param string $idempotency_key Of the request that made the reservation.
     * @param string|null $buyer_id That request's, if it had one.
     * @return Reservation
     */
    public function cancelKey(
        string $idempotency_key,
        ?string $buyer_id = null,
    ): array {
        return $this->send('POST', '/v1/reservations/cancel', get_defined_vars());
    }

    /**
     * Cancel a reservation.
     *
     * @param string $id The reservation's id.
     * @param string|null $key Names the request, so that it can be repeated; without one the client makes it.
     * @return Reservation
     */
    public function cancel(
        string $id,
        ?string $key = null,
    ): array {
        $key ??= self::newKey();
        return $this->send('POST', '/v1/reservations/{id}/cancel', get_defined_vars());
    }

    /**
     * Extend a reservation.
     *
     * @param string $id The reservation's id.
     * @param int $ttl_seconds From now; at most the SKU's max_ttl_seconds.
     * @param string|null $key Names the request, so that it can be repeated; without one the client makes it.
     * @return Reservation
     */
    public function extend(
        string $id,
        int $ttl_seconds,
        ?string $key = null,
    ): array {
        $key ??= self::newKey();
        return $this->send('POST', '/v1/reservations/{id}/extend', get_defined_vars());
    }

    /**
     * Change an open reservation.
     *
     * @param string $id The reservation's id.
     * @param string|null $if_match Change only this version, as the ETag gave it; * is any.
     * @param list<CartLine>|null $lines The whole cart as it shall be.
     * @param string|null $buyer_id Another buyer: of a guest who has logged in.
     * @param string|null $reference At most 255 bytes.
     * @param int|null $ttl_seconds From now; never shortens.
     * @param string|null $key Names the request, so that it can be repeated; without one the client makes it.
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
        $key ??= self::newKey();
        return $this->send('POST', '/v1/reservations/{id}/change', get_defined_vars());
    }

    /**
     * Exchange units of a confirmed reservation.
     *
     * @param string $id The reservation's id.
     * @param list<CartLine>|null $lines What the order takes beside what it has.
     * @param list<Line>|null $instead_of What it gives up of the units that have not left.
     * @param string|null $key Names the request, so that it can be repeated; without one the client makes it.
     * @return Reservation
     */
    public function exchange(
        string $id,
        ?array $lines = null,
        ?array $instead_of = null,
        ?string $key = null,
    ): array {
        $key ??= self::newKey();
        return $this->send('POST', '/v1/reservations/{id}/exchange', get_defined_vars());
    }

    /**
     * Return units of a confirmed reservation.
     *
     * @param string $id The reservation's id.
     * @param list<Line>|null $lines
     * @param string|null $buyer_id The reservation's buyer.
     * @param 'unshipped' | 'shipped'|null $from
     * @param 'resell' | 'write_off'|null $disposition
     * @param string|null $key Names the request, so that it can be repeated; without one the client makes it.
     * @param string|null $happened_at When they came back, if not now.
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
        $key ??= self::newKey();
        return $this->send('POST', '/v1/reservations/{id}/return', get_defined_vars());
    }

    /**
     * Tell that sold units have left the house.
     *
     * @param string $id The reservation's id.
     * @param list<Line>|null $lines
     * @param string|null $key Names the request, so that it can be repeated; without one the client makes it.
     * @param string|null $happened_at When they left, if not now.
     * @return Reservation | LateReturn
     */
    public function ship(
        string $id,
        ?array $lines = null,
        ?string $key = null,
        ?string $happened_at = null,
    ): array {
        $key ??= self::newKey();
        return $this->send('POST', '/v1/reservations/{id}/ship', get_defined_vars());
    }

    /**
     * Whether a SKU can be bought, and how many units.
     *
     * @param string $sku The SKU.
     * @param 'strong'|null $consistency strong: includes everything that was answered before the request.
     * @return Availability
     */
    public function availability(
        string $sku,
        ?string $consistency = null,
    ): array {
        return $this->send('GET', '/v1/skus/{sku}/availability', get_defined_vars());
    }

    /**
     * Whether the SKUs with a prefix can be bought, and how many units of each.
     *
     * @param string|null $prefix Only SKUs that begin with this.
     * @param int|null $limit SKUs on the page.
     * @param string|null $cursor next_cursor of the page before.
     * @return AvailabilityPage
     */
    public function listAvailability(
        ?string $prefix = null,
        ?int $limit = null,
        ?string $cursor = null,
    ): array {
        return $this->send('GET', '/v1/availability', get_defined_vars());
    }

    /**
     * Whether many SKUs can be bought, and how many units of each.
     *
     * @param list<string> $skus
     * @return AvailabilityList
     */
    public function availabilities(
        array $skus,
    ): array {
        return $this->send('POST', '/v1/availability', get_defined_vars());
    }

    /**
     * Make a purchase token.
     *
     * @param string $sku
     * @param string|null $buyer_id Who may use the token.
     * @return PurchaseToken
     */
    public function createPurchaseToken(
        string $sku,
        ?string $buyer_id = null,
    ): array {
        return $this->send('POST', '/v1/tokens', get_defined_vars());
    }

    /**
     * How many visitors a waiting room may let in.
     *
     * @param string $sku The SKU.
     * @return Admission
     */
    public function admission(
        string $sku,
    ): array {
        return $this->send('GET', '/v1/skus/{sku}/admission', get_defined_vars());
    }

    /**
     * List SKUs.
     *
     * @param string|null $prefix Only SKUs that begin with this.
     * @param int|null $limit SKUs on the page.
     * @param string|null $cursor next_cursor of the page before.
     * @param 'available' | 'total' | 'available,total'|null $with available: each SKU also has its units for sale, for which all shards are asked.
     * @param 'rate'|null $top rate: instead of a page by name the SKUs that are asked for most, the busiest first, each with its rate.
     * @param string|null $search Words that must all be a part of the SKU or of the name of its product, in any case.
     * @param string|null $filter What all must be, with commas between: paused, sold_out, opens (later), ends, limited; each also with not_ before it.
     * @param string|null $time_zone Of the times in a table, such as Europe/Berlin; without it UTC.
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
        return $this->send('GET', '/v1/skus', get_defined_vars());
    }

    /**
     * Do one thing with many SKUs.
     *
     * @param '' | '0' | '1' | 'false' | 'true'|null $dry_run 1: change nothing, and answer which SKUs are selected.
     * @param list<string>|null $skus
     * @param string|null $prefix Only SKUs that begin with this.
     * @param string|null $search Words that must all be a part of the SKU or of the name of its product, in any case.
     * @param string|null $filter What all must be, with commas between: paused, sold_out, opens (later), ends, limited; each also with not_ before it.
     * @param bool|null $all All SKUs.
     * @param list<string>|null $without SKUs that are left out of the selection.
     * @param int|null $expect Nothing is done unless so many are selected (412).
     * @param bool|null $paused true pauses, false resumes.
     * @param array<string, mixed>|null $rules A merge patch as for PATCH /v1/skus/{sku}, without components and metadata.
     * @param int|null $delta Units that came in for each, or with a minus that are gone.
     * @param string|null $sold_before All that was sold before has left the house.
     * @param string|null $reference Why, or of the delivery.
     * @param string|null $key Names the request, so that it can be repeated; without one the client makes it.
     * @return BulkResult
     */
    public function changeSkus(
        ?string $dry_run = null,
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
    ): array {
        $key ??= self::newKey();
        return $this->send('POST', '/v1/bulk', get_defined_vars());
    }

    /**
     * Take back a change of many SKUs.
     *
     * @param string $id Of the change, as its answer and the diary have it.
     * @param string|null $key Names the request, so that it can be repeated; without one the client makes it.
     * @return BulkResult
     */
    public function undoChange(
        string $id,
        ?string $key = null,
    ): array {
        $key ??= self::newKey();
        return $this->send('POST', '/v1/bulk/undo', get_defined_vars());
    }

    /**
     * List the open reservations of a SKU.
     *
     * @param string $sku The SKU.
     * @param string|null $buyer Only those of this buyer.
     * @param int|null $older_than Only those made so many seconds ago or earlier.
     * @param int|null $limit Reservations on the page, at most 249.
     * @param string|null $cursor next_cursor of the page before.
     * @param string|null $key Only the one with this Idempotency-Key.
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
        return $this->send('GET', '/v1/skus/{sku}/reservations', get_defined_vars());
    }

    /**
     * Give back what a buyer holds.
     *
     * @param string $sku The SKU.
     * @param string $id The reservation's id.
     * @param string $reason Why the buyer loses the units.
     * @param string|null $key Names the request, so that it can be repeated; without one the client makes it.
     * @return Reservation
     */
    public function release(
        string $sku,
        string $id,
        string $reason,
        ?string $key = null,
    ): array {
        $key ??= self::newKey();
        return $this->send('POST', '/v1/skus/{sku}/reservations/{id}/release', get_defined_vars());
    }

    /**
     * Read a SKU.
     *
     * @param string $sku The SKU.
     * @param 'strong'|null $consistency strong: includes everything that was answered before the request.
     * @return SKU
     */
    public function getSku(
        string $sku,
        ?string $consistency = null,
    ): array {
        return $this->send('GET', '/v1/skus/{sku}', get_defined_vars());
    }

    /**
     * Create a SKU or replace its policy.
     *
     * @param string $sku The SKU.
     * @param string|null $if_match Change only this version, as the ETag gave it; * is any.
     * @param '*'|null $if_none_match Create, don't replace.
     * @param int|null $on_hand The units to begin with.
     * @param int|null $safety_stock Units withheld from sale; at creation at most on_hand.
     * @param int|null $backorder_limit So many units may be sold before they are there.
     * @param int|null $low_at With so few units left the event sku.low tells it; 0: never.
     * @param int|null $max_per_reservation The most units of the SKU in one reservation; 0: no limit.
     * @param int|null $max_per_buyer The most units that one buyer may hold and own; 0: no limit.
     * @param int|null $default_ttl_seconds How long a reservation holds that does not say.
     * @param int|null $max_ttl_seconds The longest time a reservation may ask for.
     * @param 'retake' | 'reject'|null $late_confirm What confirming an expired reservation does: take the units again if there are any, or refuse.
     * @param string|null $sale_starts_at Before this moment nothing can be reserved.
     * @param string|null $sale_ends_at From this moment on nothing can be reserved.
     * @param bool|null $watch The SKU gets metric series of its own, stockade_watched_units.
     * @param bool|null $require_token Reservations need a purchase token: see POST /v1/tokens.
     * @param bool|null $buyer_required Reservations need a buyer_id, without which max_per_buyer does not hold.
     * @param list<Component>|null $components What one unit consists of, such as a lamp and two bulbs.
     * @param array<string, mixed>|null $metadata Anything of yours, at most 4,096 bytes as canonical JSON (RFC 8785, numbers as they are written).
     * @param string|null $key Names the request, so that it can be repeated; without one the client makes it.
     * @param string|null $expected_at When more units are to come, for the shop window.
     * @param string|null $limit_group SKUs with the same name here share max_per_buyer, which each of them needs: the sizes and places of a product.
     * @param int|null $max_hold_seconds The longest time that a reservation holds units, from created_at and with all extensions; 0: no limit.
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
    ): array {
        $key ??= self::newKey();
        return $this->send('PUT', '/v1/skus/{sku}', get_defined_vars());
    }

    /**
     * Change a part of a SKU's policy.
     *
     * @param string $sku The SKU.
     * @param string|null $if_match Change only this version, as the ETag gave it; * is any.
     * @param mixed ...$changes The fields of putSku that change; null resets one to its default.
     * @return SKU | SKUVersion
     */
    public function patchSku(
        string $sku,
        ?string $if_match = null,
        mixed ...$changes,
    ): array {
        return $this->send('PATCH', '/v1/skus/{sku}', compact('sku', 'if_match'), $changes);
    }

    /**
     * Delete a SKU.
     *
     * @param string $sku The SKU.
     * @param string|null $if_match Change only this version, as the ETag gave it; * is any.
     * @return void
     */
    public function deleteSku(
        string $sku,
        ?string $if_match = null,
    ): void {
        $this->send('DELETE', '/v1/skus/{sku}', get_defined_vars());
    }

    /**
     * Add units.
     *
     * @param string $sku The SKU.
     * @param int $quantity
     * @param string|null $reference At most 255 bytes.
     * @param string|null $key Names the request, so that it can be repeated; without one the client makes it.
     * @param string|null $happened_at When they came in, if not now.
     * @return SKU | SKUVersion
     */
    public function restock(
        string $sku,
        int $quantity,
        ?string $reference = null,
        ?string $key = null,
        ?string $happened_at = null,
    ): array {
        $key ??= self::newKey();
        return $this->send('POST', '/v1/skus/{sku}/restock', get_defined_vars());
    }

    /**
     * Correct the count.
     *
     * @param string $sku The SKU.
     * @param int $delta Units to add or, negative, to take away.
     * @param string $reason At most 255 bytes.
     * @param string|null $key Names the request, so that it can be repeated; without one the client makes it.
     * @param string|null $happened_at Since when it is like this, if not from now on.
     * @return SKU | SKUVersion
     */
    public function adjust(
        string $sku,
        int $delta,
        string $reason,
        ?string $key = null,
        ?string $happened_at = null,
    ): array {
        $key ??= self::newKey();
        return $this->send('POST', '/v1/skus/{sku}/adjust', get_defined_vars());
    }

    /**
     * Put units aside for another SKU.
     *
     * @param string $sku The SKU.
     * @param string $to_sku
     * @param int $quantity
     * @param string|null $back_at When those that are not sold go back.
     * @param string|null $key Names the request, so that it can be repeated; without one the client makes it.
     * @return SKU | SKUVersion
     */
    public function move(
        string $sku,
        string $to_sku,
        int $quantity,
        ?string $back_at = null,
        ?string $key = null,
    ): array {
        $key ??= self::newKey();
        return $this->send('POST', '/v1/skus/{sku}/move', get_defined_vars());
    }

    /**
     * Bring in a count.
     *
     * @param string $sku The SKU.
     * @param int $counted Units that are in the house, also those that are sold and not shipped yet.
     * @param int|null $booked Instead of counted_at: booked of the SKU, read when the units were counted.
     * @param string|null $reason At most 255 bytes.
     * @param string|null $key Names the request, so that it can be repeated; without one the client makes it.
     * @param string|null $counted_at When they were counted: up to three days ago, exact to the second.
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
        $key ??= self::newKey();
        return $this->send('POST', '/v1/skus/{sku}/count', get_defined_vars());
    }

    /**
     * Tell that everything sold before a time has left the house.
     *
     * @param string $sku The SKU.
     * @param string $sold_before What was sold from this moment on is still in the house.
     * @param string|null $happened_at When the rest left, if not now.
     * @return SKU | SKUVersion
     */
    public function shipSku(
        string $sku,
        string $sold_before,
        ?string $happened_at = null,
    ): array {
        return $this->send('POST', '/v1/skus/{sku}/ship', get_defined_vars());
    }

    /**
     * Pause the sale.
     *
     * @param string $sku The SKU.
     * @param string|null $key Names the request, so that it can be repeated; without one the client makes it.
     * @return SKU | SKUVersion
     */
    public function pause(
        string $sku,
        ?string $key = null,
    ): array {
        $key ??= self::newKey();
        return $this->send('POST', '/v1/skus/{sku}/pause', get_defined_vars());
    }

    /**
     * Resume the sale.
     *
     * @param string $sku The SKU.
     * @param string|null $key Names the request, so that it can be repeated; without one the client makes it.
     * @return SKU | SKUVersion
     */
    public function resume(
        string $sku,
        ?string $key = null,
    ): array {
        $key ??= self::newKey();
        return $this->send('POST', '/v1/skus/{sku}/resume', get_defined_vars());
    }

    /**
     * Read what a buyer's limit counts.
     *
     * @param string $sku The SKU.
     * @param string $buyer The buyer, as buyer_id in reservations.
     * @return Buyer
     */
    public function getBuyer(
        string $sku,
        string $buyer,
    ): array {
        return $this->send('GET', '/v1/skus/{sku}/buyers/{buyer}', get_defined_vars());
    }

    /**
     * Reset what a buyer's limit counts.
     *
     * @param string $sku The SKU.
     * @param string $buyer The buyer, as buyer_id in reservations.
     * @return void
     */
    public function resetBuyer(
        string $sku,
        string $buyer,
    ): void {
        $this->send('DELETE', '/v1/skus/{sku}/buyers/{buyer}', get_defined_vars());
    }

    /**
     * Tell what has become of a SKU over time.
     *
     * @param string $sku The SKU.
     * @param string|null $since From when on; a day before until, if it is left out.
     * @param string|null $until Until when; now, if it is left out.
     * @param int|null $step Seconds that are added up, for at most 100000 rows.
     * @return History
     */
    public function getHistory(
        string $sku,
        ?string $since = null,
        ?string $until = null,
        ?int $step = null,
    ): array {
        return $this->send('GET', '/v1/skus/{sku}/history', get_defined_vars());
    }

    /**
     * List who has changed what.
     *
     * @param string|null $since From when on; sixty days before until, if it is left out.
     * @param string|null $until Until when; now, if it is left out.
     * @param string|null $sku Only what was about this SKU, or may have been: of more than 100 SKUs that were changed at once not all are named.
     * @param int|null $limit Notes on the page.
     * @param string|null $cursor next_cursor of the page before.
     * @return Notes
     */
    public function listNotes(
        ?string $since = null,
        ?string $until = null,
        ?string $sku = null,
        ?int $limit = null,
        ?string $cursor = null,
    ): array {
        return $this->send('GET', '/v1/diary', get_defined_vars());
    }

    /**
     * What became of all SKUs within a time.
     *
     * @param string|null $since From when; by default 24 hours before until.
     * @param string|null $until Until when; now, if it is left out.
     * @param int|null $limit SKUs on the page.
     * @param string|null $cursor next_cursor of the page before.
     * @return SalesPage
     */
    public function listSales(
        ?string $since = null,
        ?string $until = null,
        ?int $limit = null,
        ?string $cursor = null,
    ): array {
        return $this->send('GET', '/v1/sales', get_defined_vars());
    }

    /**
     * Read many SKUs.
     *
     * @param list<string> $skus
     * @return SKUList
     */
    public function getSkus(
        array $skus,
    ): array {
        return $this->send('POST', '/v1/stock', get_defined_vars());
    }

    /**
     * As watch, and lines with nothing but a cursor: the first one, and when there is nothing new.
     *
     * @param string|null $after Where to begin: behind the event that came with this cursor.
     * @param string|null $sku Only events of this SKU and of reservations that have it.
     * @return \Generator<int, Event>
     */
    public function events(
        ?string $after = null,
        ?string $sku = null,
    ): \Generator {
        return $this->follow('GET', '/v1/events', get_defined_vars());
    }

    /**
     * What happens, as it happens. Each event has a type and data.
     *
     * @param string|null $after Where to begin: behind the event that came with this cursor. '0': with all that there is.
     * @param string|null $sku Only events of this SKU and of reservations that have it.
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
