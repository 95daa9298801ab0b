// @ts-check
// The list of SKUs in a dialog for a limit group. Nothing ensures that a group is one product, so the user sees each SKU
// that will change, and can leave it out.
import {el, units} from './ui.js';

/** @typedef {import('./limit-group.js').Member} Member */
/** @typedef {{select: object, members?: Member[], choice?: HTMLElement}} Target */

/**
 * withSKUChoice returns the target for one dialog. For a group, the result has the list as its property "choice", and
 * selects the SKUs that are checked at the moment. Any other target is returned as it is.
 * @param {Target} target
 * @param {string} legend
 * @param {{only?: (sku: Member) => boolean, isChecked?: (sku: string) => boolean}} options only limits the list to some SKUs.
 * @returns {Target}
 */
export function withSKUChoice(target, legend, {only = () => true, isChecked = () => true} = {}) {
  if (!target.members) return target;
  /** @type {HTMLInputElement[]} */
  const boxes = target.members.filter(only).map(({sku}) => el('input', {type: 'checkbox', value: sku, checked: isChecked(sku), onchange: summarize}));
  const all = el('input', {type: 'checkbox', onchange: checkAll});
  const checkedSKUs = () => boxes.filter((box) => box.checked).map((box) => box.value);

  function checkAll() {
    for (const box of boxes) box.checked = all.checked;
    summarize();
  }

  function summarize() {
    const checked = checkedSKUs().length;
    all.checked = checked === boxes.length;
    all.indeterminate = checked > 0 && !all.checked;
    all.setCustomValidity(checked > 0 ? '' : 'Select at least one SKU.');
  }

  summarize();
  const choice = el('fieldset.sku-choice', {},
    el('legend', {}, legend),
    el('label.all', {}, all, boxes.length > 1 ? `All ${units(boxes.length, 'SKU')}` : 'All'),
    el('div', {}, el('ul', {}, ...boxes.map((box) => el('li', {}, el('label', {}, box, box.value))))));
  return {
    ...target,
    choice,
    get select() {
      return {skus: checkedSKUs()};
    },
  };
}
