// @ts-check
// The question about a file that has a row for each store or warehouse of a SKU.
import {hintValue} from './wording.js';

/** @typedef {{parameter: string, asked?: boolean, options?: {value: string, result?: string}[]}} Part */
/** @typedef {{parts?: Part[], columns?: {heading: string, field?: string, example?: string}[]}} Reading */
/** @typedef {import('./wording.js').Hinted & {detail: string}} FileError */

const ROW_ANSWERS = new Map([['add', 'Add up the locations'], ['first', 'Use only the first row of each SKU']]);

/**
 * storeQuestion returns the question for a file that was rejected because of its locations, or null for any other problem.
 * @param {{reading?: Reading, errors?: FileError[]} & import('./wording.js').Hinted | undefined} problem
 * @param {string} mappings is the current value of the parameter "columns".
 */
export function storeQuestion(problem, mappings) {
  const {parts = [], columns = []} = problem?.reading ?? {};
  const rows = parts.find(({parameter, asked}) => parameter === 'rows' && asked);
  const location = columns.find(({field}) => field === 'place');
  const error = problem?.errors?.[0];
  const perStore = hintValue(error, 'columns') ?? hintValue(problem, 'columns');
  if (!rows || !location || !perStore?.startsWith('sku=')) return null;
  const example = [location, ...columns.filter(({field}) => field === 'sku')].map((column) => column.example).join(':');
  const combined = (rows.options ?? []).map(({value, result}) => ({
    value,
    result: [ROW_ANSWERS.get(value), result].filter(Boolean).join(': '),
    settings: {columns: mappings, rows: value},
  }));
  const cautions = error?.detail.match(/every location of its SKUs\. (.+)/s)?.[1];
  return {
    parameter: 'rows',
    doubtful: true,
    reason: `This file lists stock by location, in the column “${location.heading}”. How do you sell that stock?`,
    note: `Add up the locations only if the file includes all of them.${cautions ? ` ${cautions}.` : ''}`,
    options: [{value: 'separate', result: `One SKU per location, such as ${example}`, settings: {columns: perStore, rows: ''}}, ...combined],
  };
}
