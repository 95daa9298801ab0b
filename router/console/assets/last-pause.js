// @ts-check
// Which SKUs of a product its last pause has changed. A size that someone had paused before, perhaps for a defect, is not among
// them, so a resume of the product leaves it paused. The audit log lists a pause only for the SKUs that it changed.
import {withParameters} from './address.js';
import {json} from './ui.js';

/** @typedef {{at: string, operation: string, request_id: string, detail?: {id?: string, paused?: unknown}, after?: {paused?: boolean}}} Entry */

// MAX_COMPARED_SKUS is the size of the largest product.
export const MAX_COMPARED_SKUS = 100;

function isPause(/** @type {Entry} */ {operation, detail, after}) {
  if (operation === 'undo_change') return detail?.paused === false;
  return operation === 'pause' || after?.paused === true || (operation !== 'import_skus' && detail?.paused === true);
}

// readPause returns the pause of a paused SKU. All pauses that the audit log no longer has count as one.
async function readPause(/** @type {string} */ sku) {
  /** @type {{data: Entry[], silent: string[]}} */
  const {data, silent} = await json('GET', withParameters('v1/diary', {sku}));
  if (silent.length > 0) throw new Error('The audit log is incomplete.');
  const entry = data.find(isPause);
  return {sku, id: entry ? entry.detail?.id ?? entry.request_id : '', at: entry ? Date.parse(entry.at) : 0};
}

/**
 * findLastPause returns the SKUs that the product's pause has changed. It returns an empty list if that is unclear.
 * @param {string[]} paused are the product's paused SKUs.
 * @returns {Promise<string[]>}
 */
export async function findLastPause(paused) {
  if (paused.length <= 1) return paused;
  const pauses = await Promise.all(paused.map(readPause)).catch(() => []);
  const last = pauses.toSorted((a, b) => b.at - a.at)[0];
  const ofLast = pauses.filter(({id}) => id === last?.id).map(({sku}) => sku);
  // A single size may have been paused again after the product's pause, which is then an earlier one.
  const hasPauseOfSeveral = new Set(pauses.map(({id}) => id)).size < pauses.length;
  return ofLast.length === 1 && hasPauseOfSeveral ? [] : ofLast;
}
