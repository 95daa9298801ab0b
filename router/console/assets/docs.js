// Shows a page of the manual. Runbooks get the addresses of this cluster. Only the node that served the console is needed.
import {el, text} from './ui.js';
import {live} from './live.js';
import {contents, linkHeadings} from './manual-navigation.js';
import {ANCHOR_PREFIX, loadPage, pageAddress} from './manual-pages.js';
import {restorePosition, trackPosition} from './manual-position.js';
import {SEARCH_PAGE, focusLastChosenResult, searchForm, searchResults, showChosenPassage} from './manual-search.js';

// labelCells gives each cell of a wide table its column heading, so that a row can be shown as a list.
function labelCells(/** @type {HTMLTableElement} */ table) {
  const headings = [...table.rows[0].cells].map((cell) => cell.textContent);
  if (headings.length < 3) return;
  table.classList.add('wide');
  for (const cell of table.querySelectorAll('td')) {
    if (headings[cell.cellIndex]) cell.dataset.label = headings[cell.cellIndex];
  }
}

// stackWideTables shows the rows of wide tables as lists on a phone, and wherever a table does not fit.
function stackWideTables(/** @type {HTMLElement} */ page) {
  const tables = [...page.querySelectorAll('.wide')];
  const isPhone = matchMedia('(max-width: 720px)').matches;
  for (const table of tables) table.classList.toggle('stacked', isPhone);
  for (const table of tables.filter((t) => t.scrollWidth > t.clientWidth)) table.classList.add('stacked');
}

// prepareWideContent fits the tables to the window until signal ends, and lets the keyboard scroll tables and code.
function prepareWideContent(/** @type {HTMLElement} */ page, /** @type {AbortSignal} */ signal) {
  for (const table of page.querySelectorAll('table')) labelCells(table);
  stackWideTables(page);
  addEventListener('resize', () => stackWideTables(page), {signal});
  for (const wide of page.querySelectorAll('pre, table')) wide.tabIndex = 0;
}

// showClusterAddresses replaces the example addresses 10.0.0.1 to 3 in a runbook's commands. Nodes that respond come first.
function showClusterAddresses(/** @type {[HTMLElement, string][]} */ commands) {
  const nodes = [...live.moment?.cluster.nodes ?? []].sort((a, b) => b.alive - a.alive);
  const hosts = nodes.map((node) => node.ops);
  const addressAt = (index) => `${location.protocol}//${hosts[index % hosts.length] ?? location.host}`;
  const realList = (exampleList) => exampleList.split(',').map((_, index) => addressAt(index)).join(',');
  for (const [code, written] of commands) text(code, written.replace(/(,?https:\/\/10\.0\.0\.\d:8401)+/g, realList));
}

// goToSection scrolls to a section, unless the reader has returned to a position on the page.
function goToSection(/** @type {string} */ section) {
  const heading = document.getElementById(ANCHOR_PREFIX + section);
  if (heading && document.activeElement?.id === 'main') { // Tab then continues in the section.
    heading.tabIndex = -1;
    heading.focus({preventScroll: true});
  }
  if (!restorePosition() && heading) {
    if (!heading.matches('h1')) heading.scrollIntoView();
    showChosenPassage(heading);
  }
}

// docs shows a page at a section. For the page of search results, section is the query.
export function docs(/** @type {string} */ name, /** @type {string} */ section = '') {
  const page = el('article.docs', {}, el('h1', {}, 'Loading…'));
  const outline = el('div.manual-outline');
  const footer = el('p.note');
  const closed = new AbortController();
  let commands = [];
  let query = name === SEARCH_PAGE ? section : null;
  const address = () => showClusterAddresses(commands);
  const showError = (e) => page.replaceChildren(el('h1', {}, e.message));

  const showPage = async () => {
    const content = await loadPage(name);
    if (closed.signal.aborted || query !== null) return; // The reader has moved on.
    page.replaceChildren(content);
    outline.replaceChildren(linkHeadings(name, page) ?? '');
    prepareWideContent(page, closed.signal);
    const runbook = name.startsWith('runbooks/');
    commands = runbook ? [...page.querySelectorAll('code')].map((code) => [code, code.textContent]) : [];
    address();
    footer.replaceChildren(runbook ? el('a', {href: '#/cluster'}, 'Back to the cluster') : 'The names and addresses in this manual are examples.');
    const title = page.querySelector('h1')?.textContent;
    if (title) document.title = `${title} · Stockade`;

    await Promise.allSettled([listed, ...[...page.querySelectorAll('img')].map((image) => image.decode())]); // Both move the text.
    if (closed.signal.aborted || query !== null) return;
    goToSection(section);
    trackPosition(closed.signal);
  };

  const showResults = async () => {
    const asked = query;
    const results = await searchResults(asked);
    if (closed.signal.aborted || asked !== query) return;
    page.replaceChildren(...results);
    outline.replaceChildren();
    footer.replaceChildren();
    document.title = 'Search · Stockade';
  };

  // search shows results without reloading the page, so that the field keeps its focus. All queries share one history entry.
  const search = async (typed) => {
    const target = pageAddress(SEARCH_PAGE, encodeURIComponent(typed));
    if (query === null) {
      history.pushState(null, '', target);
      trackPosition(closed.signal);
    } else {
      history.replaceState(history.state, '', target);
    }
    query = typed;
    await showResults().catch(showError);
    if (!closed.signal.aborted) scrollTo(0, 0);
  };

  const returnToResults = async () => {
    await Promise.all([showResults(), listed]);
    if (closed.signal.aborted) return;
    restorePosition();
    focusLastChosenResult();
    trackPosition(closed.signal);
  };

  const side = el('div.manual-side', {}, searchForm(query ?? '', search, closed.signal));
  const listed = contents(name).then((list) => side.append(list), () => {}); // The page itself reports an unreachable node.
  (query === null ? showPage() : returnToResults()).catch(showError);
  const element = el('div.manual', {}, side, outline, el('div.manual-text', {}, page, footer));
  return {title: name.startsWith('runbooks/') ? name.replace(/^runbooks\//, '') : 'Manual', sku: live.sku, element, update: address, close: () => closed.abort()};
}
