// Keeps the product page up to date, and calls the shop at the buyer's turn. See docs/guides/flash-sale.md.

import { shopTime, synchronizeClock } from './clock.js'
import * as view from './view.js'

const POLL_MS = 1000
const COUNTDOWN_MS = 250
const TIMEOUT_MS = 15_000
const RETRY_MS = 1000

// After a pause or a change of the start time, all pages have to call. They spread their calls over this time.
// It also limits the backoff after failed calls.
const SPREAD_MS = 30_000

/**
 * The response of POST /turn, as turns.py defines it.
 * @typedef {{ outcome: 'early', turn_ms: number }
 *   | { outcome: 'checkout', checkout_id: string }
 *   | { outcome: 'gone' | 'retry' }} Outcome
 */

/**
 * The next call of a buyer who waits. All times are by the shop's clock.
 * @typedef {object} Plan
 * @property {number} callAtMs
 * @property {number} openingMs The start of the sale on which the plan is based, or 0.
 * @property {boolean} isTurn Whether callAtMs is the buyer's turn.
 * @property {boolean} mustCall Whether the turn is unknown, or an earlier call may have reserved a pair.
 * @property {number} backoffMs The time over which the retry of the next failed call is spread.
 */

/** @type {import('./view.js').Stock} */
let stock = {}
/** @type {Plan | undefined} */
let plan
let isCalling = false
let timer = 0

/** @returns {import('./view.js').Level | undefined} */
function chosenLevel() {
  return stock[view.readForm().get('sku') ?? '']
}

/** @returns {number} */
function openingMs() {
  const level = chosenLevel() ?? Object.values(stock).find((other) => other.opens_at_ms)
  return level?.opens_at_ms ?? 0
}

/**
 * Saves the form in this page's history entry, so that the buyer keeps waiting after a reload. A later visit to the
 * product page has another entry, and must not reserve without a click.
 * @returns {void}
 */
function saveForm() {
  history.replaceState(view.readForm().toString(), '')
}

/** @returns {void} */
function startWaiting() {
  saveForm()
  plan = { callAtMs: 0, openingMs: openingMs(), isTurn: false, mustCall: true, backoffMs: RETRY_MS }
  view.showStatus('One moment, please.', true)
  update()
}

/**
 * @param {string} message
 * @returns {void}
 */
function stopWaiting(message) {
  history.replaceState(null, '')
  plan = undefined
  view.showStatus(message, false)
  view.showTurn(0)
}

/**
 * Gives up permanently. If pages called again when a size came back, the whole crowd would call at once.
 * @returns {void}
 */
function reportGone() {
  const size = view.readForm().get('sku')?.replace('shoe-', '')
  stopWaiting(`Sorry, size ${size} is gone.`)
}

/**
 * Replaces the plan's turn with a call at a random time.
 * @param {Plan} current
 * @param {number} nowMs
 * @param {number} spreadMs
 * @returns {void}
 */
function postpone(current, nowMs, spreadMs) {
  current.callAtMs = nowMs + RETRY_MS + Math.random() * spreadMs
  current.isTurn = false
}

/**
 * Asks for the turn again if the start of the sale has changed, because a new start is a new draw.
 * @param {Plan} current
 * @param {number} nowMs
 * @returns {void}
 */
function followNewDraw(current, nowMs) {
  const newOpeningMs = openingMs()
  // The document omits the start once it has passed. The margin covers the error of the page's clock.
  const hasOpenedAsPlanned = newOpeningMs === 0 && current.openingMs < nowMs + TIMEOUT_MS
  if (newOpeningMs === current.openingMs || hasOpenedAsPlanned) return
  current.openingMs = newOpeningMs
  current.mustCall = true
  const timeLeftMs = newOpeningMs ? Math.max(0, newOpeningMs - nowMs) : Number.POSITIVE_INFINITY
  postpone(current, nowMs, Math.min(SPREAD_MS, timeLeftMs / 2))
  view.showStatus('The start has changed. You will get a new turn in a moment.', true)
}

/**
 * Sends the form to the shop. It returns undefined if the shop rejects the form.
 * @returns {Promise<Outcome | undefined>}
 */
async function postForm() {
  try {
    const signal = AbortSignal.timeout(TIMEOUT_MS)
    const response = await fetch('/turn', { method: 'POST', body: view.readForm(), signal })
    if (response.status === 400 || response.status === 409) return undefined
    return response.ok ? await response.json() : { outcome: 'retry' }
  } catch {
    return { outcome: 'retry' }
  }
}

/**
 * @param {Plan} current
 * @returns {Promise<void>}
 */
async function callShop(current) {
  current.openingMs = openingMs()
  isCalling = true
  const result = await postForm()
  isCalling = false
  if (result?.outcome === 'checkout') { // The buyer must see a reservation even after clicking "Stop waiting".
    stopWaiting('')
    location.assign(`/checkouts/${result.checkout_id}`)
  } else if (plan !== current) {
    update()
  } else if (!result) {
    stopWaiting('')
    view.form.submit() // The response to the plain form explains the problem.
  } else if (result.outcome === 'early') {
    // If the shop's clock is ahead of Stockade's, the turn seems to have passed. The page must not call in a loop.
    const callAtMs = Math.max(result.turn_ms, (shopTime() ?? 0) + COUNTDOWN_MS)
    plan = { ...current, callAtMs, isTurn: true, mustCall: false, backoffMs: RETRY_MS }
    view.showStatus('Keep this page open. It reserves your size at your turn, without a click.', true)
    update()
  } else if (result.outcome === 'gone') {
    reportGone()
  } else {
    // More turns pass in every second of an outage, so the pages that already wait have to call less often.
    postpone(current, shopTime() ?? 0, current.backoffMs)
    current.backoffMs = Math.min(2 * current.backoffMs, SPREAD_MS)
    current.mustCall = true
    view.showStatus('The shop is busy. This page keeps trying.', true)
    update()
  }
}

/**
 * Updates the countdowns, and takes the plan's next step if it is due.
 * @returns {void}
 */
function update() {
  clearTimeout(timer)
  const nowMs = shopTime()
  if (nowMs === undefined) return // poll calls again when it has read the clock.
  view.showOpening(openingMs(), nowMs)
  if (plan && !isCalling) followPlan(plan, nowMs)
  view.showTurn(plan?.isTurn ? plan.callAtMs - nowMs : 0)
  const untilCallMs = plan && !isCalling ? plan.callAtMs - nowMs : COUNTDOWN_MS
  timer = setTimeout(update, Math.min(COUNTDOWN_MS, untilCallMs))
}

/**
 * @param {Plan} current
 * @param {number} nowMs
 * @returns {void}
 */
function followPlan(current, nowMs) {
  const level = chosenLevel()
  if (nowMs < current.callAtMs) {
    followNewDraw(current, nowMs)
  } else if (level?.is_paused && openingMs() <= nowMs) {
    postpone(current, nowMs, SPREAD_MS)
    view.showStatus('Sales are paused. Keep this page open.', true)
  } else if (level?.is_gone && !current.mustCall) {
    reportGone() // Most of a large crowd ends here, without a call.
  } else {
    void callShop(current)
  }
}

/**
 * Reads the stock once per second. A hidden tab runs a long chain of timers only once per minute. Each response starts a
 * new chain, so this page is only about a second late.
 * @returns {Promise<void>}
 */
async function poll() {
  const signal = AbortSignal.timeout(TIMEOUT_MS)
  try {
    await synchronizeClock(signal)
    const response = await fetch('/stock.json', { signal, credentials: 'omit' })
    if (response.ok) stock = (await response.json()) ?? stock
    view.showStock(stock)
  } catch {
    // The page keeps the last stock, and still calls at the buyer's turn.
  }
  update()
  setTimeout(poll, POLL_MS)
}

view.form.addEventListener('submit', (event) => {
  if (event.submitter !== view.checkOutButton) return
  event.preventDefault()
  if (!plan) startWaiting()
})
view.form.addEventListener('change', () => {
  view.showStock(stock)
  if (plan) saveForm()
})
view.stopButton.addEventListener('click', () => stopWaiting(''))

await poll()
const savedForm = new URLSearchParams(history.state ?? '')
// The page has a new order number if the buyer has paid in the meantime.
if (!plan && savedForm.get('order') === view.readForm().get('order')) {
  view.fillForm(savedForm)
  startWaiting()
}
