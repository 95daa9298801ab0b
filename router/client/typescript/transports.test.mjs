// Tests both transports against local servers. To run the tests: go test ./tests/clients -run TestJavaScriptTransports
import assert from 'node:assert/strict'
import { AsyncLocalStorage } from 'node:async_hooks'
import { once } from 'node:events'
import http from 'node:http'
import { createRequire } from 'node:module'
import { connect } from 'node:net'
import { pipeline } from 'node:stream'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { Stockade } from './stockade.cjs'

const undici = createRequire(import.meta.url)('undici')
const reservation = { id: 'r-1', status: 'reserved' }
/** This timeout outlasts a stalled machine. */
const timeout = 60_000

/** Responds to a call or a batch with reservations that contain the request. */
async function echo(request, response) {
  const body = JSON.parse((await text(request).catch(() => '')) || '{}')
  const results = body.reservations?.map(() => ({ status: 201, reservation }))
  response.end(JSON.stringify({ ...reservation, results, body, headers: request.headers }))
}

async function serve(context, handler = echo) {
  const server = http.createServer(handler).listen(0, '127.0.0.1')
  await once(server, 'listening')
  context.after(() => server.close().closeAllConnections())
  const { port } = server.address()
  return { server, port, url: `http://127.0.0.1:${port}` }
}

function useDispatcher(context, dispatcher) {
  const original = undici.getGlobalDispatcher()
  undici.setGlobalDispatcher(dispatcher)
  context.after(() => {
    undici.setGlobalDispatcher(original)
    return dispatcher.close()
  })
}

for (const transport of ['fetch', 'node:http']) {
  test(`${transport} sends the token, the key and a long body`, async (context) => {
    const client = new Stockade((await serve(context)).url, { transport, timeout, token: 'secret\n' })
    const sku = '€'.repeat(100_000)
    const { headers, body } = await client.reserve({ sku, key: ' order-1\n' })
    assert.deepEqual([headers.authorization, headers['idempotency-key'], body], ['Bearer secret', 'order-1', { sku }])
  })

  test(`${transport} reports a request that cannot be built as invalid`, async (context) => {
    const handler = context.mock.fn(echo)
    const { url } = await serve(context, handler)
    const invalid = { kind: 'invalid', unknown: false, message: /^cannot build a request(?!.*secret)/s }
    for (const key of ['order-Ł-1', 'a\x01b', 'a\nb']) {
      await assert.rejects(new Stockade(url, { transport }).reserve({ sku: 'demo', key }), { ...invalid, key })
    }
    for (const [nodes, token] of [[url, 'secret\nsecret'], [url, 'secret…'], [`${url}000`], [[`x${url}`, `${url} x`]]]) {
      const client = new Stockade(nodes, { transport, timeout, token })
      await assert.rejects(client.watch().next(), invalid)
      await assert.rejects(client.cancel('r-1'), invalid)
      const [{ error }] = await client.reserveBatch({ reservations: [{ sku: 'demo' }] })
      assert.deepEqual([error.kind, error.unknown], ['invalid', false])
    }
    assert.equal(handler.mock.callCount(), 0)
  })

  test(`${transport} fails over from a malformed address, a truncated response and a frozen node`, async (context) => {
    const truncating = await serve(context, (_, response) => response.write('{', () => response.destroy()))
    const frozen = await serve(context, () => {})
    const { url } = await serve(context)
    for (const faulty of [`${url}000`, truncating.url, frozen.url]) {
      assert.equal((await new Stockade([faulty, url], { transport, timeout }).cancel('r-1')).id, 'r-1')
    }
  })

  test(`${transport} reports a write that failed on a certificate as not sent`, async (context) => {
    const client = new Stockade(process.env.UNTRUSTED_NODE, { transport, timeout })
    const buyer = new AbortController()
    context.mock.method(Math, 'random', () => buyer.abort() ?? 0) // The pause before the first retry is random.
    const error = await client.reserve({ sku: 'demo', signal: buyer.signal }).catch((reason) => reason)
    assert.match(error.message, /certificate/)
    assert.deepEqual([error.kind, error.unknown], ['temporary', false])
  })

  test(`${transport} neither follows nor retries a redirect`, async (context) => {
    const handler = context.mock.fn((_, response) => response.writeHead(307, { Location: '/login' }).end())
    const client = new Stockade((await serve(context, handler)).url, { transport, timeout })
    await assert.rejects(client.cancel('r-1'), { kind: 'invalid', unknown: true, message: /redirect/ })
    assert.equal(handler.mock.callCount(), 1)
  })

  test(`${transport} closes the connection of an aborted call`, async (context) => {
    const { server, url } = await serve(context, (request) => request.resume())
    const buyer = new AbortController()
    const call = new Stockade(url, { transport }).reserve({ sku: 'demo', wait_ms: 20_000, signal: buyer.signal })
    const [, response] = await once(server, 'request')
    buyer.abort()
    await Promise.all([once(response, 'close'), assert.rejects(call, { kind: 'unknown' })])
  })
}

test('fetch aborts a response whose body has stalled, also after a garbage collection', { timeout }, async (context) => {
  const { server, url } = await serve(context, (_, response) => response.write('{'))
  const send = fetch
  const opened = new Promise((resolve) => {
    context.mock.method(globalThis, 'fetch', (...given) => send(...given).finally(resolve))
  })
  const buyer = new AbortController()
  const call = new Stockade(url, { timeout }).reserve({ sku: 'demo', signal: buyer.signal })
  const [[, response]] = await Promise.all([once(server, 'request'), opened])
  await sleep(0)
  globalThis.gc()
  buyer.abort()
  await Promise.all([once(response, 'close'), assert.rejects(call, { kind: 'unknown' })])
})

test('both transports keep an idle connection for as long as the server allows', async (context) => {
  const { server, url } = await serve(context)
  server.keepAliveTimeout = 620_000
  let connections = 0
  server.on('connection', () => connections++)
  const clients = ['fetch', 'node:http'].map((transport) => new Stockade(url, { transport, timeout }))
  for (const client of clients) await client.cancel('r-1')
  await sleep(5_500) // By default, fetch closes a connection after four seconds, and the global agent after five.
  for (const client of clients) await client.cancel('r-1')
  assert.equal(connections, clients.length)
})

test('a stream survives a bad certificate behind a load balancer, but reports one that is always bad', async (context) => {
  const client = new Stockade(process.env.UNTRUSTED_NODE)
  await assert.rejects(client.events().next(), { message: /certificate/ })
  const send = fetch
  const { mock } = context.mock.method(globalThis, 'fetch', async () => new Response('{"cursor":"c1"}\n'))
  mock.mockImplementationOnce(send)
  const events = client.events()
  assert.deepEqual((await events.next()).value, { cursor: 'c1' })
  await events.return()
})

test('a replacement of fetch can support other schemes', async (context) => {
  const { mock } = context.mock.method(globalThis, 'fetch', async () => Response.json(reservation))
  assert.equal((await new Stockade('mock://x', { timeout }).cancel('r-1')).id, 'r-1')

  const buyer = new AbortController()
  mock.mockImplementation(async () => {
    setImmediate(() => buyer.abort())
    throw new Error('the connection broke')
  })
  await assert.rejects(new Stockade('mock://x', { timeout }).reserve({ sku: 'demo', signal: buyer.signal }), { kind: 'unknown' })
})

test('a runtime that rejects an option of fetch makes the call invalid', async (context) => {
  function unsupported() {
    throw new Error("the field 'cache' is not implemented")
  }
  const { url } = await serve(context)
  const original = Request
  globalThis.Request = unsupported
  context.after(() => Object.assign(globalThis, { Request: original }))
  const { mock } = context.mock.method(globalThis, 'fetch', unsupported)
  await assert.rejects(new Stockade(url).cancel('r-1'), { kind: 'invalid', unknown: false })
  assert.equal(mock.callCount(), 1)

  // A wrapper has removed the option, so its request may have taken effect.
  mock.mockImplementation(() => Promise.reject(new Error('the connection broke')))
  await assert.rejects(new Stockade(url, { timeout: 50 }).cancel('r-1'), { kind: 'unknown' })
})

test('a request that cannot be built is unknown only if an earlier attempt was sent', async (context) => {
  let losesResponses = false
  const { url } = await serve(context, (request, response) => {
    if (!losesResponses) return echo(request, response)
    context.mock.method(http, 'request', () => {
      throw new Error('the options of the agent are invalid')
    })
    response.destroy()
  })
  const client = new Stockade(url, { transport: 'node:http', timeout })
  const reserve = () => client.reserve({ sku: 'demo' })
  await reserve() // The first response enables batching.
  losesResponses = true
  const errors = [await reserve().catch((error) => error)]
  for (const { reason } of await Promise.allSettled(Array.from({ length: 10 }, reserve))) errors.push(reason)
  assert.deepEqual(errors.map(({ kind, unknown }) => [kind, unknown]), [['unknown', true], ...Array(10).fill(['invalid', false])])
})

test('a wrapper of fetch sees each request in the context of a buyer who has a call in it', async (context) => {
  const client = new Stockade((await serve(context)).url, { timeout })
  await client.cancel('r-1') // The first response enables batching.
  const buyers = new AsyncLocalStorage()
  const send = fetch
  const requests = []
  context.mock.method(globalThis, 'fetch', (url, init) => {
    requests.push({ url, body: init.body, buyer: buyers.getStore() })
    return send(url, init)
  })
  const buy = () => client.reserve({ sku: 'demo', buyer_id: buyers.getStore() })
  await Promise.all(Array.from({ length: 10 }, (_, index) => buyers.run(`buyer-${index}`, buy)))
  assert.ok(requests.some(({ url }) => url.endsWith('/batch')))
  assert.deepEqual(requests.filter(({ body, buyer }) => !body.includes(buyer)), [])
})

test('a MockAgent intercepts calls by default', async (context) => {
  const { url } = await serve(context)
  const agent = new undici.MockAgent()
  agent.get(url).intercept({ method: 'POST', path: '/v1/reservations' }).reply(201, { ...reservation, id: 'mocked' })
  useDispatcher(context, agent)
  assert.equal((await new Stockade(url, { timeout }).reserve({ sku: 'demo' })).id, 'mocked')
})

test('calls use the proxy of fetch by default, and the global agent with node:http', async (context) => {
  const { url } = await serve(context)
  const proxy = await serve(context, (_, response) => response.end(JSON.stringify({ ...reservation, id: 'proxied' })))
  const connectToProxy = () => connect(proxy.port, '127.0.0.1')
  proxy.server.on('connect', (_, socket) => {
    socket.write('HTTP/1.1 200 OK\r\n\r\n')
    pipeline(socket, connectToProxy(), socket, () => {})
  })
  useDispatcher(context, new undici.ProxyAgent(proxy.url))
  assert.equal((await new Stockade(url, { timeout }).cancel('r-1')).id, 'proxied')

  context.mock.method(globalThis, 'fetch', () => new Response('', { status: 400 }))
  context.mock.method(http.globalAgent, 'createConnection', connectToProxy)
  assert.equal((await new Stockade(url, { timeout, transport: 'node:http' }).cancel('r-1')).id, 'proxied')
})

test('an unknown transport is an error', () => {
  assert.throws(() => new Stockade('127.0.0.1:8400', { transport: 'http' }), /invalid transport/)
})
