// @ts-check
// The questions between the preview of an import and the import itself.
import {confirmSideEffects} from './drop-dialog.js';
import {OLD_WAITLIST, awaitChoice, confirmCheck, openingNotice} from './opening.js';
import {pagedTable} from './paged-table.js';
import {ask, count, units} from './ui.js';

/** @typedef {import('./import-rows.js').Result} Result */
/** @typedef {import('./restock-review.js').SideEffects & {shared_groups?: string[]}} SideEffects */

/**
 * confirmNewSKUs must precede a delivery that creates SKUs. It throws an AbortError unless the user wants them.
 * @param {AsyncIterable<Result>} results
 */
export async function confirmNewSKUs(results) {
  /** @type {string[][]} */
  const rows = [];
  for await (const {line, sku = '', outcome, after = 0} of results) {
    if (outcome === 'created') rows.push([String(line), sku, count(after)]);
  }
  const skus = units(rows.length, 'SKU');
  await awaitChoice((resolve) => ask({
    title: `Create ${units(rows.length, 'new SKU')}?`,
    fields: [
      openingNotice(`This delivery has ${skus} that Stockade does not know. If a SKU is mistyped, correct the file, or the real product will not get its units.`),
      pagedTable('New SKUs', ['Line', 'SKU', 'Units'], rows),
    ],
    send: 'No, don’t import yet',
    done() {},
    alternative: {label: `Yes, create ${skus}`, choose: () => resolve('')},
    hasCancel: false,
  }));
}

/**
 * @param {AsyncIterable<Result>} results
 * @param {(result: Result) => boolean} matches
 */
async function listSKUs(results, matches) {
  const skus = [];
  for await (const result of results) {
    if (matches(result)) skus.push(result.sku ?? '');
  }
  return skus;
}

// listOldWaitlists returns the SKUs that the import would give a new start, at which their waitlists are served first.
export const listOldWaitlists = (/** @type {AsyncIterable<Result>} */ results) => listSKUs(results, (result) => Boolean(result.old_waitlist_entries));

// listRejectedForWaitlists returns the SKUs whose rows the import would reject because of their waitlists.
export const listRejectedForWaitlists = (/** @type {AsyncIterable<Result>} */ results) => listSKUs(results, ({problem}) => problem?.code === OLD_WAITLIST);

/**
 * confirmImport must precede an import. It throws an AbortError if the user cancels.
 * @param {{warnings?: {code: string, detail: string}[], side_effects?: SideEffects}} dryRun
 * @param {ReturnType<typeof import('./restock-review.js').preorderLimits>} limits must be the same for all attempts to import a delivery.
 * @param {string[]} [oldWaitlists] are the SKUs about whose waitlists the user has yet to decide.
 */
export async function confirmImport({warnings = [], side_effects: effects}, limits, oldWaitlists) {
  const detailOf = (/** @type {string} */ wanted) => warnings.find(({code}) => code === wanted)?.detail;
  await confirmCheck({
    warning: detailOf('admits-waiting-buyers'),
    divergence: detailOf('limit-group-diverges'),
    old_waitlist: detailOf(OLD_WAITLIST),
    old_waitlist_skus: oldWaitlists,
    side_effects: effects,
  });
  await confirmSideEffects(effects, limits);
}
