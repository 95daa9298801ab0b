import { type Reservation, Stockade } from './stockade~[1]/router/client/typescript/index.ts'

const reservation: Reservation = await new Stockade(Deno.args).reserve({ sku: 'demo', quantity: 1 })
console.log(reservation.status)
