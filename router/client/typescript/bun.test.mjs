// Tests the client against Bun's limit of requests. To run the tests: go test ./tests/clients -run TestJavaScriptSuites
import assert from 'node:assert/strict'
import { once, setMaxListeners } from 'node:events'
import http from 'node:http'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { Stockade } from './stockade.cjs'

const reservation = { id: 'r-1', status: 'confirmed' }
const soldOut = { status: 409, code: 'insufficient-stock', kind: 'rejected', detail: 'a test' }
/** This timeout outlasts a stalled machine. */
const timeout = 60_000
/** The test waits this long for a further request, before it takes the client to have sent all that it will. */
const quietTime = 1_000

/** Starts a node at which the SKU tee is sold out, and which never responds to a wait for that SKU. */
async function startNode() {
  const node = { url: '', waits: 0, endedWaits: 0, batchedWaits: 0, server: http.createServer(respond) }
  async function respond(request, response) {
    const body = JSON.parse((await text(request)) || '{}')
    if (body.wait_ms && body.sku === 'tee') {
      node.waits++
      request.socket.once('close', () => node.endedWaits++)
      return
    }
    if (body.reservations?.some((item) => item.wait_ms)) node.batchedWaits++
    const results = body.reservations?.map(({ sku }) => (sku === 'tee' ? { status: 409, problem: soldOut } : { status: 201, reservation }))
    const isSoldOut = body.sku === 'tee'
    response.writeHead(isSoldOut ? 409 : 200, { 'Content-Type': 'application/json' })
    response.end(JSON.stringify(results ? { results } : isSoldOut ? soldOut : reservation))
  }
  await once(node.server.listen(0, '127.0.0.1'), 'listening')
  node.url = `http://127.0.0.1:${node.server.address().port}`
  return node
}

test('waiting buyers of several clients block no other call', { timeout: 2 * timeout }, async () => {
  const node = await startNode()
  const clients = [1, 2, 3].map(() => new Stockade(node.url, { timeout, fixedNodes: true }))
  const leave = new AbortController()
  setMaxListeners(0, leave.signal)
  const wait = (client) => client.reserve({ sku: 'tee', quantity: 1, wait_ms: 30_000, signal: leave.signal }).catch(() => {})
  const waits = clients.flatMap((client) => Array.from({ length: 100 }, () => wait(client)))
  try {
    for (let seen = -1; node.waits === 0 || node.waits > seen; await sleep(quietTime)) seen = node.waits
    const [client] = clients
    const inStock = client.reserve({ sku: 'mug', quantity: 1, wait_ms: 30_000 })
    const others = await Promise.all([client.confirm('r-1'), inStock, fetch(node.url).then((response) => response.json())])
    assert.deepEqual(others, [reservation, reservation, reservation])
    const [outcome] = await client.reserveBatch({ reservations: [{ sku: 'mug', quantity: 1, wait_ms: 30_000 }] })
    assert.deepEqual(outcome.value, reservation)
    assert.equal(node.batchedWaits, 1, 'the batch was sent only after its wait had ended')
    assert.equal(node.endedWaits, 0, 'the other calls ran only after a wait had timed out')
  } finally {
    leave.abort()
    await Promise.all(waits)
    node.server.closeAllConnections()
    node.server.close()
  }
})
