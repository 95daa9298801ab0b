// Concurrent attempts of identical reads share a request. See router/client/DESIGN.md.

const { resendAlone } = require('./batching.cjs')
const { abortedAnswer, attemptTimedOut, expiredInQueue, slack } = require('./calls.cjs')
const { isAnswer, lateResponseDelay } = require('./lanes.cjs')
const { onceConnectionIsFree } = require('./runtime.cjs')

/** @import { Answer } from './answers.cjs' */
/** @import { Call } from './calls.cjs' */
/** @import { Lane, SendAttempt } from './lanes.cjs' */

/** A read waits for the previous request for its timeout divided by holdTimeDivisor, and at most for lateResponseDelay. */
const holdTimeDivisor = 10
/** setTimeout treats a longer delay as none. */
const maxTimerDelay = 2 ** 31 - 1

/** One GET request, and the calls that wait for its response. */
class SharedRead {
  /** @type {Set<(answer: Answer) => void>} Each function ends the attempt of one call. */
  #waiters = new Set()
  /** No call may join a request that was sent, because the response could miss the caller's own writes. */
  isSent = false
  /** Queues the next request for the same URL, if there is one. */
  startNext = () => {}

  /** @param {Call} first */
  constructor(first) {
    /** @type {Call} The request has the latest deadline of its calls, and no caller's signal. */
    this.call = { ...first, signal: undefined }
  }

  /**
   * Returns the result of the request, unless the call is aborted or times out before.
   *
   * @type {(call: Call) => Promise<Answer>}
   */
  join(call) {
    const { start, end, grace, signal } = call
    if (end + grace > this.call.end + this.call.grace) Object.assign(this.call, { start, end, grace })
    return new Promise((resolve) => {
      /** @param {Answer} answer */
      const finish = (answer) => {
        this.#waiters.delete(finish)
        clearTimeout(timer)
        signal?.removeEventListener('abort', abort)
        Object.assign(call, { node: this.call.node, sentAt: this.call.sentAt })
        resolve(answer)
      }
      const abort = () => finish(abortedAnswer(call))
      const timeOut = () => finish(this.isSent ? { status: 0, node: this.call.node, cause: attemptTimedOut() } : expiredInQueue(call))
      const timer = setTimeout(timeOut, Math.min(end + slack - Date.now(), maxTimerDelay))
      signal?.addEventListener('abort', abort)
      this.#waiters.add(finish)
    })
  }

  /** @type {(sendAlone: SendAttempt) => Promise<Answer>} */
  send(sendAlone) {
    this.isSent = true
    return this.#waiters.size > 0 ? sendAlone(this.call) : Promise.resolve(expiredInQueue(this.call))
  }

  /**
   * Gives each call its own copy of the body. Each call also decodes its own error from the text.
   *
   * @type {(answer: Answer) => void}
   */
  deliver(answer) {
    for (const [index, finish] of [...this.#waiters].entries()) {
      finish(index > 0 && answer.body ? { ...answer, body: JSON.parse(answer.text ?? '') } : answer)
    }
  }
}

/** Lets the reads that start while an identical request is in flight share the next request. */
class SharedReads {
  /** @type {Map<string, SharedRead>} The newest request for each URL, until it ends. */
  #newest = new Map()
  #lane
  #holdTime

  /**
   * @param {InstanceType<typeof Lane>} lane Only shared reads use it, so that no other calls can starve them.
   * @param {number} timeout
   */
  constructor(lane, timeout) {
    this.#lane = lane
    this.#holdTime = Math.min(timeout / holdTimeDivisor, lateResponseDelay)
  }

  /** @type {(call: Call, url: string, sendAlone: SendAttempt) => Promise<Answer>} */
  attempt(call, url, sendAlone) {
    const newest = this.#newest.get(url)
    if (newest && !newest.isSent) return newest.join(call)
    const read = new SharedRead(call)
    this.#newest.set(url, read)
    void this.#run(url, read, newest, sendAlone)
    return read.join(call)
  }

  /** @type {(url: string, read: SharedRead, previous: SharedRead | undefined, sendAlone: SendAttempt) => Promise<void>} */
  async #run(url, read, previous, sendAlone) {
    if (previous) await this.#waitFor(previous)
    const turn = await this.#lane.enqueue(read.call)
    // A framework can throw from fetch to interrupt its caller. That must affect only the calls that it concerns.
    const answer = isAnswer(turn) ? turn : await turn.send(() => read.send(sendAlone)).catch(() => resendAlone(false))
    if (this.#newest.get(url) === read) this.#newest.delete(url)
    read.deliver(answer)
    read.startNext()
  }

  /**
   * Waits until a request has ended and its callers can join the next one, but at most for the hold time.
   *
   * @type {(previous: SharedRead) => Promise<void>}
   */
  #waitFor(previous) {
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, this.#holdTime)
      previous.startNext = () => {
        clearTimeout(timer)
        onceConnectionIsFree(resolve)
      }
    })
  }
}

module.exports = { SharedReads }
