// Starts concurrent calls on command, and reports their outcomes. README.md describes the protocol.
import { createInterface } from 'node:readline'
import { createContext } from 'node:vm'
import { loadClient } from '../typescript/load-client.mjs'
import library from '../typescript/stockade.cjs'

/**
 * @typedef {{ id: number, method: string, with: Record<string, unknown> }} Call
 * @typedef {{ node: string, token: string, timeout_ms: number, batch: boolean, runtime?: string }} Options
 * @typedef {{ id: number, do: string, client: number, options: Options, calls: Call[] }} Command
 * @typedef {import('../typescript/stockade.cjs').Stockade} Stockade
 */

/** @type {Map<unknown, unknown>} The values that JSON cannot carry to the runner. */
const placeholders = new Map([
  ['$unencodable', '\ud83d'],
  ['$nan', Number.NaN],
])

/** @type {Map<number, Stockade>} */
const clients = new Map()

/**
 * Loads the library with only the globals that browsers and edge runtimes have.
 *
 * @type {(userAgent: string) => typeof import('../typescript/stockade.cjs')}
 */
function loadWithoutNode(userAgent) {
  const names = [
    'AbortController', 'AbortSignal', 'DOMException', 'Headers', 'TextDecoder', 'TextDecoderStream', 'TextEncoder', 'URL',
    'URLSearchParams', 'atob', 'btoa', 'clearInterval', 'clearTimeout', 'crypto', 'fetch', 'performance', 'queueMicrotask',
    'structuredClone',
  ]
  const context = createContext({
    ...Object.fromEntries(names.map((name) => [name, globalThis[name]])),
    // The timers of the web platform are numbers, without methods such as unref.
    setTimeout: (...given) => Number(setTimeout(...given)),
    setInterval: (...given) => Number(setInterval(...given)),
    navigator: { userAgent },
    ...(userAgent === 'Cloudflare-Workers' && { WebSocketPair: class {} }),
  })
  return loadClient({ context })
}

/** @type {(options: Options) => Stockade} */
function open({ node, token, timeout_ms, batch, runtime }) {
  const { Stockade } = runtime ? loadWithoutNode(runtime) : library
  return new Stockade(node, { token, timeout: timeout_ms, ...(!batch && { batch }) })
}

/** @type {(outcome: object) => void} */
const report = (outcome) => console.log(JSON.stringify(outcome))

/** @type {(client: Stockade, call: Call) => Promise<void>} */
async function run(client, call) {
  const fields = Object.entries(call.with).map(([name, value]) => [name, placeholders.get(value) ?? value])
  const method = call.method.replace(/_(.)/g, (_, letter) => letter.toUpperCase())
  try {
    report({ id: call.id, answer: await client[method](Object.fromEntries(fields)) })
  } catch (error) {
    const { problem, unknown, key, requestId } = error
    report({ id: call.id, error: { problem, unknown, key, request_id: requestId, message: String(error) } })
  }
}

for await (const line of createInterface({ input: process.stdin })) {
  /** @type {Command} */
  const command = JSON.parse(line)
  switch (command.do) {
    case 'open':
      clients.set(command.client, open(command.options))
      break
    case 'start':
      for (const call of command.calls) void run(clients.get(command.client), call)
      break
    default:
      throw new Error(`unknown command ${command.do}`)
  }
  report({ id: command.id })
}
