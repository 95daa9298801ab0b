// @ts-check
// A table that can have 100,000 rows, because it creates the elements of only one page.
import {count, el, text} from './ui.js';

const PAGE_ROWS = 100;

/**
 * pagedTable returns a table with buttons for its pages.
 * @param {string} label
 * @param {string[]} headings
 * @param {string[][]} rows
 * @returns {HTMLElement}
 */
export function pagedTable(label, headings, rows) {
  let first = 0;
  const body = el('tbody');
  const head = el('thead', {}, el('tr', {}, ...headings.map((heading) => el('th', {scope: 'col'}, heading))));
  const scroller = el('div.scroll', {tabIndex: 0, role: 'group', ariaLabel: label}, el('table', {}, head, body));
  const position = el('span.note', {role: 'status'});
  const previous = el('button', {type: 'button', onclick: () => showFrom(first - PAGE_ROWS)}, 'Previous');
  const next = el('button', {type: 'button', onclick: () => showFrom(first + PAGE_ROWS)}, 'Next');

  function showFrom(/** @type {number} */ index) {
    if (index < 0 || index >= rows.length) return;
    first = index;
    const page = rows.slice(first, first + PAGE_ROWS);
    body.replaceChildren(...page.map((cells) => el('tr', {}, ...cells.map((cell) => el('td', {}, cell)))));
    scroller.scrollTop = 0;
    previous.ariaDisabled = String(first === 0);
    next.ariaDisabled = String(first + PAGE_ROWS >= rows.length);
    text(position, `${count(first + 1)} to ${count(first + page.length)} of ${count(rows.length)}`);
  }

  showFrom(0);
  return el('div.paged', {}, scroller, rows.length > PAGE_ROWS ? el('p.actions', {}, previous, next, position) : null);
}
