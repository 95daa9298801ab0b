import type { Event, Problem, ProblemCode } from './api.ts'

export interface Options {
  /** The bearer token to send. */
  token?: string | undefined
  /** Milliseconds for all attempts of a call: 10,000 unless said otherwise, and what it may wait for units. */
  timeout?: number | undefined
}

/** Milliseconds that a node has for an attempt, and that its answer may be on its way. */
const attemptTime = 2_000
const slack = 500
/** A stream that brings nothing for so long is dead: nodes say something every 15 seconds. */
const silence = 45_000

/** Why a call failed. */
export class StockadeError extends Error {
  override name = 'StockadeError'
  /** The reason, for programs; undefined if no node has answered. */
  code?: ProblemCode
  /** The last answer, with more about the reason. */
  problem?: Problem
  /** It may have been done: the same call with this key tells. If false, nothing was done. */
  unknown = false
  /** The key that was sent. */
  key?: string
  /** Of the last answer, as the log of its node has it. */
  requestId?: string | undefined
}

/** A new key (UUIDv7). What was done is known by its key for 60 days unless the cluster says otherwise, what came to nothing for 15 minutes. */
export function newKey(): string {
  const time = Date.now().toString(16).padStart(12, '0')
  return `${time.slice(0, 8)}-${time.slice(8)}-7${crypto.randomUUID().slice(15)}`
}

/** Answer of a node, or the cause of there being none. */
interface Answer {
  status: number
  body?: unknown
  text?: string
  node?: string
  retryAfter?: number
  requestId?: string | undefined
  cause?: unknown
}

/** Sends requests, and repeats them by the API's rules. */
export class Client {
  #nodes: string[]
  #next = 0
  #token: string
  #timeout: number

  /** @param nodes one port of some nodes or of a load balancer, such as http://10.0.0.1:8400 or 10.0.0.1:8400 */
  constructor(nodes: string | string[], { token = '', timeout = 10_000 }: Options = {}) {
    if (![nodes].flat()[0]) throw new TypeError("a node's address is missing")
    this.#nodes = [nodes].flat().map((node) => (node.includes('://') ? node : `http://${node}`).replace(/\/$/, ''))
    this.#token = token.trim()
    this.#timeout = timeout
  }

  protected async send<T>(method: string, path: string, request: object): Promise<T> {
    const { url, headers, body, wait } = compose(method, path, request)
    const end = Date.now() + this.#timeout + wait
    for (let attempt = 0, unknown = false; ; attempt++) {
      const time = Math.max(1, Math.min(end - Date.now(), attemptTime + wait, 30_000))
      headers.set('X-Timeout-Ms', `${time}`)
      const answer = await this.#exchange(url, time, { method, headers, ...(body && { body }) })
      if ('body' in answer) return answer.body as T
      const later = answer.status === 429 || answer.status === 503
      const nothingDone = (later && typeof failure(answer).code === 'string') || unsent(answer.cause) // a proxy may have passed it on
      const refused = answer.status > 0 && answer.status < 500 && !later
      unknown ||= !nothingDone && method !== 'GET'
      const pause = answer.retryAfter ? answer.retryAfter * (1000 + Math.random() * 500) : backoff(attempt)
      if (refused || Date.now() + pause > end) {
        throw failure(answer, { unknown: unknown && !refused, key: headers.get('Idempotency-Key') ?? undefined })
      }
      this.#next++
      await sleep(pause)
    }
  }

  async #exchange(url: string, time: number, init: RequestInit): Promise<Answer> {
    const node = this.#node()
    try {
      const answer = await this.#fetch(url, { ...init, signal: AbortSignal.timeout(time + slack) })
      const text = await answer.text()
      if (answer.ok) return { status: answer.status, body: text ? JSON.parse(text) : undefined }
      return { status: answer.status, text, retryAfter: Number(answer.headers.get('Retry-After')), requestId: answer.headers.get('Request-Id') ?? undefined }
    } catch (cause) {
      if (cause instanceof Error && 'digest' in cause) throw cause // Next.js tells so that a page can't be made at the build
      return { status: 0, node, cause }
    }
  }

  #fetch(url: string, init: RequestInit): Promise<Response> {
    const headers = new Headers(init.headers)
    if (this.#token) headers.set('Authorization', `Bearer ${this.#token}`)
    return fetch(this.#node() + url, { ...init, headers, redirect: 'manual', cache: 'no-store' })
  }

  /** The node whose turn it is. */
  #node(): string {
    return this.#nodes[this.#next % this.#nodes.length] ?? ''
  }

  /** Reads a stream, and goes on behind its last cursor when a node fails. */
  protected async *follow<T extends { cursor?: string }>(method: string, path: string, request: { after?: string }): AsyncGenerator<T> {
    let after = request.after
    for (let failures = 0, began = false; ; failures++) {
      const node = this.#node()
      try {
        for await (const event of this.#stream<T>(compose(method, path, { ...request, after }).url)) {
          began = true
          failures = 0
          yield event
          after = event.cursor ?? after
        }
      } catch (error) {
        const refused = error instanceof StockadeError && error.problem && error.problem.status < 500
        if (refused || (!began && failures + 1 >= this.#nodes.length)) {
          throw error instanceof StockadeError ? error : failure({ status: 0, node, cause: error })
        }
      }
      this.#next++
      await sleep(backoff(failures))
    }
  }

  async *#stream<T>(url: string): AsyncGenerator<T> {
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

const headerFields = { key: 'Idempotency-Key', if_match: 'If-Match', if_none_match: 'If-None-Match' }

/** Puts what a request was given where it belongs: into the path, headers, and the query or the body. */
function compose(method: string, path: string, request: object) {
  const rest: Record<string, string> = JSON.parse(JSON.stringify(request)) // without what is undefined
  const take = (name: string) => {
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

/** Writes a part of a path. Names of SKUs that proxies would change are in base64url. */
function segment(name: string, value: string): string {
  if (name === 'sku' && !/^(?!\.+$)[\w.:-]+$/.test(value)) {
    const binary = String.fromCharCode(...new TextEncoder().encode(value))
    return `~${btoa(binary).replaceAll('+', '-').replaceAll('/', '_')}`
  }
  if (/^\.+$/.test(value)) throw new TypeError(`${name} can't be ${value}`) // it would lead to another path
  return encodeURIComponent(value)
}

function failure({ status, text = '', node, cause, requestId }: Answer, fields: Partial<StockadeError> = {}): StockadeError {
  let problem: Problem | undefined
  try {
    problem = JSON.parse(text)
  } catch {
    // It comes from a proxy, or there is none.
  }
  const reason = problem?.code ? `${problem.code}: ${problem.detail}` : status ? `status ${status}: ${text.slice(0, 200)}` : `no answer from ${node}: ${why(cause)}`
  const again = fields.unknown && fields.key ? `; it may have been done: repeat it with the key ${fields.key}` : ''
  return Object.assign(new StockadeError(reason + again, { cause }), { code: problem?.code, problem, requestId, ...fields })
}

/** The reason for no answer: fetch itself only says that it failed. */
function why(error: unknown): string {
  const { cause } = (error ?? {}) as { cause?: { message?: string; code?: string } }
  return cause?.message || cause?.code || String(error)
}

/** Tells whether there was no connection, as far as the platform says. */
function unsent(error: unknown): boolean {
  const { cause } = (error ?? {}) as { cause?: { code?: string } }
  return /^(ECONNREFUSED|EHOSTUNREACH|ENOTFOUND|EAI_AGAIN|UND_ERR_CONNECT_TIMEOUT)$/.test(cause?.code ?? '')
}

const backoff = (attempt: number) => Math.random() * Math.min(1000, 20 * 2 ** attempt)
const sleep = (time: number) => new Promise((resolve) => setTimeout(resolve, time))

/**
 * The event that a webhook got; an error if it is not signed with the secret, or older than five minutes.
 *
 * @param secret as in the file of secrets: whsec_…
 * @param headers of the request
 * @param body as it came, before anybody has parsed it
 */
export async function webhookEvent(secret: string, headers: Headers | Record<string, string | string[] | undefined>, body: string | Uint8Array): Promise<Event> {
  const key = await keyOf(secret)
  if (typeof body !== 'string' && !ArrayBuffer.isView(body)) throw new StockadeError('the body of the webhook was parsed already: give it as it came')
  const text = typeof body === 'string' ? body : new TextDecoder().decode(body)
  const given = new Headers(headers as HeadersInit)
  const [id, time, signatures] = ['id', 'timestamp', 'signature'].map((name) => given.get(`webhook-${name}`))
  if (!id || !time || !signatures) throw new StockadeError('the webhook lacks one of the headers webhook-id, webhook-timestamp and webhook-signature')
  const signed = new TextEncoder().encode(`${id}.${time}.${text}`)
  for (const [, code = ''] of signatures.matchAll(/(?:^| )v1,([A-Za-z0-9+/]{43}=)/g)) {
    if (!(await crypto.subtle.verify('HMAC', key, bytes(code), signed))) continue
    if (Math.abs(Date.now() / 1000 - Number(time)) < 300) return JSON.parse(text)
    throw new StockadeError('the webhook is older than five minutes, or a clock is wrong')
  }
  throw new StockadeError('the webhook is not signed with this secret, or its body was changed')
}

/** A secret, for the file of `stockade events --secrets` and for webhookEvent. */
export function newWebhookSecret(): string {
  return `whsec_${base64(crypto.getRandomValues(new Uint8Array(32)))}`
}

/** The headers with which a body would be posted now, for your tests. */
export async function signWebhook(secret: string, body: string): Promise<Record<string, string>> {
  const [id, time] = [newKey(), `${Math.floor(Date.now() / 1000)}`]
  const code = await crypto.subtle.sign('HMAC', await keyOf(secret), new TextEncoder().encode(`${id}.${time}.${body}`))
  return { 'webhook-id': id, 'webhook-timestamp': time, 'webhook-signature': `v1,${base64(new Uint8Array(code))}` }
}

const keyOf = (secret: string) => crypto.subtle.importKey('raw', secretOf(secret), { name: 'HMAC', hash: 'SHA-256' }, false, ['sign', 'verify'])
const base64 = (data: Uint8Array) => btoa(String.fromCharCode(...data))

function secretOf(text: string) {
  try {
    const secret = bytes(text.trim().replace('whsec_', ''))
    if (secret.length >= 24) return secret // everybody could sign with an empty one
  } catch {} // it is no text, or not in base64
  throw new StockadeError('the secret of webhooks is whsec_ and at least 24 bytes in base64; this is none')
}

const bytes = (text: string) => Uint8Array.from(atob(text), (character) => character.charCodeAt(0))
