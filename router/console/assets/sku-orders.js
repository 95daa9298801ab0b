// The section of a SKU's page that lists its orders. The list is a search, so it is loaded only on request.
import {orderBadge} from './badges.js';
import {linesToPack} from './fulfillment.js';
import {LONG_TIMEOUT, pageReader} from './page-reads.js';
import {attempt, count, el, stamp, text, units} from './ui.js';

const PAGE_SIZE = 50;
const HEADINGS = ['Order', 'Created', 'Status', 'Buyer', 'Units', 'Shipped', 'To pack'];

// skuOrders returns the section for a SKU.
export function skuOrders(/** @type {string} */ sku) {
  const read = pageReader();
  let nextCursor = null;

  const rows = el('tbody');
  const headings = HEADINGS.map((heading) => el('th', {scope: 'col'}, heading));
  const table = el('div.scroll.order-table', {hidden: true, tabIndex: 0, role: 'group', ariaLabel: `Orders for ${sku}`},
    el('table', {}, el('thead', {}, el('tr', {}, ...headings)), rows));
  const status = el('p.note', {role: 'status'});
  const showError = (message) => text(status, message);
  const list = el('button', {onclick: () => attempt(list, () => load(null), showError)}, 'List orders');
  const more = el('button', {hidden: true, onclick: () => attempt(more, () => load(nextCursor), showError)}, 'Show more orders');

  async function load(cursor) {
    text(status, 'Loading…');
    const page = await read('v1/reservations', {sku, limit: PAGE_SIZE, cursor}, LONG_TIMEOUT);
    if (cursor && cursor !== nextCursor) return; // The list was reloaded in the meantime.
    if (!cursor) rows.replaceChildren();
    rows.append(...page.data.map((order) => orderRow(sku, order)));
    nextCursor = page.next_cursor;
    more.hidden = !nextCursor;
    table.hidden = rows.children.length === 0;
    text(list, 'Refresh orders');
    text(status, describeList(rows.children.length, Boolean(nextCursor)));
  }

  return el('section.sku-orders', {}, el('h2', {}, 'Orders'), el('p.actions', {}, list), status, table, more);
}

function describeList(orderCount, hasMore) {
  if (orderCount === 0 && !hasMore) return 'This SKU has no open orders, and no confirmed orders within the return window.';
  const shown = hasMore ? `Showing the oldest ${units(orderCount, 'order')}.` : `${units(orderCount, 'order')}, oldest first.`;
  return `${shown} Canceled, expired and fully returned orders are not listed. Older orders show no order number or buyer.`;
}

function orderRow(sku, order) {
  const unitsIn = (lines = []) => count(lines.find((line) => line.sku === sku)?.quantity ?? 0);
  const cells = [
    el('a', {href: `#/find/${order.id}`}, order.reference ?? order.id),
    stamp(order.created_at),
    orderBadge(order),
    order.buyer_id ?? '–',
    unitsIn(order.lines),
    unitsIn(order.shipped),
    unitsIn(linesToPack(order)),
  ];
  return el('tr', {}, ...cells.map((cell) => el('td', {}, cell)));
}
