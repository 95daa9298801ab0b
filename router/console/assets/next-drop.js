// The buttons that reset a SKU's limits and clear its waitlist. drop-dialog.js prepares a whole drop.
import {ask, count, el, json, newKey, say, skuPath, units} from './ui.js';

/** @typedef {{sku: string, max_per_buyer: number, limit_group?: string, waiting?: number}} SKU */
/** @typedef {{limit_group?: string, canceled?: number, pending_shards?: number[]}} Result */

export const entryCount = (/** @type {number} */ n) => `${count(n)} ${n === 1 ? 'entry' : 'entries'}`;

const limitScope = (/** @type {string} */ sku, /** @type {string | undefined} */ group) =>
  (group ? `all SKUs in the limit group ${group}` : sku);

/**
 * confirmDelete asks for confirmation, and then sends a DELETE request. All attempts of one dialog have the same
 * idempotency key, so that a retry completes the change and does not start another one.
 * @param {string} path
 * @param {{title: string, text: string, send: string}} dialog
 * @param {(result: Result) => string} describe returns the message for a success.
 */
function confirmDelete(path, dialog, describe) {
  const headers = {'Idempotency-Key': newKey()};
  ask({
    ...dialog,
    danger: true,
    async done() {
      const result = await json('DELETE', path, {headers}).catch((error) => {
        if (error.code !== 'outcome-unknown') throw error;
        throw new Error(`The request timed out, so the change may be incomplete. Click “${dialog.send}” again to finish it.`);
      });
      const shards = result.pending_shards;
      const delay = shards ? ` The change is not yet in effect on ${units(shards.length, 'shard')}, and completes automatically.` : '';
      say(describe(result) + delay, Boolean(shards));
      dispatchEvent(new Event('changed'));
    },
  });
}

function askResetBuyers(/** @type {SKU} */ {sku, limit_group: group, max_per_buyer: limit}) {
  confirmDelete(skuPath(sku, '/buyers'), {
    title: `Reset all buyers’ limits for ${sku}?`,
    text: `Earlier orders stop counting toward the per-buyer limit for ${limitScope(sku, group)}, so every buyer can buy ` +
      `up to ${units(limit)} again. The orders are kept. This can’t be undone.`,
    send: 'Reset all limits',
  }, (result) => `All buyers’ limits were reset for ${limitScope(sku, result.limit_group)}.`);
}

function askClearWaitlist(/** @type {SKU} */ {sku, waiting}) {
  confirmDelete(skuPath(sku, '/waitlist'), {
    title: `Clear the waitlist of ${sku}?`,
    text: `The waitlist has ${entryCount(waiting)}. Every entry is canceled, and the buyers lose their positions. ` +
      'Buyers who have already received an offer keep their units. This can’t be undone.',
    send: 'Clear waitlist',
  }, (result) => `Canceled ${entryCount(result.canceled)} on the waitlist of ${sku}.`);
}

/**
 * nextDropButtons returns the buttons. Each is displayed only while the SKU has a per-buyer limit or a waitlist.
 * @returns {{elements: HTMLElement[], update: (sku: SKU) => void}}
 */
export function nextDropButtons() {
  /** @type {SKU} */
  let shown;
  const reset = el('button.as-staff.danger', {onclick: () => askResetBuyers(shown)}, 'Reset all limits');
  const clear = el('button.as-staff.danger', {onclick: () => askClearWaitlist(shown)}, 'Clear waitlist');
  return {
    elements: [reset, clear],
    update(sku) {
      shown = sku;
      reset.hidden = !sku.max_per_buyer;
      clear.hidden = !sku.waiting;
    },
  };
}
