// @ts-check
// The warning before SKUs join a limit group that other SKUs already have.
import {readGroup} from './limit-group.js';
import {joinWithAnd, units} from './ui.js';

const MAX_NAMED_SKUS = 5;

// describeMembers names the current SKUs of a group. A token with a SKU prefix cannot read them.
async function describeMembers(/** @type {string} */ name) {
  const group = await readGroup(name).catch(() => null);
  if (!group) return 'other SKUs';
  const names = group.data.slice(0, MAX_NAMED_SKUS).map(({sku}) => sku);
  return joinWithAnd(group.size > names.length ? [...names, units(group.size - names.length, 'other SKU')] : names);
}

// describeSharedGroups returns the warning for the shared groups of a preview, or '' if there are none.
export async function describeSharedGroups(/** @type {string[]} */ [first, ...others] = []) {
  if (!first) return '';
  return [
    `The limit group “${first}” already has ${await describeMembers(first)}.`,
    'A buyer’s units of all these SKUs would count toward one limit. For another product, use another name.',
    others.length > 0 && `The same applies to ${units(others.length, 'other group')}.`,
  ].filter(Boolean).join(' ');
}
