// @ts-check
// The import fails if the loader does not find one of the names.
import library, { newKey, newWebhookSecret, Stockade, StockadeError, signWebhook, webhookEvent } from 'stockade'

for (const [name, value] of Object.entries({ newKey, newWebhookSecret, Stockade, StockadeError, signWebhook, webhookEvent })) {
  if (typeof value !== 'function' || value !== Reflect.get(library, name)) throw new Error(`the two imports of ${name} differ`)
}

const reservation = await new Stockade(process.argv.slice(2)).reserve({ sku: 'demo', quantity: 1 })
console.log(reservation.status)
