// The shop's clock, as seen from a browser whose own clock may be wrong.

// A larger difference between the browser's two clocks means that the device has slept, or that its clock was set.
const MAX_DRIFT_MS = 500

/** @type {{ shopMs: number, wallMs: number, monotonicMs: number } | undefined} */
let reading

/**
 * Returns the shop's Unix time in milliseconds, or undefined if the page has to read it first. The result is late by
 * the time that the response took to arrive, so the page never calls before a turn.
 * @returns {number | undefined}
 */
export function shopTime() {
  if (!reading) return undefined
  const elapsedMs = performance.now() - reading.monotonicMs
  const driftMs = Math.abs(Date.now() - reading.wallMs - elapsedMs)
  return driftMs > MAX_DRIFT_MS ? undefined : reading.shopMs + elapsedMs
}

/**
 * Reads the shop's clock, unless the last reading is still valid.
 * @param {AbortSignal} signal
 * @returns {Promise<void>}
 */
export async function synchronizeClock(signal) {
  if (shopTime() !== undefined) return
  const response = await fetch('/time', { method: 'POST', signal }) // No CDN caches a POST.
  if (!response.ok) throw new Error(`The shop's clock returned ${response.status}`)
  /** @type {{ now_ms: number }} */
  const { now_ms } = await response.json()
  reading = { shopMs: now_ms, wallMs: Date.now(), monotonicMs: performance.now() }
}
