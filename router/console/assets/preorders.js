// Orders that were sold ahead: which can go out, and which still wait.
import {goodsIn} from './fulfillment.js';
import {pageReader} from './page-reads.js';
import {attempt, count, el, skuLink, stamp, text, units} from './ui.js';

const INLINE_LINES = 10; // lines of an order that are shown until the user asks for all

const line = (l) => [`${count(l.quantity)} × `, el('a', {href: skuLink(l.sku)}, l.sku)];

// lines returns the nodes that list the lines with units. A long list is shortened, and a button shows it in full.
export function lines(all) {
  const withUnits = all.filter((l) => l.quantity);
  const first = withUnits.slice(0, INLINE_LINES).flatMap((l, i) => [i ? ', ' : '', ...line(l)]);
  if (withUnits.length <= INLINE_LINES) return first;
  const showAll = () => {
    const list = el('span.all-lines', {tabIndex: 0, role: 'list', ariaLabel: 'All lines'}, ...withUnits.map((l) => el('span', {role: 'listitem'}, ...line(l))));
    shortened.replaceWith(list);
    list.focus();
  };
  const shortened = el('span', {}, ...first, ', … ', el('button', {type: 'button', onclick: showAll}, `Show all ${count(withUnits.length)} lines`));
  return [shortened];
}

const unshippedLines = (order) => (order.unshipped ? lines(goodsIn(order, order.unshipped)) : ['Unknown, of ', ...lines(order.lines)]);

const kinds = {
  ready: {button: 'Ready to ship', column: 'Ready since', cell: (r) => [stamp(r.ready_at)], some: 'ready to ship', none: 'No pre-orders are ready to ship.'},
  waiting: {button: 'Awaiting stock', column: 'Backordered', cell: (r) => lines(r.backordered), some: 'awaiting stock', none: 'No pre-orders are awaiting stock.'},
};

// preorders lists those of a SKU, or of all without one. The section is hidden until reveal finds a pre-order.
export function preorders(sku = '') {
  const read = pageReader();
  const rows = el('tbody');
  const last = el('th', {scope: 'col'});
  const found = el('p.note', {role: 'status'});
  const table = el('table', {hidden: true}, el('thead', {}, el('tr', {}, ...['Confirmed', 'Order', 'Unshipped'].map((t) => el('th', {scope: 'col'}, t)), last)), rows);
  const more = el('button', {hidden: true, onclick: () => attempt(more, more.next)}, 'Show more');
  const show = async (name, cursor = '') => {
    const kind = kinds[name];
    const page = await read('v1/reservations', {preorders: name, limit: 50, sku, cursor});
    if (!cursor) rows.replaceChildren();
    rows.append(...page.data.map((r) => el('tr', {}, el('td', {}, stamp(r.ended_at)), el('td', {}, el('a', {href: `#/find/${r.id}`}, r.reference ?? r.id)), el('td', {}, ...unshippedLines(r)), el('td', {}, ...kind.cell(r)))));
    more.next = () => show(name, page.next_cursor);
    more.hidden = !page.next_cursor;
    table.hidden = !rows.children.length;
    text(last, kind.column);
    text(found, rows.children.length ? `${page.next_cursor ? 'More than ' : ''}${units(rows.children.length, 'pre-order')} ${kind.some}, oldest first.` : kind.none);
  };
  const buttons = Object.entries(kinds).map(([name, kind]) => {
    const button = el('button', {onclick: () => attempt(button, () => show(name))}, kind.button);
    return button;
  });
  const element = el('section.preorders', {hidden: true}, el('h2', {}, 'Pre-orders'), el('p.actions', {}, ...buttons), found,
    el('div.scroll', {tabIndex: 0, role: 'group', ariaLabel: 'Pre-orders'}, table), more);
  let searched = false;
  return {element, reveal() {
    if (searched) return;
    searched = true;
    for (const name of Object.keys(kinds)) {
      read('v1/reservations', {preorders: name, limit: 1, sku})
        .then((page) => page.data.length, (error) => error.problem?.status >= 500) // in an outage there may be some
        .then((mayExist) => { if (mayExist) element.hidden = false; });
    }
  }};
}
