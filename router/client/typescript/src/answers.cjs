// These functions decode the response to an attempt, and decide what it means for the call.

const { unsent } = require('./transport-errors.cjs')

/** @import * as api from '../stockade.cjs' */
/** @import { Operation } from './calls.cjs' */
/** @import { CompleteResponse } from './transports.cjs' */

/**
 * @typedef {object} Answer The response of a node, or the reason why there is none.
 * @property {number} status
 * @property {unknown} [body]
 * @property {string} [text]
 * @property {api.Problem} [problem] The problem of an item in a batch, which is already decoded and needs no text.
 * @property {string} [node]
 * @property {number} [retryAfter]
 * @property {string} [requestId]
 * @property {unknown} [cause]
 * @property {boolean} [unresponsive] Whether the attempt was abandoned because the node is unresponsive.
 * @property {boolean} [unbuildable] Whether the request cannot be built for any node.
 * @property {boolean} [expired] Whether the attempt was never sent, because the call had timed out or was aborted.
 * @property {boolean} [resendAlone] Whether the call needs a request of its own, because a shared one could not serve it.
 * @property {boolean} [resendWithoutWait] Whether the attempt was never sent, and the call must continue without wait_ms.
 * @property {boolean} [mayHaveTakenEffect] With resendAlone, whether the batch may have executed the call.
 */

/** @typedef {Record<string, unknown> & { status?: number, replayed?: boolean, problem?: object }} BatchResult */

/** @type {(response: CompleteResponse, responseFields: string[] | null) => Answer} */
const answerOf = ({ status, ok, headers, text }, responseFields) => {
  if (status === 204 && !responseFields?.length) return { status, body: undefined }
  const body = ok && responseFields && parseDocument(text, responseFields)
  const requestId = headers.get('Request-Id') ?? undefined
  if (body) return { status, body, text, requestId }
  return { status, text, requestId, retryAfter: Number(headers.get('Retry-After')) }
}

/**
 * Returns the results in a batch response. The list is empty unless the response has one result for each item.
 *
 * @type {(answer: Answer, count: number) => BatchResult[]}
 */
const resultsOf = (answer, count) => {
  const { results } = Object(answer.body)
  return Array.isArray(results) && results.length === count ? results : []
}

/**
 * Parses a JSON object that has the given fields. Returns undefined for any other text, such as the login page of
 * a proxy.
 *
 * @type {(text: string, fields: string[]) => object | undefined}
 */
const parseDocument = (text, fields) => {
  try {
    const parsed = JSON.parse(text)
    return hasFields(parsed, fields) ? parsed : undefined
  } catch {
    return undefined
  }
}

/** @type {(value: unknown, fields: string[]) => boolean} */
const hasFields = (value, fields) =>
  typeof value === 'object' && value !== null && fields.every((field) => field in value)

/** @type {(value: unknown, status: number) => value is api.Problem} */
function isProblem(value, status) {
  const document = Object(value)
  return document.status === status && typeof document.code === 'string' && typeof document.detail === 'string'
}

/**
 * Returns the problem document of a response, or undefined if the body is empty or comes from a proxy.
 *
 * @type {(answer: Answer) => api.Problem | undefined}
 */
const problemOf = ({ status, text, problem }) => {
  if (problem) return problem
  const document = text && parseDocument(text, [])
  return isProblem(document, status) ? document : undefined
}

/** The statuses with which a node asks for a retry of a request that it did not execute. */
const retryLaterStatuses = [408, 429, 503]

/** @type {(answer: Answer) => boolean} */
const isOverload = (answer) => answer.status === 429 || problemOf(answer)?.code === 'overloaded'

/**
 * Reports whether a response shows that its node serves calls. A batch has status 200 even if no item reached a leader.
 *
 * @type {(url: string, response: CompleteResponse) => boolean}
 */
const showsService = (url, { ok, status, text }) =>
  url.endsWith('/batch') ? ok && /"status":(20[01]|409)\b/.test(text) : ok || status === 409

/** @type {(answer: Answer) => boolean} */
const isRejection = ({ status, unbuildable }) => unbuildable || (status >= 300 && status < 500 && !retryLaterStatuses.includes(status))

/**
 * Reports whether a proxy has responded with 404, as some do for an address without a working backend.
 *
 * @type {(answer: Answer) => boolean}
 */
const isDeadRoute = (answer) => answer.status === 404 && !problemOf(answer)

/**
 * Reports whether Stockade itself has served or rejected a recovery check. A proxy's response proves nothing.
 *
 * @type {(response: CompleteResponse) => boolean}
 */
const passesRecoveryCheck = ({ status, text }) =>
  status === 200 ? Boolean(parseDocument(text, ['sku', 'status'])) : isRejection({ status }) && Boolean(problemOf({ status, text }))

/**
 * Reports whether the outcome of a write is unknown after a failed attempt, given whether it was unknown before.
 *
 * @type {(operation: Operation, answer: Answer, unknownBefore: boolean) => boolean}
 */
const leavesUnknown = (operation, answer, unknownBefore) => {
  if (answer.expired || (answer.cause && unsent(answer.cause))) return unknownBefore
  if (!problemOf(answer)) return true // A proxy may have forwarded the request despite its error.
  if (retryLaterStatuses.includes(answer.status)) return unknownBefore
  if (!isRejection(answer)) return true
  // A rejection also settles earlier attempts, unless it concerns the token or an earlier attempt caused it.
  return unknownBefore && ([401, 403].includes(answer.status) || mayRejectRetry(operation))
}

/**
 * Reports whether a success can cause the rejection of its retry, because the cluster may store no key for it.
 *
 * @type {(operation: Operation) => boolean}
 */
const mayRejectRetry = ({ method, path }) => ['PATCH', 'DELETE'].includes(method) || path.endsWith('/resume')

module.exports = {
  answerOf,
  hasFields,
  isDeadRoute,
  isOverload,
  isProblem,
  isRejection,
  leavesUnknown,
  parseDocument,
  passesRecoveryCheck,
  problemOf,
  resultsOf,
  showsService,
}
