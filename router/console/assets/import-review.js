// @ts-check
// The questions between the preview of an import and the import itself.
import {confirmSideEffects} from './drop-dialog.js';
import {confirmCheck} from './opening.js';

/** @typedef {import('./restock-review.js').SideEffects & {shared_groups?: string[]}} SideEffects */

/**
 * confirmImport must precede an import. It throws an AbortError if the user cancels.
 * @param {{warnings?: {code: string, detail: string}[], side_effects?: SideEffects}} dryRun
 * @param {ReturnType<typeof import('./restock-review.js').preorderLimits>} limits must be the same for all attempts to import a delivery.
 */
export async function confirmImport({warnings = [], side_effects: effects}, limits) {
  const detailOf = (/** @type {string} */ wanted) => warnings.find(({code}) => code === wanted)?.detail;
  await confirmCheck({
    warning: detailOf('admits-waiting-buyers'),
    divergence: detailOf('limit-group-diverges'),
    old_waitlist: detailOf('old-waitlist'),
    side_effects: effects,
  });
  await confirmSideEffects(effects, limits);
}
