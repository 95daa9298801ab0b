/** @import { Call } from './calls.cjs' */

/** A node is neither preferred nor checked for recovery for this many milliseconds after a failed attempt. */
const failureMemory = 60_000

/** Chooses the node for each attempt. See docs/clients.md. */
class NodeSelector {
  /** @type {string | undefined} The node that the cluster has last named for writes. */
  #preferred
  /** @type {Map<string, number>} */
  #failedAt = new Map()
  /** @type {Map<string, number>} When each node last served a call. */
  #servedAt = new Map()
  #byHostAndPort

  /**
   * @param {string[]} urls
   * @param {boolean} randomStart
   */
  constructor(urls, randomStart) {
    this.all = [...new Set(urls)]
    /** The client returns to this node, because a rolling restart would otherwise gather all clients at one node. */
    this.start = this.all[randomStart ? Math.floor(Math.random() * this.all.length) : 0] ?? ''
    /** The node for all attempts that do not go to the preferred node. */
    this.current = this.start
    this.#byHostAndPort = new Map(urls.map((url) => [url.split('://')[1]?.toLowerCase(), url]))
  }

  /** @type {(call: Call, method: string) => string} */
  choose({ isRead, retries, wait }, method) {
    const mayPrefer = method === 'POST' && !isRead && retries === 0 && wait === 0
    return mayPrefer && this.#preferred ? this.#preferred : this.current
  }

  /**
   * Prefers the node that the response to a POST request names. Any other value ends the preference.
   *
   * @type {(hostAndPort: string | null) => void}
   */
  prefer(hostAndPort) {
    const node = hostAndPort ? this.#byHostAndPort.get(hostAndPort.toLowerCase()) : undefined
    this.#preferred = node && !this.#hasFailedRecently(node) ? node : undefined
  }

  /**
   * Moves on from a node that failed, by default to the one whose last failure is the oldest. Calls that fail together
   * move on only once.
   *
   * @type {(node: string, next?: string) => void}
   */
  leave(node, next = this.#successorOf(node)) {
    this.#failedAt.set(node, performance.now())
    this.#preferred = undefined
    if (this.current === node) this.current = next
  }

  /** Reports whether the caller must check the starting node. The check counts as a failure until it has passed. */
  claimRecoveryCheck() {
    if (this.current === this.start || this.#hasFailedRecently(this.start)) return false
    this.#failedAt.set(this.start, performance.now())
    return true
  }

  returnToStart() {
    this.#failedAt.delete(this.start)
    this.current = this.start
  }

  /** @type {(node: string) => void} */
  recordService(node) {
    this.#servedAt.set(node, performance.now())
  }

  /** @type {(node: string) => number} */
  lastService(node) {
    return this.#servedAt.get(node) ?? -Infinity
  }

  /** @type {(node: string) => string} */
  #successorOf(node) {
    const position = this.all.indexOf(node)
    const [next = node, ...later] = [...this.all.slice(position + 1), ...this.all.slice(0, position)]
    return later.reduce((best, other) => (this.#lastFailure(other) < this.#lastFailure(best) ? other : best), next)
  }

  /** @type {(node: string) => number} */
  #lastFailure(node) {
    return this.#failedAt.get(node) ?? -Infinity
  }

  /** @type {(node: string) => boolean} */
  #hasFailedRecently(node) {
    return performance.now() - this.#lastFailure(node) < failureMemory
  }
}

module.exports = { NodeSelector }
