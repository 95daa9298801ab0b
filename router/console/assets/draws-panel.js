// The scheduled and running draws on the Sale page.
import {SALE_STATUS, badge, saleStatus} from './badges.js';
import {drawEnd, lastTurn} from './draw.js';
import {groupListLink, groupSaleLink} from './limit-group.js';
import {pageReader, repeatWhileVisible} from './page-reads.js';
import {nameOfGroup} from './product-name.js';
import {serverNow} from './server-clock.js';
import {compareSizes} from './size-order.js';
import {NOT_TRACKED, count, duration, el, isTracked, keyed, skuLink, text, units, when} from './ui.js';

/** @typedef {{sku: string, available: number, limit_group?: string, sale_starts_at?: string, sale_ends_at?: string, draw_seconds?: number}} SKU */
/** @typedef {{key: string, start: number, end: number, skus: SKU[]}} Draw */
/** @typedef {{link: string, skus: (SKU & {paused?: boolean})[]}} Product */

const REFRESH_INTERVAL_MS = 2000; // The server shares one list among all viewers.
const LISTED_DRAWS = 5;
const LISTED_PRODUCTS = 12;
const DOUBLINGS = 12; // drawDoublings in allocator/draw.go

// A draw has the first of these statuses that any of its SKUs has.
const STATUS_ORDER = [SALE_STATUS.drawing, SALE_STATUS.scheduled, SALE_STATUS.stopped, SALE_STATUS.paused];

const percent = new Intl.NumberFormat(undefined, {style: 'percent', maximumSignificantDigits: 2, roundingMode: 'floor'});
const hasStarted = (/** @type {Draw} */ draw) => draw.start <= serverNow();
const timeUntil = (/** @type {number} */ at) => duration(1000 * Math.max(1, Math.ceil((at - serverNow()) / 1000)));

// shareOfTurns returns the share of buyers whose turn has come in a draw.
function shareOfTurns(/** @type {Draw} */ {start, end}) {
  const doublings = DOUBLINGS * Math.max(0, serverNow() - start) / (end - start);
  return (2 ** Math.floor(doublings) * (1 + doublings % 1) - 1) / (2 ** DOUBLINGS - 1);
}

// unfinishedDraws groups the SKUs that share their turns, such as the sizes of a product. The earliest draw is first.
function unfinishedDraws(/** @type {SKU[]} */ skus) {
  /** @type {Map<string, Draw>} */
  const draws = new Map();
  for (const sku of skus) {
    if (lastTurn(sku) <= serverNow()) continue;
    const key = `${sku.sale_starts_at} ${sku.draw_seconds}`;
    if (!draws.has(key)) draws.set(key, {key, start: Date.parse(sku.sale_starts_at), end: drawEnd(sku), skus: []});
    draws.get(key).skus.push(sku);
  }
  return [...draws.values()].sort((a, b) => a.start - b.start);
}

// listedProducts divides the SKUs of a draw into products. It omits a limit group whose rows are on the page, unless only a
// part of that group is in the draw.
function listedProducts(/** @type {Draw} */ draw, /** @type {SKU[]} */ liveSKUs) {
  const isShownGroup = (skus) => liveSKUs.length > 1 && liveSKUs.every((sku) => skus.includes(sku));
  const products = [...Map.groupBy(draw.skus, (sku) => sku.limit_group ?? sku).values()];
  return products.filter((skus) => !isShownGroup(skus));
}

// productLink returns the address of a product. The Sale page cannot show an unlisted group, so the SKUs page does.
function productLink(/** @type {SKU[]} */ skus, /** @type {string[]} */ unlistedGroups) {
  const [{sku, limit_group: group}] = skus;
  if (skus.length === 1) return skuLink(sku);
  return unlistedGroups.includes(group) ? groupListLink(group) : groupSaleLink(group);
}

// drawsPanel returns the panel, which reads the draws until the page closes. It is hidden if there are none.
export function drawsPanel() {
  const rows = el('ul.card');
  const remark = el('p.note');
  const explanation = el('p.note', {}, 'Few buyers have an early turn: under 2% in the first half of a draw. ' +
    'A small crowd therefore buys near the end, and a quiet start is normal.');
  const element = el('section.draws', {hidden: true}, el('h2', {}, 'Draws'), rows, explanation, remark);
  const read = pageReader();
  /** @type {{data: SKU[], truncated?: boolean, unlisted_groups?: string[]} | undefined} */
  let list;
  /** @type {Draw[]} */
  let draws = [];
  let hasFailed = false;

  repeatWhileVisible(REFRESH_INTERVAL_MS, async () => {
    try {
      list = await read('console/draws');
      list.data.sort((a, b) => compareSizes(a.sku, b.sku));
      hasFailed = false;
    } catch {
      hasFailed = true;
    }
  }, {isShared: true});

  function describeOmissions() {
    if (hasFailed) return 'The draws can’t be read right now. This page keeps trying.';
    if (list?.truncated) return `Only the first ${units(list.data.length, 'SKU')} with a draw are included. The SKUs page has all of them.`;
    return draws.length > LISTED_DRAWS ? `The SKUs page has ${units(draws.length - LISTED_DRAWS, 'later draw')}.` : '';
  }

  // update takes the SKUs of the live stream, whose figures are newer than those in the list.
  function update(/** @type {SKU[]} */ liveSKUs) {
    const skus = new Map([...list?.data ?? [], ...liveSKUs].map((sku) => [sku.sku, sku]));
    draws = unfinishedDraws([...skus.values()]);
    const withLink = (members) => ({link: productLink(members, list?.unlisted_groups ?? []), skus: members});
    const views = draws.slice(0, LISTED_DRAWS).map((draw) => ({...draw, products: listedProducts(draw, liveSKUs).map(withLink)}));
    keyed(rows, views, (draw) => draw.key, drawRow);
    text(remark, describeOmissions());
    for (const part of [rows, explanation]) part.hidden = draws.length === 0;
    element.hidden = rows.hidden && !remark.textContent;
  }

  return {
    element,
    update,
    isRunning: () => draws.some(hasStarted),
    isScheduled: () => !draws.every(hasStarted),
    ranInLast24Hours: () => Boolean(list?.data.some((sku) => Date.parse(sku.sale_starts_at) <= serverNow())),
  };
}

function drawRow(/** @type {Draw} */ {start, end}) {
  const status = badge();
  const progress = el('b');
  const timing = el('span.note');
  const fill = el('i.ink');
  const meter = el('div.turns', {'aria-hidden': 'true'}, fill);
  const skus = el('ul.draw-skus');
  const more = el('p.note');
  const element = el('li.draw', {}, el('div.caption', {}, status.element, progress, timing), meter, skus, more);

  function update(/** @type {Draw & {products: Product[]}} */ draw) {
    const statuses = draw.skus.map((sku) => saleStatus(sku));
    status.update(STATUS_ORDER.find((candidate) => statuses.includes(candidate)) ?? statuses[0]);
    meter.hidden = !hasStarted(draw);
    fill.style.width = `${100 * shareOfTurns(draw)}%`;
    if (hasStarted(draw)) {
      text(progress, `${percent.format(shareOfTurns(draw))} of turns have come`);
      text(timing, `Ends in ${timeUntil(Math.max(...draw.skus.map(lastTurn)))}`);
    } else {
      text(progress, `Starts in ${timeUntil(start)}`);
      text(timing, `${when(start)}, for ${duration(end - start)}`);
    }
    skus.hidden = draw.products.length === 0;
    keyed(skus, draw.products.slice(0, LISTED_PRODUCTS), (product) => product.link, productItem);
    text(more, draw.products.length > LISTED_PRODUCTS ? `and ${count(draw.products.length - LISTED_PRODUCTS)} more` : '');
  }
  return {element, update};
}

function productItem(/** @type {Product} */ {link, skus: members}) {
  const stock = el('span.note');
  function update(/** @type {Product} */ {skus}) {
    const tracked = skus.filter(isTracked);
    const available = tracked.length ? `${count(tracked.reduce((sum, sku) => sum + sku.available, 0))} available` : NOT_TRACKED;
    const paused = skus.filter((sku) => sku.paused).length;
    const pause = paused === skus.length ? 'paused' : paused > 0 && `${count(paused)} paused`;
    text(stock, [skus.length > 1 && units(skus.length, 'SKU'), available, pause].filter(Boolean).join(', '));
  }
  const name = members.length > 1 ? nameOfGroup(members[0].limit_group, members) : members[0].sku;
  return {element: el('li', {}, el('a', {href: link}, name), ' ', stock), update};
}
