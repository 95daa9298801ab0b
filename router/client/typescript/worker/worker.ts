// A sample worker that synchronizes a shop's PostgreSQL database with Stockade. It sends each new row of the deliveries
// table to Stockade as a restock, and updates the products and orders tables from the event stream.
// Start "stockade dev", and then run: DATABASE_URL=postgres://localhost/shop npm start
import { setTimeout } from 'node:timers/promises'
import pg from 'pg'
import { type Event, newKey, Stockade, StockadeError } from '../stockade.cjs' // In your project, import from 'stockade'.

const selling = new Stockade(process.env.STOCKADE_URL ?? 'http://127.0.0.1:8400', { transport: 'node:http' })
const stock = new Stockade(process.env.STOCKADE_OPS_URL ?? 'http://127.0.0.1:8401', { transport: 'node:http' })
const db = new pg.Pool({ connectionString: process.env.DATABASE_URL })

/** Restocks each new delivery. The idempotency key is saved first, so that a retry cannot add the units twice. */
async function deliver(): Promise<void> {
  const { rows } = await db.query('SELECT id, sku, quantity, key FROM deliveries WHERE NOT on_sale ORDER BY id')
  for (const { id, sku, quantity, key: savedKey } of rows) {
    const key = savedKey ?? newKey()
    await db.query('UPDATE deliveries SET key = $1 WHERE id = $2', [key, id])
    await stock.putSku({ sku, on_hand: 0, if_none_match: '*' }).catch(unless('precondition-failed'))
    await stock.restock({ sku, quantity, key })
    await db.query('UPDATE deliveries SET on_sale = true WHERE id = $1', [id])
  }
}

/** Returns an error handler that ignores the given error code and rethrows all other errors. */
function unless(code: string) {
  return (error: unknown) => {
    if (!(error instanceof StockadeError) || error.code !== code) throw error
  }
}

/** Applies an event to the tables and saves its cursor. Applying an event twice is harmless. */
async function applyEvent({ cursor, data }: Event): Promise<void> {
  const reservation = data?.reservation
  if (reservation && 'reference' in reservation) {
    const id = reservation.reference?.split('\0').join('\uFFFD') // PostgreSQL cannot store NUL characters.
    await db.query('INSERT INTO orders VALUES ($1, $2) ON CONFLICT (id) DO UPDATE SET status = $2', [id, reservation.status])
  }
  const skus = data?.sku ? [data.sku.sku] : (reservation?.lines ?? []).map((line) => line.sku)
  for (const sku of skus) {
    const { available } = await selling.availability({ sku })
    await db.query('INSERT INTO products VALUES ($1, $2) ON CONFLICT (sku) DO UPDATE SET available = $2', [sku, available])
  }
  await db.query('UPDATE position SET cursor = $1', [cursor])
}

async function follow(): Promise<void> {
  const { rows } = await db.query('SELECT cursor FROM position')
  try {
    for await (const event of selling.events({ after: rows[0].cursor })) await applyEvent(event)
  } catch (error) {
    unless('events-compacted')(error)
    // The saved cursor is too old, so start again from a snapshot of the current state.
    await db.query("UPDATE position SET cursor = '0'")
  }
}

async function forever(job: () => Promise<void>): Promise<never> {
  for (;;) {
    await job().catch(console.error)
    await setTimeout(1000)
  }
}

await db.query(`
  CREATE TABLE IF NOT EXISTS products (sku text PRIMARY KEY, available int);
  CREATE TABLE IF NOT EXISTS orders (id text PRIMARY KEY, status text);
  CREATE TABLE IF NOT EXISTS deliveries (id serial PRIMARY KEY, sku text, quantity int, key text, on_sale boolean DEFAULT false);
  CREATE TABLE IF NOT EXISTS position (cursor text);
  INSERT INTO position SELECT '0' WHERE NOT EXISTS (SELECT FROM position);
`)
await Promise.all([forever(deliver), forever(follow)])
