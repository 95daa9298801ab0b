// @ts-check
// The dialog that marks orders as shipped. It marks orders only after it has shown the resulting stock.
import {describeIncluded, movementTimeQuestion} from './movement-time.js';
import {shipmentQuestion, shipmentTable} from './shipments.js';
import {ask, el, json, units, when} from './ui.js';

/** @typedef {{sold_before: string, happened_at?: string}} Shipment */
/** @typedef {{shipments?: import('./shipments.js').ShipmentReport, warning?: string, included_in_count?: number, last_count?: {sku: string, counted_at: string}}} DryRun */
/** @typedef {{changed: number, retryable?: number, included_in_count?: number, reasons: {detail: string}[]}} Result */

const CONSEQUENCES = 'This can’t be undone. If an order that you mark is still in the warehouse, the next inventory count puts its units on sale again.';

const shippedUnits = (/** @type {DryRun} */ {shipments}) => shipments?.total.shipped ?? 0;

// describeResult returns the message after the change. Only the dry run has the number of units.
function describeResult(/** @type {DryRun} */ dryRun, /** @type {string} */ orders, /** @type {Result} */ result, /** @type {string} */ skus) {
  if (!orders) return 'No orders were marked as shipped.';
  if (!dryRun.shipments) return 'No stock was changed, because no sold units are on hand.';
  if (shippedUnits(dryRun) === 0) return 'No orders were marked as shipped, because none that can ship was paid by that time.';
  if (result.retryable) return `Any orders of ${skus} were marked as shipped: ${orders}.`;
  return `Marked ${units(shippedUnits(dryRun))} as shipped: ${orders}.`;
}

// describePreview returns the element for the result of a dry run.
function describePreview(/** @type {DryRun} */ dryRun) {
  const {shipments} = dryRun;
  const warning = shippedUnits(dryRun) > 0 && (describeIncluded(dryRun) || dryRun.warning);
  const notice = warning ? el('p.notice.warning', {}, warning) : null;
  if (shipments) return el('div.caution', {}, notice, shipmentTable(shipments, 'Resulting stock'));
  return notice ?? el('p.notice', {}, 'No stock will change, because no sold units are on hand.');
}

/**
 * askWhatShipped opens the dialog, and returns it.
 * @param {{name: string, select: object}} target
 * @param {(body: object) => Promise<Result>} apply applies the bulk change, and waits for its end.
 * @param {(result: Result, describe: (skus: string) => string) => void} report announces a result that has closed the dialog.
 * @returns {HTMLDialogElement}
 */
export function askWhatShipped(target, apply, report) {
  /** @type {string | undefined} */
  let previewedShipment;
  /** @type {DryRun} */
  let previewedStock = {};
  let latestTurn = 0;
  const result = el('div', {role: 'status'});
  const caution = el('div.caution', {hidden: true}, el('p.notice.warning', {}, CONSEQUENCES));
  const question = shipmentQuestion('What has left the warehouse?', preview);
  const time = movementTimeQuestion('When did the orders leave?', preview);
  const twoShipments = el('p.note', {hidden: true}, 'If some of the orders left before the count and others after it, mark the earlier ones first.');
  time.element.append(twoShipments);

  /** @returns {{shipment: Shipment, orders: string} | string} both answers, or a sentence that says what is missing. */
  function readAnswers() {
    const answer = question.answer();
    if (typeof answer === 'string') return answer;
    const {cutoff, orders} = answer;
    const movement = orders ? time.answer('removal') : {};
    if (typeof movement === 'string') return movement;
    const leftAt = movement.happened_at;
    if (!leftAt || Date.parse(cutoff) <= Date.parse(leftAt)) return {shipment: {sold_before: cutoff, ...movement}, orders};
    // An order that was paid later cannot have left by then.
    return {shipment: {sold_before: leftAt, ...movement}, orders: `units sold up to ${when(leftAt)}`};
  }

  /** @returns {Promise<DryRun & {unchecked?: boolean}>} */
  const tryShipment = (/** @type {Shipment} */ shipment) => json('POST', 'v1/bulk?dry_run=true', {body: {...target.select, ...shipment}});

  // mayPrecedeCount reports whether the time of a shipment matters. An order that was paid after the last count also left after it.
  async function mayPrecedeCount(/** @type {DryRun} */ dryRun) {
    if (!dryRun.last_count || shippedUnits(dryRun) === 0) return false;
    const earlier = await tryShipment({sold_before: dryRun.last_count.counted_at});
    return Boolean(earlier.unchecked) || shippedUnits(earlier) > 0;
  }

  async function preview() {
    const turn = ++latestTurn;
    const whatLeft = question.answer();
    time.show(typeof whatLeft === 'string' || Boolean(whatLeft.orders));
    const answer = readAnswers();
    previewedShipment = undefined;
    dialog.querySelector('[role=alert]').replaceChildren();
    caution.hidden = typeof answer === 'string' || !answer.orders;
    result.replaceChildren(el('p.note', {}, typeof answer === 'string' ? answer : 'Calculating the resulting stock…'));
    if (typeof answer === 'string') return;
    try {
      const dryRun = await tryShipment(answer.shipment);
      const isUndated = Boolean(answer.orders) && !answer.shipment.happened_at;
      const needsTime = isUndated && await mayPrecedeCount(dryRun);
      if (turn !== latestTurn) return;
      if (dryRun.unchecked && answer.orders) throw new Error(dryRun.warning);
      if (isUndated) time.showCounts(needsTime ? dryRun : {});
      twoShipments.hidden = !time.isRequired();
      if (typeof readAnswers() === 'string') {
        await preview();
        return;
      }
      result.replaceChildren(describePreview(dryRun));
      caution.hidden = shippedUnits(dryRun) === 0;
      previewedShipment = JSON.stringify(answer.shipment);
      previewedStock = dryRun;
    } catch (error) {
      const retry = el('button', {type: 'button', onclick: preview}, 'Try again');
      if (turn === latestTurn) result.replaceChildren(el('p.notice.critical', {}, /** @type {Error} */ (error).message, ' ', retry));
    }
  }

  const dialog = ask({
    title: `Mark orders of ${target.name} as shipped`,
    send: 'Mark as shipped',
    fields: [question.element, time.element, result, caution],
    async done() {
      const previewed = previewedShipment;
      // A count may have been recorded since the preview.
      if (previewed && !JSON.parse(previewed).happened_at) await preview();
      const answer = readAnswers();
      if (typeof answer === 'string') throw new Error(`Nothing was changed. ${answer}`);
      const {shipment, orders} = answer;
      if (JSON.stringify(shipment) !== previewed || previewed !== previewedShipment) {
        throw new Error('Nothing was changed, because the resulting stock is not known yet.');
      }
      const dryRun = previewedStock;
      const applied = await apply({...target.select, ...shipment});
      if (applied.changed === 0 && applied.reasons[0]) throw new Error(applied.reasons[0].detail);
      // A count cannot include units that were not marked.
      const remarks = shippedUnits(dryRun) > 0 ? {} : {included_in_count: 0, warning: ''};
      report({...applied, ...remarks}, (skus) => describeResult(dryRun, orders, applied, skus));
    },
  });
  return dialog;
}
