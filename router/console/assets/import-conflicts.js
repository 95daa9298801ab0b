// @ts-check
// The settings that both an edited export and somebody else have changed.
import {settingLabel} from './import-rows.js';
import {pagedTable} from './paged-table.js';
import {POLICY_FIELDS} from './policy-fields.js';
import {units} from './ui.js';

export const CONFLICT = 'changed-since-export';

// These patterns read the sentence of the objection. A quoted value can contain any of its words.
const VALUE = String.raw`("(?:[^"\\]|\\.)*"|.+?)`;
const FIELD = new RegExp(`(.+?) was ${VALUE}, is now ${VALUE}, and is ${VALUE} in the file[;.] `, 'gy');

const WORDS = new Map([['true', 'Yes'], ['false', 'No'], ['empty', 'None']]);

// fieldNamed returns the policy field that the sentence names by its label, if any.
const fieldNamed = (/** @type {string} */ name) => POLICY_FIELDS.find(({label}) => name === `“${label}”`);

function describeValue(/** @type {string} */ name, /** @type {string} */ value) {
  const field = fieldNamed(name);
  if (field?.kind === 'limit' && ['0', 'empty'].includes(value)) return 'No limit';
  const quoted = value.match(/^"(.*)"$/)?.[1]?.replace(/\\(["\\])/g, '$1');
  if (quoted === undefined) return WORDS.get(value) ?? value;
  return field?.choices?.[quoted] ?? (quoted || 'None');
}

// conflictRows returns a row of the table for each field. A sentence with another form is shown as it is.
function conflictRows(/** @type {string} */ sku, /** @type {string} */ detail) {
  const fields = detail.replace(`SKU ${sku} has changed since the export: `, '');
  const rows = [...fields.matchAll(FIELD)].map(([, name = '', ...values]) =>
    [sku, fieldNamed(name)?.inputLabel ?? settingLabel(name), ...values.map((value) => describeValue(name, value))]);
  return rows.length > 0 ? rows : [[sku, detail, '', '', '']];
}

/**
 * findConflicts returns one objection that lists every conflict, or null if there are none.
 * @param {AsyncIterable<import('./import-rows.js').Result>} results must be from a dry run that does not override the objection.
 * @returns {Promise<import('./objections.js').Objection | null>}
 */
export async function findConflicts(results) {
  const rows = [];
  let skuCount = 0;
  for await (const {sku = '', problem} of results) {
    const objection = problem?.objections?.find(({code}) => code === CONFLICT);
    if (!objection) continue;
    rows.push(...conflictRows(sku, objection.detail));
    skuCount++;
  }
  if (skuCount === 0) return null;
  return {
    code: CONFLICT,
    detail: `Since the export, somebody has changed settings that you edited too. The import leaves out ${units(skuCount, 'SKU')}, `
      + 'unless you overwrite these changes. To keep a current value, enter it in the file.',
    list: {
      element: pagedTable('Conflicting changes', ['SKU', 'Setting', 'Exported', 'Current', 'In your file'], rows),
      contents: JSON.stringify(rows),
    },
  };
}
