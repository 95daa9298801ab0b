// Reopening a sale that has ended. A later end alone would reopen the sale immediately, and a start after the end is
// rejected, so "Set start" has an option that removes the end.
import {serverNow} from './server-clock.js';
import {el, units} from './ui.js';

/**
 * removeEndOption returns a dialog's checkbox "remove_end". It is selected if it would remove only ends that have passed.
 * @param {{sale_ends_at?: string}[]} [skus] is absent if the page has not loaded all selected SKUs.
 * @returns {HTMLElement}
 */
export function removeEndOption(skus = []) {
  const ends = skus.filter((sku) => sku.sale_ends_at).map((sku) => Date.parse(sku.sale_ends_at));
  const checked = ends.length > 0 && ends.every((end) => end <= serverNow());
  return el('label.option', {}, el('input', {name: 'remove_end', type: 'checkbox', checked}), ' Remove the end time',
    el('small.note', {}, 'A sale that has ended then opens again at the new start.'));
}

/** @typedef {{sale_starts_at?: string | null, sale_ends_at?: string | null}} Schedule */

const hasEnded = (/** @type {Schedule} */ sale) => Date.parse(sale.sale_ends_at) <= serverNow();
const isOpen = (/** @type {Schedule} */ sale) => !hasEnded(sale) && !(Date.parse(sale.sale_starts_at) > serverNow());

/**
 * reopeningWarning returns a warning if new rules would reopen an ended sale at once. The server warns only if the sale
 * has a draw, but a sale that was called off has lost its draw.
 * @param {Schedule} rules
 * @param {Schedule[]} [skus] is absent if the page has not loaded all selected SKUs.
 * @returns {string | undefined}
 */
export function reopeningWarning(rules, skus) {
  if (rules.sale_ends_at === undefined || !isOpen(rules)) return undefined;
  const advice = 'To reopen a sale later or with a draw, use “Set start”.';
  if (!skus) return `Each selected SKU whose sale has ended reopens at once. ${advice}`;
  const reopened = skus.filter((sku) => hasEnded(sku) && isOpen({...sku, ...rules})).length;
  return reopened > 0 ? `This change reopens the ended sale of ${units(reopened, 'SKU')} at once. ${advice}` : undefined;
}
