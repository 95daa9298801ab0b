// The question before a change that admits buyers who are waiting for a sale or for their turn, that makes the SKUs
// of a limit group differ, or that schedules a start behind an old waitlist. The server decides which changes do.
// If the user cancels, the functions here throw an AbortError, which leaves an underlying form open.
import {readServerTime, serverNow} from './server-clock.js';
import {compareSizes} from './size-order.js';
import {ask, el, field, joinWithAnd, json, newKey, units, when} from './ui.js';

/** @typedef {{warning?: string, interrupted_draws?: string[], divergence?: string, old_waitlist?: string}} OpeningCheck */

// Waiting pages need some time to ask for their new turns.
const DEFAULT_MINUTES_UNTIL_NEW_DRAW = 2;
const MAX_MINUTES_UNTIL_NEW_DRAW = 24 * 60;
const MAX_NAMED_SKUS = 100;

/**
 * readCheck returns the server's check. A failed check becomes a warning, so that the user can still decide.
 * @param {Promise<OpeningCheck>} response
 * @returns {Promise<OpeningCheck>}
 */
async function readCheck(response) {
  try {
    return await response;
  } catch (error) {
    const status = error.problem?.status;
    // The change itself reports an invalid field.
    if (status === 400) return {};
    if (status === 401 || status === 403) throw error;
    return {warning: `Stockade could not check whether this change admits waiting buyers. ${error.message}`};
  }
}

/**
 * awaitChoice opens a dialog, and returns the suffix for the success message, which the dialog passes to resolve.
 * @param {(resolve: (suffix: string) => void) => HTMLDialogElement} open
 * @returns {Promise<string>}
 */
export function awaitChoice(open) {
  return new Promise((resolve, reject) => {
    open(resolve).addEventListener('close', () => reject(new DOMException('The change was canceled.', 'AbortError')));
  });
}

export const openingNotice = (/** @type {string} */ warning) => el('p.notice.warning', {}, warning);

// questionFor returns the title and the button for the most serious warning of a check.
function questionFor(/** @type {OpeningCheck} */ {warning, divergence}) {
  if (warning) return {title: 'Admit waiting buyers?', send: 'Admit buyers', danger: true};
  if (divergence) return {title: 'Let the SKUs of a limit group differ?', send: 'Change anyway'};
  return {title: 'Serve the old waitlist first?', send: 'Schedule anyway'};
}

// confirmWarnings asks whether to continue, if there are any warnings.
async function confirmWarnings(/** @type {OpeningCheck} */ check) {
  const warnings = [check.warning, check.divergence, check.old_waitlist].filter(Boolean);
  if (warnings.length === 0) return;
  await awaitChoice((resolve) => ask({...questionFor(check), fields: warnings.map(openingNotice), done: () => resolve('')}));
}

// checkNewDraw returns the server's check of a new draw.
function checkNewDraw(/** @type {string[]} */ skus) {
  const start = new Date(serverNow() + 60_000 * DEFAULT_MINUTES_UNTIL_NEW_DRAW).toISOString();
  return readCheck(json('POST', 'v1/bulk/check', {body: {skus, rules: {sale_starts_at: start}}}));
}

// scheduleNewDraw gives SKUs one new start, and returns it. It throws unless the start is in effect for all of them.
async function scheduleNewDraw(/** @type {string[]} */ skus, /** @type {number} */ minutes) {
  const start = new Date(await readServerTime() + 60_000 * minutes).toISOString();
  const body = {skus, rules: {sale_starts_at: start}};
  const result = await json('POST', 'v1/bulk', {body, headers: {'Idempotency-Key': newKey()}});
  if (result.refused > 0) {
    const reasons = result.reasons.map(({sku, detail}) => `${sku}: ${detail}`).join(' ');
    throw new Error(`Sales were not resumed, because ${units(result.refused, 'SKU')} could not get a new draw. ${reasons}`);
  }
  if (result.pending_shards) throw new Error('Sales were not resumed, because the new draw is not yet in effect everywhere. Try again.');
  return start;
}

// offerNewDraw asks how to resume, and schedules a new draw if the user wants one.
async function offerNewDraw(/** @type {OpeningCheck} */ {warning, interrupted_draws: skus}) {
  const {divergence, old_waitlist: oldWaitlist} = await checkNewDraw(skus);
  const delay = {name: 'minutes', type: 'number', required: true, min: 1, max: MAX_MINUTES_UNTIL_NEW_DRAW, value: DEFAULT_MINUTES_UNTIL_NEW_DRAW};
  return awaitChoice((resolve) => ask({
    title: 'Resume with a new draw?',
    fields: [
      openingNotice(warning),
      divergence ? openingNotice(divergence.replace('This change', 'A new draw')) : null,
      oldWaitlist ? openingNotice(oldWaitlist) : null,
      skus.length > 1 && skus.length <= MAX_NAMED_SKUS ? el('p.note', {}, `The new draw applies to ${joinWithAnd(skus.toSorted(compareSizes))}.`) : null,
      field('Minutes until the new draw starts', delay, 'Every buyer gets a new turn. Existing reservations are kept.'),
    ],
    send: 'Resume with a new draw',
    async done({minutes}) {
      const start = await scheduleNewDraw(skus, Number(minutes));
      resolve(`, with a new draw that starts ${when(start)}`);
    },
    alternative: {label: 'Resume without a new draw', choose: () => resolve('')},
  }));
}

// confirmCheck asks the question that a check needs. It returns the end of the change's success message.
async function confirmCheck(/** @type {Promise<OpeningCheck>} */ response, /** @type {boolean} */ resumes) {
  const check = await readCheck(response);
  if (resumes && check.interrupted_draws) return offerNewDraw(check);
  await confirmWarnings(check);
  return '';
}

// isChecked reports whether confirmChange shows the warnings of a change, so that its result need not repeat them.
export const isChecked = (/** @type {{paused?: boolean, rules?: object}} */ change) => change.paused === false || Boolean(change.rules);

// confirmChange must precede a change, which has the form of a bulk request. It returns the end of the success message.
export async function confirmChange(/** @type {{paused?: boolean, rules?: object}} */ change) {
  if (!isChecked(change)) return '';
  return await confirmCheck(json('POST', 'v1/bulk/check', {body: change}), change.paused === false);
}

// confirmResumingAllSales is confirmChange for the end of a stop of all sales.
export const confirmResumingAllSales = () => confirmCheck(json('GET', 'v1/cluster/resume-sales/check'), true);

// confirmImport must precede an import. It gets the summary of the dry run.
export function confirmImport(/** @type {{warnings?: {code: string, detail: string}[]}} */ {warnings = []}) {
  const detailOf = (/** @type {string} */ wanted) => warnings.find(({code}) => code === wanted)?.detail;
  return confirmWarnings({warning: detailOf('admits-waiting-buyers'), divergence: detailOf('limit-group-diverges'), old_waitlist: detailOf('old-waitlist')});
}
