// @ts-check
// The question which orders have left the warehouse, and the table with the stock that an answer leaves.
import {readServerTime} from './server-clock.js';
import {count, el, field, radioOption, stamp, text, units, when} from './ui.js';

/** @typedef {{sku?: string, shipped: number, on_hand: number, committed: number, available: number}} Stock */
/** @typedef {{skus: number, total: Stock, examples: Stock[]}} ShipmentReport */
/**
 * @typedef {object} Answer
 * @property {string} cutoff The orders before this time have left.
 * @property {string} orders describes those orders.
 * @property {string} shipped is the answer as the parameter of an import.
 */

const BEFORE_ANY_SALE = '2000-01-01T00:00:00Z';
const HEADINGS = ['SKU', 'Marked as shipped', 'On hand', 'Sold, not shipped', 'Available'];

/**
 * shipmentQuestion returns the question's fieldset, which has no preselected answer. "Everything" ends with the
 * second in which the question was asked, because staff have not packed an order that arrives later.
 * @param {string} legend
 * @param {() => void} onChange is called when the result of answer may have changed.
 * @param {string} [everythingMeans] explains “Everything” if it ends at another time.
 */
export function shipmentQuestion(legend, onChange, everythingMeans) {
  /** @type {number | undefined} */
  let askedAt;
  const nothing = radioOption('left', 'nothing', 'Nothing', 'All paid orders are still in the warehouse.');
  const some = radioOption('left', 'some', 'The orders up to a time', 'If you are unsure, choose an earlier time.');
  const everything = radioOption('left', 'everything', 'Everything', 'Reading the server’s time…');
  const zone = Intl.DateTimeFormat().resolvedOptions().timeZone;
  const time = field(`Orders paid before (${zone})`, {name: 'paid_before', type: 'datetime-local', step: 'any', disabled: true}, '');
  time.hidden = true;
  const element = el('fieldset.answers.shipped', {}, el('legend', {}, legend), nothing, some, time, everything);
  element.addEventListener('change', (/** @type {Event} */ event) => {
    event.stopPropagation();
    time.hidden = !some.control.checked;
    time.control.disabled = time.hidden; // An incomplete time must not block the other answers.
    onChange();
  });
  readServerTime().then((now) => {
    askedAt = now;
    text(everything.lastChild, everythingMeans ?? `All orders paid up to ${stamp(now)}.`);
    if (everything.control.checked || some.control.checked) onChange();
  }, () => text(everything.lastChild, 'The server’s time could not be read. Reload the page, and try again.'));

  /** @returns {Answer | string} the answer, or a sentence that says what is missing. */
  function answer() {
    if (nothing.control.checked) return {cutoff: BEFORE_ANY_SALE, orders: '', shipped: 'none'};
    if (!some.control.checked && !everything.control.checked) return 'Select what has left the warehouse.';
    if (!askedAt) return 'The server’s time is not known yet.';
    if (everything.control.checked) {
      return {cutoff: new Date(askedAt - askedAt % 1000 + 1000).toISOString(), orders: `units sold up to ${stamp(askedAt)}`, shipped: 'all'};
    }
    const paidBefore = new Date(time.control.value).getTime();
    if (Number.isNaN(paidBefore)) return 'Enter a date and a time.';
    if (paidBefore > askedAt) return `${when(paidBefore)} is in the future. Enter an earlier time.`;
    if (paidBefore < Date.parse(BEFORE_ANY_SALE)) return 'Enter a later date, or select “Nothing”.';
    const cutoff = new Date(paidBefore).toISOString();
    return {cutoff, orders: `units sold before ${when(paidBefore)}`, shipped: cutoff};
  }

  return {element, answer};
}

// shipmentTable shows the stock after orders have been marked as shipped.
export function shipmentTable(/** @type {ShipmentReport} */ {skus, total, examples}, /** @type {string} */ caption) {
  const row = (/** @type {Stock} */ stock) => el('tr', {}, el('th', {scope: 'row'}, stock.sku ?? `All ${units(skus, 'SKU')}`),
    ...[stock.shipped, stock.on_hand, stock.committed, stock.available].map((level) => el('td', {}, count(level))));
  return el('div.scroll', {tabIndex: 0, role: 'group', ariaLabel: caption}, el('table.shipments', {},
    el('caption', {}, caption),
    el('thead', {}, el('tr', {}, ...HEADINGS.map((heading) => el('th', {scope: 'col'}, heading)))),
    el('tbody', {}, ...examples.map(row)),
    skus > 1 ? el('tfoot', {}, row(total)) : null));
}
