// How much of a confirmed order is left to ship.

/** @typedef {{sku: string, quantity: number}} Line */
/** @typedef {{status: string, lines: Line[], shipped?: Line[], unshipped?: Line[], backordered?: Line[], untracked?: string[]}} Order */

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

// linesToPack returns the unshipped goods of an order that are not backordered.
export function linesToPack(/** @type {Order} */ order) {
  if (order.status !== 'confirmed') return [];
  const backordered = new Map(order.backordered?.map((line) => [line.sku, line.quantity]));
  return goodsIn(order, order.unshipped)
    .map(({sku, quantity}) => ({sku, quantity: quantity - (backordered.get(sku) ?? 0)}))
    .filter((line) => line.quantity > 0);
}
