// A transport sends one HTTP request. The default is fetch, because applications mock it, wrap it and configure its
// proxy, and no documented interface shows whether they have done so.

const { causeOf, InvalidHeaderError, UnbuildableError } = require('./transport-errors.cjs')

/**
 * @typedef {object} OutgoingRequest
 * @property {boolean} [isBackground] With node:http, the request does not keep the process alive.
 * @property {string} method
 * @property {Record<string, string>} headers
 * @property {string | undefined} [body]
 */

/** @typedef {Pick<Response, 'status' | 'ok'> & { headers: Pick<Headers, 'get'>, text: string }} CompleteResponse */

/**
 * @typedef {object} Exchange A request in progress. It has no AbortSignal, because creating one is expensive.
 * @property {Promise<CompleteResponse>} response
 * @property {(reason?: unknown) => void} abort Closes the connection, unless the response is complete.
 * @property {() => number} [countSuspectConnections] Returns the number of idle connections that a timeout of the request
 *   would put in doubt. fetch needs no such count, because it replaces the failed connection for its next request.
 */

/** @typedef {(url: string, request: OutgoingRequest) => Exchange} Transport */

/** @type {(name: string) => Transport} */
function transportNamed(name) {
  if (name === 'fetch') return sendWithFetch
  if (name !== 'node:http') throw new TypeError(`invalid transport '${name}': use 'fetch' or 'node:http'`)
  // Unlike require, getBuiltinModule does not break a bundle for a browser or an edge runtime.
  const http = globalThis.process?.getBuiltinModule?.('node:http')
  const https = globalThis.process?.getBuiltinModule?.('node:https')
  if (!http || !https) throw new TypeError("the transport 'node:http' needs the modules of Node.js, which this runtime lacks: omit the option")
  return (url, request) => sendWithNode(/^https:/i.test(url) ? https : http, url, request)
}

/**
 * Throws an InvalidHeaderError for a header that fetch would report like a failure of the network.
 *
 * @type {(request: OutgoingRequest) => void}
 */
function validateHeaders({ headers }) {
  for (const [name, value] of Object.entries(headers)) {
    // The message omits the value, which can be the token.
    if (/[^\t -~\x80-\xff]/.test(value)) throw new InvalidHeaderError(`the header ${name} has an invalid character: use only printable ASCII`)
  }
}

/** @type {(module: Pick<typeof import('node:http'), 'request'>, url: string, request: OutgoingRequest) => Exchange} */
function sendWithNode(module, url, request) {
  validateHeaders(request)
  /** @type {import('node:http').ClientRequest} */
  let outgoing
  try {
    outgoing = module.request(url, { method: request.method, headers: request.headers })
  } catch (cause) {
    throw new UnbuildableError(String(cause), { cause })
  }
  // Node.js would send the body of a DELETE request without its length.
  if (request.body) outgoing.setHeader('Content-Length', Buffer.byteLength(request.body))
  if (request.isBackground) outgoing.on('socket', (socket) => socket.unref())
  const startedAt = performance.now()
  /** @type {Exchange['abort']} */
  let abort = () => {}
  const response = new Promise((resolve, reject) => {
    abort = (reason) => {
      reject(reason)
      outgoing.destroy()
    }
    /** @param {Error} cause */
    const fail = (cause) => reject(new Error('the request failed', { cause }))
    outgoing.on('error', fail)
    outgoing.on('response', (incoming) => {
      keepIdleConnection(incoming)
      lastResponseAt.set(incoming.socket, performance.now())
      const status = incoming.statusCode ?? 0
      const headers = { get: (/** @type {string} */ name) => incoming.headers[name.toLowerCase()]?.toString() ?? null }
      /** @type {Buffer[]} */
      const parts = []
      incoming.on('error', fail)
      incoming.on('data', (part) => parts.push(part))
      incoming.on('end', () => resolve({ status, ok: status >= 200 && status < 300, headers, text: Buffer.concat(parts).toString() }))
    })
  })
  outgoing.end(request.body)
  return { response, abort, countSuspectConnections: () => countSuspectConnections(outgoing, startedAt) }
}

/** @type {WeakMap<import('node:net').Socket, number>} When the latest response on each connection began to arrive. */
const lastResponseAt = new WeakMap()
/** A firewall may have dropped a connection that has been idle for this many milliseconds. */
const suspectIdleTime = 2_000

/**
 * Returns the number of idle connections to the node of a request, if the request has no response on a connection that
 * had been idle. Otherwise, it returns 0, so that timeouts on the active connections of a busy node cause no probes.
 *
 * @type {(outgoing: import('node:http').ClientRequest & { agent?: import('node:http').Agent }, startedAt: number) => number}
 */
function countSuspectConnections({ agent, socket, reusedSocket }, startedAt) {
  if (!socket || !reusedSocket) return 0
  const idleTime = startedAt - (lastResponseAt.get(socket) ?? -Infinity)
  if (idleTime < suspectIdleTime) return 0
  // An application can replace the global agent with one that lacks these lists.
  const [poolName] = Object.entries(agent?.sockets ?? {}).find(([, sockets]) => sockets?.includes(socket)) ?? []
  return poolName ? (agent?.freeSockets?.[poolName]?.length ?? 0) : 0
}

/** The default global agent closes a connection that has been idle for this many milliseconds. */
const defaultIdleTimeout = 5_000
/** The client closes an idle connection this many milliseconds before the node does. */
const idleTimeoutMargin = 2_000

/**
 * Keeps the connection of a response for as long as the header Keep-Alive allows, as fetch does. An agent uses that
 * header only to shorten its timeout. If the application has chosen another timeout, that one stays.
 *
 * @type {(incoming: import('node:http').IncomingMessage) => void}
 */
function keepIdleConnection({ headers, socket }) {
  const seconds = Number(/^timeout=(\d{1,6})\b/.exec(`${headers['keep-alive']}`)?.[1])
  const timeout = 1_000 * seconds - idleTimeoutMargin
  if (!(timeout > defaultIdleTimeout)) return
  // The agent sets its timeout in an earlier listener of the same event.
  socket.once('free', () => {
    if (socket.timeout === defaultIdleTimeout) socket.setTimeout(timeout)
  })
}

/**
 * With these options, the fetch of Node.js does not copy the request and its body, which is slow. Some other runtimes
 * reject them.
 *
 * @type {RequestInit}
 */
const uncopiedRequest = globalThis.process?.versions?.undici ? { redirect: 'error', window: null } : {}

/**
 * Converts the error with which fetch rejects a redirect to a response, and throws any other error. The error lacks the
 * exact status.
 *
 * @type {(error: unknown) => CompleteResponse}
 */
function recoverRedirect(error) {
  if (causeOf(error).message !== 'unexpected redirect') throw error
  return { status: 300, ok: false, headers: new Headers(), text: '' }
}

/** @type {Transport} */
function sendWithFetch(url, request) {
  const controller = new AbortController()
  /** @type {ReadableStreamDefaultReader<Uint8Array<ArrayBuffer>> | undefined} */
  let reader
  const receive = async () => {
    const opened = await openWithFetch(url, request, { ...uncopiedRequest, signal: controller.signal })
    reader = opened.body?.getReader?.() // A replacement of fetch can have another kind of stream.
    const text = await (reader ? readText(reader) : opened.text())
    if (controller.signal.aborted) throw controller.signal.reason
    return { status: opened.status, ok: opened.ok, headers: opened.headers, text }
  }
  /** @type {Exchange['abort']} */
  const abort = (reason) => {
    controller.abort(reason)
    // Once the headers have arrived, garbage collection can disconnect the signal from a request that was not copied.
    reader?.cancel(reason).catch(() => {})
  }
  return { response: receive().catch(recoverRedirect), abort }
}

/** @type {(reader: ReadableStreamDefaultReader<Uint8Array<ArrayBuffer>>) => Promise<string>} */
async function readText(reader) {
  const parts = []
  for (let part = await reader.read(); !part.done; part = await reader.read()) parts.push(part.value)
  return new TextDecoder().decode(joinBytes(parts)) // A character can span two parts.
}

/**
 * Joins the parts of a response. A Blob would do the same, but is slow to create and to read.
 *
 * @type {(parts: Uint8Array[]) => Uint8Array}
 */
function joinBytes(parts) {
  const joined = new Uint8Array(parts.reduce((length, part) => length + part.length, 0))
  let offset = 0
  for (const part of parts) {
    joined.set(part, offset)
    offset += part.length
  }
  return joined
}

/**
 * Sends a request with fetch, and returns the response before its body has arrived.
 *
 * @type {(url: string, request: OutgoingRequest, options: RequestInit) => Promise<Response>}
 */
async function openWithFetch(url, request, options) {
  validateHeaders(request)
  const { method, headers, body } = request
  /** @type {RequestInit} */
  const init = { redirect: 'manual', cache: 'no-store', method, headers: new Headers(headers), ...options, ...http1Options() }
  if (body) init.body = body
  try {
    return await fetch(url, init)
  } catch (cause) {
    if (isUnknownSchemeError(cause)) throw new UnbuildableError('the address must start with http:// or https://', { cause })
    throw isConstructionError(cause, url, init) ? new UnbuildableError(String(cause), { cause }) : cause
  }
}

/**
 * Reports whether the fetch of Node.js rejected the scheme of an address. The client cannot check the scheme itself,
 * because a mock or a wrapper of fetch may support others.
 *
 * @type {(fetchError: any) => boolean}
 */
const isUnknownSchemeError = (fetchError) => fetchError?.cause?.message === 'unknown scheme'

/**
 * Reports whether fetch failed in its first step, which constructs a Request. The errors must be equal, because a wrapper
 * of fetch may have corrected the request and sent it.
 *
 * @type {(fetchError: unknown, url: string, init: RequestInit) => boolean}
 */
function isConstructionError(fetchError, url, init) {
  try {
    new Request(url, init)
    return false
  } catch (error) {
    return String(error) === String(fetchError)
  }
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

module.exports = { openWithFetch, transportNamed }
