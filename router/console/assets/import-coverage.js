// @ts-check
// The questions about what an imported count covers: its rows without a quantity, and the SKUs that it omits.
import {el, text, units} from './ui.js';

/** @typedef {{count: number, hint?: {options: {name: string}[]}}} Reason */
/** @typedef {{reasons: Reason[], omitted?: number}} Summary */

export const isEmptyCount = (/** @type {Reason} */ {hint}) => Boolean(hint?.options.some(({name}) => name === 'empty'));

// countCoverage returns a section of the import's form. Its controls have the names of the parameters "empty" and "missing".
export function countCoverage() {
  const choice = (/** @type {string} */ value, /** @type {string} */ label, /** @type {string} */ explanation) =>
    el('label.option', {}, el('input', {type: 'radio', name: 'empty', value}), ` ${label}`, el('small.note', {}, explanation));
  const zero = choice('zero', 'No units are left', 'These SKUs are set to 0.');
  const skip = choice('skip', 'They were not counted', 'These SKUs keep their stock, and stay on sale.');
  const question = el('fieldset.empty-counts', {}, el('legend', {}, 'Some rows have no quantity. What does that mean?'), zero, skip);
  const empty = el('div.notice', {hidden: true}, question);
  const omitted = el('span');
  const missing = el('label.option', {hidden: true}, el('input', {type: 'checkbox', name: 'missing', value: 'zero'}), ' ', omitted,
    el('small.note', {}, 'Select this only if the file lists everything that is in stock. Otherwise, these SKUs keep their stock.'));
  const element = el('fieldset.count-coverage', {hidden: true}, empty, missing);

  return {
    element,
    zeroesMissing: () => !element.disabled && missing.control.checked,

    // show also disables the hidden controls, which keeps them out of the form's data.
    show(/** @type {boolean} */ isShown) {
      element.hidden = !isShown;
      element.disabled = !isShown;
    },

    /**
     * update shows the questions that a preview raises.
     * @param {Summary} [summary]
     * @returns {string} the sentence that says which answer is missing, or ''.
     */
    update(summary) {
      const isUnanswered = Boolean(summary?.reasons.some(isEmptyCount));
      empty.hidden = !isUnanswered && !zero.control.checked && !skip.control.checked;
      empty.classList.toggle('warning', isUnanswered);
      missing.hidden = !summary?.omitted && !missing.control.checked;
      if (summary) text(omitted, `Set the ${units(summary.omitted ?? 0, 'SKU')} that the file omits to 0`);
      return isUnanswered ? 'Select what an empty quantity means.' : '';
    },
  };
}
