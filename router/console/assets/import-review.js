// @ts-check
// The questions between the preview of an import and the import itself.
import {confirmSideEffects} from './drop-dialog.js';
import {OLD_WAITLIST, awaitChoice, confirmCheck, openingNotice} from './opening.js';
import {pagedTable} from './paged-table.js';
import {ask, count, units} from './ui.js';

/** @typedef {import('./restock-review.js').SideEffects & {shared_groups?: string[]}} SideEffects */

/**
 * confirmNewSKUs must precede a delivery that creates SKUs. It throws an AbortError unless the user wants them.
 * @param {AsyncIterable<import('./import-rows.js').Result>} results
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
 * listOldWaitlists returns the SKUs whose waitlists would be served ahead of their new start.
 * @param {AsyncIterable<import('./import-rows.js').Result>} results
 */
export async function listOldWaitlists(results) {
  const skus = [];
  for await (const {sku = '', old_waitlist_entries: entries, problem} of results) {
    if (entries || problem?.objections?.some(({code}) => code === OLD_WAITLIST)) skus.push(sku);
  }
  return skus;
}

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
