// Reads and updates the elements of the product page.

/**
 * The public state of one SKU, as live_stock.py defines it.
 * @typedef {object} Level
 * @property {string} label
 * @property {number | null} opens_at_ms
 * @property {number | null} draw_ends_at_ms
 * @property {number | null} ends_at_ms
 * @property {boolean} is_paused
 * @property {boolean} is_sold_out
 * @property {boolean} offers_waitlist
 * @property {boolean} is_gone
 */

/** @typedef {Record<string, Level>} Stock */

/**
 * @template {Element} T
 * @param {string} selector
 * @param {new () => T} type
 * @returns {T}
 */
function find(selector, type) {
  const element = document.querySelector(selector)
  if (!(element instanceof type)) throw new Error(`The page has no ${selector}`)
  return element
}

export const form = find('.product form', HTMLFormElement)
export const waitlistButton = find('[name=waitlist]', HTMLButtonElement)
export const fewerButton = find('#take-fewer', HTMLButtonElement)
export const stopButton = find('#stop', HTMLButtonElement)
const checkOutButton = find('#check-out', HTMLButtonElement)
const fairness = find('#fairness', HTMLElement)
const opening = find('#opening', HTMLElement)
const status = find('#status', HTMLElement)
const turn = find('#turn', HTMLElement)

/** @returns {URLSearchParams} */
export function readForm() {
  return new URLSearchParams([...new FormData(form)].map(([name, value]) => [name, String(value)]))
}

/** @returns {string} */
export function chosenSku() {
  return readForm().get('sku') ?? ''
}

/**
 * @param {string} sku
 * @returns {string}
 */
export function sizeOf(sku) {
  return sku.replace('shoe-', '')
}

/**
 * Puts the order number into the form, and links to the order's open checkout if it has one.
 * @param {string} order
 * @param {string | null} checkoutId
 * @returns {void}
 */
export function showOrder(order, checkoutId) {
  find('[name=order]', HTMLInputElement).value = order
  const notice = find('.notice', HTMLElement)
  if (!checkoutId || !notice.hidden) return
  find('.notice a', HTMLAnchorElement).href = `/checkouts/${checkoutId}`
  notice.hidden = false
}

/**
 * Restores the buyer's choices. The form keeps its order number.
 * @param {URLSearchParams} values
 * @returns {void}
 */
export function fillForm(values) {
  find('[name=quantity]', HTMLSelectElement).value = values.get('quantity') ?? '1'
  for (const input of form.querySelectorAll('input')) {
    if (input.type === 'radio' || input.type === 'checkbox') {
      input.checked = values.get(input.name) === input.value
    } else if (input.type !== 'hidden') {
      input.value = values.get(input.name) ?? ''
    }
  }
}

/**
 * @param {number} pairs
 * @returns {void}
 */
export function setQuantity(pairs) {
  find('[name=quantity]', HTMLSelectElement).value = String(pairs)
}

/**
 * @param {Stock} stock
 * @returns {void}
 */
export function showStock(stock) {
  for (const [sku, level] of Object.entries(stock)) {
    const choice = find(`[data-sku="${sku}"]`, HTMLElement)
    choice.classList.toggle('sold-out', level.is_sold_out)
    find(`[data-sku="${sku}"] input`, HTMLInputElement).disabled = false
    find(`[data-sku="${sku}"] small`, HTMLElement).textContent = level.label
  }
}

/**
 * Shows the buttons for the chosen size. If too few pairs are left, the buyer can take those, or wait for more.
 * @param {Level | undefined} level
 * @param {number} pairsLeft It is 0 unless the shop has reported too few pairs.
 * @returns {void}
 */
export function showChoices(level, pairsLeft) {
  checkOutButton.hidden = pairsLeft > 0
  fewerButton.hidden = pairsLeft === 0
  fewerButton.textContent = pairsLeft === 1 ? 'Reserve 1 pair' : `Reserve ${pairsLeft} pairs`
  waitlistButton.hidden = pairsLeft === 0 && !level?.offers_waitlist
}

/**
 * @param {number} ms
 * @returns {string}
 */
function formatCountdown(ms) {
  const seconds = Math.ceil(ms / 1000)
  const days = Math.floor(seconds / 86400)
  const clock = new Date(seconds * 1000).toISOString().slice(11, 19)
  return days ? `${days} d ${clock}` : clock.replace(/^00:/, '')
}

/**
 * Shows the time until the sale opens, and then the time until its draw ends.
 * @param {Level | undefined} level
 * @param {number} nowMs
 * @returns {void}
 */
export function showOpening(level, nowMs) {
  const startMs = level?.opens_at_ms ?? 0
  const lastTurnMs = level?.draw_ends_at_ms ?? 0
  opening.hidden = Math.max(startMs, lastTurnMs) <= nowMs
  fairness.hidden = lastTurnMs <= nowMs
  checkOutButton.textContent = opening.hidden ? 'Check out' : 'Reserve at my turn'
  if (opening.hidden) return
  const hasStarted = startMs <= nowMs
  fairness.textContent = hasStarted
    ? 'Each buyer has a random turn. Enter now, so that you do not miss yours.'
    : 'Each buyer gets a random turn, so arriving earlier gives no advantage.'
  const date = new Date(startMs).toLocaleString('en', { dateStyle: 'long', timeStyle: 'short' })
  const text = hasStarted ? 'A draw is running. It ends in' : `The sale opens on ${date}`
  find('#opening span', HTMLElement).textContent = text
  find('#opening strong', HTMLElement).textContent = formatCountdown((hasStarted ? lastTurnMs : startMs) - nowMs)
}

/**
 * Shows the time until the buyer's turn, or hides it if that time is not positive.
 * @param {number} ms
 * @returns {void}
 */
export function showTurn(ms) {
  turn.hidden = ms <= 0
  if (!turn.hidden) find('#turn strong', HTMLElement).textContent = formatCountdown(ms)
}

/**
 * Shows a message, and the controls for a buyer who is or is not waiting for a turn.
 * @param {string} text
 * @param {boolean} isWaiting
 * @returns {void}
 */
export function showStatus(text, isWaiting) {
  if (status.textContent !== text) status.textContent = text // A screen reader announces every assignment.
  form.classList.toggle('waiting', isWaiting)
  find('[name=buyer]', HTMLInputElement).readOnly = isWaiting // The turn belongs to this buyer.
}

/**
 * Scrolls to the status, which a small screen may not show together with the buttons.
 * @returns {void}
 */
export function revealStatus() {
  find('#launch', HTMLElement).scrollIntoView({ block: 'center' })
}
