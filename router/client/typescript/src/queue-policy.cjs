/** @import { Ticket } from './lanes.cjs' */

/** A queued attempt needs this multiple of the slowest recent response to finish. */
const responseTimeMargin = 3
/** The time that it needs is at most its call's timeout divided by this number. */
const headroomDivisor = 5
/** How quickly a slow response stops counting as recent, in milliseconds. */
const responseTimeHalfLife = 2_000
/** An attempt may wait in an overloaded queue for its call's timeout divided by this number. */
const overloadedWaitDivisor = 10

/**
 * Decides which queued reads and new reservations are no longer worth sending.
 *
 * Normally, an attempt waits until it has too little time left to finish, so that even a large burst succeeds. Sending it
 * later would waste the node's work and a connection, and could leave units reserved for a caller who gets an error.
 *
 * Once that has happened, the queue is overloaded until it is empty again. Only part of the calls can succeed then, so
 * they wait only briefly. Otherwise, every call would take its whole timeout, and the backlog would outlast the crowd.
 */
class QueuePolicy {
  /** The slowest recent response time, as it counted at #recordedAt. */
  #slowestResponse = 0
  #recordedAt = 0
  /** The longest wait of a dropped attempt since the queue was last empty. */
  #longestVainWait = 0
  #failoverAt = -Infinity

  /** @type {(sentAt: number, now: number) => void} */
  recordResponse(sentAt, now) {
    this.#slowestResponse = Math.max(this.#slowestResponseAt(now), now - sentAt)
    this.#recordedAt = now
  }

  /**
   * Lets the attempts that are now queued wait until their deadline, because an unresponsive node has delayed them.
   *
   * @type {(now: number) => void}
   */
  recordFailover(now) {
    this.#failoverAt = now
  }

  recordEmptyQueue() {
    this.#longestVainWait = 0
  }

  /** @type {(ticket: Ticket, now: number) => boolean} */
  drops({ call, queuedAt }, now) {
    if (!call.isSheddable || call.mayHaveTakenEffect) return false
    const hasLostTimeOnFailover = call.grace > 0 || queuedAt <= this.#failoverAt
    if (hasLostTimeOnFailover) return false
    const timeout = call.end - call.start
    const remaining = call.end - now
    const waited = now - Math.max(queuedAt, call.start) // A shared read has the start of its newest call.
    if (remaining < timeout / headroomDivisor && remaining < responseTimeMargin * this.#slowestResponseAt(now)) {
      this.#longestVainWait = Math.max(this.#longestVainWait, waited)
      return true
    }
    const isOverloaded = this.#longestVainWait > timeout / 2 // The failure of a much less patient call proves nothing.
    return isOverloaded && waited > timeout / overloadedWaitDivisor
  }

  /** @type {(now: number) => number} */
  #slowestResponseAt(now) {
    return this.#slowestResponse * 2 ** (Math.min(0, this.#recordedAt - now) / responseTimeHalfLife)
  }
}

module.exports = { QueuePolicy }
