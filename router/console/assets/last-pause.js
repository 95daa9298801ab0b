// @ts-check
// Which SKUs of a product its last pause has changed. A size that someone had paused before, perhaps for a defect, is not among
// them, so a resume of the product leaves it paused. A repeated pause changes neither the ID nor the time of a SKU's pause.
import {json} from './ui.js';

/** @typedef {{sku: string, paused: boolean, created_at: string, paused_at?: string, pause_id?: string}} SKU */

// MAX_COMPARED_SKUS is the size of the largest product.
export const MAX_COMPARED_SKUS = 100;

// pauseOf returns the pause of a paused SKU. All SKUs that were created paused count as one pause. The time is NaN for a pause
// by an earlier release.
function pauseOf(/** @type {SKU} */ {sku, created_at: createdAt, paused_at: pausedAt, pause_id: id}) {
  return {sku, id: id ?? (pausedAt === createdAt ? 'created' : `only ${sku}`), at: Date.parse(pausedAt ?? '')};
}

/**
 * findLastPause returns the SKUs that the product's pause has changed. It returns an empty list if that is unclear.
 * @param {string[]} paused are the product's paused SKUs.
 * @returns {Promise<string[]>}
 */
export async function findLastPause(paused) {
  if (paused.length <= 1) return paused;
  /** @type {{data: SKU[]}} */
  const {data} = await json('POST', 'v1/stock', {body: {skus: paused}}).catch(() => ({data: []}));
  const pauses = data.filter((sku) => sku.paused).map(pauseOf);
  const pauseCount = new Set(pauses.map(({id}) => id)).size;
  // A pause without a time is older than every pause with one.
  const last = pauseCount === 1 ? pauses[0] : pauses.filter(({at}) => !Number.isNaN(at)).toSorted((a, b) => b.at - a.at)[0];
  const ofLast = pauses.filter(({id}) => id === last?.id).map(({sku}) => sku);
  // A single size may have been paused again after the product's pause, which is then an earlier one.
  return ofLast.length === 1 && pauseCount < pauses.length ? [] : ofLast;
}
