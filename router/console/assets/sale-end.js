// @ts-check
// The end of a sale that gets a new start. The server rejects a start that is too close to the end, or after it, so each dialog
// that sets a start can also move or remove the end.
import {checkChange} from './opening.js';
import {POLICY_LABELS} from './policy-fields.js';
import {serverNow} from './server-clock.js';
import {el, field, json, local, when} from './ui.js';

/** @typedef {{sale_starts_at?: string | null, sale_ends_at?: string | null}} Schedule */

// inputTime formats a time, which may be absent, for an input that has no seconds.
export const inputTime = (/** @type {string | null | undefined} */ at) => (at ? local(at).slice(0, 16) : '');

function describeEnds(/** @type {number[]} */ ends) {
  const first = Math.min(...ends);
  if (first <= serverNow()) return 'A sale that has ended needs a later end, or none.';
  const subject = ends.every((end) => end === first) ? 'The current end' : 'The earliest current end';
  return `${subject} is ${when(first)}. Leave empty to keep it.`;
}

/**
 * saleEndFields returns the controls, which are hidden if no SKU has an end. They remove the ends by default if all have passed.
 * @param {Schedule[]} [skus] is absent if the page has not loaded all selected SKUs.
 */
export function saleEndFields(skus) {
  const ends = (skus ?? []).flatMap(({sale_ends_at: end}) => (end ? Date.parse(end) : []));
  const hint = ends.length > 0 ? describeEnds(ends) : 'Leave empty to keep each SKU’s own end.';
  const time = field(POLICY_LABELS.sale_ends_at, {name: 'end', type: 'datetime-local'}, hint);
  const remove = el('input', {name: 'remove_end', type: 'checkbox', checked: ends.length > 0 && Math.max(...ends) <= serverNow()});
  time.addEventListener('input', () => {
    remove.checked &&= !time.control.value;
  });
  remove.addEventListener('change', () => {
    if (remove.checked) time.control.value = '';
  });
  /** @type {HTMLElement} */
  const element = el('div.sale-end', {hidden: Boolean(skus) && ends.length === 0}, time, el('label.option', {}, remove, ' Remove the end time'));

  return {
    element,

    /** @returns {Schedule} the part of a bulk change's rules that the user has entered. */
    rules() {
      if (remove.checked) return {sale_ends_at: null};
      return time.control.value ? {sale_ends_at: new Date(time.control.value).toISOString()} : {};
    },
  };
}

// describeNewEnd returns the sentence about the end that some rules set, or '' if they keep the end.
export function describeNewEnd(/** @type {Schedule} */ {sale_ends_at: end}) {
  if (end === undefined) return '';
  return end ? `The sale ends ${when(end)}.` : 'The end time was removed.';
}

// findInvalidSchedule returns the reason for which a dry run rejects the new settings of a SKU. An outage must not keep the user
// from postponing a sale, so any error is left to the change itself.
async function findInvalidSchedule(/** @type {{rules: Schedule}} */ change) {
  /** @type {{reasons?: {code: string, detail: string}[]}} */
  const {reasons} = await json('POST', 'v1/bulk?dry_run=true', {body: change}).catch(() => ({}));
  return reasons?.find(({code}) => code === 'invalid-request');
}

// checkSchedule is checkChange for a new start or end. It throws if the schedule does not fit one of the SKUs.
export async function checkSchedule(/** @type {{skus?: string[], rules: Schedule}} */ change) {
  const {sale_starts_at: start, sale_ends_at: end} = change.rules;
  if (start && end && Date.parse(end) <= Date.parse(start)) throw new Error(`The end must be after the start, ${when(start)}. Enter a later end.`);
  const [check, invalid] = await Promise.all([checkChange(change), findInvalidSchedule(change)]);
  if (invalid) throw new Error(invalid.detail);
  return check;
}
