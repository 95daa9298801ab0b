// @ts-check
// The questions about what an imported count covers: its rows without a quantity, and the SKUs that it omits.
import {el, radioOption, text, units} from './ui.js';
import {hintsAt} from './wording.js';

/** @typedef {import('./wording.js').Hinted} Reason */
/** @typedef {{reasons: Reason[], omitted?: number}} Summary */

const EMPTIES_CATALOG = 'empties-catalog';

export const isEmptyCount = (/** @type {Reason} */ reason) => hintsAt(reason, 'empty');
export const emptiesCatalog = (/** @type {Reason} */ {code}) => code === EMPTIES_CATALOG;

// countCoverage returns a section of the import's form. Its controls have the names of the parameters "empty" and "missing".
// onAnswer is called after an answer that changes no control of the form.
export function countCoverage(/** @type {() => void} */ onAnswer) {
  let mayEmptyCatalog = false;
  const zero = radioOption('empty', 'zero', 'No units are left', 'These SKUs are set to 0.');
  const skip = radioOption('empty', 'skip', 'They were not counted', 'These SKUs keep their stock, and stay on sale.');
  const question = el('fieldset.answers.empty-counts', {}, el('legend', {}, 'Some rows have no quantity. What does that mean?'), zero, skip);
  const empty = el('div.notice', {hidden: true}, question);
  const omitted = el('span');
  const missing = el('label.option', {hidden: true}, el('input', {type: 'checkbox', name: 'missing', value: 'zero'}), ' ', omitted,
    el('small.note', {}, 'Select this only if the file lists everything that is in stock. Otherwise, these SKUs keep their stock.'));
  const catalog = el('div', {role: 'status'});
  const element = el('fieldset.count-coverage', {hidden: true}, empty, missing, catalog);

  function answerCatalog(/** @type {boolean} */ emptiesIt) {
    mayEmptyCatalog = emptiesIt;
    missing.control.checked = emptiesIt;
    catalog.replaceChildren();
    onAnswer();
  }

  const catalogQuestion = (/** @type {number} */ skus) => el('div.notice.warning.empties-catalog', {},
    el('p', {}, el('b', {}, 'Are most of your SKUs sold out?'),
      ' The file omits most of the SKUs that are in stock. It may be incomplete, or cover only one location.'),
    el('p.actions', {},
      el('button.main', {type: 'button', onclick: () => answerCatalog(false)}, 'No, keep their stock'),
      el('button.danger', {type: 'button', onclick: () => answerCatalog(true)}, `Yes, set ${units(skus, 'SKU')} to 0`)));

  return {
    element,
    zeroesMissing: () => !element.disabled && missing.control.checked,

    // allow returns the code of the objection that the user has overridden, or ''.
    allow: () => (mayEmptyCatalog && !element.disabled && missing.control.checked ? EMPTIES_CATALOG : ''),
    forgetOverride() {
      mayEmptyCatalog = false;
    },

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
      mayEmptyCatalog &&= missing.control.checked;
      const asksAboutCatalog = Boolean(summary?.reasons.some(emptiesCatalog));
      catalog.replaceChildren(...(asksAboutCatalog ? [catalogQuestion(summary?.omitted ?? 0)] : []));
      if (isUnanswered) return 'Select what an empty quantity means.';
      return asksAboutCatalog ? 'Say whether the omitted SKUs are sold out.' : '';
    },
  };
}
