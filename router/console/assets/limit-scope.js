// The question whether a per-buyer limit applies to each of several SKUs, or to all of them together.
import {MAX_GROUP_NAME_BYTES} from './limit-group.js';
import {POLICY_LABELS} from './policy-fields.js';
import {el, field} from './ui.js';

/** @typedef {{sku: string, limit_group?: string}} SKU */

// sharedGroup returns the group that the SKUs already share, or ''. The console suggests no new name, because a whole SKU
// would name one size, and a common prefix such as "ART-100" could also name the group of another product.
function sharedGroup(/** @type {SKU[]} */ skus) {
  const groups = new Set(skus.map((sku) => sku.limit_group).filter(Boolean));
  return groups.size === 1 ? [...groups][0] : '';
}

function choice(value, label, explanation) {
  return el('label.option', {},
    el('input', {type: 'radio', name: 'scope', value, required: true}), ` ${label}`,
    el('small.note', {}, explanation));
}

/**
 * limitScopeQuestion returns a dialog's inputs "scope" and "group". No answer is preselected.
 * @param {HTMLInputElement} noLimit is the checkbox that makes the question unnecessary.
 * @param {SKU[]} [skus] are the selected SKUs, if the page has loaded all of them.
 * @returns {HTMLElement}
 */
export function limitScopeQuestion(noLimit, skus) {
  const mayHaveGroups = skus?.some((sku) => sku.limit_group) ?? true;
  const leavesGroups = mayHaveGroups ? ' The SKUs leave their limit groups.' : '';
  const together = choice('together', 'All selected SKUs together',
    'For the sizes or colors of one product. With a limit of 1, a buyer gets one size.');
  const each = choice('each', 'Each SKU separately', `With a limit of 1, a buyer can get one of every SKU.${leavesGroups}`);
  const keep = choice('keep', 'Each existing limit group', 'SKUs that share a limit keep sharing it. Every other SKU has its own limit.');
  const group = field(POLICY_LABELS.limit_group,
    {name: 'group', required: true, maxLength: MAX_GROUP_NAME_BYTES, value: skus ? sharedGroup(skus) : ''},
    'For example, the product’s name. All SKUs with this group name share the limit, so use a different name for each product.');
  const question = el('fieldset.limit-scope', {},
    el('legend', {}, 'Apply the limit to'), together, group, each, mayHaveGroups ? keep : null);

  // A hidden input is also disabled, so that the form neither requires nor submits it.
  function update() {
    question.hidden = noLimit.checked;
    question.disabled = noLimit.checked;
    group.hidden = !together.control.checked;
    group.control.disabled = group.hidden;
  }
  noLimit.addEventListener('input', update);
  question.addEventListener('input', update);
  update();
  return question;
}

// limitScopeChange returns the policy fields for an answer, and the words that end the confirmation.
export function limitScopeChange(/** @type {{scope?: string, group?: string}} */ {scope, group}) {
  if (scope === 'each') return {rules: {limit_group: null}, suffix: ', for each SKU separately'};
  if (scope !== 'together') return {rules: {}, suffix: ''};
  const name = group.trim();
  if (!name) throw new Error('Enter a name for the limit group.');
  return {rules: {limit_group: name}, suffix: `, for all SKUs in the limit group ${name} together`};
}
