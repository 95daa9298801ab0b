// @ts-check
// The time of a stock movement. The stock on hand is the last count plus the movements after it, so a late movement without
// a time would be applied twice.
import {serverNow} from './server-clock.js';
import {el, field, json, local, newKey, radioOption, soon, text, units, when} from './ui.js';

/** @typedef {{happened_at?: string, same_day?: string}} MovementTime */
/** @typedef {{last_count?: {sku: string, counted_at: string}, objections?: {code: string}[]}} DryRun */
/** @typedef {'import' | 'restock' | 'removal'} RequestKind A restock and a removal are bulk changes, which accept no date alone. */

const END_OF_SECOND_MS = 999; // The time of a count also means the end of its second.
const EARLIEST_DATE = '2000-01-02';
const RECENT_COUNT_MS = 7 * 24 * 3_600_000; // The server objects to an undated delivery for as long, but never to a removal.

/**
 * movementTimeQuestion returns the optional fields for a date and a time of day. After a recent count, they become a question
 * without a preselected answer.
 * @param {string} question asks when the movement happened.
 * @param {() => void} [onChange] is called when the user has changed the answer.
 * @param {string} [hint] explains the fields while they are optional.
 */
export function movementTimeQuestion(question, onChange, hint = 'Leave this empty if that was just now.') {
  let latestCheck = 0;
  let countedAt = 0;
  /** @type {string | undefined} */
  let timeOfJustNow; // A retry must have the same time.
  const note = el('p.note');
  const justNow = radioOption('when', 'now', 'Just now');
  const earlier = radioOption('when', 'earlier', 'Earlier');
  const date = field('Date', {name: 'happened_on', type: 'date'}, '');
  const time = field(`Time of day (${Intl.DateTimeFormat().resolvedOptions().timeZone})`, {name: 'happened_time', type: 'time', step: 'any'}, '');
  const fields = el('div.date-and-time', {}, date, time);
  const whenQuestion = el('div', {}, el('fieldset.answers', {}, el('legend', {}, question), note, justNow, earlier, fields));
  const before = radioOption('same_day', 'before', 'Before that time', 'The stock on hand already includes these units, and stays as it is.');
  const after = radioOption('same_day', 'after', 'After that time', 'The units are added to the stock on hand.');
  const sameDayLegend = el('legend');
  const sameDayQuestion = el('div.notice', {hidden: true}, el('fieldset.answers', {}, sameDayLegend, before, after,
    el('p.note', {}, 'If that differs between the SKUs, enter the date and the time of day above instead.')));
  const element = el('fieldset.movement-time', {ariaLive: 'polite'}, whenQuestion, sameDayQuestion);
  element.addEventListener('change', (/** @type {Event} */ event) => {
    event.stopPropagation();
    if (whenQuestion.contains(event.target)) forgetSameDay();
    render();
    onChange?.();
  });

  const isRequired = () => !justNow.hidden;
  const sameDayAnswer = () => [before, after].find(({control}) => control.checked)?.control.value;

  function render() {
    fields.hidden = isRequired() && !earlier.control.checked;
    date.control.disabled = fields.hidden; // An incomplete value would block the form.
    time.control.disabled = fields.hidden;
    whenQuestion.classList.toggle('notice', isRequired());
    whenQuestion.classList.toggle('warning', isRequired() && !justNow.control.checked && !earlier.control.checked);
    sameDayQuestion.classList.toggle('warning', !sameDayAnswer());
  }

  function forgetSameDay() {
    sameDayQuestion.hidden = true;
    before.control.checked = false;
    after.control.checked = false;
  }

  // setReason requires an answer, and says why. An empty reason makes the fields optional.
  function setReason(/** @type {string} */ reason) {
    text(note, reason || hint);
    justNow.hidden = !reason;
    earlier.hidden = !reason;
    justNow.control.checked &&= Boolean(reason);
    earlier.control.checked = Boolean(reason) && !justNow.control.checked && (earlier.control.checked || Boolean(date.control.value));
    render();
  }

  // showCounts requires an answer if the dry run of an undated bulk change has found a recent count.
  function showCounts(/** @type {DryRun} */ {last_count: last, objections = []}) {
    countedAt = last ? Date.parse(last.counted_at) : 0;
    if (last && serverNow() - countedAt < RECENT_COUNT_MS) {
      setReason(`${last.sku} was counted at ${soon(countedAt)}. That count includes everything that happened before it.`);
    } else if (objections.some(({code}) => code === 'may-be-counted')) {
      setReason('The stock was counted in the last seven days.');
    } else {
      setReason('');
      if (last) note.append(` ${last.sku} was last counted on ${when(countedAt)}.`);
    }
  }

  /** @returns {MovementTime} */
  function answerForJustNow(/** @type {RequestKind} */ kind) {
    if (kind === 'removal') return {};
    if (kind === 'import') return {happened_at: 'now'};
    timeOfJustNow ??= new Date(Math.max(serverNow(), countedAt + 1)).toISOString();
    return {happened_at: timeOfJustNow};
  }

  /** @returns {MovementTime | string} */
  function answerWhen(/** @type {RequestKind} */ kind) {
    if (justNow.control.checked) return answerForJustNow(kind);
    if (isRequired() && !earlier.control.checked) return 'Select “Just now” or “Earlier”.';
    if (date.control.validity.badInput || time.control.validity.badInput) return 'Complete the date and the time of day.';
    const day = date.control.value;
    if (!day) return isRequired() || time.control.value ? 'Enter the date.' : {};
    if (day < EARLIEST_DATE || day.length > EARLIEST_DATE.length) return 'Check the year of the date.';
    if (day > local(serverNow())) return 'That date is in the future. Enter an earlier one.';
    if (!time.control.value) return kind === 'import' ? {happened_at: day} : 'Enter the time of day too.';
    const typed = new Date(`${day}T${time.control.value}`).getTime();
    if (typed > serverNow()) return `${when(typed)} is in the future. Enter an earlier time.`;
    return {happened_at: new Date(typed - typed % 1000 + END_OF_SECOND_MS).toISOString()};
  }

  /**
   * @param {RequestKind} kind
   * @returns {MovementTime | string} the fields for the request, or a sentence that says what is missing.
   */
  function answer(kind) {
    const movement = answerWhen(kind);
    const sameDay = sameDayAnswer();
    return typeof movement === 'object' && kind === 'import' && sameDay ? {...movement, same_day: sameDay} : movement;
  }

  setReason('');
  return {
    element,
    answer,
    isRequired,
    setReason,
    showCounts,
    forgetSameDay,
    hasDate: () => !fields.hidden && Boolean(date.control.value),

    // checkCounts calls showCounts for the SKUs of a bulk change, and returns the dry run. It throws if the counts cannot be read.
    async checkCounts(/** @type {object} */ selection) {
      const thisCheck = ++latestCheck;
      const dryRun = await json('POST', 'v1/bulk?dry_run=true', {body: {...selection, delta: 1}, headers: {'Idempotency-Key': newKey()}});
      if (thisCheck === latestCheck) showCounts(dryRun);
      return dryRun;
    },

    // askSameDay shows the server's question about a delivery that has only the date of a count. It returns the sentence that
    // says what is missing.
    askSameDay(/** @type {string} */ detail) {
      text(sameDayLegend, detail);
      sameDayQuestion.hidden = false;
      return 'Select “Before that time” or “After that time”.';
    },

    // show also disables the hidden controls, because an incomplete time would block their form.
    show(/** @type {boolean} */ isShown) {
      element.hidden = !isShown;
      element.disabled = !isShown;
    },
  };
}

// describeIncluded returns the sentence about the SKUs whose stock already includes a movement, or '' if there are none.
export function describeIncluded(/** @type {{included_in_count?: number, total?: number}} */ {included_in_count: skus, total}) {
  if (!skus) return '';
  return `The stock on hand${total === 1 ? '' : ` of ${units(skus, 'SKU')}`} stays as it is, because a later count or the initial stock already includes these units.`;
}
