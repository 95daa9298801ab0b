// These functions turn the fields of a call into an HTTP request.

const { base64 } = require('./base64.cjs')
const { describeValue, isScalar } = require('./values.cjs')

/** @import { Operation } from './calls.cjs' */

/**
 * @typedef {object} ComposedRequest The HTTP request of a call, for any node.
 * @property {string} url
 * @property {Record<string, string>} headers
 * @property {number} wait
 * @property {string} [body]
 */

const headerFields = { key: 'Idempotency-Key', if_match: 'If-Match', if_none_match: 'If-None-Match' }

/**
 * Builds the HTTP request of a call.
 *
 * @param {string} method
 * @param {string} path
 * @param {object} request
 * @param {Operation['query']} [query]
 */
function compose(method, path, request, query) {
  const fields = JSON.parse(JSON.stringify({ ...request, signal: undefined })) // This drops undefined fields.
  return distributeFields(method, path, fields, query)
}

/**
 * Distributes the fields of a request over the path, the query, the headers and the body.
 *
 * @param {string} method
 * @param {string} path
 * @param {Record<string, unknown>} rest The fields, which this function modifies.
 * @param {Operation['query']} [query]
 */
function distributeFields(method, path, rest, query) {
  /** @param {string} name */
  const take = (name) => {
    const text = textOf(name, name in rest ? rest[name] : '')
    delete rest[name]
    return text
  }
  let url = path.replace(/{(\w+)}/g, (_, name) => segment(name, take(name)))
  /** @type {Record<string, string>} */
  const headers = {}
  if (method === 'GET') return { url: url + takeQuery(rest, Object.keys(rest), (_, value) => String(value)), headers, wait: 0 }
  if (query) url += takeQuery(rest, query, (name, value) => (typeof value === 'boolean' ? String(value) : textOf(name, value)))
  headers['Content-Type'] = 'application/json'
  for (const [name, header] of Object.entries(headerFields)) if (name in rest) headers[header] = headerValue(take(name))
  return { url, headers, wait: Number(rest.wait_ms ?? 0), body: JSON.stringify(rest) }
}

/**
 * Removes fields from a request, and encodes them as a query. It omits null, which a node would take for the text
 * "null", such as a buyer of that name.
 *
 * @type {(rest: Record<string, unknown>, names: string[], format: typeof textOf) => string}
 */
function takeQuery(rest, names, format) {
  const query = new URLSearchParams()
  for (const name of names) {
    const value = rest[name] ?? null
    if (value !== null) query.set(name, format(name, value))
    delete rest[name]
  }
  const text = query.toString()
  return text && `?${text}`
}

/**
 * Returns the text of a field that goes into the path, the query or a header.
 *
 * @type {(name: string, value: unknown) => string}
 */
function textOf(name, value) {
  const isCompositeKey = name === 'key' && Array.isArray(value) && value.length > 0 && value.every(isScalar)
  if (typeof value === 'number' || isCompositeKey) return String(value)
  if (typeof value !== 'string') throw new TypeError(`invalid ${name}: expected a string, but got ${describeValue(value)}`)
  if (/\p{Surrogate}/u.test(value)) throw new TypeError(`invalid ${name}: the string is not valid Unicode`)
  return value
}

/** Converts a value as fetch does, so that a key means the same with each transport. */
const headerValue = (/** @type {string} */ value) => value.replace(/^[\t\n\r ]+|[\t\n\r ]+$/g, '')

/**
 * Encodes a path segment. SKU names that a proxy might change are encoded in base64url.
 *
 * @param {string} name
 * @param {string} value
 */
function segment(name, value) {
  if (value === '') throw new TypeError(`${name} is required`)
  if (name === 'sku' && !/^(?!\.+$)[\w.:-]+$/.test(value)) {
    return `~${base64(new TextEncoder().encode(value)).replaceAll('+', '-').replaceAll('/', '_')}`
  }
  if (/^\.+$/.test(value)) throw new TypeError(`invalid ${name} '${value}': it must not consist only of dots`) // It would change the path.
  return encodeURIComponent(value)
}

module.exports = { compose, distributeFields }
