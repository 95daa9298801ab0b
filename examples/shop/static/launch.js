// Keeps the product page up to date, and calls the shop at the buyer's turn. See docs/guides/flash-sale.md.

import { shopTime, synchronizeClock } from './clock.js'
import { hasDrawChanged, hasEndedAt, SPREAD_MS, spreadForNewDraw } from './schedule.js'
import * as view from './view.js'

const POLL_MS = 1000
const COUNTDOWN_MS = 250
const TIMEOUT_MS = 15_000
const RETRY_MS = 1000

// The stock document can be this much older than a response of the shop.
const STOCK_LAG_MS = 5000

/**
 * The response of POST /turn, as turns.py defines it.
 * @typedef {{ outcome: 'early', turn_ms: number }
 *   | { outcome: 'checkout', checkout_id: string }
 *   | { outcome: 'too-few', pairs_left: number }
 *   | { outcome: 'gone' | 'ended' | 'retry' }} Outcome
 */

/**
 * The next call of a buyer who waits. All times are by the shop's clock.
 * @typedef {object} Plan
 * @property {number} callAtMs
 * @property {'ask' | 'turn' | 'retry'} step Whether the call asks for the turn, is made at the turn, or was put off.
 * @property {import('./view.js').Level | undefined} level The state of the size on which the plan is based.
 * @property {boolean} mustCall Whether the buyer may already have a checkout, for example from a call that failed.
 * @property {number} backoffMs The time over which the retry of the next failed call is spread.
 */

/**
 * The reason why the page has stopped waiting.
 * @typedef {{ reason: 'gone' | 'ended', sku: string, atMs: number }} Rejection
 */

const savedForm = new URLSearchParams(history.state ?? '')
/** @type {import('./view.js').Stock} */
let stock = {}
/** @type {Plan | undefined} */
let plan
/** @type {Rejection | undefined} */
let rejection
let pairsLeft = 0 // It is set while the buyer chooses between too few pairs and the waitlist.
let wantsWaitlist = false
let hasOrder = false
let isCalling = false
let isOpeningCheckout = false
let timer = 0

/** @returns {import('./view.js').Level | undefined} */
function chosenLevel() {
  return stock[view.chosenSku()]
}

/** @returns {boolean} */
function isChosenSizeGone() {
  const level = chosenLevel()
  if (!level || (wantsWaitlist && level.offers_waitlist)) return false
  return level.is_gone
}

/**
 * Returns the form, including the button that the buyer has clicked.
 * @returns {URLSearchParams}
 */
function submittedForm() {
  const form = view.readForm()
  if (wantsWaitlist) form.set('waitlist', '1')
  return form
}

/**
 * Saves the form in this page's history entry, so that the buyer keeps waiting after a reload. A later visit to the
 * product page has another entry, and must not reserve without a click.
 * @returns {void}
 */
function saveForm() {
  history.replaceState(submittedForm().toString(), '')
}

/**
 * @param {boolean} isForWaitlist
 * @returns {void}
 */
function startWaiting(isForWaitlist) {
  wantsWaitlist = isForWaitlist
  saveForm()
  rejection = undefined
  pairsLeft = 0
  plan = { callAtMs: 0, step: 'ask', level: chosenLevel(), mustCall: true, backoffMs: RETRY_MS }
  update()
  view.revealStatus()
}

/**
 * Stops until the next click. If pages called again when a size came back, the whole crowd would call at once.
 * @param {Rejection['reason']} [reason]
 * @returns {void}
 */
function stopWaiting(reason) {
  history.replaceState(null, '')
  plan = undefined
  isOpeningCheckout = false
  rejection = reason && { reason, sku: view.chosenSku(), atMs: shopTime() ?? 0 }
}

/**
 * @param {number} nowMs
 * @param {number} spreadMs
 * @returns {number}
 */
function randomTime(nowMs, spreadMs) {
  return nowMs + RETRY_MS + Math.random() * spreadMs
}

/**
 * Sends the form to the shop. It returns undefined if the shop rejects the form.
 * @returns {Promise<Outcome | undefined>}
 */
async function postForm() {
  try {
    const signal = AbortSignal.timeout(TIMEOUT_MS)
    const response = await fetch('/turn', { method: 'POST', body: submittedForm(), signal })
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
  current.level = chosenLevel()
  isCalling = true
  const result = await postForm()
  isCalling = false
  if (result?.outcome === 'checkout') { // The buyer must see a reservation even after clicking "Stop waiting".
    stopWaiting()
    isOpeningCheckout = true
    location.assign(`/checkouts/${result.checkout_id}`)
  } else if (plan === current) {
    planNextCall(current, result)
  }
  update()
}

/**
 * @param {Plan} current
 * @param {Outcome | undefined} result
 * @returns {void}
 */
function planNextCall(current, result) {
  const nowMs = shopTime() ?? 0
  if (!result) {
    stopWaiting()
    view.form.submit() // The response to the plain form explains the problem.
  } else if (result.outcome === 'early') {
    // If the shop's clock is ahead of Stockade's, the turn seems to have passed. The page must not call in a loop.
    const callAtMs = Math.max(result.turn_ms, nowMs + COUNTDOWN_MS)
    plan = { ...current, callAtMs, step: 'turn', mustCall: false, backoffMs: RETRY_MS }
  } else if (result.outcome === 'too-few') {
    stopWaiting()
    pairsLeft = result.pairs_left
  } else if (result.outcome === 'gone' || result.outcome === 'ended') {
    stopWaiting(result.outcome)
  } else {
    // More turns pass in every second of an outage, so the pages that already wait have to call less often.
    const backoffMs = Math.min(2 * current.backoffMs, SPREAD_MS)
    plan = { ...current, callAtMs: randomTime(nowMs, current.backoffMs), step: 'retry', mustCall: true, backoffMs }
  }
}

/**
 * Adapts the plan to the changes that staff make to the sale.
 * @param {Plan} current
 * @param {number} nowMs
 * @returns {void}
 */
function followSchedule(current, nowMs) {
  const level = chosenLevel()
  const hasTurn = current.step === 'turn'
  // Only a new end counts against the turn, because the turn can be newer than the stock document.
  const hasNewEnd = level?.ends_at_ms !== current.level?.ends_at_ms
  if (hasEndedAt(level, nowMs) && !current.mustCall) {
    stopWaiting('ended')
  } else if (hasDrawChanged(current.level, level, nowMs)) {
    // A longer draw delays each turn, so a page that asks by its old turn cannot miss the new one.
    const callAtMs = Math.min(current.callAtMs, randomTime(nowMs, spreadForNewDraw(level, nowMs)))
    plan = { ...current, callAtMs, step: 'ask', level }
  } else if (hasTurn && hasNewEnd && hasEndedAt(level, current.callAtMs)) {
    stopWaiting('ended')
  }
}

/**
 * Makes the call that is due, unless the stock document shows that it would fail.
 * @param {Plan} current
 * @param {number} nowMs
 * @returns {void}
 */
function takeStep(current, nowMs) {
  const level = chosenLevel()
  const wouldReserve = current.step !== 'ask' && (level?.opens_at_ms ?? 0) <= nowMs
  if (wouldReserve && level?.is_paused) {
    plan = { ...current, callAtMs: randomTime(nowMs, SPREAD_MS), step: 'retry' }
  } else if (wouldReserve && isChosenSizeGone() && !current.mustCall) {
    stopWaiting('gone') // Most of a large crowd ends here, without a call.
  } else {
    void callShop(current)
  }
}

/**
 * @param {Plan} current
 * @returns {string}
 */
function describePlan({ step, mustCall }) {
  const level = chosenLevel()
  const size = view.sizeOf(view.chosenSku())
  if (level?.is_paused) return 'Sales are paused. Keep this page open.'
  if (step === 'ask') return mustCall ? 'One moment, please.' : 'The draw has changed. Keep this page open for your new turn.'
  if (step === 'turn' && isChosenSizeGone()) return `Size ${size} is gone. Choose another size before your turn.`
  if (step === 'retry') return 'The shop is busy. This page keeps trying.'
  if (level?.is_sold_out) return `Keep this page open. At your turn, it joins the waitlist for size ${size}.`
  return `Keep this page open. At your turn, it reserves size ${size} if enough pairs are left.`
}

/**
 * Explains a rejection for as long as the stock document agrees with it.
 * @param {Rejection} rejected
 * @param {number} nowMs
 * @returns {string}
 */
function describeRejection({ reason, sku, atMs }, nowMs) {
  const level = stock[sku]
  const isStockCurrent = level && nowMs > atMs + STOCK_LAG_MS
  if (reason === 'ended') {
    const hasReopened = isStockCurrent && !hasEndedAt(level, level.draw_ends_at_ms ?? nowMs)
    if (hasReopened) return 'The sale has new times. You can try again.'
    return hasEndedAt(level, nowMs) ? 'Sorry, the sale has ended.' : 'Sorry, the sale ends before your turn.'
  }
  const size = view.sizeOf(sku)
  return isStockCurrent && !level.is_gone ? `You can try size ${size} again.` : `Sorry, size ${size} is gone.`
}

/** @returns {string} */
function describeTooFew() {
  const pairs = pairsLeft === 1 ? '1 pair is' : `${pairsLeft} pairs are`
  return `Only ${pairs} left in size ${view.sizeOf(view.chosenSku())}. Nothing is reserved yet.`
}

/**
 * Takes the plan's next step if it is due, and updates the countdown and the status.
 * @returns {void}
 */
function update() {
  clearTimeout(timer)
  view.showChoices(chosenLevel(), pairsLeft)
  const nowMs = shopTime()
  if (nowMs === undefined || !hasOrder) { // poll calls again when it has both.
    view.showStatus(plan ? 'One moment, please.' : '', Boolean(plan))
    return
  }
  if (plan && !isCalling) followSchedule(plan, nowMs)
  if (plan && !isCalling && plan.callAtMs <= nowMs) takeStep(plan, nowMs)

  const level = chosenLevel() ?? Object.values(stock).find((other) => other.opens_at_ms ?? other.draw_ends_at_ms)
  view.showOpening(hasEndedAt(level, nowMs) ? undefined : level, nowMs)
  view.showTurn(plan?.step === 'turn' && !level?.is_paused ? plan.callAtMs - nowMs : 0)
  if (plan) view.showStatus(describePlan(plan), true)
  else if (isOpeningCheckout) view.showStatus('One moment, please.', true)
  else if (pairsLeft) view.showStatus(describeTooFew(), false)
  else view.showStatus(rejection ? describeRejection(rejection, nowMs) : '', false)

  const untilCallMs = plan && !isCalling ? plan.callAtMs - nowMs : COUNTDOWN_MS
  timer = setTimeout(update, Math.min(COUNTDOWN_MS, untilCallMs))
}

/**
 * Gets the browser's order number once, and continues to wait after a reload. The number leads to the buyer's
 * checkout, so it must not be part of a page that a CDN could serve to another visitor.
 * @param {AbortSignal} signal
 * @returns {Promise<void>}
 */
async function loadOrder(signal) {
  if (hasOrder) return
  const body = savedForm.has('order') ? savedForm : view.readForm()
  const response = await fetch('/order', { method: 'POST', body, signal })
  if (!response.ok) return
  /** @type {{ order: string, checkout_id: string | null }} */
  const { order, checkout_id } = await response.json()
  view.showOrder(order, checkout_id)
  hasOrder = true
  if (plan) {
    saveForm()
  } else if (savedForm.get('order') === order) { // The number is new if the buyer has paid in the meantime.
    view.fillForm(savedForm)
    startWaiting(savedForm.has('waitlist'))
  }
}

/**
 * Bypasses the browser's cache, because a CDN can raise the document's max-age to hours.
 * @param {AbortSignal} signal
 * @returns {Promise<void>}
 */
async function loadStock(signal) {
  const response = await fetch('/stock.json', { signal, credentials: 'omit', cache: 'no-store' })
  if (response.ok) stock = (await response.json()) ?? stock
  view.showStock(stock)
  view.showChoices(chosenLevel(), pairsLeft)
}

/**
 * Reads the stock once per second. A hidden tab runs a long chain of timers only once per minute. Each response starts a
 * new chain, so this page is only about a second late.
 * @returns {Promise<void>}
 */
async function poll() {
  // The stock comes first, because a plan is based on it.
  for (const load of [loadStock, synchronizeClock, loadOrder]) {
    try {
      await load(AbortSignal.timeout(TIMEOUT_MS))
    } catch {
      // The page keeps what it has, and still calls at the buyer's turn.
    }
  }
  update()
  setTimeout(poll, POLL_MS)
}

view.form.addEventListener('submit', (event) => {
  event.preventDefault()
  if (!plan) startWaiting(event.submitter === view.waitlistButton)
})
view.form.addEventListener('change', () => {
  pairsLeft = 0
  view.showChoices(chosenLevel(), pairsLeft)
  if (plan) saveForm()
})
view.fewerButton.addEventListener('click', () => {
  view.setQuantity(pairsLeft)
  startWaiting(false)
})
view.stopButton.addEventListener('click', () => {
  stopWaiting()
  update()
})
addEventListener('pagehide', () => {
  isOpeningCheckout = false // The Back button can restore this page.
})

await poll()
