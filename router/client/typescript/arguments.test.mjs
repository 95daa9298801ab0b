// Tests the forms in which a method accepts its arguments. The argument sweep in tests/clients covers their values.
// To run the tests: node arguments.test.mjs
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { runInNewContext } from 'node:vm'
import { Stockade } from './stockade.cjs'

const lines = [{ sku: 'mug', quantity: 1 }]

class Line {
  sku = 'mug'
  quantity = 1
  describe = () => 'a mug'
}

class Refund {
  lines = [new Line()]
  describe = () => 'a refund'
}

class RefundWithGetters {
  get lines() {
    return lines
  }

  get total() {
    return 12
  }
}

class Cart {
  lines = lines
  reference() {}
  get quantity() {
    return 1
  }

  get buyer_id() {
    return null
  }
}

class SingleLine {
  sku = 'mug'
  quantity = 1
  get lines() {
    return lines
  }
}

class LineWithChoice {
  any_of = ['mug', 'cup']
  quantity = 1
  get sku() {
    return this.any_of[0]
  }
}

class PrivateRefund {
  #lines = lines
  reference = 'refund-1'
  toJSON() {
    return { lines: this.#lines }
  }
}

class RefundWithMethod {
  lines() {
    return lines
  }
}

class LateItems {
  get lines() {
    return success.backordered
  }
}

class Rules {
  get low_at() {
    return 5
  }
}

const success = { id: 'r-1', sku: 'mug', version: 1, status: 'confirmed', total: 1, changed: 1, dry_run: false, done: true }
const request = { id: 'r-1', lines }

/** @type {Record<string, [call: (client: Stockade) => Promise<unknown>, body: object | undefined]>} */
const accepted = {
  'null as options': [(client) => client.return('r-1', null), {}],
  'an index and a length': [(client) => client.return('r-1', 1, 5), {}],
  'an index after a request with a SKU': [(client) => client.restock({ sku: 'mug', quantity: 1 }, 0), { quantity: 1 }],
  'the callback of a set': [(client) => client.return(request, request, new Set([request])), { lines }],
  'the callback of a map': [(client) => client.return(request, 'refund-1', new Map([['refund-1', request]])), { lines }],
  'the callback of a stream': [(client) => client.reserve({ lines }, { signal: new AbortController().signal }), { lines }],
  'an array as a key': [(client) => client.reserve({ lines, key: ['order', 1] }), { lines }],
  'NaN in a read': [(client) => client.getReservation('r-1', { limit: Number.NaN }), undefined],
  'an instance with lines, whose other members are no fields': [(client) => client.reserve(new Cart()), { lines }],
  'an instance with a SKU, whose lines are derived': [(client) => client.reserve(new SingleLine()), lines[0]],
  'a line with a choice, whose SKU is derived': [
    (client) => client.reserve({ lines: [new LineWithChoice()] }), { lines: [{ any_of: ['mug', 'cup'], quantity: 1 }] },
  ],
  'an instance with private lines': [(client) => client.return('r-1', new PrivateRefund()), { lines, reference: 'refund-1' }],
  'lines next to a toJSON that omits them': [(client) => client.return('r-1', { lines, toJSON: () => ({}) }), { lines }],
  'private data next to toJSON': [(client) => client.reserve({ items: [], lines: undefined, toJSON: () => ({ lines }) }), { lines }],
  'a mistyped field from toJSON': [(client) => client.return('r-1', { toJSON: () => ({ line: lines }) }), { line: lines }],
  'null from toJSON': [(client) => client.changeSkus({ toJSON: () => ({ rules: null }) }), { rules: null }],
  'plain options with toJSON': [(client) => client.return('r-1', { toJSON: () => ({ lines }) }), { lines }],
  'an optional value that is null': [(client) => client.changeSkus({ rules: { low_at: { toJSON: () => null } } }), { rules: { low_at: null } }],
  'an optional value that is absent': [(client) => client.return('r-1', { lines, reference: { toJSON: () => undefined } }), { lines }],
  'rules with getters': [(client) => client.changeSkus({ rules: new Rules() }), { rules: { low_at: 5 } }],
  'a class instance': [(client) => client.return('r-1', new Refund()), { lines }],
  'a class instance with getters': [(client) => client.return('r-1', new RefundWithGetters()), { lines }],
  'an object of another realm': [(client) => client.return('r-1', runInNewContext(`({ lines: ${JSON.stringify(lines)} })`)), { lines }],
  'an object without a prototype': [(client) => client.return('r-1', Object.assign(Object.create(null), { lines })), { lines }],
  'undefined lines of a change, which keeps the cart': [(client) => client.change('r-1', { lines: undefined }), {}],
  'a date': [(client) => client.return('r-1', { happened_at: new Date(0) }), { happened_at: '1970-01-01T00:00:00.000Z' }],
  'an undefined argument after a request': [(client) => client.return({ id: 'r-1', lines }, undefined), { lines }],
  'the callback of map, with IDs': [(client) => Promise.all(['r-1'].map(client.return.bind(client))), {}],
  'the callback of map, with requests': [(client) => Promise.all([{ id: 'r-1', lines }].map(client.return.bind(client))), { lines }],
  'an index after a new reservation': [(client) => Promise.all(Array.from([{ lines }], client.reserve.bind(client))), { lines }],
  'the callback of map, for a confirm': [(client) => Promise.all(['r-1'].map(client.confirm.bind(client))), {}],
}

const circular = { name: 'mug' }
circular.self = circular

/** @type {Record<string, [call: (client: Stockade) => Promise<unknown>, message: RegExp]>} */
const rejected = {
  'options after a request': [(client) => client.return({ id: 'r-1' }, { lines }), /unexpected argument 2/],
  'a key after a request': [(client) => client.reserve({ lines }, 'order-1'), /unexpected argument 2/],
  'two objects with options': [(client) => client.return('r-1', { lines }, { key: 'refund-1' }), /unexpected argument 3/],
  'options after the items of a batch': [(client) => client.reserveBatch({ reservations: lines }, { key: 'a' }), /unexpected argument 2/],
  'options without await': [(client) => client.return('r-1', Promise.resolve({ lines })), /needs await/],
  'a circular structure': [(client) => client.putSku('mug', { metadata: circular }), /circular/],
  'a quantity after an ID': [(client) => client.return('r-1', 1), /invalid options/],
  'a revision after an ID': [(client) => client.confirm('r-1', 1), /invalid options/],
  'a number after the ID of a cancellation': [(client) => client.cancel('r-1', 1), /invalid options/],
  'a number after the ID of a read': [(client) => client.getReservation('r-1', 0), /invalid options/],
  'a revision after a request': [(client) => client.confirm({ id: 'r-1' }, 1), /unexpected argument 2/],
  'a version after a request': [(client) => client.patchSku({ sku: 'mug', low_at: 1 }, 7), /unexpected argument 2/],
  'a quantity after a request': [(client) => client.return({ id: 'r-1' }, 1), /unexpected argument 2/],
  'false as options': [(client) => client.return('r-1', false), /invalid options/],
  'an empty string as options': [(client) => client.confirm('r-1', ''), /invalid options/],
  'a key and lines after an ID': [(client) => client.return('r-1', 'refund-1', lines), /unexpected argument 3/],
  'lines as the third argument': [(client) => client.ship('r-1', undefined, lines), /unexpected argument 3/],
  'a revision and lines after an ID': [(client) => client.confirm('r-1', 0, lines), /unexpected argument 3/],
  'undefined lines of a return': [(client) => client.return('r-1', { lines: success.backordered }), /invalid lines/],
  'undefined lines of a confirm': [(client) => client.confirm({ id: 'r-1', lines: undefined }), /invalid lines/],
  'undefined lines of a shipment': [(client) => client.ship('r-1', { lines: undefined }), /invalid lines/],
  'undefined lines of a canceled shipment': [(client) => client.cancelShipment('r-1', { lines: undefined }), /invalid lines/],
  'undefined lines from a getter': [(client) => client.return('r-1', new LateItems()), /invalid lines/],
  'undefined lines in a batch': [(client) => client.actionsBatch({ actions: [{ op: 'return', id: 'r-1', lines: undefined }] }), /invalid lines/],
  'an undefined revision in a batch': [
    (client) => client.actionsBatch({ actions: [{ op: 'confirm', id: 'r-1', revision: success.revision }] }), /invalid revision/,
  ],
  'lines that are a method': [(client) => client.return('r-1', new RefundWithMethod()), /invalid lines/],
  'NaN as the key of an item': [(client) => client.reserveBatch({ reservations: [{ ...lines[0], idempotency_key: Number.NaN }] }), /idempotency_key/],
  'an invalid date of a library': [
    (client) => client.patchSku('mug', { sale_starts_at: { toJSON: () => null, valueOf: () => Number.NaN } }), /invalid sale_starts_at/,
  ],
  'options whose toJSON has no result': [(client) => client.return('r-1', { toJSON() {} }), /from toJSON/],
  'NaN from toJSON': [(client) => client.patchSku('mug', { low_at: { toJSON: () => Number.NaN } }), /invalid low_at/],
  'NaN inside the result of toJSON': [(client) => client.changeSkus({ rules: { toJSON: () => ({ low_at: Number.NaN }) } }), /invalid low_at/],
}

for (const [name, [call, body]] of Object.entries(accepted)) {
  test(`a method accepts ${name}`, async ({ mock }) => {
    const fetch = mock.method(globalThis, 'fetch', async () => Response.json(success))
    await call(new Stockade('stockade.invalid'))
    const bodies = fetch.mock.calls.map(({ arguments: [, init] }) => init.body && JSON.parse(init.body))
    assert.deepEqual(bodies, [body])
  })
}

for (const [name, [call, message]] of Object.entries(rejected)) {
  test(`a method rejects ${name}`, async ({ mock }) => {
    const fetch = mock.method(globalThis, 'fetch', async () => Response.json({}, { status: 400 }))
    await assert.rejects(call(new Stockade('stockade.invalid')), { name: 'TypeError', message })
    assert.equal(fetch.mock.callCount(), 0)
  })
}

test('a method does not throw an error of its arguments, but rejects its promise', async () => {
  const error = new Error('a test')
  const options = {
    get sku() {
      throw error
    },
  }
  const client = new Stockade('stockade.invalid')
  for (const call of [client.reserve(options), client.reserveBatch(options), client.events(options).next()]) {
    await assert.rejects(call, error)
  }
})

test('a search generates no key, although it can filter by one', async ({ mock }) => {
  const fetch = mock.method(globalThis, 'fetch', async () => Response.json({}, { status: 400 }))
  await assert.rejects(new Stockade('stockade.invalid').findReservations({ buyer: 'ann' }))
  assert.equal(fetch.mock.calls[0].arguments[0], 'http://stockade.invalid/v1/reservations?buyer=ann')
})

test('NaN in a batch leaves the other items to be sent, and each empty key is replaced', async ({ mock }) => {
  const fetch = mock.method(globalThis, 'fetch', async () => Response.json({}, { status: 400 }))
  const reservations = [1, Number.NaN].map((quantity) => ({ sku: 'mug', quantity, idempotency_key: '' }))
  await new Stockade('stockade.invalid').reserveBatch({ reservations })
  const [first, second] = JSON.parse(fetch.mock.calls[0].arguments[1].body).reservations
  assert.deepEqual([first.quantity, second.quantity], [1, null])
  assert.notEqual(first.idempotency_key, second.idempotency_key)
})
