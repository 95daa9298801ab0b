// @ts-check
// The parts of an import that concern inventory counts: the question what had shipped, and the explanation of a result
// that differs from the file.
import {shipmentQuestion, shipmentTable} from './shipments.js';
import {count, el, soon, units} from './ui.js';

/** @typedef {import('./shipments.js').ShipmentReport} ShipmentReport */
/** @typedef {{shipments?: ShipmentReport, recount_shipments?: ShipmentReport, ships_orders?: boolean, reasons: {code: string}[]}} Summary */
/** @typedef {{sku: string, counted: number, movements: number, counted_at: string}} CountDifference */

const MARKING_IS_FINAL = 'An undo of the import does not revert the shipments. If a marked order is still in the warehouse, its units go on sale again.';
const INTRODUCTION = 'Some of these SKUs have paid orders that are not marked as shipped. Your count includes only those that were still in the warehouse.';
const EVERYTHING_MEANS = 'All orders paid before the time of the count.';

export const isShippingUnknown = (/** @type {{code: string}} */ {code}) => code === 'shipping-unknown';

// shipmentTables returns the stock that a count leaves for the SKUs with unshipped orders.
export function shipmentTables(/** @type {Summary} */ {shipments, recount_shipments: recounts}) {
  return [
    ...(shipments ? [shipmentTable(shipments, 'Stock after the import')] : []),
    ...(recounts ? [shipmentTable(recounts, 'Stock of the SKUs with earlier shipments or counts, after the import')] : []),
  ];
}

/**
 * countShipments returns the section that asks which orders had left at the time of the count. The section is hidden unless
 * the counted SKUs have unshipped orders, in a shop that has never reported the shipment of a single order.
 * @param {() => void} onChange
 */
export function countShipments(onChange) {
  /** @type {ReturnType<typeof shipmentQuestion> | undefined} */
  let question;
  const result = el('div', {role: 'status'});
  const stillHere = el('label.option', {}, el('input', {type: 'checkbox', name: 'still_here'}), ' These are still here',
    el('small.note', {}, 'The orders of the SKUs with earlier shipments or counts are then not marked as shipped.'));
  const caution = el('p', {}, el('b', {}, MARKING_IS_FINAL));
  const element = el('div.notice.count-shipments', {hidden: true});
  const isStarted = () => Boolean(question?.element.querySelector(':checked'));

  return {
    element,
    questionElement: () => question?.element,

    // parameters returns the import's parameters for a complete answer.
    parameters() {
      const answer = question?.answer();
      if (typeof answer !== 'object') return {};
      return {shipped: answer.shipped, recount_shipped: stillHere.control.checked ? 'none' : answer.shipped};
    },

    /**
     * update shows or hides the question, with the stock that its answer leaves.
     * @param {Summary | undefined} summary
     * @param {boolean} isCount
     * @returns {string} the sentence that says what the answer lacks, or ''.
     */
    update(summary, isCount) {
      const isUnknown = summary?.reasons.some(isShippingUnknown) || (summary?.recount_shipments && !summary.ships_orders);
      element.hidden = !isCount || !(isUnknown || isStarted());
      if (question) question.element.disabled = element.hidden;
      if (element.hidden) return '';
      if (!question) {
        question = shipmentQuestion('What had left the warehouse when you counted?', onChange, EVERYTHING_MEANS);
        element.replaceChildren(el('p', {}, INTRODUCTION), question.element, result, stillHere, caution);
      }
      const answer = question.answer();
      const lacking = typeof answer === 'string' ? answer : '';
      const shown = lacking ? undefined : summary;
      element.classList.toggle('warning', Boolean(lacking));
      result.replaceChildren(...(shown ? shipmentTables(shown) : []));
      const marksRecounts = Boolean(shown?.recount_shipments?.total.shipped);
      stillHere.hidden = !marksRecounts && !stillHere.control.checked;
      caution.hidden = !marksRecounts && !shown?.shipments?.total.shipped;
      return lacking;
    },

    reset() {
      question = undefined;
      element.hidden = true;
    },
  };
}

function describeDifference(/** @type {CountDifference} */ {sku, counted, movements, counted_at: countedAt}) {
  const signed = `${movements > 0 ? '+' : '−'}${count(Math.abs(movements))}`;
  return `${sku}: ${count(counted)} counted, ${signed} from restocks, shipments and other movements since ${soon(countedAt)}`;
}

// countDifferenceNotice explains the counts that leave another quantity than the file has. It returns null if there are none.
export function countDifferenceNotice(/** @type {{dry_run: boolean, count_differences?: {skus: number, examples: CountDifference[]}}} */ summary) {
  if (!summary.count_differences) return null;
  const {skus, examples} = summary.count_differences;
  const items = examples.map((example) => el('li', {}, describeDifference(example)));
  if (skus > items.length) items.push(el('li', {}, `and ${count(skus - items.length)} more`));
  const heading = `The stock on hand of ${units(skus, 'SKU')} ${summary.dry_run ? 'will differ' : 'differs'} from the file.`;
  const advice = summary.dry_run ? el('p', {}, 'If your count already includes these movements, correct the time of the count.') : null;
  return el('div.notice.count-differences', {}, el('b', {}, heading), el('ul', {}, ...items), advice);
}
