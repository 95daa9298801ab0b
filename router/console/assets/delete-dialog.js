// @ts-check
// The dialog that deletes SKUs. Before the user confirms, it shows the server's objections and the SKUs that have to stay.
import {listSelection} from './delivery.js';
import {INTERRUPTED_DRAW} from './new-draw.js';
import {objectionList, withAllow} from './objections.js';
import {nameSKUs} from './restock-review.js';
import {Refusal, ask, count, el, json, newKey, text, units} from './ui.js';

/** @typedef {{sku: string, code: string, detail: string, needs_pause?: boolean, unshipped_units?: number}} Rejection */
/** @typedef {{total: number, rejected?: Rejection[], unshipped_units?: number, objections?: import('./objections.js').Objection[]}} DryRun */
/** @typedef {{changed: number, rejected?: Rejection[], reasons: {detail: string}[], note?: string}} Result */
/**
 * @typedef {object} Actions
 * @property {(select: object, allow: string) => Promise<Result>} remove applies the bulk change, and waits for its end.
 * @property {(result: Result) => void} report announces a result that has closed the dialog.
 * @property {() => HTMLDialogElement} markShipped opens the dialog that marks orders as shipped.
 */

const SOLD_UNITS = 'sold-units';
const MAX_LISTED_SKUS = 100;
const NOTHING_DELETED = 'Nothing was deleted.';

// soldUnitsAfterPause returns the objection that the deletion would meet after a pause. A SKU meets none while it is on sale, but
// the dry run counts its sold units.
const soldUnitsAfterPause = (/** @type {number} */ sold) => ({
  code: SOLD_UNITS,
  detail: `The deletion would discard the record of ${units(sold, 'sold unit')} that ${sold === 1 ? 'is' : 'are'} not marked as shipped, ` +
    'so a new SKU could sell the same units again.',
});

// blockedNotice lists the SKUs that even a pause would not make deletable.
function blockedNotice(/** @type {Rejection[]} */ blocked, /** @type {number} */ total) {
  const heading = `${total === 1 ? 'This SKU' : units(blocked.length, 'SKU')} can’t be deleted yet.`;
  const items = blocked.slice(0, MAX_LISTED_SKUS).map(({detail}) => el('li', {}, detail));
  if (blocked.length > items.length) items.push(el('li', {}, `and ${count(blocked.length - items.length)} more`));
  return el('div.notice.warning', {}, el('b', {}, heading), el('ul', {tabIndex: 0, ariaLabel: heading}, ...items));
}

/**
 * undoPause resumes the SKUs that a deletion has paused but left. A buyer may have reserved one just before its pause.
 * A draw continues too, because only the turns of a moment have passed. The audit log records every override, so that one needs an objection.
 * @param {string} id identifies the pause.
 * @returns {Promise<string>} the sentence about the SKUs that stay paused, or ''.
 */
async function undoPause(id) {
  const send = (allow = '') => json('POST', withAllow('v1/bulk/undo?list_rejected=true', allow), {body: {id}});
  try {
    /** @type {Result} */
    const {rejected = []} = await send().catch((error) => (error.code === INTERRUPTED_DRAW ? send(INTERRUPTED_DRAW) : Promise.reject(error)));
    const left = rejected.filter(({code}) => code !== 'sku-not-found').map(({sku}) => sku);
    return left.length > 0 ? `The pause of ${nameSKUs(left)} could not be undone.` : '';
  } catch {
    return 'The pause could not be undone, so the remaining SKUs may still be paused.';
  }
}

/**
 * askToDelete opens the dialog.
 * @param {{name: string, select: {skus?: string[], filter?: string}}} target
 * @param {Actions} actions
 */
export function askToDelete(target, actions) {
  let latestTurn = 0;
  const blockedList = el('div.blocked-skus', {role: 'status'});
  const objections = objectionList();
  const pauseLabel = el('span');
  const pause = el('label.option', {hidden: true}, el('input', {name: 'pause', type: 'checkbox'}), ' ', pauseLabel);
  const shipFirst = el('p.ship-first', {hidden: true}, el('span', {}, 'Have the paid orders left the warehouse?'),
    el('button', {type: 'button', onclick: () => actions.markShipped().addEventListener('close', previewEarly)}, 'Mark as shipped'));

  // preview shows a dry run, and returns the SKUs that need a pause and the number of those that the deletion would reach.
  async function preview(/** @type {object} */ select) {
    const turn = ++latestTurn;
    /** @type {DryRun} */
    const dryRun = await json('POST', 'v1/bulk?dry_run=true&list_rejected=true', {body: {...select, delete: true}});
    if (turn !== latestTurn || !dialog.open) throw new Error(`${NOTHING_DELETED} The dialog was changed or closed during the check.`);
    const {total, rejected = [], objections: current = [], unshipped_units: discarded = 0} = dryRun;
    const blocked = rejected.filter((rejection) => !rejection.needs_pause);
    const onSale = rejected.filter((rejection) => rejection.needs_pause).map(({sku}) => sku);
    const pauses = pause.control.checked;
    const others = current.filter(({code}) => code !== SOLD_UNITS);
    const expected = pauses && discarded ? [soldUnitsAfterPause(discarded), ...others] : current;
    blockedList.replaceChildren(...(blocked.length > 0 ? [blockedNotice(blocked, total)] : []));
    objections.show(expected);
    pause.hidden = onSale.length === 0;
    text(pauseLabel, `Stop selling ${nameSKUs(onSale)}, and delete ${onSale.length === 1 ? 'it' : 'them'}${total > onSale.length ? ' too' : ''}`);
    shipFirst.hidden = !discarded && !blocked.some((rejection) => rejection.unshipped_units);
    return {onSale, deletable: total - blocked.length - (pauses ? 0 : onSale.length), discardsSoldUnits: expected.length > others.length};
  }

  // An allowed code covers all SKUs, so a new preview must show that the user has agreed to the current objections.
  async function check(/** @type {object} */ select) {
    const found = await preview(select);
    if (found.deletable === 0) {
      throw new Error(found.onSale.length > 0 ? `${NOTHING_DELETED} To continue, select “${pauseLabel.textContent}”.` : NOTHING_DELETED);
    }
    if (found.discardsSoldUnits && !objections.allow().includes(SOLD_UNITS)) {
      throw new Error(`${NOTHING_DELETED} If the paid orders have left, click “Mark as shipped”. Otherwise, keep the SKU until they have.`);
    }
    objections.requireAll(NOTHING_DELETED);
    return found;
  }

  async function remove(/** @type {object} */ select) {
    const result = await actions.remove(select, objections.allow());
    if (result.changed === 0) throw new Error(`${NOTHING_DELETED} ${result.reasons[0]?.detail ?? ''}`);
    return result;
  }

  // pauseAndRemove pauses only the given SKUs, which the dry run has found deletable.
  async function pauseAndRemove(/** @type {string[]} */ skus) {
    // The pause would change the results of such a filter.
    const select = target.select.filter?.includes('paused') ? {skus: await listSelection(target.select)} : target.select;
    const id = newKey();
    let mayHavePaused = true;
    try {
      await json('POST', 'v1/bulk', {body: {skus, paused: true}, headers: {'Idempotency-Key': id}}).catch((error) => {
        mayHavePaused = error.isOutcomeUnknown || !(error instanceof Refusal);
        throw error;
      });
      await check(select); // Buyers may have reserved or paid in the meantime.
      const result = await remove(select);
      const paused = new Set(skus);
      return result.rejected?.some(({sku}) => paused.has(sku)) ? {...result, note: await undoPause(id)} : result;
    } catch (error) {
      if (!mayHavePaused) throw error;
      throw new Error(`${/** @type {Error} */ (error).message} ${await undoPause(id)}`.trim(), {cause: error});
    }
  }

  // The check before the deletion reports any error.
  function previewEarly() {
    dialog.querySelector('[role=alert]').replaceChildren();
    preview(target.select).catch(() => {});
  }

  const dialog = ask({
    title: `Delete ${target.name}?`,
    text: 'The units on hand are discarded. This can’t be undone.',
    fields: [blockedList, shipFirst, pause, objections.element],
    send: `Delete ${target.name}`,
    danger: true,
    async done() {
      const {onSale} = await check(target.select);
      actions.report(await (pause.control.checked && onSale.length > 0 ? pauseAndRemove(onSale) : remove(target.select)));
    },
  });
  pause.addEventListener('change', previewEarly);
  previewEarly();
}
