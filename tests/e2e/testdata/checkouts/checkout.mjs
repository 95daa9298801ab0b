// Makes checkouts with the TypeScript client. upgrade_libraries_test.go describes the protocol.
import { createRequire } from 'node:module'
import { createInterface } from 'node:readline'

const { Stockade } = createRequire(import.meta.url)(`${process.cwd()}/router/client/typescript/stockade.cjs`)
const [sku, ...urls] = process.argv.slice(2)
const stockade = new Stockade(urls)

async function checkOut() {
  const reservation = await stockade.reserve({ sku, quantity: 1 })
  const order = await stockade.confirm(reservation.id)
  console.log(order.status)
}

for await (const count of createInterface({ input: process.stdin })) {
  await Promise.all(Array.from({ length: Number(count) }, checkOut))
}
