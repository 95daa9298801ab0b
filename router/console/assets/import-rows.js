// @ts-check
// The list of all rows that an import would create, update, reject or skip. The preview itself shows only a sample.
import {pagedTable} from './paged-table.js';
import {rulesInWords} from './policy.js';
import {POLICY_FIELDS} from './policy-fields.js';
import {ask, attempt, count, download, el, isTracked, units} from './ui.js';
import {writeWorkbook} from './workbook.js';

/**
 * @typedef {object} Problem
 * @property {string} code
 * @property {string} detail
 * @property {{code: string, detail: string, conflicts?: import('./import-conflicts.js').FieldConflict[]}[]} [objections]
 */
/**
 * @typedef {object} Result is the server's result for one row.
 * @property {number} line is 0 for a SKU that the file omits.
 * @property {string} [sku]
 * @property {string} outcome
 * @property {number} [before]
 * @property {number} [after]
 * @property {number} [shortfall]
 * @property {number} [old_waitlist_entries]
 * @property {Record<string, any>} [rules]
 * @property {Problem} [problem]
 * @property {{detail: string}} [warning]
 */
/** @typedef {{line: number, sku: string, status: string, before?: number, after?: number, details: string}} Row */

const STATUSES = new Map([['created', 'New'], ['changed', 'Updated'], ['refused', 'Rejected'], ['skipped', 'Skipped']]);

// settingLabel returns the label of a policy field, of the name, or of another part of the metadata.
export function settingLabel(/** @type {string} */ name) {
  const label = POLICY_FIELDS.find((field) => field.name === name)?.inputLabel;
  return label ?? name.replace(/^metadata\./, 'Metadata: ').replace(/^./, (letter) => letter.toUpperCase());
}

// describeRules says what a row sets, and which rules it removes.
export function describeRules(/** @type {Record<string, any>} */ rules = {}) {
  return Object.entries(rules).flatMap(([name, value]) => {
    if (value === null) return `${settingLabel(name)}: removed`;
    return name === 'metadata' ? Object.entries(value).map(describeMember) : rulesInWords({[name]: value});
  }).join(' · ');
}

function describeMember(/** @type {[string, unknown]} */ [member, value]) {
  const label = settingLabel(member === 'name' ? member : `metadata.${member}`);
  if (value === null) return `${label}: removed`;
  return `${label}: ${typeof value === 'string' ? value : JSON.stringify(value)}`;
}

/** @returns {Row} */
function rowOf(/** @type {Result} */ {line, sku = '', outcome, before = 0, after = 0, shortfall, rules, problem, warning}) {
  const row = {line, sku, status: STATUSES.get(outcome) ?? 'Unchanged'};
  if (problem) return {...row, details: problem.detail};
  const details = [describeRules(rules), shortfall && `Shortfall of ${units(shortfall)}`, warning?.detail].filter(Boolean).join(' · ');
  if (outcome !== 'created') return {...row, before, after, details};
  return {...row, after: isTracked(rules) ? Math.max(0, after) : undefined, details};
}

function describeUnits(/** @type {Row} */ {before, after}) {
  if (after === undefined) return '';
  return before === undefined || before === after ? count(after) : `${count(before)} → ${count(after)}`;
}

async function saveRows(/** @type {string} */ fileName, /** @type {Row[]} */ rows) {
  const headings = ['Line', 'SKU', 'Status', 'Units before', 'Units after', 'Details'];
  const cells = rows.map(({line, sku, status, before, after, details}) => [line || '', sku, status, before ?? '', after ?? '', details]);
  download(`${fileName.replace(/\.\w+$/, '')} preview.xlsx`, await writeWorkbook([headings, ...cells], [8, 28, 12, 14, 14, 100]));
}

/**
 * showAllRows opens a dialog with the rows of a preview. It lists an unchanged row only if that row has a warning.
 * @param {string} fileName
 * @param {AsyncIterable<Result>} results
 */
export async function showAllRows(fileName, results) {
  /** @type {Row[]} */
  const rows = [];
  for await (const result of results) {
    if (result.outcome !== 'same' || result.warning) rows.push(rowOf(result));
  }
  const withStatus = (/** @type {string} */ wanted) => rows.filter(({status}) => !wanted || status === wanted);
  const statuses = ['', ...new Set(rows.map(({status}) => status))];
  const options = statuses.map((value) => el('option', {value}, `${value || 'All'} (${count(withStatus(value).length)})`));
  const filter = el('select', {name: 'status', ariaLabel: 'Status', onchange: showTable}, ...options);
  const save = el('button', {type: 'button', onclick: () => attempt(save, () => saveRows(fileName, rows))}, 'Download all');
  const table = el('div.all-rows');

  function showTable() {
    const cells = withStatus(filter.value).map((row) => [String(row.line || '–'), row.sku, row.status, describeUnits(row), row.details]);
    table.replaceChildren(pagedTable('Rows of the file', ['Line', 'SKU', 'Status', 'Units', 'Details'], cells));
  }

  showTable();
  ask({title: `Preview of ${fileName}`, text: 'Nothing has been imported yet.', fields: [el('p.actions', {}, filter, save), table], done() {}});
}
