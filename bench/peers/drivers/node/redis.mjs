// Makes checkouts through ioredis.
import { randomUUID } from 'node:crypto'
import { setImmediate } from 'node:timers/promises'
import { Redis } from 'ioredis'

/** @import { Checkout, Settings } from './driver.mjs' */
/** @typedef {{ script: string, order: string }} Step */
/** @typedef {(step: Step) => Promise<void>} Execute */

const MAX_BATCH = 256

/**
 * Returns the checkout function of each caller. The callers are spread evenly over the connections.
 * @param {Settings} settings
 * @returns {Checkout[]}
 */
export function redisCallers(settings) {
  const options = {
    host: settings.redisHost,
    port: settings.redisPort,
    tls: {},
    enableAutoPipelining: settings.mode === 'auto',
  }
  const connections = Array.from({ length: settings.connections }, () => new Redis(options))
  const executors = createExecutors(settings.mode, connections)
  return Array.from({ length: settings.callers }, (_, caller) => {
    const execute = /** @type {Execute} */ (executors[caller % executors.length])
    return async () => {
      const order = randomUUID()
      await execute({ script: settings.reserveScript, order })
      await execute({ script: settings.confirmScript, order })
    }
  })
}

/**
 * @param {Settings['mode']} mode
 * @param {Redis[]} connections
 * @returns {Execute[]}
 */
function createExecutors(mode, connections) {
  switch (mode) {
    case 'batched':
      return [createBatcher(connections)]
    case 'auto':
      return connections.map((connection) => (step) => sendAutoPipelined(connection, step))
    default:
      return connections.map((connection) => (step) => send(connection, [step]))
  }
}

/** @param {unknown} result */
function check(result) {
  if (typeof result !== 'number' || result < 0) throw new Error('the script rejected the order')
}

/**
 * Executes steps in one pipeline, and waits until a replica has them.
 * @param {Redis} connection
 * @param {Step[]} steps
 */
async function send(connection, steps) {
  const pipeline = connection.pipeline()
  for (const { script, order } of steps) pipeline.evalsha(script, 0, order, Date.now())
  pipeline.wait(1, 0)
  for (const [error, result] of (await pipeline.exec()) ?? []) {
    if (error) throw error
    check(result)
  }
}

/**
 * Sends WAIT only after the script's result. A WAIT directly behind each script would block the shared connection
 * once per caller, instead of once per pipeline.
 * @param {Redis} connection
 * @param {Step} step
 */
async function sendAutoPipelined(connection, { script, order }) {
  check(await connection.evalsha(script, 0, order, Date.now()))
  await connection.wait(1, 0)
}

/**
 * Returns a function that combines the steps of concurrent callers into pipelines.
 * @param {Redis[]} connections
 * @returns {Execute}
 */
function createBatcher(connections) {
  const idle = [...connections]
  /** @type {(Step & { resolve: () => void, reject: (error: unknown) => void })[]} */
  const queue = []

  /** @param {Redis} connection */
  async function drain(connection) {
    for (;;) {
      await setImmediate() // Callers that are ready to run join this batch.
      const batch = queue.splice(0, MAX_BATCH)
      if (batch.length === 0) break
      try {
        await send(connection, batch)
        for (const { resolve } of batch) resolve()
      } catch (error) {
        for (const { reject } of batch) reject(error)
      }
    }
    idle.push(connection)
  }

  return ({ script, order }) =>
    new Promise((resolve, reject) => {
      queue.push({ script, order, resolve, reject })
      const connection = idle.pop()
      if (connection) drain(connection)
    })
}
