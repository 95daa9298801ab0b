// Lanes limit the number of concurrent requests, and therefore of connections. See router/client/DESIGN.md.

const { abortedAnswer, attemptTimeout, expiredInQueue, isOverdue } = require('./calls.cjs')
const { QueuePolicy } = require('./queue-policy.cjs')
const { bun, onceConnectionIsFree } = require('./runtime.cjs')
const { hasMissedWait } = require('./waits.cjs')

/** @import { Answer } from './answers.cjs' */
/** @import { Batcher } from './batching.cjs' */
/** @import { Call } from './calls.cjs' */

/**
 * @typedef {object} RequestCounter
 * @property {number} count
 */

/**
 * @typedef {object} LaneLimits
 * @property {number} slots A batch always needs a slot. Any other request needs one only to open a connection.
 * @property {number} slotTime The time after which a request without a response gives up its slot, in milliseconds.
 * @property {boolean} [isPatient] Whether requests keep their slots while other requests get responses. The node is then
 *   only busy, and more handshakes would make that worse.
 * @property {number} maxRequests The limit of requests in flight, with or without a slot.
 * @property {number} maxCalls The limit of the calls in those requests.
 * @property {RequestCounter} [sharedRequests] Counts the requests of all clients, if maxRequests applies to the process.
 */

/** After this many milliseconds, a request without a response lets the next one start, in case only its shard or node is slow. */
const lateResponseDelay = 100
/** The backlog of a crowd beyond this number of calls in each lane stays in the client. */
const maxCrowdCallsInFlight = 512
/** A late batch counts as at most this many calls. Otherwise, one full batch could block its lane until it times out. */
const maxCountedLateCalls = maxCrowdCallsInFlight / 2

/** @type {LaneLimits} */
const actionBatchLimits = { slots: 2, slotTime: lateResponseDelay, maxRequests: 16, maxCalls: Infinity }
const crowdBatchLimits = { ...actionBatchLimits, maxCalls: maxCrowdCallsInFlight }
/** @type {LaneLimits} */
const actionLimits = { slots: 8, slotTime: lateResponseDelay, maxRequests: 64, maxCalls: Infinity }
const crowdLimits = { ...actionLimits, slotTime: 1_000, isPatient: true }
/**
 * Bun runs a limited number of requests in a process, and queues the rest. Waits may use half of them, so that confirmations
 * and the application's own requests still run.
 */
const maxWaitsInProcess = bun ? Math.ceil((Number(bun.env.BUN_CONFIG_MAX_HTTP_REQUESTS) || 256) / 2) : Infinity
/** Each request that waits for stock needs its own connection. */
const waitingLimits = { ...actionLimits, maxRequests: maxWaitsInProcess, sharedRequests: { count: 0 } }
/** On Bun, a call that cannot defer its wait may use another quarter of the requests, because its units may be in stock. */
const undeferrableWaitingLimits = { ...waitingLimits, maxRequests: Math.floor(maxWaitsInProcess * 1.5) }

/** The time between the checks of a queue for free slots and expired calls, in milliseconds. */
const queueCheckInterval = 20
/** A batch gets the shortest timeout of its calls, so their timeouts may differ only by this factor. */
const maxTimeoutRatio = 2

/** @typedef {(call: Call) => Promise<Answer>} SendAttempt Sends one request, with the deadline of the given call. */

/**
 * @typedef {object} Turn The permission to send one request.
 * @property {number} startedAt
 * @property {number} countedCalls The number of its calls that count toward maxCalls.
 * @property {Ticket[]} others The other attempts that the request must carry, as a batch.
 * @property {(sendAlone: SendAttempt) => Promise<Answer>} send Sends the request, and ends the turn.
 */

/** @type {(result: Turn | Answer) => result is Answer} */
const isAnswer = (result) => 'status' in result

/**
 * @typedef {object} Ticket One attempt of a call in a queue.
 * @property {Call} call
 * @property {number} queuedAt
 * @property {(result: Turn | Answer) => void} resolve
 */

/**
 * Counts the idle connections of a client. The runtime opens a connection for each request that finds no idle one, and
 * fetch does not report that. The count is therefore an estimate: each response leaves an idle connection behind.
 */
class IdleConnections {
  count = 0
  lastResponseAt = -Infinity

  /** Uses an idle connection, and reports whether there was one. */
  take() {
    if (this.count === 0) return false
    this.count--
    return true
  }

  /**
   * Records the end of a request. After a request without a response, the other connections may be broken too. The
   * count has a limit, because a proxy can close idle connections unnoticed.
   *
   * @type {(answer: Answer | undefined) => void}
   */
  record(answer) {
    if (answer?.status) this.lastResponseAt = Date.now()
    this.count = answer?.status ? Math.min(this.count + 1, crowdLimits.maxRequests) : 0
  }
}

/** Queues the attempts of one kind of call until a request slot is free. */
class Lane {
  #limits
  #batcher
  #idleConnections
  /** @type {Ticket[]} */
  #queue = []
  /** @type {Set<Turn>} The requests that occupy a slot, oldest first. */
  #slots = new Set()
  #requestsInFlight = 0
  /** The requests that count toward maxRequests. */
  #limitedRequests
  #callsInFlight = 0
  #policy = new QueuePolicy()
  #dispatchScheduled = false
  /** @type {ReturnType<typeof setInterval> | undefined} The timer runs only while calls wait for a slot. */
  #timer

  /**
   * @param {LaneLimits} limits
   * @param {IdleConnections} idleConnections The lanes of a client share the connections of the runtime.
   * @param {InstanceType<typeof Batcher>} [batcher] Without it, each call gets its own request.
   */
  constructor(limits, idleConnections, batcher) {
    this.#limits = limits
    this.#limitedRequests = limits.sharedRequests ?? { count: 0 }
    this.#idleConnections = idleConnections
    this.#batcher = batcher
  }

  /**
   * Makes one attempt of a call in its turn, either in a batch or with sendAlone.
   *
   * @type {(turn: Turn, call: Call, sendAlone: SendAttempt) => Promise<Answer>}
   */
  async #send(turn, call, sendAlone) {
    /** @type {Answer | undefined} */
    let answer
    try {
      if (this.#batcher && turn.others.length > 0) {
        const [own, ...answers] = await this.#batcher.send([call, ...turn.others.map((ticket) => ticket.call)])
        // All callers must resume in the same round of microtasks. A late caller would miss the batch of their next calls.
        for (const [index, other] of answers.entries()) turn.others[index]?.resolve(other)
        answer = /** @type {Answer} */ (own)
      } else {
        answer = call.signal?.aborted ? abortedAnswer(call) : await sendAlone(call)
      }
      return answer
    } finally {
      this.#endTurn(turn, answer)
    }
  }

  /** Reports whether a further request would exceed maxRequests. */
  isAtLimit() {
    return this.#limitedRequests.count + this.#queue.length >= this.#limits.maxRequests
  }

  /** Reports whether a further request would have to wait for a slot, an idle connection or the end of another request. */
  isFull() {
    this.#freeOldSlots()
    if (this.isAtLimit()) return true
    return this.#queue.length >= this.#limits.slots - this.#slots.size + this.#idleConnections.count
  }

  /**
   * Returns a turn, or the result of the attempt if it expired or joined the batch of another call. The caller sends the
   * turn, so that tracing libraries and frameworks see its asynchronous context. The dispatch sends nothing, because it
   * runs in the context of whichever call last woke the lane.
   *
   * @type {(call: Call) => Promise<Turn | Answer>}
   */
  enqueue(call) {
    return new Promise((resolve) => {
      const ticket = { call, queuedAt: Date.now(), resolve }
      // A reservation that may already hold units goes first, so that its caller learns about them.
      if (call.isSheddable && call.mayHaveTakenEffect) this.#queue.unshift(ticket)
      else if (call.wait > 0) this.#insertByStart(ticket)
      else this.#queue.push(ticket)
      if (this.#timer) return // The call waits for a slot behind the other calls.
      // A deferred wait follows a rejection. The other calls of that batch must first take their places too.
      if (call.wait > 0 && call.deferredWaitEnd) onceConnectionIsFree(() => this.#dispatch())
      else this.#scheduleDispatch()
    })
  }

  /**
   * Keeps waits in the order of their calls, although the rejections that precede deferred waits arrive in any order.
   *
   * @type {(ticket: Ticket) => void}
   */
  #insertByStart(ticket) {
    const { serial = 0 } = ticket.call
    const previous = this.#queue.findLastIndex(({ call }) => call.mayHaveTakenEffect || (call.serial ?? 0) < serial)
    this.#queue.splice(previous + 1, 0, ticket)
  }

  /** Defers the dispatch by a microtask, so that calls that start together can share a batch. */
  async #scheduleDispatch() {
    if (this.#dispatchScheduled) return
    this.#dispatchScheduled = true
    await undefined // Unlike queueMicrotask, this also works under the fake timers of a test framework.
    this.#dispatchScheduled = false
    this.#dispatch()
  }

  #dispatch() {
    this.#freeOldSlots()
    while (this.#queue.length > 0 && this.#hasRoom()) {
      const [first, ...others] = this.#takeTickets()
      first?.resolve(this.#startTurn(first.call, others))
    }
    if (this.#queue.length > 0) {
      this.#timer ??= setInterval(() => this.#checkQueue(), queueCheckInterval)
    } else {
      clearInterval(this.#timer)
      this.#timer = undefined
      this.#policy.recordEmptyQueue()
    }
  }

  #checkQueue() {
    const now = Date.now()
    this.#queue = this.#queue.filter((ticket) => !this.#expire(ticket, now))
    this.#dispatch()
  }

  #freeOldSlots() {
    const { slotTime, isPatient } = this.#limits
    const lateSince = Date.now() - slotTime
    if (isPatient && this.#idleConnections.lastResponseAt > lateSince) return
    for (const turn of this.#slots) if (turn.startedAt <= lateSince) this.#markLate(turn)
  }

  /** @type {(turn: Turn) => void} */
  #markLate(turn) {
    this.#slots.delete(turn)
    const excess = Math.max(0, turn.countedCalls - maxCountedLateCalls)
    turn.countedCalls -= excess
    this.#callsInFlight -= excess
  }

  #hasRoom() {
    const { slots, maxRequests, maxCalls } = this.#limits
    if (this.#limitedRequests.count >= maxRequests || this.#callsInFlight >= maxCalls) return false
    return this.#slots.size < slots || (!this.#batcher && this.#idleConnections.count > 0)
  }

  /** @type {(call: Call, others: Ticket[]) => Turn} */
  #startTurn(call, others) {
    /** @type {Turn} */
    const turn = { startedAt: Date.now(), countedCalls: 1 + others.length, others, send: (sendAlone) => this.#send(turn, call, sendAlone) }
    const hasConnection = this.#idleConnections.take()
    if (this.#batcher || !hasConnection) this.#slots.add(turn)
    this.#requestsInFlight++
    this.#limitedRequests.count++
    this.#callsInFlight += turn.countedCalls
    return turn
  }

  /** @type {(turn: Turn, answer: Answer | undefined) => void} */
  #endTurn(turn, answer) {
    this.#idleConnections.record(answer)
    if (answer?.unresponsive) this.#policy.recordFailover(Date.now())
    else this.#policy.recordResponse(turn.startedAt, Date.now())
    this.#slots.delete(turn)
    this.#requestsInFlight--
    this.#limitedRequests.count--
    this.#callsInFlight -= turn.countedCalls
    if (this.#queue.length === 0) return
    if (this.#requestsInFlight > 0) onceConnectionIsFree(() => this.#dispatch())
    else this.#scheduleDispatch()
  }

  /** Removes the tickets for the next request from the queue. The list is empty if all tickets had expired. */
  #takeTickets() {
    const maxSize = Math.min(this.#batcher?.maxSize ?? 1, this.#limits.maxCalls - this.#callsInFlight)
    const now = Date.now()
    const taken = []
    const skipped = []
    let shortest = Infinity
    let longest = 0
    let visited = 0
    for (const ticket of this.#queue) {
      if (taken.length === maxSize) break
      visited++
      if (this.#expire(ticket, now)) continue
      const timeout = attemptTimeout(ticket.call, now)
      if (timeout > shortest * maxTimeoutRatio || longest > timeout * maxTimeoutRatio) {
        skipped.push(ticket)
        continue
      }
      shortest = Math.min(shortest, timeout)
      longest = Math.max(longest, timeout)
      taken.push(ticket)
    }
    this.#queue.splice(0, visited)
    if (skipped.length > 0) this.#queue = skipped.concat(this.#queue)
    return taken
  }

  /**
   * Ends an attempt that was aborted or has waited too long for a slot, and reports whether it did so.
   * An attempt that finds a free slot is sent, however short its timeout is.
   *
   * @type {(ticket: Ticket, now: number) => boolean}
   */
  #expire(ticket, now) {
    const { call, resolve } = ticket
    if (call.signal?.aborted) {
      resolve(abortedAnswer(call))
      return true
    }
    if (this.#timer === undefined) return false
    if (hasMissedWait(ticket, now)) {
      resolve({ status: 0, resendWithoutWait: true })
      return true
    }
    if (!this.#policy.drops(ticket, now) && !isOverdue(call, now)) return false
    resolve(expiredInQueue(call))
    return true
  }
}

module.exports = {
  actionBatchLimits,
  actionLimits,
  crowdBatchLimits,
  crowdLimits,
  IdleConnections,
  isAnswer,
  Lane,
  lateResponseDelay,
  undeferrableWaitingLimits,
  waitingLimits,
}
