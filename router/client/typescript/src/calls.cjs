// A call makes attempts until one succeeds, one is rejected, or its time runs out. This module has its state and its deadlines.

/** @import { Answer } from './answers.cjs' */
/** @import { Shape } from './arguments.cjs' */
/** @import { QueuedItem } from './batching.cjs' */
/** @import { ComposedRequest } from './requests.cjs' */

/** The deadline of one attempt, and the extra time for its response to arrive, in milliseconds. */
const attemptTime = 2_000
const slack = 500

/**
 * @typedef {object} Operation An operation of the API, as openapi.json declares it.
 * @property {string} id
 * @property {string} method
 * @property {string} path
 * @property {string} [subject] The first parameter of the path, which a caller can pass before the options.
 * @property {Shape} shape
 * @property {boolean} [isKeyed] Whether the operation takes an idempotency key.
 * @property {string[]} [query] The fields that go into the query of a request with a body.
 * @property {'read' | 'demand' | 'action' | 'internal'} requestClass
 * @property {string[] | null} fields The fields that identify a response or a batch's value, or null if there is no content.
 */

/**
 * @typedef {object} Call The retry state of one call. Times are in milliseconds.
 * @property {Operation} operation
 * @property {ComposedRequest | undefined} [request] A call with an item has none until it needs a request of its own.
 * @property {number} start
 * @property {number} [serial] It orders the calls of a client, many of which can start in one millisecond.
 * @property {number} end The deadline of the call.
 * @property {number} wait How long a request may wait for units.
 * @property {number | undefined} [deferredWaitEnd] When the wait ends, if the call has first tried to do without it.
 * @property {number} grace The time beyond the deadline that retries can use.
 * @property {number} retries
 * @property {boolean} [isRead] Whether the class of the call is read, whatever its method.
 * @property {boolean} [isSheddable] Whether the call is a read or new demand, which yield to the calls of buyers who have units.
 * @property {boolean} [mayHaveTakenEffect] Whether an earlier attempt has an unknown outcome.
 * @property {string} node The node of the latest attempt.
 * @property {number} [sentAt] When the latest attempt started, on the clock of performance.now.
 * @property {boolean} [hasExcusedNode] Whether the call has stayed with a busy node after an error response other than overload.
 * @property {Set<string>} [deadRoutes] The nodes at which a proxy has returned 404.
 * @property {QueuedItem | undefined} [item] It is defined while the attempts of the call can join a batch.
 * @property {string | undefined} [sharedURL] It is defined while the attempts of the call can share a read.
 * @property {AbortSignal | undefined} [signal] The caller's signal. Such a call never joins a batch.
 */

/**
 * Returns the time that a node gets for an attempt that starts now.
 *
 * @type {(call: Call, now: number) => number}
 */
const attemptTimeout = ({ end, grace, wait }, now) => Math.max(1, Math.min(end + grace - now, attemptTime + wait, 30_000))

/** @type {(call: Call, now: number) => boolean} */
const isOverdue = ({ end, grace }, now) => now >= end + grace

const attemptTimedOut = () => new DOMException('the attempt timed out', 'TimeoutError')

/** @type {(call: Call, when: string) => Answer} */
const expiredAnswer = ({ node }, when) => ({ status: 0, node, cause: new Error(`the call timed out ${when}`), expired: true })

/** @type {(call: Call) => Answer} */
const expiredInQueue = (call) => expiredAnswer(call, 'in the queue of the client, because earlier requests have not finished')

/** @type {(call: Call) => Answer} */
const abortedAnswer = ({ node, signal }) => ({ status: 0, node, cause: signal?.reason, expired: true })

/** @type {(attempt: number) => number} */
const backoff = (attempt) => Math.random() * Math.min(1000, 20 * 2 ** attempt)

/** @type {(time: number, signal?: AbortSignal) => Promise<void>} */
const sleep = (time, signal) =>
  new Promise((resolve) => {
    const wake = () => {
      clearTimeout(timer)
      signal?.removeEventListener('abort', wake)
      resolve()
    }
    const timer = setTimeout(wake, time)
    signal?.addEventListener('abort', wake)
  })

module.exports = { abortedAnswer, attemptTimedOut, attemptTimeout, backoff, expiredAnswer, expiredInQueue, isOverdue, slack, sleep }
