// @ts-check
// The table on the Sale page with one row for each SKU of a limit group.
import {SALE_STATUS, badge, saleStatus, skuBadgeStatus} from './badges.js';
import {productNameOf, sharedName} from './product-name.js';
import {bar} from './stock.js';
import {availableText, count, el, keyed, skuLink, text, units} from './ui.js';

/** @typedef {import('./limit-group.js').Member} Member */

const FIGURES = [
  {name: 'Sold, not shipped', of: (/** @type {Member} */ sku) => count(sku.committed)},
  {name: 'Reserved', of: (/** @type {Member} */ sku) => count(sku.reserved)},
  {name: 'Available', of: availableText},
  {name: 'Waiting', of: (/** @type {Member} */ sku) => count(sku.waiting ?? 0)},
];

// withUnitsInTransit keeps a SKU from looking sold out while its last units move between shards.
const withUnitsInTransit = (/** @type {Member} */ sku) => ({...sku, available: sku.available + sku.in_transit});

function describeGroup(/** @type {Member[]} */ members) {
  const limits = members.map((sku) => sku.max_per_buyer);
  const range = [...new Set([Math.min(...limits), Math.max(...limits)])].map(count).join(' to ');
  return `Limit group of ${units(members.length, 'SKU')}, ${range} per buyer`;
}

// describeExceptions counts the SKUs that the status of the total hides, such as "8 sold out, 1 paused".
function describeExceptions(/** @type {Member[]} */ members) {
  const statuses = members.map((sku) => saleStatus(withUnitsInTransit(sku)));
  return [SALE_STATUS.soldOut, SALE_STATUS.paused, SALE_STATUS.scheduled, SALE_STATUS.ended]
    .map((status) => ({label: status.label.toLowerCase(), skus: statuses.filter((other) => other === status).length}))
    .filter(({skus}) => skus > 0 && skus < members.length)
    .map(({label, skus}) => `${count(skus)} ${label}`)
    .join(', ');
}

// sizesTable returns the table. Its update method hides it if there is no group.
export function sizesTable() {
  const rows = el('tbody');
  const headings = ['SKU', 'Stock', ...FIGURES.map(({name}) => name), 'Status'].map((name) => el('th', {scope: 'col'}, name));
  const title = el('h2');
  const exceptions = el('b');
  const table = el('table', {}, el('thead', {}, el('tr', {}, ...headings)), rows);
  const element = el('section.sizes', {hidden: true},
    el('div.caption', {}, title, exceptions),
    el('div.card', {}, el('div.scroll', {tabIndex: 0, role: 'group', ariaLabel: 'SKUs of the limit group'}, table)));

  function update(/** @type {Member[]} */ members = []) {
    element.hidden = members.length === 0;
    text(title, element.hidden ? '' : describeGroup(members));
    text(exceptions, describeExceptions(members));
    const sharedLength = sharedName(members).length;
    const haveOneLimit = new Set(members.map((sku) => sku.max_per_buyer)).size === 1;
    const views = members.map((sku) => ({
      ...sku,
      ownName: productNameOf(sku).slice(sharedLength).replace(/^[\s,:/|–-]+/, ''),
      ownLimit: haveOneLimit ? 0 : sku.max_per_buyer,
    }));
    keyed(rows, views, (/** @type {Member} */ {sku}) => sku, sizeRow);
  }
  return {element, update};
}

function sizeRow(/** @type {Member} */ {sku: name}) {
  const details = el('small.note');
  const stock = bar('thin');
  const cells = FIGURES.map((figure) => el('td.units', {'data-label': figure.name.toLowerCase()}));
  const status = badge();
  const element = el('tr', {},
    el('th', {scope: 'row'}, el('a', {href: skuLink(name)}, name), ' ', details),
    el('td.share', {}, stock.element), ...cells, el('td.status', {}, status.element));

  function update(/** @type {Member & {ownName: string, ownLimit: number}} */ sku) {
    text(details, [sku.ownName, sku.ownLimit && `${count(sku.ownLimit)} per buyer`].filter(Boolean).join(' · '));
    stock.update(sku);
    for (const [i, figure] of FIGURES.entries()) text(cells[i], figure.of(sku));
    status.update(skuBadgeStatus(withUnitsInTransit(sku)));
  }
  return {element, update};
}
