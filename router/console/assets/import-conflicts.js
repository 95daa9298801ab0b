// @ts-check
// The settings that both an edited export and somebody else have changed.
import {settingLabel} from './import-rows.js';
import {pagedTable} from './paged-table.js';
import {formatPolicyValue} from './policy.js';
import {POLICY_FIELDS} from './policy-fields.js';
import {units} from './ui.js';

export const CONFLICT = 'changed-since-export';

/** @typedef {{field: string, exported: string, current: string, edited: string}} FieldConflict Each value is JSON, or empty. */

function describeValue(/** @type {string} */ name, /** @type {string} */ encoded) {
  const field = POLICY_FIELDS.find((candidate) => candidate.name === name);
  const value = encoded ? JSON.parse(encoded) : null;
  if (value === null || value === '') return field?.kind === 'limit' ? 'No limit' : 'None';
  if (field) return formatPolicyValue(field, value);
  if (typeof value === 'boolean') return value ? 'Yes' : 'No';
  if (name === 'components' && Array.isArray(value)) return value.map(({sku, quantity}) => `${quantity} × ${sku}`).join(', ');
  return typeof value === 'string' ? value : encoded;
}

// conflictRows returns a row of the table for each field. The objection to a deleted SKU has no fields.
function conflictRows(/** @type {string} */ sku, /** @type {{detail: string, conflicts?: FieldConflict[]}} */ {detail, conflicts}) {
  if (!conflicts) return [[sku, detail, '', '', '']];
  return conflicts.map(({field, exported, current, edited}) =>
    [sku, settingLabel(field), ...[exported, current, edited].map((value) => describeValue(field, value))]);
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
    rows.push(...conflictRows(sku, objection));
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
