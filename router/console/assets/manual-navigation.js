// @ts-check
// The contents of the manual, the outline of a page, and the links on its headings.
import {ANCHOR_PREFIX, loadPage, pageAddress} from './manual-pages.js';
import {el} from './ui.js';

// A wide window shows both lists beside the text. A narrow one has them closed above the text. manual.css has this width too.
const wideWindow = matchMedia('(width > 1000px)');
wideWindow.addEventListener('change', () => {
  for (const panel of document.querySelectorAll('.manual-panel')) panel.toggleAttribute('open', wideWindow.matches);
});

/** panel returns a labeled list of links that the reader can open and close. */
function panel(/** @type {string} */ label, /** @type {HTMLElement[]} */ children) {
  return el('details.manual-panel', {open: wideWindow.matches}, el('summary', {}, label), el('nav.manual-links', {'aria-label': label}, ...children));
}

/** contents returns the pages that the manual's first page lists, in its groups. The group of the current page is open. */
export async function contents(/** @type {string} */ currentPage) {
  const groups = [];
  for (const table of (await loadPage('README')).querySelectorAll('h2 + table')) {
    const group = el('details', {}, el('summary', {}, table.previousElementSibling?.textContent));
    const list = group.appendChild(el('ul'));
    for (const source of table.querySelectorAll('td:first-child a')) {
      const href = source.getAttribute('href');
      const link = el('a', {href}, source.textContent);
      if (href === pageAddress(currentPage)) {
        link.setAttribute('aria-current', 'page');
        group.open = true;
      }
      list.append(el('li', {}, link));
    }
    groups.push(group);
  }
  return panel('Contents', [el('a', {href: pageAddress('README')}, 'Overview'), ...groups]);
}

/** linkHeadings turns each heading of a page into a link to its section, and returns the outline, or null if there is none. */
export function linkHeadings(/** @type {string} */ name, /** @type {HTMLElement} */ article) {
  const items = [];
  const hasFewHeadings = article.querySelectorAll('h2, h3').length <= 40;
  for (const heading of article.querySelectorAll('h2, h3, h4')) {
    const href = pageAddress(name, heading.id.slice(ANCHOR_PREFIX.length));
    if (heading.matches('h2') || (heading.matches('h3') && hasFewHeadings)) {
      items.push(el(heading.matches('h2') ? 'li' : 'li.subsection', {}, el('a', {href}, heading.textContent)));
    }
    if (!heading.querySelector('a')) heading.replaceChildren(el('a', {href}, ...heading.childNodes));
  }
  return items.length > 0 ? panel('On this page', [el('ul', {}, ...items)]) : null;
}
