// How much of a confirmed order is left to ship.

/** @typedef {{sku: string, quantity: number}} Line */
/** @typedef {{status: string, lines: Line[], shipped?: Line[], unshipped?: Line[], returned?: Line[], backordered?: Line[], untracked?: string[]}} Order */

const FULFILLMENT = {
  unshipped: {label: 'Unshipped', tone: 'info'},
  partlyShipped: {label: 'Partly shipped', tone: 'info'},
  shipped: {label: 'Shipped', tone: 'success'},
  empty: {label: 'No remaining units', tone: 'neutral'},
  noGoods: {label: 'Nothing to ship', tone: 'neutral'},
};

// goodsIn returns those of an order's lines that have units and are goods. Untracked lines, such as postage, are not goods.
export function goodsIn(/** @type {Order} */ order, /** @type {Line[]} */ lines = []) {
  const untracked = new Set(order.untracked);
  return lines.filter((line) => line.quantity > 0 && !untracked.has(line.sku));
}

// fulfillmentStatus returns the label and the tone of a confirmed order's badge.
export function fulfillmentStatus(/** @type {Order} */ order) {
  if (!order.lines.some((line) => line.quantity)) return FULFILLMENT.empty;
  if (goodsIn(order, order.lines).length === 0) return FULFILLMENT.noGoods;
  if (goodsIn(order, order.unshipped).length === 0) return FULFILLMENT.shipped;
  return goodsIn(order, order.shipped).length > 0 ? FULFILLMENT.partlyShipped : FULFILLMENT.unshipped;
}

const unitsBySKU = (/** @type {Line[]} */ lines = []) => new Map(lines.map((line) => [line.sku, line.quantity]));

// orderHistory returns the lines that a confirmed order has had, and those that were canceled before or returned after their
// shipment. The API's "returned" is the sum of those two, and its "lines" exclude that sum.
//
// Stockade stores an exchange as a cancellation of one SKU and a sale of another. The ordered lines are null if an order has
// both, because their sum could count an exchanged unit twice.
export function orderHistory(/** @type {Order} */ order) {
  const remaining = unitsBySKU(order.lines);
  const shipped = unitsBySKU(order.shipped);
  const unshipped = unitsBySKU(order.unshipped);
  const removed = unitsBySKU(order.returned);
  const history = {ordered: [], canceled: [], returned: []};
  for (const sku of new Set([...remaining.keys(), ...removed.keys()])) {
    const of = (/** @type {Map<string, number>} */ units) => units.get(sku) ?? 0;
    const withBuyer = of(remaining) - of(unshipped);
    const returned = of(shipped) - withBuyer;
    const canceled = of(removed) - returned;
    for (const [kind, quantity] of Object.entries({ordered: of(remaining) + of(removed), canceled, returned})) {
      if (quantity > 0) history[kind].push({sku, quantity});
    }
  }
  const mayHaveExchange = history.canceled.length > 0 && history.ordered.length > 1;
  return mayHaveExchange ? {...history, ordered: null} : history;
}

// linesToPack returns the unshipped goods of an order that are not backordered.
export function linesToPack(/** @type {Order} */ order) {
  if (order.status !== 'confirmed') return [];
  const backordered = unitsBySKU(order.backordered);
  return goodsIn(order, order.unshipped)
    .map(({sku, quantity}) => ({sku, quantity: quantity - (backordered.get(sku) ?? 0)}))
    .filter((line) => line.quantity > 0);
}
