// Made from the API's description: go test ./cmd/stockade -run TestOpenAPIClients -update

export interface Admission {
  sku: string
  /** Units that nobody holds, 0 unless the SKU is on sale: so many visitors can still get one. */
  admit: number
  /** Waiting makes sense: the sale has not ended, and units are left or may come back. */
  more_later: boolean
  /** When this was read. */
  as_of: string
}

export interface Availability {
  sku: string
  /** Whether it can be bought, and if not, why: the first of these that applies. */
  status: 'paused' | 'not_open' | 'ended' | 'sold_out' | 'on_sale'
  /** Units that can be reserved now; 0 unless the status is on_sale. */
  available: number
  /** Those of them that are there. */
  in_stock: number
  /** No unit is left anywhere, nor on its way, whatever the status. */
  sold_out: boolean
  /** No unit is left, but not all are sold: some are held by open reservations and may come back. */
  may_return: boolean
  /** When the sale will open. */
  opens_at?: string
  /** When the sale ends or ended. */
  ends_at?: string
  /** When more units are to come, as the SKU's policy says. */
  expected_at?: string
  /** When this was read. */
  as_of: string
  /** With consistency=strong: what each shard has, read so that no unit is missed or counted twice. */
  shards?: AvailabilityShard[]
}

export interface AvailabilityList {
  data: Availability[]
  /** SKUs that do not exist. */
  unknown: string[]
  total: AvailabilityTotal
}

export interface AvailabilityPage {
  data: Availability[]
  /** The parameter cursor for the next page; null on the last one. */
  next_cursor: string | null
  /** Absent if there are other pages. */
  total?: AvailabilityTotal
}

/** What one shard has of a SKU, after so many commands. */
export interface AvailabilityShard {
  /** The shard's number. */
  shard: number
  /** Commands applied. */
  applied: number
  /** Units for sale. */
  available: number
  /** Units sent by this shard that have not arrived. */
  in_transit: number
  /** Requests that wait in line. */
  waiting: number
}

/** The sum of data: a product in all its sizes and places. Bundles count beside their components. */
export interface AvailabilityTotal {
  /** Units that can be reserved now. */
  available: number
  /** Those of them that are there. */
  in_stock: number
}

/** Units that a SKU has of another one. */
export interface Borrowed {
  from: string
  /** So many go back, unless they are sold. */
  quantity: number
  back_at: string
}

/** The part of a SKU's stock that one shard owns. */
export interface Bucket {
  /** The shard's number. */
  shard: number
  available: number
  reserved: number
  committed: number
}

/** Why some SKUs were refused. */
export interface BulkReason {
  code: ProblemCode
  /** The first of them. */
  sku: string
  detail: string
  count: number
}

export interface BulkResult {
  /** To undo it with; absent if it can't be. */
  id?: string
  done: boolean
  /** SKUs that are selected. */
  total: number
  changed: number
  /** They were like that already. */
  same: number
  refused: number
  /** The first ten that are selected. */
  skus: string[]
  reasons: BulkReason[]
  /** Only in answers to a change of policy or state: shards that were not seen to go by it in time. */
  pending_shards?: number[]
}

/** How many units of a SKU count against a buyer's limit: those that are held, and those that were bought and not returned. */
export interface Buyer {
  sku: string
  buyer_id: string
  counted: number
  /** The limit; 0: there is none, and nothing is counted. */
  max_per_buyer: number
}

/** What a request wants to hold: of one SKU, or of the first of several that has all units. The answer says which. */
export interface CartLine {
  sku?: string
  /** SKUs of which one is enough, the best first. */
  any_of?: string[]
  quantity: number
  /** With any_of: if none has all units in stock, take them from several, in their order. */
  split?: boolean
  /** Take as many as there are, from this number up to quantity. */
  at_least?: number
}

export interface Component {
  sku: string
  quantity: number
}

/** What was erased. */
export interface ErasedBuyer {
  /** Reservations and receipts that had the buyer. */
  erased: number
  /** Nodes that did not answer, whose diary may still have the buyer: repeat the request when they are back. */
  silent: string[]
}

/** A change, or in a line with nothing but a cursor, that there was none. */
export interface Event {
  /** Stands for the place behind this event. */
  cursor?: string
  /** Names the event: the same whenever and wherever it is read, and never used again, also after a backup was restored. */
  id?: string
  /** What happened. */
  type?: 'reservation.reserved' | 'reservation.confirmed' | 'reservation.canceled' | 'reservation.expired' | 'reservation.extended' | 'reservation.changed' | 'reservation.returned' | 'reservation.returned_late' | 'reservation.shipped' | 'reservation.shipped_late' | 'reservation.ready' | 'reservation.exchanged' | 'reservation.waiting' | 'reservation.offered' | 'reservation.unlisted' | 'reservation.present' | 'buyer.erased' | 'sku.created' | 'sku.changed' | 'sku.restocked' | 'sku.adjusted' | 'sku.shipped' | 'sku.counted' | 'sku.deleted' | 'sku.low' | 'sku.sold_out' | 'sku.back' | 'sku.moved' | 'sku.present'
  timestamp?: string
  data?: EventData
}

/** The reservation or the SKU after the change. */
export interface EventData {
  /** With reservation.returned_late nothing more is known than its id, and lines are the units that were returned. */
  reservation?: Reservation | LateReturn
  /** With reservation.ready and reservation.exchanged. */
  receipt?: Record<string, unknown>
  sku?: SKUSummary
  /** With buyer.erased: who is to be forgotten. */
  buyer_id?: string
  /** Units that came in, or went if negative. */
  change?: number
  /** With sku.low and sku.back: units that are not sold. */
  left?: number
  /** Of a restock, the reason of an adjustment or a count, or the other SKU of a move. */
  reference?: string
}

export interface FieldError {
  /** JSON Pointer into the body; empty: all of it. */
  pointer?: string
  /** Heading of the column in a table, beside the pointer to its field. */
  column?: string
  /** Name of a request header. */
  header?: string
  /** Name of a path or query parameter. */
  parameter?: string
  detail: string
}

/** A line of a reservation as it stands. */
export interface HeldLine {
  sku: string
  /** 0 after the line was given back. */
  quantity: number
}

/** What has become of a SKU over time, as the nodes that answer know it. */
export interface History {
  sku: string
  since: string
  until: string
  /** Seconds that a row adds up. */
  step_seconds: number
  /** When nothing was for sale for the first time. */
  sold_out_at?: string
  /** The steps in which something happened. */
  data: HistoryRow[]
  /** What was changed meanwhile, of this SKU and of the cluster: the newest 1,000. */
  notes: Note[]
  /** Nodes that did not answer: what only they know is missing. */
  silent: string[]
}

export interface HistoryRow {
  /** The begin of the step. */
  at: string
  /** Units that buyers got. */
  held: number
  /** Units that were paid for. */
  sold: number
  /** Units of reservations that were canceled or have expired. */
  freed: number
  /** Answers to reservations by problem code; ok for those that were made. */
  answers: Record<string, unknown>
  /** Units in the house, in the end of the step. */
  on_hand: number
  /** Units for sale or on their way between shards, in the end. */
  available: number
  /** Units held, in the end. */
  reserved: number
  /** Units sold that are still in the house, in the end. */
  committed: number
}

export interface ImportColumn {
  heading: string
  /** What it is taken for; absent: nothing. */
  field?: string
  /** Its first cell. */
  example?: string
}

export interface ImportOption {
  value: string
  /** What it makes of the file, by an example. */
  result?: string
}

export interface ImportPart {
  /** Of the import, which chooses it. */
  parameter: string
  value: string
  reason: string
  /** It must be chosen: until then the rows that depend on it are refused. */
  asked?: boolean
  options?: ImportOption[]
}

/** How a stock file is read. Of one that is refused: as far as that is known. */
export interface ImportReading {
  /** Those that matter for this file. */
  parts?: ImportPart[]
  /** All that it has, in their order. */
  columns?: ImportColumn[]
}

/** Units were returned or shipped after the retention, when the record of their reservation is gone. lines has what is still sold. */
export interface LateReturn {
  id: string
  status: 'confirmed'
  /** What is still sold: without what came back. */
  lines: HeldLine[]
  /** Units that were shipped so far. */
  shipped?: HeldLine[]
  /** Units that were returned so far. */
  returned?: HeldLine[]
}

export interface Line {
  sku: string
  quantity: number
}

/** Something that somebody has changed. */
export interface Note {
  at: string
  /** Such as pause, or restock. */
  operation: string
  /** What it was done to, such as sku or node. */
  target: Record<string, unknown>
  /** The token or certificate, or unknown. */
  who: string
  request_id: string
  /** The fields that were others before. */
  before?: Record<string, unknown>
  /** The same fields after it. */
  after?: Record<string, unknown>
  /** What the two don't tell. */
  detail?: Record<string, unknown>
  /** It timed out, and may not have been done. */
  unknown?: boolean
}

export interface Notes {
  data: Note[]
  /** The parameter cursor for the next page; null on the last one. */
  next_cursor: string | null
  /** Nodes that did not answer: what only they know is missing. */
  silent: string[]
}

/** Every answer that is not a success (RFC 9457). */
export interface Problem {
  /** A URL whose page explains the code. */
  type: string
  title: string
  status: number
  /** What happened here and what to do. */
  detail: string
  code: ProblemCode
  /** The same request may be sent again, with the same key. */
  retryable: boolean
  sku?: string
  /** In units; for ttl-limit-exceeded in seconds. */
  requested?: number
  available?: number
  /** In units; for ttl-limit-exceeded in seconds. */
  limit?: number
  /** The shard's number. */
  shard?: number
  /** Since when the shard is unavailable. */
  since?: string
  /** The reservation that the refusal speaks of. */
  reservation?: Reservation
  errors?: FieldError[]
  /** Of a refused cart: every SKU of which there are too few units, and all of an any_of. */
  shortages?: Shortage[]
  shards?: ShardReadiness[]
  reading?: ImportReading
}

/** For programs. /problems/{code} explains each. */
export type ProblemCode =
  | 'idempotency-key-reused'
  | 'idempotency-key-expired'
  | 'reservation-not-found'
  | 'reservation-canceled'
  | 'reservation-confirmed'
  | 'reservation-waiting'
  | 'reservation-not-confirmed'
  | 'return-period-over'
  | 'lines-exceed-reservation'
  | 'from-required'
  | 'reservation-backordered'
  | 'reservation-shipped'
  | 'reservation-full'
  | 'reservation-expired'
  | 'sku-not-found'
  | 'precondition-failed'
  | 'booked-too-high'
  | 'count-too-old'
  | 'sku-exists'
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
  | 'invalid-request'
  | 'path-not-found'
  | 'shipping-unknown'
  | 'sku-is-component'
  | 'sale-start-dropped'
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

export interface PurchaseToken {
  /** The Idempotency-Key of one reservation. */
  token: string
  /** From then on it makes no reservation: two thirds of the retention after it was made. */
  expires_at: string
}

/** A hold on units, and what became of it. */
export interface Reservation {
  id: string
  status: 'reserved' | 'confirmed' | 'canceled' | 'expired' | 'waiting'
  /** What is held, or still sold: without what came back. */
  lines: HeldLine[]
  buyer_id?: string
  reference?: string
  /** When it was made. */
  created_at: string
  /** Until when it holds, or waits. */
  expires_at: string
  /** When it was confirmed or canceled or expired. */
  ended_at?: string
  /** Its place on the waiting list: 1 is the next. */
  place?: number
  /** Counts the changes: 2 after the first. */
  revision?: number
  /** Units that were shipped so far. */
  shipped?: HeldLine[]
  /** Units that were returned so far. */
  returned?: HeldLine[]
  /** Units that have not come yet. */
  backordered?: HeldLine[]
  /** If it was sold with backordered units: when the last of them came. */
  ready_at?: string
  /** Only in the answer to a repeated request to reserve. */
  status_now?: 'reserved' | 'confirmed' | 'canceled' | 'expired' | 'waiting'
}

export interface ReservationPage {
  data: Reservation[]
  /** The parameter cursor for the next page; null on the last one. */
  next_cursor: string | null
}

/** Everything known of one SKU. */
export interface SKU {
  sku: string
  /** Of the policy; the ETag. */
  version: number
  paused: boolean
  /** Units in the house: available + reserved + committed + in_transit + safety_stock - max(backorder_limit, backordered + short). */
  on_hand: number
  booked: number
  short: number
  /** Units for sale. */
  available: number
  /** Units held by open reservations. */
  reserved: number
  /** Units sold that are still in the house. */
  committed: number
  /** Units on their way between shards. */
  in_transit: number
  /** Units withheld from sale. */
  safety_stock: number
  backordered: number
  /** Buyers on the waiting list. */
  waiting?: number
  /** What was put aside for it and goes back at a time. */
  borrowed?: Borrowed[]
  buckets: Bucket[]
  /** So many units may be sold before they are there. */
  backorder_limit: number
  /** When more units are to come, as the shop says. */
  expected_at?: string
  /** With so few units left the event sku.low tells it; 0: never. */
  low_at: number
  /** 0: no limit. */
  max_per_reservation: number
  /** 0: no limit. */
  max_per_buyer: number
  default_ttl_seconds: number
  max_ttl_seconds: number
  /** SKUs with the same one share max_per_buyer. */
  limit_group?: string
  /** The longest hold with all extensions. */
  max_hold_seconds?: number
  late_confirm: 'retake' | 'reject'
  /** Absent: open from the start. */
  sale_starts_at?: string
  /** Absent: never ends. */
  sale_ends_at?: string
  watch: boolean
  require_token: boolean
  buyer_required: boolean
  /** What one unit consists of. */
  components?: Component[]
  metadata?: Record<string, unknown>
  /** When it was created. */
  created_at: string
  /** When its policy last changed. */
  updated_at: string
  /** When this was read. */
  as_of: string
  /** Only in answers to a change of policy or state: when all shards surely went by it. */
  effective_at?: string
  /** Only in answers to a change of policy or state: shards that were not seen to go by it in time. */
  pending_shards?: number[]
}

export interface SKUList {
  data: SKU[]
}

export interface SKUPage {
  /** In the order of the names. */
  data: SKUSummary[]
  /** The parameter cursor for the next page; null on the last one. */
  next_cursor: string | null
  /** Only with with=total. */
  total?: number
}

export interface SKUSale {
  sku: string
  name?: string
  /** Units that buyers got. */
  held: number
  /** Units that were paid for. */
  sold: number
  /** Units of reservations that were canceled or have expired. */
  freed: number
  /** Requests for which there were too few units. */
  refused_gone: number
  /** All other requests that got none. */
  refused_other: number
  /** When there was nothing for sale for the first time. */
  sold_out_at?: string
  /** Now; absent if the SKU was deleted. */
  available?: number
}

export interface SKUSummary {
  sku: string
  /** Of the product: the text that its metadata has as name. */
  name?: string
  version: number
  paused: boolean
  /** Units in the house. */
  on_hand: number
  booked: number
  short: number
  /** Units for sale on all shards together, at most a few milliseconds old. */
  available?: number
  /** Units asked for a second; only in a list with top. */
  rate?: number
  safety_stock: number
  /** So many units may be sold before they are there. */
  backorder_limit: number
  /** When more units are to come, as the shop says. */
  expected_at?: string
  /** With so few units left the event sku.low tells it; 0: never. */
  low_at: number
  /** 0: no limit. */
  max_per_reservation: number
  /** 0: no limit. */
  max_per_buyer: number
  default_ttl_seconds: number
  max_ttl_seconds: number
  /** SKUs with the same one share max_per_buyer. */
  limit_group?: string
  /** The longest hold with all extensions. */
  max_hold_seconds?: number
  late_confirm: 'retake' | 'reject'
  /** Absent: open from the start. */
  sale_starts_at?: string
  /** Absent: never ends. */
  sale_ends_at?: string
  watch: boolean
  require_token: boolean
  buyer_required: boolean
  /** When it was created. */
  created_at: string
  /** When its policy last changed. */
  updated_at: string
}

/** The change was made, but the SKU could not be read back in time because a shard can't be reached. */
export interface SKUVersion {
  sku: string
  version: number
  /** Only in answers to a change of policy or state: when all shards surely went by it. */
  effective_at?: string
  /** Only in answers to a change of policy or state: shards that were not seen to go by it in time. */
  pending_shards?: number[]
}

export interface SalesPage {
  since: string
  until: string
  data: SKUSale[]
  /** The parameter cursor for the next page; null on the last one. */
  next_cursor: string | null
  /** Nodes that did not answer: what only they know is missing. */
  silent: string[]
}

export interface ShardReadiness {
  /** The shard's number. */
  shard: number
  ready: boolean
  /** What is missing. */
  missing?: string
  /** Since when. */
  since?: string
}

/** A SKU of which a cart wants more units than there are. */
export interface Shortage {
  sku: string
  requested: number
  /** Units for sale, all shards together. */
  available: number
}

export interface FindReservationsRequest {
  /** Only those of this buyer. */
  buyer?: string | undefined
  /** Only those with this reference. */
  reference?: string | undefined
  /** Reservations on the page, at most 249. */
  limit?: number | undefined
  /** next_cursor of the page before. */
  cursor?: string | undefined
  /** Only the one that was made with this Idempotency-Key. */
  key?: string | undefined
  /** Only those that were sold before their units had come. */
  preorders?: 'ready' | 'waiting' | undefined
  /** Only those with this SKU. */
  sku?: string | undefined
  /** 1: also those that expired or were canceled, within the retention. */
  ended?: '' | '0' | '1' | 'false' | 'true' | undefined
  /** any: buyer and reference in any case, with # or without; part: also as a part of the text. */
  spelling?: 'any' | 'part' | undefined
}

export interface ReserveRequest {
  /** With quantity: the short form of one line. */
  sku?: string | undefined
  quantity?: number | undefined
  lines?: CartLine[] | undefined
  /** How long the units are held. */
  ttl_seconds?: number | undefined
  /** Who buys. */
  buyer_id?: string | undefined
  /** Anything of yours, such as an order number; it is returned unchanged. */
  reference?: string | undefined
  /** When there are no units: wait in line so long for some to come back, instead of being refused at once. */
  wait_ms?: number | undefined
  /** Names the request, so that it can be repeated; without one the client makes it. */
  key?: string | undefined
  /** With quantity: take as many as there are, from this number up to quantity. */
  at_least?: number | undefined
}

export interface EraseBuyerRequest {
  /** As in reservations. */
  buyer_id: string
}

export interface JoinWaitlistRequest {
  sku: string
  quantity: number
  /** Who waits. */
  buyer_id: string
  /** Anything of yours; it is returned unchanged. */
  reference?: string | undefined
  /** How long the units are held once they have come, whatever the SKU's max_ttl_seconds. */
  ttl_seconds?: number | undefined
  /** Names the request, so that it can be repeated; without one the client makes it. */
  key?: string | undefined
}

export interface GetReservationRequest {
  /** The reservation's id. */
  id: string
}

export interface ConfirmRequest {
  /** The reservation's id. */
  id: string
  lines?: Line[] | undefined
  /** Names the request, so that it can be repeated; without one the client makes it. */
  key?: string | undefined
  /** Change only this version, as the ETag gave it; * is any. */
  if_match?: string | undefined
}

export interface CancelKeyRequest {
  /** Of the request that made the reservation. */
  idempotency_key: string
  /** That request's, if it had one. */
  buyer_id?: string | undefined
}

export interface CancelRequest {
  /** The reservation's id. */
  id: string
  /** Names the request, so that it can be repeated; without one the client makes it. */
  key?: string | undefined
}

export interface ExtendRequest {
  /** The reservation's id. */
  id: string
  /** From now; at most the SKU's max_ttl_seconds. */
  ttl_seconds: number
  /** Names the request, so that it can be repeated; without one the client makes it. */
  key?: string | undefined
}

export interface ChangeRequest {
  /** The reservation's id. */
  id: string
  /** Change only this version, as the ETag gave it; * is any. */
  if_match?: string | undefined
  /** The whole cart as it shall be. */
  lines?: CartLine[] | undefined
  /** Another buyer: of a guest who has logged in. */
  buyer_id?: string | undefined
  /** At most 255 bytes. */
  reference?: string | undefined
  /** From now; never shortens. */
  ttl_seconds?: number | undefined
  /** Names the request, so that it can be repeated; without one the client makes it. */
  key?: string | undefined
}

export interface ExchangeRequest {
  /** The reservation's id. */
  id: string
  /** What the order takes beside what it has. */
  lines?: CartLine[] | undefined
  /** What it gives up of the units that have not left. */
  instead_of?: Line[] | undefined
  /** Names the request, so that it can be repeated; without one the client makes it. */
  key?: string | undefined
}

export interface ReturnRequest {
  /** The reservation's id. */
  id: string
  lines?: Line[] | undefined
  /** The reservation's buyer. */
  buyer_id?: string | undefined
  from?: 'unshipped' | 'shipped' | undefined
  disposition?: 'resell' | 'write_off' | undefined
  /** Names the request, so that it can be repeated; without one the client makes it. */
  key?: string | undefined
  /** When they came back, if not now. */
  happened_at?: string | undefined
}

export interface ShipRequest {
  /** The reservation's id. */
  id: string
  lines?: Line[] | undefined
  /** Names the request, so that it can be repeated; without one the client makes it. */
  key?: string | undefined
  /** When they left, if not now. */
  happened_at?: string | undefined
}

export interface AvailabilityRequest {
  /** The SKU. */
  sku: string
  /** strong: includes everything that was answered before the request. */
  consistency?: 'strong' | undefined
}

export interface ListAvailabilityRequest {
  /** Only SKUs that begin with this. */
  prefix?: string | undefined
  /** SKUs on the page. */
  limit?: number | undefined
  /** next_cursor of the page before. */
  cursor?: string | undefined
}

export interface AvailabilitiesRequest {
  skus: string[]
}

export interface CreatePurchaseTokenRequest {
  sku: string
  /** Who may use the token. */
  buyer_id?: string | undefined
}

export interface AdmissionRequest {
  /** The SKU. */
  sku: string
}

export interface ListSkusRequest {
  /** Only SKUs that begin with this. */
  prefix?: string | undefined
  /** SKUs on the page. */
  limit?: number | undefined
  /** next_cursor of the page before. */
  cursor?: string | undefined
  /** available: each SKU also has its units for sale, for which all shards are asked. */
  with?: 'available' | 'total' | 'available,total' | undefined
  /** rate: instead of a page by name the SKUs that are asked for most, the busiest first, each with its rate. */
  top?: 'rate' | undefined
  /** Words that must all be a part of the SKU or of the name of its product, in any case. */
  search?: string | undefined
  /** What all must be, with commas between: paused, sold_out, opens (later), ends, limited; each also with not_ before it. */
  filter?: string | undefined
  /** Of the times in a table, such as Europe/Berlin; without it UTC. */
  time_zone?: string | undefined
}

export interface ChangeSkusRequest {
  /** 1: change nothing, and answer which SKUs are selected. */
  dry_run?: '' | '0' | '1' | 'false' | 'true' | undefined
  skus?: string[] | undefined
  /** Only SKUs that begin with this. */
  prefix?: string | undefined
  /** Words that must all be a part of the SKU or of the name of its product, in any case. */
  search?: string | undefined
  /** What all must be, with commas between: paused, sold_out, opens (later), ends, limited; each also with not_ before it. */
  filter?: string | undefined
  /** All SKUs. */
  all?: boolean | undefined
  /** SKUs that are left out of the selection. */
  without?: string[] | undefined
  /** Nothing is done unless so many are selected (412). */
  expect?: number | undefined
  /** true pauses, false resumes. */
  paused?: boolean | undefined
  /** A merge patch as for PATCH /v1/skus/{sku}, without components and metadata. */
  rules?: Record<string, unknown> | undefined
  /** Units that came in for each, or with a minus that are gone. */
  delta?: number | undefined
  /** All that was sold before has left the house. */
  sold_before?: string | undefined
  /** Why, or of the delivery. */
  reference?: string | undefined
  /** Names the request, so that it can be repeated; without one the client makes it. */
  key?: string | undefined
}

export interface UndoChangeRequest {
  /** Of the change, as its answer and the diary have it. */
  id: string
  /** Names the request, so that it can be repeated; without one the client makes it. */
  key?: string | undefined
}

export interface ListReservationsRequest {
  /** The SKU. */
  sku: string
  /** Only those of this buyer. */
  buyer?: string | undefined
  /** Only those made so many seconds ago or earlier. */
  older_than?: number | undefined
  /** Reservations on the page, at most 249. */
  limit?: number | undefined
  /** next_cursor of the page before. */
  cursor?: string | undefined
  /** Only the one with this Idempotency-Key. */
  key?: string | undefined
}

export interface ReleaseRequest {
  /** The SKU. */
  sku: string
  /** The reservation's id. */
  id: string
  /** Why the buyer loses the units. */
  reason: string
  /** Names the request, so that it can be repeated; without one the client makes it. */
  key?: string | undefined
}

export interface GetSkuRequest {
  /** The SKU. */
  sku: string
  /** strong: includes everything that was answered before the request. */
  consistency?: 'strong' | undefined
}

export interface PutSkuRequest {
  /** The SKU. */
  sku: string
  /** Change only this version, as the ETag gave it; * is any. */
  if_match?: string | undefined
  /** Create, don't replace. */
  if_none_match?: '*' | undefined
  /** The units to begin with. */
  on_hand?: number | undefined
  /** Units withheld from sale; at creation at most on_hand. */
  safety_stock?: number | undefined
  /** So many units may be sold before they are there. */
  backorder_limit?: number | undefined
  /** With so few units left the event sku.low tells it; 0: never. */
  low_at?: number | undefined
  /** The most units of the SKU in one reservation; 0: no limit. */
  max_per_reservation?: number | undefined
  /** The most units that one buyer may hold and own; 0: no limit. */
  max_per_buyer?: number | undefined
  /** How long a reservation holds that does not say. */
  default_ttl_seconds?: number | undefined
  /** The longest time a reservation may ask for. */
  max_ttl_seconds?: number | undefined
  /** What confirming an expired reservation does: take the units again if there are any, or refuse. */
  late_confirm?: 'retake' | 'reject' | undefined
  /** Before this moment nothing can be reserved. */
  sale_starts_at?: string | undefined
  /** From this moment on nothing can be reserved. */
  sale_ends_at?: string | undefined
  /** The SKU gets metric series of its own, stockade_watched_units. */
  watch?: boolean | undefined
  /** Reservations need a purchase token: see POST /v1/tokens. */
  require_token?: boolean | undefined
  /** Reservations need a buyer_id, without which max_per_buyer does not hold. */
  buyer_required?: boolean | undefined
  /** What one unit consists of, such as a lamp and two bulbs. */
  components?: Component[] | undefined
  /** Anything of yours, at most 4,096 bytes as canonical JSON (RFC 8785, numbers as they are written). */
  metadata?: Record<string, unknown> | undefined
  /** Names the request, so that it can be repeated; without one the client makes it. */
  key?: string | undefined
  /** When more units are to come, for the shop window. */
  expected_at?: string | undefined
  /** SKUs with the same name here share max_per_buyer, which each of them needs: the sizes and places of a product. */
  limit_group?: string | undefined
  /** The longest time that a reservation holds units, from created_at and with all extensions; 0: no limit. */
  max_hold_seconds?: number | undefined
}

export interface PatchSkuRequest {
  /** The SKU. */
  sku: string
  /** Change only this version, as the ETag gave it; * is any. */
  if_match?: string | undefined
  /** Units withheld from sale. */
  safety_stock?: number | null | undefined
  /** So many units may be sold before they are there. */
  backorder_limit?: number | null | undefined
  /** With so few units left the event sku.low tells it; 0: never. */
  low_at?: number | null | undefined
  /** 0: no limit. */
  max_per_reservation?: number | null | undefined
  /** 0: no limit. */
  max_per_buyer?: number | null | undefined
  /** Not more than max_ttl_seconds. */
  default_ttl_seconds?: number | null | undefined
  /** Not less than default_ttl_seconds. */
  max_ttl_seconds?: number | null | undefined
  late_confirm?: 'retake' | 'reject' | null | undefined
  sale_starts_at?: string | null | undefined
  sale_ends_at?: string | null | undefined
  watch?: boolean | null | undefined
  require_token?: boolean | null | undefined
  buyer_required?: boolean | null | undefined
  /** What is held already stays as it is. */
  components?: Component[] | undefined
  /** Merged into the present one by the same rules. */
  metadata?: Record<string, unknown> | null | undefined
  /** When more units are to come, for the shop window. */
  expected_at?: string | null | undefined
  /** SKUs with the same name here share max_per_buyer, which each of them needs: the sizes and places of a product. */
  limit_group?: string | null | undefined
  /** The longest time that a reservation holds units, from created_at and with all extensions; 0: no limit. */
  max_hold_seconds?: number | null | undefined
}

export interface DeleteSkuRequest {
  /** The SKU. */
  sku: string
  /** Change only this version, as the ETag gave it; * is any. */
  if_match?: string | undefined
}

export interface RestockRequest {
  /** The SKU. */
  sku: string
  quantity: number
  /** At most 255 bytes. */
  reference?: string | undefined
  /** Names the request, so that it can be repeated; without one the client makes it. */
  key?: string | undefined
  /** When they came in, if not now. */
  happened_at?: string | undefined
}

export interface AdjustRequest {
  /** The SKU. */
  sku: string
  /** Units to add or, negative, to take away. */
  delta: number
  /** At most 255 bytes. */
  reason: string
  /** Names the request, so that it can be repeated; without one the client makes it. */
  key?: string | undefined
  /** Since when it is like this, if not from now on. */
  happened_at?: string | undefined
}

export interface MoveRequest {
  /** The SKU. */
  sku: string
  to_sku: string
  quantity: number
  /** When those that are not sold go back. */
  back_at?: string | undefined
  /** Names the request, so that it can be repeated; without one the client makes it. */
  key?: string | undefined
}

export interface CountRequest {
  /** The SKU. */
  sku: string
  /** Units that are in the house, also those that are sold and not shipped yet. */
  counted: number
  /** Instead of counted_at: booked of the SKU, read when the units were counted. */
  booked?: number | undefined
  /** At most 255 bytes. */
  reason?: string | undefined
  /** Names the request, so that it can be repeated; without one the client makes it. */
  key?: string | undefined
  /** When they were counted: up to three days ago, exact to the second. */
  counted_at?: string | undefined
}

export interface ShipSkuRequest {
  /** The SKU. */
  sku: string
  /** What was sold from this moment on is still in the house. */
  sold_before: string
  /** When the rest left, if not now. */
  happened_at?: string | undefined
}

export interface PauseRequest {
  /** The SKU. */
  sku: string
  /** Names the request, so that it can be repeated; without one the client makes it. */
  key?: string | undefined
}

export interface ResumeRequest {
  /** The SKU. */
  sku: string
  /** Names the request, so that it can be repeated; without one the client makes it. */
  key?: string | undefined
}

export interface GetBuyerRequest {
  /** The SKU. */
  sku: string
  /** The buyer, as buyer_id in reservations. */
  buyer: string
}

export interface ResetBuyerRequest {
  /** The SKU. */
  sku: string
  /** The buyer, as buyer_id in reservations. */
  buyer: string
}

export interface GetHistoryRequest {
  /** The SKU. */
  sku: string
  /** From when on; a day before until, if it is left out. */
  since?: string | undefined
  /** Until when; now, if it is left out. */
  until?: string | undefined
  /** Seconds that are added up, for at most 100000 rows. */
  step?: number | undefined
}

export interface ListNotesRequest {
  /** From when on; sixty days before until, if it is left out. */
  since?: string | undefined
  /** Until when; now, if it is left out. */
  until?: string | undefined
  /** Only what was about this SKU, or may have been: of more than 100 SKUs that were changed at once not all are named. */
  sku?: string | undefined
  /** Notes on the page. */
  limit?: number | undefined
  /** next_cursor of the page before. */
  cursor?: string | undefined
}

export interface ListSalesRequest {
  /** From when; by default 24 hours before until. */
  since?: string | undefined
  /** Until when; now, if it is left out. */
  until?: string | undefined
  /** SKUs on the page. */
  limit?: number | undefined
  /** next_cursor of the page before. */
  cursor?: string | undefined
}

export interface GetSkusRequest {
  skus: string[]
}

export interface EventsRequest {
  /** Where to begin: behind the event that came with this cursor. */
  after?: string | undefined
  /** Only events of this SKU and of reservations that have it. */
  sku?: string | undefined
}

type EventType = NonNullable<Event['type']>
type OfReceipt = 'reservation.shipped_late' | 'reservation.ready' | 'reservation.exchanged'
type Told<Type, Data> = { id: string; type: Type; timestamp: string; data: EventData & Data }

/** Something that has happened. Its type says what its data has. */
export type TypedEvent =
  | Told<Exclude<Extract<EventType, `reservation.${string}`>, OfReceipt | 'reservation.returned_late'>, { reservation: Reservation }>
  | Told<'reservation.returned_late', { reservation: LateReturn }>
  | Told<OfReceipt, Required<Pick<EventData, 'receipt'>>>
  | Told<Extract<EventType, `sku.${string}`>, { sku: SKUSummary }>
  | Told<'buyer.erased', { buyer_id: string }>

export interface Options {
  /** The bearer token to send. */
  token?: string | undefined
  /** Milliseconds for all attempts of a call: 10,000 unless said otherwise, and what it may wait for units. */
  timeout?: number | undefined
}

/** The API. Requests about reservations go to the data port, most others about SKUs to the ops port. */
export class Stockade {
  /** @param nodes one port of some nodes or of a load balancer, such as http://10.0.0.1:8400 or 10.0.0.1:8400 */
  constructor(nodes: string | string[], options?: Options)

  /** Find what somebody holds and has bought, or what was sold ahead. */
  findReservations(request?: FindReservationsRequest): Promise<ReservationPage>

  /** Reserve units. */
  reserve(request: ReserveRequest): Promise<Reservation>

  /** Forget who a buyer is. */
  eraseBuyer(request: EraseBuyerRequest): Promise<ErasedBuyer>

  /** Wait for units of a SKU. */
  joinWaitlist(request: JoinWaitlistRequest): Promise<Reservation>

  /** Read a reservation. */
  getReservation(id: string, request?: Omit<GetReservationRequest, 'id'>): Promise<Reservation>
  /** Read a reservation. */
  getReservation(request: GetReservationRequest): Promise<Reservation>

  /** Confirm a reservation: its units are sold. */
  confirm(id: string, request?: Omit<ConfirmRequest, 'id'>): Promise<Reservation>
  /** Confirm a reservation: its units are sold. */
  confirm(request: ConfirmRequest): Promise<Reservation>

  /** Cancel the reservation that was made with a key. */
  cancelKey(request: CancelKeyRequest): Promise<Reservation>

  /** Cancel a reservation. */
  cancel(id: string, request?: Omit<CancelRequest, 'id'>): Promise<Reservation>
  /** Cancel a reservation. */
  cancel(request: CancelRequest): Promise<Reservation>

  /** Extend a reservation. */
  extend(id: string, request: Omit<ExtendRequest, 'id'>): Promise<Reservation>
  /** Extend a reservation. */
  extend(request: ExtendRequest): Promise<Reservation>

  /** Change an open reservation. */
  change(id: string, request?: Omit<ChangeRequest, 'id'>): Promise<Reservation>
  /** Change an open reservation. */
  change(request: ChangeRequest): Promise<Reservation>

  /** Exchange units of a confirmed reservation. */
  exchange(id: string, request?: Omit<ExchangeRequest, 'id'>): Promise<Reservation>
  /** Exchange units of a confirmed reservation. */
  exchange(request: ExchangeRequest): Promise<Reservation>

  /** Return units of a confirmed reservation. */
  return(id: string, request?: Omit<ReturnRequest, 'id'>): Promise<Reservation | LateReturn>
  /** Return units of a confirmed reservation. */
  return(request: ReturnRequest): Promise<Reservation | LateReturn>

  /** Tell that sold units have left the house. */
  ship(id: string, request?: Omit<ShipRequest, 'id'>): Promise<Reservation | LateReturn>
  /** Tell that sold units have left the house. */
  ship(request: ShipRequest): Promise<Reservation | LateReturn>

  /** Whether a SKU can be bought, and how many units. */
  availability(sku: string, request?: Omit<AvailabilityRequest, 'sku'>): Promise<Availability>
  /** Whether a SKU can be bought, and how many units. */
  availability(request: AvailabilityRequest): Promise<Availability>

  /** Whether the SKUs with a prefix can be bought, and how many units of each. */
  listAvailability(request?: ListAvailabilityRequest): Promise<AvailabilityPage>

  /** Whether many SKUs can be bought, and how many units of each. */
  availabilities(request: AvailabilitiesRequest): Promise<AvailabilityList>

  /** Make a purchase token. */
  createPurchaseToken(request: CreatePurchaseTokenRequest): Promise<PurchaseToken>

  /** How many visitors a waiting room may let in. */
  admission(sku: string, request?: Omit<AdmissionRequest, 'sku'>): Promise<Admission>
  /** How many visitors a waiting room may let in. */
  admission(request: AdmissionRequest): Promise<Admission>

  /** List SKUs. */
  listSkus(request?: ListSkusRequest): Promise<SKUPage>

  /** Do one thing with many SKUs. */
  changeSkus(request: ChangeSkusRequest): Promise<BulkResult>

  /** Take back a change of many SKUs. */
  undoChange(request: UndoChangeRequest): Promise<BulkResult>

  /** List the open reservations of a SKU. */
  listReservations(sku: string, request?: Omit<ListReservationsRequest, 'sku'>): Promise<ReservationPage>
  /** List the open reservations of a SKU. */
  listReservations(request: ListReservationsRequest): Promise<ReservationPage>

  /** Give back what a buyer holds. */
  release(sku: string, request: Omit<ReleaseRequest, 'sku'>): Promise<Reservation>
  /** Give back what a buyer holds. */
  release(request: ReleaseRequest): Promise<Reservation>

  /** Read a SKU. */
  getSku(sku: string, request?: Omit<GetSkuRequest, 'sku'>): Promise<SKU>
  /** Read a SKU. */
  getSku(request: GetSkuRequest): Promise<SKU>

  /** Create a SKU or replace its policy. */
  putSku(sku: string, request?: Omit<PutSkuRequest, 'sku'>): Promise<SKU | SKUVersion>
  /** Create a SKU or replace its policy. */
  putSku(request: PutSkuRequest): Promise<SKU | SKUVersion>

  /** Change a part of a SKU's policy. */
  patchSku(sku: string, request?: Omit<PatchSkuRequest, 'sku'>): Promise<SKU | SKUVersion>
  /** Change a part of a SKU's policy. */
  patchSku(request: PatchSkuRequest): Promise<SKU | SKUVersion>

  /** Delete a SKU. */
  deleteSku(sku: string, request?: Omit<DeleteSkuRequest, 'sku'>): Promise<void>
  /** Delete a SKU. */
  deleteSku(request: DeleteSkuRequest): Promise<void>

  /** Add units. */
  restock(sku: string, request: Omit<RestockRequest, 'sku'>): Promise<SKU | SKUVersion>
  /** Add units. */
  restock(request: RestockRequest): Promise<SKU | SKUVersion>

  /** Correct the count. */
  adjust(sku: string, request: Omit<AdjustRequest, 'sku'>): Promise<SKU | SKUVersion>
  /** Correct the count. */
  adjust(request: AdjustRequest): Promise<SKU | SKUVersion>

  /** Put units aside for another SKU. */
  move(sku: string, request: Omit<MoveRequest, 'sku'>): Promise<SKU | SKUVersion>
  /** Put units aside for another SKU. */
  move(request: MoveRequest): Promise<SKU | SKUVersion>

  /** Bring in a count. */
  count(sku: string, request: Omit<CountRequest, 'sku'>): Promise<SKU | SKUVersion>
  /** Bring in a count. */
  count(request: CountRequest): Promise<SKU | SKUVersion>

  /** Tell that everything sold before a time has left the house. */
  shipSku(sku: string, request: Omit<ShipSkuRequest, 'sku'>): Promise<SKU | SKUVersion>
  /** Tell that everything sold before a time has left the house. */
  shipSku(request: ShipSkuRequest): Promise<SKU | SKUVersion>

  /** Pause the sale. */
  pause(sku: string, request?: Omit<PauseRequest, 'sku'>): Promise<SKU | SKUVersion>
  /** Pause the sale. */
  pause(request: PauseRequest): Promise<SKU | SKUVersion>

  /** Resume the sale. */
  resume(sku: string, request?: Omit<ResumeRequest, 'sku'>): Promise<SKU | SKUVersion>
  /** Resume the sale. */
  resume(request: ResumeRequest): Promise<SKU | SKUVersion>

  /** Read what a buyer's limit counts. */
  getBuyer(sku: string, request: Omit<GetBuyerRequest, 'sku'>): Promise<Buyer>
  /** Read what a buyer's limit counts. */
  getBuyer(request: GetBuyerRequest): Promise<Buyer>

  /** Reset what a buyer's limit counts. */
  resetBuyer(sku: string, request: Omit<ResetBuyerRequest, 'sku'>): Promise<void>
  /** Reset what a buyer's limit counts. */
  resetBuyer(request: ResetBuyerRequest): Promise<void>

  /** Tell what has become of a SKU over time. */
  getHistory(sku: string, request?: Omit<GetHistoryRequest, 'sku'>): Promise<History>
  /** Tell what has become of a SKU over time. */
  getHistory(request: GetHistoryRequest): Promise<History>

  /** List who has changed what. */
  listNotes(request?: ListNotesRequest): Promise<Notes>

  /** What became of all SKUs within a time. */
  listSales(request?: ListSalesRequest): Promise<SalesPage>

  /** Read many SKUs. */
  getSkus(request: GetSkusRequest): Promise<SKUList>

  /** As watch, and lines with nothing but a cursor: the first one, and when there is nothing new. */
  events(request?: EventsRequest): AsyncGenerator<Event>

  /** What happens, as it happens. Each event has a type and data. */
  watch(request?: EventsRequest): AsyncGenerator<TypedEvent & { cursor: string }>
}

/** Why a call failed. */
export class StockadeError extends Error {
  /** The reason, for programs; undefined if no node has answered. */
  code?: ProblemCode
  /** The last answer, with more about the reason. */
  problem?: Problem
  /** True: the request may have been carried out; repeat the call with this key to find out. False: this call has done nothing. */
  unknown: boolean
  /** The key that was sent. */
  key?: string
  /** Of the last answer, as the log of its node has it. */
  requestId?: string | undefined
}

/** A new key (UUIDv7). What was done is known by its key for 60 days unless the cluster says otherwise, what came to nothing for 15 minutes. */
export function newKey(): string

/**
 * The event that a webhook got; an error if it is not signed with the secret, or older than five minutes.
 *
 * @param secret as in the file of secrets: whsec_…
 * @param headers of the request
 * @param body as it came, before anybody has parsed it
 */
export function webhookEvent(secret: string, headers: Headers | Record<string, string | string[] | undefined>, body: string | Uint8Array): Promise<Event & TypedEvent>

/** A secret, for the file of `stockade events --secrets` and for webhookEvent. */
export function newWebhookSecret(): string

/** The headers with which a body would be posted now, for your tests. */
export function signWebhook(secret: string, body: string): Promise<Record<string, string>>
