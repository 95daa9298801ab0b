// @ts-check
// The dialog before a resume that meets an interrupted draw. It offers a new draw, after which the objection no longer applies.
import {objectionList, withAllow} from './objections.js';
import {askOnObjection, awaitChoice, checkChange, openingNotice, warningsOf} from './opening.js';
import {readServerTime, serverNow} from './server-clock.js';
import {compareSizes} from './size-order.js';
import {ask, el, field, joinWithAnd, json, newKey, text, units, when} from './ui.js';

/** @typedef {import('./opening.js').Check} Check */
/** @typedef {{refused: number, reasons: {sku: string, detail: string}[], pending_shards?: number[]}} BulkResult */

// Waiting pages need some time to ask for their new turns.
const DEFAULT_MINUTES_UNTIL_NEW_DRAW = 2;
const MAX_MINUTES_UNTIL_NEW_DRAW = 24 * 60;
const MAX_NAMED_SKUS = 100;

const WITH_NEW_DRAW = 'Resume with a new draw';

const drawObjections = (/** @type {Check} */ {objections = []}) => objections.filter(({code}) => code === 'interrupted-draw');

// canOfferNewDraw reports whether the check of a resume objects to interrupted draws, and lists their SKUs.
export const canOfferNewDraw = (/** @type {Check} */ check) => drawObjections(check).length > 0 && Boolean(check.interrupted_draws);

const minutesAfter = (/** @type {number} */ now, /** @type {number} */ minutes) => new Date(now + 60_000 * minutes).toISOString();

// scheduleNewDraw gives SKUs one new start, and returns it. It throws unless the start is in effect for all of them.
async function scheduleNewDraw(/** @type {string[]} */ skus, /** @type {number} */ minutes) {
  let start = '';
  /** @type {BulkResult} */
  const result = await askOnObjection(async (allow) => {
    start = minutesAfter(await readServerTime(), minutes); // The time that the user takes for a question does not count.
    const body = {skus, rules: {sale_starts_at: start}};
    return json('POST', withAllow('v1/bulk', allow), {body, headers: {'Idempotency-Key': newKey()}});
  });
  if (result.refused > 0) {
    const reasons = result.reasons.map(({sku, detail}) => `${sku}: ${detail}`).join(' ');
    throw new Error(`Sales were not resumed, because ${units(result.refused, 'SKU')} could not get a new draw. ${reasons}`);
  }
  if (result.pending_shards) throw new Error('Sales were not resumed, because the new draw is not yet in effect everywhere. Try again.');
  return start;
}

// newDrawFields returns the input "minutes", with the server's warnings about a new draw.
async function newDrawFields(/** @type {string[]} */ skus) {
  const check = await checkChange({skus, rules: {sale_starts_at: minutesAfter(serverNow(), DEFAULT_MINUTES_UNTIL_NEW_DRAW)}});
  const warnings = warningsOf({...check, warning: ''}).map((warning) => openingNotice(warning.replace('This change', 'A new draw')));
  const namesSKUs = skus.length > 1 && skus.length <= MAX_NAMED_SKUS;
  const delay = {name: 'minutes', type: 'number', required: true, min: 1, max: MAX_MINUTES_UNTIL_NEW_DRAW, value: DEFAULT_MINUTES_UNTIL_NEW_DRAW};
  return el('fieldset.new-draw', {},
    ...warnings,
    namesSKUs ? el('p.note', {}, `The new draw applies to ${joinWithAnd(skus.toSorted(compareSizes))}.`) : null,
    field('Minutes until the new draw starts', delay, 'Every buyer gets a new turn. Existing reservations are kept.'));
}

/**
 * offerNewDraw asks how to resume, and schedules a new draw unless the user allows the objection.
 * @param {Check} check
 * @returns {Promise<{allow: string, suffix: string}>} suffix is the end of the resume's success message.
 */
export async function offerNewDraw(check) {
  const skus = check.interrupted_draws ?? [];
  const newDraw = await newDrawFields(skus);
  const objections = objectionList();
  objections.show(drawObjections(check));
  return awaitChoice((resolve) => {
    const dialog = ask({
      title: `${WITH_NEW_DRAW}?`,
      fields: [objections.element, newDraw],
      send: WITH_NEW_DRAW,
      async done(/** @type {{minutes: string}} */ {minutes}) {
        const allow = objections.allow();
        const suffix = allow ? '' : `, with a new draw that starts ${when(await scheduleNewDraw(skus, Number(minutes)))}`;
        resolve({allow, suffix});
      },
    });
    const button = dialog.querySelector('button.main');
    objections.element.addEventListener('change', () => {
      const isAllowed = Boolean(objections.allow());
      newDraw.disabled = isAllowed;
      newDraw.hidden = isAllowed;
      button.classList.toggle('danger', isAllowed);
      text(button, isAllowed ? 'Resume without a new draw' : WITH_NEW_DRAW);
    });
    dialog.querySelector('[name=minutes]').focus();
    return dialog;
  });
}
