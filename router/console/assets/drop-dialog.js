// @ts-check
// The dialog "Next drop", which takes the start, the draw and the new stock of a product.
import {drawField} from './draw.js';
import {dropSteps} from './drop-steps.js';
import {readGroup} from './limit-group.js';
import {movementTimeQuestion} from './movement-time.js';
import {awaitChoice, openingNotice} from './opening.js';
import {POLICY_LABELS} from './policy-fields.js';
import {nameOfGroup} from './product-name.js';
import {askWhetherToWait, nameSKUs} from './restock-review.js';
import {inputTime} from './sale-end.js';
import {inSizeOrder} from './size-order.js';
import {ask, count, el, field, isTracked, json, say, skuPath, units, when} from './ui.js';

/** @typedef {import('./drop-steps.js').SKU} SKU */
/** @typedef {import('./drop-steps.js').Drop} Drop */

export const MAX_DROP_SKUS = 100;
const SEND = 'Schedule drop';

function requireFewSKUs(/** @type {number} */ skus) {
  if (skus > MAX_DROP_SKUS) throw new Error(`A drop can have up to ${MAX_DROP_SKUS} SKUs, including all SKUs of its limit groups. Use “Set start” instead.`);
}

/**
 * readProduct returns the given SKUs and all others of their limit groups. A reset covers a whole group, so a size that
 * stayed on sale could be bought beyond the limit.
 * @param {string[]} names
 * @returns {Promise<SKU[]>}
 */
async function readProduct(names) {
  const readAll = (/** @type {string[]} */ skus) => Promise.all(skus.map((sku) => json('GET', skuPath(sku, '?consistency=strong'))));
  requireFewSKUs(names.length);
  /** @type {SKU[]} */
  const named = await readAll(names);
  const others = [];
  for (const name of new Set(named.flatMap((sku) => sku.limit_group || []))) {
    const group = await readGroup(name);
    if (!group) throw new Error(`The SKUs of the limit group ${name} could not be read. If your token has a SKU prefix, use one without.`);
    others.push(...group.data.map(({sku}) => sku).filter((sku) => !names.includes(sku)));
  }
  requireFewSKUs(names.length + others.length);
  return inSizeOrder([...named, ...await readAll(others)]);
}

function nameOfProduct(/** @type {SKU[]} */ skus) {
  if (skus.length === 1) return nameSKUs(skus.map(({sku}) => sku));
  const group = skus[0]?.limit_group;
  return group && skus.every((other) => other.limit_group === group) ? nameOfGroup(group, skus) : units(skus.length, 'SKU');
}

// stockFields returns an input for the new units of each SKU that has its own stock.
function stockFields(/** @type {SKU[]} */ skus) {
  const stocked = skus.filter((sku) => isTracked(sku) && !sku.components);
  const fields = stocked.map(({sku, available}) => field(sku, {type: 'number', min: 0, max: 1e9, 'data-sku': sku}, `${count(available)} left`));
  const element = el('fieldset.drop-stock', {hidden: fields.length === 0}, el('legend', {}, 'Units to add'), el('div', {}, ...fields));

  // restocks returns one bulk change for each quantity.
  function restocks() {
    const deltas = fields.map(({control}) => Number(control.value));
    const skusWith = (/** @type {number} */ delta) => stocked.filter((_, i) => deltas[i] === delta).map(({sku}) => sku);
    return [...new Set(deltas)].filter(Boolean).map((delta) => ({skus: skusWith(delta), delta}));
  }
  return {element, restocks};
}

const option = (/** @type {string} */ name, /** @type {string} */ label, /** @type {string} */ explanation) =>
  el('label.option', {}, el('input', {name, type: 'checkbox', checked: true}), ` ${label}`, el('small.note', {}, explanation));

// describePaused returns the sentence about the SKUs that a start does not put on sale, or '' if there are none.
export function describePaused(/** @type {{sku: string, paused?: boolean}[]} */ skus) {
  const paused = skus.filter((sku) => sku.paused).map(({sku}) => sku);
  if (paused.length === 0) return '';
  return `${nameSKUs(paused)} ${paused.length === 1 ? 'is' : 'are'} still paused, and will not go on sale until you click “Resume”.`;
}

function describeDrop(/** @type {SKU[]} */ skus, /** @type {Drop} */ {rules, restocks, resetsLimits, clearsWaitlists}, /** @type {boolean} */ arrivedEarlier) {
  const draw = rules.draw_seconds ? `with a draw of ${units(rules.draw_seconds, 'second')}` : 'without a draw';
  const added = restocks.reduce((sum, restock) => sum + restock.delta * restock.skus.length, 0);
  return [
    `The next drop of ${nameOfProduct(skus)} starts ${when(rules.sale_starts_at)}, ${draw}.`,
    added && `${arrivedEarlier ? 'Recorded' : 'Added'} ${units(added)}.`,
    resetsLimits && 'All buyers’ limits were reset.',
    clearsWaitlists && 'The waitlists are empty.',
  ].filter(Boolean).join(' ');
}

/**
 * askForNextDrop opens the dialog, and resolves when the drop is scheduled. It throws an AbortError if the user cancels.
 * @param {string[]} names
 * @param {{asksForStock?: boolean, rules?: Partial<Drop['rules']>}} [options] A caller that has its own restock sets asksForStock to false.
 *   rules has the dialog's initial values.
 */
export async function askForNextDrop(names, {asksForStock = true, rules: initial = {}} = {}) {
  const skus = await readProduct(names);
  const {draw_seconds: drawSeconds = Math.max(...skus.map((sku) => sku.draw_seconds ?? 0))} = initial;
  const steps = dropSteps(skus);
  const stock = stockFields(asksForStock ? skus : []);
  const arrival = movementTimeQuestion('When did the new units arrive?');
  arrival.show(false);
  const zone = Intl.DateTimeFormat().resolvedOptions().timeZone;
  const waiting = skus.reduce((sum, sku) => sum + (sku.waiting ?? 0), 0);
  const paused = describePaused(skus);
  /** @type {HTMLDialogElement} */
  let dialog;

  // setRunning locks the quantities and “Cancel”, neither of which affects steps that are being sent.
  function setRunning(/** @type {boolean} */ isRunning) {
    stock.element.disabled = isRunning || steps.hasRestocked();
    arrival.element.disabled = stock.element.disabled || arrival.element.hidden;
    dialog.querySelector('.actions > :last-child')?.toggleAttribute('disabled', isRunning);
    dialog.oncancel = (event) => {
      if (isRunning) event.preventDefault();
    };
  }

  // readRestocks returns the bulk changes for the new units. It asks when those arrived only if a SKU was counted recently.
  async function readRestocks() {
    const restocks = stock.restocks();
    if (!steps.hasRestocked()) {
      if (restocks.length > 0) await arrival.checkCounts({skus: restocks.flatMap((restock) => restock.skus)});
      arrival.show(restocks.length > 0 && arrival.isRequired());
    }
    const movement = arrival.element.hidden ? {} : arrival.answer('restock');
    if (typeof movement === 'string') throw new Error(movement);
    return restocks.map((restock) => ({...restock, ...movement}));
  }

  async function schedule(/** @type {{start: string, end: string, draw_seconds: string, reset?: string, clear?: string}} */ values) {
    const rules = {
      sale_starts_at: new Date(values.start).toISOString(),
      sale_ends_at: values.end ? new Date(values.end).toISOString() : null,
      draw_seconds: Number(values.draw_seconds) || null,
    };
    setRunning(true);
    try {
      const drop = {rules, restocks: await readRestocks(), resetsLimits: Boolean(values.reset), clearsWaitlists: Boolean(values.clear)};
      await steps.run(drop, `Click “${SEND}” again to finish.`);
      const sentences = [describeDrop(skus, drop, arrival.hasDate()), steps.describeIncluded(), steps.describeLimits(), paused];
      say(sentences.filter(Boolean).join(' '), Boolean(paused));
    } catch (error) {
      if (dialog.open) throw error;
      // A browser closes the dialog at the second Escape.
      throw new Error(`The next drop of ${nameOfProduct(skus)} is incomplete. Check its start and its stock.`, {cause: error});
    } finally {
      setRunning(false);
      dispatchEvent(new Event('changed'));
    }
  }

  await awaitChoice((resolve) => {
    dialog = ask({
      title: `Next drop of ${nameOfProduct(skus)}`,
      text: `The sale of ${nameSKUs(skus.map(({sku}) => sku))} closes now, and opens again at the start.`,
      fields: [
        paused ? openingNotice(paused) : null,
        el('div.pairs', {},
          field(`Start (${zone})`, {name: 'start', type: 'datetime-local', required: true, value: inputTime(initial.sale_starts_at)}),
          field(`${POLICY_LABELS.sale_ends_at} (optional)`, {name: 'end', type: 'datetime-local', value: inputTime(initial.sale_ends_at)}),
          drawField({seconds: drawSeconds ?? 0})),
        stock.element,
        arrival.element,
        skus.some((sku) => sku.max_per_buyer) ? option('reset', 'Reset all buyers’ limits', 'Earlier orders stop counting. This can’t be undone.') : null,
        option('clear', `Clear the waitlists (${count(waiting)} waiting)`, 'Otherwise, those buyers are served before the draw. This can’t be undone.'),
      ],
      send: SEND,
      done: (values) => schedule(values).then(resolve),
    });
    return dialog;
  });
}

/**
 * confirmSideEffects must precede a restock. It asks about each side effect of the dry run, and applies the answers.
 * @param {import('./restock-review.js').SideEffects | undefined} effects
 * @param {ReturnType<typeof import('./restock-review.js').preorderLimits>} limits
 */
export async function confirmSideEffects(effects, limits) {
  const soldOut = effects?.sold_out_draws;
  if (soldOut && await askWhetherToWait(soldOut)) await askForNextDrop(soldOut, {asksForStock: false});
  await limits.choose(effects);
  await limits.apply();
  if (limits.isChanged()) say(limits.describe()); // The restock may still fail.
}
