// A small shop that tells no lie, whatever is lost on the way. Beside "stockade dev": node shop.mjs [127.0.0.1:8080]
// STOCKADE_URL and STOCKADE_OPS_URL name another cluster.
import { createHash, randomUUID } from 'node:crypto'
import { createServer } from 'node:http'
import { text } from 'node:stream/consumers'
import { newKey, Stockade, StockadeError } from 'stockade'

const products = ['mug', 'tee']
const words = {
  ordering: 'We are looking for your order. Please reload the page.',
  held: 'It is held for you.',
  paying: 'We are finishing your payment. Please reload the page.',
  paid: 'Paid. Thank you!',
  refunding: 'We are taking it back. Please reload the page.',
  refunded: 'You have your money back.',
  kept: 'It is too late to give it back.',
  refused: 'It is not to be had. Nothing was paid.',
}
/** @typedef {{ lines: { sku: string, quantity: number }[], status: keyof typeof words, id: string }} Order */
/** @type {Record<string, [string, Order['status']]>} what a buyer can do with an order, and what it is then */
const buttons = { held: ['pay', 'paying'], paid: ['refund', 'refunding'] }

const stockade = new Stockade(process.env.STOCKADE_URL ?? 'http://127.0.0.1:8400')
/** @type {Map<string, { orders: Map<string, Order>, turn: Promise<unknown> }>} yours are in your database, before any call is made for them */
const buyers = new Map()

/**
 * Does the step that an order waits for. Without a clear answer it goes on waiting, and the same call is made again.
 *
 * @type {(buyer: string, key: string, order: Order) => Promise<void>}
 */
const advance = async (buyer, key, order) => {
  try {
    if (order.status === 'ordering') {
      order.id = (await stockade.reserve({ lines: order.lines, buyer_id: buyer, ttl_seconds: 1800, key })).id
      order.status = 'held'
    }
    if (order.status === 'held') {
      if ((await stockade.getReservation(order.id)).status !== 'reserved') order.status = 'refused' // its time is over
    } else if (order.status === 'paying') {
      await stockade.confirm(order.id) // take the money after this
      order.status = 'paid'
    } else if (order.status === 'refunding') {
      await stockade.return(order.id, { lines: order.lines, key: `refund-${key}` })
      order.status = 'refunded'
    }
  } catch (error) {
    if (!(error instanceof StockadeError)) throw error
    const refused = !error.unknown && [400, 404, 409, 410].includes(error.problem?.status ?? 0)
    if (refused) order.status = order.status === 'refunding' ? 'kept' : 'refused'
  }
}

/**
 * Notes what a form asks for. The page has made the order's key, so a second click orders nothing more.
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
    html += `<form method="post"><p>${lines.map((line) => `${line.quantity} × ${line.sku}`).join(', ')}: <b>${words[status]}</b>`
    html += `<input type="hidden" name="order" value="${key}">${button ? ` <button name="do" value="${button}">${button}</button>` : ''}</p></form>`
  }
  return html
}

const stock = new Stockade(process.env.STOCKADE_OPS_URL ?? 'http://127.0.0.1:8401')
for (const sku of products) {
  await stock.putSku(sku, { on_hand: 5, if_none_match: '*' }).catch((error) => {
    if (error.code !== 'precondition-failed') throw error // it is there already
  })
}
const [host, port] = (process.argv[2] ?? '127.0.0.1:8080').split(':')
createServer((request, response) => {
  const cookie = request.headers.cookie?.match(/\bbuyer=([\w-]+)/)?.[1] ?? randomUUID()
  const buyer = buyers.get(cookie) ?? { orders: new Map(), turn: Promise.resolve() }
  buyers.set(cookie, buyer)
  response.setHeader('Set-Cookie', `buyer=${cookie}; HttpOnly; SameSite=Lax`)
  // One request of a buyer at a time: else a late answer would set an order back.
  buyer.turn = buyer.turn.then(async () => {
    if (request.method === 'POST') {
      act(buyer.orders, new URLSearchParams(await text(request).catch(() => '')))
      return response.writeHead(303, { Location: '/' }).end()
    }
    for (const [key, order] of buyer.orders) await advance(createHash('sha256').update(cookie).digest('hex'), key, order)
    return response.writeHead(200, { 'Content-Type': 'text/html' }).end(await page(buyer.orders))
  })
}).listen(Number(port), host, () => console.log(`http://${host}:${port}`))
