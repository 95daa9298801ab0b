// @ts-check
// The dialog after "Resume all sales", if the server has paused SKUs because the stop interrupted their draws.
import {setPaused} from './actions.js';
import {compareSizes} from './size-order.js';
import {ask, count, el, units} from './ui.js';

const MAX_LISTED_SKUS = 100;

// showPausedSKUs lists the SKUs, and offers to resume them. Like every resume, that offers a new draw.
export function showPausedSKUs(/** @type {{paused_skus: string[], warning?: string}} */ {paused_skus: skus, warning}) {
  const name = skus.length === 1 ? skus[0] : units(skus.length, 'SKU');
  const items = skus.toSorted(compareSizes).slice(0, MAX_LISTED_SKUS).map((sku) => el('li', {}, sku));
  if (skus.length > items.length) items.push(el('li', {}, `and ${count(skus.length - items.length)} more`));
  ask({
    title: `Sales resumed, but ${name} ${skus.length === 1 ? 'is' : 'are'} paused`,
    fields: [
      warning ? el('p.notice.warning', {}, warning) : null,
      skus.length > 1 ? el('ul.paused-skus', {tabIndex: 0, ariaLabel: 'Paused SKUs'}, ...items) : null,
      el('p.note', {}, 'Continue to resume with a new draw. To do that later, use the filter “Paused” on the SKUs page.'),
    ],
    send: 'Continue',
    done: () => setPaused({name, select: {skus}}, false),
  });
}
