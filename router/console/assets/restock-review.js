// @ts-check
// The questions before a restock whose dry run has side effects: the units go on sale after a draw, or reopen pre-orders.
// If the user cancels, the functions here throw an AbortError.
import {awaitChoice, confirmRisk, openingNotice} from './opening.js';
import {compareSizes} from './size-order.js';
import {ask, count, el, joinWithAnd, json, newKey, units} from './ui.js';

/** @typedef {{sku: string, backorder_limit: number, units: number}} ReopenedPreorders */
/** @typedef {{sold_out_draws?: string[], reopened_preorders?: ReopenedPreorders[]}} SideEffects */

const MAX_NAMED_SKUS = 10;

// nameSKUs lists a few SKUs in a sentence, or counts many.
export const nameSKUs = (/** @type {string[]} */ skus) =>
  (skus.length > MAX_NAMED_SKUS ? units(skus.length, 'SKU') : joinWithAnd(skus.toSorted(compareSizes)));

/**
 * askWhetherToWait returns whether the new units of SKUs that have sold out in a draw should wait for the next drop.
 * @param {string[]} skus
 * @returns {Promise<boolean>}
 */
export function askWhetherToWait(skus) {
  const warning = `${nameSKUs(skus)} ${skus.length === 1 ? 'was' : 'were'} sold in a draw. ` +
    'The new units that no waitlist takes would be sold without another draw, so the fastest buyers would get them.';
  return awaitChoice((resolve) => ask({
    title: 'Sell these units now?',
    fields: [openingNotice(warning)],
    send: 'Prepare next drop',
    done: () => resolve(true),
    alternative: {label: 'Sell now', choose: () => resolve(false)},
  }));
}

// confirmUnchecked asks before a restock whose dry run could not read every SKU.
export function confirmUnchecked() {
  return confirmRisk({title: 'Restock without a check?', label: 'Restock anyway'},
    ['Part of the cluster did not respond. The new units may go on sale without a draw, or make room for more pre-orders.']);
}

const lowerLimitOf = (/** @type {ReopenedPreorders} */ reopened) => reopened.backorder_limit - reopened.units;

/**
 * askWhetherToLower returns whether to lower the pre-order limits by the delivered units.
 * @param {ReopenedPreorders[]} reopened
 * @returns {Promise<boolean>}
 */
function askWhetherToLower(reopened) {
  const total = reopened.reduce((sum, sku) => sum + sku.units, 0);
  const limits = reopened.slice(0, MAX_NAMED_SKUS).map((sku) => `${sku.sku}: from ${count(sku.backorder_limit)} to ${count(lowerLimitOf(sku))}`);
  if (reopened.length > limits.length) limits.push(`and ${units(reopened.length - limits.length, 'other SKU')}`);
  return awaitChoice((resolve) => ask({
    title: 'Lower the pre-order limit?',
    fields: [
      openingNotice(`The pre-order limit has already offered ${units(total)} of this delivery for sale. Lower the limit, unless you expect further units.`),
      el('ul', {ariaLabel: 'New pre-order limits'}, ...limits.map((limit) => el('li', {}, limit))),
    ],
    send: 'Lower limit and restock',
    done: () => resolve(true),
    alternative: {label: 'Keep taking pre-orders', choose: () => resolve(false)},
  }));
}

// preorderLimits returns the pre-order limits of one delivery. A retry of the delivery lowers no limit twice.
export function preorderLimits() {
  /** @type {Map<string, {limit: number, isSent: boolean, isInEffect: boolean}>} */
  const lowered = new Map();

  async function setLimit(/** @type {number} */ limit, /** @type {string[]} */ skus) {
    const body = {skus, rules: {backorder_limit: limit}};
    const result = await json('POST', 'v1/bulk', {body, headers: {'Idempotency-Key': newKey()}});
    if (result.refused > 0) throw new Error(`The pre-order limit could not be lowered, so the restock has stopped. ${result.reasons[0].detail}`);
  }

  return {
    // isChanged reports whether a limit may have been lowered. The delivery must then keep its quantity.
    isChanged: () => [...lowered.values()].some(({isSent}) => isSent),

    // choose asks about the limits that an earlier attempt has not lowered. It changes nothing.
    async choose(/** @type {SideEffects | undefined} */ effects) {
      for (const [sku, {isSent}] of lowered) if (!isSent) lowered.delete(sku);
      const reopened = effects?.reopened_preorders?.filter(({sku}) => !lowered.has(sku)) ?? [];
      if (reopened.length === 0 || !await askWhetherToLower(reopened)) return;
      for (const sku of reopened) lowered.set(sku.sku, {limit: lowerLimitOf(sku), isSent: false, isInEffect: false});
    },

    // apply lowers the chosen limits. It must succeed before the restock, or buyers could pre-order in between.
    async apply() {
      const pending = [...lowered].filter(([, {isInEffect}]) => !isInEffect);
      for (const limit of new Set(pending.map(([, state]) => state.limit))) {
        const part = pending.filter(([, state]) => state.limit === limit);
        for (const [, state] of part) state.isSent = true;
        await setLimit(limit, part.map(([sku]) => sku));
        for (const [, state] of part) state.isInEffect = true;
      }
    },

    // describe returns the message about the lowered limits, or '' if there are none.
    describe() {
      const done = [...lowered].filter(([, {isInEffect}]) => isInEffect);
      const [first] = done;
      if (!first) return '';
      const limit = done.length === 1 ? ` to ${count(first[1].limit)}` : '';
      return `The pre-order limit of ${nameSKUs(done.map(([sku]) => sku))} was lowered${limit}. Undoing the delivery does not raise it again.`;
    },
  };
}
