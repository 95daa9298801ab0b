// @ts-check
// The name by which staff know a product, which is a SKU or a limit group.
import {units} from './ui.js';

/** @typedef {import('./limit-group.js').Member} Member */

// productNameOf returns the product name of a SKU or of its summary, or '' if it has none.
export const productNameOf = (/** @type {Member} */ sku) => (typeof sku.metadata?.name === 'string' ? sku.metadata.name : sku.name ?? '');

// sharedName returns the words with which all product names start. A number keeps the word before it, as in "US 10".
export function sharedName(/** @type {Member[]} */ members) {
  const [words = [], ...others] = members.map((sku) => productNameOf(sku).split(' '));
  const firstDifferent = words.findIndex((word, i) => others.some((other) => other[i] !== word));
  if (firstDifferent < 0) return words.join(' ');
  const hasUnit = firstDifferent > 1 && /^\d/.test(words[firstDifferent] ?? '') && /^\p{L}{2,4}$/u.test(words[firstDifferent - 1] ?? '');
  return words.slice(0, firstDifferent - Number(hasUnit)).join(' ').replace(/[\s,:/|–-]+$/, '');
}

// nameOfGroup returns the product name of a limit group, or else the group's own name. It never returns a name that
// contains one of the SKUs, because a button for all sizes would seem to affect only that size.
export function nameOfGroup(/** @type {string} */ group, /** @type {Member[]} */ members) {
  const namesOneSize = (/** @type {string} */ name) => members.some(({sku}) => name.includes(sku));
  return [sharedName(members), group].find((name) => name && !namesOneSize(name)) ?? units(members.length, 'SKU');
}
