// @ts-check
// The texts about a shortfall that a change causes, and the question before a loss that would cause one.
import {awaitChoice} from './opening.js';
import {ask, el, json, newKey, units} from './ui.js';

/** @typedef {{shortfall?: number, ready_preorder_skus?: string[], warning?: string, unchecked?: boolean}} BulkResult */

const MAX_NAMED_SKUS = 5;

export const READY_PREORDERS_ADVICE = 'Review them under “Pre-orders” on the SKU’s page.';

// shortfallNotice returns the notice for the dry run of a change or an undo, or null if that leaves no shortfall.
export function shortfallNotice(/** @type {BulkResult} */ {shortfall}) {
  if (!shortfall) return null;
  return el('p.notice.critical', {}, el('b', {}, `This will leave a shortfall of ${units(shortfall)}.`),
    ' More units are removed than are available. No order is canceled.');
}

// describeShortfall returns the sentences about the shortfall that a change or an undo has left, or '' if there is none.
export function describeShortfall(/** @type {BulkResult} */ {shortfall, ready_preorder_skus: skus}) {
  if (!shortfall) return '';
  const sentence = `This left a shortfall of ${units(shortfall)}.`;
  if (!skus) return sentence;
  const names = skus.slice(0, MAX_NAMED_SKUS).join(', ') + (skus.length > MAX_NAMED_SKUS ? ' and other SKUs' : '');
  return `${sentence} Pre-orders of ${names} are still ready to ship, although their units may be missing. ${READY_PREORDERS_ADVICE}`;
}

// confirmShortfall must precede a bulk request with allow_negative. If the user cancels, it throws an AbortError.
export async function confirmShortfall(/** @type {object} */ change) {
  /** @type {BulkResult} */
  const preview = await json('POST', 'v1/bulk?dry_run=true', {body: change, headers: {'Idempotency-Key': newKey()}});
  if (!preview.shortfall && !preview.unchecked) return;
  await awaitChoice((resolve) => ask({
    title: 'Record a shortfall?',
    fields: [shortfallNotice(preview), preview.warning ? el('p.notice.warning', {}, preview.warning) : null],
    send: 'Cancel',
    hasCancel: false,
    done() {},
    alternative: {label: 'Remove units', choose: () => resolve('')},
  }));
}
