// @ts-check
// The question about rows whose SKU differs from an existing one only in letter case or in leading zeros.
import {el, radioOption, text} from './ui.js';
import {hintsAt} from './wording.js';

export const offersExistingSKU = (/** @type {import('./wording.js').Hinted} */ reason) => hintsAt(reason, 'similar');

// similarSKUs returns a section of the import's form. Without an answer, the import leaves these rows out.
export function similarSKUs() {
  const legend = el('legend');
  const existing = radioOption('similar', 'existing', 'Use the existing SKU', 'Each of these rows applies to the SKU that it resembles.');
  const separate = radioOption('similar', 'separate', 'Create a separate SKU', 'Each of these rows is another product.');
  const element = el('div.notice.similar-skus', {hidden: true}, el('fieldset.answers', {}, legend, existing, separate));

  return {
    element,
    parameters: () => ({similar: existing.control.checked ? 'existing' : ''}),

    // allow returns the code of the objection that the user has overridden, or ''.
    allow: () => (separate.control.checked ? 'similar-sku' : ''),

    // update shows the question. An answered question stays, although later previews no longer have its detail.
    update(/** @type {string} */ detail) {
      const isAnswered = existing.control.checked || separate.control.checked;
      if (detail) text(legend, detail.replace(' Spell it like the existing SKU.', ''));
      element.hidden = !detail && !isAnswered;
      element.classList.toggle('warning', !isAnswered);
    },

    reset() {
      existing.control.checked = false;
      separate.control.checked = false;
      element.hidden = true;
    },
  };
}
