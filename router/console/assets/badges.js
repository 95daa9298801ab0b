// Status badges, and the status of a SKU's sale.
import {drawEnd} from './draw.js';
import {fulfillmentStatus} from './fulfillment.js';
import {live} from './live.js';
import {splitShortfall} from './safety-stock.js';
import {serverNow} from './server-clock.js';
import {count, el, text} from './ui.js';

// badge returns a status badge. Its update method takes a label and a tone: success, info, warning, critical, alarm or neutral.
export function badge() {
  const element = el('span.badge');
  return {
    element,
    update({label, tone}) {
      text(element, label);
      element.dataset.tone = tone;
    },
  };
}

// fixedBadge returns the element of a badge that never changes.
export function fixedBadge(status) {
  const created = badge();
  created.update(status);
  return created.element;
}

export const SALE_STATUS = {
  paused: {label: 'Paused', tone: 'warning'},
  stopped: {label: 'Sales stopped', tone: 'critical'},
  scheduled: {label: 'Scheduled', tone: 'info'},
  ended: {label: 'Ended', tone: 'neutral'},
  soldOut: {label: 'Sold out', tone: 'critical'},
  drawing: {label: 'Draw running', tone: 'success'},
  onSale: {label: 'On sale', tone: 'success'},
};

// saleStatus returns the entry of SALE_STATUS that applies to a SKU now.
export function saleStatus(sku) {
  if (sku.paused) return SALE_STATUS.paused;
  if (live.salesStop) return SALE_STATUS.stopped;
  if (Date.parse(sku.sale_starts_at) > serverNow()) return SALE_STATUS.scheduled;
  if (Date.parse(sku.sale_ends_at) <= serverNow()) return SALE_STATUS.ended;
  if (!sku.available) return SALE_STATUS.soldOut;
  return drawEnd(sku) > serverNow() ? SALE_STATUS.drawing : SALE_STATUS.onSale;
}

const LOW_STOCK = {label: 'Low stock', tone: 'warning'};

// shortfallStatus returns the badge for missing units. It also names the status of the sale, unless the shortfall implies it.
export function shortfallStatus(units, status = SALE_STATUS.soldOut) {
  const label = status === SALE_STATUS.soldOut ? 'Shortfall' : `${status.label}, shortfall`;
  return {label: `${label} of ${count(units)}`, tone: 'alarm'};
}

// skuBadgeStatus is like saleStatus, but also marks a SKU that has a shortfall, or is on sale and low in stock. A row of a
// list has the field low_stock, and a single SKU has its reserved units instead. The total of a limit group needs its members.
export function skuBadgeStatus(sku, members = [sku]) {
  const status = saleStatus(sku);
  const {ofBuyers, ofSafetyStock} = splitShortfall(members);
  if (ofBuyers) return shortfallStatus(ofBuyers, status);
  if (ofSafetyStock) return {label: `${status.label}, safety stock low`, tone: 'warning'};
  const isLow = 'reserved' in sku ? sku.available + sku.reserved <= sku.low_at : sku.low_stock;
  return status === SALE_STATUS.onSale && isLow ? LOW_STOCK : status;
}

const ORDER_STATUS = {
  waiting: {label: 'On the waitlist', tone: 'info'},
  reserved: {label: 'Reserved', tone: 'warning'},
  canceled: {label: 'Canceled', tone: 'neutral'},
  expired: {label: 'Expired', tone: 'neutral'},
};

// orderBadge returns the badge for the status of a reservation. For a confirmed order, it says how much has shipped.
export function orderBadge(/** @type {import('./fulfillment.js').Order & {never_offered?: boolean}} */ order) {
  if (order.never_offered) return fixedBadge({label: 'Waitlist entry ended', tone: 'neutral'});
  if (order.status === 'confirmed') return fixedBadge(fulfillmentStatus(order));
  return fixedBadge(ORDER_STATUS[order.status] ?? {label: order.status, tone: 'neutral'});
}
