// Reopening a sale that has ended. A later end alone would reopen the sale immediately, and a start after the end is
// rejected, so "Set start" has an option that removes the end.
import {serverNow} from './server-clock.js';
import {el} from './ui.js';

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
