// @ts-check
// A restock from the dialog that has a reference. Only an import remembers its reference, so such a restock is sent as an
// import. The dialog and a file then recognize each other's delivery notes.
import {awaitChoice} from './opening.js';
import {ask, el, json} from './ui.js';

/** @typedef {{skus: string[], quantity: number, reference: string, happened_at?: string}} Delivery */
/**
 * @typedef {object} ImportSummary
 * @property {string} [id]
 * @property {string} plan
 * @property {number} created
 * @property {number} changed
 * @property {number} same
 * @property {number} refused
 * @property {{code: string, detail: string}[]} reasons
 * @property {{code: string, detail: string}[]} [warnings]
 */

// A bulk change would reject these SKUs too.
const CODES_OF_SKUS_WITHOUT_STOCK = ['sku-untracked', 'sku-has-components'];

const hasNoStock = (/** @type {{code: string}} */ {code}) => CODES_OF_SKUS_WITHOUT_STOCK.includes(code);

/**
 * @param {Delivery} delivery
 * @param {Record<string, string>} parameters
 * @returns {Promise<ImportSummary>}
 */
function send({skus, quantity, reference, happened_at: happenedAt}, parameters) {
  const query = new URLSearchParams({delivery: reference, ...happenedAt && {happened_at: happenedAt}, ...parameters});
  const body = new Blob(skus.map((sku) => `${JSON.stringify({sku, on_hand: quantity})}\n`));
  return json('POST', `v1/skus/import?${query}`, {body, headers: {'Content-Type': 'application/x-ndjson', Accept: 'application/json'}});
}

// confirmRepeat asks about a known reference, which may also be a reason such as "found". It throws an AbortError if the
// user cancels.
function confirmRepeat(/** @type {Delivery} */ {skus, reference}) {
  const subject = skus.length === 1 ? skus[0] : 'At least one of these SKUs';
  return awaitChoice((resolve) => ask({
    title: `Add “${reference}” again?`,
    fields: [el('p.notice.warning', {}, `${subject} was already restocked under this reference. If this is the same delivery, click “Cancel”.`)],
    send: 'Add anyway',
    danger: true,
    done: () => resolve(''),
  }));
}

/**
 * importDelivery records a delivery, and returns its result in the form of a bulk change. It returns null if the caller
 * must send a bulk change instead, because the user wants to repeat a reference, or an import would not do the same.
 * @param {Delivery} delivery
 */
export async function importDelivery(delivery) {
  const preview = await send(delivery, {dry_run: '1'});
  if (preview.same > 0 || preview.reasons.some(({code}) => code === 'idempotency-key-reused')) {
    await confirmRepeat(delivery);
    return null;
  }
  // An import would create a SKU that has just been deleted, and skips or rejects some unusual names.
  if (preview.created > 0 || preview.changed === 0 || !preview.reasons.every(hasNoStock)) return null;
  const {id, changed, same, refused, reasons, warnings = []} = await send(delivery, {plan: preview.plan});
  const detailOf = (/** @type {string} */ wanted) => warnings.find(({code}) => code === wanted)?.detail;
  return {
    id,
    total: delivery.skus.length,
    skus: delivery.skus,
    changed,
    same,
    refused,
    reasons,
    note: detailOf('waitlist-served-first'),
    warning: detailOf('untimed-count'),
  };
}
