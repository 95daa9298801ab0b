// @ts-check
// A restock from the dialog that has a reference. Only an import remembers its reference, so such a restock is sent as an
// import. The dialog and a file then recognize each other's delivery notes.
import {awaitChoice} from './opening.js';
import {ask, el, joinWithAnd, lines, request, units} from './ui.js';

/** @typedef {{skus: string[], quantity: number, reference: string, happened_at?: string}} Delivery */
/** @typedef {{sku: string, outcome: string, problem?: {code: string, detail: string}, warning?: {code: string}}} Row */
/**
 * @typedef {object} ImportSummary
 * @property {string} [id]
 * @property {string} plan
 * @property {number} changed
 * @property {number} refused
 * @property {{detail: string}[]} reasons
 * @property {{code: string, detail: string}[]} [warnings]
 */

const MAX_NAMED_SKUS = 10;

const isKnown = (/** @type {Row} */ row) => row.outcome === 'same' || row.problem?.code === 'idempotency-key-reused';
const isImportable = (/** @type {Row} */ row) => row.outcome === 'changed';
const hasNoStock = (/** @type {Row} */ row) => ['sku-untracked', 'sku-has-components'].includes(row.problem?.code ?? '');
const namesOf = (/** @type {Row[]} */ rows) => rows.map(({sku}) => sku);

/**
 * send posts a delivery as an import. accept chooses between a summary and a result for each row.
 * @param {Delivery} delivery
 * @param {Record<string, string>} parameters
 * @param {string} accept
 */
function send({skus, quantity, reference, happened_at: happenedAt}, parameters, accept = 'application/json') {
  const query = new URLSearchParams({delivery: reference, ...happenedAt && {happened_at: happenedAt}, ...parameters});
  const body = new Blob(skus.map((sku) => `${JSON.stringify({sku, on_hand: quantity})}\n`));
  const options = {body, headers: {'Content-Type': 'application/x-ndjson', Accept: accept}};
  return request('POST', `v1/skus/import?${query}`, options);
}

// previewRows returns what an import would do with each SKU.
async function previewRows(/** @type {Delivery} */ delivery) {
  /** @type {Row[]} */
  const rows = [];
  for await (const row of lines(await send(delivery, {dry_run: '1'}, 'application/x-ndjson'))) {
    rows.push({...row, sku: delivery.skus[rows.length]}); // An import may spell an unusual name differently.
  }
  if (rows.length !== delivery.skus.length) throw new Error('Nothing was changed, because the reference could not be checked. Try again.');
  return rows;
}

/**
 * askAboutRepeat returns whether to restock the SKUs that know the reference, which may also be a reason such as "found".
 * It throws an AbortError if the user cancels.
 * @param {string} reference
 * @param {string[]} known
 * @param {number} otherCount
 */
async function askAboutRepeat(reference, known, otherCount) {
  const subject = known.length > MAX_NAMED_SKUS ? units(known.length, 'SKU') : joinWithAnd(known);
  const warning = `${subject} ${known.length === 1 ? 'was' : 'were'} already restocked under this reference.`;
  const answer = await awaitChoice((resolve) => {
    const addAnyway = () => resolve('anyway');
    const buttons = otherCount === 0
      ? {send: 'Add anyway', danger: true, done: addAnyway}
      : {send: `Add only to ${units(otherCount, 'other SKU')}`, done: () => resolve(''), alternative: {label: 'Add anyway', choose: addAnyway}};
    return ask({title: `Add “${reference}” again?`, fields: [el('p.notice.warning', {}, `${warning} Add the units again only for another delivery.`)], ...buttons});
  });
  return answer === 'anyway';
}

/**
 * runImport imports a delivery, and returns its result in the form of a bulk change.
 * @param {Delivery} delivery
 * @param {Row[]} withoutStock are the rows of further SKUs, which the result lists as rejected.
 */
async function runImport(delivery, withoutStock) {
  /** @type {ImportSummary} */
  const {plan} = await (await send(delivery, {dry_run: '1'})).json();
  /** @type {ImportSummary} */
  const {id, changed, refused, reasons, warnings = []} = await (await send(delivery, {plan})).json();
  if (refused > 0) throw new Error(`${units(refused, 'SKU')} could not be restocked. ${reasons[0]?.detail} Click “Update stock” again to finish.`);
  const rejected = withoutStock.map(({sku, problem}) => ({sku, detail: problem?.detail}));
  return {
    id,
    total: delivery.skus.length + rejected.length,
    skus: delivery.skus,
    changed,
    refused: rejected.length,
    rejected,
    reasons: rejected.slice(0, 1),
    note: warnings.find(({code}) => code === 'waitlist-served-first')?.detail,
  };
}

/**
 * importDelivery records a delivery, and returns its result, if any. It also returns the remaining SKUs, which need a bulk
 * change. Those are the SKUs whose reference the user wants to repeat, and those that an import would treat differently,
 * such as a SKU that has just been deleted.
 * @param {Delivery} delivery
 */
export async function importDelivery(delivery) {
  const rows = await previewRows(delivery);
  const known = namesOf(rows.filter(isKnown));
  const importable = namesOf(rows.filter(isImportable));
  const repeats = known.length > 0 && await askAboutRepeat(delivery.reference, known, importable.length);
  const others = rows.filter((row) => !isImportable(row) && (repeats || !isKnown(row)));
  if (importable.length === 0) return {remaining: namesOf(others)};
  const result = await runImport({...delivery, skus: importable}, others.filter(hasNoStock));
  const countWarnings = (/** @type {string} */ code) => rows.filter((row) => isImportable(row) && row.warning?.code === code).length;
  const counts = {included_in_count: countWarnings('included-in-count'), untimed_counts: countWarnings('untimed-count')};
  return {result: {...result, ...counts}, remaining: namesOf(others.filter((row) => !hasNoStock(row)))};
}
