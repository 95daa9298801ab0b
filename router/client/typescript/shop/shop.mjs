// A sample storefront that reserves, sells and refunds orders. It shows each buyer the correct order status even if
// requests or responses are lost. Start "stockade dev", and then run: node shop.mjs [127.0.0.1:8080]
// To use another cluster, set STOCKADE_URL (data port) and STOCKADE_OPS_URL (admin port).
import { createHash, randomUUID } from 'node:crypto'
import { createServer } from 'node:http'
import { text } from 'node:stream/consumers'
import { newKey, Stockade, StockadeError } from 'stockade'

const products = ['mug', 'tee']
const messages = {
  ordering: 'We are processing your order. Please reload the page.',
  reserved: 'Your items are reserved.',
  paying: 'We are processing your payment. Please reload the page.',
  paid: 'Paid. Thank you!',
  refunding: 'We are processing your refund. Please reload the page.',
  refunded: 'Your order was refunded.',
  refund_rejected: 'This order can no longer be refunded.',
  rejected: 'These items are not available. You were not charged.',
}
/** @typedef {{ lines: { sku: string, quantity: number }[], status: keyof typeof messages, id: string }} Order */
// Maps an order's status to the action that the buyer can take and the status that follows.
/** @type {Record<string, [string, Order['status']]>} */
const buttons = { reserved: ['pay', 'paying'], paid: ['refund', 'refunding'] }

const stockade = new Stockade(process.env.STOCKADE_URL ?? 'http://127.0.0.1:8400')
// A real shop saves each order in its database before it calls Stockade.
/** @type {Map<string, { orders: Map<string, Order>, turn: Promise<unknown> }>} */
const buyers = new Map()

/**
 * Performs the order's pending step. If the outcome is unknown or Stockade is unavailable, the order keeps its
 * status, and the next page load repeats the same call.
 *
 * @type {(buyer: string, key: string, order: Order) => Promise<void>}
 */
const advance = async (buyer, key, order) => {
  try {
    if (order.status === 'ordering') {
      order.id = (await stockade.reserve({ lines: order.lines, buyer_id: buyer, ttl_seconds: 1800, key })).id
      order.status = 'reserved'
    }
    if (order.status === 'reserved') {
      // Read the current state, because the reservation may have expired.
      if ((await stockade.getReservation(order.id)).status !== 'reserved') order.status = 'rejected'
    } else if (order.status === 'paying') {
      await stockade.confirm(order.id) // Capture the payment after this succeeds.
      order.status = 'paid'
    } else if (order.status === 'refunding') {
      await stockade.return(order.id, { lines: order.lines, key: `refund-${key}` })
      order.status = 'refunded'
    }
  } catch (error) {
    if (!(error instanceof StockadeError)) throw error
    const rejected = !error.unknown && [400, 404, 409, 410].includes(error.problem?.status ?? 0)
    if (rejected) order.status = order.status === 'refunding' ? 'refund_rejected' : 'rejected'
  }
}

/**
 * Records the buyer's action. The form contains the order's idempotency key, so a double click does not
 * create a second order.
 *
 * @type {(orders: Map<string, Order>, form: URLSearchParams) => void}
 */
const act = (orders, form) => {
  const key = form.get('order') ?? ''
  const lines = products.map((sku) => ({ sku, quantity: Number(form.get(sku)) })).filter((line) => line.quantity > 0)
  const order = orders.get(key)
  const button = buttons[order?.status ?? '']
  if (!order && form.get('do') === 'order' && lines.length && /^[\w-]{36}$/.test(key)) orders.set(key, { lines, status: 'ordering', id: '' })
  else if (order && button && form.get('do') === button[0]) order.status = button[1]
}

/** @type {(orders: Map<string, Order>) => Promise<string>} */
const page = async (orders) => {
  let html = '<!doctype html><html lang="en"><meta charset="utf-8"><title>Shop</title><h1>Shop</h1><form method="post">'
  for (const sku of products) {
    const { available } = await stockade.availability(sku).catch(() => ({ available: 'some' }))
    html += `<p><label><input type="number" name="${sku}" value="0" min="0"> × ${sku}, ${available} left</label></p>`
  }
  html += `<input type="hidden" name="order" value="${newKey()}"><button name="do" value="order">order</button></form><h2>Orders</h2>`
  for (const [key, { lines, status }] of orders) {
    const button = buttons[status]?.[0]
    html += `<form method="post"><p>${lines.map((line) => `${line.quantity} × ${line.sku}`).join(', ')}: <b>${messages[status]}</b>`
    html += `<input type="hidden" name="order" value="${key}">${button ? ` <button name="do" value="${button}">${button}</button>` : ''}</p></form>`
  }
  return html
}

const stock = new Stockade(process.env.STOCKADE_OPS_URL ?? 'http://127.0.0.1:8401')
for (const sku of products) {
  await stock.putSku(sku, { on_hand: 5, if_none_match: '*' }).catch((error) => {
    if (error.code !== 'precondition-failed') throw error // This code means that the SKU exists.
  })
}
const [host, port] = (process.argv[2] ?? '127.0.0.1:8080').split(':')
createServer((request, response) => {
  const cookie = request.headers.cookie?.match(/\bbuyer=([\w-]+)/)?.[1] ?? randomUUID()
  const buyer = buyers.get(cookie) ?? { orders: new Map(), turn: Promise.resolve() }
  buyers.set(cookie, buyer)
  response.setHeader('Set-Cookie', `buyer=${cookie}; HttpOnly; SameSite=Lax`)
  // Handle one request per buyer at a time, so that a late response cannot overwrite a newer order status.
  buyer.turn = buyer.turn.then(async () => {
    if (request.method === 'POST') {
      act(buyer.orders, new URLSearchParams(await text(request).catch(() => '')))
      return response.writeHead(303, { Location: '/' }).end()
    }
    for (const [key, order] of buyer.orders) await advance(createHash('sha256').update(cookie).digest('hex'), key, order)
    return response.writeHead(200, { 'Content-Type': 'text/html' }).end(await page(buyer.orders))
  })
}).listen(Number(port), host, () => console.log(`http://${host}:${port}`))
