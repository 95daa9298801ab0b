// @ts-check
// The part of a resume's dialog that offers a new draw instead of an interrupted one. The server's objection then no longer applies.
import {readGroup} from './limit-group.js';
import {objectionList, withAllow} from './objections.js';
import {askOnObjection, checkChange, openingNotice, warningsOf} from './opening.js';
import {nameSKUs} from './restock-review.js';
import {checkSchedule, describeNewEnd, saleEndFields} from './sale-end.js';
import {readServerTime, serverNow} from './server-clock.js';
import {el, field, json, newKey, units, when} from './ui.js';

/** @typedef {import('./opening.js').Check} Check */
/** @typedef {import('./sale-end.js').Schedule} Schedule */
/** @typedef {{refused: number, reasons: {sku: string, detail: string}[], pending_shards?: number[]}} BulkResult */

// Waiting pages need some time to ask for their new turns.
const DEFAULT_MINUTES_UNTIL_NEW_DRAW = 2;
const MAX_MINUTES_UNTIL_NEW_DRAW = 24 * 60;
const MAX_READ_SKUS = 100;

export const INTERRUPTED_DRAW = 'interrupted-draw';

// interruptedDrawsOf returns the SKUs whose interrupted draw keeps a resume from going ahead.
export const interruptedDrawsOf = (/** @type {Check} */ {objections = [], interrupted_draws: skus = []}) =>
  (objections.some(({code}) => code === INTERRUPTED_DRAW) ? skus : []);

const minutesAfter = (/** @type {number} */ now, /** @type {number} */ minutes) => new Date(now + 60_000 * minutes).toISOString();

/**
 * scheduleNewDraw gives SKUs one new start, and returns it. It throws unless the start is in effect for all of them.
 * @param {string[]} skus
 * @param {(now: number) => string} startFor
 * @param {Schedule} end
 */
async function scheduleNewDraw(skus, startFor, end) {
  await checkSchedule({skus, rules: {sale_starts_at: startFor(serverNow()), ...end}});
  let start = '';
  /** @type {BulkResult} */
  const result = await askOnObjection(async (allow) => {
    start = startFor(await readServerTime()); // The time that the user takes for a question does not count.
    const body = {skus, rules: {sale_starts_at: start, ...end}};
    return json('POST', withAllow('v1/bulk', allow), {body, headers: {'Idempotency-Key': newKey()}});
  });
  if (result.refused > 0) {
    const reasons = result.reasons.map(({sku, detail}) => `${sku}: ${detail}`).join(' ');
    throw new Error(`Sales were not resumed, because ${units(result.refused, 'SKU')} could not get a new draw. ${reasons}`);
  }
  if (result.pending_shards) throw new Error('Sales were not resumed, because the new draw is not yet in effect everywhere. Try again.');
  return start;
}

// readSchedules returns undefined if the SKUs are too many, or cannot be read.
async function readSchedules(/** @type {string[]} */ skus) {
  if (skus.length > MAX_READ_SKUS) return undefined;
  /** @type {{data?: (Schedule & {limit_group?: string})[]}} */
  const {data} = await json('POST', 'v1/stock', {body: {skus}}).catch(() => ({}));
  return data;
}

// findSharedStart returns the start of the next draw in the limit group of the SKUs. It returns undefined if they are not all in
// one group, or if that group has no such draw or cannot be read.
async function findSharedStart(/** @type {{limit_group?: string}[]} */ skus = []) {
  const [name, ...otherNames] = new Set(skus.map((sku) => sku.limit_group));
  if (!name || otherNames.length > 0) return undefined;
  const group = await readGroup(name).catch(() => null);
  const starts = group?.data.flatMap(({draw_seconds: seconds, sale_starts_at: start}) => (seconds && start ? start : []));
  return starts?.toSorted().find((start) => Date.parse(start) > serverNow());
}

// readWarnings returns the warnings about a new draw. The server's advice to change all sizes together would resume a defective one.
async function readWarnings(/** @type {string[]} */ skus, /** @type {string} */ start) {
  const check = await checkChange({skus, rules: {sale_starts_at: start}});
  const divergence = check.divergence && 'The other SKUs of the limit group keep their start, and get no new draw.';
  return warningsOf({...check, warning: '', divergence});
}

// newDrawQuestion returns the question for SKUs with an interrupted draw. Its element emits "change" when the answer changes.
export async function newDrawQuestion(/** @type {string[]} */ skus) {
  const schedules = await readSchedules(skus);
  const sharedStart = await findSharedStart(schedules);
  const warnings = await readWarnings(skus, sharedStart ?? minutesAfter(serverNow(), DEFAULT_MINUTES_UNTIL_NEW_DRAW));
  const end = saleEndFields(schedules);
  const delay = field('Minutes until the new draw starts',
    {name: 'minutes', type: 'number', required: true, min: 1, max: MAX_MINUTES_UNTIL_NEW_DRAW, value: DEFAULT_MINUTES_UNTIL_NEW_DRAW},
    'Every buyer gets a new turn. Existing reservations are kept.');
  const timing = sharedStart ? el('p', {}, `The new draw starts ${when(sharedStart)}, together with that of the product’s other SKUs.`) : delay;
  const startFor = (/** @type {number} */ now) =>
    (sharedStart && Date.parse(sharedStart) > now ? sharedStart : minutesAfter(now, Number(delay.control.value)));
  const fields = el('fieldset.new-draw', {}, ...warnings.map(openingNotice), timing, end.element);
  const objections = objectionList();
  objections.show([{
    code: INTERRUPTED_DRAW,
    detail: `Turns in the draw of ${nameSKUs(skus)} have passed while sales were closed. Without a new draw, the fastest of those buyers win.`,
  }]);
  objections.element.addEventListener('change', () => {
    fields.disabled = Boolean(objections.allow());
    fields.hidden = fields.disabled;
  });

  return {
    skus,
    /** @type {HTMLElement} */
    element: el('div.new-draw', {}, objections.element, fields),
    allow: objections.allow,
    focus: () => delay.control.focus(),

    // schedule starts the new draw, and returns the end of the resume's success message.
    async schedule() {
      const rules = end.rules();
      const start = await scheduleNewDraw(skus, startFor, rules);
      return `, with a new draw that starts ${when(start)}. ${describeNewEnd(rules)}`.trim();
    },
  };
}
