// Interprets the times in the stock document. All times are by the shop's clock.

/** @typedef {import('./view.js').Level} Level */

// After a pause or a change of the draw, all pages have to call. They spread their calls over at most this time.
// It also limits the backoff after failed calls.
export const SPREAD_MS = 30_000

// The page's clock can be this far behind Stockade's.
const CLOCK_ERROR_MS = 15_000

/**
 * Reports whether staff have moved or removed a time. The document omits a time once it has passed, and an older copy
 * of the document can bring it back. Neither is a change.
 * @param {number | null | undefined} oldMs
 * @param {number | null | undefined} newMs
 * @param {number} nowMs
 * @returns {boolean}
 */
function hasMoved(oldMs, newMs, nowMs) {
  if (newMs) return newMs !== oldMs && newMs > nowMs
  return (oldMs ?? 0) > nowMs + CLOCK_ERROR_MS
}

/**
 * Reports whether the turns have changed between two states of a size.
 * @param {Level | undefined} before
 * @param {Level | undefined} level
 * @param {number} nowMs
 * @returns {boolean}
 */
export function hasDrawChanged(before, level, nowMs) {
  return (
    hasMoved(before?.opens_at_ms, level?.opens_at_ms, nowMs) ||
    hasMoved(before?.draw_ends_at_ms, level?.draw_ends_at_ms, nowMs)
  )
}

/**
 * Returns the time over which pages ask for their new turns. It ends before most of those turns.
 * @param {Level | undefined} level
 * @param {number} nowMs
 * @returns {number}
 */
export function spreadForNewDraw(level, nowMs) {
  const untilStartMs = (level?.opens_at_ms ?? 0) - nowMs
  const untilLastTurnMs = (level?.draw_ends_at_ms ?? 0) - nowMs
  if (untilStartMs > 0) return Math.min(SPREAD_MS, untilStartMs / 2)
  if (untilLastTurnMs > 0) return Math.min(SPREAD_MS, untilLastTurnMs / 4)
  return SPREAD_MS
}

/**
 * Reports whether the sale is over at the given time.
 * @param {Level | undefined} level
 * @param {number} timeMs
 * @returns {boolean}
 */
export function hasEndedAt(level, timeMs) {
  return (level?.ends_at_ms ?? Number.POSITIVE_INFINITY) <= timeMs
}
