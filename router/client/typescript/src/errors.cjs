// These functions turn the last attempt of a failed call into the error that its caller gets.

const { isRejection, problemOf } = require('./answers.cjs')
const { bun } = require('./runtime.cjs')
const { UnbuildableError, why } = require('./transport-errors.cjs')

/** @import * as api from '../stockade.cjs' */
/** @import { Answer } from './answers.cjs' */

class StockadeError extends Error {
  /** @override */
  name = 'StockadeError'
  /** @type {api.ErrorKind} */
  kind = 'invalid'
  unknown = false
}

/**
 * Classifies a failed call. The result is 'rejected' only if Stockade says so, so a gateway's error never is.
 *
 * @type {(stated: string | undefined, unknown: boolean, retryable: boolean) => api.ErrorKind}
 */
const errorKind = (stated, unknown, retryable) => {
  const isKindKnown = stated === 'rejected' || stated === 'temporary' || stated === 'unknown'
  if (stated === 'invalid' || (!isKindKnown && !retryable)) return 'invalid'
  if (unknown) return 'unknown'
  return stated === 'rejected' ? 'rejected' : 'temporary' // A read has no unknown outcome.
}

/** @type {(answer: Answer, fields?: { unknown?: boolean, key?: string }) => api.StockadeError} */
const failure = (answer, fields = {}) => {
  const { cause, requestId } = answer
  const problem = problemOf(answer)
  const reason = problem ? `${problem.code}: ${problem.detail}` : describeFailure(answer)
  const again = fields.unknown && fields.key ? `; outcome unknown: retry with idempotency key ${fields.key}` : ''
  const unknown = fields.unknown ?? false
  // A call is not invalid if one of its earlier attempts could be built.
  const kind = errorKind(problem?.kind, unknown, answer.unbuildable ? unknown : !isRejection(answer))
  const createError = () => new StockadeError(reason + again, { cause })
  const error = kind === 'rejected' ? withoutStackFrames(createError) : createError()
  return Object.assign(error, { kind, code: problem?.code, problem, requestId }, fields)
}

/**
 * Creates an error whose stack has no frames. Most calls of a flash sale are rejected, and capturing the frames would take a
 * quarter of their CPU time. The error keeps its frames if the application has frozen Error, and on Bun, where it would
 * have no stack at all.
 *
 * @type {(createError: () => StockadeError) => StockadeError}
 */
function withoutStackFrames(createError) {
  const limit = Error.stackTraceLimit
  if (bun || typeof limit !== 'number' || !Reflect.set(Error, 'stackTraceLimit', 0)) return createError()
  try {
    return createError()
  } finally {
    Error.stackTraceLimit = limit
  }
}

/**
 * Describes a failed attempt that has no problem document.
 *
 * @type {(answer: Answer) => string}
 */
const describeFailure = ({ status, text = '', node, cause }) => {
  if (status >= 300 && status < 400) return 'unexpected redirect: the client follows no redirects, so use the final address'
  if (status) return `unexpected response with HTTP status ${status}: ${text.slice(0, 200)}`
  if (cause instanceof UnbuildableError) return `cannot build a request for ${node}: ${cause.message}`
  return `no response from ${node}: ${why(cause)}`
}

module.exports = { failure, StockadeError }
