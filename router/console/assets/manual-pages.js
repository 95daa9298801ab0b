// @ts-check
// Loads the pages of the manual, and turns their links into addresses of the console.
import {el} from './ui.js';

const PAGE_NAME = /^([a-z]+\/)*[\w-]+$/;

// ANCHOR_PREFIX keeps a heading such as "Token" from taking the ID of one of the console's own elements.
export const ANCHOR_PREFIX = 'docs-';

/** @type {Map<string, string>} The HTML of the pages that were opened. Moving between their sections needs no request. */
const loadedPages = new Map();

// pageAddress returns the address of a page, such as "guides/deploy", or of one of its sections.
export const pageAddress = (/** @type {string} */ name, anchor = '') => `#/docs/${name}${anchor ? `?${anchor}` : ''}`;

// readHTML returns the HTML of a page, or null if the manual has no such page.
async function readHTML(/** @type {string} */ name) {
  if (!PAGE_NAME.test(name)) return null;
  const response = await fetch(`console/${name}.html`);
  if (response.status === 404) return null;
  if (!response.ok) throw new Error(`The page could not be loaded. The request failed with HTTP status ${response.status}.`);
  return response.text();
}

// notFound returns the elements for an address that names no page.
function notFound(/** @type {string} */ name) {
  const contents = el('a', {href: pageAddress('README')}, 'browse its contents');
  const page = new DocumentFragment();
  page.append(el('h1', {}, 'Page not found'), el('p', {}, `The manual has no page “${name}”. Search the manual, or `, contents, '.'));
  return page;
}

// loadPage returns the elements of a page.
export async function loadPage(/** @type {string} */ name) {
  const html = loadedPages.get(name) ?? await readHTML(name);
  if (html === null) return notFound(name);
  loadedPages.set(name, html);

  const template = document.createElement('template'); // A template does not request its images.
  template.innerHTML = html; // This is the program's own text.
  const page = template.content;
  const resolve = (/** @type {string | null} */ link) => new URL(link ?? '', `https://manual/${name}.md`);
  for (const image of page.querySelectorAll('img')) image.src = `console${resolve(image.getAttribute('src')).pathname}`;
  for (const link of page.querySelectorAll('a:not([href^=http])')) {
    const {pathname, hash} = resolve(link.getAttribute('href'));
    const isPage = pathname.endsWith('.md');
    link.setAttribute('href', isPage ? pageAddress(pathname.slice(1, -'.md'.length), hash.slice(1)) : `console${pathname}`);
  }
  for (const diagram of page.querySelectorAll('.language-mermaid')) diagram.parentElement?.remove();
  for (const heading of page.querySelectorAll('[id]')) heading.id = ANCHOR_PREFIX + heading.id;
  return page;
}
