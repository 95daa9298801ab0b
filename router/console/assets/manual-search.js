// @ts-check
// The search of the manual. The node ranks the sections, and the results have an address, so that Back returns to them.
import {withParameters} from './address.js';
import {pageAddress} from './manual-pages.js';
import {el, json, units} from './ui.js';

/** @typedef {{page: string, title: string, anchor: string, heading: string, passage: string, matches: string[]}} Result */

export const SEARCH_PAGE = 'search';

const TYPING_PAUSE_MS = 200;
const MAX_QUERY_LENGTH = 200;
const EXCERPT_LENGTH = 240;
const EXCERPT_LEAD = 60; // This many characters precede the first match in a shortened passage.

/** @type {{address: string, passage: string} | null} The result that the reader has just chosen. */
let chosenResult = null;
let lastChosenAddress = ''; // It lasts until the reader returns to a page of results.

const resultLinks = () => /** @type {HTMLElement[]} */ ([...document.querySelectorAll('.manual-results a')]);

/**
 * searchForm returns the search field. It calls search when the reader pauses or presses Enter, which then opens the first
 * result. The key "/" focuses the field, and the arrow keys move through the results.
 * @param {string} query
 * @param {(query: string) => Promise<void>} search
 * @param {AbortSignal} signal ends the form's work when its page closes.
 */
export function searchForm(query, search, signal) {
  const label = 'Search the manual';
  const field = el('input', {type: 'search', value: query, placeholder: label, maxLength: MAX_QUERY_LENGTH, 'aria-label': label, 'aria-keyshortcuts': '/'});
  let timer = 0;
  let isTyping = false; // The field has text that has not been searched for yet.
  let lastSearch = Promise.resolve();
  signal.addEventListener('abort', () => clearTimeout(timer));
  field.addEventListener('input', () => {
    clearTimeout(timer);
    isTyping = true;
    timer = setTimeout(searchNow, TYPING_PAUSE_MS);
  });

  function searchNow() {
    clearTimeout(timer);
    isTyping = false;
    lastSearch = search(field.value);
    return lastSearch;
  }

  async function openFirstResult(/** @type {Event} */ event) {
    event.preventDefault();
    await searchNow();
    if (!signal.aborted) resultLinks()[0]?.click();
  }

  async function moveFocus(/** @type {KeyboardEvent} */ event) {
    const target = /** @type {HTMLElement} */ (event.target);
    if (event.ctrlKey || event.metaKey || event.altKey) return;
    if (event.key === '/' && !target.matches('input, dialog *')) {
      event.preventDefault();
      field.focus();
      field.select();
    }
    const step = {ArrowDown: 1, ArrowUp: -1}[event.key];
    if (!step || ![field, ...resultLinks()].includes(target)) return;
    event.preventDefault();
    await (isTyping ? searchNow() : lastSearch); // Later results would replace the link that has the focus.
    if (signal.aborted || isTyping || document.activeElement !== target) return; // The reader has moved on.
    const stops = [field, ...resultLinks()];
    stops[stops.indexOf(target) + step]?.focus();
  }

  addEventListener('keydown', moveFocus, {signal});
  return el('form.manual-search', {role: 'search', onsubmit: openFirstResult}, field);
}

/** searchResults returns the elements of the page of results. */
export async function searchResults(/** @type {string} */ query) {
  const title = el('h1', {}, 'Search');
  const advice = 'Enter an error code, a flag, or a few English words.';
  if (!query.trim()) return [title, el('p', {role: 'status'}, advice)];
  /** @type {Result[]} */
  const results = await json('GET', withParameters('console/search', {q: query}));
  if (results.length === 0) return [title, el('p', {role: 'status'}, `No section matches “${query}”. ${advice}`)];
  const summary = el('p.note', {role: 'status'}, `${units(results.length, 'section')} for “${query}”`);
  return [title, summary, el('ol.manual-results', {}, ...results.map(resultItem))];
}

/** focusLastChosenResult lets a reader who has returned to the results continue from the one that they opened. */
export function focusLastChosenResult() {
  const chosenLink = resultLinks().find((link) => link.getAttribute('href') === lastChosenAddress);
  lastChosenAddress = '';
  const hasMovedOn = document.activeElement?.id !== 'main';
  if (!hasMovedOn) chosenLink?.focus({preventScroll: true});
}

function resultItem(/** @type {Result} */ result) {
  const address = pageAddress(result.page.replace(/\.md$/, ''), result.anchor);
  const choose = () => {
    chosenResult = {address, passage: result.passage};
    lastChosenAddress = address;
  };
  const place = result.heading === result.title ? null : el('span.note', {}, result.title);
  return el('li', {}, el('a', {href: address, onclick: choose}, result.heading), ' ', place, el('p', {}, ...excerpt(result)));
}

/** excerpt returns the part of a result's passage around its first match, with the matches marked. */
function excerpt(/** @type {Result} */ {passage, matches}) {
  const firstMatch = passage.indexOf(matches[0] ?? '');
  const start = firstMatch > EXCERPT_LENGTH - EXCERPT_LEAD ? passage.indexOf(' ', firstMatch - EXCERPT_LEAD) + 1 : 0;
  const isCut = passage.length > start + EXCERPT_LENGTH;
  const shown = isCut ? passage.slice(start, start + EXCERPT_LENGTH).replace(/ \S*$/, ' …') : passage.slice(start);
  const parts = `${start > 0 ? '… ' : ''}${shown}`.split(/([\p{L}\p{N}_-]+)/u);
  return parts.map((part) => (matches.includes(part) ? el('mark', {}, part) : part));
}

/** showChosenPassage marks the passage of the result that the reader chose, and scrolls to it if it is not visible. */
export function showChosenPassage(/** @type {Element} */ heading) {
  const chosen = chosenResult;
  chosenResult = null;
  if (!chosen?.passage || encodeURI(chosen.address) !== location.hash) return;
  const withoutSeparators = (/** @type {string | null} */ text) => (text ?? '').replace(/[\s·]/g, '');
  const wanted = withoutSeparators(chosen.passage);
  const candidates = [...heading.parentElement?.querySelectorAll('p, li, tr, pre') ?? []];
  // The passage of a result continues beyond a paragraph that ends with a colon.
  const startsPassage = (/** @type {string} */ text) => text.startsWith(wanted) || (text.endsWith(':') && wanted.startsWith(text));
  const passage = candidates.find((candidate) =>
    heading.compareDocumentPosition(candidate) & Node.DOCUMENT_POSITION_FOLLOWING && startsPassage(withoutSeparators(candidate.textContent)));
  if (!passage) return;
  passage.classList.add('found');
  if (passage.getBoundingClientRect().bottom > innerHeight) passage.scrollIntoView({block: 'center'});
}
