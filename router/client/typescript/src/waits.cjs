// A reservation with wait_ms needs a connection of its own, but only if its units are sold out. If the lane for waits is
// full, the call therefore defers its wait until an ordinary attempt has been rejected. See router/client/DESIGN.md.

/** @import { Call } from './calls.cjs' */
/** @import { Ticket } from './lanes.cjs' */
/** @import { ComposedRequest } from './requests.cjs' */

/** A node rejects a longer wait_ms, and a wait for more lines if one of them has alternatives. */
const maxWait = 30_000
const maxWaitingLinesWithAlternatives = 32
/** A call stops waiting for a connection of its own when this part of its timeout is left. */
const lastChanceShare = 1 / 4

/**
 * Reports whether a request is a reservation whose wait_ms is valid. Any other request must keep that field, so that it
 * gets its usual error.
 *
 * @type {(request: ComposedRequest) => boolean}
 */
const canDeferWait = ({ url, body = '' }) => {
  if (url !== '/v1/reservations') return false
  const fields = JSON.parse(body)
  if (!Number.isInteger(fields.wait_ms) || fields.wait_ms > maxWait) return false
  const lines = [fields.lines ?? []].flat()
  if ([fields, ...lines].some((line) => line?.at_least || line?.split)) return false
  return lines.length <= maxWaitingLinesWithAlternatives || !lines.some((line) => line?.any_of)
}

/**
 * Returns the milliseconds that are left of a deferred wait, or 0 if the call has none.
 *
 * @type {(call: Call) => number}
 */
const remainingWait = ({ deferredWaitEnd }) => (deferredWaitEnd ? Math.max(0, deferredWaitEnd - Date.now()) : 0)

/**
 * Reports whether a call with wait_ms has queued for so long that it should continue as an ordinary reservation. It then
 * needs no connection of its own.
 *
 * @type {(ticket: Ticket, now: number) => boolean}
 */
const hasMissedWait = ({ call: { start, end, wait, deferredWaitEnd }, queuedAt }, now) =>
  wait > 0 && (now >= (deferredWaitEnd ?? queuedAt + wait) || end - now < (end - start) * lastChanceShare)

module.exports = { canDeferWait, hasMissedWait, remainingWait }
