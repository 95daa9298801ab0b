// Automatic batching combines the attempts of concurrent calls into batch requests. See docs/clients.md.

const { conditionalActions, keylessActions } = require('./actions.cjs')
const { hasFields, isProblem, isRejection, leavesUnknown, resultsOf } = require('./answers.cjs')

/** @import { Answer, BatchResult } from './answers.cjs' */
/** @import { Call } from './calls.cjs' */
/** @import { CompleteResponse } from './transports.cjs' */

/** This is twice the size of the other clients' batches, because fetch takes much CPU time for each request. */
const maxBatchSize = 512
const maxItemLines = 32
/** A full batch of such items, with their keys, fits into the 4 MiB that a node accepts. */
const maxItemBytes = 7 * 1024
/** A batch may use this part of the requests per second that the token permits. */
const quotaShare = 1 / 4
/** The statuses of a batch route that a gateway blocks, and the time until the client tries it again. */
const blockedStatuses = [403, 404, 405]
const blockedTime = 60_000
/** Nodes shorten the errors in a response of 4 MiB without marking them. A character has up to three bytes. */
const maxCompleteResponseLength = (4 * 1024 * 1024) / 3
/** Items have no Retry-After header. Nodes send this number of seconds to a single request. */
const itemRetryAfter = 1

/**
 * @typedef {object} BatchRoute
 * @property {string} itemsField The field of the request that has the items. It also names the route.
 * @property {string} resultField The field of a successful result that has the item's value.
 * @property {string[]} valueFields The fields that identify that value.
 */

const reservationResult = { resultField: 'reservation', valueFields: ['id', 'status'] }
const tokenRoute = { itemsField: 'tokens', resultField: 'token', valueFields: ['token', 'expires_at'] }

/** The route for each kind of item. A batch has items of one kind. */
const batchRoutes = {
  reservations: { itemsField: 'reservations', ...reservationResult },
  actions: { itemsField: 'actions', ...reservationResult },
  turns: { itemsField: 'turns', resultField: 'availability', valueFields: ['sku', 'status'] },
  tokens: tokenRoute,
  groupTokens: tokenRoute, // A token for a limit group needs no shard, so it must not wait for tokens that do.
}

/**
 * @typedef {object} QueuedItem A call in the form that a batch needs.
 * @property {keyof typeof batchRoutes} kind
 * @property {string | undefined} [op] The name of an action.
 * @property {string} fieldsJSON The fields of the call other than its headers, for a request of its own.
 * @property {string} [key] A read has no key.
 * @property {string | undefined} [ifMatch]
 */

/**
 * The writes that can be batched, by their path. An action in a batch accepts more fields than its own route does,
 * so a call with any other field gets its own request.
 *
 * @type {Record<string, { op?: string, fields: string[] }>}
 */
const batchableWrites = {
  '/v1/reservations': {
    fields: ['sku', 'quantity', 'at_least', 'lines', 'ttl_seconds', 'buyer_id', 'reference', 'wait_ms'],
  },
  '/v1/reservations/{id}/confirm': { op: 'confirm', fields: ['id', 'lines'] },
  '/v1/reservations/{id}/cancel': { op: 'cancel', fields: ['id'] },
  '/v1/reservations/{id}/extend': { op: 'extend', fields: ['id', 'ttl_seconds'] },
  '/v1/reservations/{id}/change': { op: 'change', fields: ['id', 'lines', 'buyer_id', 'reference', 'ttl_seconds'] },
  '/v1/reservations/{id}/exchange': { op: 'exchange', fields: ['id', 'lines', 'instead_of', 'within_limit_group'] },
  '/v1/reservations/{id}/return': {
    op: 'return',
    fields: ['id', 'lines', 'buyer_id', 'from', 'disposition', 'happened_at'],
  },
  '/v1/reservations/{id}/ship': { op: 'ship', fields: ['id', 'lines', 'happened_at'] },
  '/v1/reservations/{id}/cancel-shipment': { op: 'cancel_shipment', fields: ['id', 'lines', 'happened_at'] },
}

const turnFields = ['sku', 'buyer_id']
const tokenFields = ['sku', 'limit_group', 'buyer_id', 'allow_sold_out']

// These values mean the same in a batch as in a header or path. For example, nodes remove quotes only from a header.
const plainKey = /^[!#-~][!-~]{0,127}$/
const plainID = /^[\w-]+$/
const plainRevision = /^"[1-9]\d{0,14}"$/

/** @type {(value: unknown, pattern: RegExp) => value is string} */
function matches(value, pattern) {
  return typeof value === 'string' && pattern.test(value)
}

/**
 * Encodes a request as an item of a batch. Returns undefined if the call needs a request of its own.
 *
 * @type {(method: string, path: string, request: object) => QueuedItem | undefined}
 */
const encodeItem = (method, path, request) => {
  const given = Object(request)
  if (path === '/v1/skus/{sku}/availability') return isTurn(given) ? encodeRead('turns', given, turnFields) : undefined
  if (method !== 'POST') return undefined
  if (path === '/v1/tokens') return encodeRead(given.limit_group ? 'groupTokens' : 'tokens', given, tokenFields)
  return encodeWrite(path, given)
}

/**
 * Reports whether a read of availability names a SKU and a buyer. Only a string means the same in JSON as in a URL.
 *
 * @type {(given: Record<string, unknown>) => boolean}
 */
const isTurn = (given) => turnFields.every((name) => typeof given[name] === 'string' && given[name] !== '')

/** @type {(kind: QueuedItem['kind'], given: Record<string, unknown>, allowed: string[]) => QueuedItem | undefined} */
const encodeRead = (kind, given, allowed) => {
  const fields = batchableFields(given, allowed)
  if (!fields || given.key !== undefined || given.if_match !== undefined) return undefined
  const fieldsJSON = JSON.stringify(fields)
  return isBatchableJSON(fieldsJSON) ? { kind, fieldsJSON } : undefined
}

/** @type {(path: string, given: Record<string, unknown>) => QueuedItem | undefined} */
const encodeWrite = (path, given) => {
  const operation = batchableWrites[path]
  if (!operation) return undefined
  const { op } = operation
  const { key, if_match: ifMatch } = given
  const fields = batchableFields(given, operation.fields)
  if (!fields || !matches(key, plainKey)) return undefined
  if (op && !matches(fields.id, plainID)) return undefined
  const isConditional = op !== undefined && conditionalActions.includes(op)
  if (ifMatch !== undefined && !(isConditional && matches(ifMatch, plainRevision))) return undefined
  const fieldsJSON = JSON.stringify(fields)
  if (!isBatchableJSON(fieldsJSON)) return undefined
  return { kind: op ? 'actions' : 'reservations', op, fieldsJSON, key, ifMatch }
}

/**
 * Returns the text of an item in a batch. A queued call does not hold that text, because the garbage collector would copy its parts.
 *
 * @type {(item: QueuedItem) => string}
 */
const formatItem = ({ op, fieldsJSON, key, ifMatch }) => {
  let prefix = op ? `{"op":"${op}",` : '{'
  if (key && !keylessActions.includes(op ?? '')) prefix += `"idempotency_key":${JSON.stringify(key)},`
  if (ifMatch) prefix += `"revision":${ifMatch.slice(1, -1)},`
  return prefix + fieldsJSON.slice(1)
}

/**
 * Returns the request from which an item was encoded, even if the caller has changed the original since.
 *
 * @type {(item: QueuedItem) => Record<string, string>}
 */
const decodeItem = ({ fieldsJSON, key, ifMatch }) => {
  const request = JSON.parse(fieldsJSON)
  if (key) request.key = key
  if (ifMatch) request.if_match = ifMatch
  return request
}

/**
 * Returns the fields of a request other than its headers, or undefined if they do not belong in a batch.
 *
 * @type {(request: Record<string, unknown>, allowed: string[]) => Record<string, unknown> | undefined}
 */
const batchableFields = (request, allowed) => {
  /** @type {Record<string, unknown>} */
  const fields = {}
  for (const name of Object.keys(request)) {
    const value = request[name]
    if (value === undefined || name === 'key' || name === 'if_match') continue
    if (!allowed.includes(name)) return undefined
    fields[name] = value
  }
  const lines = countLines(fields.lines) + countLines(fields.instead_of)
  return fields.wait_ms || lines > maxItemLines ? undefined : fields
}

/** @type {(lines: unknown) => number} */
const countLines = (lines) => (Array.isArray(lines) ? lines.length : 0)

/** @type {(json: string) => boolean} */
const isBatchableJSON = (json) => {
  if (json === '{}') return false
  if (json.includes('\\ud')) return false // A lone surrogate would make the whole batch invalid.
  return json.length <= maxItemBytes / 3 || new TextEncoder().encode(json).length <= maxItemBytes
}

/** @typedef {(call: Call, path: string, body: string) => Promise<Answer>} PostBatch Makes one attempt of a batch. */

/** Sends the queued attempts of a client in batches, and gives each attempt its own result. */
class Batcher {
  #post
  /** The size is 1 until a response has shown whether the token has a rate limit. */
  maxSize = 1
  /** @type {Map<BatchRoute, number>} */
  #blockedUntil = new Map()

  /** @param {PostBatch} post */
  constructor(post) {
    this.#post = post
  }

  /**
   * Reports whether the route for an item has recently been rejected.
   *
   * @type {(item: QueuedItem) => boolean}
   */
  isBlocked({ kind }) {
    const blockedUntil = this.#blockedUntil.get(batchRoutes[kind])
    return blockedUntil !== undefined && performance.now() < blockedUntil
  }

  /**
   * Adapts the size of batches to the rate limit that a response reports.
   *
   * @type {(url: string, response: CompleteResponse) => void}
   */
  observeRateLimit(url, response) {
    const limit = response.headers.get('RateLimit-Policy')?.match(/"requests";q=(\d+)/)?.[1]
    if (limit) {
      this.maxSize = Math.max(1, Math.min(Math.floor(Number(limit) * quotaShare), maxBatchSize))
    } else if (followsRateLimitCheck(url, response)) {
      this.maxSize = maxBatchSize
    }
  }

  /**
   * Sends calls in a batch, and returns the result of each.
   *
   * @type {(calls: Call[]) => Promise<Answer[]>}
   */
  send(calls) {
    // A framework can throw from fetch to interrupt its caller. That must affect only the calls that it concerns.
    return this.#attempt(calls).catch(() => calls.map(() => resendAlone(false)))
  }

  /** @type {(calls: Call[]) => Promise<Answer[]>} */
  async #attempt(calls) {
    const first = /** @type {QueuedItem} */ (calls[0]?.item)
    if (this.isBlocked(first)) return calls.map(() => resendAlone(false)) // The calls were queued before the block.
    const route = batchRoutes[first.kind]
    const shared = sharedCall(calls)
    const items = calls.map(({ item }) => item && formatItem(item)).join(',')
    const answer = await this.#post(shared, `/v1/${route.itemsField}/batch`, `{"${route.itemsField}":[${items}]}`)
    for (const call of calls) {
      call.node = shared.node
      call.sentAt = shared.sentAt
    }
    if (blockedStatuses.includes(answer.status)) this.#blockedUntil.set(route, performance.now() + blockedTime)
    if (isRejection(answer)) return calls.map(() => resendAlone(!shared.isRead && leavesUnknown(shared.operation, answer, false)))
    if (answer.status < 200 || answer.status >= 300) return calls.map(() => answer)
    const results = resultsOf(answer, calls.length)
    return calls.map((_, index) => itemAnswer(route, results[index] ?? {}, answer))
  }
}

/**
 * Reports whether a response comes from a node that has recognized the token, and would therefore show its rate limit.
 * A node that lacks a batch route rejects the request before that.
 *
 * @type {(url: string, response: CompleteResponse) => boolean}
 */
const followsRateLimitCheck = (url, { ok, status, headers }) => {
  if (ok) return true
  if (status === 401 || url.endsWith('/batch')) return false
  return isRejection({ status }) && headers.get('Content-Type') === 'application/problem+json'
}

/**
 * Returns the state for an attempt that meets the deadlines of all calls.
 *
 * @type {(calls: Call[]) => Call}
 */
const sharedCall = (calls) => {
  const end = Math.min(...calls.map((call) => call.end))
  const endOfGrace = Math.min(...calls.map((call) => call.end + call.grace))
  const grace = end === Infinity ? 0 : endOfGrace - end
  const { operation, isRead = false } = /** @type {Call} */ (calls[0])
  return { operation, start: Date.now(), end, wait: 0, grace, retries: 0, node: '', isRead }
}

/**
 * Converts a result in a batch to the response that a request of its own would have received.
 *
 * @type {(route: BatchRoute, result: BatchResult, batch: Answer) => Answer}
 */
const itemAnswer = ({ resultField, valueFields }, { status = 0, problem, [resultField]: value }, batch) => {
  const { requestId, text = '' } = batch
  if ((status === 200 || status === 201) && hasFields(value, valueFields)) {
    return Object(value).truncated ? resendAlone(true) : { status, body: value }
  }
  if (status < 400 || !isProblem(problem, status)) {
    // The text of the response stays out of the error, because it can contain the reservations or tokens of other buyers.
    return { status: batch.status, text: 'the batch response has no valid result for this call', requestId }
  }
  const answer = itemFailure(status, problem, batch)
  // These errors describe the item's place in the batch, or they may be incomplete.
  const differsAlone = status === 400 || problem.errors || text.length >= maxCompleteResponseLength
  return isRejection(answer) && differsAlone ? resendAlone(false) : answer
}

/** @type {(status: number, problem: object, batch: Answer) => Answer} */
const itemFailure = (status, problem, { requestId }) => {
  const retryAfter = status === 429 || status === 503 ? itemRetryAfter : 0
  if (isProblem(problem, status)) return { status, problem, requestId, retryAfter }
  return { status, text: JSON.stringify(problem), requestId, retryAfter }
}

/** @type {(mayHaveTakenEffect: boolean) => Answer} */
const resendAlone = (mayHaveTakenEffect) => ({ status: 0, resendAlone: true, mayHaveTakenEffect })

module.exports = { Batcher, decodeItem, encodeItem, itemFailure, resendAlone }
