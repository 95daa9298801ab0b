// What there is of one SKU: the number that matters, a bar of all units, and the curve.
import {NOT_TRACKED, availableText, brief, count, duration, el, isTracked, keyed, rate, skuLink, soon, text} from './ui.js';
import {badge, skuBadgeStatus} from './badges.js';
import {age, live} from './live.js';
import {productNameOf} from './product-name.js';
import {chart} from './charts.js';
import {describeMissingUnits, splitShortfall} from './safety-stock.js';

// parts are a SKU's units by what became of them. Their order and colors are the same everywhere.
export const parts = [
  {color: 'sold', name: 'sold, not shipped', of: (s) => s.committed},
  {color: 'held', name: 'reserved', of: (s) => s.reserved},
  {color: 'left', name: 'available', of: (s) => s.available + s.in_transit},
  {color: 'kept', name: 'safety stock', of: (s) => s.safety_stock},
];

// bar shows the parts of a stock as lengths.
export function bar(kind = 'bar') {
  const pieces = parts.map((p) => el(`i.${p.color}`));
  const element = el(`div.stock.${kind}`, {'aria-hidden': 'true'}, ...pieces);
  return {element, update(s) {
    const total = Math.max(s.on_hand, parts.reduce((sum, p) => sum + p.of(s), 0)); // Pre-orders exceed the stock on hand.
    parts.forEach((p, i) => { pieces[i].style.flexGrow = total && isTracked(s) ? p.of(s) / total : 0; });
  }};
}

// stateOf says how the sale stands. When it will be gone is a time of day, unless that is within minutes.
const stateOf = (m) => (Date.parse(m.gone_at) - Date.parse(m.at) > 120_000 ? `Sells out around ${soon(m.gone_at)}` : m.state);

// describeAvailable returns the words that follow the large number.
function describeAvailable(sku) {
  if (!isTracked(sku)) return 'Never sells out';
  if (sku.components) return 'available';
  return sku.backorder_limit ? `available including pre-orders, ${count(sku.on_hand)} on hand` : `available of ${count(sku.on_hand)} on hand`;
}

// hero is the head of a page about one SKU, with what can be done beside the number.
export function hero(title, actions = null) {
  const number = el('b.number');
  const [unit, how] = [el('span.of'), el('span.how')];
  const all = bar('bar');
  const values = parts.map(() => el('b'));
  const items = parts.map((p, i) => el('li', {}, el(`i.${p.color}`), values[i], ` ${p.name}`));
  const legend = el('ul.legend.big', {}, ...items);
  const product = el('p.product');
  const status = badge();
  const shortfall = el('p.shortfall', {hidden: true});
  const waiting = el('b');
  const waitlist = el('li', {}, waiting, ' on the waitlist');
  const totals = el('ul.legend.sale-totals', {}, waitlist);
  const element = el('section.hero', {}, el('div.title', {}, title, status.element, product),
    el('p.left-now', {}, number, el('span.beside', {}, unit, how)), actions, all.element, legend, totals, shortfall);
  return {element, update(sku, subtitle = productNameOf(sku)) {
    const members = live.moment.group ?? [sku];
    const missing = splitShortfall(members);
    const present = {...sku, safety_stock: sku.safety_stock - missing.ofSafetyStock};
    text(product, subtitle);
    status.update(skuBadgeStatus({...sku, available: sku.available + sku.in_transit}, members));
    text(number, availableText(sku));
    number.classList.toggle('untracked', !isTracked(sku));
    number.style.setProperty('--length', number.textContent.length); // it must fit
    text(unit, describeAvailable(sku));
    text(how, age() ? `Updated ${duration(age())} ago: ${live.moment.uncounted}` : stateOf(live.moment));
    how.hidden = how.textContent === status.element.textContent;
    legend.hidden = Boolean(sku.components);
    totals.hidden = legend.hidden || !sku.waiting;
    text(waiting, count(sku.waiting ?? 0));
    all.element.hidden = legend.hidden || !isTracked(sku);
    shortfall.hidden = !sku.short;
    shortfall.classList.toggle('bad', missing.ofBuyers > 0);
    text(shortfall, describeMissingUnits(members));
    all.update(present);
    parts.forEach((p, i) => {
      text(values[i], count(p.name === 'available' ? sku.available : p.of(present)));
      items[i].hidden = (p.color === 'kept' && !sku.safety_stock) || (p.color === 'left' && !isTracked(sku));
    });
  }};
}

// curve is how the stock was sold over time.
export function curve(height = 310) {
  const tracked = () => isTracked(live.moment?.sku);
  const unitsOf = (part, stock) => (part.color === 'left' && !tracked() ? 0 : part.of(stock));
  const c = chart({
    height, label: 'Sell-through', format: brief, top: () => (tracked() && live.moment?.sku?.on_hand) || null,
    layers: parts.map((p) => ({color: p.color, of: (s) => (s.stock ? unitsOf(p, s.stock) : null)})),
  });
  return {...c, update(sku) {
    const stock = isTracked(sku) ? `${count(sku.available)} available, ${count(sku.on_hand)} on hand` : 'not tracked';
    c.update(`${count(sku.committed)} sold but not shipped, ${count(sku.reserved)} reserved, ${stock}`);
  }};
}

// list shows SKUs that sell, one a line.
export function list() {
  const element = Object.assign(el('ul.skus'), {lingers: true});
  return {element, update(busy) {
    keyed(element, busy, (s) => s.sku, (s) => {
      const b = bar('thin');
      const [left, speed] = [el('span.count'), el('span.rate')];
      return {element: el('li', {}, el('a', {href: skuLink(s.sku)}, s.sku), b.element, left, speed), update(now) {
        b.update(now);
        text(left, isTracked(now) ? `${count(now.available)} available` : NOT_TRACKED);
        text(speed, now.gone_at ? `sells out around ${soon(now.gone_at)}` : `${rate(now.rate)} units/s requested`);
      }};
    });
  }};
}
