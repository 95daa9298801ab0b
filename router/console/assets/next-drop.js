// The buttons that reset a SKU's limits and clear waitlists. drop-dialog.js prepares a whole drop.
import {ask, attempt, count, el, json, newKey, say, skuPath, units} from './ui.js';

/** @typedef {{sku: string, max_per_buyer: number, limit_group?: string, waiting?: number}} SKU */
/** @typedef {{limit_group?: string, canceled?: number, pending_shards?: number[]}} Result */

const MAX_PARALLEL_REQUESTS = 6;

export const entryCount = (/** @type {number} */ n) => `${count(n)} ${n === 1 ? 'entry' : 'entries'}`;

const limitScope = (/** @type {string} */ sku, /** @type {string | undefined} */ group) =>
  (group ? `all SKUs in the limit group ${group}` : sku);

/**
 * confirmDelete asks for confirmation, and then sends a DELETE request to each path. All attempts of one dialog have the same
 * idempotency key, so that a retry completes the change and does not start another one.
 * @param {string[]} paths
 * @param {{title: string, text: string, send: string}} dialog
 * @param {(results: Result[]) => string} describe returns the message for a success.
 * @param {() => void} [onDone]
 * @returns {HTMLDialogElement}
 */
function confirmDelete(paths, dialog, describe, onDone) {
  const headers = {'Idempotency-Key': newKey()};
  /** @type {Result[]} */
  const results = [];
  const send = (/** @type {string} */ path) => json('DELETE', path, {headers}).catch((error) => {
    if (error.code !== 'outcome-unknown') throw error;
    throw new Error(`The request timed out, so the change may be incomplete. Click “${dialog.send}” again to finish it.`);
  });
  return ask({
    ...dialog,
    danger: true,
    async done() {
      while (results.length < paths.length) {
        const next = paths.slice(results.length, results.length + MAX_PARALLEL_REQUESTS);
        results.push(...await Promise.all(next.map(send)));
      }
      const shards = new Set(results.flatMap((result) => result.pending_shards ?? [])).size;
      const delay = shards ? ` The change is not yet in effect on ${units(shards, 'shard')}, and completes automatically.` : '';
      say(describe(results) + delay, shards > 0);
      dispatchEvent(new Event('changed'));
      onDone?.();
    },
  });
}

function askResetBuyers(/** @type {SKU} */ {sku, limit_group: group, max_per_buyer: limit}) {
  confirmDelete([skuPath(sku, '/buyers')], {
    title: `Reset all buyers’ limits for ${sku}?`,
    text: `Earlier orders stop counting toward the per-buyer limit for ${limitScope(sku, group)}, so every buyer can buy ` +
      `up to ${units(limit)} again. The orders are kept. This can’t be undone.`,
    send: 'Reset all limits',
  }, ([result]) => `All buyers’ limits were reset for ${limitScope(sku, result.limit_group)}.`);
}

export const clearLabel = (/** @type {number} */ skuCount) => (skuCount === 1 ? 'Clear waitlist' : 'Clear waitlists');

/**
 * askToClearWaitlists opens the dialog that clears the waitlists of some SKUs.
 * @param {string[]} skus
 * @param {{waiting?: number, onCleared?: () => void}} options waiting is the length of a single waitlist, if the page knows it.
 * @returns {HTMLDialogElement}
 */
export function askToClearWaitlists(skus, {waiting, onCleared}) {
  const subject = skus.length === 1 ? `the waitlist of ${skus[0]}` : `the waitlists of ${units(skus.length, 'SKU')}`;
  const length = waiting ? `The waitlist has ${entryCount(waiting)}. ` : '';
  const describe = (/** @type {Result[]} */ results) =>
    `Canceled ${entryCount(results.reduce((sum, {canceled}) => sum + canceled, 0))} on ${subject}.`;
  return confirmDelete(skus.map((sku) => skuPath(sku, '/waitlist')), {
    title: `Clear ${subject}?`,
    text: `${length}Every entry is canceled, and the buyers lose their positions. ` +
      'Buyers who have already received an offer keep their units. This can’t be undone.',
    send: clearLabel(skus.length),
  }, describe, onCleared);
}

/**
 * clearWaitlistsButton returns the button that accompanies the server's advice to clear waitlists.
 * @param {number} skuCount
 * @param {() => string[] | Promise<string[]>} listSKUs
 * @param {() => void} [onCleared]
 * @returns {HTMLElement}
 */
export function clearWaitlistsButton(skuCount, listSKUs, onCleared) {
  const open = async () => askToClearWaitlists(await listSKUs(), {onCleared});
  const button = el('button.as-staff', {type: 'button', onclick: () => attempt(button, open)}, clearLabel(skuCount));
  return button;
}

/**
 * nextDropButtons returns the buttons. Each is displayed only while the SKU has a per-buyer limit or a waitlist.
 * @returns {{elements: HTMLElement[], update: (sku: SKU) => void}}
 */
export function nextDropButtons() {
  /** @type {SKU} */
  let shown;
  const reset = el('button.as-staff.danger', {onclick: () => askResetBuyers(shown)}, 'Reset all limits');
  const clear = el('button.as-staff.danger', {onclick: () => askToClearWaitlists([shown.sku], {waiting: shown.waiting})}, clearLabel(1));
  return {
    elements: [reset, clear],
    update(sku) {
      shown = sku;
      reset.hidden = !sku.max_per_buyer;
      clear.hidden = !sku.waiting;
    },
  };
}
