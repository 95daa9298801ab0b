// @ts-check
// The part of a resume's dialog that offers a new draw instead of an interrupted one. The server's objection then no longer applies.
import {readGroup} from './limit-group.js';
import {objectionList, withAllow} from './objections.js';
import {askOnObjection, checkChange, openingNotice, warningNotices} from './opening.js';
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

// The server's advice to change all sizes together would resume a defective one.
const DIVERGENCE = 'The other SKUs of the limit group keep their start, and get no new draw.';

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
// one group, or if that group cannot be read. A draw after the latest possible new draw belongs to another drop, and does not count.
async function findSharedStart(/** @type {{limit_group?: string}[]} */ skus = []) {
  const [name, ...otherNames] = new Set(skus.map((sku) => sku.limit_group));
  if (!name || otherNames.length > 0) return undefined;
  const group = await readGroup(name).catch(() => null);
  const starts = group?.data.flatMap(({draw_seconds: seconds, sale_starts_at: start}) => (seconds && start ? start : []));
  const latest = minutesAfter(serverNow(), MAX_MINUTES_UNTIL_NEW_DRAW);
  return starts?.toSorted().find((start) => Date.parse(start) > serverNow() && start <= latest);
}

/**
 * startFields returns the controls for the start of a new draw, and the function that calculates that start.
 * @param {string | undefined} sharedStart
 * @param {boolean} diverges says that a start of their own sets the SKUs apart from their limit group.
 */
function startFields(sharedStart, diverges) {
  const delay = field('Minutes until the new draw starts',
    {name: 'minutes', type: 'number', required: true, min: 1, max: MAX_MINUTES_UNTIL_NEW_DRAW, value: DEFAULT_MINUTES_UNTIL_NEW_DRAW},
    'Every buyer gets a new turn. Existing reservations are kept.');
  const own = el('fieldset.new-draw', {}, diverges ? openingNotice(DIVERGENCE) : null, delay);
  const share = el('input', {name: 'share', type: 'checkbox', checked: Boolean(sharedStart), onchange: showOwn});
  const shareOption = sharedStart ? el('label.option', {}, share, ` Start ${when(sharedStart)}, together with the draw of the product’s other SKUs`) : null;

  function showOwn() {
    own.disabled = share.checked;
    own.hidden = share.checked;
  }

  function startFor(/** @type {number} */ now) {
    if (!sharedStart || !share.checked) return minutesAfter(now, Number(delay.control.value));
    if (Date.parse(sharedStart) > now) return sharedStart;
    share.checked = false;
    shareOption.remove();
    showOwn();
    throw new Error('Nothing was resumed, because the draw of the other SKUs has started meanwhile. Enter the minutes until the new draw.');
  }

  showOwn();
  return {elements: [shareOption, own], startFor, focus: () => (sharedStart ? share : delay.control).focus()};
}

// newDrawQuestion returns the question for SKUs with an interrupted draw. Its element emits "change" when the answer changes.
export async function newDrawQuestion(/** @type {string[]} */ skus) {
  const usualStart = minutesAfter(serverNow(), DEFAULT_MINUTES_UNTIL_NEW_DRAW);
  const [schedules, check] = await Promise.all([readSchedules(skus), checkChange({skus, rules: {sale_starts_at: usualStart}})]);
  const timing = startFields(await findSharedStart(schedules), Boolean(check.divergence));
  const end = saleEndFields(schedules);
  const fields = el('fieldset.new-draw', {}, ...warningNotices({...check, warning: '', divergence: ''}), ...timing.elements, end.element);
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
    focus: timing.focus,

    // schedule starts the new draw, and returns the end of the resume's success message.
    async schedule() {
      const rules = end.rules();
      const start = await scheduleNewDraw(skus, timing.startFor, rules);
      return `, with a new draw that starts ${when(start)}. ${describeNewEnd(rules)}`.trim();
    },
  };
}
