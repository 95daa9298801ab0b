// The display and the form of a SKU's policy, which are built from the generated list of its fields.
import {drawEnd} from './draw.js';
import {POLICY_FIELDS} from './policy-fields.js';
import {NOT_TRACKED, count, duration, el, field, isTracked, local, when} from './ui.js';

/** @typedef {import('./policy-fields.js').PolicyField} PolicyField */
/** @typedef {Record<string, any>} SKU */

// fieldsOf returns the fields that a SKU can have.
function fieldsOf(/** @type {SKU} */ sku) {
  if (sku.components) return POLICY_FIELDS.filter((f) => !f.scope);
  return POLICY_FIELDS.filter((f) => f.scope !== 'own-stock' || isTracked(sku));
}

// formatPolicyValue returns the text for a field's value.
export function formatPolicyValue(/** @type {PolicyField} */ f, /** @type {any} */ value) {
  if (f.kind === 'limit' && !value) return 'No limit';
  if (f.kind === 'boolean') return value ? 'Yes' : 'No';
  if (value === null) return 'none';
  if (f.kind === 'time') return when(value);
  return typeof value === 'number' ? count(value) : (f.choices?.[value] ?? value);
}

// rulesInWords says what a merge patch of a policy sets.
export function rulesInWords(/** @type {Record<string, unknown>} */ patch = {}) {
  return Object.entries(patch).map(([key, value]) => {
    if (key === 'metadata') return value?.name ? `Name: ${value.name}` : 'Metadata';
    if (key === 'tracked') return value === false ? NOT_TRACKED : 'Tracked';
    const field = POLICY_FIELDS.find((f) => f.name === key);
    return field ? `${field.inputLabel}: ${formatPolicyValue(field, value)}` : `${key}: ${value ? 'changed' : 'none'}`;
  }).join(' · ');
}

// policyRows returns the label and the text of each limit of a SKU, and of each other field that has a value.
export function policyRows(/** @type {SKU} */ sku) {
  const shown = fieldsOf(sku).filter((f) => f.kind === 'limit' || sku[f.name]);
  return shown.flatMap((f) => {
    const row = [f.label, f.kind === 'seconds' ? duration(1000 * sku[f.name]) : formatPolicyValue(f, sku[f.name])];
    return f.name === 'draw_seconds' ? [row, ['Draw ends at', when(drawEnd(sku))]] : [row];
  });
}

function policyInput(/** @type {PolicyField} */ {name, kind, inputLabel, hint, choices}, /** @type {any} */ value) {
  if (kind === 'boolean') {
    const box = el('input', {name, type: 'checkbox', checked: value});
    return el('label.option', {}, box, ` ${inputLabel}`, el('small.note', {}, hint));
  }
  if (kind === 'choice') {
    const options = Object.entries(choices).map(([choice, label]) => el('option', {value: choice, selected: choice === value}, label));
    return el('label.field', {}, el('span', {}, inputLabel), el('select', {name}, ...options));
  }
  if (kind === 'time') return field(inputLabel, {name, type: 'datetime-local', step: 1, value: value ? local(value) : ''}, hint);
  if (kind === 'group') return field(inputLabel, {name, value: value ?? ''}, hint);
  return field(inputLabel, {name, type: 'number', min: 0, value: value || ''}, hint);
}

// policyInputs returns an input for each field that a SKU can have.
export function policyInputs(/** @type {SKU} */ sku) {
  return fieldsOf(sku).map((f) => policyInput(f, sku[f.name]));
}

// parseTime returns the stored time unless the user has edited it. An input has neither milliseconds nor a UTC offset,
// and even a slightly different start would give every buyer in a draw a new turn.
function parseTime(/** @type {string} */ text, /** @type {string | undefined} */ stored) {
  const isUnedited = stored && Date.parse(text) === Date.parse(local(stored));
  return isUnedited ? stored : new Date(text).toISOString();
}

function parseInput(/** @type {PolicyField} */ {kind}, /** @type {string} */ text, /** @type {any} */ stored) {
  if (kind === 'boolean') return text !== '';
  if (text === '') return null;
  if (kind === 'time') return parseTime(text, stored);
  return kind === 'choice' || kind === 'group' ? text : Number(text);
}

// policyPatch converts the values of policyInputs to a merge patch of the edited fields. An empty input resets its field.
export function policyPatch(/** @type {SKU} */ sku, /** @type {Record<string, string>} */ values) {
  const fields = fieldsOf(sku).map((f) => [f.name, parseInput(f, values[f.name]?.trim() ?? '', sku[f.name])]);
  return Object.fromEntries(fields.filter(([name, value]) => (value || null) !== (sku[name] || null)));
}
