// @ts-check
// The parts of an import that concern inventory counts: the questions what had shipped, and the explanation of a result
// that differs from the file.
import {shipmentQuestion, shipmentTable} from './shipments.js';
import {count, el, soon, units} from './ui.js';

/** @typedef {import('./shipments.js').ShipmentReport} ShipmentReport */
/** @typedef {{sku: string, counted: number, movements: number, counted_at: string}} CountDifference */

const MARKING_IS_FINAL = 'An undo of the import does not revert the shipments. If a marked order is still in the warehouse, its units go on sale again.';
const EVERYTHING_MEANS = 'All orders paid before the time of the count.';

export const FIRST_COUNT = {
  name: 'first-count',
  introduction: 'Some of these SKUs have paid orders, but no shipment of them was ever reported. Their counts include only the units that were still in the warehouse.',
  legend: 'What had left the warehouse when you counted?',
  caption: 'Stock after the import',
  options: {everythingMeans: EVERYTHING_MEANS},
};

export const RECOUNT = {
  name: 'recount',
  introduction: 'Some of these SKUs have had shipments before, and have paid orders that are not marked as shipped. If your store reports every shipment, select “Nothing”.',
  legend: 'Which of those orders had left the warehouse when you counted?',
  caption: 'Stock of the SKUs with earlier shipments, after the import',
  options: {everythingMeans: EVERYTHING_MEANS, name: 'recount_left'},
};

/**
 * countShipments returns the section that asks what had shipped for one kind of SKUs. It is hidden until a preview needs it.
 * @param {typeof FIRST_COUNT} kind
 * @param {() => void} onChange
 */
export function countShipments({name, introduction, legend, caption, options}, onChange) {
  /** @type {ReturnType<typeof shipmentQuestion> | undefined} */
  let question;
  const result = el('div', {role: 'status'});
  const element = el(`div.notice.count-shipments.${name}`, {hidden: true});

  // parameter returns the answer as the value of the import's parameter, if the answer is complete.
  function parameter() {
    const answer = question?.answer();
    return typeof answer === 'object' ? answer.shipped : undefined;
  }

  return {
    element,
    parameter,
    questionElement: () => question?.element,

    /**
     * update shows or hides the question, with the stock that its answer leaves.
     * @param {boolean} isShown
     * @param {ShipmentReport} [report]
     * @returns {string} the sentence that says what the answer lacks, or ''.
     */
    update(isShown, report) {
      element.hidden = !isShown;
      if (question) question.element.disabled = !isShown;
      if (!isShown) return '';
      if (!question) {
        question = shipmentQuestion(legend, onChange, options);
        element.replaceChildren(el('p', {}, introduction), question.element, result);
      }
      const answer = question.answer();
      const shown = typeof answer === 'string' ? undefined : report; // A preview without an answer assumes “Nothing”.
      const caution = shown?.total.shipped ? [el('p', {}, el('b', {}, MARKING_IS_FINAL))] : [];
      result.replaceChildren(...(shown ? [shipmentTable(shown, caption), ...caution] : []));
      element.classList.toggle('warning', !shown);
      return typeof answer === 'string' ? answer : '';
    },

    reset() {
      question = undefined;
      element.hidden = true;
    },
  };
}

// shipmentResults returns the tables for the result of an import.
export function shipmentResults(/** @type {{shipments?: ShipmentReport, recount_shipments?: ShipmentReport}} */ summary) {
  const {shipments, recount_shipments: recounts} = summary;
  return [
    ...(shipments ? [shipmentTable(shipments, FIRST_COUNT.caption)] : []),
    ...(recounts?.total.shipped ? [shipmentTable(recounts, RECOUNT.caption)] : []),
  ];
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
