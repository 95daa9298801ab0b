// @ts-check
// The dialog that marks orders as shipped. It marks orders only after it has shown the resulting stock.
import {PACKING_LIST_NOTE, shipmentQuestion, shipmentTable} from './shipments.js';
import {ask, el, json} from './ui.js';

/** @typedef {import('./shipments.js').Answer} Answer */

const CONSEQUENCES = 'This can’t be undone. If an order that you mark is still in the warehouse, the next inventory count puts its units on sale again.';

// describePreview returns the element for the result of a dry run.
function describePreview(/** @type {{shipments?: import('./shipments.js').ShipmentReport, warning?: string}} */ {shipments, warning}) {
  if (warning) return el('p.notice.warning', {}, warning);
  return shipments ? shipmentTable(shipments, 'Resulting stock') : el('p.notice', {}, 'No stock will change, because no sold units are on hand.');
}

/**
 * askWhatShipped opens the dialog.
 * @param {{name: string, select: object}} target
 * @param {(act: {sold_before: string}, done: string) => Promise<unknown>} change applies the bulk change.
 */
export function askWhatShipped(target, change) {
  /** @type {string | undefined} */
  let previewedCutoff;
  let latestTurn = 0;
  const result = el('div', {role: 'status'});
  const caution = el('div.caution', {hidden: true}, el('p.notice.warning', {}, CONSEQUENCES), el('p.note', {}, PACKING_LIST_NOTE));
  const question = shipmentQuestion('What has left the warehouse?', preview);

  async function preview() {
    const turn = ++latestTurn;
    const answer = question.answer();
    previewedCutoff = undefined;
    dialog.querySelector('[role=alert]').replaceChildren();
    caution.hidden = typeof answer === 'string' || !answer.orders;
    result.replaceChildren(el('p.note', {}, typeof answer === 'string' ? answer : 'Calculating the resulting stock…'));
    if (typeof answer === 'string') return;
    try {
      const dryRun = await json('POST', 'v1/bulk?dry_run=true', {body: {...target.select, sold_before: answer.cutoff}});
      if (turn !== latestTurn) return;
      if (dryRun.warning && answer.orders) throw new Error(dryRun.warning);
      result.replaceChildren(describePreview(dryRun));
      previewedCutoff = answer.cutoff;
    } catch (error) {
      const retry = el('button', {type: 'button', onclick: preview}, 'Try again');
      if (turn === latestTurn) result.replaceChildren(el('p.notice.critical', {}, /** @type {Error} */ (error).message, ' ', retry));
    }
  }

  const dialog = ask({
    title: `Mark orders of ${target.name} as shipped`,
    send: 'Mark as shipped',
    fields: [question.element, result, caution],
    async done() {
      const answer = question.answer();
      if (typeof answer === 'string') throw new Error(`Nothing was changed. ${answer}`);
      if (answer.cutoff !== previewedCutoff) throw new Error('Nothing was changed, because the resulting stock is not known yet.');
      await change({sold_before: answer.cutoff}, answer.orders ? `marked as shipped: ${answer.orders}` : 'updated: no orders have shipped');
    },
  });
}
