// @ts-check
// The time of a stock movement, and the question whether the movement came before a recent inventory count. A count
// includes every movement up to its own time, so a late movement without a time would be applied twice.
import {serverNow} from './server-clock.js';
import {el, field, joinWithAnd, json, newKey, skuPath, soon, text, units, when} from './ui.js';

/** @typedef {{skus: number, sku: string, counted_at: string}} RecentCounts */
/** @typedef {{recent_counts?: RecentCounts, last_count?: {sku: string, counted_at: string}}} Counts */
/** @typedef {{happened_at?: string}} MovementTime */
/**
 * @typedef {object} Wording
 * @property {string} label names the time field.
 * @property {string} hint explains the time field.
 * @property {string} question is followed by "before the count?".
 * @property {string} [afterMeans] explains the answer "After the count".
 */

const END_OF_SECOND_MS = 999; // The time of a count also means the end of its second.
const EARLIEST_TIME = '2000-01-02T00:00';
const MAX_READ_SKUS = 100;
const MAX_NAMED_SKUS = 5;

/**
 * movementTimeQuestion returns the optional time field. Once it knows of a recent count, it also shows the question,
 * which has no preselected answer. It only names an older count.
 * @param {Wording} wording
 * @param {() => void} [onChange] is called when the user has changed the answer.
 */
export function movementTimeQuestion({label, hint, question, afterMeans = 'The stock on hand changes.'}, onChange) {
  /** @type {RecentCounts | undefined} */
  let recent;
  let latestCheck = 0;
  /** @type {string | undefined} */
  let timeAfterCount;
  const choice = (/** @type {string} */ value, /** @type {string} */ name, /** @type {string} */ explanation) =>
    el('label.option', {}, el('input', {type: 'radio', name: 'order', value}), ` ${name}`, el('small.note', {}, explanation));
  const before = choice('before', 'Before the count', '');
  const after = choice('after', 'After the count', afterMeans);
  const legend = el('legend');
  const choices = el('fieldset.count-order', {}, legend, before, after);
  const notice = el('div.notice.warning', {hidden: true}, choices);
  const zone = Intl.DateTimeFormat().resolvedOptions().timeZone;
  const time = field(`${label} (${zone})`, {name: 'happened_at', type: 'datetime-local', step: 'any'}, hint);
  const olderCount = el('p.note', {hidden: true});
  const element = el('fieldset.movement-time', {}, el('div', {ariaLive: 'polite'}, notice, olderCount), time);
  element.addEventListener('change', (/** @type {Event} */ event) => {
    event.stopPropagation();
    highlightIfUnanswered();
    onChange?.();
  });

  function highlightIfUnanswered() {
    notice.classList.toggle('warning', typeof answer() === 'string');
  }

  // showCounts must get the result of a dry run without a time, because other results omit the counts.
  function showCounts(/** @type {Counts} */ {recent_counts: counts, last_count: last}) {
    olderCount.hidden = !last || Boolean(counts);
    if (last) text(olderCount, `The last count was on ${when(last.counted_at)} (${last.sku}). If the change came before it, fill in “${label}”.`);
    if (counts?.counted_at !== recent?.counted_at) { // The answer was about another count.
      before.control.checked = false;
      after.control.checked = false;
      timeAfterCount = undefined;
    }
    recent = counts;
    notice.hidden = !counts;
    if (!counts) return;
    const isOne = counts.skus === 1;
    const counted = isOne ? `${counts.sku} was counted` : `${units(counts.skus, 'SKU')} were counted recently, the last one`;
    text(legend, `${counted} at ${soon(counts.counted_at)}. ${question} before ${isOne ? 'the' : 'that'} count?`);
    text(before.lastChild, isOne ? 'The count already includes the change, so the SKU’s stock on hand stays as it is.'
      : 'Enter the time below. SKUs that were counted after that time keep their stock on hand.');
    highlightIfUnanswered();
  }

  /**
   * @param {{isDelivery?: boolean}} [movement] A delivery after a recent count must state its time.
   * @returns {MovementTime | string} the field for the request, or a sentence that says what is missing.
   */
  function answer({isDelivery = false} = {}) {
    if (time.control.validity.badInput) return `Complete or clear “${label}”.`;
    if (time.control.value) return typedAnswer();
    if (recent && after.control.checked && isDelivery) {
      // A preview and its import must have the same time.
      timeAfterCount ??= new Date(Math.max(serverNow(), Date.parse(recent.counted_at) + 1)).toISOString();
      return {happened_at: timeAfterCount};
    }
    if (!recent || after.control.checked) return {};
    if (!before.control.checked) return 'Select “Before the count” or “After the count”.';
    // The other SKUs may have been counted earlier, so the time of the last count would not do for them.
    if (recent.skus > 1) return `Enter the time under “${label}”.`;
    return {happened_at: new Date(recent.counted_at).toISOString()};
  }

  /** @returns {MovementTime | string} */
  function typedAnswer() {
    const typed = new Date(time.control.value).getTime();
    if (!(typed >= new Date(EARLIEST_TIME).getTime())) return `Check the year under “${label}”.`;
    if (typed > serverNow()) return `${when(typed)} is in the future. Enter an earlier time.`;
    const at = typed - typed % 1000 + END_OF_SECOND_MS;
    const isBefore = recent !== undefined && at <= Date.parse(recent.counted_at);
    if ((isBefore ? after : before).control.checked) {
      return `${when(typed)} is ${isBefore ? 'not after' : 'after'} the count. Change the time or your answer.`;
    }
    return {happened_at: new Date(at).toISOString()};
  }

  // checkCounts finds the recent counts of a bulk change that has no time, and returns its dry run. It throws if the
  // counts cannot be read.
  async function checkCounts(/** @type {object} */ change) {
    const thisCheck = ++latestCheck;
    const dryRun = await json('POST', 'v1/bulk?dry_run=true', {body: change, headers: {'Idempotency-Key': newKey()}});
    if (dryRun.unchecked && !dryRun.recent_counts) throw new Error(`${dryRun.warning} Try again, or fill in “${label}”.`);
    if (thisCheck === latestCheck) showCounts(dryRun);
    return dryRun;
  }

  return {
    element,
    answer,
    showCounts,
    checkCounts,
    hasTypedTime: () => Boolean(time.control.value),

    // show also disables the hidden controls, because an incomplete time would block their form.
    show(/** @type {boolean} */ isShown) {
      element.hidden = !isShown;
      element.disabled = !isShown;
    },
  };
}

/**
 * describeCountsSince returns the sentence about the SKUs whose last count includes a movement, or '' if there are none.
 * @param {MovementTime} movement
 * @param {{skus?: string[]}} selection
 */
export async function describeCountsSince({happened_at: happenedAt}, {skus}) {
  if (!happenedAt) return '';
  const rule = `The stock on hand is unchanged for any SKU that was counted since ${soon(happenedAt)}.`;
  if (!skus || skus.length > MAX_READ_SKUS) return rule;
  /** @type {{sku: string, last_counted_at?: string}[] | undefined} */
  const current = await Promise.all(skus.map((sku) => json('GET', skuPath(sku, '?consistency=strong')))).catch(() => undefined);
  if (!current) return rule;
  const counted = current.filter((sku) => Date.parse(sku.last_counted_at ?? '') >= Date.parse(happenedAt));
  if (counted.length === 0) return '';
  const names = counted.length > MAX_NAMED_SKUS ? units(counted.length, 'SKU') : joinWithAnd(counted.map(({sku}) => sku));
  const latest = Math.max(...counted.map((sku) => Date.parse(sku.last_counted_at ?? '')));
  return `The stock on hand of ${names} is unchanged, because the count of ${soon(latest)} already includes the change of ${soon(happenedAt)}.`;
}

// describeUntimedCounts returns the warning about the counts that cannot include a late movement, or '' if there are none.
export function describeUntimedCounts(/** @type {{untimed_counts?: number}} */ {untimed_counts: skus}) {
  if (!skus) return '';
  return `The last count of ${units(skus, 'SKU')} had no time. If this change came before that count, the stock has changed twice, so count again.`;
}
