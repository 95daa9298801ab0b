// @ts-check
// The requests that prepare the next drop of a product. The first one closes the sale until the new start, and each further
// one is sent only after the earlier ones have succeeded. A failure therefore puts no unit on sale early.
import {describeIncluded} from './movement-time.js';
import {withAllow} from './objections.js';
import {confirmApartFromWaitlist} from './old-waitlist.js';
import {confirmCheck} from './opening.js';
import {confirmUnchecked, preorderLimits} from './restock-review.js';
import {checkSchedule} from './sale-end.js';
import {readServerTime} from './server-clock.js';
import {json, newKey, skuPath, when} from './ui.js';

/** @typedef {import('./limit-group.js').Member & {components?: object[]}} SKU */
/**
 * @typedef {object} Drop
 * @property {{sale_starts_at: string, sale_ends_at: string | null, draw_seconds: number | null}} rules
 * @property {boolean} resetsLimits
 * @property {boolean} clearsWaitlists
 * @property {{skus: string[], delta: number, happened_at?: string}[]} restocks
 */

// MIN_LEAD_MS is the least time until the start at which a step may begin. A reset after the start would let a buyer exceed the limit.
const MIN_LEAD_MS = 60_000;

async function requireLead(/** @type {Drop} */ {rules}) {
  if (Date.parse(rules.sale_starts_at) - await readServerTime() >= MIN_LEAD_MS) return;
  throw new Error('The start must be at least a minute from now. Enter a later time.');
}

// send sends one step, and throws unless it is in effect for all SKUs in all shards.
async function send(/** @type {string} */ method, /** @type {string} */ path, /** @type {string} */ key, /** @type {object | undefined} */ body) {
  const result = await json(method, path, {body, headers: {'Idempotency-Key': key}});
  if (result.refused > 0) throw new Error(`${result.reasons[0].sku}: ${result.reasons[0].detail}`);
  if (result.pending_shards) throw Object.assign(new Error('Part of the cluster has not applied the change yet.'), {isPending: true});
}

// causeOf omits the usual advice to check an unknown outcome, because a retry of the steps is safe.
const causeOf = (/** @type {Error & {isOutcomeUnknown?: boolean}} */ error) =>
  (error.isOutcomeUnknown ? 'Stockade’s response did not arrive in time, so that step may or may not have been applied.' : error.message);

// oneSKUPerLimit returns the SKUs whose reset covers all per-buyer limits. One reset covers a whole limit group.
function oneSKUPerLimit(/** @type {SKU[]} */ skus) {
  const limited = skus.filter((sku) => sku.max_per_buyer);
  return limited.filter((sku) => !sku.limit_group || sku === limited.find((other) => other.limit_group === sku.limit_group));
}

// dropSteps returns the steps of one dialog. They keep their idempotency keys, so that a retry repeats no reset and no restock.
export function dropSteps(/** @type {SKU[]} */ skus) {
  const names = skus.map(({sku}) => sku);
  const limits = preorderLimits();
  /** @type {Map<string, string>} */
  const keys = new Map();
  /** @type {string | undefined} */
  let allowedForRestocks; // It is set once the restocks can no longer change.
  let includedInCount = 0;

  function keyOf(/** @type {string} */ step) {
    const key = keys.get(step) ?? newKey();
    keys.set(step, key);
    return key;
  }

  // The dialog has its own option for the waitlists. They are cleared after the sale has closed, so that nobody can join again.
  const confirmSchedule = async (/** @type {Drop} */ {rules}) => confirmApartFromWaitlist(await checkSchedule({skus: names, rules}));

  async function confirmRestocks(/** @type {Drop} */ {restocks}) {
    const dryRuns = await Promise.all(restocks.map((body) => json('POST', 'v1/bulk?dry_run=true', {body, headers: {'Idempotency-Key': newKey()}})));
    const allowed = await confirmCheck({objections: dryRuns.flatMap(({objections = []}) => objections)});
    includedInCount = dryRuns.reduce((sum, dryRun) => sum + (dryRun.included_in_count ?? 0), 0);
    if (dryRuns.some(({unchecked}) => unchecked)) await confirmUnchecked();
    await limits.choose({reopened_preorders: dryRuns.flatMap(({side_effects: effects}) => effects?.reopened_preorders ?? [])});
    return allowed;
  }

  // schedule sets the start on every attempt, in case someone has changed it. Only a replay waits for the pending shards again.
  async function schedule(/** @type {Drop} */ {rules}, /** @type {string} */ allow) {
    const step = JSON.stringify(rules);
    await send('POST', withAllow('v1/bulk', allow), keyOf(step), {skus: names, rules}).catch((error) => {
      if (!error.isPending) keys.delete(step);
      throw error;
    });
    keys.delete(step);
  }

  // stepsAfterSchedule returns the remaining steps, each with the words for its failure.
  function stepsAfterSchedule(/** @type {Drop} */ drop, /** @type {string} */ allow) {
    const remove = (/** @type {string} */ path) => () => send('DELETE', path, keyOf(path), undefined);
    const cleared = drop.clearsWaitlists ? skus.filter((sku) => !sku.components) : [];
    const reset = drop.resetsLimits ? oneSKUPerLimit(skus) : [];
    const restocks = drop.restocks.map((body) => async () => {
      allowedForRestocks = allow;
      await limits.apply();
      await send('POST', withAllow('v1/bulk', allow), keyOf(`restock ${body.delta}`), body);
    });
    return [
      ...cleared.map(({sku}) => ({name: `Clearing the waitlist of ${sku}`, run: remove(skuPath(sku, '/waitlist'))})),
      ...reset.map(({sku}) => ({name: 'Resetting the limits', run: remove(skuPath(sku, '/buyers'))})),
      ...restocks.map((run) => ({name: 'Adding the units', run})),
    ];
  }

  return {
    // hasRestocked reports whether units may have been added. A retry must then have the same restocks.
    hasRestocked: () => allowedForRestocks !== undefined,
    describeLimits: limits.describe,
    describeIncluded: () => describeIncluded({included_in_count: includedInCount}),

    /**
     * run asks all questions, and then sends the steps.
     * @param {Drop} drop
     * @param {string} retryAdvice ends the message about a failed step.
     */
    async run(drop, retryAdvice) {
      await requireLead(drop);
      const allowedForSchedule = await confirmSchedule(drop);
      const allow = allowedForRestocks ?? await confirmRestocks(drop);
      await requireLead(drop);
      await schedule(drop, allowedForSchedule).catch((error) => {
        throw new Error(`Setting the start did not finish, so the later steps were not sent. ${causeOf(error)} ${retryAdvice}`);
      });
      for (const {name, run} of stepsAfterSchedule(drop, allow)) {
        await requireLead(drop).then(run).catch((error) => {
          throw new Error(`The sale is closed until ${when(drop.rules.sale_starts_at)}. ${name} did not finish. ${causeOf(error)} ${retryAdvice}`);
        });
      }
    },
  };
}
