// The buyers of the orders that a search has found, with their limits and the actions for them. IDs that differ in letter
// case belong to different buyers, so everything here uses only an order's exact buyer ID.
import {groupListLink} from './limit-group.js';
import {ask, count, el, joinWithAnd, json, newKey, request, say, skuLink, skuPath, units} from './ui.js';

const MAX_BUYERS = 12;
const MAX_SKUS_PER_BUYER = 12;

const limitPath = (sku, buyer) => skuPath(sku, `/buyers/${encodeURIComponent(buyer)}`);

// hasUnknownSpelling reports whether an order matched a search by buyer, but its exact buyer ID is unknown.
export const hasUnknownSpelling = (order) => order.matchesBuyer && !order.buyer_id;

// buyerCards returns a card for each buyer of the orders, and one for the orders whose buyer is spelled in an unknown way.
// onChange is called after an action.
export async function buyerCards(orders, searched, onChange) {
  const byBuyer = Map.groupBy(orders.filter((order) => order.buyer_id), (order) => order.buyer_id);
  const buyers = [...byBuyer].slice(0, MAX_BUYERS);
  const cards = await Promise.all(buyers.map(([buyer, ownOrders]) => buyerCard(buyer, ownOrders, onChange)));
  const unknown = orders.filter(hasUnknownSpelling).length;
  return unknown > 0 ? [...cards, unknownSpellingCard(unknown, searched)] : cards;
}

function unknownSpellingCard(orderCount, searched) {
  return el('section.story.card', {},
    el('p', {}, el('b', {}, `The buyer ID of ${units(orderCount, 'order')} is spelled differently from “${searched}”.`)),
    el('p', {}, 'It may differ in letter case, for example. To see that buyer’s limits or erase their data, open the order in your store’s own admin, ',
      'copy the buyer ID exactly as it is written there, and search for it here. Stockade cannot show the spelling for older orders.'));
}

// erasureOffer returns the elements that offer an erasure if no buyer's card does. The audit log and the limits can keep a buyer ID
// for longer than the orders do. A text that identifies an order is not a buyer ID, so erasing it would leave that order's buyer.
export function erasureOffer(orders, searched, onChange) {
  if (orders.some((order) => !order.matchesBuyer && !order.buyer_id)) {
    return [el('p.note.as-staff', {}, 'To erase a buyer whose ID is not shown, search for the buyer ID from your store’s records.')];
  }
  if (orders.some((order) => !order.matchesBuyer || order.buyer_id === searched)) return [];
  const otherSpellings = orders.length > 0 ? ' The orders above have another spelling, and keep their buyer ID.' : '';
  return [el('p.actions.as-staff', {},
    el('span.note', {}, `If “${searched}” is a buyer ID, it may still be in the audit log or count toward a limit.${otherSpellings}`),
    el('button', {onclick: () => askErase(searched, [], onChange)}, 'Erase this buyer ID'))];
}

// readLimit returns a buyer's use of a SKU's limit, with the SKU's limit group. It returns nothing if the SKU has no limit.
async function readLimit(sku, buyer) {
  const limit = await json('GET', limitPath(sku, buyer));
  if (!limit.max_per_buyer) return undefined;
  const {limit_group: group} = await json('GET', skuPath(sku));
  return {...limit, group};
}

// distinctLimits returns one limit for the SKUs of a limit group, unless their limits differ.
function distinctLimits(limits) {
  const keyOf = (limit) => JSON.stringify(limit.group ? [limit.group, limit.max_per_buyer] : limit.sku);
  return [...new Map(limits.map((limit) => [keyOf(limit), limit])).values()];
}

async function buyerCard(buyer, orders, onChange) {
  const skus = new Set(orders.flatMap((order) => order.lines.map((line) => line.sku)));
  const reads = [...skus].slice(0, MAX_SKUS_PER_BUYER).map((sku) => readLimit(sku, buyer));
  const limits = distinctLimits((await Promise.allSettled(reads)).map((read) => read.value).filter(Boolean));
  const erase = el('button.as-staff.danger', {onclick: () => askErase(buyer, orders, onChange)}, 'Erase personal data');
  return el('section.story.card', {},
    el('p.actions', {}, el('b', {}, buyer), erase),
    ...limits.map((limit) => limitLine(buyer, limit, onChange)));
}

function limitLine(buyer, limit, onChange) {
  const remaining = Math.max(0, limit.max_per_buyer - limit.counted);
  const reset = el('button.as-staff', {onclick: () => askReset(buyer, limit, onChange)}, 'Reset limit');
  return el('p.actions', {},
    limit.group ? el('a', {href: groupListLink(limit.group)}, `Limit group ${limit.group}`) : el('a', {href: skuLink(limit.sku)}, limit.sku),
    `Per-buyer limit: ${count(limit.counted)} of ${count(limit.max_per_buyer)} used, ${count(remaining)} remaining`,
    limit.counted ? reset : null);
}

function askReset(buyer, limit, onChange) {
  const allowed = units(limit.max_per_buyer, 'more unit');
  const scope = limit.group ? `all SKUs in the limit group ${limit.group}` : limit.sku;
  const headers = {'Idempotency-Key': newKey()};
  ask({
    title: `Reset the limit for ${buyer}?`,
    text: `Earlier orders stop counting toward this buyer’s limit for ${scope}, so the buyer can buy up to ${allowed}. ` +
      'Other buyers are not affected.',
    send: 'Reset',
    async done() {
      await request('DELETE', limitPath(limit.sku, buyer), {headers});
      say(`Limit reset. ${buyer} can buy ${allowed}.`);
      onChange();
    },
  });
}

function askErase(buyer, orders, onChange) {
  ask({
    title: `Erase the buyer ID “${buyer}”?`,
    text: 'The buyer ID is removed from all orders and audit log entries that have exactly this spelling, and the buyer’s limits are reset. ' +
      'The orders are kept. This can’t be undone.',
    send: 'Erase permanently',
    danger: true,
    async done() {
      if (orders.some((order) => ['reserved', 'waiting'].includes(order.status))) {
        throw new Error('This buyer has open reservations. Release them first.');
      }
      const {erased, silent} = await json('POST', 'v1/buyers/erase', {body: {buyer_id: buyer}});
      onChange();
      if (silent.length > 0) {
        throw new Error(`No order has this buyer ID now, but it may remain in the audit log because ${joinWithAnd(silent)} ` +
          'did not respond. Erase it again when all nodes are up.');
      }
      if (erased > 0) {
        say(`Personal data erased for ${buyer}.`);
      } else if (orders.length === 0) {
        say(`No order had the buyer ID “${buyer}”. It was erased from the audit log and the limits, if they had it.`);
      } else {
        say(`No orders were changed, because none has the buyer ID “${buyer}”. It may have been erased already.`, true);
      }
    },
  });
}
