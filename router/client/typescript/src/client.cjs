const {
  answerOf,
  hasFields,
  isDeadRoute,
  isOverload,
  isRejection,
  leavesUnknown,
  parseDocument,
  passesRecoveryCheck,
  problemOf,
  resultsOf,
  showsService,
} = require('./answers.cjs')
const { itemsOf, requestOf } = require('./arguments.cjs')
const { Batcher, decodeItem, encodeItem, itemFailure } = require('./batching.cjs')
const { abortedAnswer, attemptTimedOut, attemptTimeout, backoff, expiredAnswer, isOverdue, slack, sleep } = require('./calls.cjs')
const { failure, StockadeError } = require('./errors.cjs')
const {
  actionBatchLimits,
  actionLimits,
  crowdBatchLimits,
  crowdLimits,
  IdleConnections,
  isAnswer,
  Lane,
  undeferrableWaitingLimits,
  waitingLimits,
} = require('./lanes.cjs')
const { NodeSelector } = require('./nodes.cjs')
const { compose, distributeFields } = require('./requests.cjs')
const { hasRequestScopedIO } = require('./runtime.cjs')
const { SharedReads } = require('./shared-reads.cjs')
const { isSnapshotEvent, spoolSnapshot } = require('./spool.cjs')
const { InvalidHeaderError, isCertificateError, UnbuildableError, UnresponsiveError } = require('./transport-errors.cjs')
const { openWithFetch, transportNamed } = require('./transports.cjs')
const { canDeferWait, remainingWait } = require('./waits.cjs')

/** @import * as api from '../stockade.cjs' */
/** @import { Answer } from './answers.cjs' */
/** @import { PostBatch, QueuedItem } from './batching.cjs' */
/** @import { Call, Operation } from './calls.cjs' */
/** @import { SendAttempt, Turn } from './lanes.cjs' */
/** @import { ComposedRequest } from './requests.cjs' */
/** @import { CompleteResponse, Exchange, OutgoingRequest } from './transports.cjs' */

/** The part of the slack that a call can use for retries after it has lost time on an unresponsive node. */
const failoverGrace = 400
/** Nodes send a checkpoint every 15 seconds, so a stream that is silent for this long is dead. */
const silence = 45_000
/** A new stream tries each address this often if the certificate is untrusted, because the address can stand for several nodes. */
const certificateTries = 10

// These constants control the detection of unresponsive nodes, which router/client/DESIGN.md describes.
/** The probe delay is the timeout divided by probeDelayDivisor, and at most maxProbeDelay. */
const probeDelayDivisor = 5
const maxProbeDelay = 250
/** The time between the checks of a node during a long attempt. */
const recheckInterval = 1_000
/** The time limit of a check in which no node responds. */
const checkTimeout = 2_000
/** No call waits for the probe of an idle connection, so a busy node gets more time than for an attempt. */
const idleProbeTimeout = 5_000
/** Both ports serve this small static page without a token. */
const probePath = '/problems/overloaded'
/** Unlike a probe, this read fails at a node that cannot reach the leaders. The SKU need not exist. */
const recoveryCheckPath = '/v1/skus/stockade-probe/availability?consistency=strong'

/** Sends requests, and retries them according to the API's retry rules. */
class Client {
  #nodes
  /** @type {Set<string>} The nodes for which no request can be built. */
  #unusableNodes = new Set()
  #transport
  /** @type {Map<string, { started: number, firstToRespond: Promise<string> }>} The latest check of each node. */
  #checks = new Map()
  /** @type {Record<string, string>} The header with the token, if there is one. */
  #credentials
  #timeout
  #probeDelay
  #startedCalls = 0
  #idleConnections = new IdleConnections()
  #lanes
  /** @type {InstanceType<typeof Batcher> | undefined} */
  #batcher
  /** @type {InstanceType<typeof SharedReads> | undefined} */
  #sharedReads

  /**
   * @param {string | string[]} nodes
   * @param {api.Options} options
   */
  constructor(nodes, { token = '', timeout = 10_000, batch = true, transport = 'fetch', randomStart = false } = {}) {
    if (![nodes].flat()[0]) throw new TypeError("at least one node address is required")
    const urls = [nodes].flat().map((node) => (node.includes('://') ? node : `http://${node}`).replace(/\/$/, ''))
    this.#nodes = new NodeSelector(urls, randomStart)
    this.#transport = transportNamed(transport)
    this.#credentials = token.trim() ? { Authorization: `Bearer ${token.trim()}` } : {}
    this.#timeout = timeout
    this.#probeDelay = Math.min(timeout / probeDelayDivisor, maxProbeDelay)
    const idleConnections = this.#idleConnections
    if (batch && !hasRequestScopedIO) {
      this.#batcher = new Batcher((call, url, body) => this.#postBatch(call, url, body))
      this.#sharedReads = new SharedReads(new Lane(crowdLimits, idleConnections), timeout)
    }
    this.#lanes = {
      reservations: new Lane(crowdBatchLimits, idleConnections, this.#batcher),
      actions: new Lane(actionBatchLimits, idleConnections, this.#batcher),
      turns: new Lane(crowdBatchLimits, idleConnections, this.#batcher),
      tokens: new Lane(crowdBatchLimits, idleConnections, this.#batcher),
      groupTokens: new Lane(crowdBatchLimits, idleConnections, this.#batcher),
      sheddable: new Lane(crowdLimits, idleConnections),
      urgent: new Lane(actionLimits, idleConnections),
      waiting: new Lane(waitingLimits, idleConnections),
      undeferrableWaiting: new Lane(undeferrableWaitingLimits, idleConnections),
    }
  }

  /**
   * Makes a call, and returns the body of its response.
   *
   * @type {<T>(operation: Operation, given: unknown[]) => Promise<T>}
   */
  send(operation, given) {
    try {
      return this.#makeAttempts(this.#startSingleCall(operation, given))
    } catch (error) {
      return Promise.reject(error) // An invalid argument fails like any other call.
    }
  }

  /**
   * Makes the attempts of a call, and returns the body of its response.
   *
   * Thousands of calls can wait in a queue, and the garbage collector copies all that they hold. A queued call therefore
   * holds neither closures nor its arguments, and this is its only suspended function.
   *
   * @type {<T>(call: Call) => Promise<T>}
   */
  async #makeAttempts(call) {
    let unknown = false
    /** @type {Answer | undefined} */
    let failed
    for (;;) {
      call.mayHaveTakenEffect = unknown
      if (call.item && this.#batcher?.isBlocked(call.item)) leaveBatches(call)
      const turn = await this.#awaitTurn(call, this.#sendAlone)
      const answer = isAnswer(turn) ? turn : await turn.send(this.#sendAlone)
      if ('body' in answer) return /** @type {never} */ (answer.body)
      if (answer.resendWithoutWait) {
        call.deferredWaitEnd = undefined
        this.#setWait(call, 0)
        continue
      }
      if (answer.resendAlone) {
        if (answer.mayHaveTakenEffect) unknown = true
        if (call.item) leaveBatches(call)
        else call.sharedURL = undefined
        if (!isOverdue(call, Date.now())) continue
        failed ??= expiredAnswer(call, 'before it could be resent in a request of its own')
        break
      }
      if (answer.expired) {
        failed ??= answer // The error of an earlier attempt says more about the cause.
        break
      }
      failed = answer
      unknown = !call.isRead && leavesUnknown(call.operation, answer, unknown)
      if (call.wait === 0 && remainingWait(call) > 0 && problemOf(answer)?.code === 'insufficient-stock') {
        failed = undefined
        this.#setWait(call, remainingWait(call))
        continue
      }
      if (this.#isFinal(call, answer) || !(await this.#prepareRetry(call, answer))) break
    }
    // Promise.reject would cost more CPU time, and resume the caller too late to join the next batch.
    throw failure(failed, { unknown, key: call.item?.key ?? call.request?.headers['Idempotency-Key'] })
  }

  /** @type {(operation: Operation, given: unknown[]) => Call} */
  #startSingleCall(operation, given) {
    const { method, path, query } = operation
    const fields = requestOf(operation, given)
    const item = this.#batcher && encodeItem(method, path, fields)
    const request = item ? undefined : compose(method, path, fields, query)
    const call = this.#startCall(operation, request?.wait ?? 0, Object(fields).signal)
    call.item = item
    call.request = request
    if (method === 'GET') call.sharedURL = request?.url // A GET request has only the client's own headers.
    if (request && call.wait > 0 && this.#lanes.waiting.isFull() && canDeferWait(request)) {
      call.deferredWaitEnd = call.start + call.wait
      this.#setWait(call, 0)
    }
    return call
  }

  /** @type {SendAttempt} */
  #sendAlone = (call) => {
    if (call.wait > 0 && call.deferredWaitEnd) this.#setWait(call, Math.max(1, remainingWait(call)))
    return this.#attempt(call, call.operation.method, ownRequest(call), call.operation.fields)
  }

  /**
   * Changes the wait_ms of a call and its request, or removes it for 0. The idempotency key stays valid.
   *
   * @type {(call: Call, wait: number) => void}
   */
  #setWait(call, wait) {
    const request = ownRequest(call)
    const fields = { ...JSON.parse(request.body ?? ''), wait_ms: wait || undefined }
    request.body = JSON.stringify(fields)
    request.wait = wait
    call.wait = wait
    if (this.#batcher && !call.signal) call.item = encodeItem('POST', request.url, { ...fields, key: request.headers['Idempotency-Key'] })
  }

  /**
   * Makes a batch call, and retries only the items that need it. The value of an item is the resultField of its result,
   * or the whole result if resultField is empty.
   *
   * @template Value
   * @param {Operation} operation
   * @param {Record<'itemsField' | 'resultField', string>} layout
   * @param {unknown[]} given
   * @returns {Promise<api.BatchOutcome<Value>[]>}
   */
  async sendBatch(operation, { itemsField, resultField }, given) {
    const { path, fields } = operation
    const options = requestOf(operation, given) // It is a copy, so retries send the same items even if the caller changes them.
    const items = itemsOf(options, itemsField)
    const wait = items.reduce((longest, item) => Math.max(longest, Number(item.wait_ms) || 0), 0)
    const call = this.#startCall(operation, wait, Object(options).signal)
    /** @type {api.BatchOutcome<Value>[]} */
    const outcomes = []
    let pending = items.map((item, index) => ({ item, index }))
    while (pending.length > 0) {
      const sent = pending
      pending = []
      call.mayHaveTakenEffect = sent.some(({ index }) => outcomes[index]?.error?.unknown)
      const request = distributeFields('POST', path, { [itemsField]: sent.map(({ item }) => item) })
      const sendItems = () => this.#attempt(call, 'POST', request, ['results'])
      const turn = await this.#awaitTurn(call, sendItems)
      const answer = isAnswer(turn) ? turn : await turn.send(sendItems)
      if (answer.resendWithoutWait) {
        for (const { item } of sent) delete item.wait_ms
        call.wait = 0
        pending = sent
        continue
      }
      if (answer.expired && call.retries > 0) break // The items keep the errors of the previous attempt.
      const results = resultsOf(answer, sent.length)
      /** @type {Answer[]} */
      const failures = []
      for (const [position, { item, index }] of sent.entries()) {
        const result = results[position] ?? {}
        const { status = 0, replayed = false, problem } = result
        const value = resultField ? result[resultField] : result
        const key = item.idempotency_key
        if ([200, 201].includes(status) && hasFields(value, fields ?? [])) {
          outcomes[index] = { value: /** @type {Value} */ (value), key, replayed }
          continue
        }
        // Without a result of its own, the item shares the failure of the whole request.
        const failed = problem ? itemFailure(status, problem, answer) : answer
        const unknown = leavesUnknown(operation, failed, outcomes[index]?.error?.unknown ?? false)
        outcomes[index] = { error: failure(failed, { unknown, key }), key, replayed: false }
        if (this.#isFinal(call, failed)) continue
        pending.push({ item, index })
        failures.push(failed)
      }
      const overload = failures.every(isOverload) ? failures[0] : undefined
      if (pending.length > 0 && (answer.expired || !(await this.#prepareRetry(call, overload ?? answer)))) break
    }
    return outcomes
  }

  /** @type {(operation: Operation, wait: number, signal: AbortSignal | undefined) => Call} */
  #startCall(operation, wait, signal) {
    const start = Date.now()
    const isRead = operation.requestClass === 'read'
    return {
      operation,
      start,
      serial: this.#startedCalls++,
      end: start + this.#timeout + wait,
      wait,
      grace: 0,
      retries: 0,
      node: this.#nodes.current,
      isRead,
      isSheddable: isRead || operation.requestClass === 'demand',
      signal,
      // Nearly all calls set these fields, and adding them later would allocate more memory.
      item: undefined,
      request: undefined,
      mayHaveTakenEffect: false,
    }
  }

  /**
   * Returns a turn that the caller must send, or the result of an attempt that needed no turn of its own.
   *
   * @type {(call: Call, sendAlone: SendAttempt) => Answer | Promise<Turn | Answer>}
   */
  #awaitTurn(call, sendAlone) {
    if (call.signal?.aborted) return abortedAnswer(call)
    if (hasRequestScopedIO) return sendAlone(call)
    if (call.sharedURL && this.#sharedReads) return this.#sharedReads.attempt(call, call.sharedURL, sendAlone)
    return this.#laneOf(call).enqueue(call)
  }

  /** @type {(call: Call) => InstanceType<typeof Lane>} */
  #laneOf({ item, request, wait, isSheddable }) {
    if (item) return this.#lanes[item.kind]
    if (wait > 0 && this.#lanes.waiting.isAtLimit() && !(request && canDeferWait(request))) return this.#lanes.undeferrableWaiting
    if (wait > 0) return this.#lanes.waiting
    return isSheddable ? this.#lanes.sheddable : this.#lanes.urgent
  }

  /** @type {PostBatch} */
  #postBatch(call, url, body) {
    const headers = { 'Content-Type': 'application/json' }
    return this.#attempt(call, 'POST', { url, headers, body, wait: 0 }, ['results'])
  }

  /**
   * Makes one attempt of a call.
   *
   * @param {Call} call
   * @param {string} method
   * @param {ComposedRequest} request
   * @param {string[] | null} responseFields
   * @returns {Promise<Answer>}
   */
  async #attempt(call, method, { url, headers, body }, responseFields) {
    if (this.#nodes.claimRecoveryCheck()) void this.#returnIfRecovered()
    call.node = this.#nodes.choose(call, method)
    call.sentAt = performance.now()
    const time = attemptTimeout(call, Date.now())
    const limit = Math.min(time, call.end - Date.now()) + slack
    Object.assign(headers, this.#credentials, { 'X-Timeout-Ms': `${time}` })
    try {
      const response = await this.#exchange(call, url, limit, { method, headers, body })
      this.#batcher?.observeRateLimit(url, response)
      if (showsService(url, response)) this.#nodes.recordService(call.node)
      if (method === 'POST') this.#nodes.prefer(response.headers.get('X-Preferred-Node'))
      return answerOf(response, responseFields)
    } catch (cause) {
      if (cause instanceof Error && 'digest' in cause) throw cause // Next.js throws this to opt out of static rendering.
      return this.#unanswered(call.node, cause)
    }
  }

  /** Returns to the starting node if it serves calls again. No call waits for this check. */
  async #returnIfRecovered() {
    /** @type {Exchange | undefined} */
    let exchange
    const timer = setTimeout(() => exchange?.abort(), checkTimeout)
    try {
      exchange = this.#transport(this.#nodes.start + recoveryCheckPath, { method: 'GET', headers: this.#credentials })
      if (!passesRecoveryCheck(await exchange.response)) return
      this.#nodes.returnToStart()
      this.#idleConnections.count = 0 // They lead to the other node.
    } catch {
      // The node is still unreachable.
    } finally {
      clearTimeout(timer)
    }
  }

  /**
   * Reports whether a failure ends a call. A proxy's 404 does so only once every address has returned one.
   *
   * @type {(call: Call, answer: Answer) => boolean}
   */
  #isFinal(call, answer) {
    if (!isDeadRoute(answer)) return isRejection(answer)
    call.deadRoutes ??= new Set()
    call.deadRoutes.add(call.node)
    return call.deadRoutes.size === this.#nodes.all.length
  }

  /**
   * Leaves the node of a failed attempt unless it is only busy, and pauses. Returns false if the call is aborted or has
   * no time for a retry.
   *
   * @type {(call: Call, answer: Answer) => Promise<boolean>}
   */
  async #prepareRetry(call, answer) {
    const { unresponsive, retryAfter = 0 } = answer
    if (call.signal?.aborted) return false
    if (!isOverload(answer)) this.#leaveUnlessBusy(call, answer)
    if (unresponsive) call.grace = failoverGrace
    const pause = retryAfter > 0 ? retryAfter * (1000 + Math.random() * 500) : backoff(call.retries)
    if (Date.now() + pause > call.end + call.grace) return false
    call.retries++
    await sleep(pause, call.signal)
    return true
  }

  /**
   * Leaves the node of a failed attempt, unless the node served other calls while the attempt was late. That excuses
   * only one error response per call, because the node may lack just the leader of this call's shard.
   *
   * @type {(call: Call, answer: Answer) => void}
   */
  #leaveUnlessBusy(call, { status }) {
    const isBusy = this.#nodes.lastService(call.node) > (call.sentAt ?? Infinity) + this.#probeDelay
    if (!isBusy || (status !== 0 && call.hasExcusedNode)) this.#nodes.leave(call.node)
    else if (status !== 0) call.hasExcusedNode = true
  }

  /** @type {(call: Call, url: string, limit: number, request: OutgoingRequest) => Promise<CompleteResponse>} */
  async #exchange({ node, signal }, url, limit, request) {
    const exchange = this.#transport(node + url, request)
    const timeOut = () => {
      const suspectConnections = exchange.countSuspectConnections?.() ?? 0
      for (let probes = 0; probes < suspectConnections; probes++) void this.#probeIdleConnection(node)
      exchange.abort(attemptTimedOut())
    }
    const timer = setTimeout(timeOut, Math.max(1, limit))
    /** @type {Error | undefined} */
    let unresponsive
    const stopMonitor = this.#monitor(node, (reason) => {
      unresponsive = reason
      exchange.abort(reason)
    })
    const abort = () => exchange.abort(signal?.reason)
    signal?.addEventListener('abort', abort)
    try {
      return await exchange.response
    } catch (error) {
      throw unresponsive ?? error // Some implementations of fetch drop the reason for an abort.
    } finally {
      clearTimeout(timer)
      stopMonitor()
      signal?.removeEventListener('abort', abort)
    }
  }

  /**
   * Occupies one idle connection with a probe, and closes the connection unless it responds. A firewall can drop idle
   * connections silently, and each would cost a whole attempt. Closing them all would hurt if the node is only busy,
   * because it then has no time for handshakes either.
   *
   * @type {(node: string) => Promise<void>}
   */
  async #probeIdleConnection(node) {
    /** @type {Exchange | undefined} */
    let exchange
    const timer = setTimeout(() => exchange?.abort(), idleProbeTimeout)
    Object(timer).unref?.()
    try {
      exchange = this.#transport(node + probePath, { method: 'HEAD', headers: this.#credentials, isBackground: true })
      await exchange.response
    } catch {
      // The connection is closed.
    } finally {
      clearTimeout(timer)
    }
  }

  /**
   * Describes an attempt without a response. A malformed address ends the call only if all addresses are malformed.
   *
   * @type {(node: string, cause: unknown) => Answer}
   */
  #unanswered(node, cause) {
    if (cause instanceof InvalidHeaderError) return { status: 0, node, cause, unbuildable: true }
    if (cause instanceof UnbuildableError) {
      this.#unusableNodes.add(node)
      return { status: 0, node, cause, unbuildable: this.#unusableNodes.size === this.#nodes.all.length }
    }
    return { status: 0, node, cause, unresponsive: cause instanceof UnresponsiveError }
  }

  /**
   * Aborts an attempt if its node turns out to be unresponsive. Returns a function that stops the monitoring.
   *
   * @type {(node: string, abort: (reason: Error) => void) => () => void}
   */
  #monitor(node, abort) {
    if (this.#nodes.all.length === 1) return () => {}
    let stopped = false
    /** @param {number} since */
    const check = async (since) => {
      const silentTime = performance.now() - this.#nodes.lastService(node)
      if (silentTime < this.#probeDelay) {
        timer = setTimeout(check, this.#probeDelay - silentTime, since)
        return
      }
      const first = await this.#checkSince(node, since)
      if (stopped) return
      if (first === node) {
        timer = setTimeout(check, recheckInterval, performance.now())
        return
      }
      this.#nodes.leave(node, first)
      abort(new UnresponsiveError('the node is unresponsive'))
    }
    let timer = setTimeout(check, this.#probeDelay, performance.now())
    return () => {
      stopped = true
      clearTimeout(timer)
    }
  }

  /**
   * Returns the result of a check that started after the given time, so that concurrent attempts share one check.
   *
   * @type {(node: string, since: number) => Promise<string>}
   */
  #checkSince(node, since) {
    let check = this.#checks.get(node)
    if (!check || check.started <= since) {
      check = { started: performance.now(), firstToRespond: this.#firstToRespond(node) }
      this.#checks.set(node, check)
    }
    return check.firstToRespond
  }

  /**
   * Probes a node, and after the probe delay also the other nodes. Returns the node that responds first, or the
   * given node if no node responds. The response time of another node counts twice, as a margin that grows when
   * everything is slow. A call that the node serves meanwhile counts as its response.
   *
   * @type {(node: string) => Promise<string>}
   */
  async #firstToRespond(node) {
    /** @type {Set<Exchange>} */
    const pending = new Set()
    const checkStarted = performance.now()
    const hasServed = () => this.#nodes.lastService(node) > checkStarted
    let hasEnded = false
    const end = () => {
      hasEnded = true
      for (const exchange of pending) exchange.abort()
    }
    const timer = setTimeout(end, checkTimeout)
    /** @param {string} target */
    const probe = async (target) => {
      if (target !== node) await sleep(this.#probeDelay)
      const started = performance.now()
      if (hasEnded) throw new Error('the check has ended')
      if (hasServed()) return node
      const exchange = this.#transport(target + probePath, { method: 'HEAD', headers: this.#credentials })
      pending.add(exchange)
      const { status } = await exchange.response.finally(() => pending.delete(exchange))
      if (status === 503) throw new Error('the node is still starting')
      if (target !== node) await sleep(performance.now() - started)
      return hasServed() ? node : target
    }
    try {
      return await Promise.any(this.#nodes.all.map(probe))
    } catch {
      return node
    } finally {
      clearTimeout(timer)
      end()
    }
  }

  /**
   * Reads the event stream, and resumes from the last cursor when a node fails.
   *
   * @type {(operation: Operation, given: unknown[]) => AsyncGenerator<api.Event>}
   */
  async *follow(operation, given) {
    const { method, path } = operation
    /** @type {api.EventsRequest} */
    const request = requestOf(operation, given)
    let after = request.after
    let hasSeenSnapshot = false
    for (let failures = 0, began = false; ; failures++) {
      const node = this.#nodes.current
      try {
        const events = this.#stream(node, compose(method, path, { ...request, after, full: true }).url)
        for await (const event of hasSeenSnapshot ? spoolSnapshot(events) : events) {
          began = true
          if (isSnapshotEvent(event)) hasSeenSnapshot = true
          failures = 0
          yield event
          after = event.cursor ?? after
        }
        throw new Error('the event stream ended')
      } catch (error) {
        const refused = ((/** @type {api.StockadeError} */ (error)).problem?.status ?? 500) < 500
        const answer = this.#unanswered(node, error)
        if (!refused) this.#nodes.leave(node)
        const triesPerNode = isCertificateError(error) ? certificateTries : 1
        if (refused || (!began && failures + 1 >= triesPerNode * this.#nodes.all.length)) {
          throw error instanceof StockadeError ? error : failure(answer)
        }
        if (!began && triesPerNode > 1) continue
      }
      await sleep(backoff(failures))
    }
  }

  /** @type {(node: string, url: string) => AsyncGenerator<api.Event>} */
  async *#stream(node, url) {
    const dead = new AbortController()
    let timer = setTimeout(() => dead.abort(), silence)
    try {
      const stopMonitor = this.#monitor(node, (reason) => dead.abort(reason))
      const answer = await openWithFetch(node + url, { method: 'GET', headers: this.#credentials }, { signal: dead.signal }).finally(stopMonitor)
      if (!answer.ok || !answer.body) throw failure({ status: answer.status, text: await answer.text() })
      let rest = ''
      for await (const part of answer.body.pipeThrough(new TextDecoderStream())) {
        clearTimeout(timer) // The caller may take any time to process an event.
        const lines = part.split('\n') // Only the new part is searched, because a large event has many parts.
        lines[0] = rest + lines[0]
        rest = lines.pop() ?? ''
        for (const line of lines) {
          const event = parseDocument(line, ['cursor'])
          if (!event) throw failure({ status: answer.status, text: line })
          yield event
        }
        timer = setTimeout(() => dead.abort(), silence)
      }
    } finally {
      clearTimeout(timer)
    }
  }
}

/**
 * Returns the request with which a call is sent alone.
 *
 * @type {(call: Call) => ComposedRequest}
 */
const ownRequest = (call) => {
  const { method, path } = call.operation
  call.request ??= distributeFields(method, path, decodeItem(/** @type {QueuedItem} */ (call.item)))
  return call.request
}

/**
 * Keeps the further attempts of a call out of batches.
 *
 * @type {(call: Call) => void}
 */
const leaveBatches = (call) => {
  const { url } = ownRequest(call)
  call.item = undefined
  if (call.operation.method === 'GET') call.sharedURL = url
}

module.exports = { Client }
