// These functions turn the arguments of a method into a request. They throw rather than drop or change a value, because
// a node reads a missing field as "all" or "unchecked", and null as a reset.

const { conditionalActions, keylessActions, wholeOrderActions } = require('./actions.cjs')
const { newKey } = require('./keys.cjs')
const { describeValue, isAbsent, isPlain, isRecord, isScalar } = require('./values.cjs')

/** @import * as api from '../stockade.cjs' */
/** @import { Operation } from './calls.cjs' */

/** @typedef { { [name: string]: Shape | null } } Shape The names of an object's fields, and of their fields in turn. */
/** @typedef {Partial<api.ReserveBatchItem & Pick<api.Action, 'op'>>} BatchItem The fields that the client reads. */

/**
 * Returns a copy of the fields of a call as plain data, with a generated idempotency key if the call needs one.
 *
 * @type {(operation: Operation, given: unknown[]) => Record<string, unknown>}
 */
function requestOf(operation, given) {
  const { id, subject, shape, isKeyed, requestClass, path } = operation
  const first = given[0]
  const startsWithSubject = subject !== undefined && typeof first !== 'object'
  const parameterCount = startsWithSubject ? 2 : 1
  const used = given.length > 1 && isCallback(operation, given, startsWithSubject) ? [first] : given
  for (let index = parameterCount; index < used.length; index++) {
    if (!isAbsent(used[index])) throw new TypeError(`unexpected argument ${index + 1}: pass all options in one object`)
  }
  const options = used[parameterCount - 1]
  /** @type {Record<string, unknown>} */
  const request = isAbsent(options) ? {} : { ...fieldsOfOptions(options, shape) }
  if (startsWithSubject) request[subject] = first
  for (const name of Object.keys(request)) {
    const value = request[name]
    if (isScalar(value) || value === undefined || name === 'signal') continue
    // Null resets nothing in a read or a batch, where a node rejects only the item that has it.
    const isNullHarmless = requestClass === 'read' || path.endsWith('/batch')
    request[name] = toData(name, value, shape[name], { isNullHarmless, ancestors: [] })
  }
  if (wholeOrderActions.includes(id)) requireDefined(request, 'lines')
  if (isAbsent(request.key)) request.key = isKeyed ? newKey() : undefined
  return request
}

const adviceForUndefined = {
  lines: 'a request without lines applies to the whole reservation. Skip the call if there are no lines, or omit the field to select all units',
  revision: 'an action without a revision is unchecked. Pass 1 for a reservation that was never changed, or omit the field',
}

/**
 * Throws if a field is present but undefined, as it is if the caller has copied it from a response that omits it.
 *
 * @type {(fields: Record<string, unknown>, name: keyof typeof adviceForUndefined) => void}
 */
function requireDefined(fields, name) {
  if (name in fields && fields[name] === undefined) throw new TypeError(`invalid ${name}: it is undefined, and ${adviceForUndefined[name]}`)
}

/**
 * Returns the fields of a call's options. The result of their toJSON is sent, unless they are an instance with public fields.
 * Such an instance often has toJSON for another purpose, so it only supplies the fields of the API that are private.
 *
 * @type {(options: unknown, shape: Shape) => Record<string, unknown>}
 */
function fieldsOfOptions(options, shape) {
  if (!isRecord(options)) {
    const advice = typeof options === 'number' && 'if_match' in shape ? '. Pass a revision as if_match' : ''
    throw new TypeError(`invalid options: expected an object with named fields, but got ${describeValue(options)}${advice}`)
  }
  if (typeof options.toJSON !== 'function') return isPlain(options) ? options : fieldsOfInstance(options, shape)
  const jsonForm = options.toJSON()
  const fields = fieldsOfInstance(options, shape)
  if (!isPlain(options) && Object.keys(fields).length > 0) return fieldsOfInstance(options, shape, jsonForm)
  if (!isRecord(jsonForm)) throw new TypeError(`invalid options: expected an object from toJSON, but got ${describeValue(jsonForm)}`)
  const apiFields = Object.entries(fields).filter(([name]) => name in shape || name === 'signal')
  return { ...Object.fromEntries(apiFields), ...fieldsOfInstance(jsonForm, shape) }
}

/**
 * Reports whether the arguments after the first come from a function such as map or forEach. Such a function passes an
 * index or a key, often with the collection or its length. A stream passes a signal.
 *
 * @type {(operation: Operation, given: unknown[], startsWithSubject: boolean) => boolean}
 */
function isCallback(operation, [first, second, third], startsWithSubject) {
  if (Array.isArray(third)) return typeof second === 'number' && third[second] === first
  if (third instanceof Map) return third.get(second) === first
  if (third instanceof Set) return second === first && third.has(first)
  if (typeof second === 'number') {
    if (third !== undefined) return typeof third === 'number'
    return !startsWithSubject && !mayTakeNumber(operation) // After an ID or SKU, a lone number is in the place of the options.
  }
  return typeof first === 'object' && isRecord(second) && Object.keys(second).join() === 'signal'
}

/**
 * Reports whether a lone number after a request could be a revision or a quantity. Without it, the call would be
 * unchecked, or apply to the whole reservation.
 *
 * @type {(operation: Operation) => boolean}
 */
const mayTakeNumber = ({ id, shape }) => 'if_match' in shape || wholeOrderActions.includes(id)

/** These fields exclude each other, such as the lines and the SKU of a single line. The getter of one often derives from the other. */
const alternativeFields = new Map([['lines', ['sku']], ['sku', ['lines', 'any_of']], ['quantity', ['lines']], ['at_least', ['lines']]])

/**
 * Returns the fields of a class instance, which include its getters for the fields of the API, but not its methods.
 * A function named lines stays, and fails later, because a request without lines applies to the whole order.
 *
 * @type {(instance: Record<string, unknown>, shape: Shape | null | undefined, jsonForm?: unknown) => Record<string, unknown>}
 */
function fieldsOfInstance(instance, shape, jsonForm) {
  const fields = Object.entries(instance)
  for (const name of Object.keys(shape ?? {})) {
    const isDerived = alternativeFields.get(name)?.some((other) => shape?.[other] !== undefined && Object.hasOwn(instance, other))
    if (isDerived || Object.hasOwn(instance, name)) continue
    const value = instance[name] ?? Object(jsonForm)[name]
    if (!isAbsent(value)) fields.push([name, value])
    else if (name in adviceForUndefined && (name in instance || name in Object(jsonForm))) fields.push([name, undefined])
  }
  return Object.fromEntries(fields.filter(([name, value]) => typeof value !== 'function' || (name === 'lines' && shape?.lines !== undefined)))
}

/**
 * Returns a copy of a value that JSON carries unchanged, or throws if there is none.
 *
 * @param {string} name
 * @param {unknown} given
 * @param {Shape | null | undefined} shape
 * @param { { isNullHarmless: boolean, ancestors: unknown[] } } state
 * @returns {unknown}
 */
function toData(name, given, shape, state) {
  if (isScalar(given)) return given
  const hasToJSON = typeof Object(given).toJSON === 'function'
  const value = hasToJSON ? Object(given).toJSON(name) : given
  const isInvalidDate = value === null && Number.isNaN(Object(given).valueOf?.()) // Date libraries have the same convention.
  const becomesNull = isInvalidDate || (typeof value === 'number' && !Number.isFinite(value))
  if (becomesNull && state.isNullHarmless && name !== 'idempotency_key') return null // A generated key would hide the mistake.
  if (!becomesNull && (isScalar(value) || (hasToJSON && value === undefined))) return value
  if (!Array.isArray(value) && !isRecord(value)) throw new TypeError(`invalid ${name}: JSON cannot express ${describeValue(given)}`)
  if (state.ancestors.includes(given)) throw new TypeError(`invalid ${name}: JSON cannot express a circular structure`)
  state.ancestors.push(given)
  const data = Array.isArray(value) ? Array.from(value, (element) => toData(name, element, shape, state)) : recordToData(value, shape, state)
  state.ancestors.pop()
  return data
}

/** @type {(record: Record<string, unknown>, shape: Shape | null | undefined, state: Parameters<typeof toData>[3]) => object} */
function recordToData(record, shape, state) {
  const data = isPlain(record) ? { ...record } : fieldsOfInstance(record, shape)
  for (const name of Object.keys(data)) {
    const value = data[name]
    if (!isScalar(value) && value !== undefined) data[name] = toData(name, value, shape?.[name], state)
  }
  return data
}

/**
 * Returns the items of a batch, with a generated idempotency key where one is needed.
 *
 * @type {(request: Record<string, unknown>, itemsField: string) => BatchItem[]}
 */
function itemsOf(request, itemsField) {
  const unexpected = Object.keys(request).find((name) => name !== itemsField && name !== 'signal' && request[name] !== undefined)
  if (unexpected) throw new TypeError(`unexpected option ${unexpected}: a batch has only ${itemsField}, and each item has its own fields`)
  const items = request[itemsField]
  if (!Array.isArray(items) || !items.every(isRecord)) throw new TypeError(`invalid ${itemsField}: expected an array of objects`)
  for (const item of items) {
    if (wholeOrderActions.includes(String(item.op))) requireDefined(item, 'lines')
    if (conditionalActions.includes(String(item.op))) requireDefined(item, 'revision')
  }
  return items.map(keyedItem)
}

/** @type {(item: BatchItem) => BatchItem} */
function keyedItem(item) {
  const key = /** @type {unknown} */ (item.idempotency_key)
  if (typeof key === 'number') return Object.assign({}, item, { idempotency_key: String(key) }) // A single call sends the same text.
  return key || keylessActions.includes(item.op ?? '') ? item : Object.assign({}, item, { idempotency_key: newKey() })
}

module.exports = { itemsOf, requestOf }
