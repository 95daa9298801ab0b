// @ts-check
// A restock from the dialog that has a reference. Only an import remembers its reference, so such a restock is sent as an
// import. The dialog and a file then recognize each other's delivery notes.
import {awaitChoice, confirmCheck} from './opening.js';
import {ask, el, joinWithAnd, json, lines, request, units} from './ui.js';

/** @typedef {{skus: string[], quantity: number, reference: string, happened_at?: string, allow?: string}} Delivery */
/** @typedef {{sku: string, outcome: string, problem?: {code: string, detail: string, objections?: {code: string, detail: string}[]}, warning?: {code: string}}} Row */
/**
 * @typedef {object} ImportSummary
 * @property {string} [id]
 * @property {string} plan
 * @property {number} changed
 * @property {number} refused
 * @property {{detail: string}[]} reasons
 * @property {{code: string, detail: string}[]} [warnings]
 * @property {SideEffects} [side_effects]
 */
/** @typedef {import('./restock-review.js').SideEffects} SideEffects */
/** @typedef {(effects: SideEffects | undefined) => Promise<void>} Confirm */

const MAX_NAMED_SKUS = 10;
const PAGE_SIZE = '1000';

const isKnown = (/** @type {Row} */ row) => row.outcome === 'same' || row.problem?.code === 'idempotency-key-reused';
const isImportable = (/** @type {Row} */ row) => row.outcome === 'changed';
const hasNoStock = (/** @type {Row} */ row) => ['sku-untracked', 'sku-has-components'].includes(row.problem?.code ?? '');
const namesOf = (/** @type {Row[]} */ rows) => rows.map(({sku}) => sku);

/**
 * listSelection returns the names of the SKUs that a bulk request would select.
 * @param {{skus?: string[], all?: boolean, without?: string[], expect?: number}} selection Its other fields are a search.
 * @returns {Promise<string[]>}
 */
export async function listSelection({skus, all: _all, without = [], expect, ...search}) {
  if (skus) return skus;
  const excluded = new Set(without);
  const names = [];
  let cursor = '';
  do {
    const query = new URLSearchParams({...search, limit: PAGE_SIZE, ...cursor && {cursor}});
    /** @type {{data: {sku: string}[], next_cursor: string | null}} */
    const page = await json('GET', `v1/skus?${query}`);
    names.push(...page.data.map(({sku}) => sku).filter((sku) => !excluded.has(sku)));
    cursor = page.next_cursor ?? '';
  } while (cursor);
  if (expect !== undefined && names.length !== expect) {
    throw new Error(`Nothing was changed, because the selection now has ${units(names.length, 'SKU')} instead of ${expect}. Select the SKUs again.`);
  }
  return names;
}

/**
 * send posts a delivery as an import. accept chooses between a summary and a result for each row.
 * @param {Delivery} delivery
 * @param {Record<string, string>} parameters
 * @param {string} accept
 */
function send({skus, quantity, reference, happened_at: happenedAt, allow}, parameters, accept = 'application/json') {
  const query = new URLSearchParams({delivery: reference, ...happenedAt && {happened_at: happenedAt}, ...allow && {allow}, ...parameters});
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

// askAboutCounts returns the parameter "allow" for the SKUs whose stock may already include the delivery, or '' if there are none.
function askAboutCounts(/** @type {Row[]} */ rows) {
  const objected = rows.filter((row) => row.problem?.code === 'may-be-counted');
  const [first] = objected[0]?.problem?.objections ?? [];
  const others = objected.length > 1 ? ` The same applies to ${units(objected.length - 1, 'other SKU')}.` : '';
  return confirmCheck({objections: first ? [{code: first.code, detail: first.detail + others}] : []});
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
 * @param {Confirm} confirm
 */
async function runImport(delivery, withoutStock, confirm) {
  /** @type {ImportSummary} */
  const {plan, side_effects: effects} = await (await send(delivery, {dry_run: '1'})).json();
  await confirm(effects);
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
 * @param {Delivery} entered
 * @param {Confirm} confirm gets the side effects just before the import.
 */
export async function importDelivery(entered, confirm) {
  let rows = await previewRows(entered);
  const delivery = {...entered, allow: await askAboutCounts(rows)};
  if (delivery.allow) rows = await previewRows(delivery);
  const known = namesOf(rows.filter(isKnown));
  const importable = namesOf(rows.filter(isImportable));
  const repeats = known.length > 0 && await askAboutRepeat(delivery.reference, known, importable.length);
  const others = rows.filter((row) => !isImportable(row) && (repeats || !isKnown(row)));
  if (importable.length === 0) return {remaining: namesOf(others)};
  const result = await runImport({...delivery, skus: importable}, others.filter(hasNoStock), confirm);
  const included = rows.filter((row) => isImportable(row) && row.warning?.code === 'included-in-count').length;
  return {result: {...result, included_in_count: included}, remaining: namesOf(others.filter((row) => !hasNoStock(row)))};
}
