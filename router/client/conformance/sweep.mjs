// Reads the calls of the argument sweep from standard input, and prints the outcome of each. See README.md.
import { readFileSync } from 'node:fs'
import { Stockade, StockadeError } from '../typescript/stockade.cjs'

/** @typedef {{ method: string, arguments: unknown[], getters: boolean }} Call */
/** @typedef {{ echo?: string, error?: string }} Outcome */

/** @type {Record<string, unknown>} */
const placeholders = {
  $absent: undefined,
  $nan: Number.NaN,
  $infinity: Infinity,
  $unencodable: '\ud800',
  $function: () => 1,
  $lazy: Promise.resolve({}),
  $set: new Set([1]),
  $invalidDate: new Date(Number.NaN),
  $map: new Map([['a', 1]]),
  $symbol: Symbol('a'),
  $bigint: 1n,
}

/** @type {(value: unknown) => unknown} */
function expand(value) {
  if (typeof value === 'string' && Object.hasOwn(placeholders, value)) return placeholders[value]
  if (Array.isArray(value)) return value.map(expand)
  if (typeof value !== 'object' || value === null) return value
  return Object.fromEntries(Object.entries(value).map(([name, member]) => [name, expand(member)]))
}

/**
 * Converts each object to a class instance whose fields are getters, unless the caller chooses the names of its fields.
 *
 * @type {(value: unknown) => unknown}
 */
function withGetters(value) {
  if (Array.isArray(value)) return value.map(withGetters)
  if (typeof value !== 'object' || value === null || 'free' in value) return value
  class Instance {}
  for (const [name, member] of Object.entries(value)) Object.defineProperty(Instance.prototype, name, { get: () => withGetters(member) })
  return new Instance()
}

/** @type {(client: Stockade, call: Call) => Promise<Outcome>} */
async function make(client, call) {
  let error
  try {
    const outcomes = await client[call.method](...call.arguments.map(call.getters ? withGetters : expand))
    error = outcomes?.[0]?.error // Only a batch method returns its error.
  } catch (thrown) {
    error = thrown
  }
  if (!error) return {}
  if (error.problem) return { echo: error.problem.detail }
  if (!(error instanceof StockadeError) || error.kind === 'invalid') return { error: String(error) }
  throw error
}

/** @type {{ node: string, concurrent: boolean, calls: Call[] }} */
const { node, concurrent, calls } = JSON.parse(readFileSync(0, 'utf8'))
const client = new Stockade(node, { timeout: 600_000, transport: 'node:http' })
/** @type {(Outcome | Promise<Outcome>)[]} */
const outcomes = []
for (const call of calls) outcomes.push(concurrent ? make(client, call) : await make(client, call))
console.log(JSON.stringify(await Promise.all(outcomes)))
