// @ts-check
// The questions between the preview of an import and the import itself.
import {confirmSideEffects} from './drop-dialog.js';
import {confirmCheck} from './opening.js';
import {preorderLimits} from './restock-review.js';

/** @typedef {import('./restock-review.js').SideEffects & {shared_groups?: string[]}} SideEffects */

// A retry of an import has the same plan, and must not lower a pre-order limit again.
/** @type {Map<string, ReturnType<typeof preorderLimits>>} */
const limitsByPlan = new Map();

/**
 * confirmImport must precede an import. It throws an AbortError if the user cancels.
 * @param {{plan: string, warnings?: {code: string, detail: string}[], side_effects?: SideEffects}} dryRun
 */
export async function confirmImport({plan, warnings = [], side_effects: effects}) {
  const detailOf = (/** @type {string} */ wanted) => warnings.find(({code}) => code === wanted)?.detail;
  await confirmCheck({
    warning: detailOf('admits-waiting-buyers'),
    divergence: detailOf('limit-group-diverges'),
    old_waitlist: detailOf('old-waitlist'),
    side_effects: effects,
  });
  const limits = limitsByPlan.get(plan) ?? preorderLimits();
  limitsByPlan.set(plan, limits);
  await confirmSideEffects(effects, limits);
}
