// @ts-check
// A restock from the dialog that has the number of a delivery note. Such a restock is sent as an import, whose reference is the
// delivery's identity. The dialog, a file and a warehouse system then recognize each other's deliveries.
import {confirmCheck} from './opening.js';
import {nameSKUs} from './restock-review.js';
import {json, lines, request, units} from './ui.js';
import {hintsAt} from './wording.js';

/** @typedef {{skus: string[], quantity: number, note: string, allow?: string} & import('./movement-time.js').MovementTime} Delivery */
/** @typedef {{code: string, detail: string, objections?: {code: string, detail: string}[]} & import('./wording.js').Hinted} Problem */
/** @typedef {{sku: string, outcome: string, problem?: Problem, warning?: {code: string}}} Row */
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

const PAGE_SIZE = '1000';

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
function send({skus, quantity, note, ...rest}, parameters, accept = 'application/json') {
  const zone = Intl.DateTimeFormat().resolvedOptions().timeZone;
  const query = new URLSearchParams({delivery: note, time_zone: zone, ...rest, ...parameters});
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
  if (rows.length !== delivery.skus.length) throw new Error('Nothing was changed, because the delivery note could not be checked. Try again.');
  return rows;
}

// describeObjection returns the objection of the first row, for all rows that may already be counted.
function describeObjection(/** @type {Row[]} */ objected) {
  const others = objected.length > 1 ? ` The same applies to ${units(objected.length - 1, 'other SKU')}.` : '';
  return `${objected[0]?.problem?.objections?.[0]?.detail}${others}`;
}

/**
 * reviewDelivery returns the delivery with the user's overrides, and its rows. It throws if the user must answer or correct something.
 * @param {Delivery} delivery
 * @param {(detail: string) => string} askSameDay
 * @returns {Promise<{delivery: Delivery, rows: Row[]}>}
 */
async function reviewDelivery(delivery, askSameDay) {
  const rows = await previewRows(delivery);
  const conflicting = namesOf(rows.filter(({problem}) => problem?.code === 'idempotency-key-reused'));
  if (conflicting.length > 0) {
    throw new Error(`Nothing was changed, because the delivery note ${delivery.note} is already recorded for ${nameSKUs(conflicting)} with ` +
      'another quantity. To correct it, undo it in the audit log first. For another delivery, enter another number.');
  }
  const onDayOfCount = rows.filter(({problem}) => hintsAt(problem, 'same_day'));
  if (onDayOfCount.length > 0) throw new Error(askSameDay(describeObjection(onDayOfCount)));
  const code = 'may-be-counted';
  const objected = rows.filter(({problem}) => problem?.code === code);
  if (objected.length === 0 || delivery.allow) return {delivery, rows};
  const allow = await confirmCheck({objections: [{code, detail: describeObjection(objected)}]});
  return reviewDelivery({...delivery, allow}, askSameDay);
}

// rejectionOf says why a row is left out. An import would create a SKU that has just been deleted.
const rejectionOf = (/** @type {Row} */ {sku, problem}) => ({sku, detail: problem?.detail ?? `SKU ${sku} no longer exists.`});

/**
 * importDelivery records a delivery for the SKUs that have not received it yet, and returns the result in the form of a bulk change.
 * @param {Delivery} entered
 * @param {(detail: string) => string} askSameDay shows the question about a date, and returns the sentence that asks for its answer.
 * @param {(effects: SideEffects | undefined) => Promise<void>} confirm gets the side effects just before the import.
 */
export async function importDelivery(entered, askSameDay, confirm) {
  const {delivery: reviewed, rows} = await reviewDelivery(entered, askSameDay);
  const importable = rows.filter(({outcome}) => outcome === 'changed');
  const known = namesOf(rows.filter(({outcome}) => outcome === 'same'));
  const rejected = rows.filter(({outcome}) => outcome !== 'changed' && outcome !== 'same').map(rejectionOf);
  const alreadyRecorded = known.length > 0 ? `The delivery note ${entered.note} was already recorded for ${nameSKUs(known)}.` : '';
  if (importable.length === 0) throw new Error(`Nothing was changed. ${alreadyRecorded || rejected[0]?.detail || 'No SKUs are selected.'}`);
  const delivery = {...reviewed, skus: namesOf(importable)};
  /** @type {ImportSummary} */
  const {plan, side_effects: effects} = await (await send(delivery, {dry_run: '1'})).json();
  await confirm(effects);
  /** @type {ImportSummary} */
  const {id, changed, refused, reasons, warnings = []} = await (await send(delivery, {plan})).json();
  if (refused > 0) throw new Error(`${units(refused, 'SKU')} could not be restocked. ${reasons[0]?.detail} Click “Update stock” again to finish.`);
  return {
    id,
    total: importable.length + rejected.length,
    skus: delivery.skus,
    changed,
    refused: rejected.length,
    rejected,
    reasons: rejected.slice(0, 1),
    included_in_count: importable.filter(({warning}) => warning?.code === 'included-in-count').length,
    note: [alreadyRecorded, warnings.find(({code}) => code === 'waitlist-served-first')?.detail].filter(Boolean).join(' '),
  };
}
