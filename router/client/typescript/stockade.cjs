// Generated from openapi.json. Do not edit. To update, run: go test ./cmd/stockade -run TestOpenAPIClients -update
// This file is CommonJS so that both import and require can load it. The types and documentation are in stockade.d.cts.
/** @import * as api from './stockade.cjs' */

/** The deadline of one attempt, and the extra time for its response to arrive, in milliseconds. */
const attemptTime = 2_000
const slack = 500
/** Nodes send a checkpoint every 15 seconds, so a stream that is silent for this long is dead. */
const silence = 45_000

/**
 * @typedef {object} Answer The response of a node, or the reason why there is none.
 * @property {number} status
 * @property {unknown} [body]
 * @property {string} [text]
 * @property {string} [node]
 * @property {number} [retryAfter]
 * @property {string} [requestId]
 * @property {unknown} [cause]
 */

class StockadeError extends Error {
  /** @override */
  name = 'StockadeError'
  unknown = false
}

/** @type {typeof api.newKey} */
const newKey = () => {
  const time = Date.now().toString(16).padStart(12, '0')
  return `${time.slice(0, 8)}-${time.slice(8)}-7${crypto.randomUUID().slice(15)}`
}

/** Sends requests, and retries them according to the API's retry rules. */
class Client {
  #nodes
  #next = 0
  #token
  #timeout

  /**
   * @param {string | string[]} nodes
   * @param {api.Options} options
   */
  constructor(nodes, { token = '', timeout = 10_000 } = {}) {
    if (![nodes].flat()[0]) throw new TypeError("at least one node address is required")
    this.#nodes = [nodes].flat().map((node) => (node.includes('://') ? node : `http://${node}`).replace(/\/$/, ''))
    this.#token = token.trim()
    this.#timeout = timeout
  }

  /** @type {<T>(method: string, path: string, request: object) => Promise<T>} */
  async send(method, path, request) {
    const { url, headers, body, wait } = compose(method, path, request)
    const end = Date.now() + this.#timeout + wait
    for (let attempt = 0, unknown = false; ; attempt++) {
      const time = Math.max(1, Math.min(end - Date.now(), attemptTime + wait, 30_000))
      headers.set('X-Timeout-Ms', `${time}`)
      const answer = await this.#exchange(url, time, { method, headers, ...(body && { body }) })
      if ('body' in answer) return /** @type {never} */ (answer.body)
      const ours = Boolean(failure(answer).problem) // A proxy may have forwarded the request despite its error.
      const later = [408, 429, 503].includes(answer.status)
      const refused = answer.status > 0 && answer.status < 500 && !later
      unknown ||= method !== 'GET' && !unsent(answer.cause) && !(ours && (later || refused))
      // A rejection also settles earlier attempts, unless it concerns the token or an earlier attempt caused it.
      if (ours && refused && ![401, 403].includes(answer.status) && !['PATCH', 'DELETE'].includes(method)) unknown = false
      const pause = answer.retryAfter ? answer.retryAfter * (1000 + Math.random() * 500) : backoff(attempt)
      if (refused || Date.now() + pause > end) throw failure(answer, { unknown, key: headers.get('Idempotency-Key') ?? undefined })
      this.#next++
      await sleep(pause)
    }
  }

  /** @type {(url: string, time: number, init: RequestInit) => Promise<Answer>} */
  async #exchange(url, time, init) {
    const node = this.#node()
    try {
      const answer = await this.#fetch(url, { ...init, signal: AbortSignal.timeout(time + slack) })
      const text = await answer.text()
      if (answer.ok) return { status: answer.status, body: text ? JSON.parse(text) : undefined }
      return { status: answer.status, text, retryAfter: Number(answer.headers.get('Retry-After')), requestId: answer.headers.get('Request-Id') ?? undefined }
    } catch (cause) {
      if (cause instanceof Error && 'digest' in cause) throw cause // Next.js throws this to opt out of static rendering.
      return { status: 0, node, cause }
    }
  }

  /** @type {(url: string, init: RequestInit) => Promise<Response>} */
  #fetch(url, init) {
    const headers = new Headers(init.headers)
    if (this.#token) headers.set('Authorization', `Bearer ${this.#token}`)
    return fetch(this.#node() + url, { ...init, headers, redirect: 'manual', cache: 'no-store' })
  }

  /** Returns the node for the next attempt. */
  #node() {
    return this.#nodes[this.#next % this.#nodes.length] ?? ''
  }

  /**
   * Reads the event stream, and resumes from the last cursor when a node fails.
   *
   * @type {(method: string, path: string, request: api.EventsRequest) => AsyncGenerator<api.Event>}
   */
  async *follow(method, path, request) {
    let after = request.after
    for (let failures = 0, began = false; ; failures++) {
      const node = this.#node()
      try {
        for await (const event of this.#stream(compose(method, path, { ...request, after }).url)) {
          began = true
          failures = 0
          yield event
          after = event.cursor ?? after
        }
      } catch (error) {
        const refused = ((/** @type {api.StockadeError} */ (error)).problem?.status ?? 500) < 500
        if (refused || (!began && failures + 1 >= this.#nodes.length)) {
          throw error instanceof StockadeError ? error : failure({ status: 0, node, cause: error })
        }
      }
      this.#next++
      await sleep(backoff(failures))
    }
  }

  /** @type {(url: string) => AsyncGenerator<api.Event>} */
  async *#stream(url) {
    const dead = new AbortController()
    let timer = setTimeout(() => dead.abort(), silence)
    try {
      const answer = await this.#fetch(url, { signal: dead.signal })
      if (!answer.ok || !answer.body) throw failure({ status: answer.status, text: await answer.text() })
      let rest = ''
      for await (const part of answer.body.pipeThrough(new TextDecoderStream())) {
        clearTimeout(timer)
        timer = setTimeout(() => dead.abort(), silence)
        const lines = (rest + part).split('\n')
        rest = lines.pop() ?? ''
        for (const line of lines) yield JSON.parse(line)
      }
    } finally {
      clearTimeout(timer)
    }
  }
}

class Stockade extends Client {
  /** @param {api.ReserveRequest} request */
  reserve(request) {
    return this.send('POST', '/v1/reservations', keyed(request))
  }

  /** @param {api.FindReservationsRequest} request */
  findReservations(request = {}) {
    return this.send('GET', '/v1/reservations', request)
  }

  /** @param {Given} request */
  getReservation(...request) {
    return this.send('GET', '/v1/reservations/{id}', about('id', request))
  }

  /** @param {Given} request */
  extend(...request) {
    return this.send('POST', '/v1/reservations/{id}/extend', keyed(about('id', request)))
  }

  /** @param {Given} request */
  change(...request) {
    return this.send('POST', '/v1/reservations/{id}/change', keyed(about('id', request)))
  }

  /** @param {Given} request */
  confirm(...request) {
    return this.send('POST', '/v1/reservations/{id}/confirm', keyed(about('id', request)))
  }

  /** @param {Given} request */
  cancel(...request) {
    return this.send('POST', '/v1/reservations/{id}/cancel', keyed(about('id', request)))
  }

  /** @param {api.CancelKeyRequest} request */
  cancelKey(request) {
    return this.send('POST', '/v1/reservations/cancel', request)
  }

  /** @param {Given} request */
  listReservations(...request) {
    return this.send('GET', '/v1/skus/{sku}/reservations', about('sku', request))
  }

  /** @param {Given} request */
  release(...request) {
    return this.send('POST', '/v1/skus/{sku}/reservations/{id}/release', keyed(about('sku', request)))
  }

  /** @param {Given} request */
  exchange(...request) {
    return this.send('POST', '/v1/reservations/{id}/exchange', keyed(about('id', request)))
  }

  /** @param {Given} request */
  ship(...request) {
    return this.send('POST', '/v1/reservations/{id}/ship', keyed(about('id', request)))
  }

  /** @param {Given} request */
  return(...request) {
    return this.send('POST', '/v1/reservations/{id}/return', keyed(about('id', request)))
  }

  /** @param {Given} request */
  shipSku(...request) {
    return this.send('POST', '/v1/skus/{sku}/ship', about('sku', request))
  }

  /** @param {api.JoinWaitlistRequest} request */
  joinWaitlist(request) {
    return this.send('POST', '/v1/waitlist', keyed(request))
  }

  /** @param {Given} request */
  availability(...request) {
    return this.send('GET', '/v1/skus/{sku}/availability', about('sku', request))
  }

  /** @param {api.ListAvailabilityRequest} request */
  listAvailability(request = {}) {
    return this.send('GET', '/v1/availability', request)
  }

  /** @param {api.AvailabilitiesRequest} request */
  availabilities(request) {
    return this.send('POST', '/v1/availability', request)
  }

  /** @param {Given} request */
  admission(...request) {
    return this.send('GET', '/v1/skus/{sku}/admission', about('sku', request))
  }

  /** @param {api.CreatePurchaseTokenRequest} request */
  createPurchaseToken(request) {
    return this.send('POST', '/v1/tokens', request)
  }

  /** @param {api.EventsRequest} request */
  events(request = {}) {
    return this.follow('GET', '/v1/events', request)
  }

  /** @param {api.ListSkusRequest} request */
  listSkus(request = {}) {
    return this.send('GET', '/v1/skus', request)
  }

  /** @param {Given} request */
  getSku(...request) {
    return this.send('GET', '/v1/skus/{sku}', about('sku', request))
  }

  /** @param {Given} request */
  putSku(...request) {
    return this.send('PUT', '/v1/skus/{sku}', keyed(about('sku', request)))
  }

  /** @param {Given} request */
  patchSku(...request) {
    return this.send('PATCH', '/v1/skus/{sku}', about('sku', request))
  }

  /** @param {Given} request */
  deleteSku(...request) {
    return this.send('DELETE', '/v1/skus/{sku}', about('sku', request))
  }

  /** @param {api.GetSkusRequest} request */
  getSkus(request) {
    return this.send('POST', '/v1/stock', request)
  }

  /** @param {Given} request */
  pause(...request) {
    return this.send('POST', '/v1/skus/{sku}/pause', keyed(about('sku', request)))
  }

  /** @param {Given} request */
  resume(...request) {
    return this.send('POST', '/v1/skus/{sku}/resume', keyed(about('sku', request)))
  }

  /** @param {Given} request */
  restock(...request) {
    return this.send('POST', '/v1/skus/{sku}/restock', keyed(about('sku', request)))
  }

  /** @param {Given} request */
  adjust(...request) {
    return this.send('POST', '/v1/skus/{sku}/adjust', keyed(about('sku', request)))
  }

  /** @param {Given} request */
  count(...request) {
    return this.send('POST', '/v1/skus/{sku}/count', keyed(about('sku', request)))
  }

  /** @param {Given} request */
  move(...request) {
    return this.send('POST', '/v1/skus/{sku}/move', keyed(about('sku', request)))
  }

  /** @param {api.ChangeSkusRequest} request */
  changeSkus(request) {
    return this.send('POST', '/v1/bulk', keyed(request))
  }

  /** @param {api.UndoChangeRequest} request */
  undoChange(request) {
    return this.send('POST', '/v1/bulk/undo', keyed(request))
  }

  /** @param {Given} request */
  getBuyer(...request) {
    return this.send('GET', '/v1/skus/{sku}/buyers/{buyer}', about('sku', request))
  }

  /** @param {Given} request */
  resetBuyer(...request) {
    return this.send('DELETE', '/v1/skus/{sku}/buyers/{buyer}', about('sku', request))
  }

  /** @param {api.EraseBuyerRequest} request */
  eraseBuyer(request) {
    return this.send('POST', '/v1/buyers/erase', request)
  }

  /** @param {api.ListSalesRequest} request */
  listSales(request = {}) {
    return this.send('GET', '/v1/sales', request)
  }

  /** @param {Given} request */
  getHistory(...request) {
    return this.send('GET', '/v1/skus/{sku}/history', about('sku', request))
  }

  /** @param {api.ListNotesRequest} request */
  listNotes(request = {}) {
    return this.send('GET', '/v1/diary', request)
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
  const reason = problem ? `${problem.code}: ${problem.detail}` : status ? `unexpected HTTP status ${status}: ${text.slice(0, 200)}` : `no response from ${node}: ${why(cause)}`
  const again = fields.unknown && fields.key ? `; outcome unknown: retry with idempotency key ${fields.key}` : ''
  return Object.assign(new StockadeError(reason + again, { cause }), { code: problem?.code, problem, requestId, ...fields })
}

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
