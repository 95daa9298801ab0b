// These functions classify the values that a caller passes.

/** @type {(value: unknown) => boolean} */
const isScalar = (value) => typeof value === 'string' || typeof value === 'boolean' || value === null || Number.isFinite(value)

/** @type {(value: unknown) => value is null | undefined} */
const isAbsent = (value) => value === undefined || value === null

/**
 * Reports whether the properties of a value are its content. That excludes a promise, an array, a map and a date.
 *
 * @type {(value: unknown) => value is Record<string, unknown>}
 */
function isRecord(value) {
  if (typeof value !== 'object' || value === null) return false
  if (isPlain(value)) return true
  const hasHiddenContent = 'then' in value || Symbol.iterator in value || Symbol.asyncIterator in value
  return !hasHiddenContent && Object.prototype.toString.call(value) === '[object Object]'
}

/**
 * Reports whether an object has no class. A test runner such as Jest has a second Object.prototype.
 *
 * @type {(value: object) => boolean}
 */
const isPlain = (value) => {
  const prototype = Object.getPrototypeOf(value)
  return prototype === Object.prototype || prototype === null || Object.getPrototypeOf(prototype) === null
}

/**
 * Describes a value for an error message, without its content.
 *
 * @type {(value: unknown) => string}
 */
const describeValue = (value) => {
  if (isAbsent(value) || typeof value === 'number' || typeof value === 'boolean') return String(value)
  if (value instanceof Date && Number.isNaN(value.getTime())) return 'an invalid date'
  if (typeof Object(value).then === 'function') return 'a promise, which needs await'
  return `a value of type ${Object(value).constructor?.name ?? 'Object'}`
}

module.exports = { describeValue, isAbsent, isPlain, isRecord, isScalar }
