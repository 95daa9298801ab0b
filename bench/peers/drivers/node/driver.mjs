// Makes checkouts through Stockade's JavaScript client or ioredis. See ../README.md for the protocol.
// NODE_EXTRA_CA_CERTS supplies the CA certificate to both libraries.
import { createInterface } from 'node:readline'

/**
 * @typedef {object} Settings
 * @property {'stockade' | 'node:http' | 'pool' | 'auto' | 'batched'} mode
 * @property {number} callers
 * @property {string[]} nodes
 * @property {string} token
 * @property {string} sku
 * @property {string} redisHost
 * @property {number} redisPort
 * @property {number} connections
 * @property {string} reserveScript
 * @property {string} confirmScript
 */

/** @typedef {() => Promise<void>} Checkout */

/**
 * Returns the checkout function of each caller. Only the measured library is loaded.
 * @param {Settings} settings
 * @returns {Promise<Checkout[]>}
 */
async function createCallers(settings) {
  if (settings.mode !== 'stockade' && settings.mode !== 'node:http') {
    const { redisCallers } = await import('./redis.mjs')
    return redisCallers(settings)
  }
  const { Stockade } = await import('../../../../router/client/typescript/stockade.cjs')
  const options = settings.mode === 'node:http' ? { transport: settings.mode } : {}
  const stockade = new Stockade(settings.nodes, { token: settings.token, ...options })
  return Array(settings.callers).fill(async () => {
    const reservation = await stockade.reserve({ sku: settings.sku, quantity: 1 })
    await stockade.confirm(reservation.id)
  })
}

const now = () => performance.now() / 1000

/**
 * @param {Checkout[]} callers
 * @param {number} seconds
 */
async function runTurn(callers, seconds) {
  /** @type {number[]} */
  const latencies = []
  /** @type {string[]} */
  const errors = []
  const began = now()

  /** @param {Checkout} checkout */
  async function repeat(checkout) {
    do {
      const called = now()
      try {
        await checkout()
        latencies.push(now() - called)
      } catch (error) {
        errors.push(String(error))
      }
    } while (now() - began < seconds)
  }

  await Promise.all(callers.map(repeat))
  return { seconds: now() - began, latencies, errors }
}

const callers = await createCallers(JSON.parse(process.env.DRIVER_SETTINGS ?? ''))
for await (const line of createInterface({ input: process.stdin })) {
  console.log(JSON.stringify(await runTurn(callers, Number(line))))
}
process.exit()
