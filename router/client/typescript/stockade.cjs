// Generated from openapi.json. Do not edit. To update, run: go generate ./router/client
// This file is CommonJS so that both import and require can load it. The types and documentation are in stockade.d.cts.
/** @import * as api from './stockade.cjs' */

/** The deadline of one attempt, and the extra time for its response to arrive, in milliseconds. */
const attemptTime = 2_000
const slack = 500
/** The part of the slack that a call can use for retries after it has lost time on an unresponsive node. */
const failoverGrace = 400
/** Nodes send a checkpoint every 15 seconds, so a stream that is silent for this long is dead. */
const silence = 45_000

// These constants control the detection of unresponsive nodes, which docs/client-failover.md describes.
/** The probe delay is the timeout divided by probeDelayDivisor, and at most maxProbeDelay. */
const probeDelayDivisor = 5
const maxProbeDelay = 250
/** The time between the checks of a node during a long attempt. */
const recheckInterval = 1_000
/** The time limit of a check in which no node responds. */
const checkTimeout = 2_000
/** Both ports serve this small static page without a token. */
const probePath = '/problems/overloaded'

/**
 * @typedef {object} Answer The response of a node, or the reason why there is none.
 * @property {number} status
 * @property {unknown} [body]
 * @property {string} [text]
 * @property {string} [node]
 * @property {number} [retryAfter]
 * @property {string} [requestId]
 * @property {unknown} [cause]
 * @property {boolean} [unresponsive] Whether the attempt was abandoned because the node is unresponsive.
 */

/**
 * @typedef {object} Call The retry state of one call. Times are in milliseconds.
 * @property {number} end The deadline of the call.
 * @property {number} wait How long a request may wait for units.
 * @property {number} grace The time beyond the deadline that retries can use.
 * @property {number} retries
 * @property {string} node The node of the latest attempt.
 */

/** @typedef {Partial<api.ReserveBatchItem & Pick<api.Action, 'op'>>} BatchItem The fields that the client reads. */
/** @typedef {Record<string, unknown> & { status?: number, replayed?: boolean, problem?: object }} BatchResult */

class StockadeError extends Error {
  /** @override */
  name = 'StockadeError'
  unknown = false
}

class UnresponsiveError extends Error {}

/** @type {typeof api.newKey} */
const newKey = () => {
  const time = Date.now().toString(16).padStart(12, '0')
  return `${time.slice(0, 8)}-${time.slice(8)}-7${crypto.randomUUID().slice(15)}`
}

/** Sends requests, and retries them according to the API's retry rules. */
class Client {
  #nodes
  /** The node for the next attempt. */
  #current
  /** @type {Map<string, { started: number, firstToRespond: Promise<string> }>} The latest check of each node. */
  #checks = new Map()
  #token
  #timeout
  #probeDelay

  /**
   * @param {string | string[]} nodes
   * @param {api.Options} options
   */
  constructor(nodes, { token = '', timeout = 10_000 } = {}) {
    if (![nodes].flat()[0]) throw new TypeError("at least one node address is required")
    const urls = [nodes].flat().map((node) => (node.includes('://') ? node : `http://${node}`).replace(/\/$/, ''))
    this.#nodes = [...new Set(urls)]
    this.#current = urls[0] ?? ''
    this.#token = token.trim()
    this.#timeout = timeout
    this.#probeDelay = Math.min(timeout / probeDelayDivisor, maxProbeDelay)
  }

  /**
   * Makes a call. The response must be an object with responseFields, or have no content if responseFields is null.
   *
   * @type {<T>(method: string, path: string, request: object, responseFields?: string[] | null) => Promise<T>}
   */
  async send(method, path, request, responseFields = []) {
    const composed = compose(method, path, request)
    const call = this.#startCall(composed.wait)
    for (let unknown = false; ; ) {
      const answer = await this.#attempt(call, method, composed, responseFields)
      if ('body' in answer) return /** @type {never} */ (answer.body)
      unknown = leavesUnknown(method, answer, unknown)
      if (isRejection(answer) || !(await this.#prepareRetry(call, answer))) {
        throw failure(answer, { unknown, key: composed.headers.get('Idempotency-Key') ?? undefined })
      }
    }
  }

  /**
   * Makes a batch call, and retries only the items that need it. The value of an item is the resultField of its
   * result, and must have valueFields.
   *
   * @template Value
   * @param {string} path
   * @param {string} itemsField
   * @param {object[]} given
   * @param {string} resultField
   * @param {string[]} valueFields
   * @returns {Promise<api.BatchOutcome<Value>[]>}
   */
  async sendBatch(path, itemsField, given, resultField, valueFields) {
    /** @type {BatchItem[]} Retries must send the same items, even if the caller changes them meanwhile. */
    const items = JSON.parse(JSON.stringify(given)).map(keyedItem)
    const call = this.#startCall(items.reduce((longest, item) => Math.max(longest, Number(item.wait_ms) || 0), 0))
    /** @type {api.BatchOutcome<Value>[]} */
    const outcomes = []
    let pending = items.map((item, index) => ({ item, index }))
    while (pending.length > 0) {
      const sent = pending
      pending = []
      const request = compose('POST', path, { [itemsField]: sent.map(({ item }) => item) })
      const answer = await this.#attempt(call, 'POST', request, ['results'])
      const results = resultsOf(answer, sent.length)
      for (const [position, { item, index }] of sent.entries()) {
        const { status = 0, replayed = false, problem, [resultField]: value } = results[position] ?? {}
        const key = item.idempotency_key
        if ([200, 201].includes(status) && hasFields(value, valueFields)) {
          outcomes[index] = { value: /** @type {Value} */ (value), key, replayed }
          continue
        }
        // Without a result of its own, the item shares the failure of the whole request.
        const failed = problem ? { status, text: JSON.stringify(problem), requestId: answer.requestId } : answer
        const unknown = leavesUnknown('POST', failed, outcomes[index]?.error?.unknown ?? false)
        outcomes[index] = { error: failure(failed, { unknown, key }), key, replayed: false }
        if (!isRejection(failed)) pending.push({ item, index })
      }
      if (pending.length > 0 && !(await this.#prepareRetry(call, answer))) break
    }
    return outcomes
  }

  /** @type {(wait: number) => Call} */
  #startCall(wait) {
    return { end: Date.now() + this.#timeout + wait, wait, grace: 0, retries: 0, node: this.#current }
  }

  /**
   * Makes one attempt of a call at the current node.
   *
   * @param {Call} call
   * @param {string} method
   * @param {ReturnType<typeof compose>} request
   * @param {string[] | null} responseFields
   */
  #attempt(call, method, { url, headers, body }, responseFields) {
    call.node = this.#current
    const time = Math.max(1, Math.min(call.end + call.grace - Date.now(), attemptTime + call.wait, 30_000))
    const limit = Math.min(time, call.end - Date.now()) + slack
    headers.set('X-Timeout-Ms', `${time}`)
    return this.#exchange(call.node, url, limit, { method, headers, ...(body && { body }) }, responseFields)
  }

  /**
   * Leaves the node of a failed attempt, and pauses. Returns false if no time is left for a retry.
   *
   * @type {(call: Call, answer: Answer) => Promise<boolean>}
   */
  async #prepareRetry(call, { unresponsive, retryAfter = 0 }) {
    this.#leave(call.node)
    if (unresponsive) call.grace = failoverGrace
    const pause = retryAfter > 0 ? retryAfter * (1000 + Math.random() * 500) : backoff(call.retries)
    if (Date.now() + pause > call.end + call.grace) return false
    call.retries++
    await sleep(pause)
    return true
  }

  /** @type {(node: string, url: string, limit: number, init: RequestInit, responseFields: string[] | null) => Promise<Answer>} */
  async #exchange(node, url, limit, init, responseFields) {
    const attempt = new AbortController()
    const timer = setTimeout(() => attempt.abort(new DOMException('the attempt timed out', 'TimeoutError')), Math.max(1, limit))
    const stopMonitor = this.#monitor(node, attempt)
    try {
      const answer = await this.#fetch(node, url, { ...init, signal: attempt.signal })
      const { status, headers } = answer
      const text = await answer.text()
      if (status === 204 && !responseFields?.length) return { status, body: undefined }
      const body = answer.ok && responseFields && parseDocument(text, responseFields)
      const requestId = headers.get('Request-Id') ?? undefined
      if (body) return { status, body, text, requestId }
      return { status, text, requestId, retryAfter: Number(headers.get('Retry-After')) }
    } catch (cause) {
      if (cause instanceof Error && 'digest' in cause) throw cause // Next.js throws this to opt out of static rendering.
      return { status: 0, node, cause, unresponsive: attempt.signal.reason instanceof UnresponsiveError }
    } finally {
      clearTimeout(timer)
      stopMonitor()
    }
  }

  /** @type {(node: string, url: string, init: RequestInit) => Promise<Response>} */
  #fetch(node, url, init) {
    const headers = new Headers(init.headers)
    if (this.#token) headers.set('Authorization', `Bearer ${this.#token}`)
    return fetch(node + url, { ...init, ...http1Options(), headers, redirect: 'manual', cache: 'no-store' })
  }

  /**
   * Moves on from a node that failed, by default to the next one. Calls that fail together move on only once.
   *
   * @type {(node: string, next?: string) => void}
   */
  #leave(node, next = this.#nodes[(this.#nodes.indexOf(node) + 1) % this.#nodes.length] ?? node) {
    if (this.#current === node) this.#current = next
  }

  /**
   * Aborts an attempt if its node turns out to be unresponsive. Returns a function that stops the monitoring.
   *
   * @type {(node: string, attempt: AbortController) => () => void}
   */
  #monitor(node, attempt) {
    if (this.#nodes.length === 1) return () => {}
    let stopped = false
    /** @param {number} since */
    const check = async (since) => {
      const first = await this.#checkSince(node, since)
      if (stopped) return
      if (first === node) {
        timer = setTimeout(check, recheckInterval, performance.now())
        return
      }
      this.#leave(node, first)
      attempt.abort(new UnresponsiveError('the node is unresponsive'))
    }
    let timer = setTimeout(check, this.#probeDelay, performance.now())
    return () => {
      stopped = true
      clearTimeout(timer)
    }
  }

  /**
   * Returns the result of a check that started after the given time, so that concurrent attempts share one check.
   *
   * @type {(node: string, since: number) => Promise<string>}
   */
  #checkSince(node, since) {
    let check = this.#checks.get(node)
    if (!check || check.started <= since) {
      check = { started: performance.now(), firstToRespond: this.#firstToRespond(node) }
      this.#checks.set(node, check)
    }
    return check.firstToRespond
  }

  /**
   * Probes a node, and after the probe delay also the other nodes. Returns the node that responds first, or the
   * given node if no node responds. The response time of another node counts twice, as a margin that grows when
   * everything is slow.
   *
   * @type {(node: string) => Promise<string>}
   */
  async #firstToRespond(node) {
    const probes = new AbortController()
    const timer = setTimeout(() => probes.abort(), checkTimeout)
    /** @param {string} target */
    const probe = async (target) => {
      if (target !== node) await sleep(this.#probeDelay)
      const started = performance.now()
      await this.#fetch(target, probePath, { method: 'HEAD', signal: probes.signal })
      if (target !== node) await sleep(performance.now() - started)
      return target
    }
    try {
      return await Promise.any(this.#nodes.map(probe))
    } catch {
      return node
    } finally {
      clearTimeout(timer)
      probes.abort()
    }
  }

  /**
   * Reads the event stream, and resumes from the last cursor when a node fails.
   *
   * @type {(method: string, path: string, request: api.EventsRequest) => AsyncGenerator<api.Event>}
   */
  async *follow(method, path, request) {
    let after = request.after
    for (let failures = 0, began = false; ; failures++) {
      const node = this.#current
      try {
        for await (const event of this.#streamInFull(node, method, path, { ...request, after })) {
          began = true
          failures = 0
          yield event
          after = event.cursor ?? after
        }
        throw new Error('the event stream ended')
      } catch (error) {
        const refused = ((/** @type {api.StockadeError} */ (error)).problem?.status ?? 500) < 500
        if (!refused) this.#leave(node)
        if (refused || (!began && failures + 1 >= this.#nodes.length)) {
          throw error instanceof StockadeError ? error : failure({ status: 0, node, cause: error })
        }
      }
      await sleep(backoff(failures))
    }
  }

  /**
   * Yields the events of one node with all of their lines. A node that predates the parameter full rejects it. Such a
   * node has no large carts, so its events are complete without the parameter.
   *
   * @type {(node: string, method: string, path: string, request: api.EventsRequest) => AsyncGenerator<api.Event>}
   */
  async *#streamInFull(node, method, path, request) {
    try {
      yield* this.#stream(node, compose(method, path, { ...request, full: true }).url)
    } catch (error) {
      const { problem } = /** @type {api.StockadeError} */ (error)
      if (!problem?.errors?.some(({ parameter }) => parameter === 'full')) throw error
      yield* this.#stream(node, compose(method, path, request).url)
    }
  }

  /** @type {(node: string, url: string) => AsyncGenerator<api.Event>} */
  async *#stream(node, url) {
    const dead = new AbortController()
    let timer = setTimeout(() => dead.abort(), silence)
    try {
      const answer = await this.#fetch(node, url, { signal: dead.signal }).finally(this.#monitor(node, dead))
      if (!answer.ok || !answer.body) throw failure({ status: answer.status, text: await answer.text() })
      let rest = ''
      for await (const part of answer.body.pipeThrough(new TextDecoderStream())) {
        clearTimeout(timer)
        timer = setTimeout(() => dead.abort(), silence)
        const lines = part.split('\n') // Only the new part is searched, because a large event has many parts.
        lines[0] = rest + lines[0]
        rest = lines.pop() ?? ''
        for (const line of lines) {
          const event = parseDocument(line, ['cursor'])
          if (!event) throw failure({ status: answer.status, text: line })
          yield event
        }
      }
    } finally {
      clearTimeout(timer)
    }
  }
}

class Stockade extends Client {
  /** @param {api.ReserveRequest} request */
  reserve(request) {
    return this.send('POST', '/v1/reservations', keyed(request), ['id', 'status'])
  }

  /** @param {api.FindReservationsRequest} request */
  findReservations(request = {}) {
    return this.send('GET', '/v1/reservations', request, ['data', 'next_cursor'])
  }

  /** @param {Given} request */
  getReservation(...request) {
    return this.send('GET', '/v1/reservations/{id}', about('id', request), ['id', 'status'])
  }

  /** @param {Given} request */
  extend(...request) {
    return this.send('POST', '/v1/reservations/{id}/extend', keyed(about('id', request)), ['id', 'status'])
  }

  /** @param {Given} request */
  change(...request) {
    return this.send('POST', '/v1/reservations/{id}/change', keyed(about('id', request)), ['id', 'status'])
  }

  /** @param {Given} request */
  confirm(...request) {
    return this.send('POST', '/v1/reservations/{id}/confirm', keyed(about('id', request)), ['id', 'status'])
  }

  /** @param {Given} request */
  cancel(...request) {
    return this.send('POST', '/v1/reservations/{id}/cancel', keyed(about('id', request)), ['id', 'status'])
  }

  /** @param {api.CancelKeyRequest} request */
  cancelKey(request) {
    return this.send('POST', '/v1/reservations/cancel', request, ['id', 'status'])
  }

  /** @param {api.ReserveBatchRequest} request */
  reserveBatch(request) {
    return this.sendBatch('/v1/reservations/batch', 'reservations', request.reservations, 'reservation', ['id', 'status'])
  }

  /** @param {api.ActionsBatchRequest} request */
  actionsBatch(request) {
    return this.sendBatch('/v1/actions/batch', 'actions', request.actions, 'reservation', ['id', 'status'])
  }

  /** @param {Given} request */
  listReservations(...request) {
    return this.send('GET', '/v1/skus/{sku}/reservations', about('sku', request), ['data', 'next_cursor'])
  }

  /** @param {Given} request */
  release(...request) {
    return this.send('POST', '/v1/skus/{sku}/reservations/{id}/release', keyed(about('sku', request)), ['id', 'status'])
  }

  /** @param {Given} request */
  exchange(...request) {
    return this.send('POST', '/v1/reservations/{id}/exchange', keyed(about('id', request)), ['id', 'status'])
  }

  /** @param {Given} request */
  ship(...request) {
    return this.send('POST', '/v1/reservations/{id}/ship', keyed(about('id', request)), ['id', 'status'])
  }

  /** @param {Given} request */
  cancelShipment(...request) {
    return this.send('POST', '/v1/reservations/{id}/cancel-shipment', keyed(about('id', request)), ['id', 'status'])
  }

  /** @param {Given} request */
  return(...request) {
    return this.send('POST', '/v1/reservations/{id}/return', keyed(about('id', request)), ['id', 'status'])
  }

  /** @param {Given} request */
  shipSku(...request) {
    return this.send('POST', '/v1/skus/{sku}/ship', about('sku', request), ['sku', 'version'])
  }

  /** @param {api.JoinWaitlistRequest} request */
  joinWaitlist(request) {
    return this.send('POST', '/v1/waitlist', keyed(request), ['id', 'status'])
  }

  /** @param {Given} request */
  availability(...request) {
    return this.send('GET', '/v1/skus/{sku}/availability', about('sku', request), ['sku', 'status'])
  }

  /** @param {api.ListAvailabilityRequest} request */
  listAvailability(request = {}) {
    return this.send('GET', '/v1/availability', request, ['data', 'next_cursor'])
  }

  /** @param {api.AvailabilitiesRequest} request */
  availabilities(request) {
    return this.send('POST', '/v1/availability', request, ['data', 'unknown'])
  }

  /** @param {Given} request */
  admission(...request) {
    return this.send('GET', '/v1/skus/{sku}/admission', about('sku', request), ['sku', 'admit'])
  }

  /** @param {api.CreatePurchaseTokenRequest} request */
  createPurchaseToken(request) {
    return this.send('POST', '/v1/tokens', request, ['token', 'expires_at'])
  }

  /** @param {api.EventsRequest} request */
  events(request = {}) {
    return this.follow('GET', '/v1/events', request)
  }

  /** @param {api.ListSkusRequest} request */
  listSkus(request = {}) {
    return this.send('GET', '/v1/skus', request, ['data', 'next_cursor'])
  }

  /** @param {Given} request */
  getSku(...request) {
    return this.send('GET', '/v1/skus/{sku}', about('sku', request), ['sku', 'version'])
  }

  /** @param {Given} request */
  putSku(...request) {
    return this.send('PUT', '/v1/skus/{sku}', keyed(about('sku', request)), ['sku', 'version'])
  }

  /** @param {Given} request */
  patchSku(...request) {
    return this.send('PATCH', '/v1/skus/{sku}', about('sku', request), ['sku', 'version'])
  }

  /** @param {Given} request */
  deleteSku(...request) {
    return this.send('DELETE', '/v1/skus/{sku}', about('sku', request), null)
  }

  /** @param {api.GetSkusRequest} request */
  getSkus(request) {
    return this.send('POST', '/v1/stock', request, ['data'])
  }

  /** @param {Given} request */
  pause(...request) {
    return this.send('POST', '/v1/skus/{sku}/pause', keyed(about('sku', request)), ['sku', 'version'])
  }

  /** @param {Given} request */
  resume(...request) {
    return this.send('POST', '/v1/skus/{sku}/resume', keyed(about('sku', request)), ['sku', 'version'])
  }

  /** @param {Given} request */
  restock(...request) {
    return this.send('POST', '/v1/skus/{sku}/restock', keyed(about('sku', request)), ['sku', 'version'])
  }

  /** @param {Given} request */
  adjust(...request) {
    return this.send('POST', '/v1/skus/{sku}/adjust', keyed(about('sku', request)), ['sku', 'version'])
  }

  /** @param {Given} request */
  count(...request) {
    return this.send('POST', '/v1/skus/{sku}/count', keyed(about('sku', request)), ['sku', 'version'])
  }

  /** @param {api.CountsBatchRequest} request */
  countsBatch(request) {
    return this.sendBatch('/v1/counts/batch', 'counts', request.counts, 'sku', ['sku', 'version'])
  }

  /** @param {Given} request */
  move(...request) {
    return this.send('POST', '/v1/skus/{sku}/move', keyed(about('sku', request)), ['sku', 'version'])
  }

  /** @param {api.ChangeSkusRequest} request */
  changeSkus(request) {
    return this.send('POST', '/v1/bulk', keyed(request), ['done', 'total'])
  }

  /** @param {api.UndoChangeRequest} request */
  undoChange(request) {
    return this.send('POST', '/v1/bulk/undo', keyed(request), ['done', 'total'])
  }

  /** @param {Given} request */
  getBuyer(...request) {
    return this.send('GET', '/v1/skus/{sku}/buyers/{buyer}', about('sku', request), ['sku', 'buyer_id'])
  }

  /** @param {Given} request */
  resetBuyer(...request) {
    return this.send('DELETE', '/v1/skus/{sku}/buyers/{buyer}', about('sku', request), null)
  }

  /** @param {api.EraseBuyerRequest} request */
  eraseBuyer(request) {
    return this.send('POST', '/v1/buyers/erase', request, ['erased', 'silent'])
  }

  /** @param {api.ListSalesRequest} request */
  listSales(request = {}) {
    return this.send('GET', '/v1/sales', request, ['since', 'until'])
  }

  /** @param {Given} request */
  getHistory(...request) {
    return this.send('GET', '/v1/skus/{sku}/history', about('sku', request), ['sku', 'since'])
  }

  /** @param {api.ListNotesRequest} request */
  listNotes(request = {}) {
    return this.send('GET', '/v1/diary', request, ['data', 'next_cursor'])
  }

  /** @param {api.EventsRequest} request */
  async *watch(request = {}) {
    for await (const event of this.events(request)) if (event.type) yield event
  }
}

/** @typedef {[first: string | object, rest?: object]} Given A request object, or an ID or SKU followed by the other fields. */

/** @type {(name: string, given: Given) => object} */
const about = (name, [first, rest]) => (typeof first === 'object' ? first : { ...rest, [name]: first })

/** @type {(request: { key?: string }) => object} */
const keyed = (request) => ({ ...request, key: request?.key ?? newKey() })

/** These actions are idempotent, and accept no key. */
const keylessActions = ['confirm', 'cancel', 'extend']

/** @type {(item: BatchItem) => BatchItem} */
const keyedItem = (item) =>
  keylessActions.includes(item.op ?? '') ? item : { ...item, idempotency_key: item.idempotency_key || newKey() }

/**
 * Returns the results in a batch response. The list is empty unless the response has one result for each item.
 *
 * @type {(answer: Answer, count: number) => BatchResult[]}
 */
const resultsOf = (answer, count) => {
  const { results } = Object(answer.body)
  return Array.isArray(results) && results.length === count ? results : []
}

/** The statuses with which a node asks for a retry of a request that it did not execute. */
const retryLaterStatuses = [408, 429, 503]

/** @type {(answer: Answer) => boolean} */
const isRejection = ({ status }) => status >= 300 && status < 500 && !retryLaterStatuses.includes(status)

/**
 * Reports whether the outcome of a call is unknown after a failed attempt, given whether it was unknown before.
 *
 * @type {(method: string, answer: Answer, unknownBefore: boolean) => boolean}
 */
const leavesUnknown = (method, answer, unknownBefore) => {
  if (method === 'GET' || unsent(answer.cause)) return unknownBefore
  if (!failure(answer).problem) return true // A proxy may have forwarded the request despite its error.
  if (retryLaterStatuses.includes(answer.status)) return unknownBefore
  if (!isRejection(answer)) return true
  // A rejection also settles earlier attempts, unless it concerns the token or an earlier attempt caused it.
  return unknownBefore && ([401, 403].includes(answer.status) || ['PATCH', 'DELETE'].includes(method))
}

const headerFields = { key: 'Idempotency-Key', if_match: 'If-Match', if_none_match: 'If-None-Match' }

/**
 * Distributes the fields of a request over the path, the headers, and the query or body.
 *
 * @param {string} method
 * @param {string} path
 * @param {object} request
 */
function compose(method, path, request) {
  /** @type {Record<string, string>} */
  const rest = JSON.parse(JSON.stringify({ ...request })) // This drops undefined fields.
  /** @param {string} name */
  const take = (name) => {
    const value = rest[name] ?? ''
    delete rest[name]
    return value
  }
  const url = path.replace(/{(\w+)}/g, (_, name) => segment(name, take(name)))
  const headers = new Headers()
  if (method === 'GET') return { url: `${url}?${new URLSearchParams(rest)}`, headers, wait: 0 }
  headers.set('Content-Type', 'application/json')
  for (const [name, header] of Object.entries(headerFields)) if (name in rest) headers.set(header, take(name))
  return { url, headers, wait: Number(rest.wait_ms ?? 0), body: JSON.stringify(rest) }
}

/**
 * Encodes a path segment. SKU names that a proxy might change are encoded in base64url.
 *
 * @param {string} name
 * @param {string} value
 */
function segment(name, value) {
  if (value === '') throw new TypeError(`${name} is required`)
  if (name === 'sku' && !/^(?!\.+$)[\w.:-]+$/.test(value)) {
    return `~${base64(new TextEncoder().encode(value)).replaceAll('+', '-').replaceAll('/', '_')}`
  }
  if (/^\.+$/.test(value)) throw new TypeError(`invalid ${name} '${value}': it must not consist only of dots`) // It would change the path.
  return encodeURIComponent(value)
}

/**
 * Parses a JSON object that has the given fields. Returns undefined for any other text, such as the login page of
 * a proxy.
 *
 * @type {(text: string, fields: string[]) => object | undefined}
 */
const parseDocument = (text, fields) => {
  try {
    const parsed = JSON.parse(text)
    return hasFields(parsed, fields) ? parsed : undefined
  } catch {
    return undefined
  }
}

/** @type {(value: unknown, fields: string[]) => boolean} */
const hasFields = (value, fields) =>
  typeof value === 'object' && value !== null && fields.every((field) => field in value)

/** @type {(answer: Answer, fields?: { unknown?: boolean, key?: string }) => api.StockadeError} */
const failure = ({ status, text = '', node, cause, requestId }, fields = {}) => {
  /** @type {api.Problem | undefined} */
  let problem
  try {
    const said = JSON.parse(text)
    if (said.status === status && typeof said.code === 'string' && typeof said.detail === 'string') problem = said
  } catch {
    // The body is empty or comes from a proxy.
  }
  const reason = problem ? `${problem.code}: ${problem.detail}` : status ? `unexpected response with HTTP status ${status}: ${text.slice(0, 200)}` : `no response from ${node}: ${why(cause)}`
  const again = fields.unknown && fields.key ? `; outcome unknown: retry with idempotency key ${fields.key}` : ''
  return Object.assign(new StockadeError(reason + again, { cause }), { code: problem?.code, problem, requestId, ...fields })
}

/**
 * Returns the options that make fetch use HTTP/1.1, which nodes serve faster than HTTP/2.
 *
 * Node.js implements fetch with undici, which offers HTTP/2 since version 8. Requests still pass through the global
 * dispatcher, so that the application's proxy and TLS settings apply. Other versions and runtimes get no options,
 * because the dispatcher's interface can change with each major version.
 *
 * @returns {object}
 */
function http1Options() {
  const current = globalDispatcher(2)
  if (!current || !globalThis.process?.versions?.undici?.startsWith('8.')) return {}
  /** @type {(options: object, handler: object) => boolean} */
  const dispatch = (options, handler) => {
    // An application can replace fetch with that of an older undici, whose handlers need the older interface.
    const dispatcher = 'onRequestStart' in handler ? current : globalDispatcher(1)
    return dispatcher.dispatch({ ...options, allowH2: false }, handler)
  }
  return { dispatcher: { dispatch, isMockActive: current.isMockActive } }
}

/** Returns undici's global dispatcher for a version of its interface, or undefined if there is none. */
const globalDispatcher = (/** @type {number} */ version) =>
  Reflect.get(globalThis, Symbol.for(`undici.globalDispatcher.${version}`))

/** @type {(error: unknown) => { message?: string, code?: string }} */
const causeOf = (error) => Object(Object(error).cause) // The error from fetch has the details in its cause.

/** @type {(error: unknown) => string} */
const why = (error) => causeOf(error).message || causeOf(error).code || String(error)

/**
 * Reports whether the connection could not be established, on platforms that report it.
 *
 * @type {(error: unknown) => boolean}
 */
const unsent = (error) => /^(ECONNREFUSED|ENOTFOUND|EAI_AGAIN|UND_ERR_CONNECT_TIMEOUT)$/.test(causeOf(error).code ?? '')

/** @type {(attempt: number) => number} */
const backoff = (attempt) => Math.random() * Math.min(1000, 20 * 2 ** attempt)

/** @type {(time: number) => Promise<void>} */
const sleep = (time) => new Promise((resolve) => setTimeout(resolve, time))

/** @type {typeof api.webhookEvent} */
const webhookEvent = async (secret, headers, body) => {
  const key = await keyOf(secret)
  if (typeof body !== 'string' && !ArrayBuffer.isView(body)) throw new StockadeError('invalid webhook body: pass the raw request body as a string or Uint8Array, not parsed JSON')
  const text = typeof body === 'string' ? body : new TextDecoder().decode(body)
  const given = new Headers(/** @type {HeadersInit} */ (headers))
  const [id, time, signatures] = ['id', 'timestamp', 'signature'].map((name) => given.get(`webhook-${name}`))
  if (!id || !time || !signatures) throw new StockadeError('invalid webhook: the webhook-id, webhook-timestamp or webhook-signature header is missing')
  const signed = new TextEncoder().encode(`${id}.${time}.${text}`)
  for (const [, code = ''] of signatures.matchAll(/(?:^| )v1,([A-Za-z0-9+/]{43}=)/g)) {
    if (!(await crypto.subtle.verify('HMAC', key, bytes(code), signed))) continue
    if (Math.abs(Date.now() / 1000 - Number(time)) < 300) return JSON.parse(text)
    throw new StockadeError('invalid webhook timestamp: it differs from the local clock by more than five minutes')
  }
  throw new StockadeError('invalid webhook signature: check the secret, and pass the raw request body')
}

/** @type {typeof api.newWebhookSecret} */
const newWebhookSecret = () => `whsec_${base64(crypto.getRandomValues(new Uint8Array(32)))}`

/** @type {typeof api.signWebhook} */
const signWebhook = async (secret, body) => {
  const [id, time] = [newKey(), `${Math.floor(Date.now() / 1000)}`]
  const code = await crypto.subtle.sign('HMAC', await keyOf(secret), new TextEncoder().encode(`${id}.${time}.${body}`))
  return { 'webhook-id': id, 'webhook-timestamp': time, 'webhook-signature': `v1,${base64(new Uint8Array(code))}` }
}

/** @param {string} secret */
function keyOf(secret) {
  try {
    const key = bytes(secret.trim().replace('whsec_', ''))
    // Reject short keys, because anyone could sign with an empty key.
    if (key.length >= 24) return crypto.subtle.importKey('raw', key, { name: 'HMAC', hash: 'SHA-256' }, false, ['sign', 'verify'])
  } catch {} // The secret is not a base64 string.
  throw new StockadeError('invalid webhook secret: expected whsec_ followed by at least 24 base64-encoded bytes')
}

/** @param {Uint8Array} data */
const base64 = (data) => btoa(String.fromCharCode(...data))

/** @param {string} text */
const bytes = (text) => Uint8Array.from(atob(text), (character) => character.charCodeAt(0))

module.exports = { Stockade, StockadeError, newKey, newWebhookSecret, signWebhook, webhookEvent }
