// @ts-check
// Resuming paused SKUs. One dialog has both questions that a resume can have: which SKUs, and whether they get a new draw.
import {listSelection} from './delivery.js';
import {MAX_COMPARED_SKUS, findLastPause} from './last-pause.js';
import {interruptedDrawsOf, newDrawQuestion} from './new-draw.js';
import {checkChange, confirmCheck, openingNotice} from './opening.js';
import {compareSizes} from './size-order.js';
import {withSKUChoice} from './sku-choice.js';
import {ask, el, text, units} from './ui.js';

/** @typedef {import('./opening.js').Check} Check */
/** @typedef {{skus?: string[], filter?: string, all?: boolean, expect?: number}} Selection */
/** @typedef {{name?: string, select: Selection, members?: any[], choice?: HTMLElement}} Target */
/**
 * Send sends the resume. ending follows the word "resumed" in its success message.
 * @typedef {(target: Target, allow: string, ending?: string) => Promise<unknown>} Send
 */

const WITH_NEW_DRAW = 'Resume with a new draw';

/** @type {(skus: string[]) => any[]} */
const asMembers = (skus) => skus.map((sku) => ({sku})); // The list of a dialog needs only their names.

const checkResume = async (/** @type {Target} */ {select}) => (select.skus?.length === 0 ? {} : checkChange({...select, paused: false}));

/**
 * askToResume opens the dialog.
 * @param {Target} target
 * @param {Send} send
 * @param {{title?: string, text?: string, notice?: HTMLElement, check?: Check}} options check is the result of checkResume, if known.
 */
async function askToResume(target, send, {title = `Resume ${target.name}?`, text: explanation, notice, check: firstCheck}) {
  /** @type {Awaited<ReturnType<typeof newDrawQuestion>> | undefined} */
  let newDraw;
  /** @type {HTMLElement} */
  const place = el('div', {hidden: true});

  // showDraws shows the question that a check needs, unless the selection has changed since. It keeps a question that still applies.
  async function showDraws(/** @type {Check} */ check, /** @type {string} */ selection) {
    const skus = interruptedDrawsOf(check);
    const isShown = () => JSON.stringify(skus) === JSON.stringify(newDraw?.skus ?? []);
    if (check.hasFailed || isShown()) return;
    const question = skus.length > 0 ? await newDrawQuestion(skus) : undefined;
    if (selection !== JSON.stringify(target.select) || isShown()) return;
    newDraw = question;
    place.replaceChildren(...question ? [question.element] : []);
    place.hidden = !question;
  }

  async function checkSelection() {
    const selection = JSON.stringify(target.select);
    const check = await checkResume(target);
    await showDraws(check, selection);
    labelButton();
    return check;
  }

  function labelButton() {
    const button = dialog.querySelector('button.main');
    const admitsAll = Boolean(newDraw?.allow());
    button.classList.toggle('danger', admitsAll);
    if (admitsAll) text(button, 'Resume without a new draw');
    else text(button, newDraw ? WITH_NEW_DRAW : 'Resume');
  }

  async function resume() {
    const answered = newDraw;
    const chosen = {...target}; // The user can change the list while the requests run.
    const check = await checkSelection();
    if (!dialog.open) return;
    if (!newDraw) await send(chosen, await confirmCheck(check));
    else if (newDraw !== answered) throw new Error('Nothing was resumed yet. Decide about the interrupted draw, and then resume.');
    else if (newDraw.allow()) await send(chosen, newDraw.allow());
    else await send(chosen, '', await newDraw.schedule());
  }

  await showDraws(firstCheck ?? await checkResume(target), JSON.stringify(target.select));
  const dialog = ask({title, text: explanation, fields: [notice ?? null, target.choice ?? null, place], send: 'Resume', done: resume});
  labelButton();
  newDraw?.focus();
  place.addEventListener('change', labelButton);
  target.choice?.addEventListener('change', () => checkSelection().catch(() => {})); // The check before the resume reports any error.
}

// resumeUnlessInterrupted opens the dialog only if a SKU needs a new draw.
async function resumeUnlessInterrupted(/** @type {Target} */ target, /** @type {Send} */ send) {
  const check = await checkResume(target);
  if (interruptedDrawsOf(check).length > 0) return askToResume(target, send, {check});
  return send(target, await confirmCheck(check));
}

// listPaused returns the names of the paused SKUs of a selection that the page has not loaded.
async function listPaused(/** @type {Selection} */ {skus, filter, expect: _expect, ...search}) {
  const conditions = new Set([...filter ? filter.split(',') : [], 'paused']);
  if (conditions.has('not_paused')) return [];
  const query = {...search, filter: [...conditions].join(',')};
  const paused = await listSelection(query);
  const named = new Set(skus ?? paused);
  return paused.filter((sku) => named.has(sku));
}

/**
 * resumeLastPause reverts the last pause of a target. A selection gets the list of a limit group if its SKUs were paused separately.
 * @param {Target} whole
 * @param {{sku: string, paused: boolean}[] | undefined} known are the target's SKUs, if the page has loaded them all.
 * @param {Send} send
 */
export async function resumeLastPause(whole, known, send) {
  const paused = known?.filter((sku) => sku.paused).map(({sku}) => sku) ?? await listPaused(whole.select);
  if (paused.length > MAX_COMPARED_SKUS) {
    return askToResume(whole, send, {notice: openingNotice('This also resumes any SKU that was paused separately, for example for a defect.')});
  }
  const chosen = await findLastPause(paused);
  const isOnePause = chosen.length === paused.length;
  if (isOnePause && !whole.members) return resumeUnlessInterrupted(whole, send);
  const target = withSKUChoice({...whole, members: asMembers(paused)}, 'SKUs to resume', {isChecked: (sku) => chosen.includes(sku)});
  const explanation = isOnePause ? '' : 'The unselected SKUs may have been paused for another reason. They stay paused unless you select them.';
  return askToResume(target, send, {text: explanation});
}

// resumeAfterStop offers a new draw for the SKUs that the end of a stop of all sales has paused.
export function resumeAfterStop(/** @type {string[]} */ skus, /** @type {Send} */ send) {
  const name = skus.length === 1 ? String(skus[0]) : units(skus.length, 'SKU');
  const members = skus.length > 1 && skus.length <= MAX_COMPARED_SKUS ? asMembers(skus.toSorted(compareSizes)) : undefined;
  return askToResume(withSKUChoice({select: {skus}, members}, 'SKUs to resume'), send, {
    title: `Sales resumed, but ${name} ${skus.length === 1 ? 'is' : 'are'} paused`,
    text: 'To resume later instead, use the filter “Paused” on the SKUs page.',
  });
}
