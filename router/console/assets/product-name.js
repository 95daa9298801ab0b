// @ts-check
// The name by which staff know a product, which is a SKU or a limit group.
import {units} from './ui.js';

/** @typedef {import('./limit-group.js').Member} Member */

// productNameOf returns the product name of a SKU or of its summary, or '' if it has none.
export const productNameOf = (/** @type {Member} */ sku) => (typeof sku.metadata?.name === 'string' ? sku.metadata.name : sku.name ?? '');

const SIZE_UNIT = /^\(?(US|UK|EU|EUR|FR|JP|Size|Gr\.?)$/i;
const HAS_SIZE = /\d|(^|[\s(/–-])(X*[SML]|(X+-?)?(Small|Medium|Large))($|[\s),/])/i;

// sharedName returns the words with which all product names start. A size keeps its unit, as in "US 10".
export function sharedName(/** @type {Member[]} */ members) {
  const [words = [], ...others] = members.map((sku) => productNameOf(sku).split(' '));
  const firstDifferent = words.findIndex((word, i) => others.some((other) => other[i] !== word));
  if (firstDifferent < 0) return words.join(' ');
  const hasUnit = SIZE_UNIT.test(words[firstDifferent - 1] ?? '');
  return words.slice(0, firstDifferent - Number(hasUnit)).join(' ').replace(/[\s,:/|–-]+$/, '');
}

// nameOfGroup returns the product name of a limit group, if its SKUs are the sizes of one product. Otherwise, it returns the
// group's own name. It never returns the name of one size, because a button for all sizes would seem to affect only that one.
export function nameOfGroup(/** @type {string} */ group, /** @type {Member[]} */ members) {
  const shared = sharedName(members);
  const isOneProduct = members.map(productNameOf).every((name) => name === shared || HAS_SIZE.test(name.slice(shared.length)));
  const asWords = (/** @type {string} */ name) => ` ${name.replace(/[\s_-]+/g, ' ')} `;
  // A SKU with which all others start, such as "mug" beside "mug-xl", names the whole product.
  const sizes = members.filter(({sku}) => !members.every((other) => asWords(other.sku).startsWith(asWords(sku))));
  const namesOneSize = (/** @type {string} */ name) => sizes.some(({sku}) => asWords(name).includes(asWords(sku)));
  return [isOneProduct ? shared : '', group].find((name) => name && !namesOneSize(name)) ?? units(members.length, 'SKU');
}
