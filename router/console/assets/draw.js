// The draw of a SKU, in which the sale opens for each buyer at a random turn.
import {POLICY_FIELDS} from './policy-fields.js';
import {serverNow} from './server-clock.js';
import {field, units} from './ui.js';

/** @typedef {{sale_starts_at?: string, draw_seconds?: number}} SKU */

const DRAW_FIELD = POLICY_FIELDS.find((f) => f.name === 'draw_seconds');

// drawEnd returns the time of the last turn in milliseconds, or 0 if the SKU has no draw.
export function drawEnd(/** @type {SKU} */ sku) {
  return sku.draw_seconds ? Date.parse(sku.sale_starts_at) + 1000 * sku.draw_seconds : 0;
}

// lastTurn is like drawEnd, but returns the end of the sale if that is earlier.
export function lastTurn(/** @type {SKU & {sale_ends_at?: string}} */ sku) {
  return Math.min(drawEnd(sku), Date.parse(sku.sale_ends_at) || Infinity);
}

export const PAUSE_DURING_DRAW = 'A draw is running, and its turns keep passing during a pause. When you resume, you can start a new draw.';

// isDrawing reports whether the draw of a SKU has started, and still has turns to come.
export const isDrawing = (/** @type {SKU} */ sku) => Date.parse(sku.sale_starts_at) <= serverNow() && serverNow() < lastTurn(sku);

/**
 * drawField returns a dialog's input "draw_seconds".
 * @param {{seconds?: number, forSeveralSKUs?: boolean}} options
 * @returns {HTMLElement}
 */
export function drawField({seconds = 0, forSeveralSKUs = false} = {}) {
  const usage = forSeveralSKUs ? 'Leave empty to keep each SKU’s own setting, or enter 0 for no draw.' : 'Leave empty for no draw.';
  const input = {name: DRAW_FIELD.name, type: 'number', min: 0, value: seconds || ''};
  return field(DRAW_FIELD.inputLabel, input, `${DRAW_FIELD.hint} ${usage}`);
}

/**
 * drawChange converts the values of a dialog to the rules of a bulk change, and to the end of its success message.
 * @param {{draw_seconds?: string, none?: string}} values none is set if the start is removed, which a draw needs.
 * @param {SKU | undefined} sku is the SKU whose setting the dialog has shown, if there is only one.
 * @returns {{rules: {draw_seconds?: number | null}, suffix: string}}
 */
export function drawChange({draw_seconds: text, none}, sku) {
  if (text === undefined) return {rules: {}, suffix: ''};
  if (none) return {rules: {draw_seconds: null}, suffix: ''};
  if (text === '' && !sku?.draw_seconds) return {rules: {}, suffix: ''};
  const seconds = Number(text);
  if (seconds === 0) return {rules: {draw_seconds: null}, suffix: ', without a draw'};
  const rules = seconds === sku?.draw_seconds ? {} : {draw_seconds: seconds};
  return {rules, suffix: `, with a draw of ${units(seconds, 'second')}`};
}
