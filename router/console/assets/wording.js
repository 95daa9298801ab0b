// The console's names for the API's fields and options. The console shows the server's summaries, and adds these
// names from the structured parts of an error.
import {POLICY_LABELS} from './policy-fields.js';

// ALLOW_SHORTFALL is the label of the Restock dialog's option that records a loss.
export const ALLOW_SHORTFALL = 'Remove the units even if too few are available';

// LABELS contains the labels of all fields and parameters that a user can fill in.
const LABELS = new Map(Object.entries({
  ...POLICY_LABELS,
  counted_at: 'Counted at',
  delivery: 'Restock reference',
  delta: 'Units to add',
  happened_at: 'Date',
  heading: 'Header row',
  id: 'Change ID',
  on_hand: 'On hand',
  opens_at: POLICY_LABELS.sale_starts_at,
  reason: 'Reason',
  recount_shipped: 'Orders paid before',
  reference: 'Reason',
  shipped: 'Orders paid before',
  sku: 'SKU',
  sold_before: 'Orders paid before',
}));

const FILE_SETTINGS = '“File settings”';

// CONTROLS names the controls that set each option of an import.
const CONTROLS = new Map(Object.entries({
  booked: '“No stock was received or shipped since the count”',
  columns: FILE_SETTINGS,
  counted_at: '“Counted at”',
  dates: FILE_SETTINGS,
  decimal: FILE_SETTINGS,
  delivery: '“Restock reference”',
  encoding: FILE_SETTINGS,
  existing: '“Import quantities as”, “Update policies and names of existing SKUs”',
  happened_at: '“When did the units arrive?”',
  rows: FILE_SETTINGS,
  skip: FILE_SETTINGS,
  sums: FILE_SETTINGS,
  time_zone: FILE_SETTINGS,
}));

// ADVICE_BY_CODE names the buttons that resolve an error.
const ADVICE_BY_CODE = new Map([
  ['shortfall', 'After the import, the filter “Shortfall” lists these SKUs.'],
]);

/** @typedef {{code?: string, hint?: {options: {name: string, value: string}[]}}} Hinted */

// controlsOf returns the names of the controls that the hint of an error or a warning refers to.
function controlsOf(/** @type {Hinted} */ {hint}) {
  return [...new Set(hint?.options.map(({name}) => CONTROLS.get(name)))].filter(Boolean);
}

// needsFileSettings reports whether the user resolves an error under “File settings”.
export const needsFileSettings = (/** @type {Hinted} */ error) => controlsOf(error).includes(FILE_SETTINGS);

// hintsAt reports whether the hint of an error or a warning names a parameter.
export const hintsAt = (/** @type {Hinted | undefined} */ error, /** @type {string} */ parameter) =>
  Boolean(error?.hint?.options.some(({name}) => name === parameter));

// hintValue returns the value that the hint of an error or a warning proposes for a parameter, if any.
export const hintValue = (/** @type {Hinted | undefined} */ error, /** @type {string} */ parameter) =>
  error?.hint?.options.find(({name}) => name === parameter)?.value;

// withAdvice returns the message of an error or a warning, followed by the controls that resolve it.
export function withAdvice(/** @type {string} */ message, /** @type {Hinted} */ error) {
  const controls = controlsOf(error);
  const advice = controls.length ? `Related settings: ${controls.join(', ')}.` : ADVICE_BY_CODE.get(error.code);
  return [message, advice].filter(Boolean).join(' ');
}

// fieldLabel returns the quoted label for a parameter or a JSON Pointer. It returns the name if there is no label.
export function fieldLabel(pointer) {
  const name = pointer.replace(/^\/(rules\/)?/, '');
  return LABELS.has(name) ? `“${LABELS.get(name)}”` : name;
}

const SALES_MAY_CONTINUE = 'Sales may continue. To stop them another way, turn off checkout in your application, or block the data port of every node and router. Leave the nodes running.';

// withSalesWarning returns the message for a stop or a pause that is not known to have worked. The server may already have added the warning.
export function withSalesWarning(/** @type {string} */ message) {
  return message.includes(SALES_MAY_CONTINUE) ? message : `${message.replace(/\.$/, '')}. ${SALES_MAY_CONTINUE}`;
}

// throwFailedStop throws the error of a stop or a pause again, with the warning.
export function throwFailedStop(/** @type {Error} */ error) {
  throw new Error(withSalesWarning(error.message), {cause: error});
}
