// Tests the queues of the client in virtual time, with a stub for fetch. To run the tests: node queue.test.mjs
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as settle } from 'node:timers/promises'
import { Stockade } from './stockade.cjs'

/**
 * @typedef {object} HeldRequest
 * @property {string} url
 * @property {string | null} timeout The value of X-Timeout-Ms.
 * @property {(body: object, status?: number) => void} respond
 */

const reservation = { id: 'r-1', status: 'canceled' }
const availability = { sku: 'demo', status: 'on_sale', available: 1 }

/** Replaces the clocks, the timers and fetch. No attempt times out, and the test responds to each request. */
class Runtime {
  /** @type {HeldRequest[]} */
  requests = []
  #now = 0
  /** @type {Set<() => void>} */
  intervals = new Set()
  /** @type {Set<{ delay: number, fire: () => void }>} Only leaveFrozenNode fires these timers. */
  #timeouts = new Set()

  /** @param {import('node:test').TestContext} context */
  constructor({ mock }) {
    mock.method(Date, 'now', () => this.#now)
    mock.method(performance, 'now', () => this.#now)
    mock.method(globalThis, 'setTimeout', (/** @type {(value: unknown) => void} */ callback, delay = 0, value = undefined) => {
      this.#timeouts.add({ delay, fire: () => callback(value) })
    })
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
      const timeout = new Headers(init.headers).get('X-Timeout-Ms')
      this.requests.push({ url, timeout, respond: (body, status = 200) => resolve(Response.json(body, { status })) })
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

test('slots expire while the process waits, but not while it lacks CPU time', async (context) => {
  const runtime = new Runtime(context)
  const client = new Stockade('stockade.invalid')
  for (let count = 0; count < 4; count++) void client.cancel('r-1')
  await settle()
  for (let count = 0; count < 5; count++) await runtime.turn(200)
  assert.equal(runtime.requests.length, 2, 'the number of requests after five late turns')
  for (let count = 0; count < 5; count++) await runtime.turn(20)
  assert.equal(runtime.requests.length, 4, 'the number of requests after five punctual turns')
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
  const calls = [reserve(), reserve(), reserve(), reserve()]
  const respond = async () => {
    runtime.requests.shift()?.respond(reservation, 201)
    await settle()
    await settle()
  }
  await settle()
  await runtime.turn(7_000)
  runtime.requests.shift()?.respond({ status: 401, code: 'unauthorized', detail: 'a test' }, 401) // It allows no batches.
  await settle()
  await settle()
  assert.equal(runtime.requests.length, 2, 'the number of requests with three seconds left')
  await runtime.turn(2_000)
  for (let count = 0; count < 3; count++) await respond()
  assert.deepEqual(await Promise.all(calls), ['invalid', 'reserved', 'reserved', 'temporary'])
})

test('the time lost on a frozen node does not shorten the wait of queued calls', async (context) => {
  const runtime = new Runtime(context)
  const client = new Stockade(['frozen.invalid', 'healthy.invalid'], { timeout: 2_000 })
  for (let count = 0; count < 30; count++) client.reserve({ sku: 'demo', quantity: 1 }).catch(assert.ifError)
  await runtime.leaveFrozenNode(1_200)
  await runtime.turn(500)
  runtime.take('healthy.invalid/v1')[0]?.respond(reservation, 201)
  await runtime.turn(0)
  await runtime.turn(0)
  assert.equal(runtime.take('/batch').length, 1, 'the number of batches with 300 ms left')
})

test('a queued retry can use the extra time that follows a frozen node', async (context) => {
  const runtime = new Runtime(context)
  const client = new Stockade(['frozen.invalid', 'healthy.invalid'], { timeout: 1_000 })
  for (let count = 0; count < 64; count++) client.availability('demo').catch(assert.ifError)
  await runtime.pass(40)
  await runtime.leaveFrozenNode(1_000)
  await runtime.pass(40)
  assert.equal(runtime.take('healthy.invalid/v1').length, 64, 'the number of retries')
})

test('a cold burst opens its connections without waiting for a response', async (context) => {
  const runtime = new Runtime(context)
  const client = new Stockade('https://stockade.invalid')
  for (let count = 0; count < 200; count++) void client.availability('demo')
  await runtime.pass(100)
  assert.equal(runtime.requests.length, 128)
})

for (const { stalled, reads, waits } of [
  { stalled: 2, reads: 32, waits: 100 },
  { stalled: 10, reads: 2, waits: 1 },
]) {
  test(`${stalled} stalled handshakes leave room for ${reads} more, until they complete`, async (context) => {
    const runtime = new Runtime(context)
    const client = new Stockade('https://stockade.invalid')
    for (let count = 0; count < stalled; count++) void client.availability('demo')
    await runtime.pass(1_000)
    const stalledRequests = runtime.take('/availability')
    void client.availability('demo')
    await runtime.pass(20)
    runtime.requests.pop()?.respond(availability)
    await runtime.pass(20)

    for (let count = 0; count < 100; count++) {
      void client.availability('demo')
      void client.reserve({ sku: 'demo', quantity: 1, wait_ms: 5_000 })
    }
    await runtime.pass(200)
    assert.equal(runtime.take('/availability').length, reads + 1, 'the number of reads, of which one has an idle connection')
    assert.equal(runtime.take('/reservations').length, waits, 'the number of waits')

    for (const request of stalledRequests) request.respond(availability)
    await runtime.pass(200)
    assert.equal(runtime.take('/availability').length, 99 - reads, 'the number of reads after the handshakes')
    assert.equal(runtime.take('/reservations').length, 100 - waits, 'the number of waits after the handshakes')
  })
}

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
