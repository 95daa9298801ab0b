// Column headings that sort a table. The sort order is kept in the page's address.
import {addressParameters, saveInAddress} from './address.js';
import {el} from './ui.js';

const collator = new Intl.Collator(undefined, {numeric: true});

// sortableColumns returns the headings for columns, and the order that the user has chosen with them.
//
// A column has a key for the address, a name, and a function "of" that returns a row's value, or null if the row has
// none. A column with "sum" is numeric, and is first sorted in descending order. onChange is called after a click.
export function sortableColumns(columns, defaultColumn, onChange) {
  const {sort, order} = addressParameters();
  let sortColumn = columns.find((column) => column.key === sort) ?? defaultColumn;
  let descending = order ? order === 'desc' : Boolean(sortColumn.sum);

  const headings = columns.map((column) =>
    el('th', {scope: 'col'}, el('button.sort-button', {onclick: () => sortBy(column)}, column.name)));

  function markSortColumn() {
    for (const [index, heading] of headings.entries()) {
      const direction = descending ? 'descending' : 'ascending';
      heading.ariaSort = columns[index] === sortColumn ? direction : null;
    }
  }

  function sortBy(column) {
    descending = column === sortColumn ? !descending : Boolean(column.sum);
    sortColumn = column;
    saveInAddress({sort: column.key, order: descending ? 'desc' : 'asc'});
    markSortColumn();
    onChange();
  }

  // compare puts rows without a value last, in both directions.
  function compare(firstRow, secondRow) {
    const first = sortColumn.of(firstRow);
    const second = sortColumn.of(secondRow);
    if (first === null || second === null) return Number(first === null) - Number(second === null);
    const difference = sortColumn.sum ? first - second : collator.compare(first, second);
    return descending ? -difference : difference;
  }

  markSortColumn();
  return {headings, compare};
}
