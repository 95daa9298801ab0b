// Tests the queues of the client in virtual time, with a stub for fetch. To run the tests: node queue.test.mjs
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { test } from 'node:test'
import { setImmediate as settle } from 'node:timers/promises'
import { loadClient } from './load-client.mjs'

/** @typedef {import('./stockade.cjs').Stockade} Stockade */
let { Stockade } = loadClient()

/**
 * @typedef {object} HeldRequest
 * @property {string} url
 * @property {RequestInit} init
 * @property {string | null} timeout The value of X-Timeout-Ms.
 * @property {(body: object, status?: number, headers?: Record<string, string>) => void} respond
 */

const reservation = { id: 'r-1', status: 'canceled' }
const availability = { sku: 'demo', status: 'on_sale', available: 1 }
const soldOut = { status: 409, code: 'insufficient-stock', kind: 'rejected', detail: 'a test' }

// Deno defines some globals with getters, which cannot be mocked.
for (const name of ['setTimeout', 'clearTimeout', 'setInterval', 'clearInterval', 'fetch']) {
  Object.defineProperty(globalThis, name, { value: Reflect.get(globalThis, name), writable: true, configurable: true })
}

/** Replaces the clocks, the timers and fetch. No attempt times out, and the test responds to each request. */
class Runtime {
  /** @type {HeldRequest[]} */
  requests = []
  #now = 0
  /** @type {Set<() => void>} */
  intervals = new Set()
  /** @type {Set<{ delay: number, fire: () => void }>} Only leaveFrozenNode and fire run these timers. */
  #timeouts = new Set()

  /** @param {import('node:test').TestContext} context */
  constructor({ mock }) {
    Stockade = loadClient().Stockade // On Bun, the waits that earlier tests left open would count toward the limit of the process.
    mock.method(Date, 'now', () => this.#now)
    mock.method(performance, 'now', () => this.#now)
    mock.method(globalThis, 'setTimeout', (/** @type {(value: unknown) => void} */ callback, delay = 0, value = undefined) => {
      const timeout = { delay, fire: () => callback(value) }
      this.#timeouts.add(timeout)
      return timeout
    })
    mock.method(globalThis, 'clearTimeout', (/** @type {never} */ timeout) => this.#timeouts.delete(timeout))
    mock.method(globalThis, 'setInterval', (/** @type {() => void} */ callback) => {
      this.intervals.add(callback)
      return callback
    })
    mock.method(globalThis, 'clearInterval', (/** @type {() => void} */ callback) => this.intervals.delete(callback))
    mock.method(globalThis, 'fetch', this.#hold.bind(this))
  }

  /** @type {(url: string, init: RequestInit) => Promise<Response>} */
  #hold(url, init) {
    return new Promise((resolve, reject) => {
      init.signal?.addEventListener('abort', () => reject(init.signal?.reason))
      const timeout = /** @type {Headers} */ (init.headers).get('X-Timeout-Ms') // Wrappers of fetch rely on that type.
      this.requests.push({ url, init, timeout, respond: (body, status = 200, headers = {}) => resolve(Response.json(body, { status, headers })) })
    })
  }

  /**
   * Lets time pass in one turn of the event loop, so that each periodic timer fires only once.
   *
   * @type {(milliseconds: number) => Promise<void>}
   */
  async turn(milliseconds) {
    this.#now += milliseconds
    for (const callback of [...this.intervals]) callback()
    await settle()
  }

  /**
   * Lets time pass in punctual turns.
   *
   * @type {(milliseconds: number) => Promise<void>}
   */
  async pass(milliseconds) {
    for (let passed = 0; passed < milliseconds; passed += 20) await this.turn(20)
  }

  /**
   * Runs the oldest timer that has the given delay.
   *
   * @type {(delay: number) => Promise<void>}
   */
  async fire(delay) {
    const timeout = [...this.#timeouts].find((candidate) => candidate.delay === delay)
    assert.ok(timeout, `no timer has a delay of ${delay} ms`)
    this.#timeouts.delete(timeout)
    timeout.fire()
    await settle()
  }

  /**
   * Responds to requests, and lets the client send the next ones.
   *
   * @type {(requests: HeldRequest[], body: object, status?: number, headers?: Record<string, string>) => Promise<void>}
   */
  async respond(requests, body, status, headers) {
    for (const request of requests) request.respond(body, status, headers)
    for (let count = 0; count < 3; count++) await settle()
  }

  /**
   * Removes the requests whose URL contains a text, and returns them.
   *
   * @type {(text: string) => HeldRequest[]}
   */
  take(text) {
    const taken = this.requests.filter(({ url }) => url.includes(text))
    this.requests = this.requests.filter((request) => !taken.includes(request))
    return taken
  }

  /**
   * Lets time pass, and then runs a check in which only healthy.invalid responds, and the pauses before the retries.
   *
   * @type {(milliseconds: number) => Promise<void>}
   */
  async leaveFrozenNode(milliseconds) {
    const maxProbeDelay = 250
    await settle()
    this.#now += milliseconds
    for (let step = 0; step < 6; step++) {
      for (const timeout of [...this.#timeouts]) {
        if (timeout.delay <= maxProbeDelay && this.#timeouts.delete(timeout)) timeout.fire()
      }
      for (const probe of this.take('healthy.invalid/problems')) probe.respond({})
      await settle()
      if (this.requests.some(({ url }) => url.includes('healthy.invalid/v1'))) return
    }
  }

  /**
   * Starts two calls of a new client in one batch.
   *
   * @type {(timeout: number) => Promise<{ batch: HeldRequest, calls: Promise<unknown>[] }>}
   */
  async startBatch(timeout) {
    const client = new Stockade('stockade.invalid', { timeout })
    const first = client.cancel('r-1') // A client sends no batch before its first response.
    await settle()
    this.requests.pop()?.respond(reservation)
    await first
    const calls = [client.cancel('r-1'), client.cancel('r-1')]
    await settle()
    const batch = this.requests.pop()
    assert.ok(batch, 'the client sent no request')
    assert.match(batch.url, /batch$/)
    return { batch, calls }
  }
}

test('a batch without a response gives up its slot after 100 ms', async (context) => {
  const runtime = new Runtime(context)
  const client = new Stockade('stockade.invalid')
  for (let count = 0; count < 4; count++) void client.cancel('r-1')
  await settle()
  await runtime.pass(80)
  assert.equal(runtime.requests.length, 2, 'the number of requests after 80 ms')
  await runtime.pass(20)
  assert.equal(runtime.requests.length, 4, 'the number of requests after 100 ms')
  assert.equal(runtime.intervals.size, 0, 'the number of timers after the queue has emptied')
})

test('a batch of calls without a time limit gets the usual attempt timeout', async (context) => {
  const { batch } = await new Runtime(context).startBatch(Infinity)
  assert.equal(batch.timeout, '2000')
})

test('a call is not resent alone after its deadline', async (context) => {
  const runtime = new Runtime(context)
  const { batch, calls } = await runtime.startBatch(1_000)
  await runtime.turn(1_000)
  context.mock.method(globalThis, 'fetch', () => Promise.resolve(Response.json(reservation)))
  const invalid = { status: 400, problem: { status: 400, code: 'invalid-request', detail: 'a test' } }
  const truncated = { status: 200, reservation: { ...reservation, truncated: true } }
  batch.respond({ results: [invalid, truncated] })
  await Promise.all([
    assert.rejects(async () => calls[0], { message: /timed out/, unknown: false }),
    assert.rejects(async () => calls[1], { message: /timed out/, unknown: true }),
  ])
})

test('a confirmation does not wait behind reads', async (context) => {
  const runtime = new Runtime(context)
  const client = new Stockade('stockade.invalid', { batch: false })
  for (let count = 0; count < 200; count++) void client.availability('demo')
  void client.confirm('r-1')
  await settle()
  assert.ok(runtime.requests.some(({ url }) => url.endsWith('/confirm')), 'the confirmation was not sent')
})

test('a queued reservation is sent only if it has enough time left for a response', async (context) => {
  const runtime = new Runtime(context)
  const client = new Stockade('stockade.invalid')
  const reserve = () => client.reserve({ sku: 'demo', quantity: 1 }).then(() => 'reserved', ({ kind }) => kind)
  const calls = Array.from({ length: 18 }, reserve)
  await settle()
  await runtime.pass(7_000)
  await runtime.respond(runtime.requests.splice(0, 1), { status: 401, code: 'unauthorized', detail: 'a test' }, 401) // It allows no batches.
  assert.equal(runtime.requests.length, 16, 'the number of requests with three seconds left')
  await runtime.turn(2_000)
  await runtime.respond(runtime.requests, reservation, 201)
  assert.deepEqual(await Promise.all(calls), ['invalid', ...Array(16).fill('reserved'), 'temporary'])
})

test('the time lost on a frozen node does not shorten the wait of queued calls', async (context) => {
  const runtime = new Runtime(context)
  const client = new Stockade(['frozen.invalid', 'healthy.invalid'], { timeout: 2_000 })
  for (let count = 0; count < 30; count++) client.reserve({ sku: 'demo', quantity: 1 }).catch(assert.ifError)
  await runtime.leaveFrozenNode(1_200)
  await runtime.turn(500)
  await runtime.respond(runtime.take('healthy.invalid/v1'), reservation, 201)
  assert.equal(runtime.take('/batch').length, 1, 'the number of batches with 300 ms left')
})

test('a queued retry can use the extra time that follows a frozen node', async (context) => {
  const runtime = new Runtime(context)
  const client = new Stockade(['frozen.invalid', 'healthy.invalid'], { timeout: 1_000 })
  for (let count = 0; count < 8; count++) client.availability(`sku-${count}`).catch(assert.ifError)
  await runtime.pass(40)
  await runtime.leaveFrozenNode(1_000)
  await runtime.pass(40)
  assert.equal(runtime.take('healthy.invalid/v1').length, 8, 'the number of retries')
})

test('a lane opens eight connections at a time, each of which counts for a second', async (context) => {
  const runtime = new Runtime(context)
  const client = new Stockade('https://stockade.invalid')
  for (let count = 0; count < 500; count++) void client.availability(`sku-${count}`)
  await runtime.pass(900)
  assert.equal(runtime.requests.length, 8, 'the number of requests without any response')
  await runtime.pass(200)
  assert.equal(runtime.requests.length, 16, 'the number of requests after a second')
  const counts = []
  for (let round = 0; round < 7; round++) {
    await runtime.respond(runtime.take('/availability'), availability)
    counts.push(runtime.requests.length)
  }
  assert.deepEqual(counts, [24, 32, 40, 48, 56, 64, 64], 'the number of requests after each round of responses')
})

test('a lane opens no more connections while a busy node responds on its open ones', async (context) => {
  const runtime = new Runtime(context)
  const client = new Stockade('https://stockade.invalid')
  for (let count = 0; count < 100; count++) void client.availability(`sku-${count}`)
  for (let round = 0; round < 4; round++) {
    await runtime.pass(500)
    await runtime.respond(runtime.requests.splice(-1), availability)
  }
  const inFlight = runtime.requests.length
  assert.ok(inFlight <= 12, `${inFlight} requests are in flight, want at most eight and one for each response`)
})

test('stuck connections do not block confirmations while reads get responses', async (context) => {
  const runtime = new Runtime(context)
  const client = new Stockade('https://stockade.invalid', { batch: false })
  for (let count = 0; count < 100; count++) void client.availability('demo')
  for (let count = 0; count < 9; count++) void client.confirm('r-1')
  await settle()
  for (let round = 0; round < 4; round++) {
    await runtime.respond(runtime.take('/availability').slice(0, 1), availability)
    await runtime.pass(500)
  }
  assert.equal(runtime.take('/confirm').length, 9)
})

test('at most 512 reservations are in flight, and a late batch counts as at most 256', async (context) => {
  const runtime = new Runtime(context)
  const client = await batchingClient(runtime)
  const sizes = () => runtime.requests.map((request) => bodyOf(request).reservations.length)
  for (let count = 0; count < 2_000; count++) void client.reserve({ sku: 'demo', quantity: 1 })
  await settle()
  await runtime.pass(80)
  assert.deepEqual(sizes(), [512], 'the batches after 80 ms')
  await runtime.pass(1_000)
  assert.deepEqual(sizes(), [512, 256], 'the batches without any response')
  await runtime.respond(runtime.requests.splice(1), { results: Array(256).fill({ status: 201, reservation }) })
  assert.deepEqual(sizes(), [512, 256], 'the batches after the second one has ended')
  await runtime.respond(runtime.requests.splice(0, 1), { results: Array(512).fill({ status: 201, reservation }) })
  assert.deepEqual(sizes(), [256, 256], 'the batches after the late response')
})

test('a full batch of the largest items fits into a request', async (context) => {
  const runtime = new Runtime(context)
  const client = await batchingClient(runtime)
  const maxItemBytes = 7 * 1024
  const change = (/** @type {number} */ bytes) => {
    const reference = 'x'.repeat(bytes - JSON.stringify({ id: 'r-1', reference: '' }).length)
    return client.change({ id: 'r-1', reference, key: '\\'.repeat(128), if_match: `"${'9'.repeat(15)}"` })
  }
  void change(maxItemBytes + 1)
  for (let count = 0; count < 512; count++) void change(maxItemBytes)
  await settle()
  const [batch] = runtime.take('/batch')
  assert.deepEqual([bodyOf(batch).actions.length, runtime.requests.length], [512, 1], 'the numbers of batched and single calls')
  assert.ok(batch.init.body.length <= 4 * 1024 * 1024, `the batch has ${batch.init.body.length} bytes, want at most 4 MiB`)
})

test('callers in a closed loop fill their batches', async (context) => {
  const runtime = new Runtime(context)
  const client = new Stockade('stockade.invalid')
  const first = client.cancel('r-1') // The first response enables batching.
  await settle()
  await runtime.respond(runtime.requests.splice(0), reservation)
  await first

  const callers = 200
  const checkouts = 3
  const loops = Array.from({ length: callers }, async () => {
    for (let count = 0; count < checkouts; count++) {
      const { id } = await client.reserve({ sku: 'demo', quantity: 1 })
      await client.confirm(id)
    }
  })
  await settle()
  for (let step = 0; step < 2 * checkouts; step++) {
    const requests = runtime.requests.splice(0)
    const bodies = requests.map(({ init }) => JSON.parse(`${init.body}`))
    const sizes = bodies.map(({ reservations, actions }) => (reservations ?? actions)?.length ?? 1)
    assert.deepEqual(sizes, [callers], `step ${step} has requests of ${sizes.join(' and ')} calls, want one batch of all callers`)
    await runtime.respond(requests, { results: Array(callers).fill({ status: 200, reservation }) })
  }
  await Promise.all(loops)
})

test('the successful and the rejected callers of a batch share their next batch', async (context) => {
  const runtime = new Runtime(context)
  const client = await batchingClient(runtime)
  const results = [{ status: 409, problem: soldOut }, { status: 201, reservation }]
  const reserveTwice = async () => {
    try {
      await client.reserve({ sku: 'demo', quantity: 1 })
    } catch (error) {
      assert.equal(error.kind, 'rejected')
    }
    await client.reserve({ sku: 'demo', quantity: 1 })
  }
  for (let count = 0; count < 4; count++) void reserveTwice()
  await settle()
  await runtime.respond(runtime.take('/batch'), { results: [...results, ...results] })
  assert.deepEqual(runtime.requests.map((request) => bodyOf(request).reservations?.length ?? 1), [4], 'the sizes of the next requests')
})

test('a crowd for tokens and the waitlist delays neither a read nor a confirmation', async (context) => {
  const runtime = new Runtime(context)
  const client = new Stockade('stockade.invalid')
  for (let count = 0; count < 200; count++) {
    void client.createPurchaseToken({ sku: 'demo', buyer_id: `buyer-${count}` })
    void client.joinWaitlist({ sku: 'demo', buyer_id: `buyer-${count}`, quantity: 1 })
  }
  void client.availability('demo')
  void client.confirm('r-1', { key: 'this key rules out a batch' })
  await settle()
  assert.deepEqual([runtime.take('/availability').length, runtime.take('/confirm').length], [1, 1])
})

/**
 * Returns a client that sends batches, and whose lane for waits has no room for the next 100 ms.
 *
 * @type {(runtime: Runtime) => Promise<Stockade>}
 */
async function clientWithFullWaitLane(runtime) {
  const client = await batchingClient(runtime)
  for (let count = 0; count < 9; count++) void client.reserve({ sku: 'gone', quantity: 1, wait_ms: 5_000 })
  await settle()
  const waits = runtime.requests.splice(0).map((request) => bodyOf(request).wait_ms)
  assert.deepEqual(waits, Array(9).fill(5_000), 'the waits: one on the idle connection, and eight on new ones')
  return client
}

const bodyOf = (/** @type {HeldRequest} */ { init }) => JSON.parse(`${init.body}`)
const keyOf = (/** @type {HeldRequest} */ { init }) => new Headers(init.headers).get('Idempotency-Key')
const soldOutResults = (/** @type {number} */ count) => ({ results: Array(count).fill({ status: 409, problem: soldOut }) })

test('waits for a sold-out SKU do not delay a reservation of another SKU', async (context) => {
  const runtime = new Runtime(context)
  const client = new Stockade('stockade.invalid')
  for (let count = 0; count < 9; count++) void client.reserve({ sku: 'gone', quantity: 1, wait_ms: 5_000 })
  const call = client.reserve({ sku: 'demo', quantity: 1, wait_ms: 5_000 })
  await settle()
  const requests = runtime.requests.filter((request) => bodyOf(request).sku === 'demo')
  assert.deepEqual(requests.map(bodyOf), [{ sku: 'demo', quantity: 1 }])
  await runtime.respond(requests, reservation, 201)
  assert.deepEqual(await call, reservation)
})

test('deferred waits keep their keys, their order and their ends', async (context) => {
  const runtime = new Runtime(context)
  const client = await clientWithFullWaitLane(runtime)
  const calls = []
  for (let pair = 0; pair < 2; pair++) {
    for (let count = 0; count < 2; count++) calls.push(client.reserve({ sku: 'gone', wait_ms: 1_000 }).catch(({ code }) => code))
    await settle()
    await runtime.turn(10)
  }
  const batches = runtime.take('/batch')
  const keys = batches.flatMap((batch) => bodyOf(batch).reservations).map((item) => item.idempotency_key)
  for (const batch of batches.toReversed()) await runtime.respond([batch], soldOutResults(2))
  await runtime.turn(80)
  // The third call takes the connection that its rejection has left idle.
  const waits = runtime.requests.map((request) => [keys.indexOf(keyOf(request)), bodyOf(request).wait_ms])
  assert.deepEqual(waits, [[2, 990], [0, 900], [1, 900], [3, 910]])
  await runtime.respond(runtime.requests, soldOut, 409)
  assert.deepEqual(await Promise.all(calls), Array(4).fill('insufficient-stock'))
})

test('an invalid wait is not deferred', async (context) => {
  const runtime = new Runtime(context)
  const client = await clientWithFullWaitLane(runtime)
  const largeCart = Array(33).fill({ any_of: ['a', 'b'] })
  for (const fields of [{ wait_ms: 30_001 }, { wait_ms: '500' }, { at_least: 1 }, { lines: [{ split: true }] }, { lines: largeCart }]) {
    void client.reserve({ wait_ms: 500, ...fields })
  }
  await settle()
  assert.equal(runtime.requests.length, 0)
})

test('a wait that gets no connection in time continues in a batch, with its key', async (context) => {
  const runtime = new Runtime(context)
  const client = await clientWithFullWaitLane(runtime)
  const keys = Array.from({ length: 100 }, (_, index) => `order-${index}`)
  for (const key of keys) void client.reserve({ sku: 'demo', quantity: 1, wait_ms: 150, key })
  await settle()
  await runtime.respond(runtime.take('/batch'), soldOutResults(keys.length))
  void client.reserveBatch({ reservations: [{ sku: 'demo', quantity: 1, wait_ms: 150, idempotency_key: 'gift' }] })
  await runtime.pass(200)
  const items = runtime.take('/batch').flatMap((batch) => bodyOf(batch).reservations)
  assert.deepEqual(runtime.requests.map(keyOf), keys.slice(0, 9), 'the waits: one on the idle connection, and eight on new ones')
  items.sort((a, b) => a.idempotency_key.localeCompare(b.idempotency_key, 'en', { numeric: true }))
  assert.deepEqual(items, ['gift', ...keys.slice(9)].map((key) => ({ idempotency_key: key, sku: 'demo', quantity: 1 })))
})

test('reads share the next request, and never one that was sent before they began', async (context) => {
  const runtime = new Runtime(context)
  const client = new Stockade('stockade.invalid')
  const first = client.availability('demo')
  await settle()
  const later = [client.availability('demo'), client.availability('demo')]
  void client.availability('demo', { consistency: 'strong' })
  await settle()
  assert.equal(runtime.take('strong').length, 1, 'the number of requests with another query')
  assert.equal(runtime.requests.length, 1, 'the number of requests before the first response')
  await runtime.respond(runtime.take('/availability'), availability)
  assert.equal(runtime.requests.length, 1, 'the number of requests after the first response')
  await runtime.respond(runtime.take('/availability'), { ...availability, available: 0, nested: {} })
  const results = await Promise.all([first, ...later])
  assert.deepEqual(results.map(({ available }) => available), [1, 0, 0])
  assert.notEqual(results[1].nested, results[2].nested, 'two calls have the same result object')
})

/**
 * Returns a client that has had its first response, and so sends batches.
 *
 * @type {(runtime: Runtime, nodes?: string[], headers?: Record<string, string>) => Promise<Stockade>}
 */
async function batchingClient(runtime, nodes = ['stockade.invalid'], headers = {}) {
  const client = new Stockade(nodes)
  void client.cancel('r-1')
  await settle()
  await runtime.respond(runtime.take('/cancel'), reservation, 200, headers)
  return client
}

const pathNotFound = { status: 404, code: 'path-not-found', detail: 'a test' }

/** @type {(client: Stockade, count: number) => Promise<unknown>[]} */
const readTurns = (client, count) => Array.from({ length: count }, (_, index) => client.availability('demo', { buyer_id: `buyer-${index}` }))

test('only a plain read for a buyer joins a batch of turns', async (context) => {
  const runtime = new Runtime(context)
  const client = await batchingClient(runtime)
  const { signal } = new AbortController()
  for (const fields of [{}, { buyer_id: '' }, { buyer_id: 7 }, { buyer_id: 'ann', consistency: 'strong' }, { buyer_id: 'ann', signal }]) {
    void client.availability('demo', fields)
  }
  void client.availability('~a/b', { buyer_id: 'ann', consistency: undefined })
  void client.availability('demo', { buyer_id: 'bob' })
  await settle()
  assert.equal(runtime.take('/availability').length, 5, 'the number of single requests')
  assert.deepEqual(runtime.requests.map(bodyOf), [{ turns: [{ sku: '~a/b', buyer_id: 'ann' }, { sku: 'demo', buyer_id: 'bob' }] }])
})

test('a lone turn or token request has no trace of a batch', async (context) => {
  const runtime = new Runtime(context)
  const client = await batchingClient(runtime)
  void client.availability('demo', { buyer_id: 'ann' })
  void client.createPurchaseToken({ sku: 'demo' })
  await settle()
  assert.deepEqual(runtime.requests.map((request) => [request.url, request.init.body, keyOf(request)]), [
    ['http://stockade.invalid/v1/skus/demo/availability?buyer_id=ann', undefined, null],
    ['http://stockade.invalid/v1/tokens', '{"sku":"demo"}', null],
  ])
})

test('batches of turns and tokens ignore the preferred node', async (context) => {
  const runtime = new Runtime(context)
  const client = await batchingClient(runtime, ['first.invalid:1', 'leader.invalid:1'], { 'X-Preferred-Node': 'leader.invalid:1' })
  readTurns(client, 2)
  for (let count = 0; count < 2; count++) {
    void client.createPurchaseToken({ sku: 'demo' })
    void client.cancel('r-1')
  }
  await settle()
  assert.deepEqual(runtime.requests.map(({ url }) => url), [
    'http://first.invalid:1/v1/turns/batch',
    'http://first.invalid:1/v1/tokens/batch',
    'http://leader.invalid:1/v1/actions/batch',
  ])
})

test('a rejected batch of reads leaves no outcome unknown', async (context) => {
  const runtime = new Runtime(context)
  const calls = readTurns(await batchingClient(runtime), 2).map((call) => assert.rejects(call, { unknown: false }))
  await settle()
  await runtime.turn(10_000) // No time is left for a request of their own.
  await runtime.respond(runtime.take('/turns/batch'), {}, 413)
  await Promise.all(calls)
})

test('a missing route affects neither other routes nor the size of batches, and is tried again after a minute', async (context) => {
  const runtime = new Runtime(context)
  const client = await batchingClient(runtime, undefined, { 'RateLimit-Policy': '"requests";q=8' })
  readTurns(client, 2)
  await settle()
  await runtime.respond(runtime.take('/turns/batch'), pathNotFound, 404, { 'Content-Type': 'application/problem+json' })
  for (let count = 0; count < 4; count++) void client.cancel('r-1')
  await settle()
  assert.deepEqual(runtime.take('/actions/batch').map((batch) => bodyOf(batch).actions.length), [2, 2])
  await runtime.respond(runtime.take('/availability'), availability)
  for (const [milliseconds, want] of [[59_000, 0], [1_000, 1]]) {
    await runtime.turn(milliseconds)
    readTurns(client, 2)
    await settle()
    assert.equal(runtime.take('/turns/batch').length, want, 'the number of batches')
  }
})

test('each buyer reads their own turn from a node without batches of turns', async (context) => {
  const runtime = new Runtime(context)
  const client = await batchingClient(runtime)
  const buyers = ['ann', 'ann&x=1', 'ann+b', 'ann b', 'ann', 'ann b']
  const calls = [client.availability('demo'), ...buyers.map((buyer_id) => client.availability('demo', { buyer_id }))]
  await settle()
  await runtime.respond(runtime.take('/turns/batch'), pathNotFound, 404)
  assert.equal(runtime.requests.length, 5, 'the number of requests, one for each URL')
  while (runtime.requests.length > 0) {
    const requests = runtime.requests.splice(0, 1)
    const buyer = new URL(requests[0].url).searchParams.get('buyer_id')
    await runtime.respond(requests, { ...availability, opens_at: buyer ?? 'start' })
  }
  assert.deepEqual((await Promise.all(calls)).map(({ opens_at }) => opens_at), ['start', ...buyers])
})

for (const [timeout, holdTime] of [[10_000, 100], [300, 30]]) {
  test(`a read with a timeout of ${timeout} ms waits ${holdTime} ms for a slow request`, async (context) => {
    const runtime = new Runtime(context)
    const client = new Stockade('stockade.invalid', { timeout })
    void client.availability('demo')
    await settle()
    void client.availability('demo')
    await runtime.fire(holdTime)
    assert.equal(runtime.requests.length, 2)
  })
}

test('the calls of a shared read are aborted and fail separately', async (context) => {
  const runtime = new Runtime(context)
  const client = new Stockade('stockade.invalid')
  const buyer = new AbortController()
  const calls = [buyer.signal, undefined, undefined].map((signal) => client.availability('demo', { signal }).catch((error) => error))
  await settle()
  assert.equal(runtime.requests.length, 1)
  buyer.abort()
  assert.equal((await calls[0]).cause, buyer.signal.reason)
  await runtime.respond(runtime.requests, { status: 404, code: 'sku-not-found', detail: 'a test' }, 404)
  const [, second, third] = await Promise.all(calls)
  assert.deepEqual([second.code, third.code], ['sku-not-found', 'sku-not-found'])
  assert.notEqual(second.problem, third.problem)
})

test('a shared read outlasts the deadline of its oldest call', async (context) => {
  const runtime = new Runtime(context)
  const client = new Stockade('stockade.invalid', { timeout: 1_000 })
  for (let count = 0; count < 8; count++) void client.getReservation(`r-${count}`)
  const slow = await settle().then(() => runtime.take('/reservations'))
  const oldest = assert.rejects(client.availability('demo'), { kind: 'temporary', message: /timed out/ })
  await runtime.turn(900)
  const newest = client.availability('demo')
  await runtime.respond(slow, reservation)
  assert.deepEqual(runtime.requests.map(({ timeout }) => timeout), ['1000'])
  await runtime.turn(600)
  await runtime.fire(1_500)
  await oldest
  await runtime.respond(runtime.requests, availability)
  assert.deepEqual(await newest, availability)
})

test('an overloaded queue does not drop a read that has just joined an older one', async (context) => {
  const runtime = new Runtime(context)
  const client = new Stockade('stockade.invalid', { timeout: 1_000 })
  for (let count = 0; count < 20; count++) client.getReservation(`r-${count}`).catch(() => {})
  await settle()
  await runtime.pass(500)
  client.availability('demo').catch(() => {})
  await runtime.pass(280)
  await runtime.respond(runtime.requests.splice(0, 1), reservation) // After this slow response, the oldest reads lack time.
  const newest = client.availability('demo').catch((error) => error)
  await runtime.pass(40)
  await runtime.respond(runtime.take('/reservations'), reservation)
  await runtime.respond(runtime.take('/availability'), availability)
  assert.deepEqual(await newest, availability)
})

test('a read that uses POST has no unknown outcome', async (context) => {
  const runtime = new Runtime(context)
  const call = new Stockade('stockade.invalid').createPurchaseToken({ sku: 'demo', buyer_id: 'ann' })
  await settle()
  runtime.requests[0]?.respond({}, 404) // A proxy's error leaves the outcome of a write unknown.
  await assert.rejects(call, { unknown: false })
})

test('reads share no request if batching is off', async (context) => {
  const runtime = new Runtime(context)
  const client = new Stockade('stockade.invalid', { batch: false })
  for (let count = 0; count < 3; count++) void client.availability('demo')
  await settle()
  assert.equal(runtime.requests.length, 3)
})

test('randomStart starts at a random address, and the default at the first', async (context) => {
  const runtime = new Runtime(context)
  context.mock.method(Math, 'random', () => 0.99)
  for (const randomStart of [undefined, true]) void new Stockade(['a.invalid', 'b.invalid', 'c.invalid'], { randomStart }).cancel('r-1')
  await settle()
  assert.deepEqual(runtime.requests.map(({ url }) => new URL(url).host), ['a.invalid', 'c.invalid'])
})

test('no timer can end a stream while its consumer processes an event', async ({ mock }) => {
  const timers = new Set()
  mock.method(globalThis, 'setTimeout', (/** @type {() => void} */ callback) => {
    timers.add(callback)
    return callback
  })
  mock.method(globalThis, 'clearTimeout', (/** @type {() => void} */ callback) => timers.delete(callback))
  mock.method(globalThis, 'fetch', () => Promise.resolve(new Response('{"cursor":"c1"}\n')))
  const events = new Stockade('stockade.invalid').events()
  await events.next()
  assert.equal(timers.size, 0, 'the number of timers')
})

test('the problems of a batch are decoded once', async (context) => {
  const { batch, calls } = await new Runtime(context).startBatch(1_000)
  const parse = context.mock.method(JSON, 'parse')
  batch.respond({ results: calls.map(() => ({ status: 409, problem: soldOut })) })
  const errors = await Promise.all(calls.map((call) => call.catch((error) => error)))
  assert.equal(parse.mock.callCount(), 1, 'the number of parsed documents')
  assert.deepEqual(errors.map(({ problem }) => problem), [soldOut, soldOut])
})

const stackFrame = /\n +at /

test('only a rejection has no stack frames', async (context) => {
  const { batch, calls } = await new Runtime(context).startBatch(1_000)
  const limit = Error.stackTraceLimit
  const forbidden = { status: 403, code: 'forbidden', kind: 'invalid', detail: 'a test' }
  batch.respond({ results: [soldOut, forbidden].map((problem) => ({ status: problem.status, problem })) })
  const [rejected, invalid] = await Promise.all(calls.map((call) => call.catch((error) => error)))
  assert.ok(rejected instanceof Error, 'the rejection is not an Error')
  assert.match(rejected.stack, /insufficient-stock: a test/)
  assert.equal(stackFrame.test(rejected.stack), 'Bun' in globalThis, 'whether the rejection has frames')
  assert.match(invalid.stack, stackFrame)
  assert.equal(Error.stackTraceLimit, limit, 'the limit for other errors')
})

test('a call is rejected as usual if Error is frozen', async () => {
  const globals = {
    Error: Object.freeze(class extends Error {
      static stackTraceLimit = 10
    }),
    fetch: async () => Response.json(soldOut, { status: 409 }),
  }
  const { Stockade } = loadClient({ globals })
  await assert.rejects(new Stockade('stockade.invalid').reserve({ sku: 'demo' }), { kind: 'rejected', problem: soldOut, stack: stackFrame })
})

test('a character can span the parts of a response', async ({ mock }) => {
  const body = { ...reservation, reference: 'größe-€-🎁' }
  const start = (/** @type {ReadableStreamDefaultController} */ controller) => {
    for (const byte of new TextEncoder().encode(JSON.stringify(body))) controller.enqueue(Uint8Array.of(byte))
    controller.close()
  }
  mock.method(globalThis, 'fetch', async () => new Response(new ReadableStream({ start })))
  assert.deepEqual(await new Stockade('stockade.invalid').cancel('r-1'), body)
})

test('loading the client requests no random values, which edge runtimes forbid', ({ mock }) => {
  const getRandomValues = mock.fn((/** @type {Uint8Array} */ bytes) => crypto.getRandomValues(bytes))
  const { Stockade, newKey } = loadClient({ globals: { crypto: { getRandomValues } } })
  new Stockade('stockade.invalid')
  assert.equal(getRandomValues.mock.callCount(), 0, 'the number of requests before the first key')
  newKey()
  assert.equal(getRandomValues.mock.callCount(), 1, 'the number of requests after the first key')
})

test('keys are distinct UUIDs of version 7, also within a millisecond', ({ mock }) => {
  const { newKey } = loadClient()
  for (const [time, prefix] of [[0x0123456789ab, '01234567-89ab'], [0xf, '00000000-000f']]) {
    const now = mock.method(Date, 'now', () => time)
    const keys = Array.from({ length: 3_000 }, newKey) // They need several pools of random bytes.
    now.mock.restore()
    for (const key of keys) assert.match(key, new RegExp(`^${prefix}-7[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$`))
    assert.equal(new Set(keys).size, keys.length, 'the number of distinct keys')
    const digitsByPosition = Array.from(keys[0], (_, position) => new Set(keys.map((key) => key[position])).size)
    assert.equal(digitsByPosition.reduce((bits, digits) => bits + Math.log2(digits), 0), 74, 'the number of random bits')
  }
})

test('the runtime reports a rejected call that has no handler', () => {
  const script = `
    globalThis.fetch = async () => Response.json(${JSON.stringify(soldOut)}, { status: 409 })
    import('${new URL('./stockade.cjs', import.meta.url)}').then(({ Stockade }) => {
      new Stockade('stockade.invalid').reserve({ sku: 'demo' })
    })`
  const { status, stderr } = spawnSync(process.execPath, ['Deno' in globalThis ? 'eval' : '--eval', script], { encoding: 'utf8' })
  assert.match(stderr, /insufficient-stock: a test/)
  assert.equal(status, 1, 'the exit code')
})

test('a client returns to its starting address only after a check, for which no call waits', async (context) => {
  const runtime = new Runtime(context)
  context.mock.method(Math, 'random', () => 0.99)
  const client = new Stockade(['healthy.invalid', 'start.invalid'], { randomStart: true })
  const hostOfNextCall = async () => {
    void client.cancel('r-1')
    await settle()
    const requests = runtime.take('/cancel')
    await runtime.respond(requests, reservation)
    return new URL(requests[0].url).host
  }
  void client.cancel('r-1')
  await runtime.leaveFrozenNode(500)
  await runtime.respond(runtime.requests.splice(0), reservation)
  const fromProxy = [200, 302, 401, 403, 404, 429].map((status) => ({ status, body: { message: 'a gateway' }, wantHost: 'healthy.invalid' }))
  const responses = [
    { status: 0, body: {}, wantHost: 'healthy.invalid' },
    { status: 503, body: { status: 503, code: 'shard-unavailable', detail: 'a test' }, wantHost: 'healthy.invalid' },
    ...fromProxy,
    { status: 404, body: { status: 404, code: 'sku-not-found', detail: 'a test' }, wantHost: 'start.invalid' },
  ]
  for (const { status, body, wantHost } of responses) {
    await runtime.turn(59_000)
    await hostOfNextCall()
    assert.equal(runtime.requests.length, 0, 'the number of checks within a minute')
    await runtime.turn(1_000)
    assert.deepEqual([await hostOfNextCall(), await hostOfNextCall()], ['healthy.invalid', 'healthy.invalid'])
    const checks = runtime.take('start.invalid')
    assert.equal(checks.length, 1, 'the number of checks after a minute')
    await (status ? runtime.respond(checks, body, status) : runtime.fire(2_000))
    assert.equal(await hostOfNextCall(), wantHost, `the host after a check with the status ${status}`)
  }
})
