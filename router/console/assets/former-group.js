// @ts-check
// The list that the Sale page shows after its limit group has been dissolved, for example by removing the limit.
import {productNameOf} from './product-name.js';
import {compareSizes} from './size-order.js';
import {el, keyed, skuLink} from './ui.js';

/** @typedef {import('./limit-group.js').Member} Member */

// formerGroupList returns the list of the SKUs that the page has shown.
export function formerGroupList() {
  /** @type {Map<string, Member>} */
  const seen = new Map();
  const element = el('ul.former-group');
  const item = (/** @type {Member} */ member) =>
    ({element: el('li', {}, el('a', {href: skuLink(member.sku)}, member.sku), ' ', el('span.note', {}, productNameOf(member)))});

  return {
    element,

    // remember also keeps the earlier SKUs, because the SKUs of a group leave it sequentially.
    remember(/** @type {Member[]} */ members) {
      for (const member of members) seen.set(member.sku, member);
    },

    // show fills the list, and reports whether it has any SKUs.
    show() {
      const members = [...seen.values()].sort((a, b) => compareSizes(a.sku, b.sku));
      keyed(element, members, (/** @type {Member} */ {sku}) => sku, item);
      return members.length > 0;
    },
  };
}
